//! When snapshots are taken and deleted.

use std::collections::BTreeMap;

use raftsman_tiering::SnapshotName;
use raftsman_types::WallTime;

/// The metadata is checked at these fractions of the interval, given as divisors. Leaders start copying at each
/// multiple of the interval, and the metadata does not show when all of them have finished.
const INTERVAL_DIVISORS: [i64; 3] = [16, 4, 2];

/// The next time after `now` at which a snapshot may be taken.
pub(super) fn next_check(now: WallTime, interval_ms: i64) -> WallTime {
    let begin = now.0 - now.0.rem_euclid(interval_ms);
    let in_this =
        INTERVAL_DIVISORS.into_iter().map(|part| begin.saturating_add(interval_ms / part)).find(|time| *time > now.0);
    WallTime(in_this.unwrap_or(begin.saturating_add(interval_ms).saturating_add(interval_ms / INTERVAL_DIVISORS[0])))
}

/// Each interval gets one snapshot, and further ones if the metadata has changed.
pub(super) fn is_due(last: Option<SnapshotName>, next: SnapshotName, interval_ms: i64) -> bool {
    let interval_of = |name: SnapshotName| name.taken_at.0.div_euclid(interval_ms);
    last.is_none_or(|last| interval_of(last) != interval_of(next) || last.version != next.version)
}

/// The number of newest snapshots in a generation that never expire.
const KEPT_SNAPSHOTS: usize = 3;

/// The ages of the listed snapshots. Only the first listing uses the wall clock, so that a later clock jump neither
/// expires nor preserves snapshots. In the first listing, a gap between backups adds at most two intervals, because
/// an outage looks the same as a wrong clock.
#[derive(Debug, Default)]
pub(super) struct SnapshotAges {
    ages_ms: Option<BTreeMap<SnapshotName, i64>>,
}

impl SnapshotAges {
    /// `elapsed_ms` is the monotonic time since the previous call.
    pub fn update(&mut self, names: &[SnapshotName], now: WallTime, elapsed_ms: i64, interval_ms: i64) {
        let (mut later, mut total_ms) = (now, 0i64);
        let mut age = |name: &SnapshotName| match &self.ages_ms {
            Some(known) => known.get(name).map_or(0, |age| age.saturating_add(elapsed_ms)),
            None => {
                let pause_ms = std::mem::replace(&mut later, name.taken_at).0.saturating_sub(name.taken_at.0);
                total_ms = total_ms.saturating_add(pause_ms.min(interval_ms.saturating_mul(2)).max(0));
                total_ms
            }
        };
        self.ages_ms = Some(names.iter().rev().map(|name| (*name, age(name))).collect());
    }

    pub fn youngest_ms(&self) -> Option<i64> {
        self.ages_ms.as_ref()?.values().min().copied()
    }

    /// The expired snapshots of a generation.
    pub fn expired(&self, generation: u32, delay_ms: i64) -> Vec<SnapshotName> {
        let older = self.ages_ms.iter().flatten().rev().filter(|(name, _)| name.generation == generation);
        older.skip(KEPT_SNAPSHOTS).skip_while(|(_, age)| **age <= delay_ms).map(|(name, _)| *name).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(ms: i64, version: u64) -> SnapshotName {
        SnapshotName { taken_at: WallTime(ms), version, generation: 0, is_legacy: false }
    }

    #[test]
    fn snapshots_follow_the_beginning_of_each_interval() {
        let checks = [1600, 1700, 2000, 2399, 2400].map(|now| next_check(WallTime(now), 1600).0);
        assert_eq!(checks, [1700, 2000, 2400, 2400, 3300]);
        let last = Some(name(1700, 5));
        assert_eq!(
            [name(2000, 5), name(2000, 6), name(3300, 5)].map(|next| is_due(last, next, 1600)),
            [false, true, true]
        );
    }

    fn expired(ages: &SnapshotAges) -> Vec<u64> {
        ages.expired(0, 100).iter().map(|name| name.version).collect()
    }

    #[test]
    fn snapshots_expire_by_elapsed_time_except_the_newest_of_a_generation() {
        let mut ages = SnapshotAges::default();
        let mut names = Vec::from_iter((1..=6).map(|version| name(10 * version as i64, version)));
        names.push(SnapshotName { generation: 1, ..name(70, 1) });
        for (now, elapsed_ms, versions) in
            [(115, 0, &[1][..]), (9999, 5, &[1]), (0, 20, &[3, 2, 1]), (0, 999, &[3, 2, 1])]
        {
            ages.update(&names, WallTime(now), elapsed_ms, 50);
            assert_eq!((&expired(&ages)[..], ages.expired(1, 100)), (versions, Vec::new()));
        }
    }

    #[test]
    fn a_start_with_a_wrong_clock_ages_snapshots_by_two_intervals() {
        let before = Vec::from_iter((1..=10).map(|version| name(10 * version as i64, version)));
        let after = [&before[..], &[name(900_000, 11), name(900_005, 12), name(900_010, 13)]].concat();
        // The first start, another one with the wrong clock, and one with the right clock.
        for (names, now, versions) in [(&before, 900_000, &[1][..]), (&after, 900_010, &[2, 1]), (&after, 150, &[2, 1])]
        {
            let mut ages = SnapshotAges::default();
            ages.update(names, WallTime(now), 0, 10);
            assert_eq!(expired(&ages), versions);
        }
    }
}
