//! Replicas that move to another log directory of this broker (KIP-113).
//!
//! A copy (Kafka's future replica) is built in the target directory while the replica keeps serving from its current
//! directory. Once the copy has caught up and the controller has recorded the target directory, the copy replaces the
//! replica's log, and the old files are deleted. Reading order: `directory_move` (the steps), `publish::moving` (how
//! moves begin and end), `startup::leftover_copies` (what startup finds after a crash).

pub(crate) mod directory_move;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::sync::{Condvar, Mutex};
use raftsman_log::LogError;
use raftsman_types::{DirectoryId, MonotonicTime, TopicIdPartition, TopicPartition};

use crate::conditions::events::Event;
use crate::disk::recorded_directory;
use crate::moves::directory_move::{DirectoryMove, MoveProgress};
use crate::partition::core::{Core, Directories, Directory};
use crate::partition::{CopyError, Partition};

/// The most log directory choices (AlterReplicaLogDirs) that are remembered for replicas not yet on this broker.
const MAX_CHOSEN: usize = 100_000;

/// All moves between the log directories of this broker.
#[derive(Default)]
pub(crate) struct Moves {
    state: Mutex<MovesState>,
    wake: Condvar,
}

/// The old log of a replica whose new directory went offline in the last step of its move.
pub(crate) struct ReplacedLog {
    pub at: TopicIdPartition,
    pub path: PathBuf,
    pub from: Arc<Directory>,
    to: DirectoryId,
}

#[derive(Default)]
struct MovesState {
    /// The future replicas: those of running moves, and leftover ones that were found at startup.
    copies: Vec<Arc<Partition>>,
    /// The replica and the future replica of each move that is not over.
    running: Vec<[Arc<Partition>; 2]>,
    /// Moves that no thread works on at the moment, with the time of their next step.
    waiting: Vec<(MonotonicTime, DirectoryMove)>,
    /// The target log directory of each move that is almost complete, as reported to the controller.
    announced: BTreeMap<TopicIdPartition, DirectoryId>,
    /// The directories chosen for replicas that are not on this broker yet.
    chosen: BTreeMap<TopicPartition, DirectoryId>,
    replaced: Vec<ReplacedLog>,
    stop: bool,
}

impl Moves {
    /// Adds the future replicas that were found on disk at startup.
    pub fn found(&self, copies: Vec<Arc<Partition>>) {
        self.state.lock().copies.extend(copies);
    }

    pub fn copies(&self) -> Vec<Arc<Partition>> {
        self.state.lock().copies.clone()
    }

    /// Returns the future replicas that belong to no running move.
    pub fn leftover_copies(&self) -> Vec<Arc<Partition>> {
        let state = self.state.lock();
        let is_left = |copy: &&Arc<Partition>| !state.running.iter().any(|[_, used]| Arc::ptr_eq(used, copy));
        state.copies.iter().filter(is_left).cloned().collect()
    }

    /// Whether a replica is moving from or to this directory.
    pub fn uses(&self, directory: &Arc<Directory>) -> bool {
        self.state.lock().running.iter().flatten().any(|replica| Arc::ptr_eq(replica.directory(), directory))
    }

    /// Whether a move of the same partition began before the move of `copy`, and is not over.
    fn has_earlier_move(&self, copy: &Arc<Partition>) -> bool {
        let state = self.state.lock();
        let first = state.running.iter().find(|[_, other]| other.at == copy.at);
        first.is_some_and(|[_, other]| !Arc::ptr_eq(other, copy))
    }

    pub fn take_replaced(&self, to: DirectoryId) -> Vec<ReplacedLog> {
        self.state.lock().replaced.extract_if(.., |replaced| replaced.to == to).collect()
    }

    pub fn copy_of(&self, at: TopicIdPartition) -> Option<Arc<Partition>> {
        self.state.lock().copies.iter().find(|copy| copy.at == at).cloned()
    }

    pub fn begin(&self, begun: DirectoryMove, now: MonotonicTime) {
        let mut state = self.state.lock();
        if !state.copies.iter().any(|copy| Arc::ptr_eq(copy, begun.copy())) {
            state.copies.push(Arc::clone(begun.copy()));
        }
        state.running.push([begun.replica(), begun.copy()].map(Arc::clone));
        state.waiting.push((now, begun));
        drop(state);
        self.wake.notify_one();
    }

    /// Stops tracking a future replica, without touching its files.
    pub fn forget(&self, copy: &Arc<Partition>) {
        let mut state = self.state.lock();
        state.copies.retain(|other| !Arc::ptr_eq(other, copy));
        if !state.copies.iter().any(|other| other.at == copy.at) {
            state.announced.remove(&copy.at);
        }
    }

    /// The directory that a replica is about to move to, as announced to the controller.
    pub fn announced(&self, at: TopicIdPartition) -> Option<DirectoryId> {
        self.state.lock().announced.get(&at).copied()
    }

    fn announce(&self, copy: &Partition) {
        self.state.lock().announced.insert(copy.at, copy.directory().id);
    }

    /// Forgets the target log directory that was reported to the controller for a replica's move. Returns whether one
    /// had been reported.
    fn retract(&self, at: TopicIdPartition) -> bool {
        self.state.lock().announced.remove(&at).is_some()
    }

