use std::path::Path;
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_types::MonotonicTime;

use crate::disk::calls::{DiskCalls, PendingCall};

/// After a stall, a disk has to work normally for a probation period before it is trusted again. This caps that period.
const MAX_PROBATION: Duration = Duration::from_secs(30);
/// A disk counts as hung after this multiple of the stall timeout, and its directory may then be taken offline. The
/// timeout is longer because an offline directory needs a log recovery, whereas a stall only fences the broker.
const HUNG_FACTOR: u32 = 5;
/// While a flush is stalled, a write counts as blocked after this fraction of the stall timeout.
const STALLED_DIVISOR: u32 = 10;

/// Detects a log directory's disk that has stopped responding. The watch is told when a write begins and ends, and when
/// a group commit begins, makes progress and ends.
///
/// A disk counts as stalled after `max_wait` without progress. The broker then asks to be fenced, because the disk
/// delays acks on leaders and in-sync followers alike. After the disk recovers, it still counts as stalled for a
/// probation period, so that repeated stalls do not each cause a failover. The probation lasts as long as the stall
/// did, up to [`MAX_PROBATION`].
///
/// A long gap between two calls of `is_stalled` does not count as a stall. Every heartbeat makes such a call, so a gap
/// means that this process was paused, or that it sent no heartbeats and is fenced anyway.
#[derive(Debug)]
pub(crate) struct DiskWatch {
    max_wait: Duration,
    state: Mutex<WatchState>,
    writes: DiskCalls,
    /// The reads that missed the page cache. They count only in `waits`, so they never fence the broker.
    reads: DiskCalls,
}

/// The kinds of group commit. They run concurrently, so the progress of one must not hide that the other is blocked.
#[derive(Debug, Clone, Copy)]
pub(crate) enum FlushKind {
    Journal,
    Segments,
}

/// How long the running operations of a disk have waited, including any pause of this process.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DiskWaits {
    /// The longest wait of a write or a group commit.
    pub acknowledged: Duration,
    /// The longest wait of a read, a checkpoint, a journal rotation or a check of the directory.
    pub background: Duration,
    /// The last result of `is_stalled`.
    pub is_stalled: bool,
}

/// The running group commits of one kind.
#[derive(Debug, Default)]
struct RunningFlushes {
    count: usize,
    /// When these group commits last made progress, or `None` if none is running. Overlapping commits of the journal
    /// end in order, so the progress of a later commit does not hide a blocked write.
    waits_since: Option<MonotonicTime>,
}

#[derive(Debug, Default)]
struct WatchState {
    journal: RunningFlushes,
    segments: RunningFlushes,
    /// When the oldest blocked write began, while there is one.
    stuck_since: Option<MonotonicTime>,
    checked_at: Option<MonotonicTime>,
    /// When a pause of this process was last detected. Operations that began earlier are timed from this moment.
    resumed_at: Option<MonotonicTime>,
    /// The time until which a disk that has recovered from a stall still counts as stalled.
    on_probation_until: Option<MonotonicTime>,
    was_stalled: bool,
    /// Whether an operation had been waiting for `max_wait` at the last check.
    is_unresponsive: bool,
    /// When the checkpoint write in progress began, if there is one.
    checkpoint_since: Option<MonotonicTime>,
    /// When the running journal rotation last made progress, if there is one.
    rotation_since: Option<MonotonicTime>,
    /// When the running check of the directory's presence and free space began. That check detects a hung disk even if
    /// the broker only reads from the disk.
    probe_since: Option<MonotonicTime>,
    /// The duration of the longest flush that could delay acks, since the last call of `take_longest_flush`.
    longest_flush: Option<Duration>,
}

impl WatchState {
    fn flushes(&mut self, kind: FlushKind) -> &mut RunningFlushes {
        match kind {
            FlushKind::Journal => &mut self.journal,
            FlushKind::Segments => &mut self.segments,
        }
    }

    /// When the longest current wait of a group commit began.
    fn waits_since(&self) -> Option<MonotonicTime> {
        [self.journal.waits_since, self.segments.waits_since].into_iter().flatten().min()
    }

    /// Returns how long an operation that began at `since` has taken. If this process was paused meanwhile, only the
    /// time after the pause counts.
    fn waited(&self, since: MonotonicTime, now: MonotonicTime) -> Duration {
        now.since(self.resumed_at.map_or(since, |resumed_at| resumed_at.max(since)))
    }
}

impl DiskWatch {
    /// Creates a watch that reports a stall when a write or one step of a flush takes `max_wait` or longer.
    pub fn new(max_wait: Duration) -> DiskWatch {
        DiskWatch { max_wait, state: Mutex::default(), writes: DiskCalls::new(), reads: DiskCalls::new() }
    }

