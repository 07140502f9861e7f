//! Properties of every plan, checked on thousands of random clusters.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftsman_types::BrokerId;
use rand::rngs::StdRng;
use rand::{Rng, RngExt, SeedableRng};

use crate::placement::{MIN_AVERAGE_BYTES, average_capacity};
use crate::{Broker, BrokerAvailability, Cluster, Load, Move, Partition, Plan, Reason, Stuck};
use crate::{loads, plan, plan_relief, plan_repair, plan_step};

const CLUSTERS: u64 = 2_000;
const MIB: u64 = 1 << 20;

pub fn broker(id: i32, rack: Option<&str>, availability: BrokerAvailability) -> Broker {
    Broker { id: BrokerId(id), rack: rack.map(Arc::from), availability, capacity: None }
}

pub fn cluster_of(brokers: Vec<Broker>, partitions: Vec<Partition>) -> Cluster {
    Cluster { brokers, partitions, ..Cluster::default() }
}

pub fn partition(replicas: &[i32], bytes: u64) -> Partition {
    Partition { topic: 0, replicas: replicas.iter().copied().map(BrokerId).collect(), bytes, is_pinned: false }
}

/// A cluster of up to 12 brokers, from nearly empty to very uneven.
pub fn draw(seed: u64) -> Cluster {
    let mut rng = StdRng::seed_from_u64(seed);
    let count = rng.random_range(1..=12);
    let racks = ["a", "b", "c", "d"];
    let racks = &racks[..rng.random_range(0..=racks.len())];
    let has_capacities = rng.random_bool(0.3);
    let brokers: Vec<Broker> = (1..=count)
        .map(|id| {
            let availability = match rng.random_range(0..25) {
                0 => BrokerAvailability::Away,
                1 => BrokerAvailability::Cordoned,
                2 => BrokerAvailability::Leaving,
                3 => BrokerAvailability::Impaired,
                4 => BrokerAvailability::Lost,
                _ => BrokerAvailability::Present,
            };
            let rack = (!racks.is_empty() && rng.random_bool(0.95)).then(|| racks[rng.random_range(0..racks.len())]);
            let capacity = has_capacities.then(|| rng.random_range(2_000..20_000) * MIB);
            Broker { capacity, ..broker(id, rack, availability) }
        })
        .collect();
    let crowded = rng.random_range(1..=count);
    let size = rng.random_range(0..4);
    let partitions = (0..rng.random_range(0..80)).map(|_| {
        let among = if rng.random_bool(0.5) { crowded } else { count };
        let mut replicas: Vec<i32> = Vec::new();
        for _ in 0..rng.random_range(1..=among.min(4)) {
            let free: Vec<i32> = (1..=among).filter(|id| !replicas.contains(id)).collect();
            replicas.push(free[rng.random_range(0..free.len())]);
        }
        Partition {
            topic: rng.random_range(0..5),
            is_pinned: rng.random_bool(0.03),
            ..partition(&replicas, draw_size(&mut rng, size))
        }
    });
    let partitions = partitions.collect();
    cluster_of(brokers, partitions)
}

fn draw_size(rng: &mut impl Rng, kind: i32) -> u64 {
    let mib = match kind {
        0 => 0,
        1 => 100,
        2 => rng.random_range(0..200),
        // A few are much larger than the others.
        _ => 1 << rng.random_range(0..12),
    };
    mib * MIB
}

pub fn after(cluster: &Cluster, moves: &[Move]) -> Cluster {
    let mut next = cluster.clone();
    for moved in moves {
        next.partitions[moved.partition].replicas = moved.replicas.clone();
    }
    next
}

fn holders(cluster: &Cluster) -> BTreeMap<BrokerId, &Broker> {
    cluster.brokers.iter().map(|broker| (broker.id, broker)).collect()
}

fn is_emptied(broker: &Broker) -> bool {
    matches!(broker.availability, BrokerAvailability::Leaving | BrokerAvailability::Lost)
}

