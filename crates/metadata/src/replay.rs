//! Replays records on an image. Replay gives the same result on every node, and makes no decisions of its own.
//!
//! A record for something that does not exist has no effect. A record that would break an invariant of the image (the
//! leader is in the ISR, the ISR is part of the replicas, epochs never fall) is a bug in the controller's `decide`
//! module. The active controller detects such a record with [`MetadataImage::try_replay_record`] and does not write it.
//! A node that still finds one in a log or a snapshot panics.

use std::sync::Arc;

use imbl::OrdMap;
use raftsman_types::{BrokerEpoch, BrokerId, TopicId, TopicIdPartition, WallTime};

use crate::features::RAFTSMAN_METADATA_VERSION;
use crate::{
    Activation, BrokerRegistration, BrokerState, ConfigResource, Demotion, EntryOutcome, MetadataEntry, MetadataImage,
    MetadataRecord, Mirror, NodeLimits, PartitionChange, PartitionImage, QuotaEntity, QuotaKind, RemoteLog, Settings,
    TopicImage,
};

/// Why a record cannot be replayed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct BrokenInvariant(String);

/// Returns a [`BrokenInvariant`] with this message unless the condition holds.
macro_rules! ensure {
    ($condition:expr, $($message:tt)+) => {{
        let holds: bool = $condition;
        if !holds {
            return Err(BrokenInvariant(format!($($message)+)));
        }
    }};
}

impl MetadataImage {
    /// Applies a metadata log entry and increments the image version. An entry that is based on another version is
    /// stale and changes nothing, unless its only record is `Activate` (see [`MetadataEntry::base_version`]).
    pub fn replay(&mut self, entry: &MetadataEntry) -> EntryOutcome {
        if !entry.applies_to(self.version) {
            return EntryOutcome::Stale;
        }
        for record in &entry.records {
            self.replay_record(record);
        }
        self.close_entry();
        EntryOutcome::Applied
    }

    /// Replays a single record, for example of an entry that the controller is still building. The version does not
    /// change until [`MetadataImage::close_entry`].
    ///
    /// # Panics
    /// The record breaks an invariant.
    pub fn replay_record(&mut self, record: &MetadataRecord) {
        let replayed = self.try_replay_record(record);
        assert!(replayed.is_ok(), "a metadata record cannot be replayed: {replayed:?}");
    }

