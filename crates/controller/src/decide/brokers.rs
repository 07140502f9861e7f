//! Brokers that are fenced or unfenced, stop, lose a disk or leave for good.

use std::sync::Arc;

use raftsman_metadata::{BrokerState, MetadataRecord, PartitionImage, TopicImage};
use raftsman_types::{BrokerId, DirectoryId, ErrorCode};

use super::election::{Electorate, Wanted, partitions_where, without};
use super::outcome::{Draft, Outcome, check_sender};
use super::{BrokerReference, LEADERS_MOVED_AT_ONCE, Reply, RequestError, Situation};

/// Fences a dead broker: removes it from every ISR and moves its leaderships.
pub(super) fn fence(situation: &Situation<'_>, broker: BrokerReference) -> Outcome {
    retire(
        situation,
        broker,
        |state| state != BrokerState::Fenced,
        |broker| MetadataRecord::FenceBroker { broker: broker.broker, broker_epoch: broker.broker_epoch },
    )
}

/// Handles a broker that is alive but has a disk that does not respond. It is fenced only if that
/// helps: if a partition that it holds up has enough other replicas in sync. Otherwise nothing
/// would proceed without it either, and three nodes on one busy disk would fence each other.
pub(super) fn stand_aside(situation: &Situation<'_>, broker: BrokerReference) -> Outcome {
    let image = situation.image;
    let is_held_up = |topic: &TopicImage, partition: &PartitionImage| {
        let others = partition.isr.iter().filter(|id| **id != broker.broker && image.is_active(**id)).count();
        partition.has_replica(broker.broker) && others >= image.min_insync_replicas(topic, partition)
    };
    let helps = image.topics.values().any(|topic| topic.partitions.values().any(|state| is_held_up(topic, state)));
    if helps { fence(situation, broker) } else { Outcome::unchanged(Reply::Done(Ok(()))) }
}

/// The next step of a broker's controlled shutdown, while the broker still serves. The last step
/// does the same as fencing. If that would change many partitions, earlier steps move the
/// leaderships: a partition is not served until its next leader has applied the whole step.
pub(super) fn controlled_shutdown(situation: &Situation<'_>, broker: BrokerReference) -> Outcome {
    let (image, id) = (situation.image, broker.broker);
    let stays = |other: BrokerId| other != id && image.is_active(other) && !(situation.is_stopping)(other);
    let mut movable = partitions_where(image, |p| p.isr.contains(&id));
    let is_large = movable.len() > LEADERS_MOVED_AT_ONCE;
    let can_move = |p: &PartitionImage| p.leader == Some(id) && p.isr.iter().any(|other| stays(*other));
    movable.retain(|(topic, index)| topic.partition(*index).is_some_and(|p| can_move(p)));
    if !is_large || movable.is_empty() || check_sender(image, broker).is_err() {
        return retire(
            situation,
            broker,
            |state| state == BrokerState::Unfenced,
            |broker| MetadataRecord::StartControlledShutdown { broker: id, broker_epoch: broker.broker_epoch },
        );
    }
    let mut draft = Draft::new(image);
    for (topic, partition) in movable.into_iter().take(LEADERS_MOVED_AT_ONCE) {
        let Some(before) = topic.partition(partition) else { continue };
        let electorate = Electorate { situation, draft: &draft, acceptable: &stays };
        let wanted = Wanted { isr: before.isr.clone(), ..Wanted::default() };
        if let Some(change) = electorate.settle(&topic, partition, before, &wanted) {
            draft.push(MetadataRecord::ChangePartition(change));
            draft.may_split();
        }
    }
    draft.with_reply(Reply::Done(Ok(())))
}

/// Changes the partitions first and the broker's state last. So no fenced broker is in an ISR,
/// wherever the records are split into entries.
fn retire(
    situation: &Situation<'_>,
    broker: BrokerReference,
    concerns: impl Fn(BrokerState) -> bool,
    last: impl Fn(BrokerReference) -> MetadataRecord,
) -> Outcome {
    if let Err(error) = check_sender(situation.image, broker) {
        return Outcome::unchanged(Reply::Done(Err(error)));
    }
    let mut draft = Draft::new(situation.image);
    let state = situation.image.broker(broker.broker).map(|registration| registration.state);
    if state.is_some_and(&concerns) {
        leave(situation, &mut draft, broker.broker, Absence::Temporary);
        draft.push(last(broker));
    }
    draft.with_reply(Reply::Done(Ok(())))
}

/// Whether partitions wait for a broker that leaves.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Absence {
    /// It stays eligible where it has all committed records.
    Temporary,
    /// It leaves the ELR, too.
    Permanent,
}

/// Takes a broker out of every ISR, and moves its leaderships.
pub(super) fn leave(situation: &Situation<'_>, draft: &mut Draft, broker: BrokerId, absence: Absence) {
    let unsure = if absence == Absence::Permanent { vec![broker] } else { Vec::new() };
    let counts_on_it = |p: &PartitionImage| p.isr.contains(&broker) || p.elr.iter().any(|id| unsure.contains(id));
    for (topic, partition) in partitions_where(draft.image(), counts_on_it) {
        let Some(before) = topic.partition(partition) else { continue };
        let wanted = Wanted { isr: without(&before.isr, broker), unsure: unsure.clone(), ..Wanted::default() };
        let image = draft.image();
        let electorate = Electorate { situation, draft, acceptable: &|id| id != broker && image.is_active(id) };
        if let Some(change) = electorate.settle(&topic, partition, before, &wanted) {
            draft.push(MetadataRecord::ChangePartition(change));
            draft.may_split();
        }
    }
}

/// Unfences a broker. It may lead again, at once where a partition has no leader.
pub(super) fn unfence(situation: &Situation<'_>, broker: BrokerReference) -> Outcome {
    if let Err(error) = check_sender(situation.image, broker) {
        return Outcome::unchanged(Reply::Done(Err(error)));
    }
    let mut draft = Draft::new(situation.image);
    let is_fenced = situation.image.broker(broker.broker).is_some_and(|b| b.state == BrokerState::Fenced);
    if is_fenced {
        draft.push(MetadataRecord::UnfenceBroker { broker: broker.broker, broker_epoch: broker.broker_epoch });
        let waiting = partitions_where(draft.image(), |p| p.leader.is_none() && p.has_replica(broker.broker));
        elect_leaderless(situation, &mut draft, waiting);
    }
    draft.with_reply(Reply::Done(Ok(())))
}

/// Elects leaders for these partitions, which have none, where that is possible now.
pub(super) fn elect_leaderless(situation: &Situation<'_>, draft: &mut Draft, leaderless: Vec<(Arc<TopicImage>, i32)>) {
    for (topic, partition) in leaderless {
        let Some(before) = topic.partition(partition) else { continue };
        let image = draft.image();
        let electorate = Electorate { situation, draft, acceptable: &|id| image.is_active(id) };
        let wanted = Wanted { isr: before.isr.clone(), ..Wanted::default() };
        if let Some(change) = electorate.settle(&topic, partition, before, &wanted) {
            draft.push(MetadataRecord::ChangePartition(change));
            draft.may_split();
        }
    }
}

/// The directory in which the metadata has a broker's replica. Zero if it is not known.
pub(super) fn directory_of(partition: &PartitionImage, broker: BrokerId) -> Option<DirectoryId> {
    let at = partition.replicas.iter().position(|id| *id == broker)?;
    partition.directories.get(at).copied()
}

pub(super) fn refusal(code: ErrorCode, message: impl Into<String>) -> RequestError {
    RequestError { code, message: message.into() }
}
