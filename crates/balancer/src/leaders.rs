//! Evens out the number of partitions that each broker is the preferred leader of. No data moves.

use crate::Reason;
use crate::placement::Placement;

/// The brokers' numbers of leaderships may differ by this fraction of the average, because every
/// new leader costs clients a refresh of their metadata.
const TOLERANCE: f64 = 0.1;

/// A leadership that one broker can hand to the next.
#[derive(Clone, Copy)]
struct Handover {
    partition: usize,
    from: usize,
}

pub(crate) fn even_out(placement: &mut Placement<'_>) {
    let mut led: Vec<Vec<usize>> = vec![Vec::new(); placement.brokers().len()];
    for at in 0..placement.partitions() {
        if let Some(leader) = placement.replicas(at).first() {
            led[*leader].push(at);
        }
    }
    let leading = placement.brokers().iter().filter(|broker| broker.takes()).count().max(1);
    let average = placement.partitions() as f64 / leading as f64;
    let least_gap = 2.max((average * TOLERANCE) as usize + 1);
    let mut settled = vec![false; led.len()];
    let mut has_moved = false;
    while !placement.is_full() {
        let open = (0..led.len()).filter(|id| !settled[*id] && placement.brokers()[*id].gives());
        let Some(from) = open.max_by_key(|id| (led[*id].len(), *id)) else {
            if !has_moved {
                return;
            }
            settled.fill(false);
            has_moved = false;
            continue;
        };
        match path_to_fewer(placement, &led, from, least_gap) {
            Some(path) => {
                for (handover, to) in path {
                    led[handover.from].retain(|at| *at != handover.partition);
                    led[to].push(handover.partition);
                    placement.prefer(handover.partition, to, Reason::Leaders);
                }
                has_moved = true;
            }
            None => settled[from] = true,
        }
    }
}

/// The shortest chain of handovers from a broker to one that leads fewer partitions by `least_gap`.
/// Brokers in between lead as many as before.
fn path_to_fewer(
    placement: &Placement<'_>,
    led: &[Vec<usize>],
    from: usize,
    least_gap: usize,
) -> Option<Vec<(Handover, usize)>> {
    let mut reached: Vec<Option<Handover>> = vec![None; led.len()];
    let mut front = vec![from];
    while !front.is_empty() {
        let mut next = Vec::new();
        for broker in front {
            for at in led[broker].iter().copied().filter(|at| !placement.partition(*at).is_pinned) {
                for to in placement.successors(at) {
                    let is_new = to != from && reached[to].is_none();
                    if is_new && placement.keeps_traffic_even(at, broker, to) {
                        reached[to] = Some(Handover { partition: at, from: broker });
                        next.push(to);
                    }
                }
            }
        }
        let fewest = next.iter().copied().min_by_key(|to| (led[*to].len(), *to));
        if let Some(mut to) = fewest.filter(|to| led[*to].len() + least_gap <= led[from].len()) {
            let mut path = Vec::new();
            while let Some(handover) = reached[to] {
                path.push((handover, to));
                to = handover.from;
            }
            return Some(path);
        }
        front = next;
    }
    None
}
