//! The decisions that Raftsman's commands and the console share when they change a cluster: how typed input is read,
//! what a change covers and deletes, and what is rejected.
//!
//! `values`, `units` and `principals` read input. `reset`, `trim` and `retention` preview a change. A preview is
//! applied as it was shown, or fails with [`ChangeError::Outdated`]. Messages name no flags and no fields of a form.

pub mod groups;
pub mod position;
pub mod principals;
pub mod reset;
pub mod retention;
pub mod topics;
pub mod trim;
pub mod units;
pub mod values;

use raftsman_client::{ClientError, PlanError};
use raftsman_queues::QueueError;

#[derive(Debug, thiserror::Error)]
pub enum ChangeError {
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The input contradicts itself or the topic.
    #[error("{0}")]
    Invalid(String),
    #[error("{0}")]
    NotFound(String),
    /// The change would do harm, or cannot be made in the current state.
    #[error("{0}")]
    Rejected(String),
    /// The cluster has changed since the preview.
    #[error("{0}")]
    Outdated(String),
    /// A reset must name its topics.
    #[error("{0}")]
    NeedsTopic(String),
    #[error("each partition has its own offsets, so an offset needs a partition")]
    NeedsPartition,
    #[error("offset {offset} is beyond every partition: the highest end offset is {end}")]
    BeyondEnd { offset: i64, end: i64 },
}

impl From<PlanError> for ChangeError {
    fn from(error: PlanError) -> ChangeError {
        match error {
            PlanError::Client(error) => error.into(),
            PlanError::NothingToShift(_) => ChangeError::Invalid(error.to_string()),
        }
    }
}

impl From<QueueError> for ChangeError {
    fn from(error: QueueError) -> ChangeError {
        match error {
            QueueError::Client(error) => error.into(),
            QueueError::Message(message) => ChangeError::Rejected(message),
        }
    }
}
