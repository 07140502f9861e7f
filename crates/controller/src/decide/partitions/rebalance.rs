//! Moves partition leadership back to the preferred replicas (`auto.leader.rebalance.enable`).
//!
//! Kafka's tools take a partition's first replica for its preferred leader. So `leader.preferred.racks` sorts the
//! replicas, instead of changing what preferred means.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_metadata::{MetadataImage, MetadataRecord, PartitionImage};
use raftsman_types::BrokerId;

use super::election::{Election, Target, change_between, partitions_where};
use super::reassignment::start_reassignment;
use crate::decide::context::{Decision, DecisionContext, Draft, Fitness, Handicap, Motive, Standing};

/// The maximum number of partitions that change leader in one step of a leader rebalance, controlled shutdown or
/// demotion. The next step starts only after the brokers have applied the previous step.
pub const MAX_LEADER_MOVES_PER_STEP: usize = 2000;

/// Returns the preferred replica, if it is on an unfenced broker and another replica leads.
fn displaced_replica(image: &MetadataImage, partition: &PartitionImage) -> Option<BrokerId> {
    partition
        .preferred_replica()
        .filter(|id| partition.leader.is_some_and(|leader| leader != *id) && image.is_active(*id))
}

/// Returns the unfenced brokers to which a rebalance does not return all their leaderships, each with its reasons.
pub fn why_not_rebalanced(image: &MetadataImage, fitness: &Fitness) -> BTreeSet<(BrokerId, &'static str)> {
    let partitions = image.topics.values().flat_map(|topic| topic.partitions.values().map(move |it| (topic, it)));
    let mut reasons = BTreeSet::new();
    for (topic, partition) in partitions {
        let Some(id) = displaced_replica(image, partition) else { continue };
        let reason = match Standing::reported(image, fitness, (topic, partition), id).handicap_for_rebalance() {
            // A replica that is catching up has no confirmed links either.
            None | Some(Handicap::BrokenLink | Handicap::UnconfirmedLink) if !partition.isr.contains(&id) => {
                "some of its replicas are not in sync"
            }
            Some(handicap) => handicap.reason(),
            None => continue,
        };
        reasons.insert((id, reason));
    }
    reasons
}

pub(in crate::decide) fn rebalance(context: &DecisionContext<'_>) -> Decision<()> {
    let mut draft = Draft::new(context.image);
    sort_by_rack(context, &mut draft);
    if context.settings.auto_leader_rebalance {
        elect_preferred(context, &mut draft);
    }
    draft.finish(())
}

fn sort_by_rack(context: &DecisionContext<'_>, draft: &mut Draft) {
    let image = context.image;
    let preferences = image.topics.values().map(|it| (it, image.preferred_racks(&it.name)));
    let preferences = Vec::from_iter(preferences.filter(|(_, racks)| !racks.is_empty()));
    let mut led = BTreeMap::<BrokerId, usize>::new();
    let partitions = preferences.iter().flat_map(|(topic, _)| topic.partitions.values());
    partitions.filter_map(|partition| partition.preferred_replica()).for_each(|id| *led.entry(id).or_default() += 1);
    let mut sorted = 0;
    for (topic, racks) in preferences {
        for (index, before) in topic.partitions.iter().filter(|(_, partition)| !partition.is_moving()) {
            let mut replicas = before.replicas.clone();
            replicas.sort_by_key(|id| image.rack_rank(&racks, *id));
            if replicas == before.replicas {
                continue;
            }
            // Equal racks share the leaders that they take from the others.
            if replicas[0] != before.replicas[0] {
                let order = |id: BrokerId| (image.rack_rank(&racks, id), led.get(&id));
                let leader = (0..replicas.len()).min_by_key(|at| order(replicas[*at])).unwrap_or(0);
                replicas.swap(0, leader);
                led.entry(before.replicas[0]).and_modify(|count| *count -= 1);
                *led.entry(replicas[0]).or_default() += 1;
            }
            if let Some(change) =
                change_between(topic, *index, before, &start_reassignment(image, topic, before, &replicas))
            {
                draft.push(MetadataRecord::ChangePartition(change));
                draft.may_split();
                sorted += 1;
            }
            if sorted == MAX_LEADER_MOVES_PER_STEP {
                return;
            }
        }
    }
}

fn elect_preferred(context: &DecisionContext<'_>, draft: &mut Draft) {
    let image = &draft.image().clone();
    let mut moved = 0;
    for (topic, index) in partitions_where(image, |p| displaced_replica(image, p).is_some_and(|id| p.isr.contains(&id)))
    {
        let Some(before) = topic.partition(index) else { continue };
        let election = Election { context, draft, acceptable: &|id| image.is_active(id) };
        let leader = election.successor((&topic, before), before.preferred_replica(), Motive::Rebalance);
        let wanted = Target { isr: before.isr.clone(), leader, ..Target::default() };
        if let Some(change) = leader.and_then(|_| election.change_for(&topic, index, before, &wanted)) {
            draft.push(MetadataRecord::ChangePartition(change));
            draft.may_split();
            moved += 1;
        }
        if moved == MAX_LEADER_MOVES_PER_STEP {
            break;
        }
    }
}
