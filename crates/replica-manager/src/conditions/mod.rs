//! Turns the state of the disks and replicas into the node's [conditions](raftsman_conditions).

pub(crate) mod disks;
pub(crate) mod logs;
pub(crate) mod retries;
pub(crate) mod throttles;

use raftsman_conditions::{Condition, Kind};
use raftsman_metadata::MetadataImage;
use raftsman_types::{TopicIdPartition, TopicPartition, listed, plural};

const MAX_NAMED: usize = 3;

fn name_of(image: &MetadataImage, at: TopicIdPartition) -> Option<TopicPartition> {
    Some(TopicPartition { topic: image.topic(at.topic_id)?.name.clone(), partition: at.partition })
}

/// Returns one condition for all `partitions`, or `None` if there are none. `message` is called with a text that has
/// the number of partitions and the names of the first few.
fn of_partitions(
    kind: &'static Kind,
    partitions: &[TopicPartition],
    message: impl FnOnce(&str) -> String,
) -> Option<Condition> {
    let count = partitions.len();
    (count > 0).then(|| {
        let text = format!("{count} partition{} ({})", plural(count), listed(partitions, MAX_NAMED));
        let named = partitions.iter().take(MAX_NAMED);
        named.fold(Condition::new(kind, message(&text)), |condition, name| condition.naming_topic(name.topic.clone()))
    })
}

fn span(duration: std::time::Duration) -> String {
    raftsman_types::span(i64::try_from(duration.as_millis()).unwrap_or(i64::MAX))
}
