//! Clocks and timers.

use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::{Duration, SystemTime};
use std::{fmt, io};

use pin_project_lite::pin_project;
use tokio::task::coop::{has_budget_remaining, unconstrained};

use crate::platform::time_since_boot;
use crate::process::PerProcess;
use crate::simulation::{self, TimerId};

/// Replaces a timer's duration if adding that duration to the current time would overflow.
const NEVER: Duration = Duration::from_secs(30 * 365 * 86_400);

/// The time of day. It may jump in either direction.
#[inline]
pub fn system_time() -> SystemTime {
    simulation::current().map_or_else(SystemTime::now, |simulation| simulation.system_time())
}

/// The time since this process first asked for it.
pub fn uptime() -> Duration {
    static START: PerProcess<Instant> = PerProcess::new(Instant::now);
    START.elapsed()
}

/// A reading of the boot clock. It is monotonic, and keeps running while the machine sleeps.
#[derive(Debug, Clone, Copy)]
pub struct BootInstant {
    since_boot: Duration,
    /// For simulated machines, which do not sleep.
    monotonic: Instant,
}

impl BootInstant {
    pub fn now() -> BootInstant {
        BootInstant { since_boot: time_since_boot(), monotonic: Instant::now() }
    }

    pub fn elapsed(&self) -> Duration {
        match simulation::current() {
            Some(_) => self.monotonic.elapsed(),
            None => time_since_boot().saturating_sub(self.since_boot),
        }
    }
}

/// A reading of the monotonic clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Instant(std::time::Instant);

impl Instant {
    #[inline]
    pub fn now() -> Instant {
        Instant(simulation::current().map_or_else(std::time::Instant::now, |simulation| simulation.now()))
    }

    #[inline]
    pub fn elapsed(&self) -> Duration {
        Instant::now() - *self
    }

    #[inline]
    pub fn duration_since(&self, earlier: Instant) -> Duration {
        self.saturating_duration_since(earlier)
    }

    #[inline]
    pub fn saturating_duration_since(&self, earlier: Instant) -> Duration {
        self.0.saturating_duration_since(earlier.0)
    }

    pub fn checked_duration_since(&self, earlier: Instant) -> Option<Duration> {
        self.0.checked_duration_since(earlier.0)
    }

    pub fn checked_add(&self, duration: Duration) -> Option<Instant> {
        self.0.checked_add(duration).map(Instant)
    }

    pub fn checked_sub(&self, duration: Duration) -> Option<Instant> {
        self.0.checked_sub(duration).map(Instant)
    }

    pub fn into_std(self) -> std::time::Instant {
        self.0
    }

    pub(crate) fn after(duration: Duration) -> Instant {
        let now = Instant::now();
        now.checked_add(duration).unwrap_or_else(|| now + NEVER)
    }
}

impl Add<Duration> for Instant {
    type Output = Instant;

    #[inline]
    fn add(self, duration: Duration) -> Instant {
        Instant(self.0 + duration)
    }
}

impl AddAssign<Duration> for Instant {
    fn add_assign(&mut self, duration: Duration) {
        self.0 += duration;
    }
}

impl Sub<Duration> for Instant {
    type Output = Instant;

    #[inline]
    fn sub(self, duration: Duration) -> Instant {
        Instant(self.0 - duration)
    }
}

impl SubAssign<Duration> for Instant {
    fn sub_assign(&mut self, duration: Duration) {
        self.0 -= duration;
    }
}

impl Sub for Instant {
    type Output = Duration;

    #[inline]
    fn sub(self, earlier: Instant) -> Duration {
        self.saturating_duration_since(earlier)
    }
}

pub fn sleep(duration: Duration) -> Sleep {
    sleep_until(Instant::after(duration))
}

pub fn sleep_until(deadline: Instant) -> Sleep {
    let timer = match simulation::current() {
        None => Timer::Real { sleep: tokio::time::sleep_until(deadline.0.into()) },
        Some(_) => Timer::Simulated { sleep: SimulatedSleep { deadline, timer: None } },
    };
    Sleep { timer }
}

pin_project! {
    #[derive(Debug)]
    #[must_use = "futures do nothing unless they are awaited"]
    pub struct Sleep {
        #[pin]
        timer: Timer,
    }
}

