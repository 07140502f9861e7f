use core::net::IpAddr;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use raftsman_settings::topic;
use raftsman_types::{Offset, Principal, TopicId, Uuid, WallTime};

use crate::{CopyFailure, LinkState, MetadataImage, TopicImage};

/// A cluster link, which copies topics from another cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Link {
    pub id: Uuid,
    /// Rises with every change, and fences the link coordinator's requests.
    pub epoch: i64,
    pub state: LinkState,
    pub source_cluster_id: Arc<str>,
    /// The principal that configured the link. New topics need its permissions.
    pub owner: Principal,
    pub owner_address: Option<IpAddr>,
    pub settings: LinkSettings,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LinkSettings {
    pub bootstrap_servers: String,
    pub properties: SourceProperties,
    /// An empty pattern matches all names.
    pub topic_pattern: String,
    pub group_pattern: String,
    pub skips_schemas: bool,
    pub copies_acls: bool,
    pub copies_quotas: bool,
    /// The rate limit of each broker, or 0 for none.
    pub bytes_per_second: i64,
}

/// The client properties for the source cluster. `Debug` hides the values, which include secrets.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct SourceProperties(pub BTreeMap<String, String>);

impl fmt::Debug for SourceProperties {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{} hidden]", self.0.len())
    }
}

/// A topic that a link copies or has copied. It outlives the link, because a link in the opposite
/// direction needs its `ends`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mirror {
    pub link: Arc<str>,
    pub link_id: Uuid,
    /// Zero if the source has no topic IDs.
    pub source_topic_id: TopicId,
    pub state: LinkState,
    /// Rises when the state changes or a user clears failures.
    pub epoch: i64,
    /// By partition, or under [`Mirror::ALL_PARTITIONS`].
    pub failures: BTreeMap<i32, CopyFailure>,
    /// The copy has every tombstone that the source's compaction had processed by this time.
    pub complete_at: WallTime,
    /// Whether copying continues if the source removes records or tombstones before they are copied.
    pub accepts_gaps: bool,
    /// Where copying ended in each partition. While `Adopting`, where each partition has to end.
    pub ends: Vec<MirrorEnd>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MirrorEnd {
    pub offset: Offset,
    /// The source's last known high watermark, or -1.
    pub source_offset: Offset,
    /// The IDs of the producers whose transactions a failover aborts.
    pub aborted_producers: Vec<i64>,
}

impl Mirror {
    pub const ALL_PARTITIONS: i32 = -1;

    pub fn failure(&self, partition: i32) -> Option<CopyFailure> {
        self.failures.get(&Mirror::ALL_PARTITIONS).or(self.failures.get(&partition)).copied()
    }

    /// Whether a source topic of the same name can be the one that is copied. Kafka has topic IDs since 2.8.
    pub fn has_source(&self, topic_id: TopicId) -> bool {
        self.source_topic_id == topic_id || self.source_topic_id == TopicId::ZERO || topic_id == TopicId::ZERO
    }

    /// Whether the link sets a topic setting. The others concern this cluster's brokers and disks.
    pub fn follows_setting(key: &str) -> bool {
        let local = [
            topic::MIN_INSYNC_REPLICAS.name(),
            topic::UNCLEAN_LEADER_ELECTION_ENABLE.name(),
            topic::DURABILITY.name(),
            topic::PREALLOCATE.name(),
            topic::FILE_DELETE_DELAY_MS.name(),
        ];
        let prefixes = ["remote.", "local.", "flush.", "leader.replication.", "follower.replication."];
        !local.contains(&key) && !prefixes.iter().any(|prefix| key.starts_with(prefix))
    }

    /// The message with which a write is rejected.
    pub fn rejection(&self, topic: &str) -> String {
        format!(
            "Topic {topic} is a read-only mirror of the cluster link {link}. Use the source cluster, or make the topic \
             writable with `raftsman link promote {link}` or `raftsman link failover {link}`.",
            link = self.link
        )
    }
}

impl MetadataImage {
    /// The mirror state of a topic, if a link keeps the topic read-only.
    pub fn read_only_mirror(&self, topic_id: TopicId) -> Option<&Arc<Mirror>> {
        self.mirrors.get(&topic_id).filter(|mirror| !mirror.state.is_writable())
    }

    /// The topics of a link, including the writable ones, ordered by name.
    pub fn mirrors_of(&self, link_id: Uuid) -> Vec<(&Arc<TopicImage>, &Arc<Mirror>)> {
        let mirrors = self.topic_ids.values().filter_map(|id| Some((id, self.mirrors.get(id)?)));
        let of_link = mirrors.filter(|(_, mirror)| mirror.link_id == link_id);
        of_link.filter_map(|(id, mirror)| Some((self.topic(*id)?, mirror))).collect()
    }
}