    /// Like [`MetadataImage::replay_record`], for a record that has not been checked yet.
    ///
    /// # Errors
    /// The record breaks an invariant. The image is unchanged.
    pub fn try_replay_record(&mut self, record: &MetadataRecord) -> Result<(), BrokenInvariant> {
        match record {
            MetadataRecord::Activate { controller, epoch, time } => self.activate(*controller, *epoch, *time)?,
            MetadataRecord::FormCluster { cluster_id } => self.cluster_id = Some(cluster_id.clone()),
            MetadataRecord::TakeOver(origin) => self.origin = Some(*origin),
            MetadataRecord::SetFeatureLevel { name, level } => self.set_feature_level(name, *level),
            MetadataRecord::RegisterController { controller, features } => {
                self.controllers.insert(*controller, features.clone());
                self.update_static_min_isr();
            }
            MetadataRecord::UnregisterController { controller } => self.unregister_controller(*controller),
            MetadataRecord::RegisterBroker(registration) => self.register(registration)?,
            MetadataRecord::UnregisterBroker { broker, broker_epoch } => self.unregister(*broker, *broker_epoch),
            MetadataRecord::SetGenerations { broker, generations } => {
                set(&mut self.generations, *broker, self.brokers.contains_key(broker).then(|| generations.clone()));
            }
            MetadataRecord::SetDemotion { broker, demotion } => self.set_demotion(*broker, *demotion),
            MetadataRecord::SetMaintenance { node, is_on: true } => _ = self.maintenance.insert(*node),
            MetadataRecord::SetMaintenance { node, is_on: false } => _ = self.maintenance.remove(node),
            MetadataRecord::SetNodeLimits { node, limits } => self.set_node_limits(*node, *limits),
            MetadataRecord::SetBrokenLinks(links) => self.recorded_broken_links = links.iter().copied().collect(),
            MetadataRecord::FenceBroker { broker, broker_epoch } => {
                self.set_broker_state(*broker, *broker_epoch, BrokerState::Fenced);
            }
            MetadataRecord::UnfenceBroker { broker, broker_epoch } => {
                self.set_broker_state(*broker, *broker_epoch, BrokerState::Unfenced);
            }
            MetadataRecord::StartControlledShutdown { broker, broker_epoch } => {
                self.set_broker_state(*broker, *broker_epoch, BrokerState::ControlledShutdown);
            }
            MetadataRecord::CreateTopic { name, topic_id } => self.create_topic(name, *topic_id),
            MetadataRecord::DeleteTopic { topic_id } => self.delete_topic(*topic_id),
            MetadataRecord::CreatePartition { topic_id, partition, state } => {
                self.create_partition(*topic_id, *partition, state)?;
            }
            MetadataRecord::ChangePartition(change) => self.change_partition(change)?,
            MetadataRecord::SetRemoteLog { at, log } => self.set_remote_log(*at, log.clone()),
            MetadataRecord::KeepTopic { topic_id, deleted_at, expires_at } => {
                self.keep_topic(*topic_id, *deleted_at, *expires_at);
            }
            MetadataRecord::DropHolder { at, broker } => self.drop_holder(*at, *broker),
            MetadataRecord::ForgetTopic { topic_id } => self.forget_topic(*topic_id),
            MetadataRecord::MarkUndeleted { topic_id, partitions } => {
                set(&mut self.undeleted, *topic_id, self.topics.contains_key(topic_id).then_some(*partitions));
            }
            MetadataRecord::SetAbandonedFolder { topic_id, deleted_at } => {
                set(&mut self.abandoned_prefixes, *topic_id, *deleted_at);
            }
            MetadataRecord::SetLink { name, link } => self.set_link(name, link.as_ref()),
            MetadataRecord::SetDeletedMirror { link_id, topic, mirror } => {
                set(&mut self.deleted_mirrors, (*link_id, topic.clone()), mirror.clone());
            }
            MetadataRecord::SetMirror { topic_id, mirror } => self.set_mirror(*topic_id, mirror),
            MetadataRecord::SetQuota { entity, kind, value } => self.set_quota(entity, *kind, *value)?,
            MetadataRecord::SetConfig { resource, key, value } => self.set_config(resource, key, value.as_ref()),
            MetadataRecord::CreateAcl { id, acl } => self.acls.insert(*id, acl),
            MetadataRecord::DeleteAcl { id } => self.acls.remove(*id),
            MetadataRecord::SetScramCredential { user, mechanism, credential } => {
                set(&mut self.scram_users, (user.clone(), *mechanism), credential.clone());
            }
            MetadataRecord::SetDelegationToken(token) => self.tokens.set(token),
            MetadataRecord::RemoveDelegationToken { digest } => self.tokens.remove(digest),
            MetadataRecord::AllocateProducerIds { next_producer_id, .. } => {
                ensure!(*next_producer_id >= self.next_producer_id, "producer ids must never be handed out twice");
                self.next_producer_id = *next_producer_id;
            }
        }
        Ok(())
    }

    /// Checks that every node can read `record`: the finalized `raftsman.metadata.version` must be at least the level
    /// that introduced the record.
    ///
    /// # Errors
    /// The level is not finalized. The record must not be written.
    pub fn check_writable(&self, record: &MetadataRecord) -> Result<(), BrokenInvariant> {
        let needed = record.level();
        let finalized = self.feature_level(RAFTSMAN_METADATA_VERSION);
        ensure!(
            needed <= finalized,
            "a record needs {RAFTSMAN_METADATA_VERSION}={needed}, but {finalized} is finalized"
        );
        Ok(())
    }

    /// Completes an entry whose records were replayed one by one, and raises the version by one.
    pub fn close_entry(&mut self) {
        self.version += 1;
    }

    fn activate(
        &mut self,
        controller: BrokerId,
        epoch: Option<u64>,
        time: Option<WallTime>,
    ) -> Result<(), BrokenInvariant> {
        let epoch = epoch.unwrap_or(self.version + 1);
        let before = self.controller.map_or(0, |(_, epoch)| epoch);
        ensure!(epoch >= before, "controller epoch must never fall: {before} to {epoch}");
        self.controller = Some((controller, epoch));
        self.remember_activation(Activation { controller, epoch, time });
        Ok(())
    }

    fn set_feature_level(&mut self, name: &Arc<str>, level: i16) {
        set(&mut self.features, name.clone(), Some(level).filter(|level| *level != 0));
    }

    fn register(&mut self, registration: &Arc<BrokerRegistration>) -> Result<(), BrokenInvariant> {
        if let Some(before) = self.broker_epoch(registration.id) {
            let now = registration.broker_epoch;
            ensure!(now >= before, "epoch of broker {} must never fall: {before} to {now}", registration.id);
            if now > before {
                self.demotions.remove(&registration.id);
            }
        }
        self.brokers.insert(registration.id, registration.clone());
        self.update_static_min_isr();
        Ok(())
    }

