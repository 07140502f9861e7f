//! Handles AlterPartitionReassignments, which starts or cancels partition reassignments (KIP-455).

use raftsman_metadata::{MetadataRecord, Operation, Resource};
use raftsman_protocol::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, ReassignablePartition,
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use raftsman_types::ErrorCode;
use rand::Rng;

use super::call::Call;
use crate::decide::context::{Decision, Draft, RequestError, rejection};
use crate::decide::partitions::assignment::{broker_ids, check_manual_assignment, check_not_cordoned};
use crate::decide::partitions::election::change_between;
use crate::decide::partitions::limits::Limits;
use crate::decide::partitions::reassignment::{
    cancel_reassignment, maybe_complete_reassignment, start_reassignment, target_replicas,
};

pub(super) fn alter_partition_reassignments(
    call: &Call<'_>,
    request: &AlterPartitionReassignmentsRequest,
    _rng: &mut impl Rng,
) -> Decision<AlterPartitionReassignmentsResponse> {
    let allow_replication_factor_change = request.allow_replication_factor_change;
    // If authorization fails, still build the full response. The Java client reports the error only if the response
    // lists every partition.
    let is_authorized = call.is_authorized(Operation::Alter, Resource::Cluster);
    let denial =
        || (!is_authorized).then(|| rejection(ErrorCode::ClusterAuthorizationFailed, "Cluster authorization failed."));
    let mut draft = Draft::new(call.context.image);
    let mut responses = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let partitions = draft.as_one_entry(|draft| {
            let alter_one = |wanted: &ReassignablePartition| {
                let error =
                    denial().or_else(|| alter(call, draft, &topic.name, wanted, allow_replication_factor_change).err());
                ReassignablePartitionResponse {
                    partition_index: wanted.partition_index,
                    error_code: error.as_ref().map_or(ErrorCode::None, |error| error.code).code(),
                    error_message: error.map(|error| error.message.into()),
                }
            };
            topic.partitions.iter().map(alter_one).collect()
        });
        responses.push(ReassignableTopicResponse { name: topic.name.clone(), partitions });
    }
    let response = AlterPartitionReassignmentsResponse {
        allow_replication_factor_change,
        error_code: denial().map_or(ErrorCode::None, |error| error.code).code(),
        error_message: denial().map(|error| error.message.into()),
        responses,
        ..Default::default()
    };
    draft.finish(response)
}

fn alter(
    call: &Call<'_>,
    draft: &mut Draft,
    name: &str,
    wanted: &ReassignablePartition,
    may_change_factor: bool,
) -> Result<(), RequestError> {
    let image = draft.image();
    let index = wanted.partition_index;
    let unknown = |message| rejection(ErrorCode::UnknownTopicOrPartition, message);
    let topic = image.topic_by_name(name).ok_or_else(|| unknown(format!("Unable to find a topic named {name}.")))?;
    let before = topic.partition(index).ok_or_else(|| unknown(format!("Unable to find partition {name}:{index}.")))?;
    let may_lose = image.unclean_leader_election(name, call.context.settings.unclean_leader_election);
    let after = match &wanted.replicas {
        None if !before.is_moving() => {
            return Err(rejection(ErrorCode::NoReassignmentInProgress, "No partition reassignment is in progress."));
        }
        None => cancel_reassignment(call.context, draft, topic, index, before, may_lose).ok_or_else(|| {
            let message = format!(
                "Unable to revert partition assignment for {name}:{index} because it would require an unclean leader election."
            );
            rejection(ErrorCode::InvalidReplicaAssignment, message)
        })?,
        Some(replicas) => {
            let target = broker_ids(replicas);
            check_manual_assignment(image, index, &target, None)?;
            check_not_cordoned(image, target.iter().filter(|id| !before.has_replica(**id)))?;
            // During a reassignment, the replication factor is the number of target replicas.
            let factor = target_replicas(before).len();
            if !may_change_factor && target.len() != factor {
                let message = format!("The replication factor is changed from {factor} to {}", target.len());
                return Err(rejection(ErrorCode::InvalidReplicationFactor, message));
            }
            Limits::new(call.context, image).check_move(name, before, &target)?;
            maybe_complete_reassignment(call.context, draft, topic, index, start_reassignment(image, topic, before, &target))
        }
    };
    if let Some(change) = change_between(topic, index, before, &after) {
        draft.push(MetadataRecord::ChangePartition(change));
        draft.may_split();
    }
    Ok(())
}
