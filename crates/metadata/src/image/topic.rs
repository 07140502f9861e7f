use std::sync::Arc;

use imbl::OrdMap;
use raftsman_types::TopicId;

use crate::PartitionImage;

/// A topic with its partitions.
#[derive(Debug, Clone, PartialEq)]
pub struct TopicImage {
    pub id: TopicId,
    pub name: Arc<str>,
    /// The partitions by index.
    pub partitions: OrdMap<i32, Arc<PartitionImage>>,
}

impl TopicImage {
    #[inline]
    pub fn partition(&self, index: i32) -> Option<&Arc<PartitionImage>> {
        self.partitions.get(&index)
    }
}
