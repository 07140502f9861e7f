//! The vocabulary of all other crates: ids, epochs, offsets, times, callers and Kafka's error
//! codes.
//!
//! The crate does no I/O and reads no clock. A type belongs here only if two crates use it.

mod caller;
mod counter;
mod epochs;
mod error_code;
mod ids;
mod pause;
mod scram;
mod time;
mod topic;
mod uuid;

pub use caller::{Caller, Principal};
pub use counter::{Counter, Histogram};
pub use epochs::{BrokerEpoch, LeaderEpoch, PartitionEpoch, ProducerEpoch};
pub use error_code::ErrorCode;
pub use ids::{BrokerId, DirectoryId, IncarnationId, ProducerId, TopicId};
pub use pause::PauseDetector;
pub use scram::{ScramCredential, ScramMechanism};
pub use time::{MonotonicTime, WallTime};
pub use topic::{InvalidTopicName, TopicIdPartition, TopicPartition, is_internal_topic, validate_topic_name};
pub use uuid::{ParseUuidError, Uuid};

/// A position in a partition's log. As in Kafka, `-1` means "none" on the wire and in files.
pub type Offset = i64;
