//! Delays responses until metadata that this broker has received is visible to request handlers.
//!
//! Replicas apply new metadata before request handlers see it. A replica may therefore briefly reject a request for a
//! partition that Metadata responses still list. A rejected client refreshes its metadata, so the error response is
//! delayed until that refresh would show the change. The delay prevents two problems:
//!
//! - The client could miss a topic's deletion, and skip records by reusing its old offsets after the topic is
//!   recreated.
//! - The refresh could name this broker as the leader again, and librdkafka would not retry the refresh for a second.

use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_types::{ErrorCode, TopicId};

use crate::api::{Context, Node};
use crate::steering::waits;

/// If this broker has received metadata that creates, deletes or expands one of `topics`, waits up to [`waits::NEW_TOPIC`]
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
        ctx.state.metadata().wait_for_version(received.version, waits::NEW_TOPIC).await;
    }
}

/// Delays an error response until this broker's metadata cache has caught up with its replica manager, which applies
/// new metadata first, or until [`waits::for_metadata`] has passed. Does nothing unless one of `outcomes` is an error that a
/// metadata change can cause.
pub(crate) async fn await_metadata(ctx: &Context, outcomes: impl Iterator<Item = ErrorCode>) {
    let Some(max_wait) = outcomes.filter_map(waits::for_metadata).max() else { return };
    let version = ctx.state.replicas.metadata_version();
    if !ctx.state.metadata.wait_for_version(version, max_wait).await {
        tracing::debug!(version, "a request was denied by metadata that is not published yet");
    }
}
