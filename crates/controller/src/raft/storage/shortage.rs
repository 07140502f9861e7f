use std::io;

use rustix::io::Errno;

/// If the error means that disk space or file descriptors ran out, returns the resource's name and advice for the
/// operator. Such an error is temporary and does not indicate corruption.
pub(super) fn shortage(error: &io::Error) -> Option<(&'static str, &'static str)> {
    match Errno::from_io_error(error)? {
        Errno::NOSPC | Errno::DQUOT => Some(("disk space", "make some")),
        Errno::MFILE | Errno::NFILE => Some(("open files", "raise the limit (ulimit -n)")),
        _ => None,
    }
}
