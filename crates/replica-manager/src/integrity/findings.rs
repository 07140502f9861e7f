//! Tracks the corrupt segments of a broker's replicas until they are repaired.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_log::SegmentRepair;
use raftsman_types::{DirectoryId, MonotonicTime, Offset, TopicIdPartition, WallTime};
use tokio::sync::Notify;

const MIN_RETRY_BACKOFF: Duration = Duration::from_millis(200);
const MAX_RETRY_BACKOFF: Duration = Duration::from_secs(10);
/// The maximum backoff between attempts at a repair that needs an operator, for example because no replica has an
/// intact copy. The backoff is long, because each attempt makes the other replicas reread their corrupt segments.
const RETRY_UNRECOVERABLE: Duration = Duration::from_secs(60);
const DAY: Duration = Duration::from_secs(24 * 3600);
/// The maximum number of offset ranges that `list_ranges` prints.
const MAX_LISTED_RANGES: usize = 5;

/// What a broker knows about corruption in its replicas.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RepairStatus {
    pub findings: Vec<Corruption>,
    pub quarantine: Vec<QuarantineEntry>,
    /// Segments that were confirmed to be corrupt since the broker started.
    pub found: u64,
    pub repaired: u64,
    pub skipped_offsets: u64,
    /// Bytes of batches that repairs have fetched.
    pub fetched_bytes: u64,
}

/// A corrupt segment, or a replica that could not be opened.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Corruption {
    pub at: TopicIdPartition,
    pub topic: Arc<str>,
    /// The range from the first to the last missing offset, or `None` until these are known.
    pub offsets: Option<Range<Offset>>,
    /// Whether neither another replica nor object storage has an intact copy.
    pub is_unrecoverable: bool,
    /// A description for operators. For unrecoverable records, it ends with the command that skips them.
    pub message: String,
    /// Whether `message` ends with a command that lacks its connection flags.
    pub ends_with_command: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuarantineEntry {
    pub at: TopicIdPartition,
    pub topic: Arc<str>,
    pub path: PathBuf,
    pub bytes: u64,
    pub kind: &'static str,
    pub reason: &'static str,
    pub since: WallTime,
    pub expires: WallTime,
}

/// A partition, and an offset in one of its segments.
pub(crate) type SegmentKey = (TopicIdPartition, Offset);

/// The offset in the [`SegmentKey`] of a lost producer snapshot, whose batches precede all segments.
pub(crate) const LOST_SNAPSHOT: Offset = Offset::MIN;

/// Why a repair cannot be completed now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Obstacle {
    Waiting(String),
    NoIntactCopy,
    /// The manifest or manifest page that lists the records in tiered storage is corrupt. The records themselves may be
    /// intact.
    NoManifest,
}

impl Obstacle {
    pub fn needs_operator(&self) -> bool {
        !matches!(self, Obstacle::Waiting(_))
    }
}

struct Finding {
    topic: Arc<str>,
    cause: String,
    is_confirmed: bool,
    missing: Vec<Range<Offset>>,
    obstacle: Option<Obstacle>,
    retry_at: MonotonicTime,
    backoff: Duration,
    failed_attempts: u32,
}

#[derive(Default)]
pub(crate) struct Findings {
    open: Mutex<BTreeMap<SegmentKey, Finding>>,
    /// The state of the repairs in progress, kept between attempts. The mutex is held for the whole of an attempt.
    pub repairs: tokio::sync::Mutex<BTreeMap<SegmentKey, Arc<Mutex<SegmentRepair>>>>,
    /// For each log directory, the times of the segment repairs within the last day.
    recent: Mutex<BTreeMap<DirectoryId, VecDeque<MonotonicTime>>>,
    /// Notified when a corrupt segment is reported, or when files are quarantined.
    pub wake: Notify,
    pub found: AtomicU64,
    pub repaired: AtomicU64,
    pub skipped_offsets: AtomicU64,
    pub fetched_bytes: AtomicU64,
}

impl Findings {
    /// Registers a corrupt segment for repair. Returns false if the segment was already reported.
    pub fn report(&self, key: SegmentKey, topic: &Arc<str>, cause: &str) -> bool {
        let mut open = self.open.lock();
        if open.contains_key(&key) {
            return false;
        }
        let finding = Finding {
            topic: Arc::clone(topic),
            cause: cause.to_owned(),
            is_confirmed: false,
            missing: Vec::new(),
            obstacle: None,
            retry_at: MonotonicTime::default(),
            backoff: MIN_RETRY_BACKOFF,
            failed_attempts: 0,
        };
        open.insert(key, finding);
        self.wake.notify_one();
        true
    }

