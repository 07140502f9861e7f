//! How long the balancer takes to plan for a large cluster with three replicas of each partition.

use std::sync::Arc;

use raftsman_balancer::{Broker, BrokerAvailability, Cluster, Partition, Plan, loads, plan, plan_step};
use raftsman_types::BrokerId;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::meter::Meter;
use crate::report::{Result, figure};

pub fn run(brokers: i32, partitions: usize) -> Result {
    let brokers = brokers.max(12);
    println!("{brokers} brokers, {partitions} partitions of three replicas");
    let drawn = cluster(brokers, brokers, partitions);
    measure("placed at random", &drawn, plan);
    let grown = cluster(brokers - brokers / 20, brokers, partitions);
    measure("a twentieth of the brokers is new", &grown, plan);
    measure("the same, only the next 10 moves", &grown, |cluster| plan_step(cluster, 10));
    let mut leaving = drawn.clone();
    leaving.brokers[..brokers as usize / 20]
        .iter_mut()
        .for_each(|broker| broker.availability = BrokerAvailability::Leaving);
    measure("a twentieth of the brokers leaves", &leaving, plan);
    Ok(())
}

/// Replicas on the first `used` brokers, in three racks.
fn cluster(used: i32, brokers: i32, partitions: usize) -> Cluster {
    let mut rng = StdRng::seed_from_u64(1);
    let broker = |id| Broker {
        id: BrokerId(id),
        rack: Some(Arc::from(["a", "b", "c"][id as usize % 3])),
        availability: BrokerAvailability::Present,
        capacity: None,
    };
    let mut draw = |at: usize| {
        let mut replicas: Vec<BrokerId> = Vec::new();
        while replicas.len() < 3 {
            let id = BrokerId(rng.random_range(0..used));
            if replicas.iter().all(|other| other.0 % 3 != id.0 % 3) {
                replicas.push(id);
            }
        }
        Partition { topic: at / 12, replicas, bytes: 1 << rng.random_range(10..34), is_pinned: false }
    };
    Cluster {
        partitions: (0..partitions).map(&mut draw).collect(),
        brokers: (0..brokers).map(broker).collect(),
        ..Cluster::default()
    }
}

fn measure(what: &str, cluster: &Cluster, plan: impl Fn(&Cluster) -> Plan) {
    let meter = Meter::of_this_process();
    let planned = plan(cluster);
    let seconds = meter.read().seconds;
    let after = loads(cluster, &planned.moves);
    let bytes = || after.values().map(|load| load.bytes).filter(|bytes| *bytes > 0);
    let spread = bytes().max().unwrap_or(0) as f64 / bytes().min().unwrap_or(1) as f64;
    let moves = planned.moves.len();
    figure(what, format!("{seconds:>6.2} s {moves:>6} moves, largest to smallest broker {spread:.2}"), "");
}
