//! Partitions that move to other brokers (KIP-455).
//!
//! A move first adds the new replicas. When they are in sync, the same change that says so removes the old ones. Until
//! then the partition has all of them, so it never has fewer replicas in sync than before, and the move can be cancelled.

use raftsman_metadata::{MetadataImage, PartitionImage, TopicImage};
use raftsman_types::{BrokerId, DirectoryId};

use super::Situation;
use super::brokers::directory_of;
use super::election::{Electorate, Wanted};
use super::outcome::Draft;

/// The replicas that a partition has after a move that is under way.
pub(super) fn remaining(state: &PartitionImage) -> Vec<BrokerId> {
    state.replicas.iter().copied().filter(|id| !state.removing_replicas.contains(id)).collect()
}

/// The partition on its way to these replicas. A second move goes on from where the first one is.
pub(super) fn started(
    image: &MetadataImage,
    topic: &TopicImage,
    before: &PartitionImage,
    target: &[BrokerId],
) -> PartitionImage {
    let is_original = |id: &BrokerId| before.has_replica(*id) && !before.adding_replicas.contains(id);
    let adding: Vec<BrokerId> = target.iter().copied().filter(|id| !is_original(id)).collect();
    let removing: Vec<BrokerId> = before.replicas.iter().copied().filter(|id| !target.contains(id)).collect();
    let replicas: Vec<BrokerId> = target.iter().chain(&removing).copied().collect();
    let directory = |id: &BrokerId| directory_of(before, *id).unwrap_or_else(|| new_directory(image, *id));
    PartitionImage {
        directories: replicas.iter().map(directory).collect(),
        // A new replica's broker may have a weaker `log.durability`. It applies from now on.
        durability: before.durability.min(image.durability_of(&topic.name, &replicas)),
        replicas,
        adding_replicas: adding,
        removing_replicas: removing,
        ..before.clone()
    }
}

/// Where a broker puts a new replica, if it has no choice.
pub(super) fn new_directory(image: &MetadataImage, broker: BrokerId) -> DirectoryId {
    match image.broker(broker).map(|broker| broker.directories.as_slice()) {
        Some([only]) => *only,
        _ => DirectoryId::ZERO,
    }
}

/// The partition at the end of its move if that can end now, else as it is.
pub(super) fn completed(
    situation: &Situation<'_>,
    draft: &Draft,
    (topic, index): (&TopicImage, i32),
    state: PartitionImage,
) -> PartitionImage {
    if !state.is_moving() || !state.adding_replicas.iter().all(|id| state.isr.contains(id)) {
        return state;
    }
    let stays = |id: &BrokerId| !state.removing_replicas.contains(id);
    let staying = state.replicas.iter().filter(|id| stays(id)).count();
    let in_sync_before = state.isr.iter().filter(|id| !state.adding_replicas.contains(id)).count();
    let in_sync_after = state.isr.iter().filter(|id| stays(id)).count();
    if in_sync_after < in_sync_before.min(staying).max(1) {
        return state;
    }
    reduced(situation, draft, (topic, index), &state, &stays)
}

/// The partition with its old replicas alone, if that loses no committed record or `may_lose`.
pub(super) fn cancelled(
    situation: &Situation<'_>,
    draft: &Draft,
    place: (&TopicImage, i32),
    state: &PartitionImage,
    may_lose: bool,
) -> Option<PartitionImage> {
    let after = reduced(situation, draft, place, state, &|id| !state.adding_replicas.contains(id));
    let is_complete = |id: &BrokerId| state.isr.contains(id) || state.elr.contains(id);
    let is_possible = match after.leader {
        Some(leader) => is_complete(&leader) || may_lose,
        None => state.leader.is_none() && !after.elr.is_empty(),
    };
    is_possible.then_some(after)
}

/// The partition with some of its replicas. If the leader is not among them, another one in sync leads.
fn reduced(
    situation: &Situation<'_>,
    draft: &Draft,
    (topic, index): (&TopicImage, i32),
    state: &PartitionImage,
    stays: &dyn Fn(&BrokerId) -> bool,
) -> PartitionImage {
    let those = |members: &[BrokerId]| members.iter().copied().filter(|id| stays(id)).collect::<Vec<_>>();
    let directories = state.replicas.iter().zip(&state.directories).filter(|(id, _)| stays(id));
    let reduced = PartitionImage {
        directories: directories.map(|(_, directory)| *directory).collect(),
        replicas: those(&state.replicas),
        adding_replicas: Vec::new(),
        removing_replicas: Vec::new(),
        isr: those(&state.isr),
        elr: those(&state.elr),
        ..state.clone()
    };
    let image = draft.image();
    let electorate = Electorate { situation, draft, acceptable: &|id| image.is_active(id) || state.leader == Some(id) };
    let wanted = Wanted { isr: reduced.isr.clone(), ..Wanted::default() };
    match electorate.settle(topic, index, &reduced, &wanted) {
        Some(change) => PartitionImage {
            leader_epoch: state.leader_epoch,
            partition_epoch: state.partition_epoch,
            ..change.applied_to(&reduced)
        },
        None => reduced,
    }
}
