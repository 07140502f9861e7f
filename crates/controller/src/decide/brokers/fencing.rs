//! Fences and unfences brokers, and carries out controlled shutdowns.

use std::sync::Arc;

use raftsman_metadata::{BrokerState, MetadataRecord, PartitionImage, TopicImage};
use raftsman_types::{BrokerId, TopicIdPartition};

use super::generations;
use crate::decide::context::{BrokerReference, Decision, DecisionContext, Draft, RequestError, check_sender};
use crate::decide::partitions::election::{Election, Target, partitions_where, without};
use crate::decide::partitions::limits;
use crate::decide::partitions::rebalance::MAX_LEADER_MOVES_PER_STEP;

/// Fences a dead broker: removes it from every ISR and moves its leaderships.
pub(in crate::decide) fn fence(
    context: &DecisionContext<'_>,
    broker: BrokerReference,
) -> Result<Decision<()>, RequestError> {
    deactivate(
        context,
        broker,
        |state| state != BrokerState::Fenced,
        |broker| MetadataRecord::FenceBroker { broker: broker.broker, broker_epoch: broker.broker_epoch },
    )
}

/// Fences a live broker whose disk has stalled, but only if at least one of its partitions has `min.insync.replicas`
/// other in-sync replicas. Otherwise fencing would unblock no partition. The condition also prevents fencing all
/// brokers when they share one busy disk.
pub(in crate::decide) fn fence_stalled(
    context: &DecisionContext<'_>,
    broker: BrokerReference,
) -> Result<Decision<()>, RequestError> {
    let image = context.image;
    let is_held_up = |topic: &TopicImage, partition: &PartitionImage| {
        // Count demoted brokers as in sync, because they rejoin the ISR as soon as they are needed.
        let in_sync = partition.replicas.iter().filter(|id| partition.isr.contains(id) || image.is_demoted(**id));
        let others = in_sync.filter(|id| **id != broker.broker && image.is_active(**id)).count();
        partition.has_replica(broker.broker) && others >= image.min_insync_replicas(topic, partition)
    };
    let helps = image.topics.values().any(|topic| topic.partitions.values().any(|state| is_held_up(topic, state)));
    if helps { fence(context, broker) } else { Ok(Decision::unchanged(())) }
}

/// Performs the next step of a broker's controlled shutdown, while the broker still serves requests. If the broker is
/// in many ISRs, the first steps move its leaderships in batches. The last step removes it from all ISRs, as fencing
/// does.
///
/// Batching shortens the outage, because a partition is unavailable until its new leader has applied the whole step.
pub(in crate::decide) fn controlled_shutdown(
    context: &DecisionContext<'_>,
    broker: BrokerReference,
) -> Result<Decision<()>, RequestError> {
    let image = context.image;
    let id = broker.broker;
    let stays = |other: BrokerId| other != id && image.is_active(other) && !(context.is_stopping)(other);
    let mut movable = partitions_where(image, |p| p.isr.contains(&id));
    let is_large = movable.len() > MAX_LEADER_MOVES_PER_STEP;
    let can_move = |p: &PartitionImage| p.leader == Some(id) && p.isr.iter().any(|other| stays(*other));
    movable.retain(|(topic, index)| topic.partition(*index).is_some_and(|p| can_move(p)));
    if !is_large || movable.is_empty() || check_sender(image, broker).is_err() {
        return deactivate(
            context,
            broker,
            |state| state == BrokerState::Unfenced,
            |broker| MetadataRecord::StartControlledShutdown { broker: id, broker_epoch: broker.broker_epoch },
        );
    }
    let mut draft = Draft::new(image);
    for (topic, partition) in movable.into_iter().take(MAX_LEADER_MOVES_PER_STEP) {
        let Some(before) = topic.partition(partition) else { continue };
        let election = Election { context, draft: &draft, acceptable: &stays };
        let wanted = Target { isr: before.isr.clone(), ..Target::default() };
        if let Some(change) = election.change_for(&topic, partition, before, &wanted) {
            draft.push(MetadataRecord::ChangePartition(change));
            draft.may_split();
        }
    }
    Ok(draft.finish(()))
}

