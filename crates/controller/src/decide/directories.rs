//! Keeps track of the log directories that replicas are in, and handles lost directories (KIP-858).

use raftsman_metadata::{BrokerRegistration, MetadataRecord, PartitionImage};
use raftsman_types::DirectoryId;

use super::brokers::{directory_of, elect_leaderless};
use super::election::{Electorate, Wanted, change_between, partitions_where, without};
use super::outcome::{Draft, Outcome, check_sender};
use super::{AssignDirectories, BrokerReference, Reply, Situation};

/// Removes replicas in directories that went offline from ISR and ELR. A failed directory often
/// works again after a restart. So the last leader remains recorded (KIP-966); otherwise a
/// partition whose other replicas are gone could never get a leader again. Only a directory that is
/// missing when its broker registers, while none has failed, is known to be lost.
pub(super) fn offline(situation: &Situation<'_>, broker: BrokerReference, directories: &[DirectoryId]) -> Outcome {
    if let Err(error) = check_sender(situation.image, broker) {
        return Outcome::unchanged(Reply::Done(Err(error)));
    }
    let id = broker.broker;
    let all_offline = situation.image.broker(id).is_some_and(|b| b.directories.iter().all(|d| directories.contains(d)));
    let is_offline = |p: &PartitionImage| {
        directory_of(p, id).is_some_and(|directory| all_offline || directories.contains(&directory))
    };
    let in_use = |p: &PartitionImage| p.isr.contains(&id) || p.elr.contains(&id) || p.leader == Some(id);
    let mut draft = Draft::new(situation.image);
    for (topic, partition) in partitions_where(situation.image, |p| in_use(p) && is_offline(p)) {
        let Some(before) = topic.partition(partition) else { continue };
        let after = withdrawn(situation, &draft, &topic, partition, before, broker);
        if let Some(change) = change_between(&topic, partition, before, &after) {
            draft.push(MetadataRecord::ChangePartition(change));
            draft.may_split();
        }
    }
    draft.with_reply(Reply::Done(Ok(())))
}

/// Whether a broker has reported that the directory with its replica of a partition went offline.
pub(super) fn is_out_of_reach(
    situation: &Situation<'_>,
    broker: &BrokerRegistration,
    partition: &PartitionImage,
) -> bool {
    let is_offline = |directory: &DirectoryId| (situation.is_offline)(broker.id, *directory);
    // It may not have been said yet where the replica is.
    let all_offline = !broker.directories.is_empty() && broker.directories.iter().all(is_offline);
    all_offline || directory_of(partition, broker.id).is_some_and(|directory| is_offline(&directory))
}

/// Records which replicas a broker has in which directories. Replicas in a directory that has
/// already failed are removed from ISR and ELR, in case the directory failed before they were
/// recorded.
pub(super) fn assign(situation: &Situation<'_>, request: &AssignDirectories) -> Outcome {
    if let Err(error) = check_sender(situation.image, request.sender) {
        return Outcome::unchanged(Reply::Done(Err(error)));
    }
    let id = request.sender.broker;
    let is_online = |directory| situation.image.broker(id).is_some_and(|b| b.directories.contains(&directory));
    let mut draft = Draft::new(situation.image);
    for assignment in &request.assignments {
        for at in &assignment.partitions {
            // The topic may have been deleted, or the replica moved, since the message was sent.
            let Some(topic) = draft.image().topic(at.topic_id).cloned() else { continue };
            let Some(before) = topic.partition(at.partition) else { continue };
            let Some(index) = before.replicas.iter().position(|replica| *replica == id) else { continue };
            let mut after = match assignment.failed || !is_online(assignment.directory) {
                true => withdrawn(situation, &draft, &topic, at.partition, before, request.sender),
                false => before.as_ref().clone(),
            };
            if let Some(recorded) = after.directories.get_mut(index) {
                *recorded = assignment.directory;
            }
            if let Some(change) = change_between(&topic, at.partition, before, &after) {
                draft.push(MetadataRecord::ChangePartition(change));
                draft.may_split();
            }
        }
    }
    // The last leader can lead again once it is known that its replica is not in a failed
    // directory.
    if situation.image.broker(id).is_some_and(|broker| !broker.offline_directories.is_empty()) {
        let is_placed =
            |p: &PartitionImage| directory_of(p, id).is_some_and(|directory| directory != DirectoryId::ZERO);
        let leaderless = partitions_where(draft.image(), |p| p.leader.is_none() && is_placed(p));
        elect_leaderless(situation, &mut draft, leaderless);
    }
    draft.with_reply(Reply::Done(Ok(())))
}

/// The partition after it has lost the replica of a broker that cannot access it.
fn withdrawn(
    situation: &Situation<'_>,
    draft: &Draft,
    topic: &raftsman_metadata::TopicImage,
    partition: i32,
    before: &PartitionImage,
    broker: BrokerReference,
) -> PartitionImage {
    let (id, image) = (broker.broker, draft.image());
    let electorate = Electorate { situation, draft, acceptable: &|other| other != id && image.is_active(other) };
    let wanted = Wanted { isr: without(&before.isr, id), unsure: vec![id], ..Wanted::default() };
    let change = electorate.settle(topic, partition, before, &wanted);
    change.map_or_else(|| before.clone(), |change| change.applied_to(before))
}
