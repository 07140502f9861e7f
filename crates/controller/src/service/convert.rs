//! Converts the brokers' gRPC requests to the types of `decide`. A conversion error names the invalid field.

use std::sync::Arc;

use raftsman_metadata::{Durability, Listener, LogReport, RemoteLogRequest};
use raftsman_rpc::{
    ConvertError, caller_from_pb, controller as pb, features_from_pb, generations_from_pb, id_from_bytes, metadata,
};
use raftsman_types::{
    BrokerEpoch, BrokerId, DirectoryId, IncarnationId, LeaderEpoch, PartitionEpoch, TopicId, TopicIdPartition,
};

use crate::decide::{
    AlterPartition, AlterRemoteLogs, AssignDirectories, BrokerReference, DirectoryAssignment, Forwarded, KafkaRequest,
    PartitionIsr, RegisterBroker, ReportRemovals, Request,
};
use crate::heartbeat::{Delays, Heartbeat};

type Result<T> = std::result::Result<T, ConvertError>;

fn text(value: &str) -> Arc<str> {
    Arc::from(value)
}

fn all<'a, A: 'a, B>(items: &'a [A], convert: impl FnMut(&'a A) -> Result<B>) -> Result<Vec<B>> {
    items.iter().map(convert).collect()
}

pub(super) fn sender(sender: Option<&pb::Sender>) -> Result<&pb::Sender> {
    sender.ok_or(ConvertError::Missing("sender"))
}

pub(super) fn reference(sender: &pb::Sender) -> BrokerReference {
    BrokerReference { broker: BrokerId(sender.broker_id), broker_epoch: BrokerEpoch(sender.broker_epoch) }
}

fn directories(ids: &[bytes::Bytes]) -> Result<Vec<DirectoryId>> {
    all(ids, |id| id_from_bytes("directories", id).map(DirectoryId))
}

fn to_i16(field: &'static str, value: i32) -> Result<i16> {
    i16::try_from(value).map_err(|_| ConvertError::OutOfRange { field, value: value.into() })
}

pub(super) fn register_broker(request: &pb::RegisterBrokerRequest) -> Result<Request> {
    let durability = metadata::Durability::try_from(request.durability)
        .map_err(|_| ConvertError::OutOfRange { field: "durability", value: request.durability.into() })?;
    Ok(Request::RegisterBroker(RegisterBroker {
        broker: reference(sender(request.sender.as_ref())?).broker,
        incarnation: IncarnationId(id_from_bytes("incarnation", &request.incarnation)?),
        listeners: all(&request.listeners, Listener::try_from)?,
        inter_broker_listener: text(&request.inter_broker_listener),
        rack: request.rack.as_deref().map(text),
        directories: directories(&request.directories)?,
        offline_directories: usize::try_from(request.offline_directories).unwrap_or(usize::MAX),
        features: features_from_pb(&request.features)?,
        boot_id: text(&request.boot_id),
        clean_shutdown_epoch: BrokerEpoch(request.clean_shutdown_epoch),
        corrupt: all(&request.corrupt, TopicIdPartition::try_from)?,
        missing: all(&request.missing, TopicIdPartition::try_from)?,
        log_durability: Durability::from(durability),
        is_cordoned: request.is_cordoned,
        generations: generations_from_pb(&request.generations)?,
    }))
}

pub(super) fn heartbeat(message: &pb::BrokerHeartbeat) -> Result<Heartbeat> {
    Ok(Heartbeat {
        sender: reference(sender(message.sender.as_ref())?),
        metadata_version: message.metadata_version,
        wants_fence: message.wants_fence,
        wants_shutdown: message.wants_shutdown,
        offline_directories: directories(&message.offline_directories)?,
        generations: generations_from_pb(&message.generations)?,
        logs: all(&message.logs, LogReport::try_from)?,
        delays: Delays { flush_ms: message.flush_time_ms, scheduling_ms: message.scheduling_delay_ms },
        condition: message.condition.as_ref().map(TryInto::try_into).transpose()?.unwrap_or_default(),
    })
}

pub(super) fn alter_partition(request: &pb::AlterPartitionRequest) -> Result<Request> {
    Ok(Request::AlterPartition(AlterPartition {
        sender: reference(sender(request.sender.as_ref())?),
        partitions: all(&request.partitions, |p| {
            Ok(PartitionIsr {
                at: TopicIdPartition::try_from(p.at.as_ref().ok_or(ConvertError::Missing("partitions.at"))?)?,
                leader_epoch: LeaderEpoch(p.leader_epoch),
                partition_epoch: PartitionEpoch(p.partition_epoch),
                new_isr: p
                    .new_isr
                    .iter()
                    .map(|m| BrokerReference {
                        broker: BrokerId(m.broker_id),
                        broker_epoch: BrokerEpoch(m.broker_epoch),
                    })
                    .collect(),
                recovered: p.recovered,
                log_epoch: p.log_epoch.map(LeaderEpoch),
                intact_replica: p.intact_replica.map(BrokerId),
                is_flush_report: p.is_flush_report,
            })
        })?,
    }))
}

pub(super) fn alter_remote_logs(request: &pb::AlterRemoteLogsRequest) -> Result<Request> {
    Ok(Request::AlterRemoteLogs(AlterRemoteLogs {
        sender: reference(sender(request.sender.as_ref())?),
        requests: all(&request.changes, RemoteLogRequest::try_from)?,
    }))
}

pub(super) fn report_removals(request: &pb::ReportRemovalsRequest) -> Result<Request> {
    Ok(Request::ReportRemovals(ReportRemovals {
        sender: reference(sender(request.sender.as_ref())?),
        lost: all(&request.lost, |lost| {
            let at = TopicIdPartition::try_from(lost.at.as_ref().ok_or(ConvertError::Missing("lost.at"))?)?;
            Ok((at, PartitionEpoch(lost.partition_epoch)))
        })?,
        emptied: all(&request.emptied, |id| id_from_bytes("emptied", id).map(TopicId))?,
    }))
}

pub(super) fn assign_directories(request: &pb::AssignDirectoriesRequest) -> Result<Request> {
    Ok(Request::AssignDirectories(AssignDirectories {
        sender: reference(sender(request.sender.as_ref())?),
        assignments: all(&request.assignments, |assignment| {
            Ok(DirectoryAssignment {
                directory: DirectoryId(id_from_bytes("assignments.directory", &assignment.directory)?),
                partitions: all(&assignment.partitions, TopicIdPartition::try_from)?,
                failed: assignment.failed,
            })
        })?,
    }))
}

pub(super) fn allocate_producer_ids(request: &pb::AllocateProducerIdsRequest) -> Result<Request> {
    Ok(Request::AllocateProducerIds(reference(sender(request.sender.as_ref())?)))
}

/// Decodes the Kafka request that a broker has forwarded. Returns `None` if this controller does not serve that API or
/// version.
pub(super) fn forward(request: &pb::ForwardRequest) -> Result<Option<Request>> {
    let sender = reference(sender(request.sender.as_ref())?);
    let key = to_i16("api_key", request.api_key)?;
    let version = to_i16("api_version", request.api_version)?;
    let decoded = KafkaRequest::decode(key, version, request.body.clone());
    let decoded = decoded.map_err(|error| ConvertError::Malformed { field: "body", reason: error.to_string() })?;
    let caller = caller_from_pb(request)?;
    Ok(decoded
        .map(|request| Request::Forwarded(Box::new(Forwarded { sender, caller, version, request, survey: None }))))
}
