//! Appends like a broker: one thread appends while another one flushes everything that is dirty.

use std::path::Path;
use std::sync::{Arc, Condvar, Mutex, PoisonError};

use bytes::Bytes;
use raftsman_log::dir::LogDirectory;
use raftsman_log::fs::{FileSystem, OpenMode, RealFs};
use raftsman_log::{CacheBudget, FlushTicket, Log, LogConfig};

use super::{EPOCH, Limits, NOW, Throughput, batch, open};
use crate::meter::Meter;
use crate::report::Result;

/// The most unflushed data: requests of a few clients.
const UNFLUSHED_BYTES: u64 = 4 << 20;
/// Memory of all logs for the tail caches, and for deferred appends.
const MEMORY_BYTES: usize = 64 << 20;
/// Like a log directory, syncs up to this many files one by one.
const MAX_SINGLE_SYNCS: usize = 8;

pub fn run(directory: &Path, limits: &Limits) -> Result {
    println!("append, up to {} MiB not flushed yet", UNFLUSHED_BYTES >> 20);
    for (name, batch_bytes, total) in [("1 KiB", 1 << 10, 128 << 20), ("64 KiB", 64 << 10, 1 << 30)] {
        for flushed in [false, true] {
            for partitions in [1, 8, 100, 1000] {
                let throughput = append(&directory.join("append"), batch_bytes, total, partitions, flushed)?;
                if flushed && batch_bytes > 1024 {
                    let throughput = bare(&directory.join("bare"), batch_bytes, total / 2, partitions)?;
                    let what = format!("bare writes and syncs, {partitions} files");
                    throughput.print(&what, Some(("disk", limits.write)), "");
                }
                let how = if flushed { "flushed" } else { "not flushed" };
                let aim = if flushed && batch_bytes > 1024 { "0.70, 0.35 CPU-s/GB" } else { "" };
                let what = format!("{name} batches, {partitions} partitions, {how}");
                throughput.print(&what, Some(("disk", limits.write)), aim);
            }
        }
    }
    Ok(())
}

/// The same I/O without a log or threads: writes up to the limit of unflushed data to one file
/// after the other, then syncs.
fn bare(path: &Path, batch_bytes: usize, total: u64, partitions: usize) -> Result<Throughput> {
    let fs = RealFs::new();
    let batch = batch(batch_bytes);
    let mut files = Vec::with_capacity(partitions);
    for i in 0..partitions {
        let directory = path.join(format!("bench-{i}"));
        fs.create_directories(&directory)?;
        files.push((fs.open(&directory.join("00000000000000000000.log"), OpenMode::Create)?, 0));
    }
    let volume = fs.open_volume(path)?;
    for (file, end) in &mut files {
        file.write_all_at(&batch, 0)?;
        *end += batch.len() as u64;
    }
    volume.sync()?;
    let together = (UNFLUSHED_BYTES / batch.len() as u64) as usize;
    let (meter, mut written, mut at) = (Meter::of_this_process(), 0, 0);
    while written < total {
        let dirty = partitions.min(together);
        // Like the flusher, one write for everything that a file gets.
        let pieces = vec![batch.clone(); together / dirty];
        for _ in 0..dirty {
            let (file, end) = &mut files[at % partitions];
            file.write_pieces_at(&pieces, *end)?;
            *end += (pieces.len() * batch.len()) as u64;
            written += (pieces.len() * batch.len()) as u64;
            at += 1;
        }
        if dirty > MAX_SINGLE_SYNCS {
            volume.sync()?;
        } else {
            files.iter().try_for_each(|(file, _)| file.sync_data())?;
        }
    }
    let throughput = Throughput::since(&meter, written);
    std::fs::remove_dir_all(path)?;
    Ok(throughput)
}

/// Logs with a thread that flushes them.
struct FlushedLogs {
    directory: LogDirectory,
    logs: Vec<Mutex<Log>>,
    queue: Mutex<FlushQueue>,
    has_work: Condvar,
    has_space: Condvar,
}

#[derive(Default)]
struct FlushQueue {
    dirty: Vec<usize>,
    is_dirty: Vec<bool>,
    unflushed_bytes: u64,
    stop: bool,
    failure: Option<String>,
}

