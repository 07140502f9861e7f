//! Plans the balancer's next moves. Planning can be slow, so it runs outside the controller actor.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_balancer::{
    Broker, BrokerAvailability, Cluster, Move, Partition, Space, Stuck, Traffic, plan_relief, plan_repair, plan_step,
};
use raftsman_metadata::{BrokerRegistration, Footprint, MetadataImage, PartitionImage};
use raftsman_types::{BrokerId, PreferredRacks, Rates, TopicIdPartition, TopicPartition};

use super::balance::{MoveKind, ProposedMove, is_fully_replicated, moves_under_way, moving_state};
use super::lost_brokers::{Absences, Obstacle, RepairReport};
use super::reassignment::target_replicas;

/// A repair stops this many percentage points below the disk usage limit, because nobody watches it.
const REPAIR_DISK_MARGIN: u64 = 10;

/// The maximum number of concurrent moves that copy from one broker. The same limit applies separately to moves that
/// copy to one broker. The moves share the broker's replication throttle, so with too many moves the new replicas would
/// never catch up.
pub const MAX_MOVES_PER_BROKER: usize = 10;
/// The maximum number of concurrent moves in a cluster of any size. At this limit, the value of `balancer.moves` still
/// fits into a Kafka protocol string, even with the longest topic names.
const MAX_CONCURRENT_MOVES: usize = 120;

/// The maximum number of partitions that the balancer moves concurrently in this cluster.
pub(super) fn max_moves(image: &MetadataImage) -> usize {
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

/// Disk usage as reported by the brokers. A partition or broker has no entry if its usage is unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LoadFigures {
    /// The size of one replica of each partition.
    pub bytes: BTreeMap<TopicIdPartition, u64>,
    /// Each broker's disk usage, and the total size of its replicas in bytes.
    pub disks: BTreeMap<BrokerId, (Space, u64)>,
    /// The partitions that are not idle.
    pub traffic: BTreeMap<TopicIdPartition, Rates>,
    /// The number of past periods that all brokers have observed.
    pub traffic_periods: usize,
}

impl LoadFigures {
    /// Whether they have every active broker, and every partition with a leader.
    pub fn cover(&self, image: &MetadataImage) -> bool {
        let has_size = |topic_id, partition| self.bytes.contains_key(&TopicIdPartition { topic_id, partition });
        image.brokers.keys().all(|id| !image.is_active(*id) || self.disks.contains_key(id))
            && image.topics.values().all(|topic| {
                topic.partitions.iter().all(|(index, state)| state.leader.is_none() || has_size(topic.id, *index))
            })
    }
}

/// What the controller knows for a plan.
#[derive(Debug, Clone, PartialEq)]
pub struct PlanRequest {
    pub image: MetadataImage,
    pub absences: Absences,
    /// In percent.
    pub max_disk_usage: u64,
}

