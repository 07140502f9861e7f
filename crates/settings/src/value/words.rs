//! Enumerated setting values.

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

/// Under which subject of the schema registry a record's schema has to be registered.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum SubjectNameStrategy {
    /// `orders-value`
    #[default]
    TopicName,
    /// `shop.Order`
    RecordName,
    /// `orders-shop.Order`
    TopicRecordName,
}

impl Value for SubjectNameStrategy {
    const SHAPE: Shape = Shape::Text;

    fn from_text(text: &str) -> Option<SubjectNameStrategy> {
        match text.strip_prefix("io.confluent.kafka.serializers.subject.").unwrap_or(text) {
            "TopicNameStrategy" => Some(SubjectNameStrategy::TopicName),
            "RecordNameStrategy" => Some(SubjectNameStrategy::RecordName),
            "TopicRecordNameStrategy" => Some(SubjectNameStrategy::TopicRecordName),
            _ => None,
        }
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
