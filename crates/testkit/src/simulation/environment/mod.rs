//! What surrounds the simulated processes: time, random numbers, events, the network and the bucket.

pub(crate) mod bucket;
pub(crate) mod bucket_event;
pub(crate) mod cuts;
pub(crate) mod event;
pub(crate) mod network;
mod schedule;
pub(crate) mod time;
pub(crate) mod trace;

use std::time::Duration;

use rand::rngs::StdRng;
use rand::{Rng, RngExt, SeedableRng};

use self::bucket::SimBucket;
use self::event::Event;
use self::network::Network;
use self::schedule::Schedule;
use self::time::{SharedTime, SimTime};
use self::trace::Trace;

/// What all parts of a simulation share: the time, the random generator, the scheduled events,
/// the network and the bucket.
#[derive(Debug)]
pub(crate) struct Environment {
    pub present: SharedTime,
    pub rng: StdRng,
    pub network: Network,
    pub bucket: SimBucket,
    pub trace: Trace,
    schedule: Schedule<Event>,
    next_number: u64,
}

impl Environment {
    pub fn new(seed: u64, trace: Trace) -> Environment {
        Environment {
            present: SharedTime::default(),
            rng: StdRng::seed_from_u64(seed),
            network: Network::default(),
            bucket: SimBucket::default(),
            trace,
            schedule: Schedule::default(),
            next_number: 1,
        }
    }

    pub fn now(&self) -> SimTime {
        self.present.now()
    }

    /// A number that is unique in the run.
    pub fn next_number(&mut self) -> u64 {
        self.next_number += 1;
        self.next_number
    }

    pub fn at(&mut self, at: SimTime, event: Event) {
        self.schedule.at(at, event);
    }

    pub fn after(&mut self, wait: Duration, event: Event) {
        let at = self.now() + wait;
        self.schedule.at(at, event);
    }

    /// Takes the next event, and advances the time to it.
    pub fn next(&mut self) -> Option<Event> {
        let (at, event) = self.schedule.pop()?;
        self.present.advance(at.max(self.now()));
        Some(event)
    }

    /// A random number in `low..high`.
    pub fn between(&mut self, low: u64, high: u64) -> u64 {
        if high <= low { low } else { self.rng.random_range(low..high) }
    }

    /// A random duration of `low..high` milliseconds, with a resolution of microseconds.
    pub fn millis(&mut self, low: u64, high: u64) -> Duration {
        Duration::from_micros(self.between(low * 1000, high * 1000))
    }

    pub fn one_in(&mut self, chance: u32) -> bool {
        self.rng.random_range(0..chance.max(1)) == 0
    }

    /// A random element; `None` if there is none.
    pub fn choose<'a, T>(&mut self, from: &'a [T]) -> Option<&'a T> {
        if from.is_empty() { None } else { from.get(self.rng.random_range(0..from.len())) }
    }

    pub fn random_bytes(&mut self) -> [u8; 16] {
        let mut bytes = [0; 16];
        self.rng.fill_bytes(&mut bytes);
        bytes
    }
}
