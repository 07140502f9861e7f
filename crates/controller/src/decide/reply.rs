use raftsman_types::ErrorCode;

use super::admin::KafkaResponse;
use super::brokers::producer_ids::ProducerIdBlock;
use super::brokers::registration::Registered;
use super::context::RequestError;
use super::partitions::alter_partition::PartitionIsrResult;

/// The reply to a request. It is sent only after the metadata that it depends on is committed.
#[derive(Debug, Clone, PartialEq)]
pub enum Reply {
    RegisterBroker(Result<Registered, RequestError>),
    /// One result per partition of the request, or an error for the whole request.
    AlterPartition(Result<Vec<PartitionIsrResult>, RequestError>),
    /// One result per change of the request, or an error for the whole request.
    AlterRemoteLogs(Result<Vec<ErrorCode>, RequestError>),
    AllocateProducerIds(Result<ProducerIdBlock, RequestError>),
    /// The Kafka response to a client's request, or an error if the forwarding broker is unregistered or has a stale
    /// broker epoch.
    Forwarded(Result<KafkaResponse, RequestError>),
    /// The reply to `AssignDirectories`, `ReportRemovals` and to the controller's own requests.
    Done(Result<(), RequestError>),
}
