//! Demotes slow brokers: moves their leaderships away, and removes them from ISRs that have enough other members.

use raftsman_metadata::{Demotion, MetadataImage, MetadataRecord, PartitionImage, features};
use raftsman_types::BrokerId;

use crate::decide::context::{BrokerReference, Decision, DecisionContext, Draft, RequestError, check_sender};
use crate::decide::partitions::election::{Election, Target, partitions_where, without};
use crate::decide::partitions::rebalance::MAX_LEADER_MOVES_PER_STEP;

/// Returns the reason why a slow broker cannot be demoted now, or `None` if it can be.
pub fn why_not_demotable(image: &MetadataImage, id: BrokerId) -> Option<&'static str> {
    if !features::has_demotions(image) {
        return Some("demotion needs raftsman.metadata.version=4");
    }
    let rack = |id: BrokerId| image.broker(id).and_then(|broker| broker.rack.as_ref());
    let mut others = image.demotions.keys().copied().filter(|other| *other != id && image.is_active(*other));
    others
        .any(|other| rack(id).is_none() || rack(other) != rack(id))
        .then_some("another broker is demoted, and only one broker or rack is demoted at a time")
}

/// Demotes a slow broker. The demotion is recorded before the broker is removed from ISRs. Otherwise a leader could see
/// the removal without the demotion, and add the broker back.
pub(in crate::decide) fn demote(
    context: &DecisionContext<'_>,
    broker: BrokerReference,
    demotion: Demotion,
) -> Result<Decision<()>, RequestError> {
    let image = context.image;
    let id = broker.broker;
    check_sender(image, broker)?;
    let is_serving = image.is_active(id) && !(context.is_stopping)(id);
    if !is_serving || image.is_demoted(id) || why_not_demotable(image, id).is_some() {
        return Ok(Decision::unchanged(()));
    }
    let mut draft = Draft::new(image);
    let demotion = Demotion { stays_in_sync: is_other_stopping(context, id), ..demotion };
    draft.push(MetadataRecord::SetDemotion { broker: id, demotion: Some(demotion) });
    move_off_demoted_broker(context, &mut draft, id);
    Ok(draft.finish(()))
}

/// Ends a demotion. Partition leaders then add the broker back to their ISRs, and a later leader rebalance returns its
/// leaderships.
pub(in crate::decide) fn restore(context: &DecisionContext<'_>, id: BrokerId) -> Decision<()> {
    let mut draft = Draft::new(context.image);
    if context.image.is_demoted(id) {
        draft.push(MetadataRecord::SetDemotion { broker: id, demotion: None });
    }
    draft.finish(())
}

/// Continues to move leaderships and ISR memberships off the demoted brokers, because new partitions or larger ISRs may
/// allow further moves. Also updates `stays_in_sync`, which depends on whether another broker is about to stop.
pub(in crate::decide) fn enforce(context: &DecisionContext<'_>) -> Decision<()> {
    let mut draft = Draft::new(context.image);
    for (id, before) in &context.image.demotions {
        let demotion = Demotion { stays_in_sync: is_other_stopping(context, *id), ..*before };
        if demotion != *before {
            draft.push(MetadataRecord::SetDemotion { broker: *id, demotion: Some(demotion) });
        }
        move_off_demoted_broker(context, &mut draft, *id);
    }
    draft.finish(())
}

fn is_other_stopping(context: &DecisionContext<'_>, id: BrokerId) -> bool {
    let mut others = context.image.brokers.keys().filter(|other| **other != id);
    others.any(|other| context.image.is_active(*other) && (context.is_stopping)(*other))
}

/// Moves leaderships off a demoted broker, and removes it from each ISR that has enough other members. One call changes
/// at most `MAX_LEADER_MOVES_PER_STEP` partitions. Later calls from `enforce` change the rest.
fn move_off_demoted_broker(context: &DecisionContext<'_>, draft: &mut Draft, id: BrokerId) {
    let image = draft.image().clone();
    // Do not move leaderships to a broker that has just returned. Clients may still be in their reconnect backoff, and
    // an unreachable leader is worse than a slow leader.
    let may_take_over = |other: BrokerId| {
        image.is_active(other)
            && !image.is_demoted(other)
            && !(context.is_stopping)(other)
            && !(context.is_just_back)(other)
    };
    let mut changed = 0;
    for (topic, index) in partitions_where(&image, |p| p.isr.contains(&id)) {
        let Some(before) = topic.partition(index) else { continue };
        let leads = before.leader == Some(id);
        let is_spare = image.is_spare(&topic, before, id);
        let is_possible = if leads { before.isr.iter().copied().any(may_take_over) } else { is_spare };
        if !is_possible {
            continue;
        }
        let isr = if is_spare { without(&before.isr, id) } else { before.isr.clone() };
        let acceptable = |other| if leads { may_take_over(other) } else { before.leader == Some(other) };
        let election = Election { context, draft, acceptable: &acceptable };
        if let Some(change) = election.change_for(&topic, index, before, &Target { isr, ..Target::default() }) {
            draft.push(MetadataRecord::ChangePartition(change));
            draft.may_split();
            changed += 1;
        }
        if changed == MAX_LEADER_MOVES_PER_STEP {
            return;
        }
    }
}

/// Whether the `stopping` broker should delay its shutdown until a demoted broker has rejoined an ISR. True if some
/// partition's ISR lacks a demoted replica, and would become too small without the `stopping` broker.
pub fn awaits_demoted_broker(
    image: &MetadataImage,
    stopping: BrokerId,
    is_stopping: impl Fn(BrokerId) -> bool,
) -> bool {
    let demoted =
        Vec::from_iter(image.demotions.keys().copied().filter(|id| image.is_active(*id) && !is_stopping(*id)));
    let lacks_demoted = |p: &PartitionImage| demoted.iter().any(|id| p.has_replica(*id) && !p.isr.contains(id));
    !demoted.is_empty()
        && image.topics.values().any(|topic| {
            topic.partitions.values().any(|p| {
                p.isr.contains(&stopping) && lacks_demoted(p) && p.isr.len() <= image.min_isr_without_demoted(topic, p)
            })
        })
}
