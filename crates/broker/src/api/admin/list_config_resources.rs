//! ListConfigResources (key 74, KIP-1142): which resources have settings.

use raftsman_metadata::ConfigResourceType;
use raftsman_protocol::Str;
use raftsman_protocol::messages::list_config_resources::{
    ConfigResource, ListConfigResourcesRequest, ListConfigResourcesResponse,
};
use raftsman_types::ErrorCode;

use crate::api::authorize::rejectable;
use crate::api::cluster_view::ClusterView;
use crate::api::{CloseReason, Context};

const ALL_TYPES: &[ConfigResourceType] = &[
    ConfigResourceType::Topic,
    ConfigResourceType::Broker,
    ConfigResourceType::BrokerLogger,
    ConfigResourceType::ClientMetrics,
    ConfigResourceType::Group,
];

rejectable!(ListConfigResourcesRequest, Cluster, ListConfigResourcesResponse {});

/// Lists the resources from the cached metadata image. A request without resource types gets resources of all types.
pub async fn handle(
    ctx: &Context,
    request: ListConfigResourcesRequest,
    version: i16,
) -> Result<ListConfigResourcesResponse, CloseReason> {
    let rejected = |code: ErrorCode| ListConfigResourcesResponse { error_code: code.code(), ..Default::default() };
    let named: Option<Vec<ConfigResourceType>> =
        request.resource_types.iter().map(|code| ConfigResourceType::from_code(*code)).collect();
    let Some(named) = named else { return Ok(rejected(ErrorCode::UnsupportedVersion)) };
    let types = match version {
        // In version 0 this request was ListClientMetricsResources.
        0 => &[ConfigResourceType::ClientMetrics],
        _ if named.is_empty() => ALL_TYPES,
        _ => &named,
    };
    let listed = ALL_TYPES.iter().filter(|resource_type| types.contains(resource_type));
    let config_resources = listed.flat_map(|resource_type| {
        names(ctx, *resource_type)
            .into_iter()
            .map(|resource_name| ConfigResource { resource_name, resource_type: resource_type.code() })
    });
    Ok(ListConfigResourcesResponse { config_resources: config_resources.collect(), ..Default::default() })
}

fn names(ctx: &Context, resource_type: ConfigResourceType) -> Vec<Str> {
    let image = ctx.state.metadata.load();
    match resource_type {
        ConfigResourceType::Topic => image.topic_ids.keys().map(|name| Str::copy_from(name)).collect(),
        // List every broker as a logger resource too, even if none of its log levels was ever changed.
        ConfigResourceType::Broker | ConfigResourceType::BrokerLogger => {
            ClusterView::new(ctx, &image).brokers().map(|(broker, _)| Str::from(broker.id.to_string())).collect()
        }
        ConfigResourceType::ClientMetrics | ConfigResourceType::Group => {
            image.configs_of(resource_type).map(|(name, _)| Str::copy_from(name)).collect()
        }
    }
}