impl PlanRequest {
    pub fn has_lost_brokers(&self) -> bool {
        !self.absences.lost(&self.image).is_empty()
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Proposals {
    pub moves: Vec<ProposedMove>,
    pub reports: Vec<RepairReport>,
}

/// Plans the next moves. The planned and running moves together stay within `max_moves` for the cluster, and within
/// [`MAX_MOVES_PER_BROKER`] for each broker.
///
/// Repairs come first, and displace the balancer's other moves. While a broker is impaired or a replica is out of sync,
/// only full disks are relieved.
pub fn propose_moves(request: &PlanRequest, figures: &LoadFigures) -> Proposals {
    let PlanRequest { image, absences, .. } = request;
    let (planner, settings) = (Planner::new(request, figures), image.balancer());
    let most = max_moves(image).saturating_sub(moves_under_way(image));
    let mut obstacles = planner.forecast_obstacles(&absences.pending(image));
    let lost = absences.lost(image);
    let mut moves = Vec::new();
    if !lost.is_empty() {
        let mut cluster = planner.with_lost(&lost, request.max_disk_usage, &mut obstacles);
        planner.exclude_unknown(&mut cluster, &lost, &mut obstacles);
        let displaced = cancellations(image, settings.moves.iter(), |_| true);
        let plan = plan_repair(&cluster, most + displaced.len());
        obstacles.extend(plan.stuck.iter().map(obstacle));
        let displaces = !plan.moves.is_empty() && !displaced.is_empty();
        moves = if displaces { displaced } else { planner.admit(plan.moves, MoveKind::Repair) };
    }
    if moves.is_empty() && most > 0 && settings.is_enabled {
        let cluster = planner.cluster(request.max_disk_usage);
        let mut avoided = image.demotions.keys().chain(&image.maintenance);
        moves = match avoided.any(|id| image.is_active(*id)) || !is_fully_replicated(image) {
            true => planner.admit(plan_relief(&cluster, most), MoveKind::Relief),
            false => planner.admit(plan_step(&cluster, most).moves, MoveKind::Balance),
        };
    }
    // The next plan can then choose other targets.
    let has_dead_target = |state: &PartitionImage| state.adding_replicas.iter().any(|id| absences.is_dead(image, *id));
    moves.extend(cancellations(image, settings.all_moves(), has_dead_target));
    Proposals { moves, reports: absences.reports(image, &obstacles) }
}

fn obstacle(stuck: &Stuck) -> (BrokerId, Obstacle) {
    (stuck.broker, if stuck.would_lose_rack { Obstacle::Racks } else { Obstacle::NoCapacity })
}

fn cancellations<'a>(
    image: &MetadataImage,
    moves: impl Iterator<Item = &'a TopicPartition>,
    is_cancelled: impl Fn(&PartitionImage) -> bool,
) -> Vec<ProposedMove> {
    let cancellation = |at| {
        let state = moving_state(image, at).filter(|state| is_cancelled(state))?;
        let at = TopicIdPartition { topic_id: image.topic_by_name(&at.topic)?.id, partition: at.partition };
        Some(ProposedMove { at, before: state.replicas.clone(), after: Vec::new(), kind: MoveKind::Cancellation })
    };
    moves.filter_map(cancellation).collect()
}

struct Planner<'a> {
    image: &'a MetadataImage,
    figures: &'a LoadFigures,
    preferred_racks: BTreeMap<usize, PreferredRacks>,
    /// Each with the number of its topic.
    partitions: Vec<(usize, TopicIdPartition, &'a Arc<PartitionImage>)>,
}

impl<'a> Planner<'a> {
    fn new(PlanRequest { image, .. }: &'a PlanRequest, figures: &'a LoadFigures) -> Planner<'a> {
        let mut partitions = Vec::new();
        for (number, topic) in image.topics.values().enumerate() {
            let at = |partition: &i32| TopicIdPartition { topic_id: topic.id, partition: *partition };
            partitions.extend(topic.partitions.iter().map(|(partition, state)| (number, at(partition), state)));
        }
        let preferred_racks = image.topics.values().map(|topic| image.preferred_racks(&topic.name)).enumerate();
        Planner { image, figures, preferred_racks: preferred_racks.collect(), partitions }
    }

    fn cluster(&self, max_disk_usage: u64) -> Cluster {
        let partitions = self.partitions.iter().map(|(topic, at, state)| Partition {
            topic: *topic,
            replicas: target_replicas(state),
            bytes: self.figures.bytes.get(at).copied().unwrap_or(0),
            // The disk of a broker that is down may have the only complete copy of a partition without a leader.
            is_pinned: state.is_moving() || state.leader.is_none(),
        });
        let brokers = self.image.brokers.values().map(|registration| self.broker(registration, max_disk_usage));
        let preferred_racks = self.preferred_racks.clone();
        Cluster {
            brokers: brokers.collect(),
            partitions: partitions.collect(),
            preferred_racks,
            traffic: self.traffic(),
        }
    }

    /// Nobody watches the balancer, so even its leaders follow only traffic that lasts.
    fn traffic(&self) -> Traffic {
        let rates = self.partitions.iter().map(|(_, at, _)| self.figures.traffic.get(at).cloned()).enumerate();
        let rates = rates.filter_map(|(index, rates)| Some((index, rates?))).collect();
        Traffic { rates, periods: self.figures.traffic_periods, follows_current: false }
    }

