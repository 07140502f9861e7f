//! Rules for the logs of partitions and their leaders.

pub(super) mod candidate_completeness;
pub(super) mod committed_view;
pub(super) mod compaction;
pub(super) mod epoch_boundaries;
pub(super) mod leader_completeness;
pub(super) mod log_matching;
pub(super) mod log_starts;
pub(super) mod marker;
pub(super) mod marker_epochs;
pub(super) mod offsets_in_order;
pub(super) mod one_leader;
pub(super) mod quorum_superset;
pub(super) mod remote_logs;
pub(super) mod transactions;
pub(super) mod truncations;
pub(super) mod truth;
