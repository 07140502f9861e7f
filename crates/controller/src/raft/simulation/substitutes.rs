//! What `env` offers in unit tests. Outside a simulation, each function falls back to the real one.

use std::io;
use std::ops::{Add, Sub};
use std::time::Duration;

use futures::future::{BoxFuture, FutureExt};
use rand::SeedableRng;
pub(crate) use rand::rngs::SmallRng as Random;
use tokio::sync::oneshot;
pub(crate) use tokio::sync::oneshot::Receiver as JoinHandle;
pub(crate) use tokio::sync::oneshot::error::RecvError as JoinError;

use super::executor::{is_running, spawn_on, with};
pub(crate) use super::network::{Channel, channel, dial};
use crate::raft::env::real;

pub(crate) fn uptime() -> Duration {
    if is_running() { with(|it| it.now) } else { real::uptime() }
}

pub(crate) fn slowdown() -> u32 {
    if is_running() { with(|it| if it.starved.contains(&it.current) { 10 } else { 1 }) } else { real::slowdown() }
}

pub(crate) fn rng() -> Random {
    if is_running() { with(|it| Random::from_rng(&mut it.rng)) } else { Random::from_rng(&mut real::rng()) }
}

pub(crate) fn spawn<T: Send + 'static>(work: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    if is_running() {
        return spawn_on(with(|it| it.current), work);
    }
    let (sender, result) = oneshot::channel();
    real::spawn(async move { drop(sender.send(work.await)) });
    result
}

/// Tasks are never aborted, so one that ends without a result while its waiter runs has panicked.
pub(crate) fn is_panic(_: &JoinError) -> bool {
    true
}

pub(crate) async fn off_thread<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    if !is_running() {
        return real::off_thread(work).await;
    }
    sleep(super::millis(0..100)).await;
    work()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Instant(Duration);

impl Instant {
    pub fn now() -> Instant {
        Instant(uptime())
    }

    pub fn elapsed(&self) -> Duration {
        Instant::now() - *self
    }

    pub fn saturating_duration_since(&self, earlier: Instant) -> Duration {
        self.0.saturating_sub(earlier.0)
    }
}

impl Add<Duration> for Instant {
    type Output = Instant;

    fn add(self, duration: Duration) -> Instant {
        Instant(self.0 + duration)
    }
}

impl Sub<Duration> for Instant {
    type Output = Instant;

    fn sub(self, duration: Duration) -> Instant {
        Instant(self.0 - duration)
    }
}

impl Sub for Instant {
    type Output = Duration;

    fn sub(self, earlier: Instant) -> Duration {
        self.saturating_duration_since(earlier)
    }
}

pub(crate) fn next_tick(after: Instant, period: Duration) -> Instant {
    Instant(period * (after.0.as_nanos() / period.as_nanos() + 1) as u32)
}

pub(crate) fn sleep(duration: Duration) -> BoxFuture<'static, ()> {
    sleep_until(Instant::now() + duration)
}

pub(crate) fn sleep_until(deadline: Instant) -> BoxFuture<'static, ()> {
    match is_running() {
        true => with(|it| it.timer(deadline.0)).map(drop).boxed(),
        false => real::sleep(deadline - Instant::now()).boxed(),
    }
}

pub(crate) fn timeout<F: Future>(limit: Duration, work: F) -> impl Future<Output = Result<F::Output, io::ErrorKind>> {
    timeout_at(Instant::now() + limit, Box::pin(work))
}

pub(crate) async fn timeout_at<F: Future>(deadline: Instant, work: F) -> Result<F::Output, io::ErrorKind> {
    tokio::select! {
        biased;
        output = work => Ok(output),
        () = sleep_until(deadline) => Err(io::ErrorKind::TimedOut),
    }
}
