//! The APIs that are forwarded to the active controller: their entries in the API table, and the error response that
//! each API returns if the controller does not respond.

use raftsman_metadata::features;
use raftsman_protocol::Str;
use raftsman_protocol::messages::add_raft_voter::{AddRaftVoterRequest, AddRaftVoterResponse};
use raftsman_protocol::messages::alter_client_quotas::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, EntityResult, EntryResult,
};
use raftsman_protocol::messages::alter_configs::{self as replacing, AlterConfigsRequest, AlterConfigsResponse};
use raftsman_protocol::messages::alter_maintenance::{AlterMaintenanceRequest, AlterMaintenanceResponse};
use raftsman_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, ReassignablePartition,
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use raftsman_protocol::messages::create_acls::{AclCreationResult, CreateAclsRequest, CreateAclsResponse};
use raftsman_protocol::messages::create_partitions::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreatePartitionsTopicResult,
};
use raftsman_protocol::messages::create_topics::{CreatableTopicResult, CreateTopicsRequest, CreateTopicsResponse};
use raftsman_protocol::messages::delete_acls::{DeleteAclsFilterResult, DeleteAclsRequest, DeleteAclsResponse};
use raftsman_protocol::messages::delete_topics::{
    DeletableTopicResult, DeleteTopicState, DeleteTopicsRequest, DeleteTopicsResponse,
};
use raftsman_protocol::messages::elect_leaders::{
    ElectLeadersRequest, ElectLeadersResponse, PartitionResult, ReplicaElectionResult,
};
use raftsman_protocol::messages::incremental_alter_configs::{
    AlterConfigsResourceResponse, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
};
use raftsman_protocol::messages::remove_raft_voter::{RemoveRaftVoterRequest, RemoveRaftVoterResponse};
use raftsman_protocol::messages::unregister_broker::{UnregisterBrokerRequest, UnregisterBrokerResponse};
use raftsman_protocol::messages::unregister_controller::{UnregisterControllerRequest, UnregisterControllerResponse};
use raftsman_protocol::messages::update_features::{
    UpdatableFeatureResult, UpdateFeaturesRequest, UpdateFeaturesResponse,
};
use raftsman_settings::node::PARTITIONS_MAX_BYTES;
use raftsman_types::ErrorCode;

use super::cordons::{self, NewValue};
use super::forward::{Forwarded, Outcome};
use super::schemas_topic;
use super::stores::{self, Changes};
use crate::api::{Context, Node};

/// Builds a listener's API table from the given entries and the entries that brokers and controllers share.
/// CreateTopics and DeleteTopics are not shared, because controllers do not serve the oldest versions of these APIs.
macro_rules! with_forwarded {
    ($($own:expr,)*) => {
        &[
            $($own,)*
            api!(forwarded ApiKey::AddRaftVoter, 0..=1, add_raft_voter::AddRaftVoterRequest),
            api!(forwarded ApiKey::AlterClientQuotas, 0..=1, alter_client_quotas::AlterClientQuotasRequest),
            api!(forwarded ApiKey::AlterConfigs, 0..=2, alter_configs::AlterConfigsRequest),
            api!(forwarded ApiKey::AlterPartitionReassignments, 0..=1,
                alter_partition_reassignments::AlterPartitionReassignmentsRequest),
            api!(forwarded ApiKey::CreateAcls, 0..=3, create_acls::CreateAclsRequest),
            api!(forwarded ApiKey::CreatePartitions, 0..=3, create_partitions::CreatePartitionsRequest),
            api!(forwarded ApiKey::DeleteAcls, 0..=3, delete_acls::DeleteAclsRequest),
            api!(forwarded ApiKey::AlterUserScramCredentials, 0..=0,
                alter_user_scram_credentials::AlterUserScramCredentialsRequest),
            api!(reading ApiKey::DescribeUserScramCredentials, 0..=0, security::describe_user_scram_credentials::handle,
                needs Describe Cluster),
            api!(ApiKey::CreateDelegationToken, 0..=3, security::delegation_tokens::create, open),
            api!(ApiKey::RenewDelegationToken, 0..=2, security::delegation_tokens::renew, open),
            api!(ApiKey::ExpireDelegationToken, 0..=2, security::delegation_tokens::expire, open),
            api!(reading ApiKey::DescribeDelegationToken, 0..=3, security::delegation_tokens::describe,
                asks [Describe DelegationToken, DescribeTokens User]),
            api!(forwarded ApiKey::ElectLeaders, 0..=2, elect_leaders::ElectLeadersRequest),
            api!(forwarded ApiKey::RemoveRaftVoter, 0..=0, remove_raft_voter::RemoveRaftVoterRequest),
            api!(forwarded ApiKey::UnregisterBroker, 0..=0, unregister_broker::UnregisterBrokerRequest),
            api!(forwarded ApiKey::UnregisterController, 0..=0, unregister_controller::UnregisterControllerRequest),
            api!(forwarded ApiKey::UpdateFeatures, 0..=2, update_features::UpdateFeaturesRequest),
        ]
    };
}

