//! What a member reports about its log in a DescribeMember response.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_rpc::raft::{self as pb, Comparison};

use crate::raft::types::convert::{acknowledged_from_pb, log_id_from_pb};
use crate::raft::types::{LogId, RaftId};

/// The state of a member's log. `proto/raft.proto` describes the fields.
#[derive(Debug, Clone, Default)]
pub(in crate::raft) struct LogReport {
    pub process_id: u64,
    pub reformed_at_ms: u64,
    pub leads: bool,
    pub abstains: bool,
    pub last_log_id: Option<LogId>,
    pub voters: BTreeSet<RaftId>,
    pub learners: BTreeSet<RaftId>,
    pub acknowledged: BTreeMap<RaftId, LogId>,
    pub committed: Option<pb::Checkpoint>,
    pub comparison: Comparison,
}

impl From<&pb::LogReport> for LogReport {
    fn from(report: &pb::LogReport) -> LogReport {
        LogReport {
            process_id: report.process_id,
            reformed_at_ms: report.reformed_at_ms,
            leads: report.leads,
            abstains: report.abstains,
            last_log_id: report.last_log_id.as_ref().map(log_id_from_pb),
            voters: report.voters.iter().copied().collect(),
            learners: report.learners.iter().copied().collect(),
            acknowledged: acknowledged_from_pb(&report.acknowledged),
            committed: report.committed,
            comparison: report.comparison(),
        }
    }
}

impl LogReport {
    pub fn has_member(&self, id: RaftId) -> bool {
        self.voters.contains(&id) || self.learners.contains(&id)
    }
}
