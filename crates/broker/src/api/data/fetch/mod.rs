//! Fetch (key 1): reads committed records, and waits if there are too few (KIP-74). Reading order:
//! `api::fetch_sessions`, [`reading`], [`response`].

mod empty_batches;
mod nearest;
mod reading;
mod resolver;
mod response;

use std::time::Duration;

use raftsman_protocol::messages::fetch::{FetchRequest, FetchResponse};
use raftsman_records::LegacyFormat;
use raftsman_replica_manager::Fetched;
use raftsman_types::ErrorCode;

use self::reading::{FetchParameters, PartitionRead, PartitionReads};
use crate::api::authorize::{Operation, Resource};
use crate::api::data::down_conversion;
use crate::api::faults::{RequestFaults, Target};
use crate::api::fetch_sessions::{Fetch, Partitions};
use crate::api::metadata_lag::await_metadata;
use crate::api::{CloseReason, Context, HandlerResponse};
use crate::clients::reading::FetchPosition;
use crate::faults::RequestKind;

#[cfg(test)]
thread_local! {
    pub(crate) static PARTITIONS_READ: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

pub async fn handle(
    ctx: &Context,
    mut request: FetchRequest,
    version: i16,
) -> Result<HandlerResponse<FetchResponse>, CloseReason> {
    if request.replica_id >= 0 || request.replica_state.replica_id >= 0 {
        // Replica fetches are rejected: followers replicate over gRPC, and Fetch never reads past the high watermark.
        return Ok(HandlerResponse::from(match ctx.is_authorized(Operation::ClusterAction, Resource::Cluster) {
            true => FetchResponse { error_code: ErrorCode::InvalidRequest.code(), ..Default::default() },
            false => response::reject_all(request.topics, ErrorCode::TopicAuthorizationFailed),
        }));
    }
    let rack = std::mem::take(&mut request.rack_id);
    let space = ctx.quotas.remaining_fetch_quota();
    let params = FetchParameters::new(ctx, &request, &rack, version, space.unwrap_or(0));
    let mut fetch = match ctx.state.fetch_sessions.begin(ctx, &mut request, version) {
        Ok(fetch) => fetch,
        Err(error) => return Ok(FetchResponse { error_code: error.code(), ..Default::default() }.into()),
    };
    if let Err(pause) = space {
        return Ok(throttled(fetch, pause));
    }
    let mut memory = ctx.state.responses.reservation();
    let mut responses = reading::read(ctx, &mut fetch.session, params, &mut memory).await;
    if let Some(format) = down_conversion::format_of(version) {
        convert(ctx, &fetch.session.partitions, &mut responses, params, format).await;
    }
    let bytes = responses.values().flat_map(|response| &response.result).map(Fetched::bytes).sum();
    if let Err(pause) = ctx.quotas.admit_fetch(bytes) {
        responses.keys().for_each(|number| fetch.session.partitions.make_due(*number));
        return Ok(throttled(fetch, pause));
    }
    if let Some(faults) = RequestFaults::of(ctx, RequestKind::Fetch) {
        Box::pin(apply_faults(faults, &mut fetch.session.partitions, &mut responses)).await?;
    }
    for response in responses.values() {
        if let (Some(at), Ok(fetched)) = (response.at, &response.result)
            && fetched.bytes() > 0
        {
            ctx.state.replicas.count_sent(at, fetched.bytes());
        }
    }
    ctx.note_reads(responses.iter().filter_map(|(number, response)| {
        let (fetched, wanted) = (response.result.as_ref().ok()?, fetch.session.partitions.get(*number)?);
        let (at, offset) = (response.at?, wanted.partition.fetch_offset);
        let position =
            FetchPosition { partition: at.partition, offset, is_at_start: offset <= fetched.log_start_offset };
        Some((at.topic_id, fetched.bytes(), Some(position)))
    }));
    await_metadata(ctx, responses.values().filter_map(|response| response.result.as_ref().err().copied())).await;
    Ok(HandlerResponse { memory: Some(memory), ..response::build_response(ctx, fetch, responses, params).into() })
}

/// Faults apply only to partitions that have records, because idle fetches would use them up.
async fn apply_faults(
    mut faults: RequestFaults<'_>,
    partitions: &mut Partitions,
    responses: &mut PartitionReads,
) -> Result<(), CloseReason> {
    let mut served = Vec::new();
    for (number, response) in responses {
        let has_records = response.result.as_ref().is_ok_and(|fetched| fetched.bytes() > 0);
        let Some(target) = response.at.filter(|_| has_records).map(Target::Partition) else { continue };
        match faults.rejection(target) {
            Some(error) => {
                response.result = Err(error);
                partitions.make_due(*number);
            }
            None => served.push(target),
        }
    }
    faults.hold_response(&served).await
}

/// Builds the response to a throttled fetch. The response has no partitions (KIP-219), and the session's next request
/// reads the omitted ones.
fn throttled(fetch: Fetch<'_>, throttle: Duration) -> HandlerResponse<FetchResponse> {
    let session_id = if fetch.is_incremental() { fetch.close() } else { 0 };
    HandlerResponse { response: Some(FetchResponse { session_id, ..Default::default() }), throttle, memory: None }
}

/// Down-converts the fetched records for a consumer that predates format v2, within the request's size limits.
async fn convert(
    ctx: &Context,
    partitions: &Partitions,
    responses: &mut PartitionReads,
    params: FetchParameters<'_>,
    format: LegacyFormat,
) {
    let mut space = params.max_bytes;
    for number in partitions.listed() {
        let Some(PartitionRead { at, result, .. }) = responses.get_mut(number) else { continue };
        let (Some(at), Some(wanted), Ok(fetched)) = (*at, partitions.get(*number), &mut *result) else { continue };
        let params = down_conversion::Conversion {
            format,
            first_offset: wanted.partition.fetch_offset,
            max_bytes: space.min(wanted.partition.partition_max_bytes.max(0) as usize),
            isolation: params.isolation,
        };
        match down_conversion::convert(ctx, at, std::mem::take(fetched), params).await {
            Ok(converted) => {
                space = space.saturating_sub(converted.bytes());
                *fetched = converted;
            }
            Err(error) => *result = Err(error),
        }
    }
}
