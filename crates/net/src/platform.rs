//! What only Linux offers to network threads.

/// Only Linux has a niceness for each thread. Elsewhere the call would affect the whole process.
pub(crate) fn lower_priority(niceness: i32) {
    if cfg!(target_os = "linux")
        && let Err(error) = rustix::process::nice(niceness)
    {
        tracing::warn!("handshakes run at the same priority as requests: {error}");
    }
}
