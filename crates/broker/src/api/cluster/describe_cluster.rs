//! DescribeCluster (key 60, KIP-700): the cluster's id, its brokers, and the broker that admin requests should go to.

use raftsman_metadata::{BrokerRegistration, Listener};
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_cluster::{
    DescribeClusterBroker, DescribeClusterRequest, DescribeClusterResponse,
};
use raftsman_types::ErrorCode;

use crate::api::cluster_view::ClusterView;
use crate::api::{CloseReason, Context};

/// The values of `endpoint_type`, which selects whether DescribeCluster lists brokers or controllers (KIP-919).
pub(crate) const BROKERS: i8 = 1;
pub(crate) const CONTROLLERS: i8 = 2;
const ENDPOINT_TYPES: [(i8, &str); 2] = [(BROKERS, "BROKER"), (CONTROLLERS, "CONTROLLER")];

pub async fn handle(
    ctx: &Context,
    request: DescribeClusterRequest,
    _version: i16,
) -> Result<DescribeClusterResponse, CloseReason> {
    if let Some(rejection) = check_endpoint_type(&request, BROKERS) {
        return Ok(rejection);
    }
    let image = ctx.state.metadata.load();
    let view = ClusterView::new(ctx, &image);
    let cause = |id| image.demotions.get(&id).map(|demotion| demotion.cause);
    let describe = |(broker, endpoint): (&BrokerRegistration, &Listener)| DescribeClusterBroker {
        broker_id: broker.id.0,
        host: view.hosts.of(broker, endpoint),
        port: i32::from(endpoint.port),
        rack: broker.rack.as_deref().map(Str::copy_from),
        is_fenced: !view.is_alive(broker.id),
        demotion_reason: cause(broker.id).map(|cause| cause.to_string().into()),
        demotion_cause: cause(broker.id).map(|cause| cause.name().into()),
        unreachable_from: image.broken_links().filter(|link| link.to == broker.id).map(|link| link.from.0).collect(),
    };
    let mut brokers: Vec<DescribeClusterBroker> = view.brokers().map(describe).collect();
    if request.include_fenced_brokers {
        brokers.extend(view.fenced_brokers().map(describe));
    }
    let operations = request.include_cluster_authorized_operations;
    Ok(DescribeClusterResponse {
        endpoint_type: BROKERS,
        cluster_id: Str::copy_from(image.cluster_id.as_deref().unwrap_or_default()),
        controller_id: view.controller().0,
        brokers,
        is_stale: !ctx.state.replicas.is_in_contact(),
        nodes_in_maintenance: image.maintenance.iter().map(|id| id.0).collect(),
        cluster_authorized_operations: if operations { ctx.cluster_operations() } else { i32::MIN },
        ..Default::default()
    })
}

/// Returns an error response if the requested `endpoint_type` is unknown or differs from `own`, this endpoint's type.
pub(crate) fn check_endpoint_type(request: &DescribeClusterRequest, own: i8) -> Option<DescribeClusterResponse> {
    let name_of = |wanted: i8| ENDPOINT_TYPES.iter().find(|(code, _)| *code == wanted).map(|(_, name)| *name);
    let Some(wanted) = name_of(request.endpoint_type) else {
        return Some(rejected(ErrorCode::UnsupportedEndpointType, "Unsupported endpoint type"));
    };
    let own = name_of(own).filter(|own| *own != wanted)?;
    let message =
        format!("The request was sent to an endpoint of type {own}, but we wanted an endpoint of type {wanted}");
    Some(rejected(ErrorCode::MismatchedEndpointType, message))
}

pub(crate) fn rejected(code: ErrorCode, message: impl Into<String>) -> DescribeClusterResponse {
    let error_message = Some(Str::from(message.into()));
    DescribeClusterResponse { error_code: code.code(), error_message, ..Default::default() }
}
