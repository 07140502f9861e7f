//! The cluster balancer, which moves replicas in small steps. It rebuilds the replicas of lost brokers, and with
//! `balancer.enable` it evens out the brokers' load.
//!
//! `balance_plan` plans the moves, which are partition reassignments. [`balance`] then starts the proposed moves that
//! are still valid. Running moves are listed in the setting `balancer.moves`, so that the next active controller knows
//! which reassignments belong to the balancer. The controller removes a move's replication throttle when the move
//! finishes, and cancels all moves except repairs when the balancer is disabled.

use std::sync::Arc;

use raftsman_metadata::{ConfigResource, MetadataImage, MetadataRecord, PartitionImage, StaticSettings, ThrottledSide};
use raftsman_settings::node;
use raftsman_types::{BrokerId, TopicIdPartition, TopicPartition};

use super::balance_plan::max_moves;
use super::election::change_between;
use super::limits::Limits;
use super::reassignment::{cancel_reassignment, maybe_complete_reassignment, start_reassignment};
use crate::decide::context::{Decision, DecisionContext, Draft};

/// A partition reassignment that the balancer has planned.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProposedMove {
    pub at: TopicIdPartition,
    /// The partition's replicas when the move was planned. The move is dropped if the replicas have changed since.
    pub before: Vec<BrokerId>,
    pub after: Vec<BrokerId>,
    pub kind: MoveKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MoveKind {
    /// Evens out the load.
    Balance,
    /// Frees space on a full disk.
    Relief,
    /// Replaces the replica of a lost broker.
    Repair,
    /// Gives up the running move, because its target is dead or a repair is more urgent.
    Cancellation,
}

/// Whether every partition has a leader and all its replicas in sync. Replicas that a reassignment is adding are
/// ignored.
pub(super) fn is_fully_replicated(image: &MetadataImage) -> bool {
    let has_all = |state: &PartitionImage| {
        let is_in_sync = |id: &BrokerId| state.isr.contains(id) || state.adding_replicas.contains(id);
        state.leader.is_some() && state.replicas.iter().all(is_in_sync)
    };
    image.topics.values().all(|topic| topic.partitions.values().all(|state| has_all(state)))
}

pub(super) fn moving_state<'a>(image: &'a MetadataImage, at: &TopicPartition) -> Option<&'a Arc<PartitionImage>> {
    image.topic_by_name(&at.topic)?.partition(at.partition).filter(|state| state.is_moving())
}

/// Returns the number of reassignments that the balancer has started and that are still in progress.
pub fn moves_under_way(image: &MetadataImage) -> usize {
    image.balancer().all_moves().filter(|at| moving_state(image, at).is_some()).count()
}

/// Returns the balancer settings from this controller's server.properties that are not yet stored as dynamic cluster
/// settings. Returns nothing if the balancer is disabled. The settings are stored so that brokers learn the throttle
/// rate, and so that the next active controller uses the same values.
pub fn settings_to_adopt<'a>(
    image: &'a MetadataImage,
    file: &'a StaticSettings,
) -> impl Iterator<Item = (&'static str, &'a String)> {
    let is_missing = |key: &&str| image.config(&ConfigResource::cluster(), key).is_none();
    let is_enabled =
        image.cluster_setting(node::BALANCER_ENABLE).or_else(|| node::BALANCER_ENABLE.set_in(file)) == Some(true);
    let keys = [
        node::BALANCER_ENABLE.name(),
        node::BALANCER_THROTTLE_BYTES_PER_SECOND.name(),
        node::BALANCER_MAX_DISK_USAGE_PERCENT.name(),
    ];
    keys.into_iter().filter(move |key| is_enabled && is_missing(key)).filter_map(|key| Some((key, file.get(key)?)))
}

/// Removes the throttles of finished moves, and starts the `proposed` moves. If the balancer is disabled, starts only
/// repairs, and cancels the other moves.
pub(in crate::decide) fn balance(context: &DecisionContext<'_>, proposed: &[ProposedMove]) -> Decision<()> {
    let mut draft = Draft::new(context.image);
    for (key, value) in settings_to_adopt(context.image, &context.settings.file) {
        set(&mut draft, ConfigResource::cluster(), key, Some(value.clone()));
    }
    let known = draft.image().balancer();
    let mut running = known.clone();
    running.moves.retain(|at| moving_state(draft.image(), at).is_some());
    running.repairs.retain(|at| moving_state(draft.image(), at).is_some());
    if !running.is_enabled {
        running.moves.retain(|at| !cancel(context, &mut draft, at));
    }
    let may_balance = running.is_enabled && is_fully_replicated(draft.image());
    for proposal in proposed {
        match proposal.kind {
            MoveKind::Cancellation => {
                let at =
                    unchanged_partition(draft.image(), proposal).filter(|at| running.all_moves().any(|it| it == at));
                if let Some(at) = at.filter(|at| cancel(context, &mut draft, at)) {
                    running.moves.remove(&at);
                    running.repairs.remove(&at);
                }
            }
            _ if running.all_moves().count() >= max_moves(context.image) => {}
            MoveKind::Repair => running.repairs.extend(start(context, &mut draft, proposal)),
            MoveKind::Relief if running.is_enabled => running.moves.extend(start(context, &mut draft, proposal)),
            MoveKind::Balance if may_balance => running.moves.extend(start(context, &mut draft, proposal)),
            MoveKind::Relief | MoveKind::Balance => {}
        }
    }
    for at in known.moves.difference(&running.moves) {
        set_throttled_replicas(&mut draft, at, &[], &[]);
    }
    if known != running {
        set(&mut draft, ConfigResource::cluster(), node::BALANCER_MOVES.name(), running.list());
    }
    draft.finish(())
}

