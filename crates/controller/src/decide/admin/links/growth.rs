//! Records the source topics that received more records after the cluster link stopped copying them, so that the
//! operator can be warned of records that the mirror lacks. The list is kept in the metadata, so that it survives the
//! loss of the source topic, the source cluster or the link coordinator.

use raftsman_metadata::features;
use raftsman_protocol::messages::alter_link::GrownTopic;

use super::change::LinkChange;

/// The maximum length of `Link::grown_topics`, which bounds the size of the link's record. Topics beyond this limit are
/// not stored, so the operator is warned about them only while they exist in the source cluster.
const MAX_GROWN_TOPICS: usize = 2_000;

impl LinkChange<'_> {
    /// Updates the link's list of source topics that received more records after copying stopped. Adds `reported`, and
    /// removes the topics that the link is copying again.
    pub fn update_growth(&mut self, reported: &[GrownTopic]) {
        let image = self.draft.image();
        if !features::has_link_accounts(image) || (reported.is_empty() && self.link.grown_topics.is_empty()) {
            return;
        }
        let mut grown = self.link.grown_topics.clone();
        for topic in reported {
            if grown.len() < MAX_GROWN_TOPICS {
                grown.entry(topic.name.to_string()).or_insert(topic.missing_offsets);
            }
        }
        grown.retain(|name, _| {
            let mirror = image.topic_ids.get(name.as_str()).and_then(|id| image.read_only_mirror(*id));
            mirror.is_none_or(|it| it.link_id != self.link.id)
        });
        if grown != self.link.grown_topics {
            self.link.grown_topics = grown;
            self.push_link();
        }
    }

    pub fn forget_growth(&mut self, topic: &str) {
        if self.link.grown_topics.remove(topic).is_some() {
            self.push_link();
        }
    }
}
