//! VerifyReplicas: one step of `raftsman verify`. Checks the integrity of each requested replica from a given offset,
//! and returns the offset at which the next request continues.

use raftsman_protocol::messages::verify_replicas::{
    VerifiableReplica, VerifiedReplica, VerifyReplicasRequest, VerifyReplicasResponse,
};
use raftsman_replica::{Verified, VerifyProblem, VerifyStep};
use raftsman_types::{ErrorCode, TopicId, TopicIdPartition};

use crate::api::authorize::rejectable;
use crate::api::{CloseReason, Context};

const MAX_REPLICAS: usize = 1000;
/// The lowest rate limit that a request may set, so that verifying one segment cannot occupy a thread for days.
const MIN_BYTES_PER_SECOND: u64 = 1_000_000;

rejectable!(VerifyReplicasRequest, Cluster, VerifyReplicasResponse {});

pub async fn handle(
    ctx: &Context,
    request: VerifyReplicasRequest,
    _version: i16,
) -> Result<VerifyReplicasResponse, CloseReason> {
    let steps: Vec<VerifyStep> = request.replicas.iter().take(MAX_REPLICAS).map(step).collect();
    let rate = u64::try_from(request.bytes_per_second).map_or(u64::MAX, |rate| rate.max(MIN_BYTES_PER_SECOND));
    let replicas = ctx.state.replicas.clone();
    Ok(match tokio::task::spawn_blocking(move || replicas.verify(&steps, rate, request.describe_only)).await {
        Ok(results) => {
            VerifyReplicasResponse { replicas: results.into_iter().map(describe).collect(), ..Default::default() }
        }
        // The blocking task was cancelled, because the broker is stopping.
        Err(_) => VerifyReplicasResponse { error_code: ErrorCode::BrokerNotAvailable.code(), ..Default::default() },
    })
}

fn step(replica: &VerifiableReplica) -> VerifyStep {
    VerifyStep {
        at: TopicIdPartition { topic_id: TopicId(replica.topic_id), partition: replica.partition },
        next_offset: replica.next_offset,
        compared: replica.compare_from..replica.end_offset,
        offsets_per_digest: replica.offsets_per_digest,
    }
}

fn describe(verified: Verified) -> VerifiedReplica {
    let (unavailable, corruption, is_unrecoverable) = match verified.problem {
        None => (None, None, false),
        Some(VerifyProblem::Unavailable(cause)) => (Some(cause.into()), None, false),
        Some(VerifyProblem::Corrupt(cause)) => (None, Some(cause.into()), false),
        Some(VerifyProblem::Unrecoverable(cause)) => (None, Some(cause.into()), true),
    };
    let extent = verified.extent;
    VerifiedReplica {
        unavailable,
        corruption,
        is_unrecoverable,
        log_start_offset: extent.log_start_offset,
        high_watermark: extent.high_watermark,
        compacted_offset: extent.compacted_offset,
        is_compacted: extent.is_compacted,
        is_tiered: extent.is_tiered,
        size_bytes: extent.size_bytes as i64,
        next_offset: verified.next_offset,
        is_complete: verified.is_complete,
        read_bytes: verified.read_bytes as i64,
        rebuilt_files: verified.rebuilt_files as i32,
        rewritten_offset: verified.rewritten_offset,
        digests: verified.digests,
    }
}
