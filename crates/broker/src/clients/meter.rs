use raftsman_types::MonotonicTime;

const WINDOW_MS: u64 = 5_000;

/// Measures a rate over the current window and the previous one. All meters of a broker have the same windows, so they can
/// be added.
#[derive(Debug, Clone, Copy, Default)]
pub struct Meter {
    window: u64,
    current: u64,
    previous: u64,
}

impl Meter {
    pub fn count(&mut self, amount: u64, now: MonotonicTime) {
        *self = self.in_window(now.as_millis() / WINDOW_MS);
        self.current += amount;
    }

    pub fn add(&mut self, other: Meter) {
        let other = other.in_window(self.window);
        *self = self.in_window(other.window);
        self.current += other.current;
        self.previous += other.previous;
    }

    /// The amount in the last two windows.
    pub fn recent(self, now: MonotonicTime) -> u64 {
        let Meter { current, previous, .. } = self.in_window(now.as_millis() / WINDOW_MS);
        current + previous
    }

    pub fn per_second(self, now: MonotonicTime) -> f64 {
        self.recent(now) as f64 * 1e3 / (WINDOW_MS + now.as_millis() % WINDOW_MS) as f64
    }

    fn in_window(self, window: u64) -> Meter {
        match window.saturating_sub(self.window) {
            0 => self,
            1 => Meter { window, current: 0, previous: self.current },
            _ => Meter { window, current: 0, previous: 0 },
        }
    }
}
