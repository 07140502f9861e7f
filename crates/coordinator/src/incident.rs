//! Events that appear in the broker's application log. A state machine reports an incident, and the broker logs it once
//! the records of the same step are appended.

use std::fmt::{self, Display, Formatter};
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_types::ProducerId;

/// Something that happened to a group or a transactional id. Its `Display` text is always one line, because names from
/// clients are quoted and escaped.
#[derive(Debug, Clone, PartialEq)]
pub enum Incident {
    /// A group starts a rebalance. Only the change that started it is reported, not further changes before the next
    /// assignment.
    Rebalance {
        group: Str,
        cause: RebalanceCause,
    },
    /// A member was removed because it missed a deadline. The group rebalances.
    Expelled {
        group: Str,
        client: Client,
        missed: Missed,
        timeout: Duration,
    },
    /// A group with members has switched between the classic protocol and the consumer protocol (KIP-848).
    ProtocolChanged {
        group: Str,
        is_classic: bool,
    },
    /// A classic group's metadata record exceeds the maximum record size of `__consumer_offsets`.
    GroupTooLarge {
        group: Str,
        members: usize,
        bytes: usize,
        limit: usize,
    },
    OffsetsExpired {
        group: Str,
        offsets: usize,
    },
    TransactionTimedOut {
        id: Str,
        producer: ProducerId,
        timeout_ms: i32,
        partitions: usize,
    },
    /// An open transaction is aborted because a producer has sent InitProducerId with the same transactional id.
    TransactionFenced {
        id: Str,
        client_id: Str,
        host: Str,
    },
    /// An AddPartitionsToTxn request is rejected, because the transaction's record would exceed the maximum record size
    /// of `__transaction_state`.
    TransactionTooLarge {
        id: Str,
        partitions: usize,
        limit: usize,
    },
    TransactionalIdsExpired {
        ids: usize,
    },
}

/// A member of a group, and its client.
#[derive(Debug, Clone, PartialEq)]
pub struct Client {
    /// The member id. Empty for a new member that has no id yet.
    pub member: Str,
    pub client_id: Str,
    pub host: Str,
}

#[derive(Debug, Clone, PartialEq)]
pub enum RebalanceCause {
    Joined(Client),
    Left(Client),
    /// A member has changed its subscription, or asks for a rebalance. Classic members may give a reason (KIP-800).
    Changed(Client, Option<Str>),
    TopicsChanged,
    /// The topics or settings of a streams group have changed, or a warm-up task has caught up.
    TasksChanged,
}

/// The deadline that a member has missed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Missed {
    Heartbeat,
    Revocation,
    Join,
    Sync,
}

impl Incident {
    /// Returns a plural noun for this kind of incident, such as `rebalances`, for summary lines in the application log.
    pub fn kind(&self) -> &'static str {
        match self {
            Incident::Rebalance { .. } => "rebalances",
            Incident::Expelled { .. } => "expelled members",
            Incident::ProtocolChanged { .. } => "changes of a group's protocol",
            Incident::GroupTooLarge { .. } => "assignments that are too large",
            Incident::OffsetsExpired { .. } => "groups with expired offsets",
            Incident::TransactionTimedOut { .. } => "timed-out transactions",
            Incident::TransactionFenced { .. } => "transactions aborted for a new producer",
            Incident::TransactionTooLarge { .. } => "transactions that are too large",
            Incident::TransactionalIdsExpired { .. } => "sweeps of transactional ids",
        }
    }

    /// Returns the group id or transactional id, or an empty string if the incident concerns several ids.
    pub fn name(&self) -> &str {
        match self {
            Incident::Rebalance { group, .. }
            | Incident::Expelled { group, .. }
            | Incident::ProtocolChanged { group, .. }
            | Incident::GroupTooLarge { group, .. }
            | Incident::OffsetsExpired { group, .. } => group.as_str(),
            Incident::TransactionTimedOut { id, .. }
            | Incident::TransactionFenced { id, .. }
            | Incident::TransactionTooLarge { id, .. } => id.as_str(),
            Incident::TransactionalIdsExpired { .. } => "",
        }
    }

    /// Whether the incident is logged as a warning, because a client has failed or cannot be served.
    pub fn is_warning(&self) -> bool {
        matches!(
            self,
            Incident::Expelled { .. }
                | Incident::GroupTooLarge { .. }
                | Incident::TransactionTimedOut { .. }
                | Incident::TransactionTooLarge { .. }
        )
    }
}