    fn broker(&self, registration: &BrokerRegistration, max_disk_usage: u64) -> Broker {
        let (image, id) = (self.image, registration.id);
        let availability = match image.is_cordoned(registration) {
            _ if !image.is_active(id) || registration.directories.is_empty() => BrokerAvailability::Away,
            true => BrokerAvailability::Cordoned,
            false if image.avoids_leading(id) => BrokerAvailability::Impaired,
            false => BrokerAvailability::Present,
        };
        let capacity = self.figures.disks.get(&id).map(|(space, held)| space.capacity(*held, max_disk_usage));
        Broker { id, rack: registration.rack.clone(), availability, capacity }
    }

    /// What would prevent the repair if these brokers were lost now.
    fn forecast_obstacles(&self, pending: &[BrokerId]) -> Vec<(BrokerId, Obstacle)> {
        let mut obstacles = Vec::new();
        if !pending.is_empty() {
            let cluster = self.with_lost(pending, self.image.balancer_max_disk_usage(), &mut obstacles);
            obstacles.extend(plan_repair(&cluster, usize::MAX).stuck.iter().map(obstacle));
        }
        obstacles
    }

    /// The cluster for a repair, in which the balancer's other moves count as cancelled.
    fn with_lost(&self, lost: &[BrokerId], max_disk_usage: u64, obstacles: &mut Vec<(BrokerId, Obstacle)>) -> Cluster {
        let mut cluster = self.cluster(max_disk_usage.saturating_sub(REPAIR_DISK_MARGIN));
        for broker in cluster.brokers.iter_mut().filter(|broker| lost.contains(&broker.id)) {
            broker.availability = BrokerAvailability::Lost;
        }
        let displaced = cancellations(self.image, self.image.balancer().moves.iter(), |state| state.leader.is_some());
        for (partition, (_, at, state)) in cluster.partitions.iter_mut().zip(&self.partitions) {
            if state.is_moving() && displaced.iter().any(|moved| moved.at == *at) {
                partition.replicas =
                    state.replicas.iter().copied().filter(|id| !state.adding_replicas.contains(id)).collect();
                partition.is_pinned = false;
            }
            if partition.is_pinned {
                let obstacle = if state.leader.is_none() { Obstacle::NoLeader } else { Obstacle::Reassignment };
                obstacles.extend(partition.replicas.iter().filter(|id| lost.contains(id)).map(|id| (*id, obstacle)));
            }
        }
        cluster
    }

    /// Excludes the brokers and partitions for which a repair cannot tell that the replica fits.
    fn exclude_unknown(&self, cluster: &mut Cluster, lost: &[BrokerId], obstacles: &mut Vec<(BrokerId, Obstacle)>) {
        for broker in cluster.brokers.iter_mut().filter(|broker| broker.availability == BrokerAvailability::Present) {
            if broker.capacity.is_none() || !self.has_partition_budget(broker.id) {
                broker.availability = BrokerAvailability::Impaired;
            }
        }
        for (partition, (_, at, _)) in cluster.partitions.iter_mut().zip(&self.partitions) {
            if !partition.is_pinned && !self.figures.bytes.contains_key(at) {
                partition.is_pinned = true;
                let held = partition.replicas.iter().filter(|id| lost.contains(id));
                obstacles.extend(held.map(|id| (*id, Obstacle::UnknownSize)));
            }
        }
    }

    fn has_partition_budget(&self, id: BrokerId) -> bool {
        let limits = self.image.node_limits.get(&id).copied().unwrap_or_default();
        let needed = self.image.partition_bytes(id) + Footprint::REPLICA_BYTES;
        self.image.partition_budget(id, limits).is_none_or(|budget| needed <= budget)
    }

    /// Leaves out the moves that would exceed [`MAX_MOVES_PER_BROKER`].
    fn admit(&self, moves: Vec<Move>, kind: MoveKind) -> Vec<ProposedMove> {
        let mut transfers = Transfers::default();
        for state in self.image.balancer().all_moves().filter_map(|at| moving_state(self.image, at)) {
            transfers.senders.extend(state.leader);
            transfers.receivers.extend(&state.adding_replicas);
        }
        let admitted = moves.into_iter().filter_map(|moved| {
            let (_, at, state) = self.partitions[moved.partition];
            let added = Vec::from_iter(moved.replicas.iter().copied().filter(|id| !state.has_replica(*id)));
            let proposal = ProposedMove { at, before: state.replicas.clone(), after: moved.replicas, kind };
            transfers.admit(state.leader, &added).then_some(proposal)
        });
        admitted.collect()
    }
}