/// Removes a broker from its ISRs and then changes the broker's state. With this order, no fenced broker is ever in an
/// ISR, even if the records are split across log entries.
fn deactivate(
    context: &DecisionContext<'_>,
    broker: BrokerReference,
    concerns: impl Fn(BrokerState) -> bool,
    last: impl Fn(BrokerReference) -> MetadataRecord,
) -> Result<Decision<()>, RequestError> {
    check_sender(context.image, broker)?;
    let mut draft = Draft::new(context.image);
    let state = context.image.broker(broker.broker).map(|registration| registration.state);
    if state.is_some_and(&concerns) {
        generations::record(context, &mut draft);
        leave(context, &mut draft, broker.broker, Absence::Temporary);
        draft.push(last(broker));
    }
    Ok(draft.finish(()))
}

/// Whether a departing broker is expected to return, which determines whether it may stay in ELRs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::decide) enum Absence {
    /// The broker stays in the ELR of the partitions for which it has all committed records.
    Temporary,
    /// The broker is not expected to return, so it is removed from every ELR as well as from every ISR.
    Permanent,
}

/// Takes a broker out of every ISR, and moves its leaderships.
pub(in crate::decide) fn leave(context: &DecisionContext<'_>, draft: &mut Draft, broker: BrokerId, absence: Absence) {
    let unsure = if absence == Absence::Permanent { vec![broker] } else { Vec::new() };
    let counts_on_it = |p: &PartitionImage| p.isr.contains(&broker) || p.elr.iter().any(|id| unsure.contains(id));
    for (topic, partition) in partitions_where(draft.image(), counts_on_it) {
        let Some(before) = topic.partition(partition) else { continue };
        let wanted = Target { isr: without(&before.isr, broker), unsure: unsure.clone(), ..Target::default() };
        let image = draft.image();
        let election = Election { context, draft, acceptable: &|id| id != broker && image.is_active(id) };
        if let Some(change) = election.change_for(&topic, partition, before, &wanted) {
            draft.push(MetadataRecord::ChangePartition(change));
            draft.may_split();
        }
    }
}

/// Unfences a broker, and immediately runs elections for its leaderless partitions.
pub(in crate::decide) fn unfence(
    context: &DecisionContext<'_>,
    broker: BrokerReference,
) -> Result<Decision<()>, RequestError> {
    check_sender(context.image, broker)?;
    let mut draft = Draft::new(context.image);
    let is_fenced = context.image.broker(broker.broker).is_some_and(|b| b.state == BrokerState::Fenced);
    if is_fenced {
        generations::record(context, &mut draft);
        // The broker's `min.insync.replicas` must apply before the broker can lead.
        limits::record(context, &mut draft);
        draft.push(MetadataRecord::UnfenceBroker { broker: broker.broker, broker_epoch: broker.broker_epoch });
        let waiting = partitions_where(draft.image(), |p| p.leader.is_none() && p.has_replica(broker.broker));
        elect_leaderless(context, &mut draft, waiting);
    }
    Ok(draft.finish(()))
}

/// Retries the leader elections of these partitions. Called after brokers have reported the state of their logs, or
/// after an election timeout.
pub(in crate::decide) fn elect_again(context: &DecisionContext<'_>, partitions: &[TopicIdPartition]) -> Decision<()> {
    let image = context.image;
    let leaderless = partitions.iter().filter(|at| image.partition(**at).is_some_and(|state| state.leader.is_none()));
    let leaderless = leaderless.filter_map(|at| Some((Arc::clone(image.topic(at.topic_id)?), at.partition)));
    let mut draft = Draft::new(image);
    elect_leaderless(context, &mut draft, leaderless.collect());
    draft.finish(())
}

/// Elects a leader for each of these leaderless partitions, where that is possible now.
pub(in crate::decide) fn elect_leaderless(
    context: &DecisionContext<'_>,
    draft: &mut Draft,
    leaderless: Vec<(Arc<TopicImage>, i32)>,
) {
    for (topic, partition) in leaderless {
        let Some(before) = topic.partition(partition) else { continue };
        let image = draft.image();
        let election = Election { context, draft, acceptable: &|id| image.is_active(id) };
        let wanted = Target { isr: before.isr.clone(), ..Target::default() };
        if let Some(change) = election.change_for(&topic, partition, before, &wanted) {
            draft.push(MetadataRecord::ChangePartition(change));
            draft.may_split();
        }
    }
}
