//! This controller's Raft id, and the cluster that it is bound to. Both are kept in the same store as the log, so that
//! a controller that loses its log also loses its identity. A controller that lost its log has to rejoin as a new
//! member; otherwise it would vote as if it still had the entries that it once acknowledged.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use prost::Message;
use raftsman_env::random::random;
use raftsman_env::sync::Mutex;
use raftsman_rpc::raft as pb;
use raftsman_rpc::{id_bytes, id_from_bytes};
use raftsman_types::{BrokerId, DirectoryId};
use tokio::sync::watch;

use crate::raft::kv::{GroupCommit, MetaStore, Write, seal, unseal};
use crate::raft::types::RaftId;

const MEMBER: &[u8] = b"mmember";
const CLUSTER: &[u8] = b"mcluster";
const REFORMED: &[u8] = b"mreformed";

/// Why the store does not belong to this node.
#[derive(Debug, thiserror::Error)]
pub(crate) enum IdentityError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(
        "it belongs to node.id {found}, but this node's is {expected}: check node.id, or give this node a directory of its own"
    )]
    OtherNode { found: BrokerId, expected: BrokerId },
    #[error(
        "it belongs to directory id {found}, but meta.properties says {expected}: the directory was copied or \
         meta.properties replaced; restore the original"
    )]
    OtherDirectory { found: DirectoryId, expected: DirectoryId },
    #[error(
        "it belongs to cluster {found}, but meta.properties says {expected}: check that this directory is mounted on the right node"
    )]
    OtherCluster { found: String, expected: String },
}

/// The cluster that this controller has joined or promised to help form. Other clusters' messages are rejected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Binding {
    pub cluster_id: Arc<str>,
    /// The controller whose attempt to form the cluster this controller has promised to support, possibly itself.
    /// `None` if this controller joined an existing cluster instead.
    pub promised_to: Option<RaftId>,
}

/// This controller's Raft id and cluster, which are persisted in the metadata store.
pub(crate) struct Identity {
    raft_id: RaftId,
    reformed_at_ms: AtomicU64,
    store: Arc<dyn MetaStore>,
    commit: Arc<GroupCommit>,
    binding: watch::Sender<Option<Binding>>,
    // Held while the cluster binding is changed and written to the store, so that changes do not overlap.
    changing: Mutex<()>,
}

pub(super) fn put(key: &[u8], message: &impl Message) -> Write {
    Write::Put(key.to_vec(), seal(key, &message.encode_to_vec()))
}

pub(super) fn get<M: Message + Default>(store: &dyn MetaStore, key: &[u8]) -> io::Result<Option<M>> {
    let Some(sealed) = store.get(key)? else { return Ok(None) };
    let message = M::decode(unseal(key, &sealed)?).map_err(|e| io::Error::new(io::ErrorKind::InvalidData, e))?;
    Ok(Some(message))
}

/// Generates a new Raft id. The upper 32 bits are the `node.id`, so that Raft ids sort in the order of node ids. The
/// lower 32 bits are random, which is enough to avoid collisions because a node rarely needs a new id.
pub(super) fn generate_raft_id(node_id: BrokerId) -> RaftId {
    (u64::from(node_id.0.unsigned_abs()) << 32) | u64::from(random::<u32>())
}

pub(super) fn put_member(raft_id: RaftId, node_id: BrokerId, directory_id: DirectoryId) -> Write {
    let node = pb::Node { node_id: node_id.0, directory_id: id_bytes(directory_id.0), ..Default::default() };
    put(MEMBER, &pb::MemberNode { raft_id, node: Some(node) })
}

pub(super) fn put_reformed(reformed_at_ms: u64) -> Write {
    put(REFORMED, &pb::LogReport { reformed_at_ms, ..Default::default() })
}

