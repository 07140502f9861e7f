//! Tracks the last log entry that each member has acknowledged. If a member's log ends before that entry, the log has
//! been rolled back, for example to a volume snapshot.
//!
//! The leader keeps a table of the last committed entry that each member has acknowledged, and sends it to all members.
//! Committed entries are never truncated, so a member that lacks its recorded entry must have lost data.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use raftsman_env::sync::Mutex;
use raftsman_rpc::raft as pb;
use tokio::sync::Notify;

use super::identity::{get, put};
use crate::raft::kv::{GroupCommit, MetaStore};
use crate::raft::types::convert::{acknowledged_from_pb, acknowledged_to_pb};
use crate::raft::types::{LogId, RaftId};

const KEY: &[u8] = b"macknowledged";

pub(crate) struct Acknowledgements {
    store: Arc<dyn MetaStore>,
    commit: Arc<GroupCommit>,
    by_member: Mutex<BTreeMap<RaftId, LogId>>,
    changed: Notify,
}

impl Acknowledgements {
    /// Loads the acknowledgements from the store. A store written by release 0.2.0 has none.
    pub(super) fn open(store: Arc<dyn MetaStore>, commit: Arc<GroupCommit>) -> io::Result<Acknowledgements> {
        let stored = get::<pb::LogReport>(&*store, KEY)?.unwrap_or_default();
        let by_member = Mutex::new(acknowledged_from_pb(&stored.acknowledged));
        Ok(Acknowledgements { store, commit, by_member, changed: Notify::new() })
    }

    pub fn of(&self, member: RaftId) -> Option<LogId> {
        self.by_member.lock().get(&member).copied()
    }

    pub fn to_pb(&self) -> Vec<pb::Acknowledgement> {
        acknowledged_to_pb(&self.by_member.lock())
    }

    /// Records that the member has acknowledged `log_id`, unless a later entry is already recorded.
    pub fn note(&self, member: RaftId, log_id: Option<LogId>) {
        let mut by_member = self.by_member.lock();
        if let Some(log_id) = log_id.filter(|log_id| by_member.get(&member) < Some(log_id)) {
            by_member.insert(member, log_id);
            self.changed.notify_one();
        }
    }

    pub async fn changed(&self) {
        self.changed.notified().await;
    }

    /// Forgets the acknowledgements of Raft ids that have left the quorum, and writes the others durably to the store.
    pub async fn save(&self, is_member: impl Fn(RaftId) -> bool) -> io::Result<()> {
        self.by_member.lock().retain(|id, _| is_member(*id));
        self.store.write(vec![put(KEY, &pb::LogReport { acknowledged: self.to_pb(), ..Default::default() })])?;
        self.commit.wait_for_flush().await
    }
}
