use core::net::IpAddr;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use raftsman_settings::{Copied, TopicConfig};
use raftsman_types::{Offset, Principal, TopicId, Uuid, WallTime};

use crate::{CopyFailure, LinkState, MetadataImage, TopicImage};

/// A cluster link, which copies topics from another cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Link {
    pub id: Uuid,
    /// The link epoch. It increases when the link changes, so that stale requests of the link coordinator are fenced.
    pub epoch: i64,
    pub state: LinkState,
    pub source_cluster_id: Arc<str>,
    /// The principal that configured the link. The creation of new mirror topics is authorized as this principal.
    pub owner: Principal,
    pub owner_address: Option<IpAddr>,
    pub settings: LinkSettings,
    /// The source topics that received more records after the link stopped copying them. The value is the number of
    /// offsets that the mirror topic lacked when the link detected the new records. Changing this field does not
    /// increment `epoch`.
    pub grown_topics: BTreeMap<String, i64>,
    /// The group offsets that differ from the source cluster's after a promotion. Changing this field does not
    /// increment `epoch`.
    pub moved_offsets: Vec<MovedOffset>,
}

/// A partition for which a group's committed offset differs between this cluster and the source after a promotion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MovedOffset {
    pub group_id: String,
    pub topic_id: TopicId,
    pub partition: i32,
    /// The group's last committed offset in the source cluster.
    pub source_offset: Offset,
    /// Why the offsets differ. True if the group has a later commit in the source cluster. False if the application has
    /// moved to this cluster, and its offset here is ahead of the source's.
    pub is_late: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LinkSettings {
    pub bootstrap_servers: String,
    pub properties: SourceProperties,
    /// The pattern that selects the topics to copy. An empty pattern matches all names.
    pub topic_pattern: String,
    pub group_pattern: String,
    /// The pattern of the topics that are not copied. An empty pattern excludes nothing.
    pub excluded_topics: String,
    pub excluded_groups: String,
    pub skips_schemas: bool,
    pub copies_acls: bool,
    pub copies_quotas: bool,
    /// The maximum rate at which each broker copies from the source cluster, or 0 for no limit.
    pub bytes_per_second: i64,
}

/// The client properties for the source cluster. `Debug` hides the values, which include secrets.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct SourceProperties(pub BTreeMap<String, String>);

impl SourceProperties {
    /// The name of a marker property. If it is present, brokers resolve the placeholders in the other properties.
    pub const REFERENCES: &str = "raftsman.references";
}

impl fmt::Debug for SourceProperties {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{} hidden]", self.0.len())
    }
}

/// The state of a topic that a link copies or has copied. The state is kept after the link is deleted, because a later
/// link in the opposite direction needs the offsets in `ends`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mirror {
    pub link: Arc<str>,
    pub link_id: Uuid,
    /// The topic's ID in the source cluster, or zero if that cluster has no topic IDs.
    pub source_topic_id: TopicId,
    pub state: LinkState,
    /// The mirror epoch. It increases when `state` changes or a user clears `failures`.
    pub epoch: i64,
    /// Why copying has stopped, by partition. A failure of the whole topic has the key [`Mirror::ALL_PARTITIONS`].
    pub failures: BTreeMap<i32, CopyFailure>,
    /// The time up to which the mirror is known to have all of the source's tombstones. If this time is more than
    /// `delete.retention.ms` ago, the source may have compacted away tombstones that were never copied.
    pub complete_at: WallTime,
    /// Whether copying continues if the source removes records or tombstones before they are copied.
    pub accepts_gaps: bool,
    /// For each partition, by index, the offset at which copying starts and the offsets of the last rewind (see
    /// [`MirrorOffsets`]). Empty if the mirror has no start position and was never rewound.
    pub offsets: Vec<MirrorOffsets>,
    /// The position at which copying ended in each partition. In the state `Adopting` and during a rewind, this is
    /// instead the position at which each partition's log must end.
    pub ends: Vec<MirrorEnd>,
    /// The ID of the `promote` command that included this topic. See [`Link::promotion_of`].
    pub promotion: i64,
    /// Whether the topic may differ from its source. This is set if the last failover covered the whole link, as in a
    /// failover drill, or if the mirror did not match its source when it failed over.
    pub may_have_diverged: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MirrorEnd {
    pub offset: Offset,
    /// The source's last known high watermark, or -1.
    pub source_offset: Offset,
    /// The IDs of the producers whose transactions a failover aborts.
    pub aborted_producers: Vec<i64>,
}

