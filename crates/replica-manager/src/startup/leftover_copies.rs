//! Handles the future replicas (copies) that are found at startup. Either their moves were still in progress, or the
//! broker crashed between a move's two final renames. Their directories are named like Kafka's (`-future`).

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raftsman_types::Offset;

use crate::bookkeeping::partitions::Partitions;
use crate::moves::Moves;
use crate::partition::Partition;
use crate::partition::core::Core;
use crate::replicas::Replicas;
use crate::settings::CurrentImage;
use crate::startup::duplicates::resolve_duplicates;

/// Registers the future replicas that were found at startup. Compaction of their source
/// replicas is paused until the moves are finished or cancelled.
pub(super) fn take_copies(partitions: &Partitions, moves: &Moves, copies: Vec<Arc<Partition>>) {
    for copy in &copies {
        partitions.with(copy.at, |replica| replica.as_move_source().set_copied(true));
    }
    moves.found(copies);
}

/// Continues, finishes or cancels the moves between log directories that a restart interrupted. `image` is the
/// first image with this broker's registration.
pub(crate) fn resolve_copies(replicas: &Replicas, image: &CurrentImage) {
    resolve_duplicates(replicas, image);
    for copy in replicas.moves.leftover_copies() {
        let replica = replicas.partitions.get(copy.at);
        let is_assigned = image.partition(copy.at).is_some_and(|state| state.has_replica(replicas.core.me()));
        match (replica, is_assigned) {
            (Some(replica), true) => continue_move(replicas, replica, copy),
            // The source replica is lost, or its log directory has failed. Keep the copy, so that `adopt_copy` can
            // replace the source replica with it.
            (None, true) => {}
            (replica, false) => discard_copy(&replicas.core, &replicas.moves, &copy, replica.as_ref()),
        }
    }
}

fn continue_move(replicas: &Replicas, replica: Arc<Partition>, copy: Arc<Partition>) {
    let Some(to) = replicas.directories.iter().position(|directory| Arc::ptr_eq(directory, copy.directory())) else {
        return;
    };
    // Startup may find several future replicas of one partition. Resume the move to the first, and discard the
    // others. Also discard a future replica that is in the same log directory as the replica itself.
    let is_superseded = replicas.moves.copy_of(copy.at).is_some_and(|first| !Arc::ptr_eq(&first, &copy));
    if is_superseded || Arc::ptr_eq(replica.directory(), copy.directory()) {
        return discard_copy(&replicas.core, &replicas.moves, &copy, Some(&replica));
    }
    tracing::info!(partition = %replica.name(), to = %copy.directory().path.display(), "resuming the replica's move to another log directory");
    copy.set_settings(&Arc::new(replica.as_move_source().settings_for_copy()));
    replica.as_move_source().set_copied(true);
    replicas.begin_move(replica, copy, to);
}

/// Removes a future replica that is not needed.
fn discard_copy(core: &Core, moves: &Moves, copy: &Arc<Partition>, replica: Option<&Arc<Partition>>) {
    copy.as_future().end();
    moves.forget(copy);
    replica.inspect(|replica| replica.as_move_source().set_copied(moves.copy_of(copy.at).is_some()));
    copy.directory().retire(core, &[copy.path()], Duration::ZERO);
}

/// Replaces a lost replica with its future replica, so that fewer records have to be fetched from the leader.
/// Renames the future replica's directory to `path`, and returns its flushed offset. This is only an optimization:
/// the cluster metadata does not rely on this broker having the adopted records.
pub(crate) fn adopt_copy(core: &Core, moves: &Moves, copy: &Arc<Partition>, path: &Path) -> Option<Offset> {
    let directory = copy.directory();
    let flushed_offset = copy.snapshot().flushed_offset;
    if !copy.as_future().end() {
        return None;
    }
    moves.forget(copy);
    match directory.files.rename_partition(&copy.path(), path) {
        Ok(()) => Some(flushed_offset),
        Err(error) => {
            directory.fail(core, &error);
            None
        }
    }
}
