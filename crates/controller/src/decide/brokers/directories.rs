//! Keeps track of the log directories that replicas are in, and handles lost directories (KIP-858).

use raftsman_metadata::{BrokerRegistration, MetadataRecord, PartitionImage};
use raftsman_types::{DirectoryId, TopicIdPartition};

use super::fencing::elect_leaderless;
use super::registration::MAX_DIRECTORIES;
use crate::decide::context::{BrokerReference, Decision, DecisionContext, Draft, RequestError, check_sender};
use crate::decide::partitions::election::{
    Election, Target, change_between, directory_of, is_in_missing_directory, partitions_where, without,
};

/// A broker's report of which log directory holds each of its replicas.
#[derive(Debug, Clone, PartialEq)]
pub struct AssignDirectories {
    pub sender: BrokerReference,
    pub assignments: Vec<DirectoryAssignment>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct DirectoryAssignment {
    pub directory: DirectoryId,
    pub partitions: Vec<TopicIdPartition>,
    /// Whether the directory has failed since the broker registered.
    pub failed: bool,
}

/// Handles the failure of a broker's log directories: removes their replicas from the ISR and ELR, and marks the
/// directories offline in the broker's registration.
///
/// Such a replica can still be elected as the last known leader (KIP-966), because a failed directory often works again
/// after a restart. Otherwise a partition whose other replicas are gone would stay leaderless forever.
pub(in crate::decide) fn offline(
    context: &DecisionContext<'_>,
    broker: BrokerReference,
    directories: &[DirectoryId],
) -> Result<Decision<()>, RequestError> {
    check_sender(context.image, broker)?;
    let id = broker.broker;
    let all_offline = context.image.broker(id).is_some_and(|b| b.directories.iter().all(|d| directories.contains(d)));
    let is_offline = |p: &PartitionImage| {
        directory_of(p, id).is_some_and(|directory| all_offline || directories.contains(&directory))
    };
    let in_use = |p: &PartitionImage| p.isr.contains(&id) || p.elr.contains(&id) || p.leader == Some(id);
    let mut draft = Draft::new(context.image);
    for (topic, partition) in partitions_where(context.image, |p| in_use(p) && is_offline(p)) {
        let Some(before) = topic.partition(partition) else { continue };
        let after = withdraw_replica(context, &draft, &topic, partition, before, broker);
        if let Some(change) = change_between(&topic, partition, before, &after) {
            draft.push(MetadataRecord::ChangePartition(change));
            draft.may_split();
        }
    }
    if let Some(registration) = context.image.broker(id).and_then(|before| with_failed(before, directories)) {
        draft.push(MetadataRecord::RegisterBroker(registration.into()));
    }
    Ok(draft.finish(()))
}

/// Returns the registration with the `failed` directories marked offline, or `None` if they already are.
fn with_failed(before: &BrokerRegistration, failed: &[DirectoryId]) -> Option<BrokerRegistration> {
    let mut after = before.clone();
    after.directories.retain(|directory| !failed.contains(directory));
    after.offline_directories.extend(failed.iter().filter(|directory| !before.offline_directories.contains(directory)));
    after.offline_directories.truncate(MAX_DIRECTORIES);
    (after != *before).then_some(after)
}

/// Records which log directory holds each of a broker's replicas. If that directory has already failed, also removes
/// the replica from the ISR and ELR. The controller may not have done so when the directory failed, because it did not
/// know yet that the replica was there.
pub(in crate::decide) fn assign(
    context: &DecisionContext<'_>,
    request: &AssignDirectories,
) -> Result<Decision<()>, RequestError> {
    check_sender(context.image, request.sender)?;
    let id = request.sender.broker;
    let is_online = |directory| context.image.broker(id).is_some_and(|b| b.directories.contains(&directory));
    let mut draft = Draft::new(context.image);
    for assignment in &request.assignments {
        for at in &assignment.partitions {
            // The topic may have been deleted, or the replica moved, since the message was sent.
            let Some(topic) = draft.image().topic(at.topic_id).cloned() else { continue };
            let Some(before) = topic.partition(at.partition) else { continue };
            let Some(index) = before.replicas.iter().position(|replica| *replica == id) else { continue };
            let mut after = match assignment.failed || !is_online(assignment.directory) {
                true => withdraw_replica(context, &draft, &topic, at.partition, before, request.sender),
                false => before.as_ref().clone(),
            };
            if is_in_missing_directory(context.image, before, id) {
                // The directory that held this replica is missing, so the broker is reporting a new copy, which may
                // lack records. Do not let an election fall back on that copy as the last known leader.
                after.last_known_leader.take_if(|leader| *leader == id);
            }
            if let Some(recorded) = after.directories.get_mut(index) {
                *recorded = assignment.directory;
            }
            if let Some(change) = change_between(&topic, at.partition, before, &after) {
                draft.push(MetadataRecord::ChangePartition(change));
                draft.may_split();
            }
        }
    }
    // Retry the elections of leaderless partitions. This broker may be their last known leader, and can be elected now
    // that its replica is known to be in an online directory.
    if context.image.broker(id).is_some_and(|broker| !broker.offline_directories.is_empty()) {
        let is_placed =
            |p: &PartitionImage| directory_of(p, id).is_some_and(|directory| directory != DirectoryId::ZERO);
        let leaderless = partitions_where(draft.image(), |p| p.leader.is_none() && is_placed(p));
        elect_leaderless(context, &mut draft, leaderless);
    }
    Ok(draft.finish(()))
}

/// Removes a replica that its broker cannot access from the ISR and ELR, and returns the partition's new state.
fn withdraw_replica(
    context: &DecisionContext<'_>,
    draft: &Draft,
    topic: &raftsman_metadata::TopicImage,
    partition: i32,
    before: &PartitionImage,
    broker: BrokerReference,
) -> PartitionImage {
    let id = broker.broker;
    let image = draft.image();
    let election = Election { context, draft, acceptable: &|other| other != id && image.is_active(other) };
    let wanted = Target { isr: without(&before.isr, id), unsure: vec![id], ..Target::default() };
    let change = election.change_for(topic, partition, before, &wanted);
    change.map_or_else(|| before.clone(), |change| change.applied_to(before))
}
