//! The clock, tasks, random numbers and connections of the Raft layer. Unit tests get substitutes with the same names,
//! which are simulated on a thread that runs a simulation, and real on any other.

pub(super) mod connections;
pub(super) mod real;

use std::time::Duration;

use rand::RngExt;
use rand::distr::{Distribution, StandardUniform};

pub(crate) use self::connections::Dial;
#[cfg(not(test))]
pub(crate) use self::real::*;
#[cfg(test)]
pub(crate) use super::simulation::substitutes::*;

pub(crate) fn random<T>() -> T
where
    StandardUniform: Distribution<T>,
{
    rng().random()
}

/// Extends a timeout or a retry interval while this process is short of CPU.
pub(crate) fn extend(duration: Duration) -> Duration {
    duration * slowdown()
}

pub(crate) fn sleep_until_tick(period: Duration) -> impl Future<Output = ()> {
    sleep_until(next_tick(Instant::now(), period))
}