    /// Registers a write, until the returned value is dropped.
    pub fn begin_write(&self, now: MonotonicTime) -> PendingCall<'_> {
        self.writes.begin(now)
    }

    /// Registers a read, until the returned value is dropped.
    pub fn begin_read(&self, now: MonotonicTime) -> PendingCall<'_> {
        self.reads.begin(now)
    }

    /// Whether the last call of `is_stalled` found a blocked write. If so, a new write would probably block too.
    pub fn is_write_stuck(&self) -> bool {
        self.writes.is_stuck()
    }

    pub fn on_flush_start(&self, kind: FlushKind, now: MonotonicTime) {
        let mut state = self.state.lock();
        let flushes = state.flushes(kind);
        flushes.count += 1;
        flushes.waits_since.get_or_insert(now);
    }

    /// Records that one step of the flush is done.
    pub fn record_progress(&self, kind: FlushKind, now: MonotonicTime) {
        let mut state = self.state.lock();
        let Some(since) = state.flushes(kind).waits_since.replace(now) else { return };
        self.notice_gap(&mut state, now);
        let took = state.waited(since, now);
        if took >= self.max_wait {
            state.on_probation_until = state.on_probation_until.max(Some(now + self.probation(took)));
        }
    }

    pub fn on_flush_end(&self, kind: FlushKind, now: MonotonicTime) {
        self.record_progress(kind, now);
        let mut state = self.state.lock();
        let flushes = state.flushes(kind);
        flushes.count -= 1;
        if flushes.count == 0 {
            flushes.waits_since = None;
        }
    }

    /// Records the duration of a flush that could delay acks.
    pub fn record_flush_time(&self, took: Duration) {
        let mut state = self.state.lock();
        state.longest_flush = state.longest_flush.max(Some(took));
    }

    pub fn take_longest_flush(&self) -> Option<Duration> {
        self.state.lock().longest_flush.take()
    }

    /// Records that a checkpoint has begun, or with `None` that it has ended.
    pub fn set_checkpoint_since(&self, since: Option<MonotonicTime>) {
        self.state.lock().checkpoint_since = since;
    }

    /// Records that a journal rotation has made progress, or with `None` that it has ended.
    pub fn set_rotation_since(&self, since: Option<MonotonicTime>) {
        self.state.lock().rotation_since = since;
    }

    pub fn set_probe_since(&self, since: Option<MonotonicTime>) {
        self.state.lock().probe_since = since;
    }

    pub fn waits(&self, now: MonotonicTime) -> DiskWaits {
        let state = self.state.lock();
        let longest = |began: &[Option<MonotonicTime>]| now.since(began.iter().flatten().copied().min().unwrap_or(now));
        DiskWaits {
            acknowledged: longest(&[state.waits_since(), self.writes.oldest()]),
            background: longest(&[
                state.checkpoint_since,
                state.rotation_since,
                state.probe_since,
                self.reads.oldest(),
            ]),
            is_stalled: state.was_stalled,
        }
    }

    /// Whether the last call of `is_stalled` found an operation that had been waiting for `max_wait`. Unlike
    /// `is_stalled`, this is false during the probation period after a stall.
    pub fn is_unresponsive(&self) -> bool {
        self.state.lock().is_unresponsive
    }

    /// Whether a disk operation has been waiting for so long that the directory should be taken offline. `longest_call`
    /// is the longest current wait on the directory's I/O threads.
    pub fn is_hung(&self, now: MonotonicTime, longest_call: Duration) -> bool {
        let state = self.state.lock();
        let waiting = [state.waits_since(), state.checkpoint_since, state.stuck_since].into_iter().flatten();
        waiting.map(|since| state.waited(since, now)).fold(longest_call, Duration::max) >= self.max_wait * HUNG_FACTOR
    }

    /// Detects that this process was paused, and sets `resumed_at` if so. Stall checks run regularly, so a gap of
    /// `max_wait` since the last check counts as a pause.
    fn notice_gap(&self, state: &mut WatchState, now: MonotonicTime) {
        if state.checked_at.is_some_and(|checked_at| now.since(checked_at) >= self.max_wait) {
            state.resumed_at = Some(now);
        }
    }

    /// Returns how long the disk still counts as stalled after a stall that lasted for `took`.
    fn probation(&self, took: Duration) -> Duration {
        took.clamp(self.max_wait, MAX_PROBATION.max(self.max_wait))
    }

    /// Whether the disk is stalled, or has recovered too recently to be trusted. Logs every change of the result.
    pub fn is_stalled(&self, now: MonotonicTime, directory: &Path) -> bool {
        let mut state = self.state.lock();
        self.notice_gap(&mut state, now);
        state.checked_at = Some(now);
        let waited = state.waits_since().map_or(Duration::ZERO, |since| state.waited(since, now));
        let oldest_write = self.writes.oldest();
        let written_for = oldest_write.map_or(Duration::ZERO, |since| state.waited(since, now));
        let timeout = if waited >= self.max_wait { self.max_wait / STALLED_DIVISOR } else { self.max_wait };
        let write_is_stuck = written_for >= timeout;
        if let Some(since) = oldest_write.filter(|_| write_is_stuck) {
            state.stuck_since = Some(since);
        } else if let Some(since) = state.stuck_since.take() {
            let stuck_for = state.waited(since, now);
            state.on_probation_until = state.on_probation_until.max(Some(now + self.probation(stuck_for)));
        }
        self.writes.set_stuck(write_is_stuck);
        let waited = waited.max(written_for);
        let stalls = waited >= self.max_wait;
        state.is_unresponsive = stalls;
        let stalled = stalls || state.on_probation_until.is_some_and(|until| now < until);
        if stalled != std::mem::replace(&mut state.was_stalled, stalled) {
            drop(state);
            let directory = directory.display();
            if stalled {
                tracing::warn!(
                    %directory,
                    "the disk has not responded for {waited:?}: this broker asks to be fenced until it does, so that \
                     other replicas take over"
                );
            } else {
                tracing::info!(%directory, "the disk responds again");
            }
        }
        stalled
    }
}

