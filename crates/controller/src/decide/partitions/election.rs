//! Decides a partition's leader, ISR and eligible leader replicas (KIP-966). If no in-sync replica can lead, the
//! election continues in the module `outage`.

use std::sync::Arc;

use raftsman_metadata::{
    BrokerRegistration, Durability, MetadataImage, PartitionChange, PartitionImage, RecoveryState, TopicImage, features,
};
use raftsman_types::{BrokerId, DirectoryId};

use super::outage::Outage;
use crate::decide::context::{DecisionContext, Draft, Motive, Standing};

/// The desired leader and ISR of a partition, as input to [`Election::change_for`].
#[derive(Debug, Clone, Default)]
pub(in crate::decide) struct Target {
    pub isr: Vec<BrokerId>,
    /// Replicas that may lack acknowledged records. They leave the ELR.
    pub unsure: Vec<BrokerId>,
    /// Replicas that are known to lack records. They leave the ELR and cannot be the last known leader.
    pub lost: Vec<BrokerId>,
    /// The broker whose registration causes this election.
    pub registering: Option<BrokerId>,
    /// The replica to elect if possible. It is ignored unless it is in `isr`, passes `Election::acceptable`, and
    /// satisfies [`Motive::Request`].
    pub leader: Option<BrokerId>,
    /// Forces an unclean election if no clean one is possible, regardless of `unclean.leader.election.enable`.
    pub unclean: bool,
    /// Whether to elect a leader now. Otherwise, if no in-sync replica can lead, the partition may stay leaderless
    /// until its replicas have reported the state of their logs.
    pub is_immediate: bool,
}

/// The inputs of an election: the brokers that may lead, and the metadata.
pub(in crate::decide) struct Election<'a> {
    pub context: &'a DecisionContext<'a>,
    /// The metadata, including the changes that the current request has made so far.
    pub draft: &'a Draft,
    /// Whether a broker may become leader.
    pub acceptable: &'a dyn Fn(BrokerId) -> bool,
}

