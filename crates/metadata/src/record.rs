use std::sync::Arc;

use raftsman_types::{
    BrokerEpoch, BrokerId, DirectoryId, ScramCredential, ScramMechanism, TopicId, TopicIdPartition, Uuid, WallTime,
};

use crate::features::FeatureRange;
use crate::{
    Acl, BrokenLink, BrokerRegistration, ConfigResource, DelegationToken, DeletedMirror, Demotion, Durability,
    Generations, KafkaOrigin, Link, Mirror, NodeLimits, PartitionImage, QuotaEntity, QuotaKind, RecoveryState,
    RemoteLog, TokenDigest,
};

/// A change of the metadata. Records are stored in the metadata log, in the format of `proto/metadata.proto`. New
/// record types may be added, but the meaning of an existing type never changes.
#[derive(Debug, Clone, PartialEq)]
pub enum MetadataRecord {
    /// A controller became active. Unlike all other records, `Activate` applies even if the metadata has changed since
    /// it was proposed. The resulting `MetadataImage::version` becomes the controller epoch.
    Activate {
        controller: BrokerId,
        /// The controller epoch, which is set only in snapshots. A record in the log needs none, because its epoch is
        /// the metadata version after the log entry that contains it.
        epoch: Option<u64>,
        /// See [`Activation::time`](crate::Activation::time).
        time: Option<WallTime>,
    },
    /// The cluster was formed. The first active controller writes this record.
    FormCluster {
        cluster_id: Arc<str>,
    },
    /// The cluster was taken over from Kafka. Only snapshots have this record.
    TakeOver(KafkaOrigin),
    /// A feature was finalized at this level (KIP-584). Level 0 removes the feature.
    SetFeatureLevel {
        name: Arc<str>,
        level: i16,
    },
    /// A controller reported the features that it supports (KIP-919).
    RegisterController {
        controller: BrokerId,
        features: Vec<FeatureRange>,
    },
    /// A controller's registration, which lists its supported features, was removed.
    UnregisterController {
        controller: BrokerId,
    },
    /// A broker registered. It is fenced at first.
    RegisterBroker(Arc<BrokerRegistration>),
    /// A broker was removed from the cluster.
    UnregisterBroker {
        broker: BrokerId,
        /// The epoch of the registration that this record applies to. If the broker has registered again with another
        /// epoch, the record has no effect.
        broker_epoch: BrokerEpoch,
    },
    /// A broker may not lead partitions or be in an ISR until it is unfenced.
    FenceBroker {
        broker: BrokerId,
        /// The epoch of the registration that this record applies to. If the broker has registered again with another
        /// epoch, the record has no effect.
        broker_epoch: BrokerEpoch,
    },
    /// A broker may lead partitions and be in ISRs.
    UnfenceBroker {
        broker: BrokerId,
        /// The epoch of the registration that this record applies to. If the broker has registered again with another
        /// epoch, the record has no effect.
        broker_epoch: BrokerEpoch,
    },
    /// A broker asked to stop. It gets no new leaderships, and leaves every ISR that has other
    /// members.
    StartControlledShutdown {
        broker: BrokerId,
        /// The epoch of the registration that this record applies to. If the broker has registered again with another
        /// epoch, the record has no effect.
        broker_epoch: BrokerEpoch,
    },
    /// Stores the generation counters of a broker's log directories. With them, the controller can later detect that a
    /// directory was restored from an older copy.
    SetGenerations {
        broker: BrokerId,
        generations: Arc<Generations>,
    },
    /// A broker was demoted, or its demotion ended if `demotion` is `None`.
    SetDemotion {
        broker: BrokerId,
        demotion: Option<Demotion>,
    },
    /// An operator started or ended the maintenance of a broker or controller.
    SetMaintenance {
        node: BrokerId,
        is_on: bool,
    },
    /// A broker or controller has reported other limits than before.
    SetNodeLimits {
        node: BrokerId,
        limits: NodeLimits,
    },
    /// Replaces the set of broken links between brokers.
    SetBrokenLinks(Vec<BrokenLink>),
    /// A topic was created. `CreatePartition` records add its partitions.
    CreateTopic {
        name: Arc<str>,
        topic_id: TopicId,
    },
    /// A topic was deleted, with its partitions, settings and remote logs.
    DeleteTopic {
        topic_id: TopicId,
    },
    CreatePartition {
        topic_id: TopicId,
        partition: i32,
        state: Arc<PartitionImage>,
    },
    /// A partition changed, and its partition epoch rises by one.
    ChangePartition(PartitionChange),
    /// A partition's remote log was set, or removed if `log` is `None`. The partition epoch does not change.
    SetRemoteLog {
        at: TopicIdPartition,
        log: Option<Arc<RemoteLog>>,
    },
    /// A topic was added to `deleted_topics`, so that it can be undeleted. A `DeleteTopic` record follows.
    KeepTopic {
        topic_id: TopicId,
        deleted_at: WallTime,
        expires_at: WallTime,
    },
    /// A broker's replica of a deleted partition is no longer complete, so an undelete cannot rely on it.
    DropHolder {
        at: TopicIdPartition,
        broker: BrokerId,
    },
    /// A topic was removed from `deleted_topics`, because it has expired or is being undeleted.
    ForgetTopic {
        topic_id: TopicId,
    },
    /// A topic was undeleted with this many partitions.
    MarkUndeleted {
        topic_id: TopicId,
        partitions: i32,
    },
    /// Marks a deleted topic's prefix in object storage for cleanup. If `deleted_at` is `None`, the cleanup is complete
    /// and the mark is removed.
    SetAbandonedFolder {
        topic_id: TopicId,
        deleted_at: Option<WallTime>,
    },
    /// A cluster link was set, or removed if `link` is `None`.
    SetLink {
        name: Arc<str>,
        link: Option<Arc<Link>>,
    },
    /// A topic became a mirror topic, or its mirror state changed.
    SetMirror {
        topic_id: TopicId,
        mirror: Arc<Mirror>,
    },
    /// Records that a former mirror topic was deleted, so that its link does not copy it again. If `mirror` is `None`,
    /// the entry is removed and the link may copy the topic again.
    SetDeletedMirror {
        link_id: Uuid,
        topic: Arc<str>,
        mirror: Option<Arc<DeletedMirror>>,
    },
    /// A dynamic setting was set, or removed if `value` is `None`.
    SetConfig {
        resource: ConfigResource,
        key: Arc<str>,
        value: Option<Arc<str>>,
    },
    /// A quota was set, or removed if `value` is `None`.
    SetQuota {
        entity: QuotaEntity,
        kind: QuotaKind,
        value: Option<f64>,
    },
    /// An ACL was created. The record has no effect if the id or an equal ACL exists.
    CreateAcl {
        id: Uuid,
        acl: Arc<Acl>,
    },
    DeleteAcl {
        id: Uuid,
    },
    /// A user's credential for one mechanism was set, or removed if `credential` is `None`.
    SetScramCredential {
        user: Arc<str>,
        mechanism: ScramMechanism,
        credential: Option<Arc<ScramCredential>>,
    },
    /// A delegation token was issued, or its expiry changed.
    SetDelegationToken(Arc<DelegationToken>),
    RemoveDelegationToken {
        digest: TokenDigest,
    },
    /// A block of producer ids was allocated to a broker (KIP-730).
    AllocateProducerIds {
        broker: BrokerId,
        broker_epoch: BrokerEpoch,
        /// The first producer id after the allocated block.
        next_producer_id: i64,
    },
}

