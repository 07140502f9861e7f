//! Serves the gRPC method `Administer`, which brokers of earlier releases use instead of `Forward`. The request is
//! converted to a Kafka request, and the Kafka response to an `AdministerReply`. The sending broker has already
//! authorized the client.

use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_configs::{self as replacing, AlterConfigsRequest};
use raftsman_protocol::messages::create_partitions::{
    CreatePartitionsAssignment, CreatePartitionsRequest, CreatePartitionsTopic,
};
use raftsman_protocol::messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use raftsman_protocol::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use raftsman_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use raftsman_rpc::controller::administer_request::Operation;
use raftsman_rpc::{ConvertError, UNNAMED_CALLER, controller as pb, id_bytes, id_from_bytes};
use raftsman_types::{ErrorCode, Uuid};
use tonic::Status;

use super::convert::{reference, sender};
use super::reply::mismatched;
use crate::decide::{Forwarded, KafkaRequest, KafkaResponse, Reply, Request, RequestError};

type Result<T> = std::result::Result<T, ConvertError>;

fn text(value: &str) -> Str {
    Str::copy_from(value)
}

pub(super) fn administer(request: &pb::AdministerRequest) -> Result<Request> {
    let sender = reference(sender(request.sender.as_ref())?);
    // Each operation becomes a Kafka request, in a version that can carry all of the operation's fields. CreateTopics
    // uses version 4, whose response contains no topic configs.
    let (version, request) = match request.operation.as_ref().ok_or(ConvertError::Missing("operation"))? {
        Operation::CreateTopics(r) => (4, KafkaRequest::CreateTopics(create_topics(r))),
        Operation::DeleteTopics(r) => (6, KafkaRequest::DeleteTopics(delete_topics(r)?)),
        Operation::CreatePartitions(r) => (3, KafkaRequest::CreatePartitions(create_partitions(r))),
        Operation::AlterConfigs(r) if r.incremental => {
            (1, KafkaRequest::IncrementalAlterConfigs(incremental_alter_configs(r)?))
        }
        Operation::AlterConfigs(r) => (2, KafkaRequest::AlterConfigs(alter_configs(r)?)),
    };
    Ok(Request::Forwarded(Box::new(Forwarded { sender, caller: UNNAMED_CALLER, version, request, survey: None })))
}

fn create_topics(request: &pb::CreateTopics) -> CreateTopicsRequest {
    let topics = request.topics.iter().map(|topic| CreatableTopic {
        name: text(&topic.name),
        num_partitions: topic.partition_count,
        replication_factor: i16::try_from(topic.replication_factor).unwrap_or(i16::MAX),
        assignments: topic
            .assignments
            .iter()
            .map(|a| CreatableReplicaAssignment { partition_index: a.partition, broker_ids: a.broker_ids.clone() })
            .collect(),
        configs: topic
            .configs
            .iter()
            .map(|c| CreatableTopicConfig { name: text(&c.key), value: c.value.as_deref().map(text) })
            .collect(),
    });
    CreateTopicsRequest { topics: topics.collect(), validate_only: request.validate_only, ..Default::default() }
}

fn delete_topics(request: &pb::DeleteTopics) -> Result<DeleteTopicsRequest> {
    let state = |topic: &pb::TopicReference| {
        Ok(if topic.topic_id.is_empty() {
            DeleteTopicState { name: Some(text(&topic.name)), topic_id: Uuid::default() }
        } else {
            DeleteTopicState { name: None, topic_id: id_from_bytes("topics.topic_id", &topic.topic_id)? }
        })
    };
    Ok(DeleteTopicsRequest { topics: request.topics.iter().map(state).collect::<Result<_>>()?, ..Default::default() })
}

fn create_partitions(request: &pb::CreatePartitions) -> CreatePartitionsRequest {
    let assignments = |topic: &pb::MorePartitions| {
        let given = topic.assignments.iter();
        given.map(|a| CreatePartitionsAssignment { broker_ids: a.broker_ids.clone() }).collect::<Vec<_>>()
    };
    let topics = request.topics.iter().map(|topic| CreatePartitionsTopic {
        name: text(&topic.name),
        count: topic.partition_count,
        assignments: Some(assignments(topic)).filter(|given| !given.is_empty()),
    });
    CreatePartitionsRequest { topics: topics.collect(), validate_only: request.validate_only, ..Default::default() }
}

fn resource_type(resource: &pb::ResourceConfigs) -> Result<i8> {
    let value = resource.resource_type;
    i8::try_from(value).map_err(|_| ConvertError::OutOfRange { field: "resource_type", value: value.into() })
}