#[cfg(test)]
mod tests {
    use super::FlushKind::{Journal, Segments};
    use super::*;

    const WAIT_TIMEOUT: Duration = Duration::from_secs(2);

    fn at(ms: u64) -> MonotonicTime {
        MonotonicTime::from_millis(ms)
    }

    /// Calls `DiskWatch::is_stalled` every 200 ms up to the time `ms`, as heartbeats do. Returns the last result.
    fn is_stalled(watch: &DiskWatch, ms: u64) -> bool {
        let checked_at = watch.state.lock().checked_at.unwrap_or_default().as_millis();
        for look in (checked_at..ms).step_by(200).skip(1) {
            watch.is_stalled(at(look), Path::new("data"));
        }
        watch.is_stalled(at(ms), Path::new("data"))
    }

    #[test]
    fn one_long_step_is_a_stall_and_many_short_ones_are_not() {
        let watch = DiskWatch::new(WAIT_TIMEOUT);
        watch.on_flush_start(Journal, at(0));
        for step in 1..10 {
            assert!(!is_stalled(&watch, step * 1500));
            watch.record_progress(Journal, at(step * 1500));
        }
        watch.on_flush_end(Journal, at(15_000));
        assert!(!is_stalled(&watch, 100_000), "it has nothing to do");
        watch.on_flush_start(Journal, at(100_000));
        assert!(!is_stalled(&watch, 101_999));
        assert!(is_stalled(&watch, 102_000));
    }

    #[test]
    fn the_start_of_an_overlapping_flush_is_no_progress_and_its_end_is_awaited() {
        let watch = DiskWatch::new(WAIT_TIMEOUT);
        watch.on_flush_start(Journal, at(0));
        watch.on_flush_start(Journal, at(1500));
        assert!(is_stalled(&watch, 2000));

        let watch = DiskWatch::new(WAIT_TIMEOUT);
        watch.on_flush_start(Journal, at(0));
        watch.on_flush_start(Journal, at(1));
        watch.on_flush_end(Journal, at(2));
        assert!(is_stalled(&watch, 2002));
    }

    #[test]
    fn one_kind_of_flush_does_not_hide_that_the_other_is_blocked() {
        for (blocked, working) in [(Segments, Journal), (Journal, Segments)] {
            let watch = DiskWatch::new(WAIT_TIMEOUT);
            watch.on_flush_start(blocked, at(0));
            for ms in (0..10_000).step_by(500) {
                watch.on_flush_start(working, at(ms));
                watch.on_flush_end(working, at(ms));
                assert_eq!(watch.is_stalled(at(ms), Path::new("data")), ms >= 2000);
            }
            assert!(watch.is_hung(at(10_000), Duration::ZERO));
        }
    }

    #[test]
    fn a_short_stall_does_not_shorten_the_probation_after_a_long_one() {
        let watch = DiskWatch::new(WAIT_TIMEOUT);
        watch.on_flush_start(Segments, at(0));
        watch.on_flush_start(Journal, at(22_000));
        assert!(is_stalled(&watch, 24_900));
        watch.on_flush_end(Segments, at(25_000));
        watch.on_flush_end(Journal, at(25_000));
        assert!(is_stalled(&watch, 49_999));
        assert!(!is_stalled(&watch, 50_000));
    }

