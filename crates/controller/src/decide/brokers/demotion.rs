//! Demotes brokers that cannot serve well: moves their leaderships away, and removes them from ISRs that have enough
//! other members. Also moves the leaderships off brokers in maintenance.

use raftsman_metadata::{
    Demotion, DemotionCause, MetadataImage, MetadataRecord, PartitionImage, StaticSettings, TopicImage, features,
};
use raftsman_settings::node::BROKER_DEMOTION_ENABLE;
use raftsman_types::BrokerId;

use crate::decide::context::{
    BrokerReference, Decision, DecisionContext, Draft, Motive, RequestError, Standing, check_sender,
};
use crate::decide::partitions::election::{Election, Target, partitions_where};
use crate::decide::partitions::rebalance::MAX_LEADER_MOVES_PER_STEP;

/// Returns `broker.demotion.enable`. `file` holds the settings from this controller's server.properties.
pub fn is_demotion_enabled(image: &MetadataImage, file: &StaticSettings) -> bool {
    image.cluster_setting(BROKER_DEMOTION_ENABLE).or_else(|| BROKER_DEMOTION_ENABLE.value_in(file)) == Some(true)
}

/// Returns the reason why a broker cannot be demoted now, or `None` if it can be.
pub fn why_not_demotable(image: &MetadataImage, id: BrokerId, cause: DemotionCause) -> Option<&'static str> {
    if cause.slowness().is_none() && !features::has_demotion_causes(image) {
        return Some("demotion for this cause needs raftsman.metadata.version=5");
    }
    if !features::has_demotions(image) {
        return Some("demotion needs raftsman.metadata.version=4");
    }
    let rack = |id: BrokerId| image.broker(id).and_then(|broker| broker.rack.as_ref());
    let mut others = image.demotions.keys().copied().filter(|other| *other != id && image.is_active(*other));
    others
        .any(|other| rack(id).is_none() || rack(other) != rack(id))
        .then_some("another broker is demoted, and only one broker or rack is demoted at a time")
}

/// Demotes a broker. The demotion is recorded before the broker is removed from ISRs. Otherwise a leader could see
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
    if !is_serving || image.is_demoted(id) || why_not_demotable(image, id, demotion.cause).is_some() {
        return Ok(Decision::unchanged(()));
    }
    let mut draft = Draft::new(image);
    let demotion = Demotion { stays_in_sync: is_other_stopping(context, id), ..demotion };
    draft.push(MetadataRecord::SetDemotion { broker: id, demotion: Some(demotion) });
    relieve_partitions(context, &mut draft);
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
/// allow further moves. Also updates `stays_in_sync`, which depends on whether another broker is about to stop, and
/// records the broken links.
pub(in crate::decide) fn enforce(context: &DecisionContext<'_>) -> Decision<()> {
    let mut draft = Draft::new(context.image);
    let broken = &context.reports.fitness().broken;
    if features::has_demotion_causes(context.image) && !broken.iter().eq(&context.image.recorded_broken_links) {
        draft.push(MetadataRecord::SetBrokenLinks(broken.iter().copied().collect()));
    }
    for (id, before) in &context.image.demotions {
        let demotion = Demotion { stays_in_sync: is_other_stopping(context, *id), ..*before };
        if demotion != *before {
            draft.push(MetadataRecord::SetDemotion { broker: *id, demotion: Some(demotion) });
        }
    }
    relieve_partitions(context, &mut draft);
    draft.finish(())
}

fn is_other_stopping(context: &DecisionContext<'_>, id: BrokerId) -> bool {
    let mut others = context.image.brokers.keys().filter(|other| **other != id);
    others.any(|other| {
        context.image.is_active(*other) && ((context.is_stopping)(*other) || context.image.is_in_maintenance(*other))
    })
}

/// Gives each partition a better leader if it has one, and removes the replicas from its ISR that would delay writes.
/// This also covers brokers with a full disk or a broken link that cannot be demoted. One call changes at most
/// `MAX_LEADER_MOVES_PER_STEP` partitions. Later calls from `enforce` change the rest.
fn relieve_partitions(context: &DecisionContext<'_>, draft: &mut Draft) {
    let image = draft.image().clone();
    let is_enabled = is_demotion_enabled(&image, &context.settings.file);
    let affected = context.reports.fitness().affected_brokers();
    let may_need_relief = |p: &PartitionImage| {
        (is_enabled && p.leader.is_some_and(|id| affected.contains(&id)))
            || p.isr.iter().any(|id| image.avoids_leading(*id))
    };
    let mut changed = 0;
    for (topic, index) in partitions_where(&image, may_need_relief) {
        let Some(before) = topic.partition(index) else { continue };
        let Some(current) = before.leader else { continue };
        let election = Election { context, draft, acceptable: &|id| image.is_active(id) };
        let relief = Motive::Relief(Standing::of(context, draft, (&topic, before), current));
        let in_sync = before.replicas.iter().copied().filter(|id| before.isr.contains(id) && image.is_active(*id));
        let leader = election.successor((&topic, before), in_sync, relief).unwrap_or(current);
        let isr = working_isr(context, &image, &topic, before, leader);
        if leader == current && isr == before.isr {
            continue;
        }
        let election = Election { context, draft, acceptable: &|id| id == leader };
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

/// Returns the ISR without the followers that cannot reach `leader`, down to `min.insync.replicas`, and without the
/// demoted followers that it can spare.
fn working_isr(
    context: &DecisionContext<'_>,
    image: &MetadataImage,
    topic: &TopicImage,
    before: &PartitionImage,
    leader: BrokerId,
) -> Vec<BrokerId> {
    let mut after = PartitionImage { leader: Some(leader), ..before.clone() };
    after.isr.retain(|id| !context.reports.fitness().is_broken(*id, leader));
    if after.isr.len() < image.min_insync_replicas(topic, before) {
        return before.isr.clone();
    }
    while let Some(spare) = after.isr.iter().position(|id| *id != leader && image.is_spare(topic, &after, *id)) {
        after.isr.remove(spare);
    }
    after.isr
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
