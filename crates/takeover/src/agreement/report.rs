use std::collections::BTreeSet;

use raftsman_metadata::{Ancestry, MetadataImage, MetadataPosition, RetentionConflict, StaticSettings};
use raftsman_types::{BrokerId, DirectoryId, LeaderEpoch, TopicIdPartition, listed};

use crate::SharePosition;
use crate::findings::MAX_NAMED;
use crate::kept_records::unexported_jobs;
use crate::kraft::{KafkaMetadata, Position};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    FromKafka,
    ToKafka,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// The node has locked its directories and changed nothing.
    Ready,
    /// The node has marked its directories, so that the previous software fails to start on them.
    Claimed,
    /// In a rollback, the node has converted its directories for Kafka.
    Done,
}

/// A voter of the cluster that is about to be formed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FirstMember {
    pub raft_id: u64,
    pub directory_id: DirectoryId,
    pub host: String,
    pub port: u16,
}

/// The last leader epoch in a replica's directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicaEpoch {
    pub at: TopicIdPartition,
    pub epoch: LeaderEpoch,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    pub node_id: BrokerId,
    pub cluster_id: String,
    pub direction: Direction,
    pub stage: Stage,
    /// Whether `position` refers to Raftsman's metadata log rather than Kafka's.
    pub has_raftsman_log: bool,
    pub position: Position,
    /// `takeover.without`.
    pub without: BTreeSet<BrokerId>,
    /// Set by a controller that has claimed its directories from Kafka.
    pub member: Option<FirstMember>,
    pub has_authorizer: bool,
    /// The settings in a broker's properties file that provide the default for `retention.ms`.
    pub retention_settings: StaticSettings,
    /// Replicas that are ahead of the node's own copy of Kafka's metadata.
    pub newer_replicas: Vec<ReplicaEpoch>,
    /// In a rollback, why deletion is suspended according to a broker's log directories.
    pub deletion_suspension: Option<String>,
    /// In a rollback, the metadata that a broker had last applied, according to each of its log directories.
    pub applied_metadata: Vec<MetadataPosition>,
    /// In a rollback, the topics that share groups read, according to a broker's log directories.
    pub share_positions: BTreeSet<SharePosition>,
}

impl Report {
    /// Returns an obstacle if some of the node's replicas are newer than the metadata in `kafka`.
    pub fn replicas_ahead_of(&self, kafka: &KafkaMetadata) -> Option<String> {
        let ahead = self.newer_replicas.iter().filter(|replica| !kafka.has_reached(replica.at, replica.epoch));
        let named = ahead.map(|ReplicaEpoch { at, epoch }| match kafka.topics.get(&at.topic_id) {
            Some(topic) => format!("{}-{} in leader epoch {epoch}", topic.name, at.partition),
            None => format!(
                "partition {} of an unknown topic (topic_id: {} in partition.metadata)",
                at.partition, at.topic_id
            ),
        });
        Some(listed(named, MAX_NAMED)).filter(|named| !named.is_empty()).map(|named| {
            format!(
                "node {} has replicas that are newer than Kafka's metadata: {named}; restore the controllers' newest \
                 metadata, or move directories of deleted topics away",
                self.node_id
            )
        })
    }

    /// Returns an obstacle if Kafka would delete records that this broker keeps.
    pub(super) fn endangered_records(&self, image: &MetadataImage) -> Option<String> {
        let suspension = self.deletion_suspension.as_ref().map(|reason| {
            format!(
                "deletion is suspended on broker {} ({reason}), and Kafka would delete the records that this keeps: \
                 start Raftsman, remove the cause that `raftsman health` names, and run `raftsman resume-deletion`",
                self.node_id
            )
        });
        suspension
            .or_else(|| self.lost_metadata(image))
            .or_else(|| self.shortened_retention(image))
            .or_else(|| unexported_jobs(image, self.node_id, &self.retention_settings, &self.share_positions))
    }

    fn lost_metadata(&self, image: &MetadataImage) -> Option<String> {
        let lost = self.applied_metadata.iter().find(|applied| image.ancestry_of(**applied) != Ancestry::Contained)?;
        Some(format!(
            "broker {} has applied metadata version {}, which the controllers have lost, so Kafka could delete its \
             records: restore the controllers' newest metadata, or start Raftsman and follow `raftsman health`",
            self.node_id, lost.version
        ))
    }

    /// A rollback converts a dynamic retention setting to milliseconds, and the converted setting then overrides every
    /// less specific value.
    fn shortened_retention(&self, image: &MetadataImage) -> Option<String> {
        let conflict = image.retention_conflict(Some(self.node_id), &self.retention_settings);
        conflict.filter(RetentionConflict::finer_applies).map(|conflict| {
            format!(
                "Kafka would shorten the retention on broker {}, so start Raftsman and correct this with \
                 kafka-configs: {conflict}",
                self.node_id
            )
        })
    }

    /// The report of a node that has no metadata.
    pub fn new(node_id: BrokerId, cluster_id: &str, direction: Direction) -> Report {
        Report {
            node_id,
            cluster_id: cluster_id.to_owned(),
            direction,
            stage: Stage::Ready,
            has_raftsman_log: false,
            position: Position::default(),
            without: BTreeSet::new(),
            member: None,
            has_authorizer: false,
            retention_settings: StaticSettings::new(),
            newer_replicas: Vec::new(),
            deletion_suspension: None,
            applied_metadata: Vec::new(),
            share_positions: BTreeSet::new(),
        }
    }
}
