use std::sync::Arc;

use imbl::OrdMap;
use raftsman_types::{BrokerId, TopicId, TopicIdPartition, WallTime};

use crate::{ConfigResource, MetadataImage, MetadataRecord, PartitionImage, RemoteLog, Settings, TopicImage};

/// A deleted topic that can still be undeleted. Brokers keep the files of its replicas until it expires.
#[derive(Debug, Clone, PartialEq)]
pub struct DeletedTopic {
    /// The topic's state when it was deleted. If a broker later loses the files of a replica, it is removed from that
    /// partition's leader, ISR and ELR here, so that an undelete does not rely on it (see
    /// [`holders`](PartitionImage::holders)).
    pub topic: Arc<TopicImage>,
    pub settings: Arc<Settings>,
    pub remote_logs: OrdMap<i32, Arc<RemoteLog>>,
    pub deleted_at: WallTime,
    pub expires_at: WallTime,
}

impl DeletedTopic {
    /// Returns the partitions for which no broker has a complete replica left.
    pub fn lost_partitions(&self) -> impl Iterator<Item = i32> + '_ {
        self.topic.partitions.iter().filter(|(_, state)| state.holders().is_empty()).map(|(index, _)| *index)
    }

    /// The records that recreate the topic as `name`. `state_of` maps each partition's old state to its new state.
    pub fn to_records<'a>(
        &'a self,
        name: Arc<str>,
        state_of: impl Fn(&Arc<PartitionImage>) -> Arc<PartitionImage> + 'a,
    ) -> impl Iterator<Item = MetadataRecord> + 'a {
        let topic_id = self.topic.id;
        let created = MetadataRecord::CreateTopic { name: name.clone(), topic_id };
        let settings = self.settings.iter().map(move |(key, value)| MetadataRecord::SetConfig {
            resource: ConfigResource::topic(name.clone()),
            key: key.clone(),
            value: Some(value.clone()),
        });
        let partitions = self.topic.partitions.iter().map(move |(index, state)| MetadataRecord::CreatePartition {
            topic_id,
            partition: *index,
            state: state_of(state),
        });
        let remote_logs = self.remote_logs.iter().map(move |(index, log)| MetadataRecord::SetRemoteLog {
            at: TopicIdPartition { topic_id, partition: *index },
            log: Some(log.clone()),
        });
        std::iter::once(created).chain(settings).chain(partitions).chain(remote_logs)
    }
}

impl PartitionImage {
    /// Returns the replicas that have every committed record: the leader, then the ISR and the ELR.
    /// If there are none, returns the last known leader, which an election would fall back on.
    pub fn holders(&self) -> Vec<BrokerId> {
        let followers = self.isr.iter().chain(&self.elr).copied().filter(|id| Some(*id) != self.leader);
        let holders: Vec<BrokerId> = self.leader.into_iter().chain(followers).collect();
        if holders.is_empty() { self.last_known_leader.into_iter().collect() } else { holders }
    }
}

impl MetadataImage {
    /// A partition of a deleted topic that can be undeleted.
    pub fn deleted_partition(&self, at: TopicIdPartition) -> Option<&Arc<PartitionImage>> {
        self.deleted_topics.get(&at.topic_id)?.topic.partition(at.partition)
    }

    /// Whether a partition was restored by an undelete, and so began with its old records instead of an empty log.
    pub fn is_undeleted(&self, at: TopicIdPartition) -> bool {
        self.undeleted.get(&at.topic_id).is_some_and(|partitions| at.partition < *partitions)
    }

    /// The remote logs of a topic, by partition.
    pub fn remote_logs_of(&self, topic_id: TopicId) -> impl Iterator<Item = (i32, &Arc<RemoteLog>)> {
        let of = |partition| TopicIdPartition { topic_id, partition };
        self.remote_logs.range(of(i32::MIN)..=of(i32::MAX)).map(|(at, log)| (at.partition, log))
    }

    pub(crate) fn keep_topic(&mut self, topic_id: TopicId, deleted_at: WallTime, expires_at: WallTime) {
        let Some(topic) = self.topics.get(&topic_id).cloned() else { return };
        let settings = self.configs.get(&ConfigResource::topic(topic.name.clone())).cloned().unwrap_or_default();
        let remote_logs = self.remote_logs_of(topic_id).map(|(index, log)| (index, log.clone())).collect();
        let deleted = DeletedTopic { topic, settings, remote_logs, deleted_at, expires_at };
        self.forget_topic(topic_id);
        self.partition_counts.deleted += deleted.topic.partitions.len();
        self.deleted_topics.insert(topic_id, Arc::new(deleted));
    }

    pub(crate) fn forget_topic(&mut self, topic_id: TopicId) {
        let partitions = self.deleted_topics.remove(&topic_id).map_or(0, |deleted| deleted.topic.partitions.len());
        self.partition_counts.deleted = self.partition_counts.deleted.saturating_sub(partitions);
    }

    pub(crate) fn drop_holder(&mut self, at: TopicIdPartition, broker: BrokerId) {
        let Some(deleted) = self.deleted_topics.get_mut(&at.topic_id) else { return };
        let topic = Arc::make_mut(&mut Arc::make_mut(deleted).topic);
        let Some(state) = topic.partitions.get_mut(&at.partition).map(Arc::make_mut) else { return };
        state.isr.retain(|id| *id != broker);
        state.elr.retain(|id| *id != broker);
        state.leader = state.leader.filter(|id| *id != broker);
        // Clear the last known leader: it is either `broker` itself, or may lack records that `broker` had.
        state.last_known_leader = None;
    }
}
