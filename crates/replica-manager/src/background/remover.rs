//! Removes the files of deleted segments and replicas. Each log directory has a thread for this.

use crate::disk::removals::RetriedRemoval;
use crate::partition::core::{Core, Directory};
use crate::troubles::Trouble;

/// Removes some files. Returns false if none are due.
pub(crate) fn step(core: &Core, directory: &Directory) -> bool {
    let report = |RetriedRemoval { at, error }| match error {
        // Do not report a failed removal in an offline directory, because the directory itself is already reported.
        Some(_) if directory.is_offline() => {}
        Some(error) => core.troubles.record(core.now(), Trouble::RemovalFailed, Some(at), error),
        None => core.troubles.clear(Trouble::RemovalFailed, Some(at)),
    };
    !directory.is_offline() && directory.removals.step(&directory.files, core.now(), report)
}

/// Removes files until the queue is stopped or the directory is offline.
pub(crate) fn drive(core: &Core, directory: &Directory) {
    while directory.removals.wait(|| core.now()) && !directory.is_offline() {
        step(core, directory);
    }
}
