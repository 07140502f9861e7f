use std::time::Duration;

use crate::Assignor;

/// How partitions are assigned (`group.protocol`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GroupProtocol {
    /// The group leader assigns them.
    Classic(Assignor),
    /// The coordinator assigns them (KIP-848), with this assignor or its default (`group.remote.assignor`).
    Consumer(Option<String>),
}

/// Group membership settings. The names in parentheses are those of Kafka's consumer.
#[derive(Debug, Clone)]
pub struct GroupOptions {
    /// The group (`group.id`).
    pub group_id: String,
    pub protocol: GroupProtocol,
    /// The static member ID, which survives restarts (`group.instance.id`, KIP-345).
    pub instance_id: Option<String>,
    /// How long the group keeps a member that sends no heartbeats (`session.timeout.ms`).
    pub session_timeout: Duration,
    /// How often the member sends heartbeats (`heartbeat.interval.ms`).
    pub heartbeat_interval: Duration,
    /// How long a rebalance waits for this member (`max.poll.interval.ms`).
    pub rebalance_timeout: Duration,
    /// Whether the offsets of processed records are committed automatically (`enable.auto.commit`).
    pub auto_commit: bool,
    /// How often offsets are committed automatically (`auto.commit.interval.ms`).
    pub auto_commit_interval: Duration,
    /// How many records a poll returns at most (`max.poll.records`). Commits and rebalances happen between polls.
    pub max_poll_records: usize,
}

impl Default for GroupOptions {
    fn default() -> GroupOptions {
        GroupOptions {
            group_id: String::new(),
            protocol: GroupProtocol::Classic(Assignor::Range),
            instance_id: None,
            session_timeout: Duration::from_secs(45),
            heartbeat_interval: Duration::from_secs(3),
            rebalance_timeout: Duration::from_secs(300),
            auto_commit: true,
            auto_commit_interval: Duration::from_secs(5),
            max_poll_records: usize::MAX,
        }
    }
}
