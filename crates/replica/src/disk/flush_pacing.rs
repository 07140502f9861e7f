//! Decides when a log directory's next group commit may begin.
//!
//! Normally it begins when the previous one has ended. On a disk with slow syncs, a request would then wait for up to
//! two syncs: the one that is running, and its own. Group commits that only write to the journal therefore overlap on
//! such a disk. A fast disk is better off with fewer and larger ones.

use std::time::Duration;

use raftsman_types::MonotonicTime;

/// The minimum time between two group commits if no ack is waiting for them. Without this interval, a steady stream of
/// single records would cause a flush every few records. The first record after an idle period is still flushed
/// immediately, because consumers wait for the high watermark.
pub(super) const DELAYED_FLUSH_INTERVAL: Duration = Duration::from_millis(2);
/// How many group commits may run at the same time.
pub(super) const MAX_RUNNING: usize = 8;
/// The minimum time between the starts of overlapping group commits. It limits the operations per second, which cloud
/// volumes throttle.
const MIN_OVERLAP_INTERVAL: Duration = Duration::from_micros(400);
/// Group commits overlap if a write to the journal takes at least this long.
const MIN_SLOW_SYNC: Duration = Duration::from_micros(800);
const SAMPLES: usize = 8;

#[derive(Debug, Default)]
pub(super) struct FlushPacing {
    running: usize,
    /// Whether the newest group commit is running, and is not known to write only to the journal.
    is_exclusive: bool,
    last_began: Option<MonotonicTime>,
    /// The durations of the last group commits that wrote only to the journal.
    samples: [Duration; SAMPLES],
    /// Their lower quartile. The longer ones may have waited for a CPU rather than for the disk.
    sync_time: Duration,
}

impl FlushPacing {
    /// Returns the time until the next group commit may begin, or `None` if it has to wait for a running one.
    pub fn delay(&self, now: MonotonicTime, is_urgent: bool) -> Option<Duration> {
        let interval = match (self.running, is_urgent) {
            (0, true) => Duration::ZERO,
            (0, false) => DELAYED_FLUSH_INTERVAL,
            // The starts are spread over the time of a sync, so that one of the group commits is always about to end.
            (_, true) if self.has_overlap_capacity() => MIN_OVERLAP_INTERVAL.max(self.sync_time / MAX_RUNNING as u32),
            _ => return None,
        };
        Some(self.last_began.map_or(Duration::ZERO, |last| interval.saturating_sub(now.since(last))))
    }

    pub fn has_overlap_capacity(&self) -> bool {
        !self.is_exclusive && self.running < MAX_RUNNING && self.sync_time >= MIN_SLOW_SYNC
    }

    pub fn begin(&mut self, now: MonotonicTime) {
        self.running += 1;
        self.is_exclusive = true;
        self.last_began = Some(now);
    }

    /// Records that the newest group commit writes only to the journal.
    pub fn allow_overlap(&mut self) {
        self.is_exclusive = false;
    }

    /// Records the end of a group commit, with its duration if it has [allowed an overlap](Self::allow_overlap).
    pub fn end(&mut self, journal_time: Option<Duration>) {
        self.running -= 1;
        let Some(journal_time) = journal_time else {
            self.is_exclusive = false;
            return;
        };
        self.samples.rotate_left(1);
        self.samples[SAMPLES - 1] = journal_time;
        self.sync_time = *{ self.samples }.select_nth_unstable(SAMPLES / 4).1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: MonotonicTime = MonotonicTime::from_millis(100);

    fn after_syncs_of(micros: impl IntoIterator<Item = u64>) -> FlushPacing {
        let mut pacing = FlushPacing::default();
        for micros in micros {
            begin_journal_write(&mut pacing);
            pacing.end(Some(Duration::from_micros(micros)));
        }
        pacing
    }

    fn begin_journal_write(pacing: &mut FlushPacing) {
        pacing.begin(NOW);
        pacing.allow_overlap();
    }

    #[test]
    fn only_a_disk_that_is_slow_most_of_the_time_gets_overlapping_syncs() {
        for (micros, delay_micros) in [
            ([200; 8], None),
            ([200, 9000, 9000, 200, 9000, 9000, 200, 9000], None),
            ([2000, 2000, 10, 2000, 2000, 2000, 2000, 2000], Some(400)),
            ([16_000; 8], Some(2000)),
        ] {
            let mut pacing = after_syncs_of(micros);
            assert_eq!(pacing.delay(NOW, true), Some(Duration::ZERO));
            begin_journal_write(&mut pacing);
            assert_eq!(pacing.delay(NOW, true), delay_micros.map(Duration::from_micros), "{micros:?}");
            assert_eq!(pacing.delay(NOW + DELAYED_FLUSH_INTERVAL, false), None, "nobody waits for that one");
        }
    }

    #[test]
    fn nothing_begins_during_a_sync_of_segments_or_above_the_limit() {
        let mut pacing = after_syncs_of([2000; 8]);
        let may_begin = |pacing: &FlushPacing| pacing.delay(NOW + Duration::from_secs(1), true).is_some();
        begin_journal_write(&mut pacing);
        pacing.begin(NOW);
        pacing.end(Some(Duration::from_millis(2)));
        assert!(!may_begin(&pacing), "only the earlier one has ended");
        pacing.end(None);
        for _ in 0..MAX_RUNNING {
            assert!(may_begin(&pacing));
            begin_journal_write(&mut pacing);
        }
        assert!(!may_begin(&pacing));
    }
}
