//! Starts, completes and cancels partition reassignments (KIP-455), also called moves.
//!
//! A move first adds the new replicas. The ISR change that brings the last new replica in sync also removes the old
//! replicas. Until then the partition has both the old and the new replicas, so the move does not shrink the ISR and
//! can be cancelled.

use raftsman_metadata::{MetadataImage, PartitionImage, TopicImage};
use raftsman_types::{BrokerId, DirectoryId};

use super::election::{Election, Target, directory_of};
use crate::decide::context::{DecisionContext, Draft};

/// The replicas that a partition has once its current move is complete.
pub(in crate::decide) fn target_replicas(state: &PartitionImage) -> Vec<BrokerId> {
    state.replicas.iter().copied().filter(|id| !state.removing_replicas.contains(id)).collect()
}

/// Returns the partition's state after starting a reassignment to the `target` replicas. If a reassignment is already
/// in progress, the new reassignment starts from the current replicas, including those that are being added.
pub(in crate::decide) fn start_reassignment(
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
        // A new replica's broker may have a weaker `log.durability`. Lower the partition's durability to match.
        durability: before.durability.min(image.durability_of(&topic.name, &replicas)),
        replicas,
        adding_replicas: adding,
        removing_replicas: removing,
        ..before.clone()
    }
}

/// Returns the log directory id for a new replica: the broker's only log directory, or `DirectoryId::ZERO` (not
/// assigned yet) if the broker has several.
pub(in crate::decide) fn new_directory(image: &MetadataImage, broker: BrokerId) -> DirectoryId {
    match image.broker(broker).map(|broker| broker.directories.as_slice()) {
        Some([only]) => *only,
        _ => DirectoryId::ZERO,
    }
}

/// Completes the partition's reassignment if that is possible now, and returns the resulting state.
pub(in crate::decide) fn maybe_complete_reassignment(
    context: &DecisionContext<'_>,
    draft: &Draft,
    topic: &TopicImage,
    index: i32,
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
    retain_replicas(context, draft, topic, index, &state, &stays)
}

/// Returns the partition's state after reverting to its original replicas, or `None` if that would lose committed
/// records and `may_lose` is false.
pub(in crate::decide) fn cancel_reassignment(
    context: &DecisionContext<'_>,
    draft: &Draft,
    topic: &TopicImage,
    index: i32,
    state: &PartitionImage,
    may_lose: bool,
) -> Option<PartitionImage> {
    let after = retain_replicas(context, draft, topic, index, state, &|id| !state.adding_replicas.contains(id));
    let is_complete = |id: &BrokerId| state.isr.contains(id) || state.elr.contains(id);
    let is_possible = match after.leader {
        Some(leader) => is_complete(&leader) || may_lose,
        None => state.leader.is_none() && !after.elr.is_empty(),
    };
    is_possible.then_some(after)
}

/// Returns the partition's state with only the replicas for which `stays` is true. If the leader is removed, another
/// in-sync replica becomes the leader.
fn retain_replicas(
    context: &DecisionContext<'_>,
    draft: &Draft,
    topic: &TopicImage,
    index: i32,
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
    let election = Election { context, draft, acceptable: &|id| image.is_active(id) || state.leader == Some(id) };
    let wanted = Target { isr: reduced.isr.clone(), is_immediate: state.leader.is_some(), ..Target::default() };
    match election.change_for(topic, index, &reduced, &wanted) {
        Some(change) => PartitionImage {
            leader_epoch: state.leader_epoch,
            partition_epoch: state.partition_epoch,
            ..change.applied_to(&reduced)
        },
        None => reduced,
    }
}
