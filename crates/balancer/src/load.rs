use std::collections::BTreeMap;

use raftsman_types::BrokerId;

use crate::{Cluster, Move};

/// What a broker carries.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Load {
    pub bytes: u64,
    pub replicas: usize,
    /// Partitions of which the broker is the preferred leader.
    pub leaders: usize,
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
            load.leaders += usize::from(position == 0);
        }
    }
    loads
}
