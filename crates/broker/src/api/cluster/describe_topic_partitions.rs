//! DescribeTopicPartitions (key 75, KIP-966): describes partitions, including their eligible leader replicas (ELR). The
//! response is paginated.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use raftsman_metadata::{MetadataImage, PartitionImage, TopicImage};
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_topic_partitions::{
    Cursor, DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse,
    DescribeTopicPartitionsResponsePartition as Partition, DescribeTopicPartitionsResponseTopic as Topic,
};
use raftsman_types::{ErrorCode, TopicId, TopicIdPartition, is_internal_topic, validate_topic_name};

use crate::api::authorize::{Operation, Resource};
use crate::api::cluster_view::{ClusterView, node_ids};
use crate::api::metadata_lag::await_new_topics;
use crate::api::{CloseReason, Context};

/// The maximum number of partitions in a response (`max.request.partition.size.limit` in Kafka).
const MAX_PARTITIONS: usize = 2000;

/// Responds from the cached image, after waiting for newly created topics to appear in it. Topics are sorted by name.
pub async fn handle(
    ctx: &Context,
    request: DescribeTopicPartitionsRequest,
    _version: i16,
) -> Result<DescribeTopicPartitionsResponse, CloseReason> {
    let named: Vec<_> = request.topics.iter().map(|topic| (Some(topic.name.clone()), TopicId::ZERO)).collect();
    await_new_topics(ctx, &named).await;
    let image = ctx.state.metadata.load();
    let (from_topic, from_partition) = match &request.cursor {
        Some(cursor) if cursor.partition_index < 0 => {
            return Err(CloseReason::because("DescribeTopicPartitions with a negative partition in its cursor"));
        }
        Some(cursor) => (cursor.topic_name.clone(), cursor.partition_index),
        None => (Str::default(), 0),
    };
    let limit = usize::try_from(request.response_partition_limit).unwrap_or(0).clamp(1, MAX_PARTITIONS);
    let mut page = Page { ctx, view: ClusterView::new(ctx, &image), left: limit, topics: Vec::new(), next: None };
    let asked: BTreeSet<&str> = request.topics.iter().map(|topic| topic.name.as_str()).collect();
    let from = (Bound::Included(from_topic.as_str()), Bound::Unbounded);
    let all = image.topic_ids.range::<_, str>(from).take_while(|_| asked.is_empty()).map(|(name, _)| &**name);
    for name in asked.range(from_topic.as_str()..).copied().chain(all) {
        let first = if name == from_topic.as_str() { from_partition } else { 0 };
        if !page.add(&image, &Str::copy_from(name), first, asked.is_empty()) {
            break;
        }
    }
    Ok(DescribeTopicPartitionsResponse { topics: page.topics, next_cursor: page.next, ..Default::default() })
}

/// A response page that is being built.
struct Page<'a> {
    ctx: &'a Context,
    view: ClusterView<'a>,
    left: usize,
    topics: Vec<Topic>,
    next: Option<Cursor>,
}

impl Page<'_> {
    /// Adds a topic's partitions to the page, starting at index `first`. Returns false once the page is full.
    fn add(&mut self, image: &MetadataImage, name: &Str, first: i32, asked_all: bool) -> bool {
        let resource = Resource::Topic(name);
        let may = match asked_all {
            true => self.ctx.permits(Operation::Describe, resource),
            false => self.ctx.is_authorized(Operation::Describe, resource),
        };
        let code = match may {
            false => ErrorCode::TopicAuthorizationFailed,
            true if validate_topic_name(name).is_err() => ErrorCode::InvalidTopicException,
            true => ErrorCode::UnknownTopicOrPartition,
        };
        let Some(topic) = image.topic_by_name(name).filter(|_| may) else {
            // If the client asked for all topics, deleted and unauthorized topics are omitted without an error.
            if !asked_all {
                self.topics.push(Topic {
                    error_code: code.code(),
                    name: Some(name.clone()),
                    topic_authorized_operations: if may { self.ctx.authorized_operations(resource) } else { i32::MIN },
                    ..Default::default()
                });
            }
            return true;
        };
        if self.left == 0 {
            self.next = Some(Cursor { topic_name: name.clone(), partition_index: first });
            return false;
        }
        let (partitions, next) = self.partitions(topic, first);
        self.topics.push(Topic {
            name: Some(name.clone()),
            topic_id: topic.id.0,
            is_internal: is_internal_topic(name),
            partitions,
            topic_authorized_operations: self.ctx.authorized_operations(resource),
            ..Default::default()
        });
        self.next = next.map(|partition_index| Cursor { topic_name: name.clone(), partition_index });
        self.next.is_none()
    }

    fn partitions(&mut self, topic: &TopicImage, first: i32) -> (Vec<Partition>, Option<i32>) {
        let mut rest = topic.partitions.range(first..);
        let taken: Vec<(&i32, &Arc<PartitionImage>)> = rest.by_ref().take(self.left).collect();
        self.left -= taken.len();
        let partitions = taken.into_iter().map(|(index, state)| self.partition(topic, *index, state)).collect();
        (partitions, rest.next().map(|(index, _)| *index))
    }

    fn partition(&self, topic: &TopicImage, index: i32, state: &PartitionImage) -> Partition {
        let leader = self.view.leader(TopicIdPartition { topic_id: topic.id, partition: index }, state);
        Partition {
            error_code: leader.error.code(),
            partition_index: index,
            leader_id: leader.id.0,
            leader_epoch: state.leader_epoch.0,
            replica_nodes: node_ids(&state.replicas),
            isr_nodes: node_ids(&state.isr),
            eligible_leader_replicas: Some(node_ids(&state.elr)),
            last_known_elr: Some(state.last_known_leader.iter().map(|id| id.0).collect()),
            offline_replicas: self.view.offline_replicas(state),
        }
    }
}