impl Identity {
    /// Reads the identity from the store. If the store is empty, generates a new Raft id and flushes it.
    ///
    /// # Errors
    /// The store is unreadable, or belongs to another node, directory or cluster.
    pub(super) fn open(
        store: Arc<dyn MetaStore>,
        commit: Arc<GroupCommit>,
        node_id: BrokerId,
        directory_id: DirectoryId,
        cluster_id: Option<&str>,
    ) -> Result<Identity, IdentityError> {
        let raft_id = match get::<pb::MemberNode>(&*store, MEMBER)? {
            Some(member) => {
                let node = member.node.unwrap_or_default();
                let found_directory = id_from_bytes("directory_id", &node.directory_id)
                    .map_err(|e| io::Error::new(io::ErrorKind::InvalidData, e))?;
                if node.node_id != node_id.0 {
                    return Err(IdentityError::OtherNode { found: BrokerId(node.node_id), expected: node_id });
                }
                if found_directory != directory_id.0 {
                    let found = DirectoryId(found_directory);
                    return Err(IdentityError::OtherDirectory { found, expected: directory_id });
                }
                member.raft_id
            }
            None => {
                let raft_id = generate_raft_id(node_id);
                store.write(vec![put_member(raft_id, node_id, directory_id)])?;
                store.sync()?;
                raft_id
            }
        };
        let binding = get::<pb::Member>(&*store, CLUSTER)?
            .map(|kept| Binding { cluster_id: kept.cluster_id.into(), promised_to: kept.promised_to });
        if let (Some(binding), Some(expected)) = (&binding, cluster_id)
            && &*binding.cluster_id != expected
        {
            let found = binding.cluster_id.to_string();
            return Err(IdentityError::OtherCluster { found, expected: expected.to_owned() });
        }
        let reformed_at_ms = get::<pb::LogReport>(&*store, REFORMED)?.unwrap_or_default().reformed_at_ms.into();
        Ok(Identity {
            raft_id,
            reformed_at_ms,
            store,
            commit,
            binding: watch::Sender::new(binding),
            changing: Mutex::new(()),
        })
    }

    pub fn raft_id(&self) -> RaftId {
        self.raft_id
    }

    /// The wall time at which `raftsman quorum reform` last re-formed this member's quorum, or 0 if it never did.
    pub fn reformed_at_ms(&self) -> u64 {
        self.reformed_at_ms.load(Ordering::Relaxed)
    }

    /// Stores `ms`, the time of the quorum's last re-formation according to the leader. Does nothing unless `ms` is
    /// later than the stored time. The write is flushed together with the leader's first entry.
    ///
    /// # Errors
    /// The store cannot be written.
    pub fn adopt_reformed_at(&self, ms: u64) -> io::Result<()> {
        if self.reformed_at_ms.fetch_max(ms, Ordering::Relaxed) < ms {
            self.store.write(vec![put_reformed(ms)])?;
        }
        Ok(())
    }

    pub fn binding(&self) -> Option<Binding> {
        self.binding.borrow().clone()
    }

    pub fn watch_binding(&self) -> watch::Receiver<Option<Binding>> {
        self.binding.subscribe()
    }

    /// Calls `decide` with the current [`Binding`], and stores the new binding if `decide` returns one. Returns the
    /// resulting binding once it is durable.
    ///
    /// # Errors
    /// The store cannot be written. The binding is unchanged.
    pub async fn rebind(
        &self,
        decide: impl FnOnce(Option<&Binding>) -> Option<Binding>,
    ) -> io::Result<Option<Binding>> {
        let changed = {
            let _changing = self.changing.lock();
            let next = decide(self.binding.borrow().as_ref());
            if let Some(next) = &next {
                let kept = pb::Member {
                    cluster_id: next.cluster_id.to_string(),
                    promised_to: next.promised_to,
                    ..Default::default()
                };
                self.store.write(vec![put(CLUSTER, &kept)])?;
                self.binding.send_replace(Some(next.clone()));
            }
            next
        };
        // Wait for the flush even if this call wrote nothing. A concurrent call may have written the binding, and it
        // must be durable before it is returned.
        self.commit.wait_for_flush().await?;
        Ok(changed.or_else(|| self.binding()))
    }
}