impl Display for Incident {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let name = self.name();
        match self {
            Incident::Rebalance { cause, .. } => write!(f, "group {name:?} starts a rebalance: {cause}"),
            Incident::Expelled { client, missed, timeout, .. } => {
                let (what, limit) = match missed {
                    Missed::Heartbeat => ("sent no heartbeat", "session"),
                    Missed::Revocation => ("did not revoke partitions", "rebalance"),
                    Missed::Join => ("did not rejoin", "rebalance"),
                    Missed::Sync => ("did not fetch its assignment", "rebalance"),
                };
                let ms = timeout.as_millis();
                write!(f, "group {name:?} has removed {client}: it {what} within the {limit} timeout of {ms} ms")
            }
            Incident::ProtocolChanged { is_classic: true, .. } => {
                write!(f, "group {name:?} is a classic group now: no member uses the new protocol")
            }
            Incident::ProtocolChanged { is_classic: false, .. } => {
                write!(f, "group {name:?} uses the new protocol now: a member has joined with it")
            }
            Incident::GroupTooLarge { members, bytes, limit, .. } => write!(
                f,
                "group {name:?} cannot store its assignment: {members} members need {bytes} bytes and the limit is \
                 {limit}; raise max.message.bytes of __consumer_offsets"
            ),
            Incident::OffsetsExpired { offsets, .. } => {
                write!(f, "group {name:?} loses {offsets} committed offsets: unused for offsets.retention.minutes")
            }
            Incident::TransactionTimedOut { producer, timeout_ms, partitions, .. } => write!(
                f,
                "the transaction of {name:?} has timed out and is aborted: producer {} did not end it within \
                 {timeout_ms} ms (partitions: {partitions})",
                producer.0
            ),
            Incident::TransactionFenced { client_id, host, .. } => write!(
                f,
                "the transaction of {name:?} is aborted: client {:?} at {host} has restarted with this id",
                client_id.as_str()
            ),
            Incident::TransactionTooLarge { partitions, limit, .. } => write!(
                f,
                "the transaction of {name:?} cannot have {partitions} partitions: its record would exceed {limit} \
                 bytes; raise max.message.bytes of __transaction_state"
            ),
            Incident::TransactionalIdsExpired { ids } => {
                write!(f, "{ids} transactional ids have expired: unused for transactional.id.expiration.ms")
            }
        }
    }
}

impl Display for Client {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.member.as_str() {
            "" => write!(f, "a member")?,
            member => write!(f, "member {member:?}")?,
        }
        write!(f, " (client {:?} at {})", self.client_id.as_str(), self.host)
    }
}

impl Display for RebalanceCause {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            RebalanceCause::Joined(client) => write!(f, "{client} has joined"),
            RebalanceCause::Left(client) => write!(f, "{client} has left"),
            RebalanceCause::Changed(client, Some(reason)) => {
                let reason: String = reason.chars().take(MAX_REASON_CHARS).collect();
                write!(f, "{client} has rejoined with the reason {reason:?}")
            }
            RebalanceCause::Changed(client, None) => write!(f, "{client} has rejoined or changed its subscription"),
            RebalanceCause::TopicsChanged => write!(f, "its topics have changed"),
            RebalanceCause::TasksChanged => write!(f, "its topics or settings have changed, or a task is warmed up"),
        }
    }
}

/// The maximum length of a member's rejoin reason. Kafka's clients truncate the reason to the same length.
const MAX_REASON_CHARS: usize = 255;
