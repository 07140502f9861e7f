//! Enumerated setting values.

use raftsman_types::SubjectNameStrategy;

use super::{Shape, Value};
use crate::syntax::elements;

/// How old records are removed. Both ways can be combined.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CleanupPolicy {
    /// Keeps the newest record of each key.
    pub compact: bool,
    /// Deletes segments that are too old, or that exceed the size limit.
    pub delete: bool,
}

/// Whose clock sets the timestamps of records (KIP-32).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum TimestampType {
    /// The producer's clock.
    #[default]
    CreateTime,
    /// The leader's clock.
    LogAppendTime,
}

/// Where each in-sync replica has the records when they are acknowledged with acks=all.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Durability {
    /// In the kernel's page cache, as in Kafka. They are lost if all replicas lose power together.
    Written,
    /// On the disk.
    #[default]
    Flushed,
}

impl Value for SubjectNameStrategy {
    const SHAPE: Shape = Shape::Text;

    fn from_text(text: &str) -> Option<SubjectNameStrategy> {
        SubjectNameStrategy::from_name(text)
    }
}

impl Value for CleanupPolicy {
    const SHAPE: Shape = Shape::List;

    fn from_text(text: &str) -> Option<CleanupPolicy> {
        let has = |word| elements(text).any(|element| element == word);
        Some(CleanupPolicy { compact: has("compact"), delete: has("delete") })
    }
}

impl Value for TimestampType {
    const SHAPE: Shape = Shape::Text;

    fn from_text(text: &str) -> Option<TimestampType> {
        match text {
            "CreateTime" => Some(TimestampType::CreateTime),
            "LogAppendTime" => Some(TimestampType::LogAppendTime),
            _ => None,
        }
    }
}

impl Value for Durability {
    const SHAPE: Shape = Shape::Text;

    fn from_text(text: &str) -> Option<Durability> {
        match text {
            "written" => Some(Durability::Written),
            "flushed" => Some(Durability::Flushed),
            _ => None,
        }
    }
}
