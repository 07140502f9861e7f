//! Lets consumers fetch from a follower in their own rack (KIP-392), which reduces the cost of cross-zone traffic.

use raftsman_types::{BrokerId, Offset};

use super::resolver::ResolvedPartition;
use crate::api::Context;

/// Returns the preferred read replica for a consumer in `rack`, if there is one. Returns `None` if this broker is in
/// that rack and in sync, or if `replica.selector.class` does not enable rack-aware selection.
pub(super) fn nearest(
    ctx: &Context,
    resolved: ResolvedPartition,
    fetch_offset: Offset,
    rack: &str,
) -> Option<BrokerId> {
    let config = &ctx.state.config;
    let at = resolved.at;
    // Do not redirect the consumer during a controller quorum outage, because the follower would send it back.
    if rack.is_empty() || !config.reads_from_nearest || !ctx.state.replicas.is_in_contact() {
        return None;
    }
    if config.rack.as_deref() == Some(rack) {
        // A follower outside the ISR returns the leader as the preferred read replica. It does not return an error,
        // because kafka-python would then keep fetching from the follower.
        return if resolved.is_in_sync { None } else { ctx.state.metadata.load().partition(at)?.leader };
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
