//! Moves replicas of a partition that share a rack into different racks, and into the rack that its topic prefers.

use std::collections::BTreeSet;

use crate::Reason;
use crate::placement::Placement;

pub(crate) fn separate(placement: &mut Placement<'_>) {
    // A broker without a rack may stand in the missing one, so that moves would only crowd the brokers that have racks.
    let racks: Option<BTreeSet<usize>> = placement.brokers().iter().filter(|b| b.takes()).map(|b| b.rack).collect();
    if racks.is_none_or(|racks| racks.len() < 2) {
        return;
    }
    for at in 0..placement.partitions() {
        if placement.partition(at).is_pinned {
            continue;
        }
        while placement.racks_of(at) < placement.replicas(at).len() && !placement.is_full() {
            let Some((from, to)) = into_another_rack(placement, at) else { break };
            placement.shift(at, from, to, Reason::Racks);
        }
    }
}

/// Chooses a move: from the fullest broker that shares its rack with another replica, to the
/// emptiest broker in a rack without a replica.
fn into_another_rack(placement: &Placement<'_>, at: usize) -> Option<(usize, usize)> {
    let brokers = placement.brokers();
    let replicas = placement.replicas(at);
    let in_rack = |rack: Option<usize>| replicas.iter().filter(|id| brokers[**id].rack == rack).count();
    let pressure = |id: &usize| placement.pressure(*id);
    let shared = replicas.iter().copied().filter(|id| brokers[*id].gives() && in_rack(brokers[*id].rack) > 1);
    let free = (0..brokers.len()).filter(|to| in_rack(brokers[*to].rack) == 0 && placement.fits(at, *to));
    let from = shared.max_by(|one, other| pressure(one).total_cmp(&pressure(other)))?;
    let to = free.min_by(|one, other| pressure(one).total_cmp(&pressure(other)))?;
    Some((from, to))
}

/// Gives each partition a replica in the best rack that can take one.
pub(crate) fn supply_preferred(placement: &mut Placement<'_>) {
    for at in 0..placement.partitions() {
        if placement.is_full() {
            return;
        }
        if let Some((from, to)) = into_better_rack(placement, at) {
            placement.shift(at, from, to, Reason::PreferredRack);
        }
    }
}

fn into_better_rack(placement: &Placement<'_>, at: usize) -> Option<(usize, usize)> {
    let (brokers, replicas) = (placement.brokers(), placement.replicas(at));
    let best = replicas
        .iter()
        .map(|id| placement.rank(at, *id))
        .min()
        .filter(|rank| *rank > 0 && !placement.partition(at).is_pinned)?;
    let compare = |one: &usize, other: &usize| {
        let by_rank = placement.rank(at, *one).cmp(&placement.rank(at, *other));
        by_rank.then(placement.pressure(*one).total_cmp(&placement.pressure(*other)))
    };
    let to =
        (0..brokers.len()).filter(|to| placement.rank(at, *to) < best && placement.fits(at, *to)).min_by(compare)?;
    let leaving =
        replicas.iter().copied().filter(|from| brokers[*from].gives() && placement.keeps_racks(at, *from, to));
    Some((leaving.max_by(compare)?, to))
}
