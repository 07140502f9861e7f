use std::collections::{BTreeMap, BTreeSet};

use raftsman_metadata::{ConfigResourceType, features};
use raftsman_protocol::Str;
use raftsman_protocol::messages::cluster_metadata_records::*;
use raftsman_types::{BrokerId, DirectoryId, LeaderEpoch, TopicId, TopicIdPartition, Uuid};

use super::{KafkaRecord, Position};

const NO_LEADER_CHANGE: i32 = -2;
/// The values of the field `fenced` in a record that changes a broker's registration.
const FENCE: i8 = 1;
const UNFENCE: i8 = -1;

/// A controller with a vote.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Voter {
    pub node_id: BrokerId,
    pub directory_id: DirectoryId,
    /// Name, host and port of its controller listeners.
    pub endpoints: Vec<(String, String, u16)>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct KafkaTopic {
    pub name: Str,
    pub partitions: BTreeMap<i32, PartitionRecord>,
}

/// Type and name of each part of a quota's entity, ordered by type.
type QuotaParts = Vec<(Str, Option<Str>)>;

/// The state that results from replaying Kafka's metadata log, in Kafka's own types.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct KafkaMetadata {
    pub position: Position,
    pub kraft_version: i16,
    /// Empty unless the log has the voters (KIP-853).
    pub voters: Vec<Voter>,
    pub zk_migration_state: i8,
    pub features: BTreeMap<Str, i16>,
    pub brokers: BTreeMap<BrokerId, RegisterBrokerRecord>,
    /// The registered controllers. Controllers register only since Kafka 3.7.
    pub controllers: BTreeMap<BrokerId, RegisterControllerRecord>,
    pub topics: BTreeMap<TopicId, KafkaTopic>,
    /// Topics that were deleted after the snapshot. Their directories may still exist.
    pub removed_topics: BTreeSet<TopicId>,
    /// By type and name of the resource.
    pub configs: BTreeMap<(i8, Str), BTreeMap<Str, Str>>,
    pub quotas: BTreeMap<(QuotaParts, Str), f64>,
    pub acls: BTreeMap<Uuid, AccessControlEntryRecord>,
    pub users: BTreeMap<(Str, i8), UserScramCredentialRecord>,
    pub tokens: BTreeMap<Str, DelegationTokenRecord>,
    pub next_producer_id: i64,
}

impl KafkaMetadata {
    /// 0 if the cluster has not been formed.
    pub fn metadata_version(&self) -> i16 {
        self.features.get(features::METADATA_VERSION).copied().unwrap_or(0)
    }

    /// Whether this log has seen the leader epoch of a replica, or the deletion of its topic.
    pub fn has_reached(&self, at: TopicIdPartition, epoch: LeaderEpoch) -> bool {
        let partition = self.topics.get(&at.topic_id).and_then(|topic| topic.partitions.get(&at.partition));
        partition.is_some_and(|partition| partition.leader_epoch >= epoch.0)
            || self.removed_topics.contains(&at.topic_id)
    }

    /// # Errors
    /// The record concerns something that does not exist, so records before it are missing.
    pub fn replay(&mut self, record: KafkaRecord) -> Result<(), String> {
        match record {
            KafkaRecord::RegisterBroker(record) => drop(self.brokers.insert(BrokerId(record.broker_id), record)),
            KafkaRecord::UnregisterBroker(record) => drop(self.brokers.remove(&BrokerId(record.broker_id))),
            KafkaRecord::RegisterController(record) => {
                set(&mut self.controllers, BrokerId(record.controller_id), Some(record))
            }
            KafkaRecord::FenceBroker(record) => self.broker(record.id)?.fenced = true,
            KafkaRecord::UnfenceBroker(record) => self.broker(record.id)?.fenced = false,
            KafkaRecord::BrokerChange(change) => self.change_broker(change)?,
            KafkaRecord::Topic(TopicRecord { name, topic_id }) => {
                self.topics.insert(TopicId(topic_id), KafkaTopic { name, partitions: BTreeMap::new() });
            }
            KafkaRecord::RemoveTopic(record) => self.remove_topic(TopicId(record.topic_id))?,
            KafkaRecord::Partition(record) => {
                self.topic(record.topic_id)?.partitions.insert(record.partition_id, record);
            }
            KafkaRecord::PartitionChange(change) => self.change_partition(change)?,
            KafkaRecord::ClearElr(record) => self.clear_eligible_replicas(&record.topic_name),
            KafkaRecord::Config(record) => self.set_config(record),
            KafkaRecord::FeatureLevel(FeatureLevelRecord { name, feature_level }) => {
                set(&mut self.features, name, Some(feature_level).filter(|level| *level != 0));
            }
            KafkaRecord::ClientQuota(ClientQuotaRecord { entity, key, value, remove }) => {
                let mut parts: QuotaParts = entity.into_iter().map(|it| (it.entity_type, it.entity_name)).collect();
                parts.sort();
                set(&mut self.quotas, (parts, key), (!remove).then_some(value));
            }
            KafkaRecord::Acl(record) => set(&mut self.acls, record.id, Some(record)),
            KafkaRecord::RemoveAcl(record) => set(&mut self.acls, record.id, None),
            KafkaRecord::ScramCredential(record) => {
                set(&mut self.users, (record.name.clone(), record.mechanism), Some(record));
            }
            KafkaRecord::RemoveScramCredential(record) => set(&mut self.users, (record.name, record.mechanism), None),
            KafkaRecord::DelegationToken(record) => set(&mut self.tokens, record.token_id.clone(), Some(record)),
            KafkaRecord::RemoveDelegationToken(record) => set(&mut self.tokens, record.token_id, None),
            KafkaRecord::ProducerIds(record) => self.next_producer_id = record.next_producer_id,
            KafkaRecord::ZkMigrationState(record) => self.zk_migration_state = record.zk_migration_state,
            // The reader handles transactions.
            KafkaRecord::BeginTransaction(_)
            | KafkaRecord::EndTransaction(_)
            | KafkaRecord::AbortTransaction(_)
            | KafkaRecord::NoOp(_) => {}
        }
        Ok(())
    }

