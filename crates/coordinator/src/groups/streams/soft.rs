use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_protocol::messages::create_topics::CreatableTopic;
use raftsman_types::{Caller, MonotonicTime};

use super::progress::Progress;
use super::survey::Survey;

/// How long the group waits for the result of creating internal topics before it asks again.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause before internal topics are asked for again.
const PAUSE: Duration = Duration::from_secs(1);

/// The in-memory state of a streams group. The next coordinator starts without it.
#[derive(Debug, Default)]
pub(in crate::groups) struct SoftState {
    /// Until then, the first members wait for more (`streams.initial.rebalance.delay.ms`).
    pub(super) first_assignment: MonotonicTime,
    /// The member that has asked to shut down the whole application.
    shutdown: Option<Str>,
    /// What members have reported about the state of their tasks.
    pub(super) progress: HashMap<Str, Progress>,
    pub(super) survey: Option<Arc<Survey>>,
    /// Internal topics are not asked for before this time.
    next_creation: MonotonicTime,
    /// Why internal topics could not be created.
    pub(super) failure: Option<String>,
}

/// Internal topics that a streams group needs. Those that exist by then are no error.
#[derive(Debug, Clone, PartialEq)]
pub struct TopicsToCreate {
    pub group_id: Str,
    pub topics: Vec<CreatableTopic>,
    /// The client whose rights are checked for creating them.
    pub creator: Caller,
}

impl SoftState {
    /// The first member that has asked to shut down the application. `asking` is a member that asks
    /// now.
    pub(super) fn shutdown_asked_by(&mut self, asking: Option<&Str>) -> Option<&Str> {
        if self.shutdown.is_none() {
            self.shutdown = asking.map(Str::detached);
        }
        self.shutdown.as_ref()
    }

    /// Whether to ask for internal topics now. If so, the wait for the answer starts.
    pub(super) fn may_create(&mut self, now: MonotonicTime) -> bool {
        let may_create = now >= self.next_creation;
        if may_create {
            self.next_creation = now + RESPONSE_TIMEOUT;
        }
        may_create
    }

    pub(super) fn created(&mut self, now: MonotonicTime, failure: Option<String>) {
        self.next_creation = now + PAUSE;
        self.failure = failure;
    }
}