impl Election<'_> {
    /// Returns the change that gives the partition the ISR in `wanted`, and a leader and an ELR to match. Returns
    /// `None` if nothing has to change.
    pub fn change_for(
        &self,
        topic: &TopicImage,
        partition: i32,
        before: &PartitionImage,
        wanted: &Target,
    ) -> Option<PartitionChange> {
        let mut after = before.clone();
        after.isr.clone_from(&wanted.isr);
        after.elr = self.compute_elr(topic, before, &after.isr, wanted);
        let is_unclean = self.elect(topic, partition, before, &mut after, wanted);
        if before.leader.is_none() && after.leader.is_some() {
            self.forget_missing_directories(&mut after);
        }
        let mut change = change_between(topic, partition, before, &after)?;
        if is_unclean {
            // Set the recovery state even if it is unchanged, because readers of the record recognize an unclean
            // election by this field.
            change.recovery_state = Some(RecoveryState::Recovering);
        }
        Some(change)
    }

    /// Returns the ISR size at or above which the ELR is cleared. If the ELR feature is disabled, returns 1. The ELR
    /// then holds only the last members of an ISR that has become empty, which matches the behavior before KIP-966.
    fn effective_min_isr(&self, topic: &TopicImage, partition: &PartitionImage) -> usize {
        let image = self.draft.image();
        let level = image.features.get(features::ELIGIBLE_LEADER_REPLICAS_VERSION).copied().unwrap_or(0);
        if level == 0 { 1 } else { image.min_insync_replicas(topic, partition) }
    }

    /// Computes the new ELR. The high watermark does not advance while the ISR is smaller than `min.insync.replicas`,
    /// so a replica that leaves such an ISR still has all committed records.
    fn compute_elr(
        &self,
        topic: &TopicImage,
        before: &PartitionImage,
        isr: &[BrokerId],
        wanted: &Target,
    ) -> Vec<BrokerId> {
        if isr.len() >= self.effective_min_isr(topic, before) {
            return Vec::new();
        }
        let was_sure = |id: &BrokerId| before.isr.contains(id) || before.elr.contains(id);
        let is_unsure = |id: &BrokerId| wanted.unsure.contains(id) || wanted.lost.contains(id);
        before.replicas.iter().filter(|id| was_sure(id) && !isr.contains(id) && !is_unsure(id)).copied().collect()
    }

    /// Elects a leader and stores it in `after`. Tries in this order: the ISR, the ELR, the last known leader, an
    /// unclean election. Returns whether the elected leader may lack committed records.
    fn elect(
        &self,
        topic: &TopicImage,
        partition: i32,
        before: &PartitionImage,
        after: &mut PartitionImage,
        wanted: &Target,
    ) -> bool {
        after.leader = self.elect_from_isr(topic, before, &after.isr, wanted);
        if after.leader.is_some() {
            after.last_known_leader = None;
            return false;
        }
        // No member of the ISR can lead. Its members still have every committed record, so they move to the ELR, unless
        // their logs are known to be incomplete.
        let outage = Outage::new(self, topic, partition, before, wanted);
        let is_eligible = |id: &BrokerId| after.isr.contains(id) || after.elr.contains(id);
        after.elr =
            before.replicas.iter().copied().filter(|id| is_eligible(id) && !outage.is_proven_incomplete(*id)).collect();
        after.isr.clear();
        // Keep the last known leader only if it still has the partition's records. For example, a reassignment may have
        // removed its replica.
        let still_has_it = |id: &BrokerId| before.has_replica(*id) && !wanted.lost.contains(id);
        after.last_known_leader = before.leader.or(before.last_known_leader).filter(still_has_it);
        let Some(elected) = outage.elect(after) else { return false };
        if elected.is_unclean {
            after.elr.clear();
        }
        self.elect_alone(topic, after, elected.leader);
        elected.is_unclean
    }

    fn elect_from_isr(
        &self,
        topic: &TopicImage,
        before: &PartitionImage,
        isr: &[BrokerId],
        wanted: &Target,
    ) -> Option<BrokerId> {
        let is_candidate = |id: &BrokerId| isr.contains(id) && (self.acceptable)(*id);
        self.successor((topic, before), wanted.leader.filter(is_candidate), Motive::Request)
            .or(before.leader.filter(is_candidate))
            .or_else(|| {
                self.successor((topic, before), before.replicas.iter().copied().filter(is_candidate), Motive::Failover)
            })
    }

    /// Returns the candidate with the best standing among those that satisfy `motive`. Of equals, the first wins.
    pub fn successor(
        &self,
        partition: (&TopicImage, &PartitionImage),
        candidates: impl IntoIterator<Item = BrokerId>,
        motive: Motive,
    ) -> Option<BrokerId> {
        let standings = candidates.into_iter().map(|id| (Standing::of(self.context, self.draft, partition, id), id));
        let suitable = standings.filter(|(standing, _)| standing.satisfies(motive));
        suitable.min_by_key(|(standing, _)| *standing).map(|(_, id)| id)
    }

    /// Resets the directory assignment of each replica whose log directory is missing, so that its broker recreates the
    /// replica. Called only once the partition has a leader to replicate from.
    fn forget_missing_directories(&self, partition: &mut PartitionImage) {
        let image = self.draft.image();
        for (index, id) in partition.replicas.clone().into_iter().enumerate() {
            if let Some(broker) = image.broker(id).filter(|_| is_in_missing_directory(image, partition, id)) {
                partition.directories[index] = only_directory(&broker.directories);
            }
        }
    }

    /// Elects a leader from outside the ISR. The leader becomes the only ISR member.
    fn elect_alone(&self, topic: &TopicImage, after: &mut PartitionImage, leader: BrokerId) {
        after.leader = Some(leader);
        after.last_known_leader = None;
        after.isr = vec![leader];
        after.elr.retain(|id| *id != leader);
        if self.effective_min_isr(topic, after) <= 1 {
            after.elr.clear();
        }
    }
}