    /// Remembers the log directory for a replica that is not on this broker yet. Returns false if `MAX_CHOSEN` choices
    /// are already stored.
    pub fn choose(&self, replica: TopicPartition, directory: DirectoryId) -> bool {
        let mut state = self.state.lock();
        let is_allowed = state.chosen.len() < MAX_CHOSEN || state.chosen.contains_key(&replica);
        if is_allowed {
            state.chosen.insert(replica, directory);
        }
        is_allowed
    }

    /// The directory that was chosen for a replica that is not here yet.
    pub fn chosen(&self, replica: &TopicPartition) -> Option<DirectoryId> {
        self.state.lock().chosen.get(replica).copied()
    }

    pub fn forget_chosen(&self, replica: &TopicPartition) {
        self.state.lock().chosen.remove(replica);
    }

    /// Stops the mover threads. Unfinished moves resume after the next startup.
    pub fn stop(&self) {
        self.state.lock().stop = true;
        self.wake.notify_all();
    }

    /// Deletes the old files of replicas that have just moved. Call it after the mover threads have exited.
    pub fn finish(&self, core: &Core, directories: &Arc<Directories>) {
        self.state.lock().running.clear();
        let left = std::mem::take(&mut self.state.lock().waiting);
        for (_, mut moved) in left.into_iter().filter(|(_, left)| left.has_taken_over()) {
            moved.step(self, core, directories);
        }
    }

    /// Removes and returns the move whose next step is most overdue, or `None` if no step is due.
    pub fn take_due(&self, now: MonotonicTime) -> Option<DirectoryMove> {
        let mut state = self.state.lock();
        let next = state.waiting.iter().enumerate().min_by_key(|(_, (due, _))| *due);
        let index = next.filter(|(_, (due, _))| *due <= now).map(|(index, _)| index)?;
        Some(state.waiting.remove(index).1)
    }

    /// Takes one step of a move.
    pub fn step(&self, mut taken: DirectoryMove, core: &Core, directories: &Arc<Directories>) {
        match taken.step(self, core, directories) {
            MoveProgress::Next(due) => {
                self.state.lock().waiting.push((due, taken));
                // Wake a mover thread, because the sleeping threads may not be due to wake up until after `due`.
                self.wake.notify_one();
            }
            MoveProgress::Over => self.state.lock().running.retain(|[_, copy]| !Arc::ptr_eq(copy, taken.copy())),
        }
    }

    /// Discards the future replica `copy`. Returns false, and keeps the files, if `copy` has already replaced the
    /// replica's log or its directory has failed.
    pub fn remove_copy(&self, core: &Core, replica: Option<&Arc<Partition>>, copy: &Arc<Partition>) -> bool {
        let is_left = copy.as_future().end();
        self.forget(copy);
        if is_left {
            copy.directory().retire(core, &[copy.path()], Duration::ZERO);
        }
        let Some(replica) = replica else { return is_left };
        replica.as_move_source().set_copied(false);
        // The move is abandoned, but the controller may already have recorded its target directory. Report the
        // directory in which the replica stays.
        let image = core.image();
        if let Some(recorded) = image.partition(replica.at).and_then(|s| recorded_directory(s, core.me())) {
            core.link.report_replica_directory(replica.at, replica.directory().id, recorded);
        }
        is_left
    }

    /// Handles a move that cannot continue. The replica stays where it is.
    fn failed(&self, core: &Core, replica: &Arc<Partition>, copy: &Arc<Partition>, error: &CopyError) {
        let to = copy.directory();
        match error {
            CopyError::Ended if !to.is_offline() => {}
            // Keep the future replica, so that the move can resume if the source directory works again after a restart.
            CopyError::SourceGone => {
                if self.retract(copy.at) && replica.directory().is_offline() {
                    core.link.report_replica_directory(replica.at, replica.directory().id, DirectoryId::ZERO);
                }
            }
            _ => {
                let reason: &dyn std::fmt::Display = if to.is_offline() { &"its disk has failed" } else { error };
                tracing::error!(
                    partition = %replica.name(),
                    to = %to.path.display(),
                    "the replica does not move to another log directory and stays in its own: {reason}"
                );
                let detail = format!("to {}: {reason}", to.path.display());
                core.events.record(core.now(), Event::MoveFailed, replica.at, detail);
                if let CopyError::Target(LogError::Storage(storage)) = error
                    && !storage.is_transient()
                    && !storage.is_corruption()
                {
                    to.fail(core, storage);
                }
                self.remove_copy(core, Some(replica), copy);
            }
        }
    }

    /// The loop of a mover thread: runs the steps of moves between log directories as they become due, until shutdown.
    pub fn drive(&self, core: &Core, directories: &Arc<Directories>) {
        while let Some(due) = self.wait_for_due(core) {
            self.step(due, core, directories);
        }
    }

    /// Waits until a step is due. `None` when the broker stops.
    fn wait_for_due(&self, core: &Core) -> Option<DirectoryMove> {
        loop {
            if self.state.lock().stop {
                return None;
            }
            if let Some(due) = self.take_due(core.now()) {
                return Some(due);
            }
            let mut state = self.state.lock();
            if state.stop {
                continue;
            }
            let now = core.now();
            match state.waiting.iter().map(|(due, _)| *due).min() {
                Some(due) if due <= now => {}
                Some(due) => {
                    self.wake.wait_for(&mut state, due.since(now).max(Duration::from_millis(1)));
                }
                None => self.wake.wait(&mut state),
            }
        }
    }
}
