//! Delays responses until metadata that this broker has received is visible to request handlers.
//!
//! Replicas apply new metadata before request handlers see it. A replica may therefore briefly reject a request for a
//! partition that Metadata responses still list. A rejected client refreshes its metadata, so the error response is
//! delayed until that refresh would show the change. The delay prevents two problems:
//!
//! - The client could miss a topic's deletion, and skip records by reusing its old offsets after the topic is
//!   recreated.
//! - The refresh could name this broker as the leader again, and librdkafka would not retry the refresh for a second.

use std::time::Duration;

use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_types::{ErrorCode, TopicId};

use crate::api::{Context, Node};

/// Returns the longest time for which a response with this error is delayed, or `None` if it is not delayed. The delay
/// ends when request handlers see the metadata that caused the error, which usually takes milliseconds.
fn max_wait(rejection: ErrorCode) -> Option<Duration> {
    match rejection {
        ErrorCode::UnknownTopicOrPartition => Some(Duration::from_secs(5)),
        ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch => Some(Duration::from_millis(100)),
        _ => None,
    }
}

/// How long a Metadata or describe request waits for a new topic to become visible. The topic may be queued behind a
/// slow metadata change, as when this broker takes over hundreds of partitions from a broker that has stopped.
const TOPICS_TIMEOUT: Duration = Duration::from_secs(1);

/// If this broker has received metadata that creates, deletes or expands one of `topics`, waits up to `TOPICS_TIMEOUT`
/// for request handlers to see that metadata. Without this wait, a client might not find a topic that it has just
/// created through another broker.
pub(crate) async fn await_new_topics(ctx: &Context<impl Node>, topics: &[(Option<Str>, TopicId)]) {
    let seen = ctx.state.metadata().load();
    let received = ctx.state.metadata().received();
    let topic = |image: &MetadataImage, (name, id): &(Option<Str>, TopicId)| {
        let topic = if let Some(name) = name { image.topic_by_name(name) } else { image.topic(*id) };
        topic.map(|topic| (topic.id, topic.partitions.len()))
    };
    if received.version > seen.version && topics.iter().any(|asked| topic(&received, asked) != topic(&seen, asked)) {
        ctx.state.metadata().wait_for_version(received.version, TOPICS_TIMEOUT).await;
    }
}

/// Delays an error response until this broker's metadata cache has caught up with its replica manager, which applies
/// new metadata first, or until [`max_wait`] has passed. Does nothing unless one of `outcomes` is an error that a
/// metadata change can cause.
pub(crate) async fn await_metadata(ctx: &Context, outcomes: impl Iterator<Item = ErrorCode>) {
    let Some(max_wait) = outcomes.filter_map(max_wait).max() else { return };
    let version = ctx.state.replicas.metadata_version();
    if !ctx.state.metadata.wait_for_version(version, max_wait).await {
        tracing::debug!(version, "a request was denied by metadata that is not published yet");
    }
}
