//! The cluster: its brokers, and the APIs that they serve.

use std::time::Duration;

use raftsman_protocol::messages::api_versions::ApiVersionsResponse;
use raftsman_protocol::messages::describe_cluster::{DescribeClusterRequest, DescribeClusterResponse};
use raftsman_protocol::messages::metadata::{MetadataResponse, MetadataResponseBroker};
use raftsman_protocol::messages::unregister_broker::UnregisterBrokerRequest;
use raftsman_protocol::messages::unregister_controller::UnregisterControllerRequest;
use raftsman_types::ErrorCode;

use crate::connection::check;
use crate::{Client, ClientError, Connection};

const DESCRIBE_CLUSTER_VERSION: i16 = 2;
const UNREGISTER_BROKER_VERSION: i16 = 0;
const UNREGISTER_CONTROLLER_VERSION: i16 = 0;
/// Endpoint types (KIP-919).
const BROKERS: i8 = 1;
const CONTROLLERS: i8 = 2;
/// The first version in which a feature may start at level 0.
pub(super) const API_VERSIONS_VERSION: i16 = 4;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeDescription {
    pub node_id: i32,
    /// The advertised host.
    pub host: String,
    /// The advertised port.
    pub port: i32,
    /// The broker's `broker.rack`.
    pub rack: Option<String>,
    /// Whether the controller has fenced the broker.
    pub is_fenced: bool,
    /// Why the controller has demoted the broker, if it has.
    pub demotion_reason: Option<String>,
    /// The name of that reason, such as `disk` or `unreachable`, if the server reports it.
    pub demotion_cause: Option<String>,
    /// The brokers that cannot connect to this broker.
    pub unreachable_from: Vec<i32>,
}

/// A cluster as a broker describes it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterDescription {
    pub cluster_id: String,
    /// The node to which clients send metadata changes.
    pub controller_id: Option<i32>,
    /// Includes fenced brokers if the server reports them.
    pub brokers: Vec<NodeDescription>,
    /// Whether the server has no contact with an active controller, so that this description may be outdated.
    pub is_stale: bool,
    /// The IDs of the brokers and controllers in maintenance.
    pub nodes_in_maintenance: Vec<i32>,
}

/// The versions of one API that a broker serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ApiVersionRange {
    pub key: i16,
    pub min: i16,
    pub max: i16,
}

/// The APIs and versions that a broker serves.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeVersions {
    /// Sorted by API key.
    pub apis: Vec<ApiVersionRange>,
}

impl Client {
    /// The cluster's id, controller and brokers.
    ///
    /// # Errors
    /// No server responded within the API timeout.
    pub async fn describe_cluster(&self) -> Result<ClusterDescription, ClientError> {
        let response = self.retried("describing the cluster", async || self.request_cluster().await).await?;
        check(response.error_code, response.error_message.as_deref(), || "describing the cluster".to_owned())?;
        let brokers = response.brokers.iter().map(|b| NodeDescription {
            node_id: b.broker_id,
            host: b.host.to_string(),
            port: b.port,
            rack: b.rack.as_deref().map(str::to_owned),
            is_fenced: b.is_fenced,
            demotion_reason: b.demotion_reason.as_deref().map(str::to_owned),
            demotion_cause: b.demotion_cause.as_deref().map(str::to_owned),
            unreachable_from: b.unreachable_from.clone(),
        });
        Ok(ClusterDescription {
            cluster_id: response.cluster_id.to_string(),
            controller_id: (response.controller_id >= 0).then_some(response.controller_id),
            brokers: brokers.collect(),
            is_stale: response.is_stale,
            nodes_in_maintenance: response.nodes_in_maintenance,
        })
    }

