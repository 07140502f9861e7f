//! The vocabulary of all other crates: ids, epochs, offsets, times, callers and Kafka's error
//! codes. It also has the shared utilities for backoff, log rate limits and lists in messages.
//!
//! The crate does no I/O and reads no clock. A type belongs here only if two crates use it.

mod backoff;
mod budget;
mod caller;
mod counter;
mod epochs;
mod error_code;
mod ids;
mod log_limiter;
mod pause;
mod racks;
mod scram;
mod streaks;
mod subject;
mod text;
mod time;
mod topic;
mod traffic;
mod user_groups;
mod uuid;
pub mod version;
mod wait_log;

pub use backoff::Backoff;
pub use budget::{BudgetCharge, StateBudget};
pub use caller::{Caller, Principal};
pub use counter::{Counter, Histogram};
pub use epochs::{BrokerEpoch, LeaderEpoch, PartitionEpoch, ProducerEpoch};
pub use error_code::ErrorCode;
pub use ids::{BrokerId, DirectoryId, IncarnationId, ProducerId, TopicId};
pub use log_limiter::{LogKey, LogLimiter};
pub use pause::PauseDetector;
pub use racks::PreferredRacks;
pub use scram::{ScramCredential, ScramMechanism};
pub use streaks::{Recurrence, Streak, Streaks};
pub use subject::SubjectNameStrategy;
pub use text::{listed, listed_of, plural, shell_word, size, span, truncated};
pub use time::{MonotonicTime, WallTime};
pub use topic::{InvalidTopicName, TopicIdPartition, TopicPartition, is_internal_topic, validate_topic_name};
pub use traffic::{Rates, TRAFFIC_PERIODS, TrafficMeter};
pub use user_groups::UserGroups;
pub use uuid::{ParseUuidError, Uuid};
pub use wait_log::WaitLog;

/// A position in a partition's log. As in Kafka, `-1` means "none" on the wire and in files.
pub type Offset = i64;
