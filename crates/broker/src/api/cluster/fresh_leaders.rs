use std::sync::Arc;
use std::time::Duration;

use raftsman_env::time::{Instant, timeout_at};
use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_types::{BrokerId, LeaderEpoch, TopicId};

use crate::api::Context;

/// A Metadata request may be delayed until a failed leader is replaced, but only on a connection at least this old. A
/// client on a newer connection is probably bootstrapping, and should not be delayed.
const MIN_REFRESH_CONNECTION_AGE: Duration = Duration::from_secs(1);
/// A client may notice a dead leader before this broker does. This is how long a metadata refresh waits for the broker
/// to notice too. A killed process needs some tens of milliseconds to close its connections.
const LOSS_DETECTION_WAIT: Duration = Duration::from_millis(40);
/// How long a metadata refresh may wait for a new leader if this broker also lost its connection to the old leader.
const WAIT_TIMEOUT: Duration = Duration::from_millis(600);

/// Returns the image for a client's metadata refresh, after briefly waiting for failed leaders to be replaced.
///
/// A client usually refreshes its metadata because it has just lost a leader, and does so before a new leader can be
/// elected. If the response still names the old leader, librdkafka does not ask again for a second. So if this broker
/// cannot reach a leader either, the response waits a limited time for that leader to be replaced.
pub(crate) async fn await_fresh_leaders(ctx: &Context, topics: &[(Option<Str>, TopicId)]) -> Arc<MetadataImage> {
    let mut images = ctx.state.metadata.subscribe();
    let mut image = images.borrow_and_update().clone();
    if ctx.peer.connected_at.elapsed() < MIN_REFRESH_CONNECTION_AGE {
        return image;
    }
    let asked_at = Instant::now();
    let before = leaders(&image, topics);
    let this_broker = ctx.state.config.node_id;
    if before.iter().all(|(leader, _)| *leader == this_broker) {
        return image;
    }
    loop {
        let now = leaders(&image, topics);
        let lost = |id: BrokerId| id != this_broker && ctx.state.controller.lost_within(id, WAIT_TIMEOUT);
        let is_stale = now.iter().any(|(leader, _)| lost(*leader));
        let limit = if is_stale { WAIT_TIMEOUT } else { LOSS_DETECTION_WAIT };
        if asked_at.elapsed() >= limit || (!is_stale && now != before) {
            return image;
        }
        // Losing the connection to a leader does not change the image, so it does not end this wait. Wake up once after
        // `LOSS_DETECTION_WAIT` to check for such a loss.
        let next_look = if asked_at.elapsed() < LOSS_DETECTION_WAIT { LOSS_DETECTION_WAIT } else { limit };
        if let Ok(Ok(())) = timeout_at(asked_at + next_look, images.changed()).await {
            image = images.borrow_and_update().clone();
        }
    }
}

fn leaders(image: &MetadataImage, topics: &[(Option<Str>, TopicId)]) -> Vec<(BrokerId, LeaderEpoch)> {
    let found = topics.iter().filter_map(|(name, topic_id)| match name {
        Some(name) => image.topic_by_name(name),
        None => image.topic(*topic_id),
    });
    let partitions = found.flat_map(|topic| topic.partitions.values());
    partitions.map(|p| (p.leader.unwrap_or(BrokerId::NONE), p.leader_epoch)).collect()
}
