use std::time::Duration;

/// An exponential backoff policy: delays double from `initial` up to `max`.
#[derive(Debug, Clone, Copy)]
pub struct Backoff {
    pub initial: Duration,
    pub max: Duration,
}

impl Backoff {
    /// The delay that follows `previous`, which is zero before the first retry.
    pub fn after(self, previous: Duration) -> Duration {
        previous.saturating_mul(2).max(self.initial).min(self.max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_and_never_exceed_the_maximum() {
        let ms = Duration::from_millis;
        let backoff = Backoff { initial: ms(10), max: ms(30) };
        assert_eq!([ms(0), ms(10), ms(20), Duration::MAX].map(|last| backoff.after(last)), [10, 20, 30, 30].map(ms));
        assert_eq!(Backoff { max: ms(1), ..backoff }.after(ms(0)), ms(1));
    }
}