    /// Corruption may first be reported under any offset in a segment. Moves the report from `key` to the key with the
    /// segment's base offset.
    pub fn move_to(&self, key: SegmentKey, base_offset: Offset) {
        let mut open = self.open.lock();
        if let Some(finding) = open.remove(&key) {
            open.entry((key.0, base_offset)).or_insert(finding);
        }
    }

    /// Records that a second read has confirmed the corruption. Returns true for the first confirmation.
    pub fn confirm(&self, key: SegmentKey, missing: Vec<Range<Offset>>) -> bool {
        self.open.lock().get_mut(&key).is_some_and(|finding| {
            finding.missing = missing;
            !std::mem::replace(&mut finding.is_confirmed, true)
        })
    }

    /// Schedules the next repair attempt. `obstacle` is why this attempt failed. If that reason is new, returns a
    /// description of the corruption.
    pub fn postpone(&self, key: SegmentKey, obstacle: Obstacle, now: MonotonicTime) -> Option<Corruption> {
        let mut open = self.open.lock();
        let finding = open.get_mut(&key)?;
        finding.failed_attempts += 1;
        finding.retry_at = now + finding.backoff;
        let limit = if obstacle.needs_operator() { RETRY_UNRECOVERABLE } else { MAX_RETRY_BACKOFF };
        finding.backoff = limit.min(2 * finding.backoff);
        (finding.obstacle.replace(obstacle.clone()) != Some(obstacle)).then(|| finding.describe(key.0))
    }

    /// Forgets the failed attempts, so that the next ones follow quickly.
    pub fn reset_attempts(&self, key: SegmentKey) {
        if let Some(finding) = self.open.lock().get_mut(&key) {
            finding.failed_attempts = 0;
            finding.backoff = MIN_RETRY_BACKOFF;
        }
    }

    /// Makes the next attempt at each of a partition's repairs due.
    pub fn retry_now(&self, at: TopicIdPartition) {
        for (_, finding) in self.open.lock().range_mut((at, Offset::MIN)..=(at, Offset::MAX)) {
            finding.retry_at = MonotonicTime::default();
        }
        self.wake.notify_one();
    }

    pub fn failed_attempts(&self, key: SegmentKey) -> u32 {
        self.open.lock().get(&key).map_or(0, |finding| finding.failed_attempts)
    }

    pub fn remove(&self, key: SegmentKey) {
        self.open.lock().remove(&key);
    }

    pub fn of_partition(&self, at: TopicIdPartition) -> Vec<SegmentKey> {
        self.open.lock().range((at, Offset::MIN)..=(at, Offset::MAX)).map(|(key, _)| *key).collect()
    }

    pub fn has_any(&self, at: TopicIdPartition) -> bool {
        !self.of_partition(at).is_empty()
    }

    pub fn is_unrecoverable(&self, key: SegmentKey) -> bool {
        self.open
            .lock()
            .get(&key)
            .is_some_and(|finding| finding.obstacle.as_ref().is_some_and(Obstacle::needs_operator))
    }

    /// Returns the time and the segment of the next repair attempt.
    pub fn next_due(&self) -> Option<(MonotonicTime, SegmentKey)> {
        self.open.lock().iter().map(|(key, finding)| (finding.retry_at, *key)).min()
    }

    pub fn record_repair(&self, directory: DirectoryId, now: MonotonicTime) {
        self.recent.lock().entry(directory).or_default().push_back(now);
    }

    pub fn record_skip(&self, partition: &str, skipped: &[Range<Offset>]) {
        tracing::warn!(%partition, "skipped the corrupt records at offsets {}", list_ranges(skipped));
        let count: Offset = skipped.iter().map(|range| range.end - range.start).sum();
        self.skipped_offsets.fetch_add(count.unsigned_abs(), Ordering::Relaxed);
    }

    pub fn repairs_within_day(&self, directory: DirectoryId, now: MonotonicTime) -> usize {
        let mut recent = self.recent.lock();
        let times = recent.entry(directory).or_default();
        times.retain(|time| now.since(*time) < DAY);
        times.len()
    }

    pub fn describe(&self) -> Vec<Corruption> {
        self.open.lock().iter().map(|((at, _), finding)| finding.describe(*at)).collect()
    }
}