/// A change of a partition. Fields that are `None` stay as they are.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct PartitionChange {
    pub topic_id: TopicId,
    pub partition: i32,
    /// The new leader. `Some(None)` leaves the partition without a leader.
    pub leader: Option<Option<BrokerId>>,
    /// Whether to increment the leader epoch. This is set for every new leader, and also when the current leader needs
    /// a new epoch.
    pub bump_leader_epoch: bool,
    pub isr: Option<Vec<BrokerId>>,
    pub elr: Option<Vec<BrokerId>>,
    pub last_known_leader: Option<Option<BrokerId>>,
    pub replicas: Option<Vec<BrokerId>>,
    pub directories: Option<Vec<DirectoryId>>,
    pub adding_replicas: Option<Vec<BrokerId>>,
    pub removing_replicas: Option<Vec<BrokerId>>,
    pub recovery_state: Option<RecoveryState>,
    pub durability: Option<Durability>,
}

/// Upper bounds, in bytes, for an encoded integer field (`NUMBER`) and an encoded UUID field (`ID`).
const NUMBER: usize = 11;
const ID: usize = 18;

impl Link {
    fn size_bound(&self) -> usize {
        let settings = &self.settings;
        let properties = settings.properties.0.iter().map(|(key, value)| key.len() + value.len() + 2 * NUMBER);
        let texts = [&settings.bootstrap_servers, &settings.topic_pattern, &settings.group_pattern].map(String::len);
        let grown = self.grown_topics.keys().map(|name| name.len() + 3 * NUMBER);
        let moved = self.moved_offsets.iter().map(|moved| moved.group_id.len() + ID + 4 * NUMBER);
        properties.chain(texts).chain(grown).chain(moved).sum::<usize>()
            + (settings.excluded_topics.len() + settings.excluded_groups.len() + 2 * NUMBER)
            + self.source_cluster_id.len()
            + self.owner.to_string().len()
            + 16 * NUMBER
    }
}

