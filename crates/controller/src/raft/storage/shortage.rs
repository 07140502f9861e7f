use std::io;

use rustix::io::Errno;

/// The resource that ran out and the remedy, if the error is a shortage. Such an error is temporary, and nothing is
/// corrupt.
pub(super) fn shortage(error: &io::Error) -> Option<(&'static str, &'static str)> {
    match Errno::from_io_error(error)? {
        Errno::NOSPC | Errno::DQUOT => Some(("disk space", "make some")),
        Errno::MFILE | Errno::NFILE => Some(("open files", "raise the limit (ulimit -n)")),
        _ => None,
    }
}
