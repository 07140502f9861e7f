//! Converts reports to and from their gRPC messages.

use raftsman_rpc::{ConvertError, id_bytes, id_from_bytes, raft, takeover as pb};
use raftsman_takeover::SharePosition;
use raftsman_takeover::agreement::{Direction, FirstMember, ReplicaEpoch, Report, Stage};
use raftsman_takeover::kraft::Position;
use raftsman_types::{BrokerId, DirectoryId, LeaderEpoch, TopicId, TopicIdPartition};

/// The size limit of the response to a report, which may contain all metadata.
pub(super) const MAX_VERDICT_BYTES: usize = 1 << 30;

pub(super) fn to_message(report: &Report) -> pb::NodeReport {
    let member = report.member.as_ref().map(|member| raft::MemberNode {
        raft_id: member.raft_id,
        node: Some(raft::Node {
            node_id: report.node_id.0,
            directory_id: id_bytes(member.directory_id.0),
            host: member.host.clone(),
            port: member.port.into(),
        }),
    });
    let newer_replicas = report.newer_replicas.iter().map(|ReplicaEpoch { at, epoch }| pb::ReplicaEpoch {
        topic_id: id_bytes(at.topic_id.0),
        partition: at.partition,
        leader_epoch: epoch.0,
    });
    let stage = match report.stage {
        Stage::Ready => pb::Stage::Ready,
        Stage::Claimed => pb::Stage::Claimed,
        Stage::Done => pb::Stage::Done,
    };
    let share_positions = report
        .share_positions
        .iter()
        .map(|position| pb::SharePosition { group: position.group.clone(), topic_id: id_bytes(position.topic_id.0) });
    pb::NodeReport {
        node_id: report.node_id.0,
        cluster_id: report.cluster_id.clone(),
        is_back: report.direction == Direction::ToKafka,
        stage: stage.into(),
        has_raftsman_log: report.has_raftsman_log,
        epoch: report.position.epoch,
        end_offset: report.position.end_offset,
        without: report.without.iter().map(|id| id.0).collect(),
        member,
        has_authorizer: report.has_authorizer,
        retention_settings: report.retention_settings.clone().into_iter().collect(),
        newer_replicas: newer_replicas.collect(),
        deletion_suspension: report.deletion_suspension.clone().unwrap_or_default(),
        applied_metadata: report.applied_metadata.iter().copied().map(Into::into).collect(),
        share_positions: share_positions.collect(),
    }
}

pub(super) fn from_message(message: pb::NodeReport) -> Result<Report, ConvertError> {
    let newer_replicas = message.newer_replicas.iter().map(|replica| {
        let topic_id = TopicId(id_from_bytes("topic_id", &replica.topic_id)?);
        Ok(ReplicaEpoch {
            at: TopicIdPartition { topic_id, partition: replica.partition },
            epoch: LeaderEpoch(replica.leader_epoch),
        })
    });
    let share_positions = message.share_positions.into_iter().map(|pb::SharePosition { group, topic_id }| {
        Ok(SharePosition { group, topic_id: TopicId(id_from_bytes("topic_id", &topic_id)?) })
    });
    let stage = match pb::Stage::try_from(message.stage) {
        Ok(pb::Stage::Ready) => Stage::Ready,
        Ok(pb::Stage::Claimed) => Stage::Claimed,
        Ok(pb::Stage::Done) => Stage::Done,
        Err(_) => return Err(ConvertError::OutOfRange { field: "stage", value: message.stage.into() }),
    };
    Ok(Report {
        node_id: BrokerId(message.node_id),
        cluster_id: message.cluster_id,
        direction: if message.is_back { Direction::ToKafka } else { Direction::FromKafka },
        stage,
        has_raftsman_log: message.has_raftsman_log,
        position: Position { epoch: message.epoch, end_offset: message.end_offset },
        without: message.without.into_iter().map(BrokerId).collect(),
        member: message.member.map(member).transpose()?,
        has_authorizer: message.has_authorizer,
        retention_settings: message.retention_settings.into_iter().collect(),
        newer_replicas: newer_replicas.collect::<Result<_, ConvertError>>()?,
        deletion_suspension: Some(message.deletion_suspension).filter(|reason| !reason.is_empty()),
        applied_metadata: message.applied_metadata.into_iter().map(Into::into).collect(),
        share_positions: share_positions.collect::<Result<_, ConvertError>>()?,
    })
}

fn member(message: raft::MemberNode) -> Result<FirstMember, ConvertError> {
    let node = message.node.ok_or(ConvertError::Missing("node"))?;
    Ok(FirstMember {
        raft_id: message.raft_id,
        directory_id: DirectoryId(id_from_bytes("directory_id", &node.directory_id)?),
        port: node.port.try_into().map_err(|_| ConvertError::OutOfRange { field: "port", value: node.port.into() })?,
        host: node.host,
    })
}
