//! Distinguishes corruption from other errors. A controller moves its store's files aside only if they are corrupt.

use std::fmt::Display;
use std::io;
use std::path::{Path, PathBuf};

use rustix::io::Errno;

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Corruption(String);

/// Corruption that may pass.
#[derive(Debug, thiserror::Error)]
#[error("the disk cannot read {0}: {1}")]
struct Unreadable(PathBuf, io::Error);

/// Builds an error that says which `part` of the metadata directory is corrupt, and how.
pub(in crate::raft) fn corruption(part: &str, how: impl Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, Corruption(format!("the metadata {part} is corrupt: {how}")))
}

pub(in crate::raft) fn is_corruption(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|inner| inner.is::<Corruption>()) || is_unreadable(error)
}

pub(in crate::raft) fn is_unreadable(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|inner| inner.is::<Unreadable>())
}

/// Converts a corruption error to `Ok(None)`. Other errors are returned.
pub(in crate::raft) fn unless_corrupt<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if is_corruption(&error) => Ok(None),
        result => result.map(Some),
    }
}

/// Runs `read` on the file at `path`. A media error is retried once, and then reported as corruption.
pub(in crate::raft) fn read_media<T>(path: &Path, mut read: impl FnMut(&Path) -> io::Result<T>) -> io::Result<T> {
    let is_media_error = |error: &io::Error| Errno::from_io_error(error) == Some(Errno::IO);
    match read(path).or_else(|error| if is_media_error(&error) { read(path) } else { Err(error) }) {
        Err(error) if is_media_error(&error) => {
            Err(io::Error::new(io::ErrorKind::InvalidData, Unreadable(path.to_owned(), error)))
        }
        result => result,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_repeated_media_error_is_corruption() {
        let after = |errors: &[Errno]| {
            let mut errors = errors.iter();
            let result = read_media(Path::new("db"), |_| errors.next().map_or(Ok(()), |errno| Err((*errno).into())));
            result.map_err(|error| is_corruption(&error))
        };
        assert_eq!(after(&[Errno::IO]), Ok(()));
        assert_eq!(after(&[Errno::IO, Errno::IO]), Err(true));
        assert_eq!(after(&[Errno::MFILE]), Err(false));
    }
}
