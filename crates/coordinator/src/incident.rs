//! Events that appear in the broker's application log. A state machine reports an incident, and the broker logs it once
//! the records of the same step are appended.

use std::fmt::{self, Display, Formatter};

use raftsman_protocol::Str;
use raftsman_types::ProducerId;

use crate::GroupEvent;

/// Something that happened to a group or a transactional id. Its `Display` text is always one line, because names from
/// clients are quoted and escaped.
#[derive(Debug, Clone, PartialEq)]
#[allow(clippy::large_enum_variant, reason = "most incidents are of the largest variant")]
pub enum Incident {
    /// An event in a group's history. Of several changes before an assignment, only the first has `starts_rebalance`
    /// set.
    Group {
        group: Str,
        event: GroupEvent,
        starts_rebalance: bool,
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

impl Incident {
    pub(crate) fn group(group: &Str, event: GroupEvent) -> Incident {
        Incident::Group { group: group.clone(), event, starts_rebalance: false }
    }

    /// Whether the incident is written to the application log. Group events that are not logged appear only in the
    /// group's history.
    pub fn is_logged(&self) -> bool {
        match self {
            Incident::Group { event: GroupEvent::Left { reason: Some(_), .. }, .. } => true,
            Incident::Group { starts_rebalance, .. } => *starts_rebalance || self.is_warning(),
            _ => true,
        }
    }

    /// Returns a plural noun for this kind of incident, such as `rebalances`, for summary lines in the application log.
    pub fn kind(&self) -> &'static str {
        match self {
            Incident::Group { event: GroupEvent::Expelled { .. }, .. } => "expelled members",
            Incident::Group { event: GroupEvent::InstanceConflict { .. }, .. } => "conflicts of instance ids",
            Incident::Group { .. } => "rebalances",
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
            Incident::Group { group, .. }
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
            Incident::Group { event: GroupEvent::Expelled { .. } | GroupEvent::InstanceConflict { .. }, .. }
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
            Incident::Group { event, starts_rebalance: true, .. } => {
                write!(f, "group {name:?} starts a rebalance: {event}")
            }
            Incident::Group { event: event @ GroupEvent::Expelled { .. }, .. } => {
                write!(f, "group {name:?} has removed {event}")
            }
            Incident::Group { event, .. } => write!(f, "in group {name:?}, {event}"),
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