impl Mirror {
    fn size_bound(&self) -> usize {
        let ends: usize = self.ends.iter().map(|end| 3 + end.aborted_producers.len()).sum();
        self.link.len() + 3 * ID + NUMBER + (ends + 7 * self.offsets.len() + 2 * self.failures.len() + 4) * NUMBER
    }
}

impl MetadataRecord {
    /// An upper bound of the record's size in the metadata log, in bytes. It is used to keep
    /// entries below their size limit.
    pub fn size_bound(&self) -> usize {
        const FIXED: usize = 64;
        FIXED
            + match self {
                MetadataRecord::FormCluster { cluster_id: text }
                | MetadataRecord::SetFeatureLevel { name: text, .. } => text.len(),
                MetadataRecord::RegisterController { features, .. } => {
                    features.iter().map(|(name, _, _)| name.len() + 4 * NUMBER).sum()
                }
                MetadataRecord::RegisterBroker(broker) => {
                    let listeners = broker.listeners.iter().map(|l| l.name.len() + l.host.len() + 4 * NUMBER);
                    let features = broker.features.iter().map(|(name, _, _)| name.len() + 4 * NUMBER);
                    let texts = [&broker.inter_broker_listener, &broker.boot_id].map(|text| text.len());
                    listeners.chain(features).chain(texts).sum::<usize>()
                        + broker.rack.as_ref().map_or(0, |rack| rack.len())
                        + (broker.directories.len() + broker.offline_directories.len()) * ID
                        + 8 * NUMBER
                }
                MetadataRecord::SetGenerations { generations, .. } => generations.len() * (ID + 2 * NUMBER),
                MetadataRecord::CreateAcl { acl, .. } => acl.principal.len() + acl.name.len() + acl.host.len() + ID,
                MetadataRecord::SetScramCredential { user, credential, .. } => {
                    let keys = credential.as_ref().map(|c| c.salt.len() + c.stored_key.len() + c.server_key.len());
                    user.len() + keys.unwrap_or(0) + 4 * NUMBER
                }
                MetadataRecord::SetDelegationToken(token) => {
                    token.users().map(|user| user.len() + NUMBER).sum::<usize>() + token.id.len() + 8 * NUMBER
                }
                MetadataRecord::CreateTopic { name, .. } => name.len(),
                MetadataRecord::CreatePartition { state, .. } => {
                    let members =
                        [&state.replicas, &state.adding_replicas, &state.removing_replicas, &state.isr, &state.elr];
                    members.map(Vec::len).iter().sum::<usize>() * NUMBER + state.directories.len() * ID + 8 * NUMBER
                }
                MetadataRecord::ChangePartition(change) => {
                    let members = [
                        &change.replicas,
                        &change.adding_replicas,
                        &change.removing_replicas,
                        &change.isr,
                        &change.elr,
                    ];
                    members.map(|list| list.as_ref().map_or(0, Vec::len)).iter().sum::<usize>() * NUMBER
                        + change.directories.as_ref().map_or(0, Vec::len) * ID
                        + 16 * NUMBER
                }
                MetadataRecord::SetRemoteLog { log, .. } => {
                    log.as_ref().and_then(|log| log.manifest.as_ref()).map_or(0, |name| name.len()) + 8 * NUMBER
                }
                MetadataRecord::SetQuota { entity, .. } => {
                    entity.parts().iter().flat_map(|(_, name)| name).map(String::len).sum::<usize>() + 8 * NUMBER
                }
                MetadataRecord::SetConfig { resource, key, value } => {
                    resource.name.len() + key.len() + value.as_ref().map_or(0, |value| value.len()) + 4 * NUMBER
                }
                MetadataRecord::SetLink { name, link } => name.len() + link.as_deref().map_or(0, Link::size_bound),
                MetadataRecord::SetDeletedMirror { topic, mirror, .. } => {
                    topic.len() + 2 * ID + (mirror.as_ref().map_or(0, |it| it.ends.len()) + 3) * NUMBER
                }
                MetadataRecord::SetMirror { mirror, .. } => mirror.size_bound(),
                _ => 4 * NUMBER,
            }
    }
}
