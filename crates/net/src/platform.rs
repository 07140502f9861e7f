//! Linux-specific calls, with fallbacks for other systems.

#[cfg(target_os = "linux")]
pub(crate) use linux::*;
#[cfg(not(target_os = "linux"))]
pub(crate) use portable::*;

/// The system calls that a node can do without, and whether it may make them. The usual seccomp filters of systemd
/// units exclude these calls, and kill a process that tries one.
#[derive(Debug, Clone, Copy, Default)]
pub struct OptionalCalls {
    /// `mincore`, for zero-copy reads.
    pub query_page_cache: bool,
    /// `setpriority`, for the handshake threads.
    pub set_priority: bool,
}

impl OptionalCalls {
    /// The first call may fork, so make it before the process locks files or uses much memory.
    pub fn allowed() -> OptionalCalls {
        static ALLOWED: std::sync::LazyLock<OptionalCalls> = std::sync::LazyLock::new(probe_optional_calls);
        *ALLOWED
    }
}

/// Lowers the calling thread's priority, if that is possible.
pub(crate) fn lower_priority(niceness: i32) {
    if niceness != 0
        && OptionalCalls::allowed().set_priority
        && let Err(error) = rustix::process::nice(niceness)
    {
        tracing::warn!("handshakes run at the same priority as requests: {error}");
    }
}

#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "there are no safe bindings of these calls")]
mod linux {
    use std::os::fd::AsRawFd;
    use std::{io, ptr};

    use rustix::io::retry_on_intr;
    use rustix::process::{DumpableBehavior, Pid, WaitOptions, set_dumpable_behavior, waitpid};
    use socket2::SockRef;
    use tokio::net::TcpStream;

    use super::OptionalCalls;

    pub(crate) fn probe_optional_calls() -> OptionalCalls {
        let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        let is_unfiltered = status.lines().any(|line| line.split_whitespace().eq(["Seccomp:", "0"]));
        let is_allowed = |name: &str, consequence: &str, call: fn() -> bool| {
            let is_allowed = is_unfiltered || succeeds_in_child(call);
            if !is_allowed {
                tracing::info!("the system call filter does not allow {name}, so {consequence}");
            }
            is_allowed
        };
        // SAFETY: the range is empty, so the call accesses no memory.
        let query = || unsafe { libc::mincore(ptr::null_mut(), 0, [0].as_mut_ptr()) == 0 };
        let nice = || rustix::process::nice(0).is_ok();
        OptionalCalls {
            query_page_cache: is_allowed("mincore", "zero-copy reads are off", query),
            set_priority: is_allowed("setpriority", "TLS handshakes run at the same priority as requests", nice),
        }
    }

    /// Runs `call`, which may only make system calls, in a child process. A process cannot read its own filter.
    fn succeeds_in_child(call: fn() -> bool) -> bool {
        // The result comes through a pipe, because a process that ignores `SIGCHLD` gets no exit status.
        let Ok((reader, writer)) = io::pipe() else { return false };
        // SAFETY: the child only makes system calls, so it needs no lock that another thread may have held.
        let child = unsafe { libc::fork() };
        if child == 0 {
            // A child that the filter kills must not leave a core dump.
            let has_succeeded = set_dumpable_behavior(DumpableBehavior::NotDumpable).is_ok()
                && call()
                && rustix::io::write(&writer, &[1]).is_ok();
            // SAFETY: the call takes no pointers and runs no exit handlers.
            unsafe { libc::_exit(i32::from(!has_succeeded)) }
        }
        drop(writer);
        if child > 0
            && let Err(error) = retry_on_intr(|| waitpid(Pid::from_raw(child), WaitOptions::empty()))
        {
            tracing::debug!("the child that tried a system call has no exit status: {error}");
        }
        retry_on_intr(|| rustix::io::read(&reader, &mut [0_u8])) == Ok(1)
    }

