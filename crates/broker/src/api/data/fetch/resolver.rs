//! Looks up the partitions of a fetch in the metadata, and authorizes them.

use std::sync::Arc;

use raftsman_metadata::TopicImage;
use raftsman_types::{ErrorCode, TopicIdPartition};

use crate::api::Context;
use crate::api::authorize::{Operation, Resource};
use crate::api::fetch_sessions::TopicKey;

/// A partition that exists, and that the client is authorized to read.
#[derive(Clone, Copy)]
pub(super) struct ResolvedPartition {
    pub at: TopicIdPartition,
    /// Whether this broker is in the partition's ISR.
    pub is_in_sync: bool,
    /// The topic's `delivery.delay.ms`, if it has one and the delay applies to this fetch.
    pub delay_ms: Option<i64>,
}

struct ResolvedTopic {
    image: Arc<TopicImage>,
    delay_ms: Option<i64>,
}

/// Resolves consecutive partitions of a topic with one lookup of the topic, its ACLs and its settings. Each pass over a
/// fetch's partitions needs a new resolver, so that a waiting fetch notices changes of the metadata.
pub(super) struct Resolver<'a> {
    ctx: &'a Context,
    /// Whether records are returned before they are due. Cluster links and the console ask for this, because they copy
    /// or inspect the log.
    ignores_delay: bool,
    last_topic: Option<(TopicKey, Result<ResolvedTopic, ErrorCode>)>,
}

impl<'a> Resolver<'a> {
    pub fn new(ctx: &'a Context, ignores_delay: bool) -> Resolver<'a> {
        Resolver { ctx, ignores_delay, last_topic: None }
    }

    pub fn resolve(&mut self, key: &TopicKey, partition: i32) -> Result<ResolvedPartition, ErrorCode> {
        let node_id = self.ctx.state.config.node_id;
        let topic = match &mut self.last_topic {
            Some((last_key, topic)) if last_key == key => topic,
            last_topic => &mut last_topic.insert((key.clone(), resolve_topic(self.ctx, key))).1,
        };
        let topic = topic.as_ref().map_err(|error| *error)?;
        let state = topic.image.partition(partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        Ok(ResolvedPartition {
            at: TopicIdPartition { topic_id: topic.image.id, partition },
            // A leader is always in the ISR, so the first test is only a shortcut. It avoids reading `isr`, which would
            // cost a CPU cache miss.
            is_in_sync: state.leader == Some(node_id) || state.isr.contains(&node_id),
            delay_ms: topic.delay_ms.filter(|_| !self.ignores_delay),
        })
    }
}

fn resolve_topic(ctx: &Context, key: &TopicKey) -> Result<ResolvedTopic, ErrorCode> {
    let image = ctx.state.metadata.load();
    let (name, found): (&str, _) = match key {
        TopicKey::Id(id) => {
            let found = image.topic(*id).ok_or(ErrorCode::UnknownTopicId)?;
            (&found.name, Some(found))
        }
        TopicKey::Name(name) => (name, image.topic_by_name(name)),
    };
    // Authorization comes first, so that an unauthorized client cannot learn whether the topic exists.
    if !ctx.is_authorized(Operation::Read, Resource::Topic(name)) {
        return Err(ErrorCode::TopicAuthorizationFailed);
    }
    let topic = found.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    Ok(ResolvedTopic { image: topic.clone(), delay_ms: image.delivery_delay_ms(topic) })
}
