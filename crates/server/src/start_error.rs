//! The errors that prevent a node from starting.

use raftsman_config::ConfigError;

use crate::bind::BindError;
use crate::directories::DirectoriesError;
use crate::takeover::TakeoverError;

/// Why a node cannot start. Each message says what to do.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Directories(#[from] DirectoriesError),
    #[error(transparent)]
    Takeover(#[from] TakeoverError),
    #[error(transparent)]
    Bind(#[from] BindError),
    #[error(transparent)]
    Controller(#[from] raftsman_controller::StartError),
    #[error(transparent)]
    Broker(#[from] raftsman_broker::StartError),
    /// The node's thread cannot be started, or a socket's address cannot be read.
    #[error("cannot create a thread or a socket: {0}")]
    System(#[from] std::io::Error),
}
