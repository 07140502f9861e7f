//! Lets consumers fetch from a follower in their own rack (KIP-392), which reduces the cost of cross-zone traffic.

use raftsman_types::{BrokerId, Offset, TopicIdPartition};

use crate::api::Context;

/// Returns the preferred read replica for a consumer in `rack`, if there is one. Returns `None` if the leader is in
/// that rack, or if `replica.selector.class` does not enable rack-aware selection.
#[inline]
pub(super) fn nearest(ctx: &Context, at: TopicIdPartition, fetch_offset: Offset, rack: &str) -> Option<BrokerId> {
    let config = &ctx.state.config;
    if rack.is_empty() || !config.reads_from_nearest || config.rack.as_deref() == Some(rack) {
        return None;
    }
    let image = ctx.state.metadata.load();
    let mut near = ctx.state.replicas.followers_with(at, fetch_offset);
    near.retain(|broker| {
        let registered = image.broker(*broker).filter(|broker| broker.rack.as_deref() == Some(rack));
        registered.is_some_and(|broker| broker.listener(&ctx.peer.listener).is_some())
    });
    // Spreads a topic's partitions over several followers in the rack.
    near.get(at.partition as usize % near.len().max(1)).copied()
}
