//! ApiVersions (key 18): the APIs, versions and features that this node supports. The list of APIs comes from the
//! node's API table.

use raftsman_metadata::features;
use raftsman_protocol::messages::api_versions::{
    ApiVersion, ApiVersionsRequest, ApiVersionsResponse, FinalizedFeatureKey, SupportedFeatureKey,
};
use raftsman_protocol::{ApiKey, Str};
use raftsman_types::ErrorCode;

use crate::api::{CloseReason, Context, Node};
use crate::steering::Software;

/// The first ApiVersions version whose response may list features with a minimum level of 0 (KIP-584). Older clients
/// reject a response that lists such a feature.
const FEATURE_LEVEL_ZERO_FROM: i16 = 4;

/// Responds with the supported APIs and features, or with an error if the client expected another broker or cluster.
pub async fn handle(
    ctx: &Context<impl Node>,
    request: ApiVersionsRequest,
    version: i16,
) -> Result<ApiVersionsResponse, CloseReason> {
    if version >= 3
        && !(is_software_name(&request.client_software_name) && is_software_name(&request.client_software_version))
    {
        return Ok(rejection(ErrorCode::InvalidRequest));
    }
    if version >= 3 {
        // Only the first ApiVersions request of a connection names the software.
        let name = || Software::new(&request.client_software_name, &request.client_software_version);
        ctx.connection.activity.0.lock().software = Some(ctx.connection.software.get_or_init(name).clone());
    }
    let cluster_id = ctx.state.cluster_id();
    let other_cluster =
        request.cluster_id.as_deref().is_some_and(|id| cluster_id.as_deref().is_some_and(|own| own != id));
    let other_node = request.node_id != -1 && request.node_id != ctx.state.config().node_id.0;
    // The client expected another node or cluster at this address (KIP-1242).
    if other_cluster || other_node {
        return Ok(rejection(ErrorCode::RebootstrapRequired));
    }
    Ok(table(&*ctx.state, version, request.lists_extensions))
}

/// Builds the response to an ApiVersions request whose version is unsupported. The response is sent in version 0 and
/// lists the supported ApiVersions versions, so that the client can retry (KIP-511).
pub(crate) fn unsupported_version(min_version: i16, max_version: i16) -> ApiVersionsResponse {
    let api_keys = vec![api_version(ApiKey::ApiVersions, min_version, max_version)];
    ApiVersionsResponse { api_keys, ..rejection(ErrorCode::UnsupportedVersion) }
}

fn rejection(code: ErrorCode) -> ApiVersionsResponse {
    ApiVersionsResponse { error_code: code.code(), ..Default::default() }
}

fn table(node: &impl Node, version: i16, lists_extensions: bool) -> ApiVersionsResponse {
    let image = node.metadata().load();
    let mut api_keys: Vec<ApiVersion> =
        node.apis(lists_extensions).into_iter().map(|(key, min, max)| api_version(key, min, max)).collect();
    api_keys.sort_by_key(|api| api.api_key);
    let supported = features::SUPPORTED.iter().filter(|(_, min, _)| *min > 0 || version >= FEATURE_LEVEL_ZERO_FROM);
    ApiVersionsResponse {
        api_keys,
        supported_features: supported
            .map(|(name, min_version, max_version)| SupportedFeatureKey {
                name: Str::from(*name),
                min_version: *min_version,
                max_version: *max_version,
            })
            .collect(),
        finalized_features_epoch: i64::try_from(image.version).unwrap_or(i64::MAX),
        finalized_features: image
            .features
            .iter()
            .map(|(name, level)| FinalizedFeatureKey {
                name: Str::copy_from(name),
                max_version_level: *level,
                min_version_level: *level,
            })
            .collect(),
        ..Default::default()
    }
}

fn api_version(key: ApiKey, min_version: i16, max_version: i16) -> ApiVersion {
    ApiVersion { api_key: key.code(), min_version, max_version }
}

/// Whether a client software name or version is valid. As in Kafka, it may contain letters, digits, `-` and `.`, and
/// must start and end with a letter or digit.
fn is_software_name(name: &str) -> bool {
    let inner = |b: u8| b.is_ascii_alphanumeric() || b == b'-' || b == b'.';
    let ends = |b: Option<&u8>| b.is_some_and(u8::is_ascii_alphanumeric);
    let bytes = name.as_bytes();
    bytes.iter().all(|b| inner(*b)) && ends(bytes.first()) && ends(bytes.last())
}
