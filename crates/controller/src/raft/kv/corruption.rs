//! Distinguishes corruption from other errors. A controller moves its store's files aside only if they are corrupt.

use std::fmt::Display;
use std::io;

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Corruption(String);

/// Builds an error that says which `part` of the metadata directory is corrupt, and how.
pub(in crate::raft) fn corruption(part: &str, how: impl Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, Corruption(format!("the metadata {part} is corrupt: {how}")))
}

pub(in crate::raft) fn is_corruption(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|inner| inner.is::<Corruption>())
}

/// Converts a corruption error to `Ok(None)`. Other errors are returned.
pub(in crate::raft) fn unless_corrupt<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if is_corruption(&error) => Ok(None),
        result => result.map(Some),
    }
}
