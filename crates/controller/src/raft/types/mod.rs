//! The type configuration for openraft. `convert` has the protobuf conversions, and `pace` has openraft's clock.

pub(super) mod convert;
pub(super) mod pace;

use std::fmt;
use std::io::Cursor;

use bytes::Bytes;
use raftsman_metadata::EntryOutcome;
use raftsman_types::{BrokerId, DirectoryId};

use pace::PacedRuntime;

/// A member's id in Raft. Unlike a `node.id`, a Raft id is never reused: a node that loses its disk gets a new Raft id.
/// See `storage::identity`.
pub(crate) type RaftId = u64;

/// An entry of the metadata log as Raft carries it: an encoded batch. Only the state machine
/// decodes it.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct EncodedEntry(pub Bytes);

impl fmt::Debug for EncodedEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "EncodedEntry({} bytes)", self.0.len())
    }
}

impl fmt::Display for EncodedEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The state machine's result of applying one log entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Applied {
    /// The entry was a blank or membership entry, which carries no cluster metadata.
    Nothing,
    /// A metadata entry.
    Entry {
        outcome: EntryOutcome,
        /// The image's version after the entry.
        version: u64,
    },
}

/// A member of the quorum, either a voter or a learner.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct QuorumNode {
    pub node_id: BrokerId,
    /// The id of the directory that holds the member's metadata log.
    pub directory_id: DirectoryId,
    pub host: String,
    pub port: u16,
}

/// `host:port`, with brackets around an IPv6 address.
pub(crate) fn format_address(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// Returns a vote in the term after `term`. Sent in a response, it makes the leader of `term` step down and forces a
/// new election.
pub(crate) fn vote_after(term: u64) -> Vote {
    Vote::new(term.saturating_add(1), 0)
}

openraft::declare_raft_types!(
    pub(crate) TypeConfig:
        D = EncodedEntry,
        R = Applied,
        NodeId = RaftId,
        Node = QuorumNode,
        Entry = openraft::Entry<TypeConfig>,
        SnapshotData = Cursor<Vec<u8>>,
        AsyncRuntime = PacedRuntime,
);

pub(crate) type Raft = openraft::Raft<TypeConfig>;
pub(crate) type LogId = openraft::LogId<RaftId>;
pub(crate) type Vote = openraft::Vote<RaftId>;
pub(crate) type Entry = openraft::Entry<TypeConfig>;
pub(crate) type Membership = openraft::Membership<RaftId, QuorumNode>;
pub(crate) type StoredMembership = openraft::StoredMembership<RaftId, QuorumNode>;
pub(crate) type SnapshotMeta = openraft::SnapshotMeta<RaftId, QuorumNode>;
pub(crate) type StorageError = openraft::StorageError<RaftId>;
pub(crate) type StorageIOError = openraft::StorageIOError<RaftId>;
pub(crate) type Metrics = openraft::RaftMetrics<RaftId, QuorumNode>;
