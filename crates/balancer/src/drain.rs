//! Drains the brokers that are being decommissioned.

use std::cmp::Reverse;

use raftsman_types::BrokerId;

use crate::placement::Placement;
use crate::{BrokerAvailability, Reason};

pub(crate) fn drain(placement: &mut Placement<'_>) {
    for from in leaving(placement) {
        let mut held = placement.brokers()[from].held.clone();
        // The largest replicas move first, while the other brokers still have space for them.
        held.sort_unstable_by_key(|at| (Reverse(placement.partition(*at).bytes), *at));
        for at in held {
            if placement.is_full() {
                return;
            }
            if placement.partition(at).is_pinned {
                continue;
            }
            let candidates = (0..placement.brokers().len()).filter(|to| placement.fits(at, *to));
            let ranked = candidates.map(|to| (placement.racks_after(at, from, to), placement.pressure(to), to));
            let best = ranked.max_by(|(racks, pressure, to), (other_racks, other, second)| {
                racks.cmp(other_racks).then(other.total_cmp(pressure)).then(second.cmp(to))
            });
            if let Some((_, _, to)) = best {
                placement.shift(at, from, to, Reason::Drain);
            }
        }
    }
}

/// The partitions that could not be moved off a leaving broker, each with that broker.
pub(crate) fn stuck(placement: &Placement<'_>) -> Vec<(usize, BrokerId)> {
    if placement.is_full() {
        return Vec::new();
    }
    let left = leaving(placement).into_iter().flat_map(|from| {
        let broker = &placement.brokers()[from];
        broker.held.iter().map(|at| (*at, broker.id))
    });
    left.filter(|(at, _)| !placement.partition(*at).is_pinned).collect()
}

fn leaving(placement: &Placement<'_>) -> Vec<usize> {
    let brokers = placement.brokers().iter().enumerate();
    brokers.filter(|(_, broker)| broker.availability == BrokerAvailability::Leaving).map(|(at, _)| at).collect()
}
