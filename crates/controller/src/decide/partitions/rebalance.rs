//! Moves partition leadership back to the preferred replicas (`auto.leader.rebalance.enable`).

use std::collections::BTreeSet;

use raftsman_metadata::{MetadataImage, MetadataRecord, PartitionImage};
use raftsman_types::BrokerId;

use super::election::{Election, Target, partitions_where};
use crate::decide::context::{Decision, DecisionContext, Draft, Fitness};

/// The maximum number of partitions that change leader in one step of a leader rebalance, controlled shutdown or
/// demotion. The next step starts only after the brokers have applied the previous step.
pub const MAX_LEADER_MOVES_PER_STEP: usize = 2000;

/// Whether the preferred replica could lead the partition but does not.
pub fn is_imbalanced(image: &MetadataImage, partition: &PartitionImage) -> bool {
    partition.leader.is_some()
        && partition.preferred_replica() != partition.leader
        && partition
            .preferred_replica()
            .is_some_and(|id| partition.isr.contains(&id) && image.is_active(id) && !image.avoids_leading(id))
}

/// Returns the unfenced brokers to which a rebalance does not return all their leaderships, each with its reasons.
pub fn why_not_rebalanced(image: &MetadataImage, fitness: &Fitness) -> BTreeSet<(BrokerId, &'static str)> {
    let partitions = image.topics.values().flat_map(|topic| topic.partitions.values().map(move |it| (topic, it)));
    let mut reasons = BTreeSet::new();
    for (topic, partition) in partitions.filter(|(_, it)| it.leader.is_some() && it.leader != it.preferred_replica()) {
        let Some(id) = partition.preferred_replica().filter(|id| image.is_active(*id)) else { continue };
        let reason = if image.is_in_maintenance(id) {
            "it is in maintenance"
        } else if image.is_demoted(id) {
            "it is demoted"
        } else if fitness.is_full(id) {
            "its disk is full"
        } else if !partition.isr.contains(&id) {
            "some of its replicas are not in sync"
        } else if !fitness.may_prefer(image, topic, partition, id) {
            "its connections with other brokers are not known to work"
        } else {
            continue;
        };
        reasons.insert((id, reason));
    }
    reasons
}

pub(in crate::decide) fn rebalance(context: &DecisionContext<'_>) -> Decision<()> {
    let image = context.image;
    let mut draft = Draft::new(image);
    let stays = |p: &PartitionImage| p.preferred_replica().is_some_and(|id| !(context.is_stopping)(id));
    let mut imbalanced = partitions_where(image, |p| is_imbalanced(image, p) && stays(p));
    let fitness = context.reports.fitness();
    imbalanced.retain(|(topic, index)| {
        let is_fit =
            |p: &PartitionImage| p.preferred_replica().is_some_and(|id| fitness.may_prefer(image, topic, p, id));
        topic.partition(*index).is_some_and(|p| is_fit(p))
    });
    for (topic, partition) in imbalanced.into_iter().take(MAX_LEADER_MOVES_PER_STEP) {
        let Some(before) = topic.partition(partition) else { continue };
        let election = Election { context, draft: &draft, acceptable: &|id| image.is_active(id) };
        let wanted = Target { isr: before.isr.clone(), leader: before.preferred_replica(), ..Target::default() };
        if let Some(change) = election.change_for(&topic, partition, before, &wanted) {
            draft.push(MetadataRecord::ChangePartition(change));
            draft.may_split();
        }
    }
    draft.finish(())
}