fn full_brokers(cluster: &Cluster) -> BTreeSet<BrokerId> {
    let loads = loads(cluster, &[]);
    cluster.brokers.iter().filter(|b| b.capacity.is_some_and(|most| loads[&b.id].bytes >= most)).map(|b| b.id).collect()
}

/// The unevenness of the cluster, as defined in `placement`.
fn unevenness(cluster: &Cluster) -> f64 {
    let loads = loads(cluster, &[]);
    let holders = holders(cluster);
    let present = cluster.brokers.iter().filter(|b| b.availability == BrokerAvailability::Present);
    let average_capacity = average_capacity(present.map(|b| b.capacity));
    let counted = || loads.iter().filter(|(id, _)| holders[id].availability != BrokerAvailability::Away);
    let sharing = cluster.brokers.iter().filter(|b| !is_emptied(b) && b.availability != BrokerAvailability::Away);
    let sharing = sharing.count().max(1) as f64;
    let bytes = counted().map(|(_, load)| load.bytes).sum::<u64>() as f64 / sharing;
    let bytes = bytes.max(MIN_AVERAGE_BYTES);
    let replicas = (counted().map(|(_, load)| load.replicas).sum::<usize>() as f64 / sharing).max(1.0);
    let of = |(id, load): (&BrokerId, &Load)| {
        let capacity = holders[id].capacity.zip(average_capacity);
        let share = capacity.map_or(1.0, |(capacity, average)| (capacity as f64 / average).max(0.01));
        (load.bytes as f64 / bytes).powi(2) / share + (load.replicas as f64 / replicas).powi(2)
    };
    let mut of_topics: BTreeMap<(BrokerId, usize), f64> = BTreeMap::new();
    for partition in &cluster.partitions {
        for id in partition.replicas.iter().filter(|id| holders[id].availability != BrokerAvailability::Away) {
            *of_topics.entry((*id, partition.topic)).or_default() += 1.0 / replicas;
        }
    }
    counted().map(of).sum::<f64>() + of_topics.values().map(|part| part.powi(2)).sum::<f64>()
}

pub fn check_partition(cluster: &Cluster, moved: &Move) {
    let holders = holders(cluster);
    let before = &cluster.partitions[moved.partition];
    let distinct: BTreeSet<BrokerId> = moved.replicas.iter().copied().collect();
    assert_eq!(distinct.len(), before.replicas.len(), "another number of replicas: {moved:?}");
    assert_ne!(moved.replicas, before.replicas, "nothing changes: {moved:?}");
    assert!(!before.is_pinned, "a pinned partition moves: {moved:?}");
    for id in moved.replicas.iter().filter(|id| !before.replicas.contains(id)) {
        assert_eq!(holders[id].availability, BrokerAvailability::Present, "{id} gets a replica: {moved:?}");
        assert!(!full_brokers(cluster).contains(id), "{id} is full: {moved:?}");
    }
    for id in before.replicas.iter().filter(|id| !moved.replicas.contains(id)) {
        assert_ne!(holders[id].availability, BrokerAvailability::Away, "{id} may come back: {moved:?}");
    }
    let leaves = before.replicas.iter().any(|id| holders[id].availability == BrokerAvailability::Leaving);
    let has_new_rack = |b: &Broker| b.rack.is_some() && moved.replicas.iter().all(|id| holders[id].rack != b.rack);
    let stays = |b: &&Broker| !is_emptied(b) && b.availability != BrokerAvailability::Cordoned;
    let is_asked = leaves && !cluster.brokers.iter().filter(stays).any(has_new_rack);
    let keeps_racks = cluster.count_racks(&moved.replicas) >= cluster.count_racks(&before.replicas);
    assert!(keeps_racks || is_asked, "fewer racks than before: {moved:?}");
    if moved.reason == Reason::Leaders {
        assert_eq!(distinct, before.replicas.iter().copied().collect(), "data moves for a leader: {moved:?}");
    }
}

