//! Relieves the brokers that have more traffic than the others: with leaders first, and then with replicas.

use raftsman_types::TRAFFIC_PERIODS;

use crate::placement::Placement;
use crate::traffic::{BrokerTraffic, MIN_FOR_HANDOVER};
use crate::{Reason, Traffic};

/// The least traffic for which a partition is copied, relative to that of the average broker.
const MIN_FOR_COPY: f64 = 0.01;
/// How many of a broker's busiest partitions are tried in exchanges.
const MAX_EXCHANGES: usize = 16;
/// The samples of traffic that lasts.
const LASTING: usize = 1 + TRAFFIC_PERIODS;

pub(crate) fn relieve(placement: &mut Placement<'_>, traffic: &Traffic) {
    let has_history = traffic.periods >= TRAFFIC_PERIODS;
    let for_leaders = match traffic.follows_current {
        true if traffic.periods > 0 => 1,
        false if has_history => LASTING,
        _ => return,
    };
    while !placement.is_full() {
        let has_moved = hot(placement, for_leaders).into_iter().any(|from| hand_over(placement, from, for_leaders))
            || hot(placement, for_leaders).into_iter().any(|from| exchange(placement, from, for_leaders))
            || (has_history && hot(placement, LASTING).into_iter().any(|from| copy(placement, from)));
        if !has_moved {
            return;
        }
    }
}

/// The hot brokers, the hottest first.
fn hot(placement: &Placement<'_>, samples: usize) -> Vec<usize> {
    let (brokers, traffic) = (placement.brokers(), placement.traffic());
    let mut hot = Vec::from_iter((0..brokers.len()).filter(|id| brokers[*id].gives() && traffic.is_hot(*id, samples)));
    hot.sort_by(|one, other| traffic.current(*other).total_cmp(&traffic.current(*one)));
    hot
}

/// The partitions that a broker leads and that have at least this much traffic, the busiest first.
fn busy_partitions(placement: &Placement<'_>, leader: usize, samples: usize, least: f64) -> Vec<usize> {
    let is_busy = |at: &usize| {
        placement.replicas(*at).first() == Some(&leader)
            && !placement.partition(*at).is_pinned
            && placement.rates(*at).get(..samples).is_some_and(|rates| rates.iter().all(|rate| *rate >= least))
    };
    let mut busy = Vec::from_iter(placement.brokers()[leader].held.iter().copied().filter(is_busy));
    busy.sort_by(|one, other| placement.rates(*other)[0].total_cmp(&placement.rates(*one)[0]).then(one.cmp(other)));
    busy
}

/// The least busy replica that would relieve the partition's leader.
fn successor(placement: &Placement<'_>, traffic: &BrokerTraffic, at: usize, samples: usize) -> Option<usize> {
    let from = *placement.replicas(at).first()?;
    let helpers = placement.successors(at).filter(|to| traffic.relieves(placement.rates(at), (from, *to), samples));
    helpers.min_by(|one, other| traffic.current(*one).total_cmp(&traffic.current(*other)))
}

/// Returns whether a leader has changed.
fn hand_over(placement: &mut Placement<'_>, from: usize, samples: usize) -> bool {
    let before = placement.changes();
    for at in busy_partitions(placement, from, samples, MIN_FOR_HANDOVER) {
        if !placement.traffic().has_excess(from, samples) {
            break;
        }
        if let Some(to) = successor(placement, placement.traffic(), at, samples) {
            placement.prefer(at, to, Reason::LeaderTraffic);
        }
    }
    placement.changes() > before
}

/// Hands over a partition that is too busy for its successor, which passes on other partitions in return.
fn exchange(placement: &mut Placement<'_>, from: usize, samples: usize) -> bool {
    let attempt = |at: usize, to: usize| {
        let (mut traffic, mut handovers) = (placement.traffic().clone(), vec![(at, to)]);
        traffic.transfer(placement.rates(at), from, to);
        for other in busy_partitions(placement, to, samples, MIN_FOR_HANDOVER) {
            // Passing on a partition that is as busy would only move the problem.
            if traffic.has_excess(to, samples)
                && placement.rates(other)[0] < 0.9 * placement.rates(at)[0]
                && let Some(next) = successor(placement, &traffic, other, samples)
            {
                traffic.transfer(placement.rates(other), to, next);
                handovers.push((other, next));
            }
        }
        traffic.improves_on(placement.traffic(), from, samples).then_some(handovers)
    };
    let mut busiest = busy_partitions(placement, from, samples, MIN_FOR_HANDOVER).into_iter().take(MAX_EXCHANGES);
    let Some(handovers) = busiest.find_map(|at| placement.successors(at).find_map(|to| attempt(at, to))) else {
        return false;
    };
    handovers.into_iter().for_each(|(at, to)| placement.prefer(at, to, Reason::LeaderTraffic));
    true
}

/// Moves the leading replica of the busiest partition that another broker can take. Returns whether there is one.
fn copy(placement: &mut Placement<'_>, from: usize) -> bool {
    let traffic = placement.traffic();
    let target = |at: usize| {
        let helps = |to: &usize| {
            placement.fits(at, *to)
                && placement.keeps_racks(at, from, *to)
                && placement.rank(at, *to) <= placement.rank(at, from)
                && traffic.relieves(placement.rates(at), (from, *to), LASTING)
        };
        let helpers = (0..placement.brokers().len()).filter(helps);
        Some((at, helpers.min_by(|one, other| traffic.current(*one).total_cmp(&traffic.current(*other)))?))
    };
    let found = busy_partitions(placement, from, LASTING, MIN_FOR_COPY).into_iter().find_map(target);
    found.map(|(at, to)| placement.shift(at, from, to, Reason::Traffic)).is_some()
}