    fn broker(&mut self, id: i32) -> Result<&mut RegisterBrokerRecord, String> {
        self.brokers.get_mut(&BrokerId(id)).ok_or_else(|| format!("a record changes broker {id}, which is unknown"))
    }

    fn topic(&mut self, id: Uuid) -> Result<&mut KafkaTopic, String> {
        self.topics.get_mut(&TopicId(id)).ok_or_else(|| format!("a record changes topic {id}, which is unknown"))
    }

    fn change_broker(&mut self, change: BrokerRegistrationChangeRecord) -> Result<(), String> {
        let broker = self.broker(change.broker_id)?;
        match change.fenced {
            FENCE => broker.fenced = true,
            UNFENCE => broker.fenced = false,
            _ => {}
        }
        if !change.log_dirs.is_empty() {
            broker.log_dirs = change.log_dirs;
        }
        Ok(())
    }

    fn remove_topic(&mut self, id: TopicId) -> Result<(), String> {
        let name = self.topic(id.0)?.name.clone();
        self.topics.remove(&id);
        self.removed_topics.insert(id);
        self.configs.remove(&(ConfigResourceType::Topic.code(), name));
        Ok(())
    }

    /// Applies a change to a partition. Every change bumps the partition epoch. A change that sets the leader also
    /// bumps the leader epoch, even if it sets the same leader or no leader.
    fn change_partition(&mut self, change: PartitionChangeRecord) -> Result<(), String> {
        let (topic, index) = (self.topic(change.topic_id)?, change.partition_id);
        let Some(partition) = topic.partitions.get_mut(&index) else {
            return Err(format!("a record changes partition {}-{index}, which is unknown", topic.name));
        };
        partition.partition_epoch = partition.partition_epoch.saturating_add(1);
        if change.leader != NO_LEADER_CHANGE {
            partition.leader = change.leader;
            partition.leader_epoch = partition.leader_epoch.saturating_add(1);
        }
        let lists = [
            (&mut partition.replicas, change.replicas),
            (&mut partition.isr, change.isr),
            (&mut partition.adding_replicas, change.adding_replicas),
            (&mut partition.removing_replicas, change.removing_replicas),
        ];
        for (list, changed) in lists {
            if let Some(changed) = changed {
                *list = changed;
            }
        }
        if let Some(directories) = change.directories {
            partition.directories = directories;
        }
        partition.eligible_leader_replicas =
            change.eligible_leader_replicas.or(partition.eligible_leader_replicas.take());
        partition.last_known_elr = change.last_known_elr.or(partition.last_known_elr.take());
        Ok(())
    }

    /// Clears the eligible leader replicas of the topic `name`, or of all topics if `name` is empty. As in Kafka, this
    /// bumps the partition epoch of each partition that had such replicas.
    fn clear_eligible_replicas(&mut self, name: &Str) {
        let topics = self.topics.values_mut().filter(|topic| name.is_empty() || topic.name == *name);
        for partition in topics.flat_map(|topic| topic.partitions.values_mut()) {
            let cleared = [partition.eligible_leader_replicas.take(), partition.last_known_elr.take()];
            if cleared.iter().flatten().any(|list| !list.is_empty()) {
                partition.partition_epoch = partition.partition_epoch.saturating_add(1);
            }
        }
    }

    fn set_config(&mut self, record: ConfigRecord) {
        let resource = (record.resource_type, record.resource_name);
        let mut settings = self.configs.remove(&resource).unwrap_or_default();
        set(&mut settings, record.name, record.value);
        set(&mut self.configs, resource, Some(settings).filter(|settings| !settings.is_empty()));
    }
}

fn set<K: Ord, V>(map: &mut BTreeMap<K, V>, key: K, value: Option<V>) {
    match value {
        Some(value) => map.insert(key, value),
        None => map.remove(&key),
    };
}