pin_project! {
    #[derive(Debug)]
    #[project = PinnedTimer]
    enum Timer {
        Real { #[pin] sleep: tokio::time::Sleep },
        Simulated { sleep: SimulatedSleep },
    }
}

impl Sleep {
    pub fn deadline(&self) -> Instant {
        match &self.timer {
            Timer::Real { sleep } => Instant(sleep.deadline().into_std()),
            Timer::Simulated { sleep } => sleep.deadline,
        }
    }

    pub fn is_elapsed(&self) -> bool {
        match &self.timer {
            Timer::Real { sleep } => sleep.is_elapsed(),
            Timer::Simulated { sleep } => Instant::now() >= sleep.deadline,
        }
    }

    pub fn reset(self: Pin<&mut Self>, deadline: Instant) {
        match self.project().timer.project() {
            PinnedTimer::Real { sleep } => sleep.reset(deadline.0.into()),
            PinnedTimer::Simulated { sleep } => sleep.reset(deadline),
        }
    }
}

impl Future for Sleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        match self.project().timer.project() {
            PinnedTimer::Real { sleep } => sleep.poll(cx),
            PinnedTimer::Simulated { sleep } => sleep.poll(cx),
        }
    }
}

#[derive(Debug)]
struct SimulatedSleep {
    deadline: Instant,
    timer: Option<(TimerId, std::task::Waker)>,
}

impl SimulatedSleep {
    fn poll(&mut self, cx: &Context<'_>) -> Poll<()> {
        self.cancel();
        if Instant::now() >= self.deadline {
            return Poll::Ready(());
        }
        self.arm(cx.waker().clone());
        Poll::Pending
    }

    /// As with tokio, the task that has polled the timer is woken at the new deadline.
    fn reset(&mut self, deadline: Instant) {
        self.deadline = deadline;
        if let Some(waker) = self.cancel() {
            self.arm(waker);
        }
    }

    fn arm(&mut self, waker: std::task::Waker) {
        self.timer = Some((simulation::running().set_timer(self.deadline, waker.clone()), waker));
    }

    fn cancel(&mut self) -> Option<std::task::Waker> {
        let (timer, waker) = self.timer.take()?;
        simulation::current()?.cancel_timer(timer);
        Some(waker)
    }
}

impl Drop for SimulatedSleep {
    fn drop(&mut self) {
        self.cancel();
    }
}

pub fn timeout<F: IntoFuture>(duration: Duration, work: F) -> Timeout<F::IntoFuture> {
    timeout_at(Instant::after(duration), work)
}

/// Polls `work` first, so a result that is ready wins even after the deadline.
pub fn timeout_at<F: IntoFuture>(deadline: Instant, work: F) -> Timeout<F::IntoFuture> {
    Timeout { work: work.into_future(), sleep: sleep_until(deadline) }
}

pin_project! {
    #[derive(Debug)]
    #[must_use = "futures do nothing unless they are awaited"]
    pub struct Timeout<F> {
        #[pin]
        work: F,
        #[pin]
        sleep: Sleep,
    }
}

impl<F: Future> Future for Timeout<F> {
    type Output = Result<F::Output, Elapsed>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let this = self.project();
        let had_budget = has_budget_remaining();
        match this.work.poll(cx) {
            Poll::Ready(output) => Poll::Ready(Ok(output)),
            Poll::Pending => poll_deadline(this.sleep, had_budget, cx).map(|()| Err(Elapsed)),
        }
    }
}

/// Polls the timer of a timeout. If the work has just used up the task's cooperative scheduling budget, the budget is
/// ignored. Otherwise work that does so in every poll would never time out.
fn poll_deadline(mut sleep: Pin<&mut Sleep>, had_budget: bool, cx: &mut Context<'_>) -> Poll<()> {
    if had_budget && !has_budget_remaining() {
        Pin::new(&mut unconstrained(sleep)).poll(cx)
    } else {
        sleep.as_mut().poll(cx)
    }
}

/// The error of a [`Timeout`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Elapsed;

impl fmt::Display for Elapsed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("deadline has elapsed")
    }
}

impl std::error::Error for Elapsed {}

impl From<Elapsed> for io::Error {
    fn from(_: Elapsed) -> io::Error {
        io::ErrorKind::TimedOut.into()
    }
}
