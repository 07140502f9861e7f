//! Compares a stored share state with its partition's log, on any broker. The partition leader drops the state of lost
//! records only when it loads the share partition, so administrators' requests must not take a stored state as it is.

use std::sync::Arc;
use std::time::Duration;

use raftsman_coordinator::share_state::{Action, EpochEnd, EpochHistory, Stored};
use raftsman_protocol::Str;
use raftsman_protocol::messages::offset_for_leader_epoch::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use raftsman_types::{ErrorCode, LeaderEpoch, Offset, TopicIdPartition};

use super::offsets::ask;
use crate::api::Context;

const VERSION: i16 = 4;
const TIMEOUT: Duration = Duration::from_secs(5);
const MAX_BUCKET_WAIT: Duration = Duration::from_millis(500);

/// The partition's leader epoch according to this broker's metadata.
pub(super) fn current_epoch(ctx: &Context, at: TopicIdPartition) -> Result<LeaderEpoch, ErrorCode> {
    let image = ctx.state.metadata.load();
    image.partition(at).map(|partition| partition.leader_epoch).ok_or(ErrorCode::UnknownTopicOrPartition)
}

/// A summary from another broker has no state batches. If the summary has finished records, reads and returns the full
/// state, which includes the batches.
pub(super) async fn with_batches(
    ctx: &Context,
    group: &Str,
    at: TopicIdPartition,
    summary: Arc<Stored>,
) -> Result<Arc<Stored>, ErrorCode> {
    if summary.finished_count == 0 || !summary.batches.is_empty() {
        return Ok(summary);
    }
    // The read passes the stored leader epoch, so that it does not change the share state.
    let read = Action::Read { leader_epoch: summary.leader_epoch };
    Ok(ask(ctx, group, at.topic_id.0, at.partition, read).await?.unwrap_or_default())
}

/// Returns a state or a summary without the offsets that the log has lost. The stored state does not change.
pub(super) async fn in_current_log(
    ctx: &Context,
    group: &Str,
    at: TopicIdPartition,
    stored: Arc<Stored>,
) -> Result<Arc<Stored>, ErrorCode> {
    let epoch = current_epoch(ctx, at)?;
    if !stored.history.is_before(epoch) {
        return Ok(stored);
    }
    let stored = with_batches(ctx, group, at, stored).await?;
    Ok(Arc::new(match common_end(ctx, at, epoch, &stored.history).await? {
        Some(end) => Stored { history: EpochHistory::of_epoch(epoch), ..stored.truncated(end) },
        // A leader has just written the state, so nothing is removed. `truncated` is called only to count the finished
        // records, because a read does not return that count.
        None => stored.truncated(Offset::MAX),
    }))
}

/// The offset up to which the log in `leader_epoch` has the records that `history` refers to. `None` if there is
/// nothing to compare.
pub(super) async fn common_end(
    ctx: &Context,
    at: TopicIdPartition,
    leader_epoch: LeaderEpoch,
    history: &EpochHistory,
) -> Result<Option<Offset>, ErrorCode> {
    let mut comparison = history.compare(leader_epoch);
    while let Some(epoch) = comparison.next_epoch() {
        comparison.observe(epoch_end(ctx, at, leader_epoch, epoch).await.ok_or(ErrorCode::LeaderNotAvailable)?);
    }
    Ok(comparison.common_end())
}

/// Asks the leader in `leader_epoch` where `epoch` ends. Returns `None` if the lookup fails.
async fn epoch_end(
    ctx: &Context,
    at: TopicIdPartition,
    leader_epoch: LeaderEpoch,
    epoch: LeaderEpoch,
) -> Option<EpochEnd> {
    let image = ctx.state.metadata.load();
    let leader = image.partition(at)?.leader?;
    if leader == ctx.state.config.node_id {
        let deadline = ctx.state.replicas.bucket_deadline(Some(MAX_BUCKET_WAIT));
        return ctx.state.replicas.epoch_end(deadline, at, Some(leader_epoch), epoch).await.ok();
    }
    let partition = OffsetForLeaderPartition {
        partition: at.partition,
        current_leader_epoch: leader_epoch.0,
        leader_epoch: epoch.0,
    };
    let topic = Str::copy_from(&image.topic(at.topic_id)?.name);
    let topics = vec![OffsetForLeaderTopic { topic, partitions: vec![partition] }];
    let request = OffsetForLeaderEpochRequest { replica_id: -1, topics };
    let mut response = ctx.state.transactions.peers().ask(leader, &request, VERSION, TIMEOUT).await.ok()?;
    let found = response.topics.pop()?.partitions.pop().filter(|found| found.error_code == ErrorCode::None.code())?;
    Some((found.end_offset >= 0).then_some((LeaderEpoch(found.leader_epoch), found.end_offset)))
}
