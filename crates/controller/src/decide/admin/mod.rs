//! Handles the Kafka admin requests that change the metadata, which brokers forward to the controller. Each API has a
//! row in the `apis!` table below.

mod acls;
mod allowance;
mod alter_client_quotas;
mod alter_configs;
mod alter_partition_reassignments;
mod alter_user_scram_credentials;
mod call;
mod configs;
mod create_partitions;
mod create_topics;
mod dead_letters;
mod delegation_tokens;
mod delete_topics;
mod elect_leaders;
mod expirations;
mod incremental_alter_configs;
mod links;
mod maintenance;
mod thread_counts;
mod topic_plan;
mod topic_sources;
mod unregister_broker;
mod unregister_controller;
mod update_features;

use bytes::Bytes;
use raftsman_metadata::{Operation, ResourceType, Right};
use raftsman_protocol::messages::alter_client_quotas::AlterClientQuotasRequest;
use raftsman_protocol::messages::alter_configs::AlterConfigsRequest;
use raftsman_protocol::messages::alter_link::AlterLinkRequest;
use raftsman_protocol::messages::alter_maintenance::AlterMaintenanceRequest;
use raftsman_protocol::messages::alter_partition_reassignments::AlterPartitionReassignmentsRequest;
use raftsman_protocol::messages::alter_user_scram_credentials::AlterUserScramCredentialsRequest;
use raftsman_protocol::messages::create_acls::CreateAclsRequest;
use raftsman_protocol::messages::create_delegation_token::CreateDelegationTokenRequest;
use raftsman_protocol::messages::create_partitions::CreatePartitionsRequest;
use raftsman_protocol::messages::create_topics::CreateTopicsRequest;
use raftsman_protocol::messages::delete_acls::DeleteAclsRequest;
use raftsman_protocol::messages::delete_topics::DeleteTopicsRequest;
use raftsman_protocol::messages::elect_leaders::ElectLeadersRequest;
use raftsman_protocol::messages::expire_delegation_token::ExpireDelegationTokenRequest;
use raftsman_protocol::messages::incremental_alter_configs::IncrementalAlterConfigsRequest;
use raftsman_protocol::messages::renew_delegation_token::RenewDelegationTokenRequest;
use raftsman_protocol::messages::unregister_broker::UnregisterBrokerRequest;
use raftsman_protocol::messages::unregister_controller::UnregisterControllerRequest;
use raftsman_protocol::messages::update_features::UpdateFeaturesRequest;
use raftsman_protocol::{ApiKey, DecodeError, EncodeError, Message, Reader, Request, Writer};
use raftsman_types::{BrokerId, Caller};
use rand::Rng;

use self::call::Call;
pub(super) use self::delegation_tokens::remove_expired_tokens;
pub use self::maintenance::{NodeSurvey, maintained_nodes};
use crate::decide::context::{BrokerReference, Decision, DecisionContext, RequestError, check_sender};

/// An admin request for the active controller, with the identity of the client that sent it.
#[derive(Debug, Clone, PartialEq)]
pub struct Forwarded {
    /// The forwarding broker, or `BrokerId::NONE` if the client sent the request directly to a controller.
    pub sender: BrokerReference,
    pub caller: Caller,
    pub version: i16,
    pub request: KafkaRequest,
    /// Taken by the active controller, only for requests that depend on it.
    pub survey: Option<NodeSurvey>,
}

