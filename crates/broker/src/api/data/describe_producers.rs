//! DescribeProducers (key 61, KIP-664): the state of a partition's idempotent and transactional producers.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_log::ActiveProducer;
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_producers::{
    DescribeProducersRequest, DescribeProducersResponse, DescribedProducersPartition, DescribedProducersTopic,
    ProducerState,
};
use raftsman_types::{ErrorCode, TopicIdPartition, validate_topic_name};

use crate::api::admin::forward::Outcome;
use crate::api::authorize::{Operation, Resource};
use crate::api::metadata_lag::await_metadata;
use crate::api::{CloseReason, Context};

/// Describes the producers of each partition. As in Kafka, followers serve this request too, because a client can
/// choose to query a specific replica.
pub async fn handle(
    ctx: &Context,
    request: DescribeProducersRequest,
    _version: i16,
) -> Result<DescribeProducersResponse, CloseReason> {
    // Remove duplicate partitions to bound the response size. A partition takes only four bytes in the request, but can
    // add thousands of producers to the response.
    let mut seen: BTreeMap<Str, BTreeSet<i32>> = BTreeMap::new();
    let topics = request.topics.into_iter().map(|topic| {
        let seen = seen.entry(topic.name.clone()).or_default();
        let partitions = topic.partition_indexes.into_iter().filter(|partition| seen.insert(*partition));
        let partitions = partitions.map(|partition| describe(ctx, &topic.name, partition)).collect();
        DescribedProducersTopic { partitions, name: topic.name }
    });
    let topics: Vec<DescribedProducersTopic> = topics.collect();
    let codes = topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.error_code);
    await_metadata(ctx, codes.map(ErrorCode::from_code)).await;
    Ok(DescribeProducersResponse { topics, ..Default::default() })
}

fn describe(ctx: &Context, topic: &Str, partition_index: i32) -> DescribedProducersPartition {
    match producers(ctx, topic, partition_index) {
        Ok(producers) => DescribedProducersPartition {
            partition_index,
            active_producers: producers.into_iter().map(state).collect(),
            ..Default::default()
        },
        Err(Outcome { code, message }) => DescribedProducersPartition {
            partition_index,
            error_code: code.code(),
            error_message: message,
            ..Default::default()
        },
    }
}

fn producers(ctx: &Context, topic: &str, partition: i32) -> Result<Vec<ActiveProducer>, Outcome> {
    validate_topic_name(topic).map_err(|error| Outcome::of(ErrorCode::InvalidTopicException, error.to_string()))?;
    if !ctx.is_authorized(Operation::Read, Resource::Topic(topic)) {
        return Err(Outcome::of(ErrorCode::TopicAuthorizationFailed, "Topic authorization failed."));
    }
    let image = ctx.state.metadata.load();
    let found = image.topic_by_name(topic).filter(|topic| topic.partition(partition).is_some());
    let unknown = || Outcome::of(ErrorCode::UnknownTopicOrPartition, "This server does not host this topic-partition.");
    let at = TopicIdPartition { topic_id: found.ok_or_else(unknown)?.id, partition };
    ctx.state.replicas.active_producers(at).map_err(|error| Outcome::of(error.error_code(), error.to_string()))
}

fn state(producer: ActiveProducer) -> ProducerState {
    ProducerState {
        producer_id: producer.id.0,
        producer_epoch: producer.epoch.0.into(),
        last_sequence: producer.last_sequence,
        last_timestamp: producer.last_timestamp,
        coordinator_epoch: producer.coordinator_epoch,
        current_txn_start_offset: producer.transaction_start,
    }
}
