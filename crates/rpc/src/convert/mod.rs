//! Converts between protobuf messages and the types of `types` and `metadata`. Converting to
//! protobuf cannot fail. Converting from it checks every field, and the error names the field or
//! says that a newer release wrote the record.

mod acl;
mod caller;
mod change;
mod configs;
mod coordinator_memory;
mod deleted_topic;
mod deletion;
mod demotion;
mod entry;
mod limits;
mod link;
mod partition;
mod quota;
mod record;
mod registration;
mod remote_log;
mod reports;
#[cfg(test)]
mod tests;
mod users;

use std::sync::Arc;

use bytes::Bytes;
use raftsman_types::{BrokerId, DirectoryId, TopicId, TopicIdPartition, Uuid};

use crate::metadata as pb;

pub use caller::{caller_from_pb, caller_to_pb};
pub use deletion::{suspensions_from_pb, suspensions_to_pb};
pub use partition::{partition_from_pb, partition_to_pb};
pub use registration::{features_from_pb, features_to_pb};
pub use reports::{generations_from_pb, generations_to_pb};
pub use users::{users_from_pb, users_to_pb};

/// The layout version that this release writes and the only one it reads.
pub const RECORD_VERSION: u32 = 1;

/// Why a message from the network or the disk cannot be converted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConvertError {
    #[error(
        "a metadata record is of a kind this release does not know: it was written by a newer one, upgrade this node"
    )]
    UnknownRecord,
    #[error(
        "a metadata record has layout version {0}, this release knows {RECORD_VERSION}: it was written by a newer one, upgrade this node"
    )]
    UnknownRecordVersion(u32),
    #[error("field {0} is missing")]
    Missing(&'static str),
    #[error("field {field} has {length} bytes, an id has 16")]
    NotAnId { field: &'static str, length: usize },
    /// A field that holds a message of another protocol, which cannot be read.
    #[error("field {field} is malformed: {reason}")]
    Malformed { field: &'static str, reason: String },
    #[error("field {field} cannot be {value}")]
    OutOfRange { field: &'static str, value: i64 },
    /// The bytes are not a protobuf message.
    #[error("the bytes are not a valid {what}: {reason}")]
    Undecodable {
        /// The name of the expected message.
        what: &'static str,
        reason: String,
    },
}

pub fn id_bytes(id: Uuid) -> Bytes {
    Bytes::copy_from_slice(&id.0)
}

/// Reads an id. An empty field is the zero id, because protobuf leaves out defaults.
///
/// # Errors
/// [`ConvertError::NotAnId`] for any other length than 0 and 16.
pub fn id_from_bytes(field: &'static str, bytes: &[u8]) -> Result<Uuid, ConvertError> {
    if bytes.is_empty() {
        return Ok(Uuid::ZERO);
    }
    let id = bytes.try_into().map_err(|_| ConvertError::NotAnId { field, length: bytes.len() })?;
    Ok(Uuid(id))
}

fn topic_id(field: &'static str, bytes: &[u8]) -> Result<TopicId, ConvertError> {
    id_from_bytes(field, bytes).map(TopicId)
}

fn directories_to_pb(directories: &[DirectoryId]) -> Vec<Bytes> {
    directories.iter().map(|d| id_bytes(d.0)).collect()
}

fn directories_from_pb(field: &'static str, directories: &[Bytes]) -> Result<Vec<DirectoryId>, ConvertError> {
    directories.iter().map(|d| id_from_bytes(field, d).map(DirectoryId)).collect()
}

fn brokers_to_pb(brokers: &[BrokerId]) -> Vec<i32> {
    brokers.iter().map(|b| b.0).collect()
}

fn brokers_from_pb(brokers: &[i32]) -> Vec<BrokerId> {
    brokers.iter().copied().map(BrokerId).collect()
}

fn text(value: &str) -> Arc<str> {
    Arc::from(value)
}

fn narrow<T: TryFrom<i64>>(field: &'static str, value: impl Into<i64>) -> Result<T, ConvertError> {
    let value = value.into();
    T::try_from(value).map_err(|_| ConvertError::OutOfRange { field, value })
}

fn known<T>(field: &'static str, code: i32, from_code: fn(i8) -> Option<T>) -> Result<T, ConvertError> {
    from_code(narrow(field, code)?).ok_or(ConvertError::OutOfRange { field, value: code.into() })
}

impl From<TopicIdPartition> for pb::TopicIdPartition {
    fn from(at: TopicIdPartition) -> pb::TopicIdPartition {
        pb::TopicIdPartition { topic_id: id_bytes(at.topic_id.0), partition: at.partition }
    }
}

fn at_from_pb(field: &'static str, at: Option<&pb::TopicIdPartition>) -> Result<TopicIdPartition, ConvertError> {
    at.ok_or(ConvertError::Missing(field))?.try_into()
}

impl TryFrom<&pb::TopicIdPartition> for TopicIdPartition {
    type Error = ConvertError;

    fn try_from(at: &pb::TopicIdPartition) -> Result<TopicIdPartition, ConvertError> {
        Ok(TopicIdPartition { topic_id: topic_id("topic_id", &at.topic_id)?, partition: at.partition })
    }
}
