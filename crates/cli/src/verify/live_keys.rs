//! The live keys of one replica: those whose last committed record is not a tombstone. No I/O.
//!
//! **Memory.** A scan covers a range of key hashes, which shrinks whenever the keys exceed a limit. Further scans cover
//! the rest.
//!
//! **Concurrent compaction.** A record that is live on one replica and not on another is at first only a suspect: the
//! other replica may have removed it because of a record after the end of the scan. A second scan, up to the new last
//! stable offset, finds that newer record, unless compaction removes it too during the scan. Compaction removes a key's
//! older records first, so the suspect is then missing from a third scan. A suspect that remains is a real difference.

use std::collections::BTreeMap;

use raftsman_protocol::messages::verify_replicas::{HashedRecord, KeyScan};
use raftsman_types::Offset;

/// How many further scans a suspect has to survive.
pub const CONFIRMATIONS: usize = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct LiveRecord {
    offset: Offset,
    timestamp: i64,
    value_hash: i64,
}

/// Records below a replica's log start offset that retention was not allowed to delete.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Unexpired {
    pub below: Offset,
    pub from_ms: i64,
}

/// The live records of a replica that are not live on all others.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unmatched {
    pub count: usize,
    pub first_offset: Option<Offset>,
    digest: i64,
}

#[derive(Debug, Clone)]
pub struct LiveKeys {
    pub scan: KeyScan,
    max_keys: usize,
    log_start: Offset,
    /// By key hash.
    live: BTreeMap<i64, LiveRecord>,
    /// In a confirming scan, the suspects that it has not reached yet.
    suspects: Option<BTreeMap<i64, LiveRecord>>,
}

impl LiveKeys {
    pub fn new(seed: i64, first_hash: i64, max_keys: usize) -> LiveKeys {
        let scan = KeyScan { seed, first_hash, last_hash: i64::MAX };
        LiveKeys { scan, max_keys, log_start: 0, live: BTreeMap::new(), suspects: None }
    }

    /// Applies the next committed records of a replica that now starts at `log_start`.
    pub fn apply(&mut self, records: &[HashedRecord], log_start: Offset) {
        self.log_start = self.log_start.max(log_start);
        for &HashedRecord { key_hash, offset, timestamp, value_hash, is_tombstone } in records {
            let record = LiveRecord { offset, timestamp, value_hash };
            let is_wanted = match &mut self.suspects {
                Some(suspects) => suspects.get(&key_hash) == Some(&record) && suspects.remove(&key_hash).is_some(),
                None => key_hash <= self.scan.last_hash,
            };
            if is_tombstone || !is_wanted {
                self.live.remove(&key_hash);
                continue;
            }
            self.live.insert(key_hash, record);
            if self.live.len() > self.max_keys
                && let Some((evicted, _)) = self.live.pop_last()
            {
                self.scan.last_hash = evicted - 1;
            }
        }
    }

    /// Reduces the first scans of all replicas to their suspects. Returns the last key hash that all of them cover.
    pub fn keep_suspects(replicas: &mut [&mut LiveKeys], unexpired: Option<Unexpired>) -> i64 {
        let last_hash = replicas.iter().map(|keys| keys.scan.last_hash).min().unwrap_or(i64::MAX);
        let is_suspect = |(key_hash, record): (&i64, &LiveRecord)| {
            let is_unexpired = unexpired.is_some_and(|it| record.offset < it.below && record.timestamp >= it.from_ms);
            let mut obliged = replicas.iter().filter(|other| is_unexpired || record.offset >= other.log_start);
            *key_hash <= last_hash && obliged.any(|other| other.live.get(key_hash) != Some(record))
        };
        let verdicts = Vec::from_iter(replicas.iter().map(|keys| Vec::from_iter(keys.live.iter().map(is_suspect))));
        for (keys, verdicts) in replicas.iter_mut().zip(verdicts) {
            let mut verdicts = verdicts.into_iter();
            keys.live.retain(|_, _| verdicts.next() == Some(true));
            keys.scan.last_hash = last_hash;
        }
        last_hash
    }