pub(in crate::api) use with_forwarded;

/// The first DeleteTopics version that supports TOPIC_DELETION_DISABLED.
const DELETION_DISABLED_FROM: i16 = 3;
/// The timeout for forwarded requests that have no timeout field.
pub(in crate::api) const TIMEOUT_MS: i32 = 30_000;

/// Returns the topics to delete, from whichever field this version of the request uses.
fn topics_to_delete(request: &DeleteTopicsRequest) -> Vec<DeleteTopicState> {
    let named =
        request.topic_names.iter().map(|name| DeleteTopicState { name: Some(name.clone()), ..Default::default() });
    request.topics.iter().cloned().chain(named).collect()
}

/// The topic policies use the same error code, so only the message identifies the budget.
fn is_over_budget(code: i16, message: Option<&Str>) -> bool {
    code == ErrorCode::PolicyViolation.code() && message.is_some_and(|text| text.contains(PARTITIONS_MAX_BYTES.name()))
}

impl Forwarded for CreateTopicsRequest {
    fn exceeded_budget(&self, response: &CreateTopicsResponse) -> bool {
        !self.validate_only && response.topics.iter().any(|it| is_over_budget(it.error_code, it.error_message.as_ref()))
    }

    fn created_partitions(&self, response: &CreateTopicsResponse) -> usize {
        let topics = self.topics.iter().zip(&response.topics);
        let created = topics.filter(|(_, result)| result.error_code == 0 && !self.validate_only);
        created
            .map(|(topic, result)| {
                topic.assignments.len().max(topic.num_partitions.max(result.num_partitions).max(1) as usize)
            })
            .sum()
    }

    fn timeout_ms(&self) -> i32 {
        self.timeout_ms
    }

    fn rejected(&self, _version: i16, why: &Outcome) -> CreateTopicsResponse {
        let topics = self.topics.iter().map(|topic| {
            let (error_code, error_message) = why.fields();
            let name = topic.name.clone();
            CreatableTopicResult { name, error_code, error_message, configs: None, ..Default::default() }
        });
        CreateTopicsResponse { topics: topics.collect(), ..Default::default() }
    }
}

impl Forwarded for DeleteTopicsRequest {
    fn timeout_ms(&self) -> i32 {
        self.timeout_ms
    }

    fn rejected(&self, _version: i16, why: &Outcome) -> DeleteTopicsResponse {
        let responses = topics_to_delete(self).into_iter().map(|topic| {
            let (error_code, error_message) = why.fields();
            DeletableTopicResult { name: topic.name, topic_id: topic.topic_id, error_code, error_message }
        });
        DeleteTopicsResponse { responses: responses.collect(), ..Default::default() }
    }

    /// Rejects the request if this node has `delete.topic.enable=false`, or if it would delete the schema registry's
    /// topic. The controller also checks its own `delete.topic.enable`.
    fn forbidden(&self, ctx: &Context<impl Node>, version: i16) -> Option<Outcome> {
        let is_known = version >= DELETION_DISABLED_FROM;
        let code = if is_known { ErrorCode::TopicDeletionDisabled } else { ErrorCode::InvalidRequest };
        (!ctx.state.config().delete_topic)
            .then(|| Outcome::of(code, "Topic deletion is disabled (delete.topic.enable=false)."))
            .or_else(|| schemas_topic::check_topic_deletion(ctx, &topics_to_delete(self), code))
    }
}

impl Forwarded for CreatePartitionsRequest {
    fn exceeded_budget(&self, response: &CreatePartitionsResponse) -> bool {
        !self.validate_only
            && response.results.iter().any(|it| is_over_budget(it.error_code, it.error_message.as_ref()))
    }

    fn created_partitions(&self, response: &CreatePartitionsResponse) -> usize {
        let topics = self.topics.iter().zip(&response.results);
        let grown = topics.filter(|(_, result)| result.error_code == 0 && !self.validate_only);
        grown.map(|(topic, _)| topic.count.max(0) as usize).sum()
    }

    fn timeout_ms(&self) -> i32 {
        self.timeout_ms
    }

    fn rejected(&self, _version: i16, why: &Outcome) -> CreatePartitionsResponse {
        let results = self.topics.iter().map(|topic| {
            let (error_code, error_message) = why.fields();
            CreatePartitionsTopicResult { name: topic.name.clone(), error_code, error_message }
        });
        CreatePartitionsResponse { results: results.collect(), ..Default::default() }
    }

    fn forbidden(&self, ctx: &Context<impl Node>, _version: i16) -> Option<Outcome> {
        schemas_topic::rejected_partitions(ctx, self)
    }
}

