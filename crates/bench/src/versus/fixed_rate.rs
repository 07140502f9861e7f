//! The parts in which Kafka's Java client writes at a fixed rate to three replicas, and reads at the
//! tail.

use std::thread::sleep;
use std::time::Duration;

use raftsman_testkit::{Access, ProcessCluster, java};

use super::figures::{ACK_P50, ACK_P99, ARRIVAL_P99, CPU_PER_GB, DISK, MEMORY, RATE, STOLEN};
use super::turn::Turn;
use super::{counted, given_or};
use crate::meter::{Meter, StolenTime, memory_mib, sync_and_count_disk_bytes};
use crate::processes::{Dialogue, java_properties};
use crate::report::{Result, median};
use crate::setup::{add_tls_listeners, create_topic, grow_topic, wait_until_in_sync};

pub const TOPIC: &str = "fixed-rate";
pub const NODES: usize = 3;
const EVERYDAY_PARTITIONS: usize = 100;
const EVERYDAY_RATE: usize = 5_000;
const EVERYDAY_BYTES: usize = 1024;
/// A system is saturated if it takes less than this share of the offered records.
const SATURATED_BELOW: f64 = 0.95;

/// The metric of each variant of [`records`], whether it has TLS, and its compression. The first
/// one warms up the code of all.
pub const VARIANTS: [(&str, bool, &str); 4] = [
    ("CPU with TLS and lz4 (s per GB)", true, "lz4"),
    ("CPU with TLS (s per GB)", true, "none"),
    ("CPU with lz4 (s per GB)", false, "lz4"),
    ("CPU, no TLS or lz4 (s per GB)", false, "none"),
];

pub fn everyday(turn: &mut Turn) -> Result {
    let rate = given_or(&turn.options.rates, &[EVERYDAY_RATE])[0];
    grow(turn, &[EVERYDAY_PARTITIONS, 1_000], &format!("{rate} a second, "))
}

pub fn partitions(turn: &mut Turn) -> Result {
    grow(turn, &[1, 10, 100, 1_000, 10_000], "")
}

/// Measures the everyday load on a topic that grows. Deleting topics instead would leave the
/// brokers with work during the next measurement.
fn grow(turn: &mut Turn, own_counts: &[usize], case_prefix: &str) -> Result {
    let counts = given_or(&turn.options.partitions, own_counts);
    let cluster = turn.start(NODES);
    create_topic(&cluster, TOPIC, counts[0], NODES)?;
    for (index, &count) in counts.iter().enumerate() {
        if index > 0 {
            grow_topic(&cluster, TOPIC, counts[index - 1], count)?;
        }
        let measured = Load::everyday(turn, &cluster).measure(turn, &cluster, index == 0)?;
        turn.record(&format!("{case_prefix}{}", counted(count, "partition")), &measured.all());
    }
    Ok(())
}

/// Without lingering the client adds almost nothing, so the latency is that of replication.
pub fn quiet(turn: &mut Turn) -> Result {
    let partitions = given_or(&turn.options.partitions, &[1])[0];
    let rate = given_or(&turn.options.rates, &[1_000])[0];
    let cluster = turn.start(NODES);
    create_topic(&cluster, TOPIC, partitions, NODES)?;
    let load = Load { rate, settings: "linger.ms=0".to_owned(), ..Load::everyday(turn, &cluster) };
    let measured = load.measure(turn, &cluster, true)?;
    turn.record(&format!("{rate} a second, {}", counted(partitions, "partition")), &measured.all());
    Ok(())
}

pub fn load(turn: &mut Turn) -> Result {
    let rates = given_or(&turn.options.rates, &[1_000, 2_000, 5_000, 10_000, 20_000, 50_000, 100_000, 200_000]);
    let cluster = turn.start(NODES);
    create_everyday_topic(turn, &cluster)?;
    // The first rate can be too low for a JVM to compile its code.
    Load { rate: EVERYDAY_RATE, ..Load::everyday(turn, &cluster) }.start()?.write_for(turn.warm_up(true))?;
    let mut highest_rate = 0;
    for rate in rates {
        let measured = Load { rate, ..Load::everyday(turn, &cluster) }.measure(turn, &cluster, false)?;
        turn.record(&format!("{rate} a second"), &measured.all());
        if measured.rate < rate as f64 * SATURATED_BELOW {
            break;
        }
        if measured.period.ack_p99_ms < 100.0 {
            highest_rate = rate;
        }
    }
    turn.record("highest with ack p99 under 100 ms", &[("offered records a second", highest_rate as f64)]);
    Ok(())
}

