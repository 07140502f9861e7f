//! Compares the log histories of two members.
//!
//! Histories diverge if a voter loses committed entries, for example by a restore from a disk snapshot, and then forms
//! a majority with voters that never received those entries. Raft assumes that this cannot happen, and would merge both
//! histories.

use std::collections::BTreeSet;
use std::io;

use bytes::Bytes;
use raftsman_env::task::spawn_blocking;
use raftsman_metadata::Ancestry;
use raftsman_rpc::raft::{self as pb, Comparison};

use super::Verification;
use super::participation::Participation;
use crate::raft::node::description::{ASK_TIMEOUT, Description};
use crate::raft::node::log_report::LogReport;
use crate::raft::storage::snapshot_file;
use crate::raft::types::LogId;
use crate::raft::types::convert::{log_id_from_pb, log_id_to_pb};

/// Whether two log ids cannot belong to the same log, given that leader ids never decrease within a log.
pub(super) fn contradict(a: LogId, b: LogId) -> bool {
    (a.index <= b.index && a.leader_id > b.leader_id) || (a.index >= b.index && a.leader_id < b.leader_id)
}

/// Compares the local log with another member's committed entry `theirs`: the log contains it, is behind it, or has
/// diverged. `committed` is the last local committed entry, and `stored` is the local entry at the index of `theirs`.
/// Equal log ids are not enough, so checksums are compared too: a member restored from an old disk can lead the same
/// term twice, and write different entries with the same log id.
fn compare(committed: Option<LogId>, stored: Option<pb::Checkpoint>, theirs: pb::Checkpoint) -> Comparison {
    let Some(log_id) = theirs.log_id.as_ref().map(log_id_from_pb) else { return Comparison::Compatible };
    let is_same = |stored: pb::Checkpoint| {
        stored.log_id == theirs.log_id && stored.checksum.zip(theirs.checksum).is_none_or(|(a, b)| a == b)
    };
    match (committed, stored.map(is_same)) {
        (Some(committed), _) if contradict(committed, log_id) => Comparison::Diverged,
        (_, Some(true)) => Comparison::Compatible,
        (Some(committed), Some(false)) if committed.index >= log_id.index => Comparison::Diverged,
        (Some(committed), None) if committed.index >= log_id.index => Comparison::Compatible,
        _ => Comparison::Behind,
    }
}

impl Verification {
    /// Returns the log id and checksum of the last applied entry, which other members use to detect diverged logs.
    fn checkpoint(&self) -> io::Result<Option<pb::Checkpoint>> {
        let Some(applied) = self.node.metrics().borrow().last_applied else { return Ok(None) };
        let log_id = Some(log_id_to_pb(&applied));
        let mut cached = self.last_checkpoint.lock();
        if cached.is_none_or(|cached| cached.log_id != log_id) {
            let stored = self.node.log.checkpoint(applied.index)?.filter(|stored| stored.log_id == log_id);
            *cached = stored.or(Some(pb::Checkpoint { log_id, checksum: None }));
        }
        Ok(*cached)
    }

    fn compare_with(&self, theirs: pb::Checkpoint) -> io::Result<Comparison> {
        let own = self.checkpoint()?;
        let stored = match theirs.log_id {
            Some(log_id) if own != Some(theirs) => self.node.log.checkpoint(log_id.index)?,
            _ => own,
        };
        Ok(compare(own.and_then(|own| own.log_id).as_ref().map(log_id_from_pb), stored, theirs))
    }

    /// Checks that a leader's snapshot continues this controller's metadata. The logs cannot be compared, because the
    /// leader has purged its entries, so this compares the histories of active controllers.
    ///
    /// # Errors
    /// This controller is stopping, because the snapshot would replace committed metadata that the quorum has lost.
    pub(in crate::raft) async fn check_snapshot(&self, bytes: Bytes) -> Result<(), String> {
        let Some(own) = self.node.feed.image().position() else { return Ok(()) };
        let compare = move || snapshot_file::decode(&bytes).map(|(_, image)| image.ancestry_of(own));
        match spawn_blocking(compare).await.map_err(|error| error.to_string())? {
            Ok(Ancestry::Diverged) => Err(self.stop_diverged("the active controller")),
            // The state machine reports a snapshot that cannot be decoded.
            Ok(Ancestry::Contained | Ancestry::Ahead) | Err(_) => Ok(()),
        }
    }

    /// Builds a report on this member's log, including how the log compares with the requester's checkpoint `theirs`.
    pub(in crate::raft) fn log_report(&self, theirs: Option<pb::Checkpoint>) -> io::Result<pb::LogReport> {
        let stored = self.node.metrics().borrow().membership_config.clone();
        let mut report = pb::LogReport {
            process_id: self.process_id,
            reformed_at_ms: self.node.identity.reformed_at_ms(),
            leads: self.node.state().leads_in_term.is_some(),
            abstains: matches!(self.participation(), Participation::Outdated { newest: None }),
            last_log_id: self.node.log_end().as_ref().map(log_id_to_pb),
            voters: stored.membership().voter_ids().collect(),
            learners: stored.membership().non_write_voter_ids().collect(),
            acknowledged: self.node.acknowledgements.to_pb(),
            ..Default::default()
        };
        if let Some(theirs) = theirs {
            report.committed = self.checkpoint()?;
            report.set_comparison(self.compare_with(theirs)?);
        }
        Ok(report)
    }

    /// Like `describe`, but also checks for diverged logs. Each peer checks this controller's last committed entry, and
    /// this controller checks each peer's.
    pub(in crate::raft) async fn describe_and_compare(
        &self,
        addresses: BTreeSet<String>,
    ) -> io::Result<Vec<Description>> {
        let limit = self.node.timeouts.extend(ASK_TIMEOUT);
        let mut responses = Description::collect(&self.node.peers, addresses, self.checkpoint()?, limit).await;
        for LogReport { committed, comparison, .. } in responses.iter_mut().map(|response| &mut response.log) {
            if committed.map(|theirs| self.compare_with(theirs)).transpose()? == Some(Comparison::Diverged) {
                *comparison = Comparison::Diverged;
            }
        }
        Ok(responses)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::log_id_at;

    fn id(term: u64, index: u64) -> LogId {
        log_id_at(term, 1, index)
    }

    fn checkpoint(term: u64, index: u64, checksum: Option<u32>) -> pb::Checkpoint {
        pb::Checkpoint { log_id: Some(log_id_to_pb(&id(term, index))), checksum }
    }

    #[test]
    fn histories_diverge_only_in_committed_entries() {
        let (same, other, older) = (checkpoint(3, 10, Some(7)), checkpoint(3, 10, Some(8)), checkpoint(2, 10, Some(8)));
        for (committed, stored, expected) in [
            (Some(id(3, 10)), Some(same), Comparison::Compatible),
            (Some(id(2, 5)), Some(same), Comparison::Compatible),
            (Some(id(3, 10)), Some(checkpoint(3, 10, None)), Comparison::Compatible),
            (Some(id(4, 2000)), None, Comparison::Compatible),
            (None, None, Comparison::Behind),
            (Some(id(3, 9)), None, Comparison::Behind),
            (Some(id(2, 9)), Some(older), Comparison::Behind),
            (Some(id(4, 12)), Some(older), Comparison::Diverged),
            (Some(id(3, 12)), Some(other), Comparison::Diverged),
            (Some(id(4, 9)), None, Comparison::Diverged),
            (Some(id(2, 2000)), None, Comparison::Diverged),
        ] {
            assert_eq!(compare(committed, stored, same), expected, "{committed:?} {stored:?}");
        }
    }
}
