use std::time::Duration;

/// Decides when to log the reason for a long wait. Times are measured from the log's creation.
#[derive(Debug, Default)]
pub struct WaitLog {
    stable_for: Duration,
    interval_min: Duration,
    repeat_after: Duration,
    current: Option<String>,
    current_since: Duration,
    logged: Option<String>,
    logged_at: Duration,
}

impl WaitLog {
    /// Logs a reason once, after it has been unchanged for `stable_for`.
    pub fn once(stable_for: Duration) -> WaitLog {
        WaitLog { stable_for, repeat_after: Duration::MAX, ..WaitLog::default() }
    }

    /// Logs a new reason `interval_min` after the previous line, and an unchanged one after `repeat_after`.
    pub fn repeating(interval_min: Duration, repeat_after: Duration) -> WaitLog {
        WaitLog { interval_min, repeat_after, ..WaitLog::default() }
    }

    /// Records the current reason, and returns it if it should be logged now.
    pub fn due(&mut self, reason: Option<String>, elapsed: Duration) -> Option<String> {
        if reason != self.current {
            (self.current, self.current_since) = (reason, elapsed);
        }
        let interval = if self.current == self.logged { self.repeat_after } else { self.interval_min };
        if elapsed < self.current_since + self.stable_for || elapsed.saturating_sub(self.logged_at) < interval {
            return None;
        }
        (self.logged, self.logged_at) = (Some(self.current.clone()?), elapsed);
        self.logged.clone()
    }

    /// Ends the wait, so that the same reason is logged again if it recurs.
    pub fn reset(&mut self) {
        (self.current, self.logged) = (None, None);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_condition_is_logged_and_only_once() {
        let at = Duration::from_millis;
        let text = |text: &str| Some(text.to_owned());
        let mut log = WaitLog::once(Duration::from_millis(100));
        assert_eq!(log.due(text("a"), at(0)), None);
        assert_eq!(log.due(text("b"), at(50)), None, "a has passed");
        assert_eq!(log.due(text("b"), at(149)), None);
        assert_eq!(log.due(text("b"), at(150)), text("b"));
        assert_eq!(log.due(text("b"), at(9000)), None, "already logged");
        assert_eq!(log.due(None, at(9001)), None);
        assert_eq!(log.due(text("b"), at(9200)), None, "nothing new");
        assert_eq!(log.due(text("a"), at(9300)), None);
        assert_eq!(log.due(text("a"), at(9400)), text("a"));
        log.reset();
        assert_eq!(log.due(text("a"), at(9500)), None);
        assert_eq!(log.due(text("a"), at(9600)), text("a"), "the reason has recurred");
    }

    #[test]
    fn changing_reasons_are_rate_limited_and_an_unchanged_one_is_repeated() {
        let mut log = WaitLog::repeating(Duration::from_secs(1), Duration::from_secs(60));
        let steps = [("a", 0), ("b", 1), ("c", 1), ("a", 2), ("a", 61), ("a", 62)];
        let logged = steps.map(|(reason, at)| log.due(Some(reason.to_owned()), Duration::from_secs(at)).is_some());
        assert_eq!(logged, [false, true, false, true, false, true]);
    }
}