/// Declares the table of forwarded APIs. Each row has the API, its request type, its handler, and the permissions that
/// the handler checks.
macro_rules! apis {
    ($($api:ident: $request:ty => $decide:path, asks [$($operation:ident $resource:ident),*];)*) => {
        /// A request of one of the APIs that change the metadata.
        #[derive(Debug, Clone, PartialEq)]
        #[allow(missing_docs, reason = "the names are Kafka's")]
        #[allow(clippy::large_enum_variant, reason = "`Forwarded` is boxed")]
        pub enum KafkaRequest {
            $($api($request),)*
        }

        /// The response to a [`KafkaRequest`].
        #[derive(Debug, Clone, PartialEq)]
        #[allow(missing_docs, reason = "the names are Kafka's")]
        pub enum KafkaResponse {
            $($api(<$request as Request>::Response),)*
        }

        impl KafkaRequest {
            /// Decodes a request's body. Returns `None` if this controller does not support the API or the version.
            ///
            /// # Errors
            /// The body is malformed.
            pub fn decode(key: i16, version: i16, body: Bytes) -> Result<Option<KafkaRequest>, DecodeError> {
                match ApiKey::from_code(key) {
                    $(Some(ApiKey::$api) if <$request>::VERSIONS.contains(&version) => {
                        <$request>::decode(&mut Reader::new(body), version).map(|r| Some(KafkaRequest::$api(r)))
                    })*
                    _ => Ok(None),
                }
            }

            fn permissions(&self) -> &'static [Right] {
                match self {
                    $(KafkaRequest::$api(_) => &[$((Operation::$operation, ResourceType::$resource)),*],)*
                }
            }
        }

        impl KafkaResponse {
            /// Writes the response's body.
            ///
            /// # Errors
            /// The response cannot be represented in this version.
            pub fn encode(&self, version: i16) -> Result<Bytes, EncodeError> {
                let mut writer = Writer::new();
                match self {
                    $(KafkaResponse::$api(response) => response.encode(&mut writer, version)?,)*
                }
                Ok(writer.into_bytes())
            }
        }

        fn decide_one(call: &Call<'_>, request: &KafkaRequest, rng: &mut impl Rng) -> Decision<KafkaResponse> {
            match request {
                $(KafkaRequest::$api(request) => $decide(call, request, rng).map(KafkaResponse::$api),)*
            }
        }
    };
}

apis! {
    CreateTopics: CreateTopicsRequest => create_topics::create_topics,
        asks [Create Cluster, Create Topic, DescribeConfigs Topic, Alter Cluster, Delete Cluster, Delete Topic,
            Read Topic];
    DeleteTopics: DeleteTopicsRequest => delete_topics::delete_topics,
        asks [Delete Cluster, Delete Topic, Describe Topic];
    AlterConfigs: AlterConfigsRequest => alter_configs::alter_configs,
        asks [AlterConfigs Cluster, AlterConfigs Topic, AlterConfigs Group, Write Topic];
    AlterPartitionReassignments: AlterPartitionReassignmentsRequest
        => alter_partition_reassignments::alter_partition_reassignments, asks [Alter Cluster];
    CreatePartitions: CreatePartitionsRequest => create_partitions::create_partitions, asks [Alter Topic];
    AlterClientQuotas: AlterClientQuotasRequest => alter_client_quotas::alter_client_quotas,
        asks [AlterConfigs Cluster];
    CreateAcls: CreateAclsRequest => acls::create_acls, asks [Alter Cluster];
    DeleteAcls: DeleteAclsRequest => acls::delete_acls, asks [Alter Cluster];
    ElectLeaders: ElectLeadersRequest => elect_leaders::elect_leaders, asks [Alter Cluster];
    IncrementalAlterConfigs: IncrementalAlterConfigsRequest => incremental_alter_configs::incremental_alter_configs,
        asks [AlterConfigs Cluster, AlterConfigs Topic, AlterConfigs Group, Write Topic];
    AlterUserScramCredentials: AlterUserScramCredentialsRequest
        => alter_user_scram_credentials::alter_user_scram_credentials, asks [Alter Cluster];
    CreateDelegationToken: CreateDelegationTokenRequest => delegation_tokens::create, asks [CreateTokens User];
    RenewDelegationToken: RenewDelegationTokenRequest => delegation_tokens::renew, asks [];
    ExpireDelegationToken: ExpireDelegationTokenRequest => delegation_tokens::expire, asks [];
    AlterLink: AlterLinkRequest => links::alter_link,
        asks [Alter Cluster, AlterConfigs Cluster, ClusterAction Cluster, Alter Topic, Delete Topic, Write Topic,
            AlterConfigs Group];
    AlterMaintenance: AlterMaintenanceRequest => maintenance::alter_maintenance, asks [Alter Cluster];
    UpdateFeatures: UpdateFeaturesRequest => update_features::update_features, asks [Alter Cluster];
    UnregisterController: UnregisterControllerRequest => unregister_controller::unregister_controller,
        asks [Alter Cluster];
    UnregisterBroker: UnregisterBrokerRequest => unregister_broker::unregister_broker, asks [Alter Cluster];
}

pub(super) fn decide(
    context: &DecisionContext<'_>,
    forwarded: &Forwarded,
    rng: &mut impl Rng,
) -> Result<Decision<KafkaResponse>, RequestError> {
    if forwarded.sender.broker != BrokerId::NONE {
        check_sender(context.image, forwarded.sender)?;
    }
    let permissions = forwarded.request.permissions();
    let survey = forwarded.survey.as_ref();
    let call = Call { context, caller: &forwarded.caller, version: forwarded.version, survey, permissions };
    Ok(decide_one(&call, &forwarded.request, rng))
}
