//! The cluster balancer (`balancer.enable`), which moves replicas in small steps to even out the brokers' load.
//!
//! [`propose_moves`] plans the moves, which are partition reassignments. Planning can be slow, so it runs outside the
//! controller actor. [`balance`] then starts the proposed moves that are still valid. Running moves are listed in the
//! setting `balancer.moves`, so that the next active controller knows which reassignments belong to the balancer. The
//! controller removes a move's replication throttle when the move finishes, and cancels all moves when the balancer is
//! disabled.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_balancer::{Broker, BrokerAvailability, Cluster, Partition, Space, plan_step};
use raftsman_metadata::{
    BalancerSettings, BrokerRegistration, BrokerState, ConfigResource, MetadataImage, MetadataRecord, PartitionImage,
    StaticSettings, ThrottledSide,
};
use raftsman_settings::node;
use raftsman_types::{BrokerId, TopicIdPartition, TopicPartition};

use super::election::change_between;
use super::limits::Limits;
use super::reassignment::{cancel_reassignment, maybe_complete_reassignment, start_reassignment, target_replicas};
use crate::decide::context::{Decision, DecisionContext, Draft};

/// The maximum number of concurrent moves that copy from one broker. The same limit applies separately to moves that
/// copy to one broker. The moves share the broker's replication throttle, so with too many moves the new replicas would
/// never catch up.
pub const MAX_MOVES_PER_BROKER: usize = 10;
/// The maximum number of concurrent moves in a cluster of any size. At this limit, the value of `balancer.moves` still
/// fits into a Kafka protocol string, even with the longest topic names.
const MAX_CONCURRENT_MOVES: usize = 120;

/// The maximum number of partitions that the balancer moves concurrently in this cluster.
fn max_moves(image: &MetadataImage) -> usize {
    let brokers = image.brokers.keys().filter(|id| image.is_active(**id)).count();
    (2 * brokers).clamp(MAX_MOVES_PER_BROKER, MAX_CONCURRENT_MOVES)
}

/// Counts the moves for which each broker sends or receives records.
#[derive(Default)]
struct Transfers {
    senders: Vec<BrokerId>,
    receivers: Vec<BrokerId>,
}

impl Transfers {
    /// Counts a move that copies from `leader` to the `added` replicas. Returns false and counts nothing if any of
    /// these brokers has reached `MAX_MOVES_PER_BROKER`.
    fn admit(&mut self, leader: Option<BrokerId>, added: &[BrokerId]) -> bool {
        let is_full = |busy: &[BrokerId], id| busy.iter().filter(|it| **it == id).count() >= MAX_MOVES_PER_BROKER;
        let sender = leader.filter(|_| !added.is_empty());
        if sender.is_some_and(|id| is_full(&self.senders, id)) || added.iter().any(|id| is_full(&self.receivers, *id)) {
            return false;
        }
        self.senders.extend(sender);
        self.receivers.extend(added);
        true
    }
}

/// A partition reassignment that the balancer has planned.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProposedMove {
    pub at: TopicIdPartition,
    /// The partition's replicas when the move was planned. The move is dropped if the replicas have changed since.
    pub before: Vec<BrokerId>,
    pub after: Vec<BrokerId>,
}

/// Disk usage as reported by the brokers. A partition or broker has no entry if its usage is unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LoadFigures {
    /// The size of one replica of each partition.
    pub bytes: BTreeMap<TopicIdPartition, u64>,
    /// Each broker's disk usage, and the total size of its replicas in bytes.
    pub disks: BTreeMap<BrokerId, (Space, u64)>,
}

