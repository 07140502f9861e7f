//! Simulates the environment of `raftsman_env`: processes, their threads and tasks, clocks, random numbers and TCP.
//!
//! Everything runs on one real thread, in virtual time and in an order that a seed chooses. A scenario is a future. It
//! starts each [`Process`], and disturbs processes and the [`network`]. Tests run it with [`for_each_seed`].
//!
//! Reading order: `process`, `scheduler`, `executor`, `network`, `seeds`.

mod directories;
mod executor;
pub mod network;
mod platform;
mod process;
mod scheduler;
mod seeds;
#[cfg(test)]
mod tests;
mod worker;

use std::ops::Range;
use std::time::Duration;

use raftsman_env::random::random_range;

pub use self::directories::temporary_directory;
pub use self::executor::{Trace, run, uptime};
pub use self::process::Process;
pub use self::seeds::{assert_replays, for_each_seed};

/// A random duration in a range of milliseconds.
pub fn millis(range: Range<u64>) -> Duration {
    Duration::from_micros(random_range(range.start * 1000..range.end * 1000))
}

/// A random element.
///
/// # Panics
/// There is none.
pub fn choose<T: Clone>(all: &[T]) -> T {
    all[random_range(..all.len())].clone()
}

pub fn one_in(chances: u32) -> bool {
    random_range(..chances) == 0
}
