//! Elects leaders at an administrator's request (KIP-183, KIP-460).

use raftsman_metadata::{MetadataRecord, Operation, Resource};
use raftsman_protocol::Str;
use raftsman_protocol::messages::elect_leaders::{
    ElectLeadersRequest, ElectLeadersResponse, PartitionResult, ReplicaElectionResult,
};
use raftsman_types::{BrokerId, ErrorCode};
use rand::Rng;

use super::call::Call;
use crate::decide::context::{Decision, Draft};
use crate::decide::partitions::election::{Election, Target};

/// From this version on the response has an error code for the whole request.
const TOP_LEVEL_ERROR_FROM: i16 = 1;

/// The election type of an ElectLeaders request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ElectionType {
    /// Elect the preferred replica (the first in the assignment), if it is in sync.
    Preferred,
    /// Elect any live replica of a leaderless partition, even if acknowledged records are lost.
    Unclean,
}

type PartitionOutcome = (ErrorCode, Option<String>);

pub(super) fn elect_leaders(
    call: &Call<'_>,
    request: &ElectLeadersRequest,
    _rng: &mut impl Rng,
) -> Decision<ElectLeadersResponse> {
    if !call.is_authorized(Operation::Alter, Resource::Cluster) {
        return rejected(call, request, ErrorCode::ClusterAuthorizationFailed, "Cluster authorization failed.");
    }
    let election_type = match request.election_type {
        0 => ElectionType::Preferred,
        1 => ElectionType::Unclean,
        other => return rejected(call, request, ErrorCode::InvalidRequest, &format!("Unknown election type {other}")),
    };
    let mut draft = Draft::new(call.context.image);
    let results = match &request.topic_partitions {
        Some(topics) => topics
            .iter()
            .map(|topic| {
                let outcomes = elect_in(call, &mut draft, &topic.topic, topic.partitions.iter(), election_type);
                ReplicaElectionResult { topic: topic.topic.clone(), partition_result: outcomes }
            })
            .collect(),
        None => elect_everywhere(call, &mut draft, election_type),
    };
    draft.finish(ElectLeadersResponse { replica_election_results: results, ..Default::default() })
}

/// Runs the election for every partition. Partitions that need no election are left out of the response.
fn elect_everywhere(call: &Call<'_>, draft: &mut Draft, election_type: ElectionType) -> Vec<ReplicaElectionResult> {
    let image = call.context.image;
    let mut results = Vec::with_capacity(image.topic_ids.len());
    for (name, id) in &image.topic_ids {
        let partitions = image.topic(*id).into_iter().flat_map(|topic| topic.partitions.keys());
        let mut partition_result = elect_in(call, draft, name, partitions, election_type);
        partition_result.retain(|result| result.error_code != ErrorCode::ElectionNotNeeded.code());
        results.push(ReplicaElectionResult { topic: Str::copy_from(name), partition_result });
    }
    results
}

fn elect_in<'a>(
    call: &Call<'_>,
    draft: &mut Draft,
    topic: &str,
    partitions: impl Iterator<Item = &'a i32>,
    election_type: ElectionType,
) -> Vec<PartitionResult> {
    draft
        .as_one_entry(|draft| partitions.map(|at| result(*at, elect(call, draft, topic, *at, election_type))).collect())
}

fn result(partition_id: i32, (code, message): PartitionOutcome) -> PartitionResult {
    PartitionResult { partition_id, error_code: code.code(), error_message: message.map(Str::from) }
}

fn elect(
    call: &Call<'_>,
    draft: &mut Draft,
    name: &str,
    partition: i32,
    election_type: ElectionType,
) -> PartitionOutcome {
    let Some(topic) = draft.image().topic_by_name(name).cloned() else {
        return (ErrorCode::UnknownTopicOrPartition, Some(format!("No such topic as {name}")));
    };
    let Some(before) = topic.partition(partition) else {
        return (ErrorCode::UnknownTopicOrPartition, Some(format!("No such partition as {name}-{partition}")));
    };
    let preferred: Option<BrokerId> = before.preferred_replica();
    let is_needed = match election_type {
        ElectionType::Preferred => before.leader.is_none() || before.leader != preferred,
        ElectionType::Unclean => before.leader.is_none(),
    };
    if !is_needed {
        let message = "Leader election not needed for topic partition.";
        return (ErrorCode::ElectionNotNeeded, Some(message.to_owned()));
    }
    let image = draft.image();
    let election = Election { context: call.context, draft, acceptable: &|id| image.is_active(id) };
    let wanted = Target {
        isr: before.isr.clone(),
        leader: if election_type == ElectionType::Preferred { preferred } else { None },
        unclean: election_type == ElectionType::Unclean,
        ..Target::default()
    };
    match election.change_for(&topic, partition, before, &wanted).filter(|change| change.leader.is_some()) {
        Some(change) => {
            draft.push(MetadataRecord::ChangePartition(change));
            draft.may_split();
            (ErrorCode::None, None)
        }
        None if election_type == ElectionType::Preferred => {
            let message = "The preferred leader was not available.";
            (ErrorCode::PreferredLeaderNotAvailable, Some(message.to_owned()))
        }
        None => {
            let message = "Eligible topic partition leaders are not available.";
            (ErrorCode::EligibleLeadersNotAvailable, Some(message.to_owned()))
        }
    }
}

/// Rejects the request, with `code` as the top-level error and as the error of each requested partition.
fn rejected(
    call: &Call<'_>,
    request: &ElectLeadersRequest,
    code: ErrorCode,
    message: &str,
) -> Decision<ElectLeadersResponse> {
    let results = request.topic_partitions.iter().flatten().map(|topic| ReplicaElectionResult {
        topic: topic.topic.clone(),
        partition_result: topic.partitions.iter().map(|id| result(*id, (code, Some(message.to_owned())))).collect(),
    });
    Decision::unchanged(ElectLeadersResponse {
        error_code: if call.version >= TOP_LEVEL_ERROR_FROM { code.code() } else { 0 },
        replica_election_results: results.collect(),
        ..Default::default()
    })
}
