use std::sync::Arc;

use imbl::OrdMap;
use imbl::ordmap::DiffItem;
use raftsman_types::{BrokerId, TopicId, TopicIdPartition};

use crate::{ConfigResource, MetadataImage, PartitionImage, TopicImage};

/// The differences between two images, so that the components that react to metadata changes (publishers) need not
/// compare whole images.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct MetadataDelta {
    /// Changed, new and removed partitions, ordered by topic id and index. Each appears once, except that a
    /// topic that was undeleted under another name is first removed and then added.
    pub partitions: Vec<PartitionDelta>,
    /// Brokers that were registered, changed or removed, or whose demotion changed.
    pub brokers: Vec<BrokerId>,
    /// Resources whose dynamic settings changed.
    pub configs: Vec<ConfigResource>,
    /// Partitions whose remote log was added, changed or removed.
    pub remote_logs: Vec<TopicIdPartition>,
    /// Topics whose entries in the image's `deleted_topics` were added, changed or removed.
    pub deleted_topics: Vec<TopicId>,
    /// Topics whose mirror state changed.
    pub mirrors: Vec<TopicId>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct PartitionDelta {
    pub at: TopicIdPartition,
    /// The topic's name, also if the topic was deleted.
    pub topic: Arc<str>,
    /// The partition's previous state, or `None` if it is new.
    pub before: Option<Arc<PartitionImage>>,
    /// The partition's new state, or `None` if it was deleted.
    pub after: Option<Arc<PartitionImage>>,
}

impl MetadataDelta {
    /// Compares two images. The time depends on the number of changes, not on the size of the
    /// images, because parts that both share are skipped.
    pub fn between(before: &MetadataImage, after: &MetadataImage) -> MetadataDelta {
        let mut delta = MetadataDelta::default();
        for change in before.topics.diff(&after.topics) {
            match change {
                DiffItem::Add(_, topic) => delta.compare_topics(None, Some(topic)),
                DiffItem::Update { old: (_, old), new: (_, new) } if old.name != new.name => {
                    delta.compare_topics(Some(old), None);
                    delta.compare_topics(None, Some(new));
                }
                DiffItem::Update { old: (_, old), new: (_, new) } => delta.compare_topics(Some(old), Some(new)),
                DiffItem::Remove(_, topic) => delta.compare_topics(Some(topic), None),
            }
        }
        delta.brokers = before.brokers.diff(&after.brokers).map(|change| *key_of(change)).collect();
        delta.brokers.extend(before.demotions.diff(&after.demotions).map(|change| *key_of(change)));
        if before.recorded_broken_links != after.recorded_broken_links {
            // Broken links decide whether an ISR can spare a demoted broker.
            delta.brokers.extend(after.demotions.keys());
        }
        delta.brokers.sort_unstable();
        delta.brokers.dedup();
        delta.configs = before.configs.diff(&after.configs).map(|change| key_of(change).clone()).collect();
        delta.remote_logs = before.remote_logs.diff(&after.remote_logs).map(|change| *key_of(change)).collect();
        delta.mirrors = before.mirrors.diff(&after.mirrors).map(|change| *key_of(change)).collect();
        delta.deleted_topics =
            before.deleted_topics.diff(&after.deleted_topics).map(|change| *key_of(change)).collect();
        delta
    }

    /// Whether there is nothing for publishers to act on.
    pub fn is_empty(&self) -> bool {
        self.partitions.is_empty()
            && self.brokers.is_empty()
            && self.configs.is_empty()
            && self.remote_logs.is_empty()
            && self.deleted_topics.is_empty()
            && self.mirrors.is_empty()
    }

    fn compare_topics(&mut self, before: Option<&Arc<TopicImage>>, after: Option<&Arc<TopicImage>>) {
        let Some(topic) = after.or(before) else { return };
        let none = OrdMap::new();
        let before = before.map_or(&none, |topic| &topic.partitions);
        let after = after.map_or(&none, |topic| &topic.partitions);
        for change in before.diff(after) {
            let (partition, old, new) = match change {
                DiffItem::Add(partition, new) => (*partition, None, Some(new)),
                DiffItem::Update { old: (partition, old), new: (_, new) } => (*partition, Some(old), Some(new)),
                DiffItem::Remove(partition, old) => (*partition, Some(old), None),
            };
            self.partitions.push(PartitionDelta {
                at: TopicIdPartition { topic_id: topic.id, partition },
                topic: topic.name.clone(),
                before: old.cloned(),
                after: new.cloned(),
            });
        }
    }
}

fn key_of<'a, K, V>(change: DiffItem<'a, 'a, K, V>) -> &'a K {
    match change {
        DiffItem::Add(key, _) | DiffItem::Update { new: (key, _), .. } | DiffItem::Remove(key, _) => key,
    }
}
