//! Converts requests to the `Administer` format of older controllers, which may be active during a rolling upgrade.

use raftsman_protocol::messages::alter_configs::AlterConfigsRequest;
use raftsman_protocol::messages::create_partitions::CreatePartitionsRequest;
use raftsman_protocol::messages::create_topics::CreateTopicsRequest;
use raftsman_protocol::messages::delete_topics::{DeleteTopicState, DeleteTopicsRequest};
use raftsman_protocol::messages::incremental_alter_configs::IncrementalAlterConfigsRequest;
use raftsman_rpc::controller::{self as pb, administer_request::Operation};

/// The first version of DeleteTopics that can identify topics by id.
const TOPIC_IDS_FROM: i16 = 6;
const SET: i32 = 0;

pub(super) fn create_topics(request: &CreateTopicsRequest) -> Operation {
    let topics = request.topics.iter().map(|topic| pb::NewTopic {
        name: topic.name.to_string(),
        partition_count: topic.num_partitions,
        replication_factor: topic.replication_factor.into(),
        assignments: topic
            .assignments
            .iter()
            .map(|a| pb::ReplicaAssignment { partition: a.partition_index, broker_ids: a.broker_ids.clone() })
            .collect(),
        configs: topic
            .configs
            .iter()
            .map(|c| pb::ConfigEntry { key: c.name.to_string(), value: c.value.as_ref().map(ToString::to_string) })
            .collect(),
    });
    Operation::CreateTopics(pb::CreateTopics { topics: topics.collect(), validate_only: request.validate_only })
}

/// Returns the topics to delete, from whichever field this version of the request uses.
pub(super) fn topics_to_delete(request: &DeleteTopicsRequest, version: i16) -> Vec<DeleteTopicState> {
    if version >= TOPIC_IDS_FROM {
        return request.topics.clone();
    }
    let names = request.topic_names.iter();
    names.map(|name| DeleteTopicState { name: Some(name.clone()), ..Default::default() }).collect()
}

pub(super) fn delete_topics(request: &DeleteTopicsRequest, version: i16) -> Operation {
    let topics = topics_to_delete(request, version).into_iter().map(|topic| pb::TopicReference {
        name: topic.name.as_deref().unwrap_or_default().to_owned(),
        topic_id: if topic.topic_id.is_zero() { Default::default() } else { raftsman_rpc::id_bytes(topic.topic_id) },
    });
    Operation::DeleteTopics(pb::DeleteTopics { topics: topics.collect() })
}

pub(super) fn create_partitions(request: &CreatePartitionsRequest) -> Operation {
    let topics = request.topics.iter().map(|topic| pb::MorePartitions {
        name: topic.name.to_string(),
        partition_count: topic.count,
        // The assignments are numbered from 0 rather than by partition index, because controllers use only their order.
        assignments: (0..)
            .zip(topic.assignments.iter().flatten())
            .map(|(partition, given)| pb::ReplicaAssignment { partition, broker_ids: given.broker_ids.clone() })
            .collect(),
    });
    Operation::CreatePartitions(pb::CreatePartitions { topics: topics.collect(), validate_only: request.validate_only })
}

pub(super) fn alter_configs(request: &AlterConfigsRequest) -> Operation {
    let resources = request.resources.iter().map(|resource| pb::ResourceConfigs {
        resource_type: resource.resource_type.into(),
        resource_name: resource.resource_name.to_string(),
        operations: resource
            .configs
            .iter()
            .map(|config| pb::ConfigOperation {
                key: config.name.to_string(),
                value: config.value.as_ref().map(ToString::to_string),
                operation: SET,
            })
            .collect(),
    });
    let resources = resources.collect();
    let validate_only = request.validate_only;
    Operation::AlterConfigs(pb::AlterConfigs { resources, validate_only, incremental: false })
}

pub(super) fn incremental_alter_configs(request: &IncrementalAlterConfigsRequest) -> Operation {
    let resources = request.resources.iter().map(|resource| pb::ResourceConfigs {
        resource_type: resource.resource_type.into(),
        resource_name: resource.resource_name.to_string(),
        operations: resource
            .configs
            .iter()
            .map(|config| pb::ConfigOperation {
                key: config.name.to_string(),
                value: config.value.as_ref().map(ToString::to_string),
                operation: config.config_operation.into(),
            })
            .collect(),
    });
    let resources = resources.collect();
    let validate_only = request.validate_only;
    Operation::AlterConfigs(pb::AlterConfigs { resources, validate_only, incremental: true })
}
