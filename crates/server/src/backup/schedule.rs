//! When snapshots are taken and deleted.

use raftsman_types::WallTime;

use super::SnapshotName;

/// Leaders begin to copy at each multiple of the interval, and the metadata does not say when all
/// are done. So the metadata is looked at after these parts of the interval.
const PARTS: [i64; 3] = [16, 4, 2];

/// The next time after `now` at which a snapshot may be taken.
pub(super) fn next_look(now: WallTime, interval_ms: i64) -> WallTime {
    let begin = now.0 - now.0.rem_euclid(interval_ms);
    let in_this = PARTS.into_iter().map(|part| begin.saturating_add(interval_ms / part)).find(|time| *time > now.0);
    WallTime(in_this.unwrap_or(begin.saturating_add(interval_ms).saturating_add(interval_ms / PARTS[0])))
}

/// Each interval gets a snapshot, and more of them while the metadata changes.
pub(super) fn is_due(last: Option<SnapshotName>, next: SnapshotName, interval_ms: i64) -> bool {
    let interval_of = |name: SnapshotName| name.taken_at.0.div_euclid(interval_ms);
    last.is_none_or(|last| interval_of(last) != interval_of(next) || last.version != next.version)
}

/// The snapshots after which the metadata's version fell: the cluster was lost, and formed again with
/// the same id. `names` are ordered by time.
pub fn last_of_earlier_lives(names: &[SnapshotName]) -> impl Iterator<Item = SnapshotName> + '_ {
    names.windows(2).filter(|pair| pair[1].version < pair[0].version).map(|pair| pair[0])
}

/// The snapshots whose objects may be gone. The newest stays. So does the last of an earlier life,
/// whose objects nobody deletes, and its successor, by which it is recognized.
pub(super) fn expired(names: &[SnapshotName], now: WallTime, delay_ms: i64) -> Vec<SnapshotName> {
    let begins_life = |index: usize| index > 0 && names[index].version < names[index - 1].version;
    let older = 0..names.len().saturating_sub(1);
    let unneeded = older.filter(|index| !begins_life(*index) && !begins_life(index + 1)).map(|index| names[index]);
    unneeded.filter(|name| now.0.saturating_sub(name.taken_at.0) > delay_ms).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(ms: i64, version: u64) -> SnapshotName {
        SnapshotName { taken_at: WallTime(ms), version }
    }

    #[test]
    fn snapshots_follow_the_beginning_of_each_interval() {
        let looks = [1600, 1700, 2000, 2399, 2400].map(|now| next_look(WallTime(now), 1600).0);
        assert_eq!(looks, [1700, 2000, 2400, 2400, 3300]);
        let last = Some(name(1700, 5));
        assert_eq!(
            [name(2000, 5), name(2000, 6), name(3300, 5)].map(|next| is_due(last, next, 1600)),
            [false, true, true]
        );
    }

    #[test]
    fn old_snapshots_go_but_not_the_newest_nor_the_last_of_a_lost_cluster() {
        let times = |names: &[SnapshotName], now| {
            expired(names, WallTime(now), 100).iter().map(|name| name.taken_at.0).collect::<Vec<_>>()
        };
        let one_life = [name(10, 5), name(20, 5), name(30, 7)];
        assert_eq!((times(&one_life, 115), times(&one_life, 999), times(&[], 999)), (vec![10], vec![10, 20], vec![]));
        let two_lives = [name(10, 5), name(20, 9), name(30, 2), name(40, 12), name(50, 13)];
        assert_eq!(times(&two_lives, 999), [10, 40]);
        assert_eq!(Vec::from_iter(last_of_earlier_lives(&two_lives)), [name(20, 9)]);
    }
}
