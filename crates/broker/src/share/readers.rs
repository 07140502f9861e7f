//! Which queues can have jobs or dead letters in a topic, according to the metadata.

use std::collections::BTreeMap;

use raftsman_metadata::{ConfigResourceType, MetadataImage, TopicImage};
use raftsman_protocol::Str;
use raftsman_protocol::redrive::RECORD_SUFFIX;
use raftsman_settings::{ShareBegin, group};

/// The groups with queue settings or a dead-letter topic in one metadata version.
#[derive(Debug, Default)]
pub(super) struct QueueIndex {
    /// By topic, the groups that need all its records until they have a position: the queue of the topic's name, and
    /// the groups that record which dead letters are handled.
    owners: BTreeMap<String, Vec<Str>>,
    /// All queues. The workers of a queue can subscribe to any topic, also besides the one of its name.
    queues: Vec<Str>,
}

/// A share group that may need a partition's records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Reader {
    pub group: Str,
    /// Whether the group needs all records while it has no position.
    pub is_owner: bool,
}

impl QueueIndex {
    pub fn of(image: &MetadataImage) -> QueueIndex {
        let mut index = QueueIndex::default();
        for (name, settings) in image.configs_of(ConfigResourceType::Group) {
            if !image.has_job_settings(name) {
                continue;
            }
            index.queues.push(Str::copy_from(name));
            let starts_at_first = group::SHARE_AUTO_OFFSET_RESET.set_in(settings) == Some(ShareBegin::Earliest);
            if starts_at_first && image.topic_by_name(name).is_some() {
                index.owners.entry(name.to_string()).or_default().push(Str::copy_from(name));
            }
            if let Some(topic) = image.kept_dead_letter_topic(name) {
                index.owners.entry(topic.name.to_string()).or_default().push(format!("{name}{RECORD_SUFFIX}").into());
            }
        }
        index
    }

    /// Returns the groups that the metadata suggests, or `None` if no group can read the topic as a queue.
    pub fn readers(&self, image: &MetadataImage, topic: &TopicImage) -> Option<Vec<Reader>> {
        let owners = self.owners.get(&*topic.name).map_or(&[][..], Vec::as_slice);
        let others = self.queues.iter().filter(|group| !owners.contains(group));
        let all = owners.iter().map(|group| (group, true)).chain(others.map(|group| (group, false)));
        (!self.queues.is_empty() || image.delivery_delay_ms(topic).is_some())
            .then(|| all.map(|(group, is_owner)| Reader { group: group.clone(), is_owner }).collect())
    }
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::{ConfigResource, MetadataRecord};
    use raftsman_types::{TopicId, Uuid};

    use super::*;

    #[test]
    fn a_queue_owns_the_topic_of_its_name_and_may_read_any_other() {
        let mut image = MetadataImage::default();
        for (id, name) in [(1, "emails"), (2, "urgent")] {
            image.replay_record(&MetadataRecord::CreateTopic { name: name.into(), topic_id: TopicId(Uuid([id; 16])) });
        }
        for (key, value) in [("share.retry.backoff.ms", "1"), ("share.auto.offset.reset", "earliest")] {
            let resource = ConfigResource::group("emails");
            image.replay_record(&MetadataRecord::SetConfig { resource, key: key.into(), value: Some(value.into()) });
        }
        for (topic, is_owner) in [("emails", true), ("urgent", false)] {
            let readers = QueueIndex::of(&image).readers(&image, image.topic_by_name(topic).unwrap());
            assert_eq!(readers, Some(vec![Reader { group: "emails".into(), is_owner }]));
        }
    }
}
