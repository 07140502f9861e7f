//! DescribeCluster (key 60) at a controller: the cluster's id and its controllers (KIP-919).

use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_cluster::{
    DescribeClusterBroker, DescribeClusterRequest, DescribeClusterResponse,
};
use raftsman_rpc::controller::QuorumMember;

use super::ControllerNode;
use crate::api::authorize::rejectable;
use crate::api::cluster::describe_cluster::{CONTROLLERS, check_endpoint_type, rejected};
use crate::api::cluster::describe_quorum::address_of;
use crate::api::{CloseReason, Context, Node};

rejectable!(DescribeClusterRequest, Cluster, |_request, _version, error| Ok(rejected(error, "Authorization failed.")));

/// Lists the controllers known to this node, even while none is active. As in Kafka, requires Alter on the cluster.
pub(super) async fn handle(
    ctx: &Context<ControllerNode>,
    request: DescribeClusterRequest,
    _version: i16,
) -> Result<DescribeClusterResponse, CloseReason> {
    if let Some(rejection) = check_endpoint_type(&request, CONTROLLERS) {
        return Ok(rejection);
    }
    let quorum = match ctx.state.controller().describe_quorum_as_known().await {
        Ok(quorum) => quorum,
        Err(error) => return Ok(rejected(error.error_code(), error.to_string())),
    };
    let controller = |member: &QuorumMember| {
        let (host, port) = address_of(member)?;
        let broker_id = member.node_id;
        let port = i32::from(port);
        Some(DescribeClusterBroker { broker_id, host, port, ..Default::default() })
    };
    let config = ctx.state.config();
    let (controller_id, brokers) = match config.listeners.iter().skip(1).find(|it| it.name == ctx.peer.listener) {
        // The request arrived on a listener other than the first controller listener, so the other controllers'
        // addresses for it are unknown. List only this controller, which forwards requests to the active one.
        Some(own) => {
            let broker_id = config.node_id.0;
            let host = Str::copy_from(&own.advertised_host);
            let port = own.advertised_port.into();
            (broker_id, vec![DescribeClusterBroker { broker_id, host, port, ..Default::default() }])
        }
        None => (quorum.active_controller.unwrap_or(-1), quorum.members.iter().filter_map(controller).collect()),
    };
    let operations = request.include_cluster_authorized_operations;
    Ok(DescribeClusterResponse {
        endpoint_type: CONTROLLERS,
        cluster_id: Str::copy_from(&quorum.cluster_id),
        controller_id,
        brokers,
        cluster_authorized_operations: if operations { ctx.cluster_operations() } else { i32::MIN },
        ..Default::default()
    })
}
