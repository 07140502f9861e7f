use std::fs::{File, OpenOptions};
use std::hint::black_box;
use std::io::{Read, Write};
use std::path::Path;

use super::Throughput;
use crate::meter::Meter;
use crate::report::Result;
use crate::scratch::forget;

const FILE_BYTES: usize = 1 << 30;
const BLOCK_BYTES: usize = 1 << 20;

/// The speed of the disk without the log.
pub struct Limits {
    /// Writes one file from start to end and then syncs it.
    pub write: Throughput,
    /// Reads a file that is not cached from start to end.
    pub read: Throughput,
}

impl Limits {
    /// Measures and prints them, with the speed of copying memory for comparison.
    pub fn measure(directory: &Path) -> Result<Limits> {
        let path = directory.join("limits");
        // Twice, because the first file may meet a cold disk or page cache.
        let _warm = write(&path)?;
        let limits = Limits { write: write(&path)?, read: read(&path)? };
        println!("limits of this machine, now");
        limits.write.print("write 1 GiB in blocks of 1 MiB, then fdatasync", None, "");
        limits.read.print("read it in blocks of 1 MiB, from the disk", None, "");
        copy().print("copy 1 GiB of memory", None, "");
        std::fs::remove_file(&path)?;
        Ok(limits)
    }
}

fn write(path: &Path) -> Result<Throughput> {
    let block = block();
    let mut file = OpenOptions::new().write(true).create(true).truncate(true).open(path)?;
    let meter = Meter::of_this_process();
    for _ in 0..FILE_BYTES / BLOCK_BYTES {
        file.write_all(&block)?;
    }
    file.sync_data()?;
    Ok(Throughput::since(&meter, FILE_BYTES as u64))
}

fn read(path: &Path) -> Result<Throughput> {
    forget(path)?;
    let meter = Meter::of_this_process();
    let bytes = read_through(path)?;
    Ok(Throughput::since(&meter, bytes))
}

/// Reads a file from start to end and discards the content. Returns the number of bytes.
pub fn read_through(path: &Path) -> Result<u64> {
    let mut block = block();
    let mut file = File::open(path)?;
    let mut bytes = 0;
    loop {
        match file.read(&mut block)? {
            0 => return Ok(bytes),
            more => bytes += more as u64,
        }
    }
}

fn copy() -> Throughput {
    // Larger than the CPU caches, whose speed would be measured otherwise.
    let from = vec![7_u8; FILE_BYTES / 4];
    let mut to = vec![1_u8; FILE_BYTES / 4];
    let meter = Meter::of_this_process();
    for _ in 0..4 {
        to.copy_from_slice(black_box(&from));
        black_box(&to);
    }
    Throughput::since(&meter, FILE_BYTES as u64)
}

fn block() -> Vec<u8> {
    (0..BLOCK_BYTES).map(|i| ((i * 31) >> 3) as u8).collect()
}
