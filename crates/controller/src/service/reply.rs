//! Converts replies of the controller to gRPC.
//!
//! Every reply from `decide`, even an error, becomes a gRPC message with a Kafka error code. A request that gets no
//! reply from `decide` fails with a gRPC status. `UNAVAILABLE` (ask the active controller, whose address may be in the
//! status' metadata), `RESOURCE_EXHAUSTED`, `INVALID_ARGUMENT` and `FAILED_PRECONDITION` mean that nothing was done.
//! `ABORTED` and `DEADLINE_EXCEEDED` mean that it may have been done.

use raftsman_metadata::BudgetForecast;
use raftsman_rpc::{ACTIVE_CONTROLLER_KEY, ConvertError, controller as pb, partition_to_pb};
use raftsman_types::ErrorCode;
use tonic::Status;

use crate::actor::NotDecided;
use crate::decide::{PartitionIsrResult, Reply, RequestError};
use crate::heartbeat::HeartbeatReply;

pub(super) fn malformed(error: &ConvertError) -> Status {
    Status::invalid_argument(error.to_string())
}

/// Builds the gRPC status with which an inactive controller rejects a request. The status contains the active
/// controller's address, if known.
pub(super) fn not_active(active: Option<&str>) -> Status {
    let mut status = Status::unavailable("this controller is not active");
    if let Some(value) = active.and_then(|address| address.parse().ok()) {
        status.metadata_mut().insert(ACTIVE_CONTROLLER_KEY, value);
    }
    status
}

/// The gRPC status for a request that has no result: the controller is inactive or overloaded, or the outcome is
/// unknown.
pub(super) fn not_decided(reason: NotDecided, active: Option<&str>) -> Status {
    match reason {
        NotDecided::NotActive => not_active(active),
        NotDecided::Overloaded => Status::resource_exhausted(reason.to_string()),
        NotDecided::Unknown => Status::aborted(reason.to_string()),
    }
}

/// Builds the gRPC status for a reply whose type does not match the request. Such a reply is a bug, so it is reported
/// as `INTERNAL` and not as a Kafka error code.
pub(super) fn mismatched(reply: &Reply) -> Status {
    tracing::error!(?reply, "the controller returned the response to a different request");
    Status::internal("the controller responded to a different request")
}

fn code(code: ErrorCode) -> i32 {
    code.code().into()
}

pub(super) fn register_broker(reply: Reply) -> Result<pb::RegisterBrokerReply, Status> {
    match reply {
        Reply::RegisterBroker(Ok(registered)) => Ok(pb::RegisterBrokerReply {
            error_code: 0,
            error_message: String::new(),
            broker_epoch: registered.broker_epoch.0,
            cluster_id: registered.cluster_id.to_string(),
        }),
        Reply::RegisterBroker(Err(RequestError { code: error, message })) => Ok(pb::RegisterBrokerReply {
            error_code: code(error),
            error_message: message,
            broker_epoch: -1,
            cluster_id: String::new(),
        }),
        other => Err(mismatched(&other)),
    }
}

pub(super) fn heartbeat(reply: HeartbeatReply, forecasts: &[BudgetForecast]) -> pb::BrokerHeartbeatReply {
    pb::BrokerHeartbeatReply {
        error_code: code(reply.error),
        fenced: reply.fenced,
        may_shut_down: reply.may_shut_down,
        metadata_version: reply.metadata_version,
        unclean_leader_election: Some(reply.unclean_leader_election),
        accepts_peer_exceptions: true,
        forecasts: forecasts.iter().map(Into::into).collect(),
    }
}

fn partition_result(result: &PartitionIsrResult) -> pb::PartitionIsrResult {
    pb::PartitionIsrResult {
        at: Some(result.at.into()),
        error_code: code(result.error),
        state: result.state.as_deref().map(partition_to_pb),
    }
}

pub(super) fn alter_partition(reply: Reply) -> Result<pb::AlterPartitionReply, Status> {
    match reply {
        Reply::AlterPartition(Ok(results)) => {
            Ok(pb::AlterPartitionReply { error_code: 0, results: results.iter().map(partition_result).collect() })
        }
        Reply::AlterPartition(Err(error)) => {
            Ok(pb::AlterPartitionReply { error_code: code(error.code), results: Vec::new() })
        }
        other => Err(mismatched(&other)),
    }
}

pub(super) fn alter_remote_logs(reply: Reply) -> Result<pb::AlterRemoteLogsReply, Status> {
    match reply {
        Reply::AlterRemoteLogs(Ok(results)) => {
            Ok(pb::AlterRemoteLogsReply { error_code: 0, results: results.into_iter().map(code).collect() })
        }
        Reply::AlterRemoteLogs(Err(error)) => {
            Ok(pb::AlterRemoteLogsReply { error_code: code(error.code), results: Vec::new() })
        }
        other => Err(mismatched(&other)),
    }
}

/// Converts a reply that consists only of an error code.
pub(super) fn error_code(reply: Reply) -> Result<i32, Status> {
    match reply {
        Reply::Done(Ok(())) => Ok(0),
        Reply::Done(Err(error)) => Ok(code(error.code)),
        other => Err(mismatched(&other)),
    }
}

pub(super) fn allocate_producer_ids(reply: Reply) -> Result<pb::AllocateProducerIdsReply, Status> {
    match reply {
        Reply::AllocateProducerIds(Ok(block)) => Ok(pb::AllocateProducerIdsReply {
            error_code: 0,
            first_producer_id: block.first_producer_id,
            count: block.count,
        }),
        Reply::AllocateProducerIds(Err(error)) => {
            Ok(pb::AllocateProducerIdsReply { error_code: code(error.code), first_producer_id: -1, count: 0 })
        }
        other => Err(mismatched(&other)),
    }
}

/// Builds the reply to a forwarded request that failed as a whole.
pub(super) fn not_forwarded(error: RequestError) -> pb::ForwardReply {
    pb::ForwardReply { error_code: code(error.code), error_message: error.message, ..Default::default() }
}

/// Builds the reply to a forwarded request, with the Kafka response encoded in the request's API version.
pub(super) fn forwarded(reply: Reply, api_version: i32, version: u64) -> Result<pb::ForwardReply, Status> {
    match reply {
        Reply::Forwarded(Ok(response)) => {
            let encoded = i16::try_from(api_version).map(|api_version| response.encode(api_version));
            let Ok(Ok(body)) = encoded else {
                tracing::error!(?response, api_version, "a response does not fit into the version of its request");
                return Err(Status::internal("the response cannot be written"));
            };
            Ok(pb::ForwardReply { body, version, ..Default::default() })
        }
        Reply::Forwarded(Err(error)) => Ok(not_forwarded(error)),
        other => Err(mismatched(&other)),
    }
}
