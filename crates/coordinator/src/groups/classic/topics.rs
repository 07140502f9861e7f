use raftsman_metadata::MetadataImage;
use raftsman_protocol::messages::offset_commit::OffsetCommitRequestTopic;

use super::{Group, GroupState};

impl Group {
    /// Remembers which topics the generation reads, once it has its assignment.
    pub(crate) fn note_topics(&mut self, image: &MetadataImage) {
        if self.state == GroupState::Stable && self.topic_ids.is_none() {
            let names = self.subscribed_topics.iter().flatten();
            let ids = names.filter_map(|name| Some((name.clone(), image.topic_by_name(name)?.id.0)));
            self.topic_ids = Some(ids.collect());
        }
    }

    /// Whether the generation was assigned an earlier topic of this name.
    pub(crate) fn is_outdated(&self, topic: &OffsetCommitRequestTopic) -> bool {
        let assigned = self.topic_ids.as_ref().and_then(|ids| ids.get(&topic.name));
        !topic.topic_id.is_zero() && assigned.is_some_and(|id| *id != topic.topic_id)
    }
}
