//! The rules that must hold after every step, one in each file. [`Observer`] finds what a step has
//! changed and checks them.

mod candidate_completeness;
mod committed_state;
mod compaction;
mod coordinated;
mod election_safety;
mod generation_fence;
mod group_rebuilt;
mod groups;
mod image_rules;
mod leader_completeness;
mod log_matching;
mod log_starts;
mod marker_epochs;
mod metadata_log_matching;
mod moves;
mod observer;
mod offsets_in_order;
mod one_leader;
mod quorum_superset;
mod share_states;
mod sole_assignment;
mod transactions;
mod truth;

pub(super) use coordinated::TRANSACTIONS_TOPIC;
pub(super) use groups::{LoggedCommit, OFFSETS_TOPIC};
pub(super) use observer::Observer;
pub(super) use one_leader::ONE_LEADER;
pub(super) use share_states::SHARE_STATE_TOPIC;
pub(super) use truth::{PartitionTruth, Truth, known_by};

/// A rule that was broken.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{rule}: {what}")]
pub struct Violation {
    pub rule: &'static str,
    /// How it was broken, and on which node.
    pub what: String,
}

impl Violation {
    pub(super) fn new(rule: &'static str, what: impl Into<String>) -> Violation {
        Violation { rule, what: what.into() }
    }
}

pub(super) type Checked = Result<(), Violation>;

/// The fields of a batch that the rules compare.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct BatchMark {
    pub base: i64,
    pub last: i64,
    pub epoch: i32,
    pub crc: u32,
}