    #[test]
    fn a_blocked_write_is_a_stall_like_a_blocked_flush() {
        let watch = DiskWatch::new(WAIT_TIMEOUT);
        let write = watch.begin_write(at(0));
        assert!(!is_stalled(&watch, 1999));
        assert!(!watch.is_write_stuck());
        // Other writes that begin and end meanwhile do not hide the blocked one.
        drop(watch.begin_write(at(1000)));
        assert!(is_stalled(&watch, 2000));
        assert!(watch.is_write_stuck());
        assert!(is_stalled(&watch, 4900));
        drop(write);
        assert!(is_stalled(&watch, 5000), "on probation, but nothing is held up");
        assert!(!watch.is_write_stuck());
        assert!(is_stalled(&watch, 9999));
        assert!(!is_stalled(&watch, 10_000));
    }

    #[test]
    fn a_write_that_blocks_during_a_stalled_flush_is_found_without_a_second_timeout() {
        let watch = DiskWatch::new(WAIT_TIMEOUT);
        watch.on_flush_start(Journal, at(0));
        assert!(is_stalled(&watch, 2000));
        let _write = watch.begin_write(at(2100));
        assert!(is_stalled(&watch, 2200) && !watch.is_write_stuck());
        assert!(is_stalled(&watch, 2300) && watch.is_write_stuck());
    }

    #[test]
    fn a_disk_is_trusted_again_after_working_for_as_long_as_it_stalled() {
        let watch = DiskWatch::new(WAIT_TIMEOUT);
        watch.on_flush_start(Journal, at(0));
        assert!(is_stalled(&watch, 4900));
        watch.on_flush_end(Journal, at(5000));
        assert!(is_stalled(&watch, 5000), "it has to work normally first");
        watch.on_flush_start(Journal, at(6000));
        watch.on_flush_end(Journal, at(6100));
        assert!(is_stalled(&watch, 9999));
        assert!(!is_stalled(&watch, 10_000));
        assert!(!is_stalled(&watch, 20_000));
        watch.on_flush_start(Journal, at(20_000));
        assert!(is_stalled(&watch, 119_900));
        watch.on_flush_end(Journal, at(120_000));
        assert!(is_stalled(&watch, 149_999));
        assert!(!is_stalled(&watch, 150_000), "the time after a long stall is limited");
    }

    #[test]
    fn a_disk_is_hung_long_after_it_has_stalled() {
        let is_hung = |watch: &DiskWatch, ms| (is_stalled(watch, ms), watch.is_hung(at(ms), Duration::ZERO));
        let watch = DiskWatch::new(WAIT_TIMEOUT);
        watch.on_flush_start(Journal, at(0));
        assert_eq!([is_hung(&watch, 9999), is_hung(&watch, 10_000)], [(true, false), (true, true)]);
        assert!(DiskWatch::new(WAIT_TIMEOUT).is_hung(at(0), HUNG_FACTOR * WAIT_TIMEOUT));

        let watch = DiskWatch::new(WAIT_TIMEOUT);
        watch.set_checkpoint_since(Some(at(0)));
        assert_eq!([is_hung(&watch, 9999), is_hung(&watch, 10_000)], [(false, false), (false, true)]);
        watch.is_stalled(at(60_000), Path::new("data"));
        assert!(!watch.is_hung(at(60_000), Duration::ZERO), "the process was paused");
    }

    #[test]
    fn a_pause_of_the_process_does_not_count_as_a_stalled_disk() {
        let watch = DiskWatch::new(WAIT_TIMEOUT);
        assert!(!is_stalled(&watch, 100));
        watch.on_flush_start(Journal, at(110));
        let write = watch.begin_write(at(110));
        // The process is paused until 9000 ms. The flush and the write complete when it resumes, before the next stall
        // check.
        watch.on_flush_end(Journal, at(9000));
        drop(write);
        assert!(!watch.is_stalled(at(9001), Path::new("data")));
        // The process is paused again, until 20,000 ms, but this time the disk stays blocked afterwards.
        watch.on_flush_start(Journal, at(9100));
        let _write = watch.begin_write(at(9100));
        assert!(!watch.is_stalled(at(20_000), Path::new("data")));
        assert!(!watch.is_write_stuck());
        assert!(!is_stalled(&watch, 21_999));
        assert!(is_stalled(&watch, 22_000));
        assert!(watch.is_write_stuck());
    }
}
