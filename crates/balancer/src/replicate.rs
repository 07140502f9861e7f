//! Raises the replication factor of partitions.

use crate::placement::Placement;
use crate::{Cluster, Plan};

/// Plans additional replicas for the `partitions`, given by index, until each has `factor` replicas or
/// no broker can take another. Existing replicas and preferred leaders stay.
pub fn add_replicas(cluster: &Cluster, partitions: &[usize], factor: usize) -> Plan {
    let mut placement = Placement::new(cluster, usize::MAX);
    for at in partitions.iter().copied().filter(|at| !cluster.partitions[*at].is_pinned) {
        while placement.replicas(at).len() < factor
            && let Some(to) = best_broker(&placement, at)
        {
            placement.add_replica(at, to);
        }
    }
    Plan { moves: placement.moved().collect(), stuck: Vec::new() }
}

/// The least loaded broker among those in the racks with the fewest replicas of the partition.
fn best_broker(placement: &Placement<'_>, at: usize) -> Option<usize> {
    let brokers = placement.brokers();
    let in_rack = |to: usize| placement.replicas(at).iter().filter(|id| brokers[**id].rack == brokers[to].rack).count();
    let candidates = (0..brokers.len()).filter(|to| placement.fits(at, *to));
    let rank = |to: usize| (in_rack(to), brokers[to].rack.is_none());
    candidates.min_by(|a, b| rank(*a).cmp(&rank(*b)).then(placement.pressure(*a).total_cmp(&placement.pressure(*b))))
}
