//! Decides when a log directory's next group commit may begin.
//!
//! Normally a group commit begins when the previous one has ended. On a disk with slow syncs, a request would then wait
//! for up to two syncs: the one that is running, and its own. Commits of the journal therefore overlap on such a disk.
//! A fast disk performs better with fewer and larger commits.
//!
//! Overlapping writes only help if the disk works on them concurrently. If the disk queues them, as a hard disk or a
//! volume at its IOPS limit does, each write waits for all the others. The depth (the number of concurrent group
//! commits) therefore rises only while overlapping writes take about as long as a write that runs alone.

use std::time::Duration;

use raftsman_types::{Backoff, MonotonicTime};

/// The minimum time between two group commits if no ack is waiting for them. Without this interval, a steady stream of
/// single records would cause a flush every few records. The first record after an idle period is still flushed
/// immediately, because consumers wait for the high watermark.
pub(super) const DELAYED_FLUSH_INTERVAL: Duration = Duration::from_millis(2);
/// The bounds of the depth, which is how many group commits may run at the same time.
const MIN_DEPTH: usize = 2;
pub(super) const MAX_DEPTH: usize = 8;
/// The minimum time between the starts of overlapping group commits. It limits the operations per second, which cloud
/// volumes throttle.
const MIN_OVERLAP_INTERVAL: Duration = Duration::from_micros(400);
/// Group commits overlap if a write to the journal takes at least this long.
const MIN_SLOW_SYNC: Duration = Duration::from_micros(800);
/// The factor by which overlapping writes may be slower than a write that runs alone. Above it, the depth is reduced.
const MAX_SLOWDOWN: f64 = 1.4;
/// How long the depth stays halved after overlapping writes have exceeded `MAX_SLOWDOWN`.
const REDUCTION: Backoff = Backoff { initial: Duration::from_millis(250), max: Duration::from_secs(60) };
const SAMPLES: usize = 8;

/// A running group commit that writes only to the journal.
#[derive(Debug)]
pub(crate) struct JournalWrite {
    began: MonotonicTime,
    /// The depth when this write began, or `None` if no earlier group commit was still running.
    depth: Option<usize>,
}

#[derive(Debug, Default)]
pub(super) struct FlushPacing {
    running: usize,
    /// Whether the newest group commit is running and has not allowed the next one to overlap with it. A sync of
    /// segment files never allows an overlap.
    is_exclusive: bool,
    last_began: Option<MonotonicTime>,
    /// The durations of the last writes that began while no other write was running. `sync_time` is their lower
    /// quartile, because the slower writes may have waited for a CPU rather than for the disk.
    single_times: [Duration; SAMPLES],
    sync_time: Duration,
    /// The durations of the overlapping writes since the depth was last adjusted. `sampled_depth` is the depth at which
    /// these writes ran.
    overlapping_times: Vec<Duration>,
    sampled_depth: usize,
    /// How many times `MIN_DEPTH` is doubled to get the depth.
    doublings: u32,
    /// The duration and the end time of the last depth reduction. Cleared once overlapping writes stay within
    /// `MAX_SLOWDOWN` after the reduction has ended.
    reduction: Option<(Duration, MonotonicTime)>,
}

impl FlushPacing {
    /// Returns the time until the next group commit may begin, or `None` if it has to wait for a running one.
    pub fn delay(&self, now: MonotonicTime, is_urgent: bool) -> Option<Duration> {
        let interval = match (self.running, is_urgent) {
            (0, true) => Duration::ZERO,
            (0, false) => DELAYED_FLUSH_INTERVAL,
            // The starts are spread over the time of a sync, so that one of the group commits is always about to end.
            (_, true) if self.may_overlap(now) => MIN_OVERLAP_INTERVAL.max(self.sync_time / self.depth(now) as u32),
            _ => return None,
        };
        Some(self.last_began.map_or(Duration::ZERO, |last| interval.saturating_sub(now.since(last))))
    }

    pub fn may_overlap(&self, now: MonotonicTime) -> bool {
        !self.is_exclusive && self.running < self.depth(now) && self.sync_time >= MIN_SLOW_SYNC
    }

    fn depth(&self, now: MonotonicTime) -> usize {
        (MIN_DEPTH << self.doublings) >> u32::from(self.is_reduced(now))
    }

    fn is_reduced(&self, now: MonotonicTime) -> bool {
        self.reduction.is_some_and(|(_, until)| now < until)
    }

    pub fn begin(&mut self, now: MonotonicTime) {
        self.running += 1;
        self.is_exclusive = true;
        self.last_began = Some(now);
    }

    /// Records that the newest group commit has added its frame to the journal, so that the next one may begin.
    pub fn allow_overlap(&mut self, now: MonotonicTime) -> JournalWrite {
        self.is_exclusive = false;
        JournalWrite { began: now, depth: (self.running > 1).then(|| self.depth(now)) }
    }

