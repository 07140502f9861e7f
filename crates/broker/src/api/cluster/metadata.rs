//! Metadata (key 3): brokers, topics, partitions and their leaders. May create topics that a client
//! asks for.

use std::collections::HashSet;

use raftsman_env::time::Instant;
use raftsman_metadata::{MetadataImage, PartitionImage, TopicImage};
use raftsman_protocol::Str;
use raftsman_protocol::messages::metadata::{
    MetadataRequest, MetadataRequestTopic, MetadataResponse, MetadataResponseBroker, MetadataResponsePartition,
    MetadataResponseTopic,
};
use raftsman_types::{ErrorCode, TopicId, TopicIdPartition, is_internal_topic, validate_topic_name};

use crate::api::admin::auto_topics;
use crate::api::authorize::{Operation, Resource};
use crate::api::cluster_view::{ClusterView, node_ids};
use crate::api::metadata_lag::await_new_topics;
use crate::api::{CloseReason, Context};
use crate::steering::rules::{self, Occasion};

/// From this version on clients know LISTENER_NOT_FOUND.
const LISTENER_NOT_FOUND_FROM: i16 = 6;
/// From this version on a topic's name may be null in responses.
const NULL_NAME_FROM: i16 = 12;

/// Responds from the cached metadata image. If a requested topic is auto-created or was just created, first waits for
/// the topic to appear in that image.
pub async fn handle(ctx: &Context, request: MetadataRequest, version: i16) -> Result<MetadataResponse, CloseReason> {
    let wanted = request.topics.filter(|topics| version > 0 || !topics.is_empty());
    let named = wanted.iter().flatten().map(|topic| (topic.name.clone(), TopicId(topic.topic_id)));
    let mut named: Vec<_> = named.collect();
    await_new_topics(ctx, &named).await;
    let mut image = ctx.state.metadata.load();
    let creates = request.allow_auto_topic_creation && ctx.state.config.auto_create_topics;
    if let Some(wanted) = &wanted
        && creates
    {
        let missing = missing_topics(ctx, &image, wanted);
        if !missing.is_empty() {
            auto_topics::create(&ctx.state, &ctx.caller, &missing).await;
            image = ctx.state.metadata.load();
        }
    }
    if wanted.is_some() {
        // Wait for a topic's leaders only if the client may describe the topic. Otherwise the delay would reveal
        // that the topic exists.
        named.retain(|(name, _)| {
            name.as_ref().is_none_or(|name| ctx.permits(Operation::Describe, Resource::Topic(name)))
        });
        image = ctx.await_fresh_leaders(&named).await;
    }
    let view = ClusterView::new(ctx, &image);
    let brokers = brokers(ctx, &view, !named.is_empty());
    if brokers.is_empty() {
        ctx.before_response(Occasion::NoBrokers, "all brokers are fenced")?;
    }
    let response =
        TopicDescriber { ctx, view: &view, version, creates, operations: request.include_topic_authorized_operations };
    let topics = match wanted {
        None => image
            .topic_ids
            .values()
            .filter_map(|id| image.topic(*id))
            .filter_map(|t| response.describe_if_visible(t))
            .collect(),
        Some(wanted) => {
            let mut seen = HashSet::with_capacity(wanted.len());
            // A requested topic that has an id is deduplicated by the id alone, even if its entries have different
            // names.
            let key = |topic: &MetadataRequestTopic| match topic.topic_id.is_zero() {
                true => (topic.name.clone(), topic.topic_id),
                false => (None, topic.topic_id),
            };
            let once = wanted.into_iter().filter(|topic| seen.insert(key(topic)));
            once.map(|topic| response.describe_requested(&image, topic)).collect()
        }
    };
    ctx.before_response(Occasion::Metadata(view.leadership.get()), "this broker reaches no controller")?;
    let cluster_authorized_operations =
        if request.include_cluster_authorized_operations { ctx.cluster_operations() } else { i32::MIN };
    Ok(MetadataResponse {
        brokers,
        cluster_id: image.cluster_id.as_deref().map(Str::copy_from),
        controller_id: view.admin_target().0,
        topics,
        cluster_authorized_operations,
        ..Default::default()
    })
}

fn missing_topics(ctx: &Context, image: &MetadataImage, wanted: &[MetadataRequestTopic]) -> Vec<Str> {
    let mut seen = HashSet::new();
    let names = wanted.iter().filter(|topic| topic.topic_id.is_zero()).filter_map(|topic| topic.name.as_ref());
    names
        .filter(|name| image.topic_by_name(name).is_none() && validate_topic_name(name).is_ok())
        .filter(|name| ctx.permits(Operation::Describe, Resource::Topic(name)) && may_create(ctx, name))
        .filter(|name| seen.insert((*name).clone()))
        .cloned()
        .collect()
}

fn may_create(ctx: &Context, name: &str) -> bool {
    ctx.is_authorized_by_either((Operation::Create, Resource::Cluster), (Operation::Create, Resource::Topic(name)))
}

