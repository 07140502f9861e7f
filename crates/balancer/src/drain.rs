//! Drains the brokers that are being decommissioned, or are lost.

use std::cmp::Reverse;

use crate::placement::Placement;
use crate::{BrokerAvailability, Reason, Stuck};

pub(crate) fn drain(placement: &mut Placement<'_>) {
    let mut replicas = to_be_moved(placement);
    // Partitions with the fewest surviving replicas are repaired first. Then the largest replicas move, while the other
    // brokers still have space for them.
    replicas.sort_by_cached_key(|(at, from)| {
        let brokers = placement.brokers();
        let survivors = placement.replicas(*at).iter().filter(|id| brokers[**id].gives()).count();
        let is_lost = brokers[*from].availability == BrokerAvailability::Lost;
        (is_lost.then_some(survivors), Reverse(placement.partition(*at).bytes), *at)
    });
    for (at, from) in replicas {
        if placement.is_full() {
            return;
        }
        let is_allowed = |to: &usize| placement.racks_after(at, from, *to) >= required_racks(placement, at, from);
        if let Some(to) = placement.best_target(at, from).filter(is_allowed) {
            placement.shift(at, from, to, Reason::Drain);
        }
    }
}

/// A partition gives up a rack only if the operator leaves no broker that could ever keep it.
fn required_racks(placement: &Placement<'_>, at: usize, from: usize) -> usize {
    use BrokerAvailability::{Away, Impaired, Lost, Present};
    let brokers = placement.brokers();
    let spanned = placement.original_racks(at).min(placement.racks_of(at));
    if brokers[from].availability == Lost {
        return spanned;
    }
    let stays = |to: &usize| matches!(brokers[*to].availability, Present | Impaired | Away);
    let targets = (0..brokers.len()).filter(stays).filter(|to| !placement.replicas(at).contains(to));
    targets.map(|to| placement.racks_after(at, from, to)).max().unwrap_or(0).min(spanned)
}

/// The replicas that could not be moved.
pub(crate) fn stuck(placement: &Placement<'_>) -> Vec<Stuck> {
    if placement.is_full() {
        return Vec::new();
    }
    let describe = |(partition, from): (usize, usize)| Stuck {
        partition,
        broker: placement.brokers()[from].id,
        would_lose_rack: placement.best_target(partition, from).is_some(),
    };
    to_be_moved(placement).into_iter().map(describe).collect()
}

/// Each replica as its partition and its broker.
fn to_be_moved(placement: &Placement<'_>) -> Vec<(usize, usize)> {
    let emptied = placement.brokers().iter().enumerate().filter(|(_, broker)| broker.is_emptied());
    let replicas = emptied.flat_map(|(from, broker)| broker.held.iter().map(move |at| (*at, from)));
    replicas.filter(|(at, _)| !placement.partition(*at).is_pinned).collect()
}
