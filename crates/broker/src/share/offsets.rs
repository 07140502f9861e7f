//! Looks up offsets in the log of a led partition.

use std::time::Duration;

use raftsman_replica::Isolation;
use raftsman_settings::ShareBegin;
use raftsman_types::{ErrorCode, LeaderEpoch, Offset, TopicIdPartition};

use super::Shared;

/// Special timestamps of ListOffsets.
pub(super) const LATEST: i64 = -1;
pub(super) const EARLIEST: i64 = -2;

/// Returns where a new group starts: at `share.auto.offset.reset`, but never after a record that is not yet due.
pub(super) async fn first_offset(
    shared: &Shared,
    at: TopicIdPartition,
    leader_epoch: LeaderEpoch,
    begins: ShareBegin,
    latest: Offset,
) -> Result<Offset, ErrorCode> {
    let image = shared.image();
    let delay_ms = image.topic(at.topic_id).and_then(|topic| image.delivery_delay_ms(topic));
    let ago = match begins {
        ShareBegin::Earliest => return offset_at(shared, at, leader_epoch, EARLIEST).await,
        ShareBegin::Latest if delay_ms.is_none() => return Ok(latest),
        ShareBegin::Latest => Duration::ZERO,
        ShareBegin::Ago(ago) => ago,
    };
    let ago_ms = i64::try_from(ago.as_millis()).unwrap_or(i64::MAX).max(delay_ms.unwrap_or(0));
    let since = shared.replicas.wall_time().0.saturating_sub(ago_ms).max(0);
    let found = offset_at(shared, at, leader_epoch, since).await?;
    Ok(if found < 0 { latest } else { found.min(latest) })
}

pub(super) async fn offset_at(
    shared: &Shared,
    at: TopicIdPartition,
    leader_epoch: LeaderEpoch,
    timestamp: i64,
) -> Result<Offset, ErrorCode> {
    let listed = shared.replicas.await_list_offset(at, timestamp, Isolation::ReadUncommitted, Some(leader_epoch)).await;
    listed.map(|listed| listed.offset).map_err(|error| error.error_code())
}
