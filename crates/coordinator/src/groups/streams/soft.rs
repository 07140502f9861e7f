use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_protocol::messages::create_topics::CreatableTopic;
use raftsman_protocol::messages::streams_group_heartbeat::StreamsGroupHeartbeatRequest;
use raftsman_types::{BudgetCharge, Caller, MonotonicTime};

use super::progress::{Progress, offsets_bytes};
use super::survey::Survey;
use crate::runtime::{Budget, Budgets};

/// The timeout after which the creation of internal topics is retried.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// The backoff between two attempts to create internal topics.
const PAUSE: Duration = Duration::from_secs(1);

/// The state of a streams group that is kept only in memory, and is lost when the coordinator moves.
#[derive(Debug, Default)]
pub(in crate::groups) struct SoftState {
    /// The earliest time of the first assignment, so that more members can join (`streams.initial.rebalance.delay.ms`).
    pub(super) first_assignment: MonotonicTime,
    /// The member that has asked to shut down the whole application.
    shutdown: Option<Str>,
    /// The task offsets that each member has reported, by member id.
    pub(super) progress: HashMap<Str, Progress>,
    /// The memory of `progress`.
    charge: Option<BudgetCharge>,
    pub(super) survey: Option<Arc<Survey>>,
    /// The earliest time of the next attempt to create internal topics.
    next_creation: MonotonicTime,
    /// Why internal topics could not be created.
    pub(super) failure: Option<String>,
}

/// Internal topics that a streams group needs. A topic that already exists is not an error.
#[derive(Debug, Clone, PartialEq)]
pub struct TopicsToCreate {
    pub group_id: Str,
    pub topics: Vec<CreatableTopic>,
    /// The client whose permissions decide whether the topics may be created.
    pub creator: Caller,
}

impl SoftState {
    pub(super) fn set_progress(&mut self, member_id: &Str, progress: Progress, budgets: &Budgets) {
        let added = progress.bytes();
        let removed = self.progress.insert(member_id.clone(), progress).map_or(0, |before| before.bytes());
        let charge = self.charge.get_or_insert_with(|| budgets.charge(Budget::Groups));
        charge.set(charge.bytes() + added - removed);
    }

    pub(super) fn forget_progress(&mut self, member_id: &Str) {
        if let Some((progress, charge)) = self.progress.remove(member_id).zip(self.charge.as_mut()) {
            charge.set(charge.bytes() - progress.bytes());
        }
    }

    pub(in crate::groups) fn bytes(&self) -> usize {
        self.charge.as_ref().map_or(0, BudgetCharge::bytes)
    }

    /// The memory that the task offsets in a heartbeat would add to `soft`.
    pub(in crate::groups) fn growth(soft: Option<&SoftState>, request: &StreamsGroupHeartbeatRequest) -> usize {
        let known = soft.and_then(|soft| soft.progress.get(&request.member_id));
        let reached = request.task_offsets.as_ref().or(known.map(|known| &known.reached));
        let ends = request.task_end_offsets.as_ref().or(known.and_then(|known| known.ends.as_ref()));
        let after: usize = reached.into_iter().chain(ends).map(|offsets| offsets_bytes(offsets)).sum();
        after.saturating_sub(known.map_or(0, Progress::bytes))
    }

    /// Returns the id of the first member that requested the application's shutdown. `asking` is the sender's id if the
    /// current heartbeat requests a shutdown. It is stored unless another member asked earlier.
    pub(super) fn shutdown_asked_by(&mut self, asking: Option<&Str>) -> Option<&Str> {
        if self.shutdown.is_none() {
            self.shutdown = asking.map(Str::detached);
        }
        self.shutdown.as_ref()
    }

    /// Returns whether an attempt to create internal topics is due. If so, defers the next attempt by
    /// `RESPONSE_TIMEOUT`.
    pub(super) fn may_create(&mut self, now: MonotonicTime) -> bool {
        let may_create = now >= self.next_creation;
        if may_create {
            self.next_creation = now + RESPONSE_TIMEOUT;
        }
        may_create
    }

    pub(super) fn on_creation_result(&mut self, now: MonotonicTime, failure: Option<String>) {
        self.next_creation = now + PAUSE;
        self.failure = failure;
    }
}
