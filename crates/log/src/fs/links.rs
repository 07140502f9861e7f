//! Symbolic links are followed, as in Kafka. A dangling link is reported as an error, never as a missing file, because
//! its target may be on a disk that is not mounted.

use std::path::{Path, PathBuf};
use std::{fs, io};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Link {
    Resolved,
    /// The target is missing or inaccessible.
    Dangling,
}

#[derive(Debug, thiserror::Error)]
#[error(
    "{} is a symbolic link to {}, which is missing or inaccessible: mount or restore the target, or remove the link \
     if the target is lost for good",
    link.display(), target.display()
)]
pub struct DanglingLink {
    link: PathBuf,
    target: PathBuf,
}

impl DanglingLink {
    /// Returns the dangling symbolic link at `path` or at one of its ancestors, if there is one.
    pub fn on(path: &Path) -> Option<DanglingLink> {
        let link = path.ancestors().take_while(|ancestor| !ancestor.exists()).last()?;
        let target = fs::read_link(link).ok()?;
        // Check that the link is still dangling. Another thread may have renamed a valid link to this name meanwhile.
        (!link.exists()).then(|| DanglingLink { link: link.to_owned(), target })
    }

    pub(crate) fn is_cause_of(error: &io::Error) -> bool {
        error.get_ref().is_some_and(|cause| cause.is::<DanglingLink>())
    }
}

/// Replaces the error in `result` with a [`DanglingLink`] error if `path` leads through a dangling link.
pub(super) fn check_link<T>(path: &Path, result: io::Result<T>) -> io::Result<T> {
    result.map_err(|error| DanglingLink::on(path).map_or(error, io::Error::other))
}
