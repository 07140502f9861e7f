//! Distinguishes a slow disk from a disk that is busy because its broker is catching up.
//!
//! Catching up saturates any disk, so flushes that include catch-up records are not reported to the controller. If
//! those flushes stay slow, the broker pauses catching up, so that it can report flushes of its normal load. The first
//! fast flush ends the pause.

use std::time::Duration;

use raftsman_types::MonotonicTime;

/// Copied records can lengthen the flush in progress and the next one.
const AFFECTED_FLUSHES: u8 = 2;
/// How long flushes must stay slow before the first pause. Each further pause waits four times as long.
const FIRST_WAIT: Duration = Duration::from_secs(2);
const MAX_WAIT: Duration = Duration::from_secs(120);
/// A pause ends after this long without a flush.
const IDLE_TIMEOUT: Duration = Duration::from_secs(2);
/// Long enough for the records in flight to be flushed, and for the controller to demote the broker.
const MAX_PAUSE: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub struct CatchUpPause {
    copied_at: Option<MonotonicTime>,
    affected_flushes: u8,
    slow_since: Option<MonotonicTime>,
    wait: Duration,
    /// The start and the end of the current pause.
    pause: Option<(MonotonicTime, MonotonicTime)>,
}

impl CatchUpPause {
    /// Records that the broker has received records that were already committed.
    pub fn on_copied(&mut self, now: MonotonicTime) {
        if self.copied_at.replace(now).is_none_or(|at| now.since(at) > 2 * MAX_PAUSE) {
            self.wait = FIRST_WAIT;
            self.slow_since = None;
        }
        self.affected_flushes = AFFECTED_FLUSHES;
    }

    /// Records a flush, and returns whether its duration can be compared with those of other brokers.
    pub fn on_flush(&mut self, now: MonotonicTime, is_slow: bool) -> bool {
        let is_comparable = self.affected_flushes == 0;
        self.affected_flushes = self.affected_flushes.saturating_sub(1);
        self.pause.take_if(|(_, end)| !is_slow || now >= *end);
        if let Some((start, end)) = &mut self.pause {
            *end = (now + IDLE_TIMEOUT).min(*start + MAX_PAUSE);
        } else if is_comparable || !is_slow {
            self.slow_since = None;
        } else if now.since(*self.slow_since.get_or_insert(now)) >= self.wait {
            self.pause = Some((now, now + IDLE_TIMEOUT));
            self.slow_since = None;
            self.wait = (4 * self.wait).min(MAX_WAIT);
        }
        is_comparable
    }

    pub fn is_paused(&self, now: MonotonicTime) -> bool {
        self.pause.is_some_and(|(_, end)| now < end)
    }

    /// Whether the broker was catching up a moment ago, or will continue to after a pause.
    pub fn is_catching_up(&self, now: MonotonicTime) -> bool {
        self.copied_at.max(self.pause.map(|(_, end)| end)).is_some_and(|at| now < at + IDLE_TIMEOUT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Catches up with one flush per second. Returns `c` for copying, `p` for a pause, and `S` for a slow flush that is
    /// reported.
    fn run(is_slow: fn(bool) -> bool) -> String {
        let mut pause = CatchUpPause::default();
        let step = |second: u64| {
            let now = MonotonicTime::from_millis(1000 * second);
            let copies = !pause.is_paused(now);
            if copies {
                pause.on_copied(now);
            }
            match (pause.on_flush(now, is_slow(copies)) && is_slow(copies), copies) {
                (true, _) => 'S',
                (false, true) => 'c',
                (false, false) => 'p',
            }
        };
        (0..20).map(step).collect()
    }

    #[test]
    fn catching_up_neither_hides_a_slow_disk_nor_counts_as_one() {
        assert_eq!(run(|_| false), "cccccccccccccccccccc");
        assert_eq!(run(|copies| copies), "cccpcccccccccpcccccc");
        assert_eq!(run(|_| true), "cccpSSSSSSSScccccccc");
    }
}