    /// Records the end of a group commit. `write` is `None` unless it has [allowed an overlap](Self::allow_overlap).
    pub fn end(&mut self, now: MonotonicTime, write: Option<JournalWrite>) {
        self.running -= 1;
        match write {
            None => self.is_exclusive = false,
            Some(JournalWrite { began, depth: None }) => {
                self.single_times.rotate_left(1);
                self.single_times[SAMPLES - 1] = now.since(began);
                self.sync_time = *{ self.single_times }.select_nth_unstable(SAMPLES / 4).1;
            }
            Some(JournalWrite { depth: Some(depth), .. }) if depth != self.depth(now) => {}
            Some(JournalWrite { began, depth: Some(depth) }) => {
                if std::mem::replace(&mut self.sampled_depth, depth) != depth {
                    self.overlapping_times.clear();
                }
                self.overlapping_times.push(now.since(began));
                if self.overlapping_times.len() == SAMPLES {
                    self.adjust_depth(now);
                }
            }
        }
    }

    fn adjust_depth(&mut self, now: MonotonicTime) {
        let median = *self.overlapping_times.select_nth_unstable(SAMPLES / 2).1;
        self.overlapping_times.clear();
        if median > self.sync_time.mul_f64(MAX_SLOWDOWN) {
            self.doublings = self.doublings.saturating_sub(self.is_reduced(now).into());
            let length = REDUCTION.after(self.reduction.map_or(Duration::ZERO, |(last, _)| last));
            self.reduction = Some((length, now + length));
        } else if !self.is_reduced(now) {
            self.reduction = None;
            self.doublings += u32::from(self.depth(now) < MAX_DEPTH);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEP: Duration = Duration::from_micros(100);

    /// Sends a request every `gap_us` to a disk that works on `lanes` writes at a time, each for `sync_us`. Returns the
    /// mean latency in syncs, and the greatest number of running writes, for the second half of 1,000 syncs' time.
    fn run(lanes: usize, sync_us: u64, gap_us: u64) -> (f64, usize) {
        let sync = Duration::from_micros(sync_us);
        let (mut pacing, mut now) = (FlushPacing::default(), MonotonicTime::default());
        let mut free_at = vec![now; lanes];
        let (mut queued, mut latencies, mut depth) = (Vec::new(), Vec::new(), 0);
        let mut running: Vec<(MonotonicTime, JournalWrite, Vec<MonotonicTime>)> = Vec::new();
        for step in 0..sync_us * 10 {
            now = now + STEP;
            for (_, write, requests) in running.extract_if(.., |(ends, ..)| *ends <= now) {
                pacing.end(now, Some(write));
                latencies.extend(requests.into_iter().map(|sent| now.since(sent).div_duration_f64(sync)));
            }
            queued.extend((step * 100 % gap_us == 0).then_some(now));
            if !queued.is_empty() && pacing.delay(now, true) == Some(Duration::ZERO) {
                pacing.begin(now);
                let lane = free_at.iter_mut().min().unwrap();
                *lane = now.max(*lane) + sync;
                running.push((*lane, pacing.allow_overlap(now), std::mem::take(&mut queued)));
            }
            depth = depth.max(running.len());
            if step == sync_us * 5 {
                (latencies, depth) = (Vec::new(), 0);
            }
        }
        (latencies.iter().sum::<f64>() / latencies.len() as f64, depth)
    }

    #[test]
    fn a_request_waits_for_about_one_sync_of_a_slow_disk_that_works_concurrently() {
        for (sync_us, gap_us, expected_depth) in [(2000, 100, 5), (2000, 700, 3), (16_000, 300, MAX_DEPTH)] {
            let (latency, depth) = run(32, sync_us, gap_us);
            assert!(latency < 1.1 && depth == expected_depth, "{sync_us} {gap_us}: {latency} {depth}");
        }
    }

    #[test]
    fn a_fast_disk_gets_one_write_at_a_time() {
        assert_eq!(run(32, 700, 100).1, 1);
    }

    /// Without any overlap, the mean latency is 1.5 syncs.
    #[test]
    fn a_disk_that_queues_writes_is_hardly_slower_than_without_overlap() {
        for (lanes, sync_us, gap_us) in [(1, 2000, 100), (1, 20_000, 7000), (1, 20_000, 15_000), (2, 20_000, 300)] {
            let (latency, _) = run(lanes, sync_us, gap_us);
            assert!(latency < 1.6, "{lanes} {sync_us} {gap_us}: {latency}");
        }
    }

    #[test]
    fn nothing_overlaps_a_sync_of_segments_or_without_an_ack_that_waits() {
        let (mut pacing, at) = (FlushPacing::default(), MonotonicTime::from_millis);
        for ms in (0..100).step_by(2) {
            pacing.begin(at(ms));
            let write = pacing.allow_overlap(at(ms));
            pacing.end(at(ms + 2), Some(write));
        }
        pacing.begin(at(100));
        let write = pacing.allow_overlap(at(100));
        assert_eq!([true, false].map(|is_urgent| pacing.delay(at(101), is_urgent)), [Some(Duration::ZERO), None]);
        pacing.begin(at(101));
        pacing.end(at(102), Some(write));
        assert_eq!(pacing.delay(at(103), true), None, "only the earlier one has ended");
        pacing.end(at(104), None);
        assert_eq!(pacing.delay(at(104), true), Some(Duration::ZERO));
    }
}
