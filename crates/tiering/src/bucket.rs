use std::fmt::Debug;
use std::ops::Range;
use std::pin::Pin;

use bytes::Bytes;
use raftsman_types::{TopicId, TopicIdPartition};

pub type BucketFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, BucketError>> + Send + 'a>>;

/// An object store. Keys are paths with `/` between their parts, and objects never change.
///
/// Every request ends within a deadline. A write that failed may still take effect later.
pub trait Bucket: Debug + Send + Sync + 'static {
    /// Stores an object that consists of these parts. It is durable when this completes, and no
    /// reader ever sees a part of it.
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>) -> BucketFuture<'a, ()>;

    /// Reads an object, or a range that lies within it.
    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> BucketFuture<'a, Bytes>;

    /// Deletes objects. One that does not exist is no error.
    fn delete(&self, keys: Vec<String>) -> BucketFuture<'_, ()>;

    /// The keys of all objects under an object prefix, at any depth, in any order. `prefix` has no
    /// trailing `/`.
    fn list<'a>(&'a self, prefix: &'a str) -> BucketFuture<'a, Vec<String>>;
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BucketError {
    #[error("the bucket has no object {0}")]
    NotFound(String),
    #[error("the object {key} in the bucket is corrupt: {reason}")]
    Corrupt { key: String, reason: String },
    /// The text says which request failed and why. It has no credentials.
    #[error("{0}")]
    Failed(String),
}

impl BucketError {
    /// Whether the store has responded, and the object is corrupt or missing.
    pub fn is_corruption(&self) -> bool {
        !matches!(self, BucketError::Failed(_))
    }
}

/// The object prefix of a partition's objects. Manifests name objects relative to it, so a copy of the
/// prefix is a copy of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectPrefix(String);

impl ObjectPrefix {
    pub fn new(cluster_id: &str, at: TopicIdPartition) -> ObjectPrefix {
        ObjectPrefix(format!("{}/{}", ObjectPrefix::path_of_topic(cluster_id, at.topic_id), at.partition))
    }

    /// The path above the object prefixes of a topic's partitions.
    pub fn path_of_topic(cluster_id: &str, topic_id: TopicId) -> String {
        format!("{cluster_id}/{topic_id}")
    }

    pub fn path(&self) -> &str {
        &self.0
    }

    pub fn key(&self, name: &str) -> String {
        format!("{}/{name}", self.0)
    }
}
