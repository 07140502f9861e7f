//! Time, CPU, memory and disk writes, of this process or of a cluster's nodes.

use std::collections::HashMap;
use std::ffi::OsString;
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use raftsman_testkit::{ProcessCluster, ProcessNode};
use rustix::fs::{major, minor, syncfs};
use rustix::time::{ClockId, clock_gettime};

use crate::report::Result;

/// Measures elapsed time and CPU time from its start.
pub struct Meter {
    /// The process ids of the measured nodes, or `None` for this process.
    nodes: Option<Vec<u32>>,
    began: Instant,
    cpu_before: f64,
}

#[derive(Clone, Copy)]
pub struct Cost {
    pub seconds: f64,
    /// User and system time of all threads, without the kernel's own threads.
    pub cpu_seconds: f64,
}

impl Meter {
    pub fn of_this_process() -> Meter {
        Meter::start(None)
    }

    /// Measures all nodes together, in steps of 10 ms of CPU. They must run until it is read.
    pub fn of_nodes(cluster: &ProcessCluster) -> Meter {
        Meter::start(Some(cluster.nodes.iter().filter_map(ProcessNode::process_id).collect()))
    }

    pub fn of_processes(process_ids: &[u32]) -> Meter {
        Meter::start(Some(process_ids.to_vec()))
    }

    fn start(nodes: Option<Vec<u32>>) -> Meter {
        Meter { cpu_before: cpu_seconds(nodes.as_deref()), began: Instant::now(), nodes }
    }

    pub fn read(&self) -> Cost {
        let seconds = self.began.elapsed().as_secs_f64();
        Cost { seconds, cpu_seconds: cpu_seconds(self.nodes.as_deref()) - self.cpu_before }
    }
}

impl Cost {
    pub fn percent_of_a_core(self) -> f64 {
        self.cpu_seconds / self.seconds * 100.0
    }
}

/// Measures the time in which a virtual machine had work, but its host ran something else. Latencies
/// from such a time say little about the broker.
pub struct StolenTime {
    all_ticks: u64,
    stolen_ticks: u64,
}

impl StolenTime {
    pub fn begin() -> Result<StolenTime> {
        let stat = fs::read_to_string("/proc/stat")?;
        // The eighth time of all processors is the stolen one. Later ones repeat parts of others.
        let ticks = stat.split_whitespace().skip(1).take(8).map(str::parse).collect::<Result<Vec<u64>, _>>()?;
        Ok(StolenTime { all_ticks: ticks.iter().sum(), stolen_ticks: *ticks.get(7).ok_or("/proc/stat is too short")? })
    }

    /// Its share of all processors' time since the beginning.
    pub fn percent(&self) -> Result<f64> {
        let now = StolenTime::begin()?;
        let all = now.all_ticks.saturating_sub(self.all_ticks).max(1);
        Ok(now.stolen_ticks.saturating_sub(self.stolen_ticks) as f64 / all as f64 * 100.0)
    }
}

/// The CPU time of each thread of a cluster's nodes, in nanoseconds. It is for short measurements:
/// finer than a [`Meter`], but it misses threads that end meanwhile.
pub struct ThreadTimes(HashMap<OsString, u64>);

impl ThreadTimes {
    pub fn of_nodes(cluster: &ProcessCluster) -> Result<ThreadTimes> {
        let mut times = HashMap::new();
        for process_id in cluster.nodes.iter().filter_map(ProcessNode::process_id) {
            for thread in fs::read_dir(format!("/proc/{process_id}/task"))? {
                let thread = thread?;
                // The thread may have ended since it was listed.
                let Ok(stat) = fs::read_to_string(thread.path().join("schedstat")) else { continue };
                times.insert(thread.file_name(), stat.split(' ').next().unwrap_or_default().parse()?);
            }
        }
        if times.is_empty() { Err("this kernel has no /proc/PID/schedstat".into()) } else { Ok(ThreadTimes(times)) }
    }

    /// The name and CPU time of the thread that has worked most. The thread must still run.
    pub fn busiest_since(&self, before: &ThreadTimes) -> Result<(String, Duration)> {
        let each = self.0.iter().map(|(id, time)| (time.saturating_sub(*before.0.get(id).unwrap_or(&0)), id));
        let (time, id) = each.max().ok_or("no thread is running")?;
        let name = fs::read_to_string(Path::new("/proc").join(id).join("comm"))?;
        Ok((name.trim().to_owned(), Duration::from_nanos(time)))
    }

