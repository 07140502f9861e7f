//! Linux-specific calls, with fallbacks for other systems.

/// Lowers the calling thread's priority on Linux. Does nothing on other systems, where the niceness would apply to the
/// whole process.
pub(crate) fn lower_priority(niceness: i32) {
    if cfg!(target_os = "linux")
        && let Err(error) = rustix::process::nice(niceness)
    {
        tracing::warn!("handshakes run at the same priority as requests: {error}");
    }
}

/// The bytes in a TCP socket's send buffer that the peer has not acknowledged.
#[cfg(target_os = "linux")]
pub(crate) fn unacknowledged_bytes(socket: &tokio::net::TcpStream) -> Option<i32> {
    const SIOCOUTQ: rustix::ioctl::Opcode = 0x5411;
    // SAFETY: the `SIOCOUTQ` ioctl writes exactly one `int`, for which the `Getter` provides an `i32`.
    #[expect(unsafe_code, reason = "there is no safe binding of this call")]
    unsafe { rustix::ioctl::ioctl(socket, rustix::ioctl::Getter::<SIOCOUTQ, i32>::new()) }.ok()
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn unacknowledged_bytes(_socket: &tokio::net::TcpStream) -> Option<i32> {
    None
}
