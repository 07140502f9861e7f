use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_protocol::messages::create_topics::CreatableTopic;
use raftsman_types::{Caller, MonotonicTime};

use super::progress::Progress;
use super::survey::Survey;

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
