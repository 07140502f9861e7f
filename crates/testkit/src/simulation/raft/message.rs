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

/// The kinds of vote requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ballot {
    /// Asks whether the vote would be granted, and changes no term.
    PreVote,
    Vote,
    /// The leader has chosen the candidate, so its lease does not apply.
    Transfer,
}

/// A message between nodes. The first field is the sender's term, or its next term in a request for a pre-vote.
#[derive(Debug, Clone)]
#[allow(clippy::large_enum_variant, reason = "only a simulation holds these values")]
pub(super) enum StandInMessage {
    RequestVote { term: u64, ballot: Ballot, last_index: u64, last_term: u64 },
    TimeoutNow { term: u64 },
    Vote { term: u64, ballot: Ballot, granted: bool },
    Append { term: u64, previous_index: u64, previous_term: u64, entries: Vec<LogEntry>, committed: u64 },
    Appended { term: u64, matched: Option<u64>, hint: u64 },
    Install { term: u64, snapshot: Snapshot },
}

impl StandInMessage {
    pub fn term(&self) -> u64 {
        match self {
            StandInMessage::RequestVote { term, .. }
            | StandInMessage::Vote { term, .. }
            | StandInMessage::TimeoutNow { term }
            | StandInMessage::Append { term, .. }
            | StandInMessage::Appended { term, .. }
            | StandInMessage::Install { term, .. } => *term,
        }
    }

    pub fn is_response(&self) -> bool {
        matches!(self, StandInMessage::Vote { .. } | StandInMessage::Appended { .. })
    }

    pub fn label(&self) -> &'static str {
        match self {
            StandInMessage::RequestVote { .. } => "request vote",
            StandInMessage::Vote { .. } => "vote",
            StandInMessage::TimeoutNow { .. } => "timeout now",
            StandInMessage::Append { .. } => "append",
            StandInMessage::Appended { .. } => "appended",
            StandInMessage::Install { .. } => "install",
        }
    }
}
