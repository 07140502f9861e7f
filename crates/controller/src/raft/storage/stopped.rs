//! Offline access to a metadata directory while Raft is not running. It is used for a takeover from Kafka, for a
//! rollback to Kafka, and for re-forming the quorum.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use openraft::EntryPayload;
use openraft::storage::{RaftLogReader, RaftLogStorage, RaftStateMachine};
use raftsman_env::runtime::BoxFuture;
use raftsman_metadata::MetadataImage;

use super::identity::{Binding, generate_raft_id, put_member, put_reformed};
use super::{Storage, snapshot_file};
use crate::raft::types::{Entry, Membership, QuorumNode, RaftId, SnapshotMeta, StoredMembership, log_id_at};

/// The state after replaying a controller's whole log, including entries that may not be committed.
#[derive(Debug, Clone)]
pub struct LastState {
    pub image: MetadataImage,
    pub term: u64,
    pub index: u64,
    pub voters: Vec<QuorumNode>,
    /// The highest log index that any member is known to have acknowledged. If it is above `index`, this controller's
    /// log lacks committed entries.
    pub acknowledged_index: u64,
}

/// The open metadata directory of a stopped controller.
pub struct StoppedController(pub(crate) Storage);

impl StoppedController {
    pub fn raft_id(&self) -> RaftId {
        self.0.identity.raft_id()
    }

    /// Whether the controller has a snapshot or any log entries.
    ///
    /// # Errors
    /// The store cannot be read.
    pub fn is_member(&self) -> io::Result<bool> {
        Ok(self.0.state_machine.applied_index().is_some() || self.0.log.last_log_id()?.is_some())
    }

    /// Forms a cluster by atomically installing `image` as its first snapshot. Raft replicates the snapshot to the
    /// other `voters` once they run.
    ///
    /// # Errors
    /// The directory cannot be written.
    pub fn form<'a>(
        &'a mut self,
        image: &'a MetadataImage,
        voters: BTreeMap<RaftId, QuorumNode>,
    ) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            let binding = image.cluster_id.clone().map(|cluster_id| Binding { cluster_id, promised_to: None });
            self.0.identity.rebind(|_| binding).await?;
            let first = Some(log_id_at(0, 0, 0));
            let ids = voters.keys().copied().collect::<BTreeSet<_>>();
            let meta = SnapshotMeta {
                last_log_id: first,
                last_membership: StoredMembership::new(
                    first,
                    Membership::new(vec![ids], voters).map_err(io::Error::other)?,
                ),
            };
            let bytes = snapshot_file::encode(&meta, image).into();
            self.0.state_machine.install_snapshot(&meta, bytes).await
        })
    }

    /// Replays the whole log and returns the resulting state. `None` if the log is empty.
    ///
    /// # Errors
    /// The log cannot be read or replayed.
    pub fn last_state(mut self) -> BoxFuture<'static, io::Result<Option<LastState>>> {
        Box::pin(async move {
            let Storage { log, state_machine, feed, acknowledgements, .. } = &mut self.0;
            let next = state_machine.applied_index().map_or(0, |index| index + 1);
            let entries = log.try_get_log_entries(next..).await?;
            state_machine.apply_entries(entries).await?;
            let (last, stored) = state_machine.applied_state().await?;
            let membership = stored.membership();
            let voters = membership.voter_ids().filter_map(|id| membership.get_node(&id).cloned()).collect();
            let acknowledged = acknowledgements.to_pb().into_iter().filter_map(|it| it.log_id);
            let acknowledged_index = acknowledged.map(|log_id| log_id.index).max().unwrap_or(0);
            Ok(last.map(|last| LastState {
                image: feed.image(),
                term: last.leader_id.term,
                index: last.index,
                voters,
                acknowledged_index,
            }))
        })
    }

    /// Makes this controller the only member of its quorum and commits its whole log, in one atomic
    /// step. The controller gets a new Raft id, so that it rejects the messages of former members.
    ///
    /// # Errors
    /// The store cannot be read or written.
    pub(in crate::raft) async fn reform(mut self, own: QuorumNode, now_ms: u64) -> io::Result<()> {
        let Storage { identity, log, state_machine, feed, .. } = &mut self.0;
        // If the store has no cluster id, take it from the metadata image. This happens after `salvage` has recovered a
        // corrupt metadata directory, which leaves the store empty.
        let binding = feed.image().cluster_id.map(|cluster_id| Binding { cluster_id, promised_to: None });
        identity.rebind(|stored| binding.filter(|_| stored.is_none())).await?;
        let (in_snapshot, _) = state_machine.applied_state().await?;
        let in_log = log.last_log_id()?;
        let last = in_log.max(in_snapshot).ok_or_else(|| io::Error::other("the metadata log is empty"))?;
        if in_log < in_snapshot {
            // The controller stopped after installing a snapshot but before purging its log, so the log ends before the
            // snapshot does. Purge the log now, so that the entry appended below leaves no gap.
            log.purge(last).await?;
        }
        let term = log.read_vote().await?.map_or(0, |vote| vote.leader_id.term).max(last.leader_id.term) + 1;
        let raft_id = generate_raft_id(own.node_id);
        let identity = vec![
            put_member(raft_id, own.node_id, own.directory_id),
            put_reformed(now_ms.max(identity.reformed_at_ms() + 1)),
        ];
        let alone = Membership::new(vec![BTreeSet::from([raft_id])], BTreeMap::from([(raft_id, own)]));
        let payload = EntryPayload::Membership(alone.map_err(io::Error::other)?);
        let entry = Entry { log_id: log_id_at(term, raft_id, last.index + 1), payload };
        log.force_commit(entry, identity).await
    }
}
