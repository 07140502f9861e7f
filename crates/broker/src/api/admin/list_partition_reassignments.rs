//! ListPartitionReassignments (key 46, KIP-455): partitions whose replicas are being moved.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftsman_metadata::PartitionImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse, OngoingPartitionReassignment,
    OngoingTopicReassignment,
};

use crate::api::authorize::{CLUSTER_REJECTION, rejectable};
use crate::api::cluster_view::node_ids;
use crate::api::{CloseReason, Context, Node};

rejectable!(
    ListPartitionReassignmentsRequest,
    Cluster,
    ListPartitionReassignmentsResponse { error_message: Some(CLUSTER_REJECTION.into()) }
);

/// Responds from the cached image. As in Kafka, unknown partitions are left out.
pub async fn handle(
    ctx: &Context<impl Node>,
    request: ListPartitionReassignmentsRequest,
    _version: i16,
) -> Result<ListPartitionReassignmentsResponse, CloseReason> {
    let image = ctx.state.metadata().load();
    let mut wanted: BTreeMap<&str, BTreeSet<i32>> = BTreeMap::new();
    for topic in request.topics.iter().flatten() {
        wanted.entry(topic.name.as_str()).or_default().extend(&topic.partition_indexes);
    }
    if request.topics.is_none() {
        for (topic, index) in image.moving.iter().filter_map(|at| Some((image.topic(at.topic_id)?, at.partition))) {
            wanted.entry(&topic.name).or_default().insert(index);
        }
    }
    let listed = wanted.iter().filter_map(|(name, indexes)| {
        let topic = image.topic_by_name(name)?;
        ongoing(name, indexes.iter().filter_map(|index| Some((index, topic.partition(*index)?))))
    });
    let topics = listed.collect();
    Ok(ListPartitionReassignmentsResponse { topics, ..Default::default() })
}

/// The topic's ongoing reassignments, or `None` if there are none.
fn ongoing<'a>(
    name: &str,
    partitions: impl Iterator<Item = (&'a i32, &'a Arc<PartitionImage>)>,
) -> Option<OngoingTopicReassignment> {
    let moving = partitions.filter(|(_, state)| state.is_moving());
    let partitions = moving.map(|(index, partition)| OngoingPartitionReassignment {
        partition_index: *index,
        replicas: node_ids(&partition.replicas),
        adding_replicas: node_ids(&partition.adding_replicas),
        removing_replicas: node_ids(&partition.removing_replicas),
    });
    let partitions: Vec<_> = partitions.collect();
    (!partitions.is_empty()).then(|| OngoingTopicReassignment { name: Str::copy_from(name), partitions })
}
