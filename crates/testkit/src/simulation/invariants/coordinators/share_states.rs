use bytes::Bytes;
use raftsman_broker::sim::SteppedShareStates;
use raftsman_coordinator::runtime::{Machine, partition_for};
use raftsman_coordinator::share_state::{Key, ShareState};
use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_types::{Offset, TopicIdPartition};

use super::committed_state::CommittedState;
use crate::simulation::invariants::violation::Checked;

pub(crate) const SHARE_STATE_TOPIC: &str = ShareState::TOPIC;

/// The committed state of share groups.
#[derive(Debug, Default)]
pub(crate) struct ShareStateTruth {
    states: CommittedState<ShareState>,
}

impl ShareStateTruth {
    /// The first record of a partition that a group has not finished.
    pub fn start(&self, image: &MetadataImage, group: &Str, at: TopicIdPartition) -> Option<Offset> {
        let key = Key { group: group.clone(), topic: at.topic_id.0, partition: at.partition };
        let topic = image.topic_by_name(SHARE_STATE_TOPIC)?;
        let partition = partition_for(&key.name(), topic.partitions.len() as i32);
        let state = self.states.of(TopicIdPartition { topic_id: topic.id, partition })?;
        state.get(&key).map(|stored| stored.start)
    }

    /// See [`CommittedState::process_ended`].
    pub fn process_ended(&mut self, node: i32) {
        self.states.process_ended(node);
    }

    /// Replays the newly committed offsets `from..upto` of a partition.
    pub fn committed(&mut self, at: TopicIdPartition, offsets: (Offset, Offset), chunks: &[Bytes]) -> Checked {
        self.states.committed(at, offsets, chunks, |_| ())
    }

    /// See [`CommittedState::coordinator_stepped`].
    pub fn coordinator_stepped(
        &mut self,
        node: i32,
        coordinator: &SteppedShareStates,
        image: &MetadataImage,
        is_read: impl Fn(TopicIdPartition) -> bool,
    ) -> Checked {
        self.states.coordinator_stepped(node, coordinator, image, is_read)
    }
}
