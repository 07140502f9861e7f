//! Records in the metadata which consumer groups have moved from the source cluster to this one, so that this
//! information survives a change of the link coordinator.

use raftsman_metadata::{MovedOffset, features};
use raftsman_protocol::messages::alter_link::LinkSync;
use raftsman_types::TopicId;

use super::change::LinkChange;

impl LinkChange<'_> {
    pub fn store_moved_offsets(&mut self, sync: &LinkSync) {
        let Some(reported) = &sync.moved_offsets else { return };
        let moved = Vec::from_iter(reported.iter().map(|it| MovedOffset {
            group_id: it.group_id.to_string(),
            topic_id: TopicId(it.topic_id),
            partition: it.partition,
            source_offset: it.source_offset,
            is_late: it.is_late,
        }));
        if features::has_link_accounts(self.draft.image()) && moved != self.link.moved_offsets {
            self.link.moved_offsets = moved;
            self.push_link();
        }
    }
}