    fn unregister(&mut self, broker: BrokerId, broker_epoch: BrokerEpoch) {
        if self.broker_epoch(broker) == Some(broker_epoch) {
            self.brokers.remove(&broker);
            self.generations.remove(&broker);
            self.demotions.remove(&broker);
            self.maintenance.remove(&broker);
            if !self.has_node(broker) {
                self.node_limits.remove(&broker);
            }
            self.update_static_min_isr();
            self.configs.remove(&ConfigResource::broker(broker));
        }
    }

    fn unregister_controller(&mut self, controller: BrokerId) {
        self.controllers.remove(&controller);
        if !self.brokers.contains_key(&controller) {
            self.maintenance.remove(&controller);
            self.node_limits.remove(&controller);
        }
        self.update_static_min_isr();
    }

    fn set_node_limits(&mut self, node: BrokerId, limits: NodeLimits) {
        if self.has_node(node) {
            self.node_limits.insert(node, limits);
            self.update_static_min_isr();
        }
    }

    fn set_demotion(&mut self, broker: BrokerId, demotion: Option<Demotion>) {
        let demotion = demotion.filter(|_| self.brokers.contains_key(&broker));
        set(&mut self.demotions, broker, demotion);
    }

    fn set_broker_state(&mut self, broker: BrokerId, broker_epoch: BrokerEpoch, state: BrokerState) {
        if let Some(registration) = self.brokers.get_mut(&broker)
            && registration.broker_epoch == broker_epoch
        {
            Arc::make_mut(registration).state = state;
        }
    }

    fn create_topic(&mut self, name: &Arc<str>, topic_id: TopicId) {
        if self.topics.contains_key(&topic_id) || self.topic_ids.contains_key(name) {
            return;
        }
        let topic = TopicImage { id: topic_id, name: name.clone(), partitions: OrdMap::new() };
        self.topics.insert(topic_id, Arc::new(topic));
        self.topic_ids.insert(name.clone(), topic_id);
    }

    fn delete_topic(&mut self, topic_id: TopicId) {
        if let Some(topic) = self.topics.remove(&topic_id) {
            self.topic_ids.remove(&topic.name);
            topic.partitions.values().for_each(|state| self.partition_counts.remove(&state.replicas));
            for (partition, _) in topic.partitions.iter().filter(|(_, state)| state.is_moving()) {
                self.moving.remove(&TopicIdPartition { topic_id, partition: *partition });
            }
            self.configs.remove(&ConfigResource::topic(topic.name.clone()));
            self.undeleted.remove(&topic_id);
            self.mirrors.remove(&topic_id);
            for partition in self.remote_logs_of(topic_id).map(|(partition, _)| partition).collect::<Vec<_>>() {
                self.remote_logs.remove(&TopicIdPartition { topic_id, partition });
            }
        }
    }

    fn create_partition(
        &mut self,
        topic_id: TopicId,
        partition: i32,
        state: &Arc<PartitionImage>,
    ) -> Result<(), BrokenInvariant> {
        let Some(topic) = self.topics.get_mut(&topic_id) else { return Ok(()) };
        if !topic.partitions.contains_key(&partition) {
            check(&topic.name, partition, state)?;
            Arc::make_mut(topic).partitions.insert(partition, state.clone());
            self.partition_counts.add(&state.replicas);
            self.moving.extend(state.is_moving().then_some(TopicIdPartition { topic_id, partition }));
        }
        Ok(())
    }

    fn change_partition(&mut self, change: &PartitionChange) -> Result<(), BrokenInvariant> {
        let Some(topic) = self.topics.get_mut(&change.topic_id) else { return Ok(()) };
        let Some(before) = topic.partitions.get(&change.partition) else { return Ok(()) };
        let after = change.applied_to(before);
        check(&topic.name, change.partition, &after)?;
        let at = TopicIdPartition { topic_id: change.topic_id, partition: change.partition };
        if after.is_moving() {
            self.moving.insert(at);
        } else if before.is_moving() {
            self.moving.remove(&at);
        }
        if before.replicas != after.replicas {
            self.partition_counts.remove(&before.replicas);
            self.partition_counts.add(&after.replicas);
        }
        Arc::make_mut(topic).partitions.insert(change.partition, Arc::new(after));
        Ok(())
    }

    fn set_remote_log(&mut self, at: TopicIdPartition, log: Option<Arc<RemoteLog>>) {
        let log = log.filter(|_| self.partition(at).is_some());
        set(&mut self.remote_logs, at, log);
    }