    /// The CPU time of the running threads with this name.
    pub fn named_since(&self, name: &str, before: &ThreadTimes) -> Duration {
        let comm = |id: &OsString| fs::read_to_string(Path::new("/proc").join(id).join("comm")).unwrap_or_default();
        let named = self.0.iter().filter(|(id, _)| comm(id).trim() == name);
        ThreadTimes(named.map(|(id, time)| (id.clone(), *time)).collect()).since(before)
    }

    pub fn since(&self, before: &ThreadTimes) -> Duration {
        let each = self.0.iter().map(|(thread, time)| time.saturating_sub(before.0.get(thread).copied().unwrap_or(0)));
        Duration::from_nanos(each.sum())
    }
}

fn cpu_seconds(nodes: Option<&[u32]>) -> f64 {
    const TICKS_PER_SECOND: f64 = 100.0;
    match nodes {
        Some(nodes) => nodes.iter().copied().filter_map(cpu_ticks).sum::<u64>() as f64 / TICKS_PER_SECOND,
        None => seconds_of(ClockId::ProcessCPUTime),
    }
}

fn cpu_ticks(process_id: u32) -> Option<u64> {
    let stat = fs::read_to_string(format!("/proc/{process_id}/stat")).ok()?;
    // User and system time are fields 14 and 15. Field 2, the name in parentheses, may contain
    // spaces, so the count starts after it.
    stat.rsplit(')').next()?.split_whitespace().skip(11).take(2).map(|field| field.parse::<u64>().ok()).sum()
}

/// The machine's monotonic clock, which is the same in all processes.
pub fn monotonic_ms() -> f64 {
    seconds_of(ClockId::Monotonic) * 1e3
}

pub fn seconds_of(clock: ClockId) -> f64 {
    let now = clock_gettime(clock);
    now.tv_sec as f64 + now.tv_nsec as f64 / 1e9
}

/// How often the running threads of all nodes have gone to sleep.
pub fn thread_sleeps(cluster: &ProcessCluster) -> Result<u64> {
    let mut sleeps = 0;
    for process_id in cluster.nodes.iter().filter_map(ProcessNode::process_id) {
        for thread in fs::read_dir(format!("/proc/{process_id}/task"))? {
            // The thread may have ended since it was listed.
            let status = fs::read_to_string(thread?.path().join("status")).unwrap_or_default();
            let count = status.lines().find_map(|line| line.strip_prefix("voluntary_ctxt_switches:"));
            sleeps += count.unwrap_or("0").trim().parse::<u64>()?;
        }
    }
    Ok(sleeps)
}

/// Resident memory of each running node.
pub fn memory_mib(cluster: &ProcessCluster) -> Vec<f64> {
    cluster.nodes.iter().filter_map(|node| Some(resident_kib(node.process_id()?)? / 1024.0)).collect()
}

pub fn resident_kib(process_id: u32) -> Option<f64> {
    let status = fs::read_to_string(format!("/proc/{process_id}/status")).ok()?;
    status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?.split_whitespace().next()?.parse().ok()
}

const SECTOR_BYTES: u64 = 512;

/// Syncs a directory's file system, and returns the bytes that all processes and the kernel have ever
/// written to its block device. `None` if it has no such device, as tmpfs.
pub fn sync_and_count_disk_bytes(directory: &Path) -> Result<Option<u64>> {
    syncfs(File::open(directory)?)?;
    Ok(device_counters(directory)?.map(|counters| counters[6] * SECTOR_BYTES))
}

/// What all processes and the kernel have ever read from a block device.
pub struct DiskReads {
    pub requests: u64,
    pub bytes: u64,
}

pub fn disk_reads(directory: &Path) -> Result<DiskReads> {
    let counters = device_counters(directory)?.ok_or("the temporary directory must be on a disk")?;
    Ok(DiskReads { requests: counters[0], bytes: counters[2] * SECTOR_BYTES })
}

/// The fields of the `stat` file of a directory's block device.
fn device_counters(directory: &Path) -> Result<Option<Vec<u64>>> {
    let device = fs::metadata(directory)?.dev();
    let stat = PathBuf::from(format!("/sys/dev/block/{}:{}/stat", major(device), minor(device)));
    if !stat.exists() {
        return Ok(None);
    }
    Ok(Some(fs::read_to_string(stat)?.split_whitespace().map(str::parse).collect::<Result<_, _>>()?))
}
