use std::path::Path;
use std::sync::Arc;

use raftsman_log::LogConfig;

use super::limits::{Limits, read_through};
use super::{EPOCH, NOW, Throughput, batch, open, read};
use crate::meter::Meter;
use crate::report::Result;
use crate::scratch::forget;

/// Recovers and reads a log of several gigabytes that was never closed, both from disk.
pub fn run(directory: &Path, limits: &Limits, gigabytes: u64, reads: bool, recovers: bool) -> Result {
    let path = directory.join("large");
    let config = Arc::new(LogConfig::default());
    fill(&path, &config, gigabytes)?;
    // Files of this size need more memory than the file that the disk limit was measured with. Read
    // them twice, because memory that was unused for a while is slow on some machines and would
    // count against the first reader.
    forget_all(&path)?;
    let _warm = read_plainly(&path)?;
    forget_all(&path)?;
    let plain = read_plainly(&path)?;
    if recovers {
        println!("recovery of {gigabytes} GB, every CRC checked");
        plain.print("the same files read in blocks of 1 MiB", Some(("disk", limits.read)), "");
        forget_all(&path)?;
        let meter = Meter::of_this_process();
        let log = open(&path, &config, false)?;
        let throughput = Throughput::since(&meter, log.size_in_bytes());
        throughput.print("one log, 64 KiB batches", Some(("that", plain)), "");
    }
    if reads {
        println!("cold read, 1 MiB a fetch");
        // Open the log first: recovery must not be measured, and it leaves the cache warm.
        let log = open(&path, &config, false)?;
        forget_all(&path)?;
        let meter = Meter::of_this_process();
        let bytes = read::all(&log)?;
        let throughput = Throughput::since(&meter, bytes);
        plain.print("the same files read in blocks of 1 MiB", Some(("disk", limits.read)), "");
        throughput.print("one log, 64 KiB batches", Some(("that", plain)), "1200 MB/s");
        forget_all(&path)?;
        let meter = Meter::of_this_process();
        let (bytes, cold) = read::all_without_waiting(&log)?;
        let what = format!("as a broker: {cold} reads put off");
        Throughput::since(&meter, bytes).print(&what, Some(("that", plain)), "");
    }
    Ok(std::fs::remove_dir_all(&path)?)
}

fn fill(path: &Path, config: &Arc<LogConfig>, gigabytes: u64) -> Result {
    let mut log = open(path, config, true)?;
    let batch = batch(64 << 10);
    for _ in 0..gigabytes * 1_000_000_000 / batch.len() as u64 {
        log.append_as_leader(batch.clone(), EPOCH, NOW)?;
    }
    Ok(())
}

fn read_plainly(path: &Path) -> Result<Throughput> {
    let meter = Meter::of_this_process();
    let mut bytes = 0;
    for entry in std::fs::read_dir(path)? {
        bytes += read_through(&entry?.path())?;
    }
    Ok(Throughput::since(&meter, bytes))
}

fn forget_all(path: &Path) -> Result {
    for entry in std::fs::read_dir(path)? {
        forget(&entry?.path())?;
    }
    Ok(())
}