    /// The bytes in a socket's send buffer that the peer has not acknowledged.
    pub(crate) fn unacknowledged_bytes(socket: &TcpStream) -> io::Result<usize> {
        const SIOCOUTQ: rustix::ioctl::Opcode = 0x5411;
        // SAFETY: the `SIOCOUTQ` ioctl writes exactly one `int`, for which the `Getter` provides a `u32`.
        Ok(unsafe { rustix::ioctl::ioctl(socket, rustix::ioctl::Getter::<SIOCOUTQ, u32>::new()) }? as usize)
    }

    /// Limits the bytes that wait in the send buffer. Bytes in flight stay unlimited, so a link with a long round trip
    /// keeps its throughput. 0 restores the system's default.
    pub(crate) fn limit_unsent_bytes(socket: &TcpStream, bytes: u32) -> io::Result<()> {
        SockRef::from(socket).set_tcp_notsent_lowat(bytes)
    }

    /// Gives the receive buffer at least 7/8 of this size, as far as `net.ipv4.tcp_rmem` allows, and turns automatic
    /// tuning off or on. Before Linux 5.14 the size is always fixed, and is limited by `net.core.rmem_max`.
    pub(crate) fn resize_receive_buffer(socket: &TcpStream, bytes: usize, is_fixed: bool) -> io::Result<()> {
        const SO_BUF_LOCK: i32 = 72;
        const SOCK_RCVBUF_LOCK: i32 = 2;
        const STEPS: usize = 32;
        let set = |option: i32, value: i32| {
            // SAFETY: the call reads the four bytes of `value`, and the descriptor is open as long as `socket`.
            let result =
                unsafe { libc::setsockopt(socket.as_raw_fd(), libc::SOL_SOCKET, option, (&raw const value).cast(), 4) };
            if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
        };
        let options = SockRef::from(socket);
        // Linux doubles the value.
        let set_size = || options.set_recv_buffer_size(bytes / 2);
        if options.recv_buffer_size()? > bytes {
            set_size()?;
        }
        if set(SO_BUF_LOCK, 0).is_err() {
            return set_size();
        }
        // Automatic tuning only reacts to a higher throughput than ever before. A low-water mark makes the kernel grow
        // the buffer immediately, regardless of `net.core.rmem_max`. The mark rises in steps, because the kernel adds an
        // overhead that depends on the network device.
        let is_too_small = || options.recv_buffer_size().is_ok_and(|size| size < bytes / 8 * 7);
        let grown = (1..=STEPS)
            .take_while(|_| is_too_small())
            .try_for_each(|step| set(libc::SO_RCVLOWAT, (bytes / STEPS * step) as i32));
        set(libc::SO_RCVLOWAT, 1)?;
        set(SO_BUF_LOCK, if is_fixed { SOCK_RCVBUF_LOCK } else { 0 }).and(grown)
    }
}

/// Fallbacks for systems other than Linux. Socket buffers are not tuned, because these systems do not charge them to
/// the process. Thread priorities are not lowered, because that would affect the whole process.
#[cfg(not(target_os = "linux"))]
mod portable {
    use std::io;

    use tokio::net::TcpStream;

    pub(crate) fn probe_optional_calls() -> super::OptionalCalls {
        super::OptionalCalls::default()
    }

    pub(crate) fn unacknowledged_bytes(_socket: &TcpStream) -> io::Result<usize> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub(crate) fn limit_unsent_bytes(_socket: &TcpStream, _bytes: u32) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub(crate) fn resize_receive_buffer(_socket: &TcpStream, _bytes: usize, _is_fixed: bool) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

/// The text of the IPv4 or IPv6 routing table. Empty on other systems than Linux, and without a mounted `/proc`.
pub(crate) fn routing_table(is_ipv4: bool) -> String {
    std::fs::read_to_string(if is_ipv4 { "/proc/net/route" } else { "/proc/net/ipv6_route" }).unwrap_or_default()
}