/// Plans the next moves. The planned and running moves together stay within `max_moves` for the cluster, and within
/// [`MAX_MOVES_PER_BROKER`] for each broker.
pub fn propose_moves(image: &MetadataImage, figures: &LoadFigures) -> Vec<ProposedMove> {
    let most = max_moves(image).saturating_sub(moves_under_way(image));
    let mut avoided = image.demotions.keys().chain(&image.maintenance);
    if most == 0 || avoided.any(|id| image.is_active(*id)) || !is_fully_replicated(image) {
        return Vec::new();
    }
    let mut partitions: Vec<(usize, TopicIdPartition, &Arc<PartitionImage>)> = Vec::new();
    for (number, topic) in image.topics.values().enumerate() {
        let at = |partition: &i32| TopicIdPartition { topic_id: topic.id, partition: *partition };
        partitions.extend(topic.partitions.iter().map(|(partition, state)| (number, at(partition), state)));
    }
    let cluster = Cluster {
        brokers: image.brokers.values().map(|registration| broker(image, registration, figures)).collect(),
        partitions: partitions
            .iter()
            .map(|(topic, at, state)| Partition {
                topic: *topic,
                replicas: target_replicas(state),
                bytes: figures.bytes.get(at).copied().unwrap_or(0),
                is_pinned: state.is_moving(),
            })
            .collect(),
    };
    let mut transfers = Transfers::default();
    for state in image.balancer().moves.iter().filter_map(|at| moving_state(image, at)) {
        transfers.senders.extend(state.leader);
        transfers.receivers.extend(&state.adding_replicas);
    }
    let moves = plan_step(&cluster, most).moves.into_iter().filter_map(|moved| {
        let (_, at, state) = partitions[moved.partition];
        let added = Vec::from_iter(moved.replicas.iter().copied().filter(|id| !state.has_replica(*id)));
        let proposal = ProposedMove { at, before: state.replicas.clone(), after: moved.replicas };
        transfers.admit(state.leader, &added).then_some(proposal)
    });
    moves.collect()
}

fn broker(image: &MetadataImage, registration: &BrokerRegistration, figures: &LoadFigures) -> Broker {
    let is_present = registration.state == BrokerState::Unfenced && !registration.directories.is_empty();
    Broker {
        id: registration.id,
        rack: registration.rack.clone(),
        availability: match image.is_cordoned(registration) {
            _ if !is_present => BrokerAvailability::Away,
            true => BrokerAvailability::Cordoned,
            false => BrokerAvailability::Present,
        },
        capacity: figures
            .disks
            .get(&registration.id)
            .map(|(space, held)| space.capacity(*held, image.balancer_max_disk_usage())),
    }
}

/// Whether every partition has a leader and all its replicas in sync. Replicas that a reassignment is adding are
/// ignored.
fn is_fully_replicated(image: &MetadataImage) -> bool {
    let has_all = |state: &PartitionImage| {
        let is_in_sync = |id: &BrokerId| state.isr.contains(id) || state.adding_replicas.contains(id);
        state.leader.is_some() && state.replicas.iter().all(is_in_sync)
    };
    image.topics.values().all(|topic| topic.partitions.values().all(|state| has_all(state)))
}

fn moving_state<'a>(image: &'a MetadataImage, at: &TopicPartition) -> Option<&'a Arc<PartitionImage>> {
    image.topic_by_name(&at.topic)?.partition(at.partition).filter(|state| state.is_moving())
}

/// Returns the number of reassignments that the balancer has started and that are still in progress.
pub fn moves_under_way(image: &MetadataImage) -> usize {
    image.balancer().moves.iter().filter(|at| moving_state(image, at).is_some()).count()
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

/// Removes the throttles of finished moves, and starts the `proposed` moves. If the balancer is disabled, starts
/// nothing and cancels the running moves.
pub(in crate::decide) fn balance(context: &DecisionContext<'_>, proposed: &[ProposedMove]) -> Decision<()> {
    let mut draft = Draft::new(context.image);
    for (key, value) in settings_to_adopt(context.image, &context.settings.file) {
        set(&mut draft, ConfigResource::cluster(), key, Some(value.clone()));
    }
    let BalancerSettings { is_enabled, moves: known } = draft.image().balancer();
    let mut moves = known.clone();
    moves.retain(|at| moving_state(draft.image(), at).is_some());
    if !is_enabled {
        moves.retain(|at| !cancel(context, &mut draft, at));
    } else if is_fully_replicated(draft.image()) {
        let free = max_moves(context.image).saturating_sub(moves.len());
        for proposal in proposed.iter().take(free) {
            moves.extend(start(context, &mut draft, proposal));
        }
    }
    for at in known.difference(&moves) {
        set_throttled_replicas(&mut draft, at, &[], &[]);
    }
    if known != moves {
        let value = (!moves.is_empty()).then(|| BalancerSettings::list(&moves));
        set(&mut draft, ConfigResource::cluster(), node::BALANCER_MOVES.name(), value);
    }
    draft.finish(())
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
    Limits::new(context, image).check_move(&topic.name, before, &proposal.after).ok()?;
    let after = start_reassignment(image, &topic, before, &proposal.after);
    let after = maybe_complete_reassignment(context, draft, &topic, index, after);
    let at = TopicPartition { topic: topic.name.clone(), partition: index };
    if after.is_moving() {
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