/// Returns the partition of a cancellation, if it is unchanged since planning.
fn unchanged_partition(image: &MetadataImage, proposal: &ProposedMove) -> Option<TopicPartition> {
    let topic = image.topic(proposal.at.topic_id)?;
    let state = topic.partition(proposal.at.partition)?;
    (state.replicas == proposal.before)
        .then(|| TopicPartition { topic: topic.name.clone(), partition: proposal.at.partition })
}

/// Starts a move if the partition is unchanged since planning. Returns the partition if its move is now in progress. A
/// move that only reorders the replicas completes immediately, and returns `None`.
fn start(context: &DecisionContext<'_>, draft: &mut Draft, proposal: &ProposedMove) -> Option<TopicPartition> {
    let image = draft.image();
    let topic = image.topic(proposal.at.topic_id)?.clone();
    let index = proposal.at.partition;
    let before = topic.partition(proposal.at.partition)?;
    let takes = |id: BrokerId| image.is_active(id) && image.broker(id).is_some_and(|broker| !image.is_cordoned(broker));
    let can_hold = |id: &BrokerId| before.has_replica(*id) || takes(*id);
    if before.replicas != proposal.before || before.is_moving() || !proposal.after.iter().all(can_hold) {
        return None;
    }
    let limits = Limits::new(context, image);
    limits.check_move(&topic.name, before, &proposal.after).ok()?;
    let is_repair = proposal.kind == MoveKind::Repair;
    if is_repair {
        let stays_or_is_down =
            |id: &BrokerId| proposal.after.contains(id) || !(image.is_active(*id) || image.is_in_maintenance(*id));
        if before.leader.is_none() || !before.replicas.iter().all(stays_or_is_down) {
            return None;
        }
        limits.check_new_replicas(&topic.name, proposal.after.iter().filter(|id| !before.has_replica(**id))).ok()?;
    }
    let after = start_reassignment(image, &topic, before, &proposal.after);
    let after = maybe_complete_reassignment(context, draft, &topic, index, after);
    let at = TopicPartition { topic: topic.name.clone(), partition: index };
    if after.is_moving() && !is_repair {
        set_throttled_replicas(draft, &at, &before.replicas, &after.adding_replicas);
    }
    let change = change_between(&topic, index, before, &after)?;
    draft.push(MetadataRecord::ChangePartition(change));
    after.is_moving().then_some(at)
}

/// Cancels a partition's move. Returns false, and changes nothing, if none of the original replicas can lead.
fn cancel(context: &DecisionContext<'_>, draft: &mut Draft, at: &TopicPartition) -> bool {
    let Some(topic) = draft.image().topic_by_name(&at.topic).cloned() else { return true };
    let Some(before) = topic.partition(at.partition) else { return true };
    let Some(after) = cancel_reassignment(context, draft, &topic, at.partition, before, false) else { return false };
    if let Some(change) = change_between(&topic, at.partition, before, &after) {
        draft.push(MetadataRecord::ChangePartition(change));
    }
    true
}

/// Sets which replicas of a partition are throttled while they are copied (KIP-73).
fn set_throttled_replicas(draft: &mut Draft, at: &TopicPartition, sending: &[BrokerId], receiving: &[BrokerId]) {
    let resource = ConfigResource::topic(at.topic.clone());
    if draft.image().topic_by_name(&at.topic).is_none() {
        return;
    }
    for (side, replicas) in [(ThrottledSide::Leader, sending), (ThrottledSide::Follower, receiving)] {
        let key = side.replicas().name();
        let before = draft.image().config(&resource, key).cloned().unwrap_or_default();
        // Do not overwrite `*`, which an administrator has set to throttle all replicas of the topic.
        if before.trim() == "*" {
            continue;
        }
        let of_others = before.split(',').map(str::trim).filter(|element| {
            let partition = element.split(':').next().unwrap_or_default().trim();
            !element.is_empty() && partition.parse() != Ok(at.partition)
        });
        let own = replicas.iter().map(|id| format!("{}:{id}", at.partition));
        let listed: Vec<String> = of_others.map(str::to_owned).chain(own).collect();
        let value = (!listed.is_empty()).then(|| listed.join(","));
        if value.as_deref().unwrap_or_default() != &*before {
            set(draft, resource.clone(), key, value);
        }
    }
}

fn set(draft: &mut Draft, resource: ConfigResource, key: &str, value: Option<String>) {
    draft.push(MetadataRecord::SetConfig { resource, key: key.into(), value: value.map(Arc::from) });
}
