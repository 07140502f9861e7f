//! Kafka's protocol on the controllers' listener (KIP-919), for tools that are given
//! `--bootstrap-controller`.
//!
//! Read-only requests are served from this controller's metadata. All others are forwarded to the
//! active controller, as on a broker, so clients can use any controller.

mod describe_cluster;
mod node;

use std::sync::Arc;

use bytes::Bytes;
pub use node::ControllerNode;
use raftsman_net::{ConnectionDispatcher, Dispatched, Dispatcher, Peer};
use raftsman_protocol::{ApiKey, Reader, RequestHeader};
use raftsman_types::Caller;

use super::registry::{Api, Call, api, reject_version};
use super::{CloseReason, Context, admin, cluster, response_memory, security};
use crate::quotas::CallerQuotas;

/// All APIs that controllers serve.
pub(super) static APIS: &[Api<ControllerNode>] = admin::with_forwarded![
    api!(ApiKey::SaslHandshake, 0..=1, security::sasl::handshake, open),
    api!(reading ApiKey::ApiVersions, 0..=5, cluster::api_versions::handle, open),
    api!(forwarded ApiKey::CreateTopics, 2..=7, create_topics::CreateTopicsRequest),
    api!(forwarded ApiKey::DeleteTopics, 1..=6, delete_topics::DeleteTopicsRequest),
    api!(reading ApiKey::DescribeAcls, 1..=3, security::describe_acls::handle, needs Describe Cluster),
    api!(reading ApiKey::DescribeConfigs, 1..=4, admin::describe_configs::handle,
        asks [DescribeConfigs Cluster, DescribeConfigs Topic, DescribeConfigs Group]),
    api!(ApiKey::SaslAuthenticate, 0..=2, security::sasl::authenticate, open),
    api!(ApiKey::IncrementalAlterConfigs, 0..=1, admin::incremental_alter_configs::handle,
        asks [ClusterAction Cluster]),
    api!(reading ApiKey::ListPartitionReassignments, 0..=0, admin::list_partition_reassignments::handle,
        needs Describe Cluster),
    api!(reading ApiKey::DescribeQuorum, 0..=2, cluster::describe_quorum::handle, needs Describe Cluster),
    api!(reading ApiKey::DescribeCluster, 0..=2, describe_cluster::handle,
        needs Alter Cluster, asks [Describe Cluster]),
    api!(reading ApiKey::DescribeIntegrity, 0..=0, cluster::describe_integrity::handle_on_controller,
        asks [Describe Cluster, DescribeConfigs Cluster, Describe Topic, Describe Group]),
];

/// Dispatches the Kafka protocol requests that arrive on a controller listener to the handlers in `APIS`.
pub struct ControllerApis {
    node: Arc<ControllerNode>,
}

impl ControllerApis {
    pub fn new(node: Arc<ControllerNode>) -> ControllerApis {
        ControllerApis { node }
    }
}

impl Dispatcher for ControllerApis {
    fn connected(&self, peer: &Arc<Peer>) -> Box<dyn ConnectionDispatcher> {
        Box::new(ClientConnection { node: self.node.clone(), peer: peer.clone() })
    }
}

struct ClientConnection {
    node: Arc<ControllerNode>,
    peer: Arc<Peer>,
}

impl ConnectionDispatcher for ClientConnection {
    fn dispatch(&mut self, frame: Bytes, caller: &Caller) -> Result<Dispatched, CloseReason> {
        let request_bytes = frame.len();
        let mut body = Reader::new(frame);
        let header = RequestHeader::decode(&mut body)
            .map_err(|e| CloseReason::because(format!("a malformed request header: {e}")))?;
        let version = header.api_version;
        let Some(api) = APIS.iter().find(|api| api.key.code() == header.api_key) else {
            let named = ApiKey::from_code(header.api_key).map(ApiKey::name);
            let name = named.map_or_else(|| format!("the API {}", header.api_key), str::to_owned);
            return Err(CloseReason::because(format!("controllers do not serve {name}: send the request to a broker")));
        };
        if !api.serves(version) {
            return reject_version(api, &header);
        }
        if !self.node.is_in_cluster() && api.key != ApiKey::ApiVersions {
            return Err(CloseReason::because(
                "this controller has not joined its cluster yet; its log says what it waits for",
            ));
        }
        let context = Arc::new(Context {
            api: api.key,
            has_failed: Default::default(),
            caller: caller.with_client_id(header.client_id.as_deref()),
            permissions: api.permissions,
            peer: self.peer.clone(),
            connection: Arc::default(),
            quotas: CallerQuotas::default(),
            state: self.node.clone(),
        });
        let call = Call { body, request_bytes, version, correlation_id: header.correlation_id };
        Ok(Dispatched {
            response: response_memory::serve(api, context, call, &self.node.responses),
            overlaps: api.overlaps,
        })
    }
}