/// Lists the live brokers, and for some clients those that have just been fenced.
fn brokers(ctx: &Context, view: &ClusterView<'_>, names_topics: bool) -> Vec<MetadataResponseBroker> {
    let (library, peers) = (ctx.library(), ctx.state.metadata.peers());
    let is_listed = |id| peers.read(|peers| rules::is_listed(library, names_topics, id, peers, Instant::now()));
    view.brokers()
        .chain(view.fenced_brokers().filter(|(broker, _)| is_listed(broker.id)))
        .map(|(broker, endpoint)| MetadataResponseBroker {
            node_id: broker.id.0,
            host: view.hosts.of(broker, endpoint),
            port: i32::from(endpoint.port),
            rack: broker.rack.as_deref().map(Str::copy_from),
        })
        .collect()
}

/// Describes topics to one client.
struct TopicDescriber<'a> {
    ctx: &'a Context,
    view: &'a ClusterView<'a>,
    version: i16,
    /// Whether missing topics are created for this request.
    creates: bool,
    operations: bool,
}

impl TopicDescriber<'_> {
    /// Describes a topic for a request that asks for all topics. Returns `None` if the client may not describe it.
    fn describe_if_visible(&self, topic: &TopicImage) -> Option<MetadataResponseTopic> {
        self.ctx.permits(Operation::Describe, Resource::Topic(&topic.name)).then(|| self.describe(topic))
    }

    /// Describes a topic that was asked for by name or id.
    fn describe_requested(&self, image: &MetadataImage, topic: MetadataRequestTopic) -> MetadataResponseTopic {
        if topic.topic_id.is_zero() {
            return self.describe_by_name(image, topic.name);
        }
        let found = image.topic(TopicId(topic.topic_id));
        match found.filter(|topic| self.ctx.is_authorized(Operation::Describe, Resource::Topic(&topic.name))) {
            Some(topic) => self.describe(topic),
            None => {
                let name = if self.version >= NULL_NAME_FROM { None } else { Some(Str::default()) };
                let code =
                    if found.is_some() { ErrorCode::TopicAuthorizationFailed } else { ErrorCode::UnknownTopicId };
                rejected(code, name, TopicId(topic.topic_id))
            }
        }
    }

    fn describe_by_name(&self, image: &MetadataImage, name: Option<Str>) -> MetadataResponseTopic {
        let Some(name) = name else { return rejected(ErrorCode::InvalidRequest, Some(Str::default()), TopicId::ZERO) };
        if !self.ctx.is_authorized(Operation::Describe, Resource::Topic(&name)) {
            return rejected(ErrorCode::TopicAuthorizationFailed, Some(name), TopicId::ZERO);
        }
        match image.topic_by_name(&name) {
            Some(topic) => self.describe(topic),
            None if self.creates && !may_create(self.ctx, &name) => {
                rejected(ErrorCode::TopicAuthorizationFailed, Some(name), TopicId::ZERO)
            }
            None if validate_topic_name(&name).is_err() => {
                rejected(ErrorCode::InvalidTopicException, Some(name), TopicId::ZERO)
            }
            None => MetadataResponseTopic {
                topic_authorized_operations: self.operations(&name),
                ..rejected(ErrorCode::UnknownTopicOrPartition, Some(name), TopicId::ZERO)
            },
        }
    }

    fn operations(&self, topic: &str) -> i32 {
        if self.operations { self.ctx.authorized_operations(Resource::Topic(topic)) } else { i32::MIN }
    }

    fn describe(&self, topic: &TopicImage) -> MetadataResponseTopic {
        MetadataResponseTopic {
            error_code: ErrorCode::None.code(),
            name: Some(Str::copy_from(&topic.name)),
            topic_id: topic.id.0,
            is_internal: is_internal_topic(&topic.name),
            partitions: topic.partitions.iter().map(|(index, state)| self.partition(topic, *index, state)).collect(),
            topic_authorized_operations: self.operations(&topic.name),
        }
    }

    fn partition(&self, topic: &TopicImage, index: i32, state: &PartitionImage) -> MetadataResponsePartition {
        let leader = self.view.leader(TopicIdPartition { topic_id: topic.id, partition: index }, state);
        let error = match leader.error {
            ErrorCode::ListenerNotFound if self.version < LISTENER_NOT_FOUND_FROM => ErrorCode::LeaderNotAvailable,
            error => error,
        };
        MetadataResponsePartition {
            error_code: error.code(),
            partition_index: index,
            leader_id: leader.id.0,
            leader_epoch: state.leader_epoch.0,
            replica_nodes: node_ids(&state.replicas),
            isr_nodes: node_ids(&state.isr),
            offline_replicas: self.view.offline_replicas(state),
        }
    }
}

fn rejected(code: ErrorCode, name: Option<Str>, id: TopicId) -> MetadataResponseTopic {
    let is_internal = name.as_deref().is_some_and(is_internal_topic);
    MetadataResponseTopic { error_code: code.code(), name, topic_id: id.0, is_internal, ..Default::default() }
}
