//! Faults that a test injects into the requests of a temporary cluster. This module decides which fault applies,
//! [`FaultFile`] shares the faults among the nodes, and `api::faults` applies them.

mod file;

use std::fmt;

use raftsman_types::{ErrorCode, is_internal_topic};
use serde::{Deserialize, Serialize};

pub use file::FaultFile;

/// Whether the cluster keeps its own state in the topic, so that no fault applies to it.
pub fn is_exempt(topic: &str) -> bool {
    is_internal_topic(topic) || topic == raftsman_schemas::registry::TOPIC
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestKind {
    Produce,
    Fetch,
    Commit,
    EndTransaction,
}

impl RequestKind {
    pub const ALL: [RequestKind; 4] = [Self::Produce, Self::Fetch, Self::Commit, Self::EndTransaction];

    pub fn name(self) -> &'static str {
        match self {
            Self::Produce => "produce",
            Self::Fetch => "fetch",
            Self::Commit => "commit",
            Self::EndTransaction => "end-transaction",
        }
    }

    /// Errors that Kafka can return without performing the operation. The list excludes errors that make a claim about
    /// the log or the group's members, such as NOT_ENOUGH_REPLICAS_AFTER_APPEND, OFFSET_OUT_OF_RANGE and
    /// UNKNOWN_MEMBER_ID.
    pub fn errors(self) -> Vec<ErrorCode> {
        use ErrorCode as E;
        let of_partition = [
            E::NotLeaderOrFollower,
            E::UnknownTopicOrPartition,
            E::KafkaStorageError,
            E::CorruptMessage,
            E::TopicAuthorizationFailed,
        ];
        let of_coordinator = [E::CoordinatorNotAvailable, E::NotCoordinator, E::CoordinatorLoadInProgress];
        let (shared, own): (&[E], &[E]) = match self {
            Self::Produce => (
                &of_partition,
                &[E::NotEnoughReplicas, E::RequestTimedOut, E::MessageTooLarge, E::InvalidRecord, E::InvalidTimestamp],
            ),
            Self::Fetch => (&of_partition, &[]),
            Self::Commit => (
                &of_coordinator,
                &[E::RequestTimedOut, E::RebalanceInProgress, E::OffsetMetadataTooLarge, E::GroupAuthorizationFailed],
            ),
            Self::EndTransaction => (
                &of_coordinator,
                &[E::ConcurrentTransactions, E::TransactionAbortable, E::TransactionalIdAuthorizationFailed],
            ),
        };
        [shared, own, &[E::UnknownServerError]].concat()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// Responds with this error code, and does not perform the operation.
    Reject(i16),
    /// Performs the operation, and closes the connection.
    LoseResponse,
    /// Performs the operation, and responds this many milliseconds late.
    Delay(u64),
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Reject(code) => write!(f, "reject {}", ErrorCode::from_code(*code).name()),
            Self::LoseResponse => f.write_str("lose-response"),
            Self::Delay(ms) => write!(f, "delay {ms}ms"),
        }
    }
}

/// The requests to which a fault applies. `None` matches all.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Filter {
    /// The topic, the group or the transactional ID, depending on the request.
    pub name: Option<String>,
    pub partition: Option<i32>,
    pub client_id: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    pub request: RequestKind,
    pub action: Action,
    pub filter: Filter,
    /// The number of requests after which the fault ends.
    pub times: Option<u64>,
    /// Whether the test may pass if the fault never applies.
    pub is_optional: bool,
    /// The number of requests to which the fault has applied.
    pub applied: u64,
}

/// One partition of a request, or a request that has no partitions.
#[derive(Debug, Clone, Copy)]
pub struct Operation<'a> {
    pub request: RequestKind,
    pub client_id: &'a str,
    /// As in [`Filter::name`].
    pub name: &'a str,
    pub partition: Option<i32>,
}

/// A rejection applies before the operation, and the other actions only after it has succeeded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    Before,
    After,
}