    fn set_link(&mut self, name: &Arc<str>, link: Option<&Arc<crate::Link>>) {
        if let Some(link_id) = self.links.get(name).filter(|_| link.is_none()).map(|deleted| deleted.id) {
            for topic in self.deleted_mirrors_of(link_id).map(|(topic, _)| topic.clone()).collect::<Vec<_>>() {
                self.deleted_mirrors.remove(&(link_id, topic));
            }
        }
        set(&mut self.links, name.clone(), link.cloned());
    }

    fn set_mirror(&mut self, topic_id: TopicId, mirror: &Arc<Mirror>) {
        if let Some(topic) = self.topics.get(&topic_id) {
            self.deleted_mirrors.remove(&(mirror.link_id, topic.name.clone()));
            self.mirrors.insert(topic_id, mirror.clone());
        }
    }

    fn set_quota(&mut self, entity: &QuotaEntity, kind: QuotaKind, value: Option<f64>) -> Result<(), BrokenInvariant> {
        ensure!(value.is_none_or(|value| value.is_finite() && value > 0.0), "a quota cannot be {value:?}");
        match value {
            Some(value) => self.quotas.insert((entity.clone(), kind), value),
            None => self.quotas.remove(&(entity.clone(), kind)),
        };
        Ok(())
    }

    fn set_config(&mut self, resource: &ConfigResource, key: &Arc<str>, value: Option<&Arc<str>>) {
        let mut settings = self.configs.get(resource).map_or_else(Settings::new, |settings| (**settings).clone());
        match value {
            Some(value) => settings.insert(key.clone(), value.clone()),
            None => settings.remove(key),
        };
        if settings.is_empty() {
            self.configs.remove(resource);
        } else {
            self.configs.insert(resource.clone(), Arc::new(settings));
        }
    }
}

impl MetadataEntry {
    /// Whether the entry takes effect on an image of this version.
    pub fn applies_to(&self, version: u64) -> bool {
        self.base_version == version || matches!(self.records.as_slice(), [MetadataRecord::Activate { .. }])
    }
}

impl PartitionChange {
    /// The partition after this change, with its partition epoch raised by one.
    pub fn applied_to(&self, before: &PartitionImage) -> PartitionImage {
        fn put<T: Clone>(field: &mut T, new: Option<&T>) {
            if let Some(new) = new {
                field.clone_from(new);
            }
        }
        let mut after = before.clone();
        put(&mut after.leader, self.leader.as_ref());
        put(&mut after.isr, self.isr.as_ref());
        put(&mut after.elr, self.elr.as_ref());
        put(&mut after.last_known_leader, self.last_known_leader.as_ref());
        put(&mut after.replicas, self.replicas.as_ref());
        put(&mut after.directories, self.directories.as_ref());
        put(&mut after.adding_replicas, self.adding_replicas.as_ref());
        put(&mut after.removing_replicas, self.removing_replicas.as_ref());
        put(&mut after.recovery_state, self.recovery_state.as_ref());
        put(&mut after.durability, self.durability.as_ref());
        after.partition_epoch = before.partition_epoch.next();
        if self.bump_leader_epoch {
            after.leader_epoch = before.leader_epoch.next();
        }
        after
    }
}

/// Sets an entry, or removes it if `value` is `None`.
fn set<K: Ord + Clone, V: Clone>(map: &mut OrdMap<K, V>, key: K, value: Option<V>) {
    match value {
        Some(value) => map.insert(key, value),
        None => map.remove(&key),
    };
}

fn check(topic: &str, index: i32, state: &PartitionImage) -> Result<(), BrokenInvariant> {
    let PartitionImage { replicas, isr, elr, leader, directories, .. } = state;
    let are_replicas = |members: &[BrokerId]| members.iter().all(|member| replicas.contains(member));
    ensure!(!replicas.is_empty(), "{topic}-{index} has no replicas");
    ensure!(are_replicas(isr), "{topic}-{index}: ISR {isr:?} outside of replicas {replicas:?}");
    ensure!(are_replicas(elr), "{topic}-{index}: ELR {elr:?} outside of replicas {replicas:?}");
    ensure!(!elr.iter().any(|id| isr.contains(id)), "{topic}-{index}: ELR {elr:?} and ISR {isr:?} share a member");
    if let Some(leader) = leader {
        ensure!(isr.contains(leader), "{topic}-{index}: leader {leader} outside of ISR {isr:?}");
    }
    ensure!(directories.len() == replicas.len(), "{topic}-{index}: not one directory for each replica");
    Ok(())
}
