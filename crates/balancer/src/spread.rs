//! Evens out bytes and replicas.

use crate::Reason;
use crate::placement::{MIN_GAIN, Placement};

/// Moves replicas from the fullest broker to the emptiest until no move is worth it.
pub(crate) fn spread(placement: &mut Placement<'_>) {
    // Brokers from which no move was worth it. Later moves may change that, so all are tried again
    // before the end.
    let mut settled = vec![false; placement.brokers().len()];
    let mut has_moved = false;
    while !placement.is_full() {
        let mut by_pressure: Vec<(f64, usize)> =
            (0..placement.brokers().len()).map(|broker| (placement.pressure(broker), broker)).collect();
        by_pressure.sort_unstable_by(|one, other| one.0.total_cmp(&other.0).then(one.1.cmp(&other.1)));
        let fullest = by_pressure.iter().rev().map(|(_, broker)| *broker);
        let mut fullest = fullest.filter(|broker| !settled[*broker] && placement.brokers()[*broker].gives());
        let Some(from) = fullest.next() else {
            if !has_moved {
                return;
            }
            settled.fill(false);
            has_moved = false;
            continue;
        };
        let emptiest = by_pressure.iter().map(|(_, broker)| *broker);
        match emptiest.filter(|to| *to != from).find_map(|to| Some((best_between(placement, from, to)?, to))) {
            Some((at, to)) => {
                placement.shift(at, from, to, reason(placement, at, from, to));
                has_moved = true;
            }
            None => settled[from] = true,
        }
    }
}

/// The partition whose move has the best ratio of gain to cost.
fn best_between(placement: &Placement<'_>, from: usize, to: usize) -> Option<usize> {
    if !placement.brokers()[to].takes() || !placement.may_pay(from, to) {
        return None;
    }
    let mut best: Option<(f64, usize)> = None;
    for at in placement.brokers()[from].held.iter().copied() {
        let Some(worth) = placement.worth(at, from, to) else { continue };
        if best.is_none_or(|(most, first)| worth > most || (worth == most && at < first))
            && !placement.partition(at).is_pinned
            && placement.fits(at, to)
            && placement.is_harmless(at, from, to)
        {
            best = Some((worth, at));
        }
    }
    best.map(|(_, at)| at)
}

fn reason(placement: &Placement<'_>, at: usize, from: usize, to: usize) -> Reason {
    let gain = placement.gain(at, from, to);
    match &placement.brokers()[from] {
        full if full.bytes > full.capacity => Reason::Disk,
        _ if gain.bytes > gain.replicas.max(gain.topic) => Reason::Bytes,
        _ if gain.replicas >= gain.topic => Reason::Replicas,
        _ => Reason::Topic,
    }
}

/// Undoes moves that later moves have made useless.
pub(crate) fn take_back(placement: &mut Placement<'_>) {
    loop {
        let before = placement.changes();
        let moved: Vec<usize> = placement.moved().map(|moved| moved.partition).collect();
        for at in moved {
            let (original, now) = (placement.original(at).to_vec(), placement.replicas(at).to_vec());
            let left = original.iter().filter(|id| !now.contains(id));
            let came = now.iter().filter(|id| !original.contains(id));
            for (home, to) in left.zip(came) {
                if can_return(placement, at, *to, *home) {
                    placement.shift(at, *to, *home, Reason::Replicas);
                }
            }
        }
        if placement.changes() == before {
            return;
        }
    }
}

fn can_return(placement: &Placement<'_>, at: usize, from: usize, home: usize) -> bool {
    let holder = &placement.brokers()[home];
    let has_space = holder.capacity.saturating_sub(holder.bytes) >= placement.partition(at).bytes;
    !holder.is_emptied()
        && has_space
        && placement.gain(at, from, home).total() >= -MIN_GAIN
        && placement.is_harmless(at, from, home)
}
