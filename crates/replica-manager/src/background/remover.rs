//! Removes the files of deleted segments and replicas. Each log directory has a thread for this.

use raftsman_conditions::Subject;

use crate::conditions::name_of;
use crate::conditions::retries::REMOVE_SEGMENTS;
use crate::disk::removals::RetriedRemoval;
use crate::partition::core::{Core, Directory};

/// Removes some files. Returns false if none are due.
pub(crate) fn step(core: &Core, directory: &Directory) -> bool {
    let report = |RetriedRemoval { at, error }| {
        let Some(subject) = name_of(&core.image(), at).map(Subject::Partition) else { return };
        match error {
            // The directory itself is already reported.
            Some(_) if directory.is_offline() => {}
            Some(error) => core.failed(&REMOVE_SEGMENTS, subject, &error),
            None => core.succeeded(&REMOVE_SEGMENTS, &subject),
        }
    };
    !directory.is_offline() && directory.removals.step(&directory.files, core.now(), report)
}

/// Removes files until the queue is stopped or the directory is offline.
pub(crate) fn drive(core: &Core, directory: &Directory) {
    while directory.removals.wait(|| core.now()) && !directory.is_offline() {
        step(core, directory);
    }
}
