//! GetTelemetrySubscriptions (key 71) and PushTelemetry (key 72): a client asks which metrics the broker subscribes to,
//! and then pushes those metrics (KIP-714).

use std::sync::Arc;

use raftsman_env::random::random;
use raftsman_protocol::Str;
use raftsman_protocol::messages::get_telemetry_subscriptions::{
    GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse,
};
use raftsman_protocol::messages::push_telemetry::{PushTelemetryRequest, PushTelemetryResponse};
use raftsman_records::Compression;
use raftsman_types::{ErrorCode, Uuid};

use crate::api::{CloseReason, Context};
use crate::telemetry::{MAX_REPORT_BYTES, ReportingClient, Subscription};

/// The compression types that clients may use to push metrics, in order of preference.
const CODECS: [Compression; 4] = [Compression::Zstd, Compression::Lz4, Compression::Gzip, Compression::Snappy];

/// Returns the client's metrics subscription, and assigns a client instance id if the client has none.
pub async fn subscriptions(
    ctx: &Context,
    request: GetTelemetrySubscriptionsRequest,
    _version: i16,
) -> Result<GetTelemetrySubscriptionsResponse, CloseReason> {
    let known = Some(request.client_instance_id).filter(|id| !id.is_zero());
    let client = client(ctx, known.unwrap_or_else(|| Uuid::from_random(random())));
    let wanted = Subscription::of(&ctx.state.metadata.load(), &client);
    Ok(GetTelemetrySubscriptionsResponse {
        client_instance_id: known.unwrap_or_else(|| client.first_id(&wanted)),
        subscription_id: wanted.id,
        accepted_compression_types: CODECS.iter().map(|codec| codec.id().cast_signed()).collect(),
        push_interval_ms: wanted.interval.as_millis() as i32,
        telemetry_max_bytes: MAX_REPORT_BYTES as i32,
        // Prometheus expects cumulative values rather than deltas.
        delta_temporality: false,
        requested_metrics: wanted.metrics.iter().map(|name| Str::copy_from(name)).collect(),
        ..Default::default()
    })
}

/// Accepts the metrics that a client pushes.
pub async fn push(
    ctx: &Context,
    request: PushTelemetryRequest,
    _version: i16,
) -> Result<PushTelemetryResponse, CloseReason> {
    let client = client(ctx, request.client_instance_id);
    let wanted = Subscription::of(&ctx.state.metadata.load(), &client);
    let subscription = (request.subscription_id, request.terminating);
    let report = (request.compression_type, &request.metrics);
    let pushed = ctx.state.client_metrics.push(&client, &wanted, subscription, report);
    let error_code = pushed.err().unwrap_or(ErrorCode::None).code();
    Ok(PushTelemetryResponse { error_code, ..Default::default() })
}

fn client(ctx: &Context, instance_id: Uuid) -> ReportingClient {
    ReportingClient {
        instance_id,
        client_id: Arc::from(ctx.caller.client_id.as_deref().unwrap_or_default()),
        software: ctx.connection.software.get().cloned().unwrap_or_default(),
        source_address: ctx.peer.address.ip().to_string().into(),
        source_port: ctx.peer.address.port().to_string().into(),
    }
}
