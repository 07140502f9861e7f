//! Replicas that move to another log directory of this broker (KIP-113).
//!
//! A copy is made in the other directory while the replica keeps working in its own. When the copy
//! is complete and the controller knows where the replica will be, the copy takes over, and the old
//! files are deleted. Reading order: `directory_move` (the steps), `request` (how moves begin and
//! end), `leftovers` (what a start finds after a crash).

pub(crate) mod directory_move;
mod leftovers;
pub(crate) mod request;

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use raftsman_types::{DirectoryId, MonotonicTime, TopicIdPartition, TopicPartition};

use crate::core::Core;
use crate::manager::Inner;
use crate::moves::directory_move::{DirectoryMove, MoveProgress};
use crate::partition::Partition;

/// The most entries in `MovesState::chosen`.
const CHOSEN_MAX: usize = 100_000;

/// All moves between the log directories of this broker.
#[derive(Default)]
pub(crate) struct Moves {
    state: Mutex<MovesState>,
    wake: Condvar,
}

#[derive(Default)]
struct MovesState {
    /// The copies that are being made, and unused ones that were found at start-up.
    copies: Vec<Arc<Partition>>,
    /// Moves that no thread works on at the moment, with the time of their next step.
    waiting: Vec<(MonotonicTime, DirectoryMove)>,
    /// The directory of each copy that is about to take over, as the controller was told.
    announced: BTreeMap<TopicIdPartition, DirectoryId>,
    /// The directories chosen for replicas that are not on this broker yet.
    chosen: BTreeMap<TopicPartition, DirectoryId>,
    stop: bool,
}

impl Moves {
    /// Adds the copies that were found at start-up.
    pub fn found(&self, copies: Vec<Arc<Partition>>) {
        self.state.lock().copies.extend(copies);
    }

    pub fn copies(&self) -> Vec<Arc<Partition>> {
        self.state.lock().copies.clone()
    }

    pub fn copy_of(&self, at: TopicIdPartition) -> Option<Arc<Partition>> {
        self.state.lock().copies.iter().find(|copy| copy.at == at).cloned()
    }

    fn begin(&self, begun: DirectoryMove, now: MonotonicTime) {
        let mut state = self.state.lock();
        if !state.copies.iter().any(|copy| Arc::ptr_eq(copy, begun.copy())) {
            state.copies.push(Arc::clone(begun.copy()));
        }
        state.waiting.push((now, begun));
        drop(state);
        self.wake.notify_one();
    }

    /// Removes a copy from the list. Its files are not touched.
    fn forget(&self, copy: &Arc<Partition>) {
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

    /// Withdraws the announcement that a copy takes over. Returns whether there was one.
    fn retract(&self, at: TopicIdPartition) -> bool {
        self.state.lock().announced.remove(&at).is_some()
    }

    /// Chooses the directory for a replica that is not here yet. Returns false if too many choices
    /// are stored.
    fn choose(&self, replica: TopicPartition, directory: DirectoryId) -> bool {
        let mut state = self.state.lock();
        let is_allowed = state.chosen.len() < CHOSEN_MAX || state.chosen.contains_key(&replica);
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

    /// Ends the threads. The next start continues the moves.
    pub fn stop(&self) {
        self.state.lock().stop = true;
        self.wake.notify_all();
    }

    /// Deletes the old files of replicas that have just moved. Call it when the threads have ended.
    pub fn finish(&self, inner: &Inner) {
        let left = std::mem::take(&mut self.state.lock().waiting);
        for (_, mut moved) in left.into_iter().filter(|(_, left)| left.has_taken_over()) {
            moved.step(inner);
        }
    }

    /// The move whose step is due, if there is one.
    pub fn take_due(&self, now: MonotonicTime) -> Option<DirectoryMove> {
        let mut state = self.state.lock();
        let next = state.waiting.iter().enumerate().min_by_key(|(_, (due, _))| *due);
        let index = next.filter(|(_, (due, _))| *due <= now).map(|(index, _)| index)?;
        Some(state.waiting.remove(index).1)
    }

    /// Takes one step of a move.
    pub fn step(&self, mut taken: DirectoryMove, inner: &Inner) {
        match taken.step(inner) {
            MoveProgress::Next(due) => {
                self.state.lock().waiting.push((due, taken));
                // Another thread may wait for a later step.
                self.wake.notify_one();
            }
            MoveProgress::Over => {}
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

/// Moves replicas until the broker stops.
pub(crate) fn drive(moves: &Moves, core: &Core, inner: &Weak<Inner>) {
    while let Some(due) = moves.wait_for_due(core) {
        let Some(inner) = inner.upgrade() else { return };
        moves.step(due, &inner);
    }
}
