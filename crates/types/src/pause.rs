use std::time::Duration;

use crate::MonotonicTime;

/// Detects that this process, or the whole machine, was suspended while the clock went on.
///
/// The owner has to call [`look`](PauseDetector::look) several times within each `max_gap`.
#[derive(Debug, Clone, Copy, Default)]
pub struct PauseDetector {
    last_look: MonotonicTime,
    max_gap: Duration,
}

impl PauseDetector {
    /// Starts at `now`. A gap of more than `max_gap` between two calls of
    /// [`look`](PauseDetector::look) counts as a pause.
    pub fn new(now: MonotonicTime, max_gap: Duration) -> PauseDetector {
        PauseDetector { last_look: now, max_gap }
    }

    pub fn set_max_gap(&mut self, max_gap: Duration) {
        self.max_gap = max_gap;
    }

    /// The length of the pause since the last call, if there was one.
    pub fn look(&mut self, now: MonotonicTime) -> Option<Duration> {
        let gap = now.since(self.last_look);
        self.last_look = self.last_look.max(now);
        (gap > self.max_gap).then_some(gap)
    }

    /// The time of the last call of [`look`](PauseDetector::look).
    pub fn last_look(&self) -> MonotonicTime {
        self.last_look
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_gap_is_reported_once_as_a_pause() {
        let at = MonotonicTime::from_millis;
        let mut pauses = PauseDetector::new(at(100), Duration::from_millis(500));
        assert_eq!(pauses.look(at(600)), None);
        assert_eq!(pauses.look(at(3100)), Some(Duration::from_millis(2500)));
        assert_eq!(pauses.look(at(3000)), None, "another thread's look may come late");
        assert_eq!(pauses.look(at(3600)), None);
    }
}
