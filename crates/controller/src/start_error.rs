//! Why a controller cannot start.

use std::io;

use crate::raft::OpenError;

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(
        "a controller needs controller.quorum.voters or controller.quorum.bootstrap.servers to know its quorum: set one of them"
    )]
    NoQuorum,
    #[error("controller.quorum.voters names node.id {0} twice: give each controller its own")]
    VoterTwice(raftsman_types::BrokerId),
    /// The metadata directory cannot be used. The message tells the operator how to recover.
    #[error("{0}")]
    Storage(String),
    /// The metadata directory is corrupt. The message describes the corruption, without recovery instructions.
    #[error("{0}")]
    Corrupt(String),
    /// Like `Corrupt`, but the cause is a read error, which may pass.
    #[error("{0}")]
    Unreadable(String),
    #[error("the controller's listener cannot be used: {0}")]
    Listener(io::Error),
    #[error("the controller cannot start its threads: {0}")]
    Thread(io::Error),
    #[error("{0}")]
    Raft(String),
}

impl From<OpenError> for StartError {
    fn from(error: OpenError) -> StartError {
        match error {
            OpenError::Corrupt { .. } => StartError::Corrupt(error.to_string()),
            OpenError::Unreadable(_) => StartError::Unreadable(error.to_string()),
            error => StartError::Storage(error.to_string()),
        }
    }
}
