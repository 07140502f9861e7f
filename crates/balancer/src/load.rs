use std::collections::BTreeMap;

use raftsman_types::{BrokerId, Rates};

use crate::traffic::{HOT, MIN_AVERAGE};
use crate::{BrokerAvailability, Cluster, Move};

/// What a broker carries.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Load {
    pub bytes: u64,
    pub replicas: usize,
    /// Partitions of which the broker is the preferred leader.
    pub leaders: usize,
    /// The bytes per second that clients currently write to those partitions and read from them.
    pub traffic: u64,
}

/// The load of each broker after these moves. Brokers without replicas are included.
pub fn loads(cluster: &Cluster, moves: &[Move]) -> BTreeMap<BrokerId, Load> {
    let moved: BTreeMap<usize, &[BrokerId]> = moves.iter().map(|m| (m.partition, &*m.replicas)).collect();
    let mut loads: BTreeMap<BrokerId, Load> = cluster.brokers.iter().map(|b| (b.id, Load::default())).collect();
    for (at, partition) in cluster.partitions.iter().enumerate() {
        let replicas = moved.get(&at).copied().unwrap_or(&partition.replicas);
        for (position, id) in replicas.iter().enumerate() {
            let load = loads.entry(*id).or_default();
            load.bytes += partition.bytes;
            load.replicas += 1;
            if position == 0 {
                load.leaders += 1;
                load.traffic = load.traffic.saturating_add(cluster.traffic.rates.get(&at).map_or(0, Rates::current));
            }
        }
    }
    loads
}

/// The broker with the most traffic after these moves, if it is hot, and by how many percent it exceeds the average.
pub fn hottest(cluster: &Cluster, moves: &[Move]) -> Option<(BrokerId, u64)> {
    use BrokerAvailability::{Cordoned, Impaired, Present};
    let loads = loads(cluster, moves);
    let serving = cluster.brokers.iter().filter(|it| matches!(it.availability, Present | Cordoned | Impaired));
    let average = loads.values().map(|load| load.traffic as f64).sum::<f64>() / serving.clone().count() as f64;
    let (most, id) = serving.map(|broker| (loads[&broker.id].traffic, broker.id)).max()?;
    (most as f64 > HOT * average.max(MIN_AVERAGE)).then(|| (id, (100.0 * most as f64 / average - 100.0).round() as u64))
}
