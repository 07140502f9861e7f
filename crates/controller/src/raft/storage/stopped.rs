//! A metadata directory without a running Raft, for a takeover from Kafka and for a rollback.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Cursor};

use openraft::storage::{RaftLogReader, RaftStateMachine};
use raftsman_metadata::MetadataImage;
use raftsman_net::runtime::BoxFuture;

use super::identity::Binding;
use super::{Storage, snapshot_file};
use crate::raft::types::{LogId, Membership, QuorumNode, RaftId, SnapshotMeta, StoredMembership};

/// What a controller's whole log adds up to, including entries that may not be committed.
#[derive(Debug, Clone)]
pub struct LastState {
    pub image: MetadataImage,
    pub term: u64,
    pub index: u64,
    pub voters: Vec<QuorumNode>,
}

/// The opened metadata directory of a controller that does not run.
pub struct StoppedController(pub(crate) Storage);

impl StoppedController {
    pub fn raft_id(&self) -> RaftId {
        self.0.identity.raft_id()
    }

    /// Whether the controller has any of a cluster's metadata.
    ///
    /// # Errors
    /// The store cannot be read.
    pub fn is_member(&self) -> io::Result<bool> {
        Ok(self.0.state_machine.applied_index().is_some() || self.0.log.last_log_id()?.is_some())
    }

    /// Forms a cluster with this image as its first snapshot, in one atomic step. Raft passes the
    /// snapshot to the other voters once they run.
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
            let (first, ids) = (Some(LogId::default()), voters.keys().copied().collect::<BTreeSet<_>>());
            let meta = SnapshotMeta {
                last_log_id: first,
                last_membership: StoredMembership::new(first, Membership::new(vec![ids], voters)),
                snapshot_id: format!("first-v{}", image.version),
            };
            let bytes = Box::new(Cursor::new(snapshot_file::encode(&meta, image)));
            self.0.state_machine.install_snapshot(&meta, bytes).await.map_err(io::Error::other)
        })
    }

    /// `None` if the log is empty.
    ///
    /// # Errors
    /// The log cannot be read or replayed.
    pub fn last_state(mut self) -> BoxFuture<'static, io::Result<Option<LastState>>> {
        Box::pin(async move {
            let Storage { log, state_machine, feed, .. } = &mut self.0;
            let next = state_machine.applied_index().map_or(0, |index| index + 1);
            let entries = log.try_get_log_entries(next..).await.map_err(io::Error::other)?;
            state_machine.apply(entries).await.map_err(io::Error::other)?;
            let (last, stored) = state_machine.applied_state().await.map_err(io::Error::other)?;
            let membership = stored.membership();
            let voters = membership.voter_ids().filter_map(|id| membership.get_node(&id).cloned()).collect();
            Ok(last.map(|last| LastState { image: feed.image(), term: last.leader_id.term, index: last.index, voters }))
        })
    }
}
