//! Moves replicas off the brokers that hold more than their capacity.

use crate::Reason;
use crate::placement::Placement;

pub(crate) fn relieve(placement: &mut Placement<'_>) {
    for from in 0..placement.brokers().len() {
        let broker = &placement.brokers()[from];
        if !broker.gives() || broker.bytes <= broker.capacity {
            continue;
        }
        let movable = broker.held.iter().filter(|at| !placement.partition(**at).is_pinned);
        let mut by_size = Vec::from_iter(movable.map(|at| (placement.partition(*at).bytes, *at)));
        by_size.retain(|(bytes, _)| *bytes > 0);
        by_size.sort_unstable();
        while !by_size.is_empty() && !placement.is_full() {
            let broker = &placement.brokers()[from];
            let excess @ 1.. = broker.bytes.saturating_sub(broker.capacity) else { break };
            // The smallest replica that frees enough space, or else the largest.
            let (_, at) = by_size.remove(by_size.partition_point(|(bytes, _)| *bytes < excess).min(by_size.len() - 1));
            if let Some(to) = placement.best_target(at, from).filter(|to| placement.keeps_racks(at, from, *to)) {
                placement.shift(at, from, to, Reason::Disk);
            }
        }
    }
}