impl Fault {
    fn matches(&self, operation: Operation<'_>) -> bool {
        let Filter { name, partition, client_id } = &self.filter;
        self.request == operation.request
            && name.as_ref().is_none_or(|name| name == operation.name)
            && partition.is_none_or(|partition| Some(partition) == operation.partition)
            && client_id.as_ref().is_none_or(|id| id == operation.client_id)
    }

    /// Whether the fault fails its test, because it never applied.
    pub fn is_missed(&self) -> bool {
        self.applied == 0 && !self.is_optional
    }
}

/// The faults of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Faults {
    last_id: u64,
    /// By ID, and so the oldest first.
    pub by_id: std::collections::BTreeMap<u64, Fault>,
}

impl Faults {
    /// Returns the fault's ID, which is never reused.
    pub fn add(&mut self, fault: Fault) -> u64 {
        self.last_id += 1;
        self.by_id.insert(self.last_id, fault);
        self.last_id
    }

    /// Returns the oldest matching fault if it applies at this stage. `counted` has the faults that have applied to the
    /// same request, because a request counts once, however many partitions it has.
    pub fn apply(&mut self, operation: Operation<'_>, stage: Stage, counted: &[u64]) -> Option<(u64, &Fault)> {
        let (id, fault) = self.by_id.iter_mut().find(|(id, fault)| {
            fault.matches(operation) && (counted.contains(id) || fault.times.is_none_or(|times| fault.applied < times))
        })?;
        if matches!(fault.action, Action::Reject(_)) != (stage == Stage::Before) {
            return None;
        }
        fault.applied += u64::from(!counted.contains(id));
        Some((*id, fault))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REJECT: Action = Action::Reject(19);

    fn fault(action: Action, partition: Option<i32>, times: Option<u64>) -> Fault {
        let filter = Filter { name: Some("orders".to_owned()), partition, client_id: None };
        Fault { request: RequestKind::Produce, action, filter, times, is_optional: false, applied: 0 }
    }

    fn write(partition: i32) -> Operation<'static> {
        Operation { request: RequestKind::Produce, client_id: "shop", name: "orders", partition: Some(partition) }
    }

    #[test]
    fn the_oldest_fault_applies_until_it_is_used_up() {
        let mut faults = Faults::default();
        let lose = faults.add(fault(Action::LoseResponse, None, Some(1)));
        let reject = faults.add(fault(REJECT, None, None));
        let mut apply = |stage| faults.apply(write(0), stage, &[]).map(|(id, _)| id);
        assert_eq!([apply(Stage::Before), apply(Stage::After)], [None, Some(lose)]);
        assert_eq!([apply(Stage::Before), apply(Stage::Before)], [Some(reject); 2]);
    }

    #[test]
    fn a_request_counts_once_and_all_its_partitions_are_affected() {
        let mut faults = Faults::default();
        let id = faults.add(fault(REJECT, None, Some(1)));
        assert!(faults.apply(write(0), Stage::Before, &[]).is_some());
        assert_eq!(faults.apply(write(1), Stage::Before, &[id]).map(|(_, fault)| fault.applied), Some(1));
        assert!(faults.apply(write(1), Stage::Before, &[]).is_none());
    }

    #[test]
    fn each_filter_must_match() {
        let mut faults = Faults::default();
        let mut only = fault(REJECT, Some(2), None);
        only.filter.client_id = Some("shop".to_owned());
        let id = faults.add(only);
        for other in [
            write(1),
            Operation { name: "order", ..write(2) },
            Operation { client_id: "other", ..write(2) },
            Operation { request: RequestKind::Fetch, ..write(2) },
        ] {
            assert!(faults.apply(other, Stage::Before, &[]).is_none(), "{other:?}");
        }
        assert!(faults.by_id[&id].is_missed());
        assert!(faults.apply(write(2), Stage::Before, &[]).is_some_and(|(_, fault)| !fault.is_missed()));
    }
}
