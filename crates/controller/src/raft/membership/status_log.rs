use std::time::Duration;

use tokio::time::Instant;

/// Logs a condition once after it has lasted for a while, and again when it changes. So a wait of
/// an hour is one line.
#[derive(Debug)]
pub(super) struct StatusLog {
    after: Duration,
    current: Option<(String, Instant)>,
    logged: Option<String>,
}

impl StatusLog {
    /// Logs only conditions that last longer than `after`.
    pub fn new(after: Duration) -> StatusLog {
        StatusLog { after, current: None, logged: None }
    }

    /// The current condition, if there is one.
    pub fn report(&mut self, sentence: Option<String>) {
        if let Some(sentence) = self.due(sentence, Instant::now()) {
            tracing::warn!("{sentence}");
        }
    }

    /// Forgets the last condition, so that the next one is logged even if it is the same.
    pub fn reset(&mut self) {
        (self.current, self.logged) = (None, None);
    }

    fn due(&mut self, sentence: Option<String>, now: Instant) -> Option<String> {
        let Some(sentence) = sentence else {
            self.current = None;
            return None;
        };
        let since = match &self.current {
            Some((current, since)) if *current == sentence => *since,
            _ => now,
        };
        self.current = Some((sentence.clone(), since));
        if now < since + self.after || self.logged.as_ref() == Some(&sentence) {
            return None;
        }
        self.logged = Some(sentence.clone());
        Some(sentence)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_condition_is_logged_and_only_once() {
        let start = Instant::now();
        let at = |ms| start + Duration::from_millis(ms);
        let text = |text: &str| Some(text.to_owned());
        let mut status_log = StatusLog::new(Duration::from_millis(100));
        assert_eq!(status_log.due(text("a"), at(0)), None);
        assert_eq!(status_log.due(text("b"), at(50)), None, "a has passed");
        assert_eq!(status_log.due(text("b"), at(149)), None);
        assert_eq!(status_log.due(text("b"), at(150)), text("b"));
        assert_eq!(status_log.due(text("b"), at(9000)), None, "said already");
        assert_eq!(status_log.due(None, at(9001)), None);
        assert_eq!(status_log.due(text("b"), at(9200)), None, "nothing new");
        assert_eq!(status_log.due(text("a"), at(9300)), None);
        assert_eq!(status_log.due(text("a"), at(9400)), text("a"));
        status_log.reset();
        assert_eq!(status_log.due(text("a"), at(9500)), None);
        assert_eq!(status_log.due(text("a"), at(9600)), text("a"), "a trouble that is back");
    }
}