fn alter_configs(request: &pb::AlterConfigs) -> Result<AlterConfigsRequest> {
    let resource = |resource: &pb::ResourceConfigs| {
        let configs = resource.operations.iter();
        Ok(replacing::AlterConfigsResource {
            resource_type: resource_type(resource)?,
            resource_name: text(&resource.resource_name),
            configs: configs
                .map(|c| replacing::AlterableConfig { name: text(&c.key), value: c.value.as_deref().map(text) })
                .collect(),
        })
    };
    let resources = request.resources.iter().map(resource).collect::<Result<_>>()?;
    Ok(AlterConfigsRequest { resources, validate_only: request.validate_only })
}

fn incremental_alter_configs(request: &pb::AlterConfigs) -> Result<IncrementalAlterConfigsRequest> {
    let config = |change: &pb::ConfigOperation| {
        let wrong = || ConvertError::OutOfRange { field: "operation", value: change.operation.into() };
        Ok(AlterableConfig {
            name: text(&change.key),
            config_operation: i8::try_from(change.operation).map_err(|_| wrong())?,
            value: change.value.as_deref().map(text),
        })
    };
    let resource = |resource: &pb::ResourceConfigs| {
        Ok(AlterConfigsResource {
            resource_type: resource_type(resource)?,
            resource_name: text(&resource.resource_name),
            configs: resource.operations.iter().map(config).collect::<Result<_>>()?,
        })
    };
    let resources = request.resources.iter().map(resource).collect::<Result<_>>()?;
    Ok(IncrementalAlterConfigsRequest { resources, validate_only: request.validate_only })
}

/// Returns the names of the topics or config resources in the request. If the whole request fails, the response repeats
/// the error for each of these names.
pub(super) fn item_names(request: &pb::AdministerRequest) -> Vec<String> {
    match &request.operation {
        None => Vec::new(),
        Some(Operation::CreateTopics(r)) => r.topics.iter().map(|t| t.name.clone()).collect(),
        Some(Operation::DeleteTopics(r)) => r.topics.iter().map(|t| t.name.clone()).collect(),
        Some(Operation::CreatePartitions(r)) => r.topics.iter().map(|t| t.name.clone()).collect(),
        Some(Operation::AlterConfigs(r)) => r.resources.iter().map(|t| t.resource_name.clone()).collect(),
    }
}

fn result(code: i16, message: Option<&Str>, name: &str) -> pb::OperationResult {
    pb::OperationResult {
        error_code: code.into(),
        error_message: message.map(|message| message.to_string()).unwrap_or_default(),
        name: name.to_owned(),
        topic_id: id_bytes(Uuid::default()),
        partition_count: -1,
        replication_factor: -1,
    }
}

/// Builds the `Administer` response, with one result per item. A request-level error is repeated for every item.
pub(super) fn administer_reply(
    reply: Reply,
    version: u64,
    names: Vec<String>,
) -> std::result::Result<pb::AdministerReply, Status> {
    let response = match reply {
        Reply::Forwarded(Ok(response)) => response,
        Reply::Forwarded(Err(RequestError { code, message })) => {
            let message = Str::from(message);
            let results = names.iter().map(|name| result(code.code(), Some(&message), name));
            return Ok(pb::AdministerReply { results: results.collect(), version });
        }
        other => return Err(mismatched(&other)),
    };
    let results = match &response {
        KafkaResponse::CreateTopics(response) => response
            .topics
            .iter()
            .map(|t| pb::OperationResult {
                topic_id: id_bytes(t.topic_id),
                partition_count: t.num_partitions,
                replication_factor: t.replication_factor.into(),
                ..result(t.error_code, t.error_message.as_ref(), &t.name)
            })
            .collect(),
        KafkaResponse::DeleteTopics(response) => response
            .responses
            .iter()
            .map(|t| pb::OperationResult {
                topic_id: id_bytes(t.topic_id),
                ..result(t.error_code, t.error_message.as_ref(), t.name.as_deref().unwrap_or_default())
            })
            .collect(),
        KafkaResponse::CreatePartitions(response) => {
            response.results.iter().map(|t| result(t.error_code, t.error_message.as_ref(), &t.name)).collect()
        }
        KafkaResponse::AlterConfigs(response) => {
            let responses = response.responses.iter();
            responses.map(|r| result(r.error_code, r.error_message.as_ref(), &r.resource_name)).collect()
        }
        KafkaResponse::IncrementalAlterConfigs(response) => {
            let responses = response.responses.iter();
            responses.map(|r| result(r.error_code, r.error_message.as_ref(), &r.resource_name)).collect()
        }
        // Other response types are unexpected, because no `Administer` operation produces them.
        _ => names.iter().map(|name| result(ErrorCode::UnknownServerError.code(), None, name)).collect(),
    };
    Ok(pb::AdministerReply { results, version })
}
