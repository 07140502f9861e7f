//! Plans for traffic and for preferred racks.

use raftsman_types::{BrokerId, PreferredRacks, Rates, TRAFFIC_PERIODS};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::BrokerAvailability::Present;
use crate::tests::{after, broker, check_partition, cluster_of, draw, partition};
use crate::{Cluster, Move, Partition, Traffic, loads, plan, plan_step};

const COLD: u32 = 100_000;
const HOT: u32 = 10 * COLD;

/// `rate` gives a partition's traffic in a period, where 0 is the current one.
fn traffic(partitions: usize, mut rate: impl FnMut(usize, usize) -> u32) -> Traffic {
    let rates = (0..partitions).map(|at| {
        let history = (1..=TRAFFIC_PERIODS).map(|period| rate(at, period)).collect();
        (at, Rates { written: rate(at, 0).into(), read: 0, history })
    });
    Traffic { rates: rates.collect(), periods: TRAFFIC_PERIODS, follows_current: false }
}

/// Partitions of equal sizes, whose replicas and leaders are spread evenly.
fn even_cluster(brokers: i32, partitions: i32, factor: i32) -> Cluster {
    let replicas = |at: i32| Vec::from_iter((0..factor).map(|index| (at + index) % brokers + 1));
    let partitions = (0..partitions).map(|at| partition(&replicas(at), 100 << 20)).collect();
    cluster_of((1..=brokers).map(|id| broker(id, None, Present)).collect(), partitions)
}

/// The traffic of the busiest broker, relative to the mean.
fn peak(cluster: &Cluster) -> f64 {
    let traffic = Vec::from_iter(loads(cluster, &[]).values().map(|load| load.traffic as f64));
    traffic.iter().copied().fold(0.0, f64::max) * traffic.len() as f64 / traffic.iter().sum::<f64>()
}

fn copies(cluster: &Cluster, moves: &[Move]) -> usize {
    let is_new = |moved: &Move, id: &BrokerId| !cluster.partitions[moved.partition].replicas.contains(id);
    moves.iter().filter(|moved| moved.replicas.iter().any(|id| is_new(moved, id))).count()
}

/// Plans in small steps, as the controller does, until nothing moves.
fn settle(mut cluster: Cluster) -> Cluster {
    for _ in 0..1_000 {
        let moves = plan_step(&cluster, 10).moves;
        if moves.is_empty() {
            return cluster;
        }
        moves.iter().for_each(|moved| check_partition(&cluster, moved));
        cluster = after(&cluster, &moves);
    }
    panic!("the plans have no end: {cluster:?}");
}

#[test]
fn leaders_alone_relieve_a_hot_broker_if_the_others_have_replicas() {
    for (hot, cold) in (2..12).flat_map(|hot| [18, 30, 48].map(|cold| (hot, cold))) {
        let mut cluster = even_cluster(3, 3 * hot + cold, 3);
        cluster.traffic = traffic(cluster.partitions.len(), |at, _| match at % 3 == 0 && at < 3 * hot as usize {
            true => HOT,
            false => COLD,
        });
        (cluster.traffic.periods, cluster.traffic.follows_current) = (1, true);
        let moves = plan(&cluster).moves;
        let balanced = after(&cluster, &moves);
        assert!(peak(&cluster) > 1.4 && peak(&balanced) <= 1.2, "{hot} and {cold}: {}", peak(&balanced));
        assert_eq!((copies(&cluster, &moves), plan(&balanced).moves), (0, Vec::new()), "{hot} and {cold}");
    }
}

#[test]
fn a_broker_that_has_forgotten_its_traffic_undoes_no_relief() {
    let mut cluster = even_cluster(3, 36, 3);
    cluster.traffic = traffic(36, |at, _| if at % 3 == 0 && at < 12 { HOT } else { COLD });
    let mut balanced = settle(cluster);
    balanced.traffic = traffic(36, |at, _| if balanced.partitions[at].replicas[0].0 == 1 { COLD / 10 } else { COLD });
    assert_ne!(plan(&balanced).moves, []);
    for follows_current in [false, true] {
        balanced.traffic = Traffic { periods: 0, follows_current, ..balanced.traffic };
        assert_eq!(plan(&balanced).moves, []);
    }
}

