use std::fmt;
use std::hash::Hasher;

use super::time::SimTime;

/// The events of a run as a hash, and optionally as printed text.
#[derive(Debug, Clone)]
pub(crate) struct Trace {
    hash: Fnv,
    events: u64,
    shows: bool,
}

/// FNV-1a. Unlike the standard library's hasher, it is the same on every machine and in every
/// release.
#[derive(Debug, Clone)]
struct Fnv(u64);

impl Hasher for Fnv {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }
}

impl Trace {
    /// A trace that prints each line if `shows`.
    pub fn new(shows: bool) -> Trace {
        Trace { hash: Fnv(0xcbf2_9ce4_8422_2325), events: 0, shows }
    }

    /// Adds an event to the hash. `what` names its kind, and `details` distinguishes it from
    /// others.
    pub fn note(&mut self, now: SimTime, what: &str, details: &[i64]) {
        self.events += 1;
        self.hash.write_u64(now.0);
        self.hash.write(what.as_bytes());
        for detail in details {
            self.hash.write_i64(*detail);
        }
    }

    /// Adds bytes to the hash.
    pub fn bytes(&mut self, bytes: &[u8]) {
        self.hash.write(bytes);
    }

    /// Prints a line if the trace is shown. The line is not part of the hash.
    pub fn say(&self, now: SimTime, line: impl FnOnce() -> String) {
        if self.shows {
            println!("{:>12.6} {}", now.0 as f64 / 1e6, line());
        }
    }

    pub fn hash(&self) -> u64 {
        self.hash.finish()
    }

    pub fn events(&self) -> u64 {
        self.events
    }
}

impl fmt::Write for Trace {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.bytes(text.as_bytes());
        Ok(())
    }
}
