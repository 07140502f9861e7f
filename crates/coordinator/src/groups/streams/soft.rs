use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_protocol::messages::create_topics::CreatableTopic;
use raftsman_types::MonotonicTime;

use super::progress::Progress;
use super::survey::Survey;

/// How long an answer about internal topics is waited for before they are asked for again.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause before internal topics are asked for again.
const PAUSE: Duration = Duration::from_secs(1);

/// What a streams group has only in memory. The next coordinator starts without it.
#[derive(Debug, Default)]
pub(in crate::groups) struct SoftState {
    /// Until then, the first members wait for more (`streams.initial.rebalance.delay.ms`).
    pub(super) first_assignment: MonotonicTime,
    /// The member that wants the whole application to end.
    shutdown: Option<Str>,
    /// What members have told about the state of their tasks.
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
    /// Who has to be allowed to create them.
    pub creator: Creator,
}

/// The client whose heartbeat makes internal topics necessary.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Creator {
    pub principal: Arc<str>,
    pub listener: Arc<str>,
    pub address: Arc<str>,
}

impl SoftState {
    /// The first member that has asked for the end of the application. `asking` does so now.
    pub(super) fn shutdown_asked_by(&mut self, asking: Option<&Str>) -> Option<&Str> {
        if self.shutdown.is_none() {
            self.shutdown = asking.map(Str::detached);
        }
        self.shutdown.as_ref()
    }

    /// Whether to ask for internal topics now. Then they count as asked for.
    pub(super) fn may_create(&mut self, now: MonotonicTime) -> bool {
        let may_create = now >= self.next_creation;
        if may_create {
            self.next_creation = now + ANSWER_TIMEOUT;
        }
        may_create
    }

    pub(super) fn created(&mut self, now: MonotonicTime, failure: Option<String>) {
        self.next_creation = now + PAUSE;
        self.failure = failure;
    }
}