/// The offset at which copying of a partition starts, and the offsets of the partition's last rewind. A rewind
/// truncates the local log to the records that both clusters share. An offset that does not apply is 0.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MirrorOffsets {
    /// The source's records below this offset are not copied.
    pub start: Offset,
    /// Used only by a reversed link, whose source topic was originally created as a mirror of this topic. This is the
    /// offset at which that earlier mirror began copying. The source never had the records below this offset, so this
    /// cluster keeps them until the source's log start offset passes this offset.
    pub source_start: Offset,
    /// A rewind reuses the local log only if the log starts at or below this offset. Otherwise the rewind copies the
    /// whole partition again. A value of -1 always forces a full copy.
    pub needed_from: Offset,
    /// The offset up to which both clusters had the same records before the rewind.
    pub common_end: Offset,
    /// The log end offset of the partition before it was rewound.
    pub old_end: Offset,
    /// The log end offset of the partition after it was rewound.
    pub new_end: Offset,
}

/// A former mirror topic that was deleted after its promotion or failover. The link does not copy the source topic
/// again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeletedMirror {
    pub source_topic_id: TopicId,
    /// The offset at which copying ended in each partition.
    pub ends: Vec<Offset>,
    /// True if the topic became writable through a failover, and false if it was promoted.
    pub is_failed_over: bool,
}

impl DeletedMirror {
    pub fn of(mirror: &Mirror) -> DeletedMirror {
        DeletedMirror {
            source_topic_id: mirror.source_topic_id,
            ends: mirror.ends.iter().map(|it| it.offset).collect(),
            is_failed_over: mirror.state == LinkState::FailedOver,
        }
    }

    /// Whether `topic_id` may be the source topic that this mirror copied. See [`Mirror::has_source`].
    pub fn has_source(&self, topic_id: TopicId) -> bool {
        may_be_same_topic(self.source_topic_id, topic_id)
    }
}

fn may_be_same_topic(first: TopicId, second: TopicId) -> bool {
    first == second || first == TopicId::ZERO || second == TopicId::ZERO
}

impl Link {
    /// Whether links copy this group setting. They copy those of share groups.
    pub fn follows_group_setting(key: &str) -> bool {
        !key.starts_with("consumer.") && !key.starts_with("streams.")
    }

    /// Returns the ID of the running promotion that includes `mirror`, if any. All topics of a promotion become
    /// writable atomically.
    pub fn promotion_of(&self, mirror: &Mirror) -> Option<i64> {
        const WHOLE_LINK: i64 = -1;
        match mirror.state {
            LinkState::Promoted | LinkState::FailingOver | LinkState::Aborting | LinkState::FailedOver => None,
            _ if self.state == LinkState::Promoting => Some(WHOLE_LINK),
            state => state.is_promoting().then_some(mirror.promotion),
        }
    }
}

impl Mirror {
    pub const ALL_PARTITIONS: i32 = -1;

    /// Whether the topic has become writable and contains all of the source's records up to the offsets in `ends`.
    pub fn has_switched_cleanly(&self) -> bool {
        let has_aborted = self.ends.iter().any(|end| !end.aborted_producers.is_empty());
        match self.state {
            LinkState::Promoted => true,
            LinkState::FailedOver => !self.may_have_diverged && !has_aborted,
            _ => false,
        }
    }

    pub fn failure(&self, partition: i32) -> Option<CopyFailure> {
        self.failures.get(&Mirror::ALL_PARTITIONS).or(self.failures.get(&partition)).copied()
    }

    pub fn offsets_of(&self, partition: i32) -> MirrorOffsets {
        self.offsets.get(partition as usize).copied().unwrap_or_default()
    }

    /// Whether the source topic with this ID may be the mirrored topic. A zero ID matches any ID,
    /// because Kafka has topic IDs only since 2.8.
    pub fn has_source(&self, topic_id: TopicId) -> bool {
        may_be_same_topic(self.source_topic_id, topic_id)
    }

    /// Whether the link copies this topic setting. Settings that concern this cluster's brokers and disks stay local.
    pub fn follows_setting(key: &str) -> bool {
        TopicConfig::key(key).is_none_or(|key| key.handling.copied != Copied::Never)
    }

    /// The error message for a client that tries to write to this read-only mirror topic.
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

    /// Returns the deleted mirror topics of a link, ordered by name.
    pub fn deleted_mirrors_of(&self, link_id: Uuid) -> impl Iterator<Item = (&Arc<str>, &Arc<DeletedMirror>)> {
        let from = self.deleted_mirrors.range((link_id, Arc::<str>::from(""))..);
        from.take_while(move |((id, _), _)| *id == link_id).map(|((_, topic), mirror)| (topic, mirror))
    }

    /// The topics of a link, including the writable ones, ordered by name.
    pub fn mirrors_of(&self, link_id: Uuid) -> Vec<(&Arc<TopicImage>, &Arc<Mirror>)> {
        let mirrors = self.topic_ids.values().filter_map(|id| Some((id, self.mirrors.get(id)?)));
        let of_link = mirrors.filter(|(_, mirror)| mirror.link_id == link_id);
        of_link.filter_map(|(id, mirror)| Some((self.topic(*id)?, mirror))).collect()
    }
}
