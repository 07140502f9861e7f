use std::fmt::Debug;
use std::ops::Range;
use std::pin::Pin;

use bytes::Bytes;
use raftsman_types::{TopicId, TopicIdPartition};

pub type BucketFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, BucketError>> + Send + 'a>>;

/// An object store. Keys are paths separated by `/`, and objects are immutable.
///
/// Every request completes within a deadline. A failed write may still take effect later.
pub trait Bucket: Debug + Send + Sync + 'static {
    /// Stores the concatenation of `parts` as one object. The object is durable when the future completes, and readers
    /// never see a partial object.
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>) -> BucketFuture<'a, ()>;

    /// Reads an object, or a range that lies within it.
    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> BucketFuture<'a, Bytes>;

    /// Deletes objects. A missing object is not an error.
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
    /// The message says which request failed and why. It contains no credentials.
    #[error("{0}")]
    Failed(String),
}

impl BucketError {
    /// Whether the store responded that the object is missing, or returned a corrupt object.
    pub fn is_corruption(&self) -> bool {
        !matches!(self, BucketError::Failed(_))
    }
}

/// The key prefix of a partition's objects. Manifests name objects relative to the prefix, so copying all objects under
/// the prefix copies the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectPrefix(String);

impl ObjectPrefix {
    pub fn new(cluster_id: &str, at: TopicIdPartition) -> ObjectPrefix {
        ObjectPrefix(format!("{}/{}", ObjectPrefix::path_of_topic(cluster_id, at.topic_id), at.partition))
    }

    /// The parent path of the object prefixes of a topic's partitions.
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
