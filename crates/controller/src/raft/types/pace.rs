//! The clock that openraft uses.
//!
//! openraft's timeouts are fixed at startup, and a leader accepts proposals only while a majority has acknowledged a
//! request that is younger than its lease. Controllers whose round-trip time exceeds the lease could therefore never
//! commit anything. To avoid that, openraft's clock is slowed down by a factor, called the pace. At pace 3, 100 ms on
//! openraft's clock take 300 ms. `node::timeouts` computes the pace.
//!
//! The pace is thread-local, which works because Raft runs on a thread of its own.

use std::cell::Cell;
use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::time::Duration;

use raftsman_env::process::{PerProcess, with_thread_local};
use raftsman_env::time::Instant;

/// A [`PacedInstant`] stores the uptime plus this constant, so that a duration can be subtracted from an early instant.
const BEFORE_ORIGIN: Duration = Duration::from_secs(1 << 30);

thread_local! {
    static CLOCK: Cell<Clock> = const { Cell::new(Clock::NEW) };
}

/// A clock that runs `pace` times slower than real time. At its last adjustment, this clock showed `paced` and the real
/// time was `real`. Both are uptimes.
#[derive(Debug, Clone, Copy)]
struct Clock {
    pace: f64,
    paced: Duration,
    real: Duration,
    is_paused: bool,
}

impl Default for Clock {
    fn default() -> Clock {
        Clock::NEW
    }
}

impl Clock {
    const NEW: Clock = Clock { pace: 1.0, paced: Duration::ZERO, real: Duration::ZERO, is_paused: false };

    fn get() -> Clock {
        with_thread_local(&CLOCK, Cell::get)
    }

    fn set(self) {
        with_thread_local(&CLOCK, |clock| clock.set(self));
    }

    fn at(self, real: Duration) -> Duration {
        if self.is_paused {
            return self.paced;
        }
        self.paced + real.saturating_sub(self.real).div_f64(self.pace)
    }

    /// Returns this thread's clock, with `real` and `paced` advanced to now.
    fn current() -> Clock {
        let real = uptime();
        Clock { paced: Clock::get().at(real), real, ..Clock::get() }
    }
}

fn uptime() -> Duration {
    static ORIGIN: PerProcess<Instant> = PerProcess::new(Instant::now);
    ORIGIN.elapsed()
}

/// A guard that pauses this thread's clock until the guard is dropped.
pub(in crate::raft) struct Pause(());

impl Pause {
    pub fn begin() -> Pause {
        Clock { is_paused: true, ..Clock::current() }.set();
        Pause(())
    }
}

impl Drop for Pause {
    fn drop(&mut self) {
        Clock { is_paused: false, ..Clock::current() }.set();
    }
}

/// Sets the factor by which openraft's clock on this thread runs slower than real time.
pub(in crate::raft) fn set_pace(pace: f64) {
    Clock { pace, ..Clock::current() }.set();
}

/// Converts a duration on openraft's clock to real time. That clock runs slower than real time by the factor `pace`.
pub(in crate::raft) fn real(duration: Duration) -> Duration {
    duration.mul_f64(Clock::get().pace)
}

/// A time on openraft's clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PacedInstant(Duration);

impl openraft::Instant for PacedInstant {
    fn now() -> PacedInstant {
        PacedInstant(BEFORE_ORIGIN + Clock::get().at(uptime()))
    }

    fn checked_add(&self, duration: Duration) -> Option<PacedInstant> {
        self.0.checked_add(duration).map(PacedInstant)
    }

    fn checked_sub(&self, duration: Duration) -> Option<PacedInstant> {
        self.0.checked_sub(duration).map(PacedInstant)
    }
}

impl Add<Duration> for PacedInstant {
    type Output = PacedInstant;

    fn add(self, duration: Duration) -> PacedInstant {
        PacedInstant(self.0 + duration)
    }
}

impl AddAssign<Duration> for PacedInstant {
    fn add_assign(&mut self, duration: Duration) {
        self.0 += duration;
    }
}

impl Sub<Duration> for PacedInstant {
    type Output = PacedInstant;

    fn sub(self, duration: Duration) -> PacedInstant {
        PacedInstant(self.0.saturating_sub(duration))
    }
}

impl SubAssign<Duration> for PacedInstant {
    fn sub_assign(&mut self, duration: Duration) {
        *self = *self - duration;
    }
}

impl Sub for PacedInstant {
    type Output = Duration;

    fn sub(self, earlier: PacedInstant) -> Duration {
        self.0.saturating_sub(earlier.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slower_clock_goes_on_from_where_it_was() {
        let ms = Duration::from_millis;
        let clock = Clock { pace: 1.0, paced: ms(0), real: ms(0), is_paused: false };
        assert_eq!(clock.at(ms(300)), ms(300));
        let slower = Clock { pace: 4.0, paced: clock.at(ms(300)), real: ms(300), ..clock };
        assert_eq!(Clock { is_paused: true, ..slower }.at(ms(700)), ms(300));
        assert_eq!(slower.at(ms(300)), ms(300));
        assert_eq!(slower.at(ms(700)), ms(400));
        assert_eq!(slower.at(ms(200)), ms(300), "it never goes back");
    }

    #[test]
    fn durations_take_as_long_as_the_pace_says() {
        assert_eq!(real(Duration::from_millis(100)), Duration::from_millis(100));
        let before = <PacedInstant as openraft::Instant>::now();
        set_pace(3.0);
        assert_eq!(real(Duration::from_millis(100)), Duration::from_millis(300));
        assert!(<PacedInstant as openraft::Instant>::now() >= before);
        assert!(before - Duration::from_secs(3600) < before);
    }
}