/// Every size has the everyday load's bytes a second, counted before compression.
pub fn records(turn: &mut Turn) -> Result {
    let sizes = given_or(&turn.options.record_bytes, &[100, 1 << 10, 10 << 10, 100 << 10]);
    let mut cluster = turn.prepare(NODES);
    let encrypted = add_tls_listeners(&mut cluster);
    cluster.start_nodes();
    create_everyday_topic(turn, &cluster)?;
    let mut is_first = true;
    for record_bytes in sizes {
        for (metric, has_tls, compression) in VARIANTS {
            let load = Load {
                access: if has_tls { encrypted.clone() } else { cluster.access() },
                rate: (Load::everyday(turn, &cluster).rate * EVERYDAY_BYTES).div_ceil(record_bytes),
                record_bytes,
                settings: format!("compression.type={compression}"),
            };
            let measured = load.measure(turn, &cluster, std::mem::take(&mut is_first))?;
            turn.record(&format!("{record_bytes} bytes"), &[(metric, measured.cpu_per_gigabyte)]);
        }
    }
    Ok(())
}

pub fn create_everyday_topic(turn: &Turn, cluster: &ProcessCluster) -> Result {
    create_topic(cluster, TOPIC, given_or(&turn.options.partitions, &[EVERYDAY_PARTITIONS])[0], NODES)
}

/// What `FixedRate.java` writes to [`TOPIC`].
pub struct Load {
    access: Access,
    rate: usize,
    record_bytes: usize,
    /// Lines of the clients' properties that differ from the defaults.
    settings: String,
}

impl Load {
    pub fn everyday(turn: &Turn, cluster: &ProcessCluster) -> Load {
        let rate = given_or(&turn.options.rates, &[EVERYDAY_RATE])[0];
        Load { access: cluster.access(), rate, record_bytes: EVERYDAY_BYTES, settings: String::new() }
    }

    pub fn start(&self) -> Result<Clients> {
        let Load { access, rate, record_bytes, settings } = self;
        let properties = java_properties(access, settings);
        let mut command = java("bench", "FixedRate", "-Xmx512m")?;
        command.args([TOPIC, &rate.to_string(), &record_bytes.to_string(), &properties]);
        Ok(Clients(Dialogue::start(command)?))
    }

    fn measure(&self, turn: &Turn, cluster: &ProcessCluster, is_first: bool) -> Result<Measured> {
        let mut clients = self.start()?;
        clients.write_for(turn.warm_up(is_first))?;
        wait_until_in_sync(cluster, TOPIC)?;
        let directory = cluster.nodes[0].directory();
        let disk_before = sync_and_count_disk_bytes(directory)?;
        let meter = Meter::of_nodes(cluster);
        let period = clients.write_for(turn.window())?;
        let cost = meter.read();
        let disk_bytes = sync_and_count_disk_bytes(directory)?.zip(disk_before).map(|(after, before)| after - before);
        let bytes = period.records * self.record_bytes as f64;
        Ok(Measured {
            rate: period.records / cost.seconds,
            cpu_per_gigabyte: cost.cpu_seconds / bytes * 1e9,
            disk_per_byte: disk_bytes.map(|written| written as f64 / bytes / NODES as f64),
            memory_mib: median(memory_mib(cluster)),
            period,
        })
    }
}

/// A producer and a consumer, which rest between periods of writing.
pub struct Clients(Dialogue);

/// What the clients saw in a period. All its records were acknowledged and read.
pub struct Period {
    records: f64,
    pub ack_p50_ms: f64,
    pub ack_p99_ms: f64,
    pub ack_max_ms: f64,
    arrival_p99_ms: f64,
    pub stolen_percent: f64,
}

impl Clients {
    pub fn write_for(&mut self, time: Duration) -> Result<Period> {
        self.write_during(|| {
            sleep(time);
            Ok(())
        })
    }

    pub fn write_during(&mut self, work: impl FnOnce() -> Result) -> Result<Period> {
        let [] = self.0.ask()?;
        let stolen = StolenTime::begin()?;
        work()?;
        let stolen_percent = stolen.percent()?;
        let [records, ack_p50_ms, ack_p99_ms, ack_max_ms, arrival_p99_ms] = self.0.ask()?;
        Ok(Period { records, ack_p50_ms, ack_p99_ms, ack_max_ms, arrival_p99_ms, stolen_percent })
    }
}

struct Measured {
    period: Period,
    rate: f64,
    cpu_per_gigabyte: f64,
    /// `None` if the logs are not on a block device.
    disk_per_byte: Option<f64>,
    memory_mib: f64,
}

impl Measured {
    fn all(&self) -> Vec<(&'static str, f64)> {
        let Period { ack_p50_ms, ack_p99_ms, arrival_p99_ms, .. } = self.period;
        let mut all = vec![(ACK_P50, ack_p50_ms), (ACK_P99, ack_p99_ms), (ARRIVAL_P99, arrival_p99_ms)];
        all.push((CPU_PER_GB, self.cpu_per_gigabyte));
        all.extend(self.disk_per_byte.map(|ratio| (DISK, ratio)));
        all.extend([(MEMORY, self.memory_mib), (RATE, self.rate), (STOLEN, self.period.stolen_percent)]);
        all
    }
}
