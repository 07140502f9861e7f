//! Fetch (key 1): reads committed records, and waits if there are too few (KIP-74). Reading order:
//! `api::fetch_sessions`, [`reading`], [`response`].

mod empty_batches;
mod nearest;
mod reading;
mod response;

use std::time::Duration;

use raftsman_protocol::messages::fetch::{FetchRequest, FetchResponse};
use raftsman_records::LegacyFormat;
use raftsman_replica::Fetched;
use raftsman_types::ErrorCode;

use self::reading::{FetchParameters, PartitionRead, PartitionReads};
use crate::api::authorize::{Operation, Resource};
use crate::api::data::down_conversion;
use crate::api::fetch_sessions::{Fetch, Partitions};
use crate::api::metadata_lag::await_metadata;
use crate::api::{Answered, CloseReason, Context};

/// Answers a consumer's fetch.
pub async fn handle(
    ctx: &Context,
    mut request: FetchRequest,
    version: i16,
) -> Result<Answered<FetchResponse>, CloseReason> {
    if request.replica_id >= 0 || request.replica_state.replica_id >= 0 {
        // Followers replicate over gRPC. Nobody may read past the high watermark here.
        return Ok(Answered::from(match ctx.is_authorized(Operation::ClusterAction, Resource::Cluster) {
            true => FetchResponse { error_code: ErrorCode::InvalidRequest.code(), ..Default::default() },
            false => response::refuse_all(request.topics, ErrorCode::TopicAuthorizationFailed),
        }));
    }
    let rack = std::mem::take(&mut request.rack_id);
    let room = ctx.quotas.fetch_room();
    let terms = FetchParameters::new(ctx, &request, &rack, version, room.unwrap_or(0));
    let mut fetch = match ctx.state.fetch_sessions.begin(&ctx.caller.principal, &mut request, version) {
        Ok(fetch) => fetch,
        Err(error) => return Ok(FetchResponse { error_code: error.code(), ..Default::default() }.into()),
    };
    if let Err(pause) = room {
        return Ok(throttled(fetch, pause));
    }
    if ctx.authorizer().is_enforcing() {
        fetch.session.use_acls(&ctx.state.metadata.load().acls);
    }
    let is_kept = fetch.is_kept();
    let mut memory = ctx.state.responses.reservation();
    let mut answers = reading::read(ctx, &mut fetch.session, terms, is_kept, &mut memory).await;
    if let Some(format) = down_conversion::format_of(version) {
        convert(ctx, &fetch.session.partitions, &mut answers, terms, format).await;
    }
    let bytes = answers.values().flat_map(|answer| &answer.result).map(Fetched::bytes).sum();
    if let Err(pause) = ctx.quotas.admit_fetch(bytes) {
        answers.keys().for_each(|number| fetch.session.partitions.make_due(*number));
        return Ok(throttled(fetch, pause));
    }
    for answer in answers.values() {
        if let (Some(at), Ok(fetched)) = (answer.at, &answer.result)
            && fetched.bytes() > 0
        {
            ctx.state.replicas.count_sent(at, fetched.bytes());
        }
    }
    await_metadata(ctx, answers.values().filter_map(|answer| answer.result.as_ref().err().copied())).await;
    Ok(Answered { memory: Some(memory), ..response::respond(ctx, fetch, answers, version).into() })
}

/// An answer without partitions tells clients that the fetch was throttled (KIP-219). The
/// partitions that it leaves out stay due in the session.
fn throttled(fetch: Fetch<'_>, throttle: Duration) -> Answered<FetchResponse> {
    let session_id = if fetch.is_incremental() { fetch.close() } else { 0 };
    Answered { response: Some(FetchResponse { session_id, ..Default::default() }), throttle, memory: None }
}

/// Converts what was read for a consumer that does not know format v2, within the same limits.
async fn convert(
    ctx: &Context,
    partitions: &Partitions,
    answers: &mut PartitionReads,
    terms: FetchParameters<'_>,
    format: LegacyFormat,
) {
    let mut room = terms.bytes_max;
    for (number, PartitionRead { at, result, .. }) in answers {
        let (Some(at), Some(wanted), Ok(fetched)) = (*at, partitions.get(*number), &mut *result) else { continue };
        let terms = down_conversion::Conversion {
            format,
            first_offset: wanted.partition.fetch_offset,
            max_bytes: room.min(wanted.partition.partition_max_bytes.max(0) as usize),
            isolation: terms.isolation,
        };
        match down_conversion::convert(ctx, at, std::mem::take(fetched), terms).await {
            Ok(converted) => {
                room = room.saturating_sub(converted.bytes());
                *fetched = converted;
            }
            Err(error) => *result = Err(error),
        }
    }
}
