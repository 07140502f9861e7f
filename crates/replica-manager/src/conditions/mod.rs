//! Turns the state of the disks and replicas into the node's [conditions](raftsman_conditions).

pub(crate) mod disks;
pub(crate) mod events;
pub(crate) mod logs;
pub(crate) mod retries;
pub(crate) mod throttles;

use raftsman_conditions::of_partitions;
use raftsman_metadata::MetadataImage;
use raftsman_types::{TopicIdPartition, TopicPartition};

pub(crate) fn name_of(image: &MetadataImage, at: TopicIdPartition) -> Option<TopicPartition> {
    Some(TopicPartition { topic: image.topic(at.topic_id)?.name.clone(), partition: at.partition })
}

fn span(duration: std::time::Duration) -> String {
    raftsman_types::span(i64::try_from(duration.as_millis()).unwrap_or(i64::MAX))
}