/// Returns the change that turns `before` into `after`, or `None` if they differ at most in their epochs. The change
/// bumps the leader epoch if the leader differs.
pub(in crate::decide) fn change_between(
    topic: &TopicImage,
    partition: i32,
    before: &PartitionImage,
    after: &PartitionImage,
) -> Option<PartitionChange> {
    fn new<T: PartialEq + Clone>(before: &T, after: &T) -> Option<T> {
        (before != after).then(|| after.clone())
    }
    let change = PartitionChange {
        leader: new(&before.leader, &after.leader),
        bump_leader_epoch: before.leader != after.leader,
        isr: new(&before.isr, &after.isr),
        elr: new(&before.elr, &after.elr),
        last_known_leader: new(&before.last_known_leader, &after.last_known_leader),
        replicas: new(&before.replicas, &after.replicas),
        adding_replicas: new(&before.adding_replicas, &after.adding_replicas),
        removing_replicas: new(&before.removing_replicas, &after.removing_replicas),
        directories: new::<Vec<DirectoryId>>(&before.directories, &after.directories),
        recovery_state: new(&before.recovery_state, &after.recovery_state),
        durability: new::<Durability>(&before.durability, &after.durability),
        ..PartitionChange::default()
    };
    let nothing = change == PartitionChange::default();
    (!nothing).then_some(PartitionChange { topic_id: topic.id, partition, ..change })
}

/// Returns all partitions that satisfy `condition`, ordered by topic id and partition index.
pub(in crate::decide) fn partitions_where(
    image: &MetadataImage,
    condition: impl Fn(&PartitionImage) -> bool,
) -> Vec<(Arc<TopicImage>, i32)> {
    partitions_of(image.topics.values(), condition)
}

/// Returns the partitions of `topics` that satisfy `condition`.
pub(in crate::decide) fn partitions_of<'a>(
    topics: impl IntoIterator<Item = &'a Arc<TopicImage>>,
    condition: impl Fn(&PartitionImage) -> bool,
) -> Vec<(Arc<TopicImage>, i32)> {
    let mut found = Vec::new();
    for topic in topics {
        let matching = topic.partitions.iter().filter(|(_, state)| condition(state));
        found.extend(matching.map(|(partition, _)| (topic.clone(), *partition)));
    }
    found
}

pub(in crate::decide) fn without(members: &[BrokerId], broker: BrokerId) -> Vec<BrokerId> {
    members.iter().copied().filter(|id| *id != broker).collect()
}

/// Returns the log directory of `broker`'s replica, or `None` if the broker has no replica. The directory is
/// `DirectoryId::ZERO` if it is not known yet.
pub(in crate::decide) fn directory_of(partition: &PartitionImage, broker: BrokerId) -> Option<DirectoryId> {
    let at = partition.replicas.iter().position(|id| *id == broker)?;
    partition.directories.get(at).copied()
}

/// Whether the replica's directory is absent from the broker's registration although the broker reported no failed
/// directory. This means that the disk was removed or replaced, or is not mounted.
pub(in crate::decide) fn is_in_missing_directory(
    image: &MetadataImage,
    partition: &PartitionImage,
    id: BrokerId,
) -> bool {
    let known = image.broker(id).zip(directory_of(partition, id));
    known.is_some_and(|(broker, directory)| broker.offline_directories.is_empty() && !broker.reaches(directory))
}

/// Whether the log directory that holds `broker`'s replica of the partition has failed.
pub(super) fn is_directory_offline(broker: &BrokerRegistration, partition: &PartitionImage) -> bool {
    // If all of the broker's directories have failed, the replica is offline even if its directory is not known yet.
    let all_offline = broker.directories.is_empty() && !broker.offline_directories.is_empty();
    all_offline || directory_of(partition, broker.id).is_some_and(|it| broker.offline_directories.contains(&it))
}

/// Returns the log directory for a new replica: the only element of `directories`, if there is exactly one. Otherwise
/// returns `DirectoryId::ZERO` (not assigned yet), which lets the broker choose.
pub(in crate::decide) fn only_directory(directories: &[DirectoryId]) -> DirectoryId {
    match directories {
        [only] => *only,
        _ => DirectoryId::ZERO,
    }
}
