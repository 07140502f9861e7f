//! Rejects requests until this broker has joined its cluster. If the requests were served, clients would see a cluster
//! without topics. If they were left waiting, clients would not try other brokers, possibly for hours while the
//! controller quorum is down.

use raftsman_net::Dispatched;
use raftsman_protocol::ApiKey;
use raftsman_protocol::messages::metadata::{MetadataRequest, MetadataResponse, MetadataResponseTopic};
use raftsman_types::ErrorCode;

use super::registry::Call;
use super::{CloseReason, Context};
use crate::steering::rules::{Occasion, Steering};

/// Rejects a request that arrives before this broker has the cluster's metadata.
///
/// # Errors
/// The connection is closed, unless the request is a Metadata request for named topics. The response to such a request
/// lists no brokers, so the connection is also closed for clients that cannot handle that (librdkafka).
pub(super) fn reject(ctx: &Context, key: ApiKey, call: &mut Call) -> Result<Dispatched, CloseReason> {
    let not_yet = || CloseReason::already_logged("this broker has not joined its cluster yet");
    if key != ApiKey::Metadata || ctx.steer(Occasion::NoBrokers) == Steering::Close {
        return Err(not_yet());
    }
    let request: MetadataRequest = super::registry::decode(call.take_body(), call.version)?;
    let named: Vec<_> = request.topics.unwrap_or_default().into_iter().filter(|topic| topic.name.is_some()).collect();
    if named.is_empty() {
        return Err(not_yet());
    }
    let topics = named.into_iter().map(|topic| MetadataResponseTopic {
        error_code: ErrorCode::LeaderNotAvailable.code(),
        name: topic.name,
        topic_id: topic.topic_id,
        ..Default::default()
    });
    let response = MetadataResponse { topics: topics.collect(), controller_id: -1, ..Default::default() };
    let frame = call.encode_frame(ApiKey::Metadata, &response)?;
    Ok(Dispatched { response: Box::pin(async move { Ok(frame.into()) }), overlaps: false })
}