/// A leaving broker keeps only the replicas that no other broker can take.
fn check_drained(cluster: &Cluster, plan: &Plan) {
    let next = after(cluster, &plan.moves);
    let (loads, full) = (loads(&next, &[]), full_brokers(cluster));
    for (at, partition) in next.partitions.iter().enumerate().filter(|(_, partition)| !partition.is_pinned) {
        for id in &partition.replicas {
            let is_leaving = is_emptied(holders(cluster)[id]);
            let is_stuck = plan.stuck.iter().any(|stuck| (stuck.partition, stuck.broker) == (at, *id));
            assert_eq!(is_leaving, is_stuck, "partition {at} on broker {id}");
            let with = |to| Vec::from_iter(partition.replicas.iter().map(|it| if it == id { to } else { *it }));
            let takes = |b: &&Broker| {
                b.availability == BrokerAvailability::Present
                    && !full.contains(&b.id)
                    && cluster.count_racks(&with(b.id)) >= cluster.count_racks(&cluster.partitions[at].replicas)
                    && !partition.replicas.contains(&b.id)
                    && b.capacity.is_none_or(|capacity| loads[&b.id].bytes + partition.bytes <= capacity)
            };
            let free = cluster.brokers.iter().find(takes);
            assert!(!is_leaving || free.is_none(), "partition {at} could leave broker {id} for {free:?}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn every_plan_keeps_the_rules() {
    for seed in 0..CLUSTERS {
        let cluster = draw(seed);
        let made = plan(&cluster);
        // The seed is in the output of a test that fails.
        println!("seed {seed}");
        made.moves.iter().for_each(|moved| check_partition(&cluster, moved));
        check_drained(&cluster, &made);
        let again = plan(&after(&cluster, &made.moves));
        assert!(again.moves.is_empty() || !full_brokers(&cluster).is_empty(), "a second plan has {:?}", again.moves);
    }
}

#[test]
fn every_move_is_a_gain() {
    for seed in 0..CLUSTERS / 4 {
        let cluster = draw(seed);
        let moves = plan(&cluster).moves;
        println!("seed {seed}");
        let done = unevenness(&after(&cluster, &moves));
        let evens_out = |moved: &Move| {
            let before = &cluster.partitions[moved.partition].replicas;
            // A move that also brings replicas into more racks is a gain in any case.
            matches!(moved.reason, Reason::Bytes | Reason::Replicas | Reason::Topic)
                && cluster.count_racks(&moved.replicas) <= cluster.count_racks(before)
        };
        for at in (0..moves.len()).filter(|at| evens_out(&moves[*at])) {
            let mut others = moves.clone();
            let without = others.remove(at);
            let undone = unevenness(&after(&cluster, &others));
            assert!(undone > done, "{without:?} could stay: {undone} instead of {done}");
        }
    }
}

/// The bytes that the moves copy, and the minimum that is needed to reach the new loads.
fn moved_and_needed(cluster: &Cluster, moves: &[Move]) -> (u64, u64) {
    let came = moves.iter().map(|moved| {
        let before = &cluster.partitions[moved.partition];
        let new = moved.replicas.iter().filter(|id| !before.replicas.contains(id)).count();
        before.bytes * new as u64
    });
    let (before, now) = (loads(cluster, &[]), loads(cluster, moves));
    (came.sum(), now.iter().map(|(id, load)| load.bytes.saturating_sub(before[id].bytes)).sum())
}

/// A cluster in which `brokers` brokers hold all replicas, and one more broker is empty.
fn with_a_new_broker(seed: u64, brokers: i32, partitions: usize) -> Cluster {
    let mut rng = StdRng::seed_from_u64(seed);
    let partitions = (0..partitions).map(|at| {
        let replicas: Vec<i32> = (0..3).map(|i| (at as i32 + i) % brokers + 1).collect();
        Partition { topic: at / 30, ..partition(&replicas, rng.random_range(500..1500) * MIB) }
    });
    let partitions = partitions.collect();
    cluster_of((1..=brokers + 1).map(|id| broker(id, None, BrokerAvailability::Present)).collect(), partitions)
}

#[test]
fn a_new_broker_fills_with_hardly_more_bytes_than_its_share() {
    for seed in 0..50 {
        let cluster = with_a_new_broker(seed, 3 + seed as i32 % 7, 300);
        let moves = plan(&cluster).moves;
        let loads = loads(&cluster, &moves);
        let average = loads.values().map(|load| load.bytes).sum::<u64>() / loads.len() as u64;
        for (id, load) in &loads {
            assert!(load.bytes.abs_diff(average) < average / 8, "seed {seed}: broker {id} has {load:?} of {average}");
            let leaders = 300 / loads.len();
            assert!(load.leaders.abs_diff(leaders) <= 1 + leaders / 10, "seed {seed}: broker {id} leads {load:?}");
        }
        let new = loads.keys().last().copied().expect("there is a new broker");
        let moved = after(&cluster, &moves);
        for topic in 0..10 {
            let of_topic = moved.partitions.iter().filter(|p| p.topic == topic && p.replicas.contains(&new)).count();
            assert!(
                of_topic * loads.len() < 90 * 2,
                "seed {seed}: the new broker has {of_topic} replicas of one topic"
            );
        }
        let (moved, needed) = moved_and_needed(&cluster, &moves);
        assert!(moved <= needed + needed / 20, "seed {seed}: {moved} bytes moved, {needed} needed");
        assert!(needed <= average, "seed {seed}");
    }
}

#[test]
fn a_few_bytes_move_nothing() {
    let present = |id| broker(id, None, BrokerAvailability::Present);
    let with = |bytes: u64| {
        let partitions = (0..12).map(|at| partition(&[at % 3 + 1], if at % 3 == 0 { bytes } else { 0 })).collect();
        cluster_of((1..=3).map(present).collect(), partitions)
    };
    assert_eq!(plan(&with(MIB)).moves, []);
    assert_ne!(plan(&with(1_000 * MIB)).moves, []);
}

#[test]
fn small_steps_lead_to_the_same_end() {
    for seed in 0..CLUSTERS / 10 {
        let mut cluster = draw(seed);
        let mut steps = 0;
        loop {
            let step = plan_step(&cluster, 3);
            assert!(step.moves.len() <= 3);
            step.moves.iter().for_each(|moved| check_partition(&cluster, moved));
            if step.moves.is_empty() {
                break;
            }
            cluster = after(&cluster, &step.moves);
            steps += 1;
            assert!(steps < 1_000, "seed {seed} has no end");
        }
        assert_eq!(plan(&cluster).moves, [], "seed {seed}");
    }
}

#[test]
fn a_small_cluster_is_planned_as_a_person_would() {
    let [present, leaving] = [BrokerAvailability::Present, BrokerAvailability::Leaving];
    let three = |last| vec![broker(1, Some("a"), present), broker(2, Some("b"), present), broker(3, Some("b"), last)];
    let cluster = cluster_of(three(present), vec![partition(&[2, 3], 10)]);
    let racks = plan(&cluster).moves;
    assert_eq!((racks.len(), racks[0].reason), (1, Reason::Racks), "{racks:?}");
    assert!(racks[0].replicas.contains(&BrokerId(1)));

    let cluster = cluster_of(three(leaving), vec![partition(&[3], 10), partition(&[1, 2, 3], 10)]);
    let drained = plan(&cluster);
    let stuck = Stuck { partition: 1, broker: BrokerId(3), would_lose_rack: false };
    assert_eq!(drained.stuck, [stuck], "two brokers cannot have three replicas");
    let reasons: Vec<Reason> = drained.moves.iter().map(|moved| moved.reason).collect();
    assert_eq!(reasons, [Reason::Drain, Reason::Leaders], "broker 1 would lead both");

    let led_by_one = vec![partition(&[1, 2], 0); 6];
    let cluster = cluster_of(vec![broker(1, None, present), broker(2, None, present)], led_by_one);
    let leaders = plan(&cluster).moves;
    assert_eq!(leaders.iter().map(|moved| moved.reason).collect::<Vec<_>>(), [Reason::Leaders; 3]);

    assert_eq!(plan(&Cluster::default()), Plan::default());
    let unlisted = cluster_of(three(present), vec![partition(&[9], 5)]);
    assert_eq!(plan(&unlisted), Plan::default(), "broker 9 is not there, so it may come back");
}

#[test]
fn replicas_are_added_on_available_brokers_in_other_racks() {
    use BrokerAvailability::{Cordoned, Present};
    let brokers = [(1, "a", Present), (2, "a", Present), (3, "b", Present), (4, "b", Present), (5, "c", Cordoned)];
    let brokers = brokers.map(|(id, rack, availability)| broker(id, Some(rack), availability)).into();
    let partitions = vec![partition(&[1], 0), partition(&[1], 0), partition(&[1, 3, 4], 0), partition(&[1], 0)];
    let cluster = cluster_of(brokers, partitions);
    let added = |partitions: &[usize], factor| -> Vec<Vec<i32>> {
        let moves = crate::add_replicas(&cluster, partitions, factor).moves;
        moves.iter().map(|moved| moved.replicas.iter().map(|id| id.0).collect()).collect()
    };
    assert_eq!(added(&[0, 1, 2], 2), [[1, 3], [1, 4]]);
    assert_eq!(added(&[2], 5), [[1, 3, 4, 2]]);
}

#[test]
fn a_drain_waits_for_a_broker_that_keeps_the_rack() {
    use BrokerAvailability::{Away, Cordoned, Leaving, Lost, Present};
    for (emptied, neighbor, target) in
        [(Leaving, Present, Some(5)), (Leaving, Away, None), (Leaving, Cordoned, Some(2)), (Lost, Cordoned, None)]
    {
        let brokers = [(1, "a", Present), (2, "a", Present), (3, "b", Present), (4, "c", emptied), (5, "c", neighbor)];
        let brokers = brokers.map(|(id, rack, availability)| broker(id, Some(rack), availability)).into();
        let planned = plan(&cluster_of(brokers, vec![partition(&[1, 3, 4], 0)]));
        assert_eq!(planned.moves.first().map(|moved| moved.replicas[2].0), target, "{emptied:?} beside {neighbor:?}");
        assert_eq!(planned.stuck.first().map(|stuck| stuck.would_lose_rack), target.is_none().then_some(true));
    }
}

#[test]
fn a_repair_begins_with_the_fewest_survivors_and_moves_nothing_else() {
    let availability = |id| if id == 1 { BrokerAvailability::Lost } else { BrokerAvailability::Present };
    let brokers = (1..=5).map(|id| broker(id, None, availability(id))).collect();
    let partitions = [vec![partition(&[1, 2, 3], 9), partition(&[1, 2], 1)], vec![partition(&[2], 0); 20]].concat();
    let moves = plan_repair(&cluster_of(brokers, partitions), 10).moves;
    assert_eq!(Vec::from_iter(moves.iter().map(|moved| moved.partition)), [1, 0]);
}

#[test]
fn a_full_disk_gives_up_the_smallest_replica_that_suffices() {
    let with = |id, capacity| Broker { capacity: Some(capacity), ..broker(id, None, BrokerAvailability::Present) };
    let partitions = [100, 30, 5].map(|bytes| partition(&[1], bytes)).into();
    let moves = plan_relief(&cluster_of(vec![with(1, 120), with(2, 120)], partitions), 10);
    assert_eq!(moves, [Move { partition: 1, replicas: vec![BrokerId(2)], reason: Reason::Disk }]);
}