impl Forwarded for AlterConfigsRequest {
    fn timeout_ms(&self) -> i32 {
        TIMEOUT_MS
    }

    fn rejected(&self, _version: i16, why: &Outcome) -> AlterConfigsResponse {
        let responses = self.resources.iter().map(|resource| {
            let (error_code, error_message) = why.fields();
            let resource_type = resource.resource_type;
            let resource_name = resource.resource_name.clone();
            replacing::AlterConfigsResourceResponse { error_code, error_message, resource_type, resource_name }
        });
        AlterConfigsResponse { responses: responses.collect(), ..Default::default() }
    }

    fn forbidden(&self, ctx: &Context<impl Node>, _version: i16) -> Option<Outcome> {
        let changes = self.resources.iter().flat_map(|resource| resource.configs.iter().map(move |c| (resource, c)));
        let values = changes.filter_map(|(resource, change)| {
            let resource_type = resource.resource_type;
            let resource = &*resource.resource_name;
            Some(NewValue { resource_type, resource, key: &change.name, value: change.value.as_deref()? })
        });
        let all = self.resources.iter().map(|resource| Changes {
            resource_type: resource.resource_type,
            resource: &resource.resource_name,
            values: resource.configs.iter().map(|c| (&*c.name, c.value.as_deref())).collect(),
            replaces_all: true,
        });
        schemas_topic::check_config_replacement(ctx, self)
            .or_else(|| cordons::rejected(ctx, values))
            .or_else(|| stores::rejected(ctx, all))
    }
}

impl Forwarded for IncrementalAlterConfigsRequest {
    fn timeout_ms(&self) -> i32 {
        TIMEOUT_MS
    }

    fn rejected(&self, _version: i16, why: &Outcome) -> IncrementalAlterConfigsResponse {
        let responses = self.resources.iter().map(|resource| {
            let (error_code, error_message) = why.fields();
            let resource_type = resource.resource_type;
            let resource_name = resource.resource_name.clone();
            AlterConfigsResourceResponse { error_code, error_message, resource_type, resource_name }
        });
        IncrementalAlterConfigsResponse { responses: responses.collect(), ..Default::default() }
    }

    fn forbidden(&self, ctx: &Context<impl Node>, _version: i16) -> Option<Outcome> {
        const DELETE: i8 = 1;
        const SUBTRACT: i8 = 3;
        let changes = self.resources.iter().flat_map(|resource| resource.configs.iter().map(move |c| (resource, c)));
        let values =
            changes.filter(|(_, change)| change.config_operation != SUBTRACT).filter_map(|(resource, change)| {
                let resource_type = resource.resource_type;
                let resource = &*resource.resource_name;
                Some(NewValue { resource_type, resource, key: &change.name, value: change.value.as_deref()? })
            });
        let all = self.resources.iter().map(|resource| Changes {
            resource_type: resource.resource_type,
            resource: &resource.resource_name,
            values: resource
                .configs
                .iter()
                .map(|c| (&*c.name, c.value.as_deref().filter(|_| c.config_operation != DELETE)))
                .collect(),
            replaces_all: false,
        });
        schemas_topic::rejected_settings(ctx, self)
            .or_else(|| cordons::rejected(ctx, values))
            .or_else(|| stores::rejected(ctx, all))
    }
}

impl Forwarded for AlterClientQuotasRequest {
    fn timeout_ms(&self) -> i32 {
        TIMEOUT_MS
    }

    fn rejected(&self, _version: i16, why: &Outcome) -> AlterClientQuotasResponse {
        let entries = self.entries.iter().map(|entry| {
            let (error_code, error_message) = why.fields();
            let parts = entry.entity.iter().cloned();
            let parts = parts.map(|part| EntityResult { entity_type: part.entity_type, entity_name: part.entity_name });
            EntryResult { error_code, error_message, entity: parts.collect() }
        });
        AlterClientQuotasResponse { entries: entries.collect(), ..Default::default() }
    }
}

impl Forwarded for CreateAclsRequest {
    fn timeout_ms(&self) -> i32 {
        TIMEOUT_MS
    }

    fn rejected(&self, _version: i16, why: &Outcome) -> CreateAclsResponse {
        let results = self.creations.iter().map(|_| why.fields());
        let results = results.map(|(error_code, error_message)| AclCreationResult { error_code, error_message });
        CreateAclsResponse { results: results.collect(), ..Default::default() }
    }
}

impl Forwarded for DeleteAclsRequest {
    fn timeout_ms(&self) -> i32 {
        TIMEOUT_MS
    }

    fn rejected(&self, _version: i16, why: &Outcome) -> DeleteAclsResponse {
        let results = self.filters.iter().map(|_| why.fields());
        let results = results.map(|(error_code, error_message)| DeleteAclsFilterResult {
            error_code,
            error_message,
            matching_acls: Vec::new(),
        });
        DeleteAclsResponse { filter_results: results.collect(), ..Default::default() }
    }
}