    /// The lowest offset of the remaining records.
    pub fn first_offset(&self) -> Option<Offset> {
        self.remaining().map(|(_, record)| record.offset).min()
    }

    /// Prepares a scan that keeps only those of the current records that are still live.
    pub fn begin_confirmation(&mut self) {
        self.suspects = Some(std::mem::take(&mut self.live));
    }

    pub fn add_to(&self, total: &mut Unmatched) {
        total.first_offset = total.first_offset.into_iter().chain(self.first_offset()).min();
        for (key_hash, record) in self.remaining() {
            total.count += 1;
            total.digest = total.digest.wrapping_add(key_hash ^ record.value_hash ^ record.offset ^ record.timestamp);
        }
    }

    fn remaining(&self) -> impl Iterator<Item = (&i64, &LiveRecord)> {
        self.live.iter().filter(|(_, record)| record.offset >= self.log_start)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each character is an offset: a lowercase key has a value, an uppercase key is deleted, and a dot is a gap.
    /// Leading spaces are below the log start. A record's timestamp is its offset.
    fn scan(keys: &mut LiveKeys, log: &str) {
        for (offset, key) in (0..).zip(log.bytes()).filter(|(_, key)| key.is_ascii_alphabetic()) {
            let key_hash = key.to_ascii_lowercase().into();
            let is_tombstone = key.is_ascii_uppercase();
            let record = HashedRecord { key_hash, offset, timestamp: offset, value_hash: 0, is_tombstone };
            let records = Vec::from_iter((key_hash >= keys.scan.first_hash).then_some(record));
            keys.apply(&records, (log.len() - log.trim_start().len()) as i64);
            assert!(keys.live.len() <= keys.max_keys);
        }
    }

    /// Takes what successive scans see of two replicas, and counts the unmatched records of each.
    fn unmatched(scans: &[[&str; 2]], max_keys: usize, unexpired: Option<Unexpired>) -> [usize; 2] {
        let mut totals = [Unmatched::default(); 2];
        let mut next_hash = Some(i64::MIN);
        while let Some(first_hash) = next_hash {
            let mut replicas = [(); 2].map(|()| LiveKeys::new(0, first_hash, max_keys));
            replicas.iter_mut().zip(scans[0]).for_each(|(keys, log)| scan(keys, log));
            next_hash = LiveKeys::keep_suspects(&mut replicas.each_mut(), unexpired).checked_add(1);
            for (i, keys) in replicas.iter_mut().enumerate() {
                for round in 1..=CONFIRMATIONS {
                    keys.begin_confirmation();
                    scan(keys, scans[round.min(scans.len() - 1)][i]);
                }
                keys.add_to(&mut totals[i]);
            }
        }
        totals.map(|total| total.count)
    }

    #[test]
    fn only_what_a_consumer_ends_up_with_is_compared_at_any_memory_limit() {
        for (why, scans, expected) in [
            ("one replica is compacted", &[["abcdaB", "..cda."]][..], [0, 0]),
            ("deleted keys are back", &[["abcdBD", "abcd.."]], [0, 2]),
            ("a key is lost", &[["dcba", "dc.a"]], [1, 0]),
            ("a value is stale", &[["aba", "ab."]], [1, 1]),
            ("retention", &[["abcd", "  cd"]], [0, 0]),
            ("compaction overtakes a scan", &[["ab", ".b"], ["aba", ".ba"]], [0, 0]),
            ("a tombstone expires during a scan", &[["ab", ".b"], ["ab.", ".b."], [".b.", ".b."]], [0, 0]),
            ("writes hide no other difference", &[["abc", "..c"], ["abca", "..ca"]], [1, 0]),
        ] {
            for max_keys in [1, 2, 100] {
                assert_eq!(unmatched(scans, max_keys, None), expected, "{why}, {max_keys} keys");
            }
        }
    }

    #[test]
    fn a_later_log_start_does_not_excuse_unexpired_live_keys() {
        let unexpired = Some(Unexpired { below: 3, from_ms: 1 });
        assert_eq!(unmatched(&[["abcc", "   c"]], 100, unexpired), [1, 0]);
    }
}
