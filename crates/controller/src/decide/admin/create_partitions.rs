//! Adds partitions to topics.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_metadata::{MetadataImage, Operation, Resource, TopicImage};
use raftsman_protocol::Str;
use raftsman_protocol::messages::create_partitions::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreatePartitionsTopic, CreatePartitionsTopicResult,
};
use raftsman_types::{BrokerId, ErrorCode};
use rand::Rng;

use super::allowance::Allowance;
use super::call::Call;
use crate::decide::context::{Decision, DecisionContext, Draft, RequestError, check_not_mirrored, rejection};
use crate::decide::partitions::assignment::{
    MAX_PARTITIONS_PER_REQUEST, broker_ids, check_limits, check_manual_assignment, check_not_cordoned, create,
};
use crate::decide::partitions::limits::Limits;
use crate::decide::partitions::placement::Placement;
use crate::decide::partitions::reassignment::target_replicas;

/// The first API version that supports THROTTLING_QUOTA_EXCEEDED.
const QUOTA_ERROR_FROM: i16 = 3;

pub(super) fn create_partitions(
    call: &Call<'_>,
    request: &CreatePartitionsRequest,
    rng: &mut impl Rng,
) -> Decision<CreatePartitionsResponse> {
    let mut times: BTreeMap<&Str, u32> = BTreeMap::new();
    for topic in &request.topics {
        *times.entry(&topic.name).or_default() += 1;
    }
    let mut draft = Draft::new(call.context.image);
    let mut partitions_left = MAX_PARTITIONS_PER_REQUEST;
    let mut allowance = Allowance::new(call, QUOTA_ERROR_FROM, request.validate_only);
    let mut results = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let planned = if !call.is_authorized(Operation::Alter, Resource::Topic(&topic.name)) {
            Err(rejection(ErrorCode::TopicAuthorizationFailed, "Authorization failed."))
        } else if times.get(&topic.name).is_some_and(|times| *times > 1) {
            Err(rejection(ErrorCode::InvalidRequest, "Duplicate topic in request."))
        } else {
            check_not_mirrored(draft.image(), &topic.name)
                .and_then(|()| plan(call.context, draft.image(), topic, &mut partitions_left, rng))
        };
        let (code, message) = match planned.and_then(|plan| allowance.take(plan.1.len()).map(|()| plan)) {
            Ok((known, added)) => {
                draft.as_one_entry(|draft| {
                    for (partition, replicas) in (known.partitions.len() as i32..).zip(added) {
                        create(draft, known.id, &known.name, partition, replicas);
                    }
                });
                (ErrorCode::None, None)
            }
            Err(error) => (error.code, Some(error.message.into())),
        };
        results.push(CreatePartitionsTopicResult {
            name: topic.name.clone(),
            error_code: code.code(),
            error_message: message,
        });
    }
    let throttle_time_ms = allowance.throttle_time_ms();
    draft.with_response(CreatePartitionsResponse { throttle_time_ms, results }, request.validate_only)
}

type Plan = (Arc<TopicImage>, Vec<Vec<BrokerId>>);

pub(super) fn plan(
    context: &DecisionContext<'_>,
    image: &MetadataImage,
    topic: &CreatePartitionsTopic,
    partitions_left: &mut usize,
    rng: &mut impl Rng,
) -> Result<Plan, RequestError> {
    let known = image.topic_by_name(&topic.name).ok_or_else(|| {
        rejection(ErrorCode::UnknownTopicOrPartition, "This server does not host this topic-partition.")
    })?;
    let present = known.partitions.len() as i32;
    if topic.count == present {
        let message = format!("Topic already has {present} partition(s).");
        return Err(rejection(ErrorCode::InvalidPartitions, message));
    }
    if topic.count < present {
        let message = format!(
            "The topic {} currently has {present} partition(s); {} would not be an increase.",
            topic.name, topic.count
        );
        return Err(rejection(ErrorCode::InvalidPartitions, message));
    }
    let added = (topic.count - present) as usize;
    // Take the replication factor from an existing partition. During a reassignment, count only its target replicas.
    let replication_factor = known.partitions.values().next().map_or(1, |partition| target_replicas(partition).len());
    check_limits(added, replication_factor, *partitions_left)?;
    let limits = Limits::new(context, image);
    let mut admit = |replicas: Vec<Vec<BrokerId>>| {
        *partitions_left -= added;
        limits.check_partitions(&known.name, known.partitions.len(), &replicas)?;
        Ok((known.clone(), replicas))
    };
    let Some(assignments) = &topic.assignments else {
        let racks = image.preferred_racks(&known.name);
        let mut placement = Placement::new(image).within(&limits).preferring(&racks);
        if let Some(problem) = placement.problem(replication_factor) {
            return Err(rejection(ErrorCode::InvalidReplicationFactor, problem));
        }
        known.partitions.values().for_each(|partition| placement.count(&partition.replicas));
        return admit((0..added).map(|_| placement.place(replication_factor, rng)).collect());
    };
    if assignments.len() != added {
        let message = format!(
            "Attempted to add {added} additional partition(s), but only {} assignment(s) were specified.",
            assignments.len()
        );
        return Err(rejection(ErrorCode::InvalidReplicaAssignment, message));
    }
    let replicas: Vec<Vec<BrokerId>> = assignments.iter().map(|given| broker_ids(&given.broker_ids)).collect();
    for (partition, replicas) in (present..).zip(&replicas) {
        check_manual_assignment(image, partition, replicas, Some(replication_factor))?;
        check_not_cordoned(image, replicas)?;
    }
    admit(replicas)
}
