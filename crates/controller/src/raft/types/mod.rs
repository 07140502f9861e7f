//! The type configuration for openraft. `convert` has the protobuf conversions, `pace` has openraft's clock, and
//! `runtime` connects that clock to `env`. `voter_sets` has the rules for sets of voters.

pub(super) mod convert;
pub(super) mod pace;
mod runtime;
pub(super) mod voter_sets;

use std::fmt;

use bytes::Bytes;
use openraft::impls::leader_id_adv::LeaderId;
use openraft::type_config::alias;
use raftsman_metadata::EntryOutcome;
use raftsman_types::{BrokerId, DirectoryId};

use runtime::PacedRuntime;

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

/// Returns the id of the entry at `index` that `leader` wrote in `term`.
pub(crate) fn log_id_at(term: u64, leader: RaftId, index: u64) -> LogId {
    LogId::new(LeaderId { term, node_id: leader }, index)
}

openraft::declare_raft_types!(
    pub(crate) TypeConfig:
        D = EncodedEntry,
        R = Applied,
        NodeId = RaftId,
        Node = QuorumNode,
        AsyncRuntime = PacedRuntime,
);

pub(crate) type LogId = alias::LogIdOf<TypeConfig>;
pub(crate) type Vote = openraft::Vote<LeaderId<u64, RaftId>>;
pub(crate) type Entry = alias::DefaultEntryOf<TypeConfig>;
pub(crate) type Membership = openraft::Membership<RaftId, QuorumNode>;
pub(crate) type StoredMembership = alias::StoredMembershipOf<TypeConfig>;
pub(crate) type SnapshotMeta = alias::SnapshotMetaOf<TypeConfig>;
/// A snapshot with the contents of its file.
pub(crate) type Snapshot = alias::SnapshotOf<TypeConfig, Bytes>;
pub(crate) type Metrics = openraft::RaftMetrics<TypeConfig>;
