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
    /// The queues that are not named after a topic, and so can read any.
    unbound: Vec<Str>,
    has_queues: bool,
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
            index.has_queues = true;
            let starts_at_first = group::SHARE_AUTO_OFFSET_RESET.set_in(settings) == Some(ShareBegin::Earliest);
            match starts_at_first && image.topic_by_name(name).is_some() {
                true => index.owners.entry(name.to_string()).or_default().push(Str::copy_from(name)),
                false => index.unbound.push(Str::copy_from(name)),
            }
            if let Some(topic) = image.kept_dead_letter_topic(name) {
                index.owners.entry(topic.name.to_string()).or_default().push(format!("{name}{RECORD_SUFFIX}").into());
            }
        }
        index
    }

    /// Returns the groups that the metadata suggests, or `None` if no group can read the topic as a queue.
    pub fn readers(&self, image: &MetadataImage, topic: &TopicImage) -> Option<Vec<Reader>> {
        let owners = self.owners.get(&*topic.name).into_iter().flatten().map(|group| (group, true));
        let all = owners.chain(self.unbound.iter().map(|group| (group, false)));
        (self.has_queues || image.delivery_delay_ms(topic).is_some())
            .then(|| all.map(|(group, is_owner)| Reader { group: group.clone(), is_owner }).collect())
    }
}