impl Forwarded for UnregisterControllerRequest {
    fn timeout_ms(&self) -> i32 {
        TIMEOUT_MS
    }

    fn rejected(&self, _version: i16, why: &Outcome) -> UnregisterControllerResponse {
        let (error_code, error_message) = why.fields();
        UnregisterControllerResponse { error_code, error_message, ..Default::default() }
    }
}

impl Forwarded for AlterMaintenanceRequest {
    fn timeout_ms(&self) -> i32 {
        TIMEOUT_MS
    }

    fn rejected(&self, _version: i16, why: &Outcome) -> AlterMaintenanceResponse {
        let (error_code, error_message) = why.fields();
        AlterMaintenanceResponse { error_code, error_message, ..Default::default() }
    }

    /// Rejects the request below `raftsman.metadata.version=5`. At a lower feature level, the active controller may not
    /// know this request, and forwarding it would close the client's connection.
    fn forbidden(&self, ctx: &Context<impl Node>, _version: i16) -> Option<Outcome> {
        (!features::has_demotion_causes(&ctx.state.metadata().load()))
            .then(|| Outcome::of(ErrorCode::UnsupportedVersion, "Maintenance needs raftsman.metadata.version=5."))
    }
}

impl Forwarded for ElectLeadersRequest {
    fn timeout_ms(&self) -> i32 {
        self.timeout_ms
    }

    fn rejected(&self, version: i16, why: &Outcome) -> ElectLeadersResponse {
        let (error_code, error_message) = why.fields();
        let partition =
            |id: &i32| PartitionResult { partition_id: *id, error_code, error_message: error_message.clone() };
        let topics = self.topic_partitions.iter().flatten().map(|topic| ReplicaElectionResult {
            topic: topic.topic.clone(),
            partition_result: topic.partitions.iter().map(partition).collect(),
        });
        ElectLeadersResponse {
            // Version 0 has no top-level error code, only per-partition errors.
            error_code: if version == 0 { 0 } else { error_code },
            replica_election_results: topics.collect(),
            ..Default::default()
        }
    }
}

impl Forwarded for UpdateFeaturesRequest {
    fn timeout_ms(&self) -> i32 {
        self.timeout_ms
    }

    fn rejected(&self, _version: i16, why: &Outcome) -> UpdateFeaturesResponse {
        let (error_code, error_message) = why.fields();
        let results = self.feature_updates.iter().map(|update| UpdatableFeatureResult {
            feature: update.feature.clone(),
            error_code,
            error_message: error_message.clone(),
        });
        UpdateFeaturesResponse {
            error_code,
            results: results.collect(),
            error_message: error_message.clone(),
            ..Default::default()
        }
    }
}

impl Forwarded for AlterPartitionReassignmentsRequest {
    fn timeout_ms(&self) -> i32 {
        self.timeout_ms
    }

    fn rejected(&self, _version: i16, why: &Outcome) -> AlterPartitionReassignmentsResponse {
        let (error_code, error_message) = why.fields();
        // List every requested partition, because the Java client does not report the error otherwise.
        let partition = |wanted: &ReassignablePartition| ReassignablePartitionResponse {
            partition_index: wanted.partition_index,
            error_code,
            error_message: error_message.clone(),
        };
        let topics = self.topics.iter().map(|topic| ReassignableTopicResponse {
            name: topic.name.clone(),
            partitions: topic.partitions.iter().map(partition).collect(),
        });
        let responses = topics.collect();
        AlterPartitionReassignmentsResponse { error_code, error_message, responses, ..Default::default() }
    }
}

impl Forwarded for AddRaftVoterRequest {
    fn timeout_ms(&self) -> i32 {
        self.timeout_ms
    }

    fn rejected(&self, _version: i16, why: &Outcome) -> AddRaftVoterResponse {
        let (error_code, error_message) = why.fields();
        AddRaftVoterResponse { error_code, error_message, ..Default::default() }
    }
}

impl Forwarded for RemoveRaftVoterRequest {
    fn timeout_ms(&self) -> i32 {
        TIMEOUT_MS
    }

    fn rejected(&self, _version: i16, why: &Outcome) -> RemoveRaftVoterResponse {
        let (error_code, error_message) = why.fields();
        RemoveRaftVoterResponse { error_code, error_message, ..Default::default() }
    }
}

impl Forwarded for UnregisterBrokerRequest {
    fn timeout_ms(&self) -> i32 {
        TIMEOUT_MS
    }

    fn rejected(&self, _version: i16, why: &Outcome) -> UnregisterBrokerResponse {
        let (error_code, error_message) = why.fields();
        UnregisterBrokerResponse { error_code, error_message, ..Default::default() }
    }
}
