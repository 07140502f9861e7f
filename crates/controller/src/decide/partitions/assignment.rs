//! Validates the replica assignments of new partitions, and builds their initial state.

use std::sync::Arc;

use raftsman_metadata::{MetadataImage, MetadataRecord, PartitionImage, RecoveryState};
use raftsman_types::{BrokerId, ErrorCode, LeaderEpoch, PartitionEpoch, TopicId};

use super::reassignment::new_directory;
use crate::decide::context::{Draft, RequestError, Standing, rejection};

/// The maximum number of partitions that one request may create. This is Kafka's limit.
pub(in crate::decide) const MAX_PARTITIONS_PER_REQUEST: usize = 10_000;

/// The maximum number of replicas that one request may add to a topic. All of a topic's new replicas have to fit into
/// one entry of the metadata log.
const MAX_REPLICAS_PER_TOPIC: usize = 200_000;

/// The maximum number of replicas of a partition. Kafka stores the replication factor in 16 bits.
const MAX_REPLICAS: usize = 32_767;

/// Checks that the partitions and replicas that a request adds to a topic are within the limits. `partitions_left` is
/// the number of partitions that the request may still create.
pub(in crate::decide) fn check_limits(
    partitions: usize,
    replication_factor: usize,
    partitions_left: usize,
) -> Result<(), RequestError> {
    let message = if partitions > partitions_left {
        format!(
            "Excessively large number of partitions per request: the maximum is {MAX_PARTITIONS_PER_REQUEST}; spread \
             them over more requests."
        )
    } else if partitions.saturating_mul(replication_factor) > MAX_REPLICAS_PER_TOPIC {
        format!(
            "One request adds at most {MAX_REPLICAS_PER_TOPIC} replicas to a topic: ask for fewer partitions, and add the others afterwards."
        )
    } else {
        return Ok(());
    };
    Err(rejection(ErrorCode::PolicyViolation, message))
}

pub(in crate::decide) fn broker_ids(ids: &[i32]) -> Vec<BrokerId> {
    ids.iter().copied().map(BrokerId).collect()
}

/// Validates the replicas that an administrator has assigned to a partition. The error messages match Kafka's.
pub(in crate::decide) fn check_manual_assignment(
    image: &MetadataImage,
    partition: i32,
    replicas: &[BrokerId],
    replication_factor: Option<usize>,
) -> Result<(), RequestError> {
    let invalid = |message: String| Err(rejection(ErrorCode::InvalidReplicaAssignment, message));
    if replicas.is_empty() {
        return invalid("The manual partition assignment includes an empty replica list.".to_owned());
    }
    if replicas.len() > MAX_REPLICAS {
        return invalid(format!("The manual partition assignment of partition {partition} has too many replicas."));
    }
    let mut sorted = replicas.to_vec();
    sorted.sort_unstable();
    if let Some(pair) = sorted.windows(2).find(|pair| pair[0] == pair[1]) {
        return invalid(format!("The manual partition assignment includes the broker {} more than once.", pair[0]));
    }
    if let Some(unknown) = replicas.iter().find(|id| image.broker(**id).is_none()) {
        return invalid(format!(
            "The manual partition assignment includes broker {unknown}, but no such broker is registered."
        ));
    }
    if let Some(expected) = replication_factor.filter(|expected| *expected != replicas.len()) {
        return invalid(format!(
            "The manual partition assignment includes a partition with {} replica(s), but this is not consistent with previous \
             partitions, which have {expected} replica(s).",
            replicas.len()
        ));
    }
    if !replicas.iter().any(|id| image.is_active(*id)) {
        return invalid(format!(
            "All brokers specified in the manual partition assignment for partition {partition} are fenced or in controlled shutdown."
        ));
    }
    Ok(())
}

/// Checks that no new replica goes to a broker whose log directories are all cordoned (KIP-1066).
pub(in crate::decide) fn check_not_cordoned<'a>(
    image: &MetadataImage,
    new: impl IntoIterator<Item = &'a BrokerId>,
) -> Result<(), RequestError> {
    let is_cordoned = |id: &&BrokerId| image.broker(**id).is_some_and(|broker| image.is_cordoned(broker));
    match new.into_iter().find(is_cordoned) {
        Some(id) => {
            let message = format!("Broker {id} gets no new replicas: all its log directories are cordoned.");
            Err(rejection(ErrorCode::InvalidReplicaAssignment, message))
        }
        None => Ok(()),
    }
}

pub(in crate::decide) fn create(
    draft: &mut Draft,
    topic_id: TopicId,
    topic: &str,
    partition: i32,
    replicas: Vec<BrokerId>,
) {
    let state = Arc::new(first_state(draft.image(), topic, replicas));
    draft.push(MetadataRecord::CreatePartition { topic_id, partition, state });
}

/// Returns the initial state of a new partition. The ISR contains all replicas on active brokers, and there must be at
/// least one such replica. The first ISR member leads, unless another has a better standing.
pub(in crate::decide) fn first_state(image: &MetadataImage, topic: &str, replicas: Vec<BrokerId>) -> PartitionImage {
    let isr: Vec<BrokerId> = replicas.iter().copied().filter(|id| image.is_active(*id)).collect();
    PartitionImage {
        directories: replicas.iter().map(|id| new_directory(image, *id)).collect(),
        adding_replicas: Vec::new(),
        removing_replicas: Vec::new(),
        elr: Vec::new(),
        last_known_leader: None,
        leader: isr.iter().copied().min_by_key(|id| Standing::recorded(image, *id)),
        leader_epoch: LeaderEpoch(0),
        partition_epoch: PartitionEpoch(0),
        recovery_state: RecoveryState::Recovered,
        durability: image.durability_of(topic, &replicas),
        isr,
        replicas,
    }
}
