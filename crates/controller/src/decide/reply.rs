use raftsman_types::ErrorCode;

use super::admin::KafkaResponse;
use super::brokers::producer_ids::ProducerIdBlock;
use super::brokers::registration::Registered;
use super::context::RequestError;
use super::partitions::alter_partition::PartitionIsrResult;

/// The reply to a request. It is sent once the state that it is based on is committed.
#[derive(Debug, Clone, PartialEq)]
pub enum Reply {
    RegisterBroker(Result<Registered, RequestError>),
    /// One result per partition of the request, or an error for the whole request.
    AlterPartition(Result<Vec<PartitionIsrResult>, RequestError>),
    /// One result per change of the request, or an error for the whole request.
    AlterRemoteLogs(Result<Vec<ErrorCode>, RequestError>),
    AllocateProducerIds(Result<ProducerIdBlock, RequestError>),
    /// Kafka's response, or an error if the broker that forwarded the request is unregistered or has a stale epoch.
    Forwarded(Result<KafkaResponse, RequestError>),
    /// The reply to `AssignDirectories`, `ReportRemovals` and to the controller's own requests.
    Done(Result<(), RequestError>),
}
