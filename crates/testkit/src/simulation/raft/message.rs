use std::sync::Arc;

use raftsman_metadata::{MetadataEntry, MetadataImage};

/// One entry of the replicated log.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct LogEntry {
    pub term: u64,
    /// `None` in the entry with which a leader begins its term.
    pub entry: Option<Arc<MetadataEntry>>,
}

/// The state up to an index.
#[derive(Debug, Clone)]
pub(super) struct Snapshot {
    pub index: u64,
    pub term: u64,
    pub image: MetadataImage,
}

/// A message between nodes. The first field is always the sender's term.
#[derive(Debug, Clone)]
#[allow(clippy::large_enum_variant, reason = "only a simulation holds these values")]
pub(super) enum StandInMessage {
    RequestVote { term: u64, last_index: u64, last_term: u64 },
    Vote { term: u64, granted: bool },
    Append { term: u64, previous_index: u64, previous_term: u64, entries: Vec<LogEntry>, committed: u64 },
    Appended { term: u64, matched: Option<u64>, hint: u64 },
    Install { term: u64, snapshot: Snapshot },
}

impl StandInMessage {
    pub fn term(&self) -> u64 {
        match self {
            StandInMessage::RequestVote { term, .. }
            | StandInMessage::Vote { term, .. }
            | StandInMessage::Append { term, .. }
            | StandInMessage::Appended { term, .. }
            | StandInMessage::Install { term, .. } => *term,
        }
    }

    pub fn label(&self) -> &'static str {
        match self {
            StandInMessage::RequestVote { .. } => "request vote",
            StandInMessage::Vote { .. } => "vote",
            StandInMessage::Append { .. } => "append",
            StandInMessage::Appended { .. } => "appended",
            StandInMessage::Install { .. } => "install",
        }
    }
}