fn append(path: &Path, batch_bytes: usize, total: u64, partitions: usize, flushed: bool) -> Result<Throughput> {
    let logs = FlushedLogs::new(path, partitions)?;
    let batch = batch(batch_bytes);
    let count = (total / batch.len() as u64) as usize;
    // The first batch of each log is not measured, because the file names have to be synced with
    // it.
    for at in 0..partitions {
        logs.append(at, &batch, false)?;
    }
    logs.flush((0..partitions).collect())?;
    let throughput = std::thread::scope(|scope| {
        let flusher = scope.spawn(|| logs.run_flusher());
        let meter = Meter::of_this_process();
        let appended = (0..count).try_for_each(|i| logs.append(i % partitions, &batch, flushed));
        logs.stop();
        let flushed = flusher.join().map_err(|_| "the flusher panicked")?;
        let throughput = Throughput::since(&meter, count as u64 * batch.len() as u64);
        appended?;
        flushed?;
        Result::<_>::Ok(throughput)
    })?;
    drop(logs);
    std::fs::remove_dir_all(path)?;
    Ok(throughput)
}

impl FlushedLogs {
    fn new(path: &Path, partitions: usize) -> Result<FlushedLogs> {
        let directory = LogDirectory::open(Arc::new(RealFs::new()), path)?;
        let config = Arc::new(LogConfig::default());
        let (cached, deferred) = (CacheBudget::new(MEMORY_BYTES), CacheBudget::new(MEMORY_BYTES));
        let (cached, deferred) = (Arc::new(cached), Arc::new(deferred));
        let log = |i: usize| {
            let mut log = open(&path.join(format!("bench-{i}")), &config, true)?;
            log.set_cache_budget(Arc::clone(&cached));
            log.set_deferral_budget(Arc::clone(&deferred));
            Ok(Mutex::new(log))
        };
        let logs: Result<Vec<Mutex<Log>>> = (0..partitions).map(log).collect();
        let queue = FlushQueue { is_dirty: vec![false; partitions], ..FlushQueue::default() };
        Ok(FlushedLogs {
            directory,
            logs: logs?,
            queue: Mutex::new(queue),
            has_work: Condvar::new(),
            has_space: Condvar::new(),
        })
    }

    fn append(&self, at: usize, batch: &Bytes, flushed: bool) -> Result {
        let mut log = lock(&self.logs[at]);
        // A broker allows this where acknowledgements wait for the flush.
        log.defer_writes(flushed);
        log.append_as_leader(batch.clone(), EPOCH, NOW)?;
        drop(log);
        if !flushed {
            return Ok(());
        }
        let mut queue = lock(&self.queue);
        if !std::mem::replace(&mut queue.is_dirty[at], true) {
            queue.dirty.push(at);
        }
        queue.unflushed_bytes += batch.len() as u64;
        self.has_work.notify_one();
        let full = |queue: &mut FlushQueue| queue.unflushed_bytes > UNFLUSHED_BYTES && queue.failure.is_none();
        let queue = self.has_space.wait_while(queue, full).unwrap_or_else(PoisonError::into_inner);
        queue.failure.as_deref().map_or(Ok(()), |failure| Err(failure.to_owned().into()))
    }

    fn stop(&self) {
        lock(&self.queue).stop = true;
        self.has_work.notify_one();
    }

    /// Flushes until it is stopped and nothing is left to flush.
    fn run_flusher(&self) -> Result<(), String> {
        loop {
            let idle = |queue: &mut FlushQueue| queue.dirty.is_empty() && !queue.stop;
            let mut queue = self.has_work.wait_while(lock(&self.queue), idle).unwrap_or_else(PoisonError::into_inner);
            if queue.dirty.is_empty() {
                return Ok(());
            }
            let dirty = std::mem::take(&mut queue.dirty);
            let unflushed_bytes = queue.unflushed_bytes;
            dirty.iter().for_each(|at| queue.is_dirty[*at] = false);
            drop(queue);
            let outcome = self.flush(dirty).map_err(|error| error.to_string());
            let mut queue = lock(&self.queue);
            queue.unflushed_bytes -= unflushed_bytes;
            queue.failure = outcome.clone().err();
            self.has_space.notify_one();
            drop(queue);
            outcome?;
        }
    }

    fn flush(&self, dirty: Vec<usize>) -> Result {
        let ticket = |at: usize| lock(&self.logs[at]).begin_flush().map(|ticket| (at, ticket));
        let tickets: Vec<(usize, FlushTicket)> = dirty.into_iter().filter_map(ticket).collect();
        self.directory.begin_syncs(&tickets.iter().map(|(_, ticket)| ticket).collect::<Vec<_>>(), &|| ());
        tickets.iter().try_for_each(|(_, ticket)| ticket.sync())?;
        for (at, ticket) in tickets {
            lock(&self.logs[at]).complete_flush(ticket)?;
        }
        Ok(())
    }
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