#[test]
fn replicas_move_only_for_traffic_that_has_lasted() {
    let mut cluster = even_cluster(6, 60, 1);
    cluster.traffic = traffic(60, |at, _| if at % 6 == 0 { HOT } else { COLD });
    assert!(peak(&settle(cluster.clone())) <= 1.2);
    let young = Traffic { periods: TRAFFIC_PERIODS - 1, follows_current: true, ..cluster.traffic.clone() };
    let interrupted = traffic(60, |at, period| if at % 6 == 0 && period != 7 { HOT } else { COLD });
    let ended = traffic(60, |at, period| if at % 6 == 0 && period != 0 { HOT } else { COLD });
    let tiny = traffic(60, |at, _| if at % 6 == 0 { 1_000 } else { 100 });
    for traffic in [young, interrupted, ended, tiny] {
        assert_eq!(plan(&Cluster { traffic, ..cluster.clone() }).moves, []);
    }
}

#[test]
fn a_load_that_changes_every_minute_causes_no_copy() {
    for seed in 0..20 {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut cluster = even_cluster(6, 36, rng.random_range(1..=3));
        let minutes = Vec::from_iter((0..45).map(|_| [0; 4].map(|_| rng.random_range(0..36))));
        for now in TRAFFIC_PERIODS..2 * minutes.len() {
            let rate = |at: usize, period: usize| if minutes[(now - period) / 2].contains(&at) { HOT } else { COLD };
            cluster.traffic = Traffic { follows_current: seed % 2 == 0, ..traffic(36, rate) };
            let moves = plan(&cluster).moves;
            assert!(copies(&cluster, &moves) == 0 && (seed % 2 == 0 || moves.is_empty()), "seed {seed}: {moves:?}");
            cluster = after(&cluster, &moves);
        }
    }
}

#[test]
fn plans_come_to_an_end_that_noise_does_not_disturb() {
    for seed in 0..150 {
        println!("seed {seed}");
        let (mut cluster, mut rng) = (draw(seed), StdRng::seed_from_u64(seed));
        let means = Vec::from_iter(cluster.partitions.iter().map(|_| COLD << rng.random_range(0..6)));
        let mut noisy = || traffic(means.len(), |at, _| means[at] / 100 * rng.random_range(97..=103));
        let (mut late_copies, mut late_moves) = (0, 0);
        for round in 0..30 {
            cluster.traffic = noisy();
            let settled = settle(cluster.clone());
            let pairs = || cluster.partitions.iter().zip(&settled.partitions).filter(|_| round >= 20);
            late_moves += pairs().filter(|(old, new)| old != new).count();
            late_copies +=
                pairs().filter(|(old, new)| new.replicas.iter().any(|id| !old.replicas.contains(id))).count();
            cluster = settled;
        }
        assert!(late_copies <= 4 && late_moves <= 8, "{late_copies} copies, {late_moves} moves");
    }
}

#[test]
fn plans_keep_the_replicas_sorted_and_one_in_the_best_rack() {
    for seed in 0..300 {
        println!("seed {seed}");
        let mut cluster = draw(seed);
        cluster.preferred_racks = [(0, "a"), (1, "b+c,a")].map(|(topic, it)| (topic, PreferredRacks::parse(it))).into();
        let (brokers, preferred) = (cluster.brokers.clone(), cluster.preferred_racks.clone());
        let rank = |partition: &Partition, id: &BrokerId| {
            preferred.get(&partition.topic).map_or(0, |it| it.rank(brokers[id.0 as usize - 1].rack.as_deref()))
        };
        for partition in &mut cluster.partitions {
            let unsorted = partition.clone();
            partition.replicas.sort_by_key(|id| rank(&unsorted, id));
        }
        if seed % 2 == 0 {
            cluster.traffic = traffic(cluster.partitions.len(), |at, _| if at % 7 == 0 { HOT } else { COLD });
        }
        let settled = settle(cluster.clone());
        let is_simple = brokers.iter().all(|it| it.availability == Present && it.capacity.is_none());
        for partition in settled.partitions.iter().filter(|it| !it.is_pinned) {
            assert!(partition.replicas.is_sorted_by_key(|id| rank(partition, id)), "{partition:?}");
            let best = brokers.iter().map(|it| rank(partition, &it.id)).min();
            assert!(!is_simple || Some(rank(partition, &partition.replicas[0])) == best, "{partition:?}");
        }
    }
}
