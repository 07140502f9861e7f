mod broker;
mod deleted_topic;
mod demotion;
mod history;
mod limits;
mod link;
mod origin;
mod partition;
mod remote_log;
mod topic;
mod users;

use std::sync::Arc;

use imbl::{OrdMap, OrdSet, Vector};
use raftsman_types::{BrokerEpoch, BrokerId, TopicId, TopicIdPartition, Uuid, WallTime};

pub use broker::{BrokerRegistration, BrokerState, Generations, Listener};
pub use deleted_topic::DeletedTopic;
pub use demotion::{BrokenLink, BrokerCondition, Demotion, DemotionCause, SlowResource, Slowness};
pub use history::{Activation, Ancestry, MetadataPosition};
pub use limits::{Footprint, NodeLimits, PartitionCounts};
pub use link::{DeletedMirror, Link, LinkSettings, Mirror, MirrorEnd, MirrorOffsets, MovedOffset, SourceProperties};
pub use origin::KafkaOrigin;
pub use partition::{PartitionImage, RecoveryState};
pub use remote_log::{RemoteLog, RemoteLogChange, RemoteLogRequest, RemoteLogUse};
pub use topic::TopicImage;
pub use users::{DelegationToken, DelegationTokens, ScramUsers, TokenDigest};

use crate::{Acls, ConfigResource, ConfigResourceType, QuotaEntity, QuotaKind, Settings};

/// A feature's name, with the lowest and highest level that a node supports.
pub type FeatureRange = (Arc<str>, i16, i16);

/// All metadata at one version. It consists of persistent maps, so cloning it is cheap at any size.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct MetadataImage {
    /// The image's version, which increases by one with every applied log entry. It is unrelated to the feature
    /// `metadata.version`. Broker epochs and controller epochs are values of this counter.
    pub version: u64,
    /// The cluster ID, or `None` until the cluster has been formed.
    pub cluster_id: Option<Arc<str>>,
    /// The Kafka cluster whose data this cluster took over, if any.
    pub origin: Option<KafkaOrigin>,
    /// The active controller's `node.id` and its controller epoch, which is the `version` at which it became active.
    pub controller: Option<(BrokerId, u64)>,
    /// The history of active controllers, oldest first. It has a limited length, and is recorded only from
    /// `raftsman.metadata.version` 4 on.
    pub activations: Vector<Activation>,
    /// Finalized feature levels (KIP-584).
    pub features: OrdMap<Arc<str>, i16>,
    /// The features that each controller supported when it last reported them (KIP-919).
    pub controllers: OrdMap<BrokerId, Vec<FeatureRange>>,
    /// All registered brokers, including fenced ones.
    pub brokers: OrdMap<BrokerId, Arc<BrokerRegistration>>,
    /// The highest known generation of each broker's log directories. A generation is a counter that is stored in the
    /// directory. A lower value reveals that the directory was restored from an older copy.
    pub generations: OrdMap<BrokerId, Arc<Generations>>,
    pub demotions: OrdMap<BrokerId, Demotion>,
    /// The brokers and controllers in maintenance. It is independent of demotions, and outlasts restarts.
    pub maintenance: OrdSet<BrokerId>,
    /// May still name brokers that were fenced since. [`broken_links`](Self::broken_links) omits those.
    pub recorded_broken_links: OrdSet<BrokenLink>,
    /// The limits that each registered node last reported.
    pub node_limits: OrdMap<BrokerId, NodeLimits>,
    /// The `min.insync.replicas` that follows from the nodes' server.properties. It is derived from `node_limits`.
    pub static_min_isr: Option<i32>,
    /// The topics. They are ordered by ID, so that decisions that iterate over them are the same on every node.
    pub topics: OrdMap<TopicId, Arc<TopicImage>>,
    pub topic_ids: OrdMap<Arc<str>, TopicId>,
    pub partition_counts: PartitionCounts,
    /// The partitions that are being reassigned.
    pub moving: OrdSet<TopicIdPartition>,
    /// The partitions that have records in object storage.
    pub remote_logs: OrdMap<TopicIdPartition, Arc<RemoteLog>>,
    /// The deleted topics that can be undeleted.
    pub deleted_topics: OrdMap<TopicId, Arc<DeletedTopic>>,
    /// The topics that were restored after a deletion, each with its partition count at the time of the restore.
    pub undeleted: OrdMap<TopicId, i32>,
    /// Permanently deleted topics that still have objects in object storage, with their deletion times.
    pub abandoned_prefixes: OrdMap<TopicId, WallTime>,
    /// The cluster links, by name.
    pub links: OrdMap<Arc<str>, Arc<Link>>,
    pub mirrors: OrdMap<TopicId, Arc<Mirror>>,
    /// Deleted mirror topics, by link ID and topic name. An entry is removed with its link, or when the
    /// link mirrors that name again.
    pub deleted_mirrors: OrdMap<(Uuid, Arc<str>), Arc<DeletedMirror>>,
    /// The dynamic settings.
    pub configs: OrdMap<ConfigResource, Arc<Settings>>,
    /// The limit of each quota that is set. All are finite and greater than 0.
    pub quotas: OrdMap<(QuotaEntity, QuotaKind), f64>,
    pub scram_users: ScramUsers,
    pub tokens: DelegationTokens,
    /// The first producer id that has not been allocated to a broker.
    pub next_producer_id: i64,
    pub acls: Acls,
}

impl MetadataImage {
    /// The finalized level of a feature. 0 if it has none.
    pub fn feature_level(&self, feature: &str) -> i16 {
        self.features.get(feature).copied().unwrap_or(0)
    }

    pub fn topic_by_name(&self, name: &str) -> Option<&Arc<TopicImage>> {
        self.topic_ids.get(name).and_then(|id| self.topics.get(id))
    }

    pub fn topic(&self, topic_id: TopicId) -> Option<&Arc<TopicImage>> {
        self.topics.get(&topic_id)
    }

    pub fn partition(&self, at: TopicIdPartition) -> Option<&Arc<PartitionImage>> {
        self.topics.get(&at.topic_id).and_then(|topic| topic.partition(at.partition))
    }

    /// The broker's registration, whether it is fenced or not.
    pub fn broker(&self, id: BrokerId) -> Option<&Arc<BrokerRegistration>> {
        self.brokers.get(&id)
    }

    /// Whether the broker is registered and unfenced, so that it may lead and be in sync.
    pub fn is_active(&self, id: BrokerId) -> bool {
        self.brokers.get(&id).is_some_and(|b| b.state == BrokerState::Unfenced)
    }

    pub fn broker_epoch(&self, id: BrokerId) -> Option<BrokerEpoch> {
        self.brokers.get(&id).map(|b| b.broker_epoch)
    }

    /// Returns the name and dynamic settings of each resource of one type, without scanning the other types.
    pub fn configs_of(&self, resource_type: ConfigResourceType) -> impl Iterator<Item = (&Arc<str>, &Arc<Settings>)> {
        let from_first = self.configs.range(ConfigResource { resource_type, name: "".into() }..);
        let of_type = from_first.take_while(move |(resource, _)| resource.resource_type == resource_type);
        of_type.map(|(resource, settings)| (&resource.name, settings))
    }

    /// Returns a dynamic setting as an unparsed string. Use it if `key` comes from a request. Otherwise prefer the
    /// typed getters, such as [`MetadataImage::topic_setting`].
    pub fn config(&self, resource: &ConfigResource, key: &str) -> Option<&Arc<str>> {
        self.configs.get(resource).and_then(|settings| settings.get(key))
    }
}