    /// Whether the user has Describe on the cluster, with which brokers list all groups.
    ///
    /// # Errors
    /// No server responded.
    pub async fn may_describe_cluster(&self) -> Result<bool, ClientError> {
        const DESCRIBE: i32 = 1 << 8;
        let request = DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() };
        let ask = async || self.any_connection().await?.request(&request, DESCRIBE_CLUSTER_VERSION).await;
        let response = self.retried("describing the cluster", ask).await?;
        check(response.error_code, response.error_message.as_deref(), || "describing the cluster".to_owned())?;
        Ok(response.cluster_authorized_operations & DESCRIBE != 0)
    }

    pub(super) async fn request_cluster(&self) -> Result<DescribeClusterResponse, ClientError> {
        let connection = self.any_connection().await?;
        let version = connection.version_of::<DescribeClusterRequest>(DESCRIBE_CLUSTER_VERSION)?;
        let request = DescribeClusterRequest {
            endpoint_type: if self.options().at_controllers { CONTROLLERS } else { BROKERS },
            // Only version 2 and later can include fenced brokers.
            include_fenced_brokers: version >= 2 && !self.options().at_controllers,
            ..Default::default()
        };
        let timeout = self.options().request_timeout.min(Duration::from_secs(10));
        connection.request_slow(&request, version, timeout).await
    }

    /// Builds a metadata response that lists the controllers as brokers. Controllers cannot describe topics.
    pub(crate) async fn metadata_of_controllers(
        &self,
        topics: Option<&[&str]>,
    ) -> Result<MetadataResponse, ClientError> {
        if topics.is_none_or(|topics| !topics.is_empty()) {
            let message = "This Admin API is not yet supported when communicating directly with the controller quorum: \
                           name a broker";
            let code = ErrorCode::UnsupportedEndpointType.code();
            return Err(ClientError::server(code, Some(message), || "topics".to_owned()));
        }
        let response = self.request_cluster().await?;
        check(response.error_code, response.error_message.as_deref(), || "describing the controllers".to_owned())?;
        let controllers = response.brokers.into_iter().map(|controller| MetadataResponseBroker {
            node_id: controller.broker_id,
            host: controller.host,
            port: controller.port,
            rack: None,
        });
        Ok(MetadataResponse {
            brokers: controllers.collect(),
            cluster_id: Some(response.cluster_id),
            controller_id: response.controller_id,
            ..Default::default()
        })
    }

    /// Removes the registration of a permanently stopped broker.
    ///
    /// # Errors
    /// The broker rejected the request, or no server responded.
    pub async fn unregister_broker(&self, broker_id: i32) -> Result<(), ClientError> {
        let request = UnregisterBrokerRequest { broker_id };
        let response = self.any_connection().await?.request(&request, UNREGISTER_BROKER_VERSION).await?;
        check(response.error_code, response.error_message.as_deref(), || format!("unregistering broker {broker_id}"))
    }

    /// Removes the registration of a stopped controller (KIP-1312).
    ///
    /// # Errors
    /// The cluster rejects the request, or no server responded.
    pub async fn unregister_controller(&self, controller_id: i32) -> Result<(), ClientError> {
        let request = UnregisterControllerRequest { controller_id };
        let response = self.any_connection().await?.request(&request, UNREGISTER_CONTROLLER_VERSION).await?;
        check(response.error_code, response.error_message.as_deref(), || {
            format!("unregistering controller {controller_id}")
        })
    }

    /// The APIs that a broker serves, with their versions.
    ///
    /// # Errors
    /// The broker does not respond.
    pub async fn node_versions(&self, node_id: i32) -> Result<NodeVersions, ClientError> {
        let response = request_versions(&*self.broker(node_id).await?).await?;
        let mut apis: Vec<ApiVersionRange> = response
            .api_keys
            .iter()
            .map(|api| ApiVersionRange { key: api.api_key, min: api.min_version, max: api.max_version })
            .collect();
        apis.sort_unstable();
        Ok(NodeVersions { apis })
    }
}

/// Requests the server's API versions and features.
pub(super) async fn request_versions(connection: &Connection) -> Result<ApiVersionsResponse, ClientError> {
    let request = raftsman_net::versions_request();
    let response = connection.request(&request, API_VERSIONS_VERSION).await?;
    check(response.error_code, None, || format!("versions of {}", connection.address()))?;
    Ok(response)
}
