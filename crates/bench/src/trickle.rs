//! The disk writes and latency of 1,000 keyed records of 200 bytes a second over many partitions, next to another
//! binary. librdkafka sends a request for each partition, and the Java producer one for all of them.

use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

use raftsman_testkit::{ClusterOptions, Need, ProcessCluster, java, python, raftsman_binary};

use crate::meter::sync_and_count_disk_bytes;
use crate::processes::{Dialogue, java_properties, start_cluster};
use crate::report::{Result, figure};
use crate::setup::create_topic;

const TOPIC: &str = "trickle";
const PARTITIONS: usize = 500;
/// Creates the segments and grows the journal.
const WARM_UP: Duration = Duration::from_secs(25);
/// At least two rotations of the journal.
const PERIOD: Duration = Duration::from_secs(50);

pub fn run(other: &Path, durability: &str) -> Result {
    Need::Python.provide()?;
    let other = other.canonicalize().map_err(|error| format!("{}: {error}", other.display()))?;
    println!("  disk bytes for each record; median and p99 of the time until its acknowledgement");
    for (name, program) in [("this build", raftsman_binary()), ("other", other)] {
        figure(&format!("librdkafka: {name}"), measure::<4>(&program, durability, start_librdkafka)?, "");
        figure(&format!("Java: {name}"), measure::<5>(&program, durability, start_java)?, "");
    }
    Ok(())
}

fn start_librdkafka(cluster: &ProcessCluster) -> Result<Dialogue> {
    let mut command = python("bench/trickle.py");
    command.args([&cluster.bootstrap_servers(), TOPIC]);
    Dialogue::start(command)
}

fn start_java(cluster: &ProcessCluster) -> Result<Dialogue> {
    let mut command = java("bench", "FixedRate", "-Xmx256m")?;
    command.args([TOPIC, "1000", "200", &java_properties(&cluster.access(), "")]);
    Dialogue::start(command)
}

/// The client reports `N` numbers, which begin with its records, their median latency and their p99.
fn measure<const N: usize>(
    program: &Path,
    durability: &str,
    start: fn(&ProcessCluster) -> Result<Dialogue>,
) -> Result<String> {
    let options = ClusterOptions::new(1, &[("log.durability", durability)]);
    let cluster = start_cluster(ClusterOptions { program: Some(program.into()), ..options });
    create_topic(&cluster, TOPIC, PARTITIONS, 1)?;
    let mut producer = start(&cluster)?;
    let mut write = |duration| -> Result<([f64; N], u64)> {
        producer.ask::<0>()?;
        sleep(duration);
        let report = producer.ask()?;
        // An idle journal is rotated within this time.
        sleep(Duration::from_secs(2));
        Ok((report, sync_and_count_disk_bytes(&cluster.nodes[0].data())?.ok_or("TMPDIR is not on a block device")?))
    };
    let (_, before) = write(WARM_UP)?;
    let (report, after) = write(PERIOD)?;
    let [records, p50, p99] = [0, 1, 2].map(|index| report[index]);
    Ok(format!("{:.0} bytes; {p50:.1} ms, {p99:.1} ms", (after - before) as f64 / records))
}