impl Finding {
    fn describe(&self, at: TopicIdPartition) -> Corruption {
        let offsets = self.missing.first().zip(self.missing.last()).map(|(first, last)| first.start..last.end);
        let remedy = |offsets| {
            format!(
                "to give these records up, run: raftsman skip-corrupt --topic {} --partition {} --offsets {}",
                self.topic,
                at.partition,
                list_ranges(std::slice::from_ref(offsets))
            )
        };
        let message = match (&self.obstacle, &offsets) {
            (Some(Obstacle::NoIntactCopy), Some(offsets)) => {
                format!("no copy of offsets {} is intact; {}", list_ranges(&self.missing), remedy(offsets))
            }
            (Some(Obstacle::NoManifest), Some(offsets)) => {
                let advice = "put that manifest back if you have a copy; its pieces may be intact, and are \
                              deleted seven days after a skip";
                format!("{}; {advice}; {}", self.cause, remedy(offsets))
            }
            (Some(Obstacle::Waiting(reason)), _) => format!("{}; the repair is delayed: {reason}", self.cause),
            _ => format!("{}; it is being repaired", self.cause),
        };
        let is_unrecoverable = self.obstacle.as_ref().is_some_and(Obstacle::needs_operator);
        let ends_with_command = is_unrecoverable && offsets.is_some();
        Corruption { at, topic: Arc::clone(&self.topic), offsets, is_unrecoverable, message, ends_with_command }
    }
}

/// Whether one more corrupt or unreadable segment takes its log directory offline. That is the case once the `repairs`
/// of the last day have reached the `limit`, unless the segment belongs to the partition's only in-sync replica.
pub(crate) fn fails_widely(repairs: usize, limit: Option<i32>, is_another_in_sync: bool) -> bool {
    is_another_in_sync && limit.is_some_and(|limit| repairs >= limit.unsigned_abs() as usize)
}

/// Formats ranges of offsets with inclusive ends, such as `5-7, 20-20`.
pub(crate) fn list_ranges(ranges: &[Range<Offset>]) -> String {
    let mut listed: Vec<_> =
        ranges.iter().take(MAX_LISTED_RANGES).map(|range| format!("{}-{}", range.start, range.end - 1)).collect();
    listed.extend(
        (ranges.len() > MAX_LISTED_RANGES).then(|| format!("and {} more ranges", ranges.len() - MAX_LISTED_RANGES)),
    );
    listed.join(", ")
}

#[cfg(test)]
mod tests {
    use raftsman_types::TopicId;

    use super::*;

    #[test]
    fn attempts_follow_quickly_again_after_a_reset() {
        let (findings, now) = (Findings::default(), MonotonicTime::default());
        let key = (TopicIdPartition { topic_id: TopicId::ZERO, partition: 0 }, 0);
        findings.report(key, &Arc::from("orders"), "a wrong checksum");
        let next_pause = |_| {
            findings.postpone(key, Obstacle::Waiting(String::new()), now);
            findings.open.lock()[&key].retry_at.since(now)
        };
        assert_eq!((0..10).map(next_pause).max(), Some(MAX_RETRY_BACKOFF));
        findings.reset_attempts(key);
        assert_eq!([0, 1].map(next_pause), [MIN_RETRY_BACKOFF, 2 * MIN_RETRY_BACKOFF]);
        assert_eq!(findings.failed_attempts(key), 2);
    }

    #[test]
    fn only_the_given_partition_is_retried_now() {
        let (findings, now) = (Findings::default(), MonotonicTime::default());
        let keys = [0, 1].map(|partition| (TopicIdPartition { topic_id: TopicId::ZERO, partition }, 0));
        for key in keys {
            findings.report(key, &Arc::from("orders"), "a wrong checksum");
            findings.postpone(key, Obstacle::Waiting(String::new()), now);
        }
        findings.retry_now(keys[1].0);
        assert_eq!(findings.next_due(), Some((now, keys[1])));
    }

    #[test]
    fn a_disk_fails_widely_at_the_limit_unless_it_has_the_only_in_sync_replica() {
        assert_eq!([0, 49, 50, 51].map(|repairs| fails_widely(repairs, Some(50), true)), [false, false, true, true]);
        assert!(!fails_widely(1000, Some(50), false));
        assert!(!fails_widely(1000, None, true));
    }
}
