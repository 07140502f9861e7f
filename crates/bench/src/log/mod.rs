//! The cost of the log, next to what the same disk and memory achieve alone in the same run.
//! Absolute speeds vary between machines and over time, the ratios hardly.
//!
//! The files are written to `bench-log` below `--directory`, which should be on a real disk.
//! `--gigabytes` is the size of the log that is recovered and read from disk.

mod append;
mod compaction;
mod limits;
mod read;
mod recovery;

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use raftsman_log::fs::RealFs;
use raftsman_log::{Log, LogConfig};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::{LeaderEpoch, TopicId, Uuid, WallTime};

use crate::meter::{Cost, Meter};
use crate::report::{Result, figure};
use crate::scratch::in_scratch_directory;
use limits::Limits;

const NOW: WallTime = WallTime(1_700_000_000_000);
const EPOCH: LeaderEpoch = LeaderEpoch(1);
const TOPIC_ID: TopicId = TopicId(Uuid([5; 16]));
pub const PARTS: [&str; 4] = ["append", "read", "recovery", "compaction"];

pub fn run(gigabytes: u64, parent: &Path, parts: &[String]) -> Result {
    let [appends, reads, recovers, compacts] = PARTS.map(|part| parts.iter().any(|named| named == part));
    in_scratch_directory(parent, "bench-log", |directory| {
        let limits = Limits::measure(directory)?;
        if appends {
            append::run(directory, &limits)?;
        }
        if reads {
            read::tail(directory)?;
        }
        if reads || recovers {
            recovery::run(directory, &limits, gigabytes, reads, recovers)?;
        }
        if compacts {
            compaction::run(directory, &limits)?;
        }
        Ok(())
    })
}

/// The cost of processing a number of bytes.
#[derive(Clone, Copy)]
struct Throughput {
    bytes: u64,
    cost: Cost,
}

impl Throughput {
    fn since(meter: &Meter, bytes: u64) -> Throughput {
        Throughput { bytes, cost: meter.read() }
    }

    fn bytes_per_second(self) -> f64 {
        self.bytes as f64 / self.cost.seconds
    }

    /// Prints the speed, its ratio to a named limit, and the CPU time per gigabyte.
    fn print(self, what: &str, limit: Option<(&str, Throughput)>, aim: &str) {
        let speed = self.bytes_per_second();
        let ratio = limit.map(|(name, limit)| format!("{:.2} of {name}", speed / limit.bytes_per_second()));
        let (ratio, cpu) = (ratio.unwrap_or_default(), self.cost.cpu_seconds / self.bytes as f64 * 1e9);
        figure(what, format!("{:>7.0} MB/s  {ratio:<12} {cpu:>6.2} CPU-s/GB", speed / 1e6), aim);
    }
}

/// Opens or creates a log. `clean` tells whether it was closed properly.
fn open(directory: &Path, config: &Arc<LogConfig>, clean: bool) -> Result<Log> {
    let (log, _) =
        Log::open(Arc::new(RealFs::new()), directory.to_owned(), TOPIC_ID, Arc::clone(config), clean, 0, NOW)?;
    Ok(log)
}

/// A batch of about `bytes` bytes, with records of up to 1 KiB.
fn batch(bytes: usize) -> Bytes {
    let record_bytes = bytes.min(1024);
    let mut builder = BatchBuilder::new(Compression::None);
    let value: Vec<u8> = (0..record_bytes - 80).map(|i| ((i * 37) >> 2) as u8).collect();
    for i in 0..bytes / record_bytes {
        builder.append(NOW.0 + i as i64, None, Some(&value), &[]);
    }
    builder.build(0, LeaderEpoch(-1))
}
