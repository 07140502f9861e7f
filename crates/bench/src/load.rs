//! The brokers' CPU time under load from librdkafka.

use raftsman_testkit::{Access, ClusterOptions, Need, ProcessCluster, python};

use crate::meter::{Cost, Meter, memory_mib};
use crate::processes::{numbers, output, start_cluster};
use crate::report::{Result, figure, spread};

const TOPIC: &str = "load";
pub const RECORD_BYTES: u64 = 1024;
const LARGE_BATCHES: [&str; 5] =
    ["acks=all", "linger.ms=5", "batch.size=131072", "enable.idempotence=true", "compression.type=none"];
const SINGLE_RECORDS: [&str; 4] =
    ["acks=1", "linger.ms=0", "batch.num.messages=1", "max.in.flight.requests.per.connection=5"];

pub fn run() -> Result {
    Need::Python.provide()?;
    gigabytes(1, 2_000_000, "0.8")?;
    gigabytes(3, 1_000_000, "2.5")?;
    single_records(300_000)
}

fn gigabytes(nodes: usize, records: u64, aim: &str) -> Result {
    let cluster = start_cluster(ClusterOptions::new(nodes, &[]));
    cluster.tools().create_topic(TOPIC, 1, nodes);
    let [produced, consumed] = write_and_read(&cluster, &cluster.access(), TOPIC, records)?;

    let gigabytes = (records * RECORD_BYTES) as f64 / 1e9;
    let what = format!("RF {nodes}, {RECORD_BYTES} B records in large batches, acks=all, flushed: produce + read back");
    let [produce, consume] = [produced, consumed].map(|cost| cost.cpu_seconds / gigabytes);
    figure(&what, format!("{produce:.2} + {consume:.2} CPU-s/GB"), aim);
    let [produce, consume] = [produced, consumed].map(|cost| gigabytes * 1e3 / cost.seconds);
    figure("  at (the client takes part of the same cores)", format!("{produce:.0} and {consume:.0} MB/s"), "");
    figure("  resident memory afterwards", spread(memory_mib(&cluster), "MiB"), "");
    Ok(())
}

fn single_records(records: u64) -> Result {
    let cluster = start_cluster(ClusterOptions::new(1, &[]));
    cluster.tools().create_topic(TOPIC, 1, 1);
    let cost =
        Client { cluster: &cluster, access: &cluster.access(), topic: TOPIC, records }.produce(100, &SINGLE_RECORDS)?;
    let cpu = format!("{:.1} CPU-s per 10⁶", cost.cpu_seconds * 1e6 / records as f64);
    figure("one 100-byte record per request, acks=1, five in flight", cpu, "15");
    figure("  at", format!("{:.0} requests/s", records as f64 / cost.seconds), "");
    Ok(())
}

/// Writes records of [`RECORD_BYTES`] in large batches, and reads them back.
pub fn write_and_read(cluster: &ProcessCluster, access: &Access, topic: &str, records: u64) -> Result<[Cost; 2]> {
    let client = Client { cluster, access, topic, records };
    Ok([client.produce(RECORD_BYTES, &LARGE_BATCHES)?, client.run("bench/consume.py", &[])?.0])
}

struct Client<'a> {
    cluster: &'a ProcessCluster,
    access: &'a Access,
    topic: &'a str,
    records: u64,
}

impl Client<'_> {
    fn produce(&self, record_bytes: u64, settings: &[&str]) -> Result<Cost> {
        let size = record_bytes.to_string();
        let (cost, failed) = self.run("bench/produce.py", &[&[size.as_str()], settings].concat())?;
        if failed == 0.0 { Ok(cost) } else { Err(format!("{failed} records were not acknowledged").into()) }
    }

    /// Runs a script that prints its seconds and another number. Returns these seconds with the
    /// nodes' CPU time, and that number.
    fn run(&self, script: &str, arguments: &[&str]) -> Result<(Cost, f64)> {
        let mut client = python(script);
        client.args([&self.access.servers, self.topic, &self.records.to_string()]).args(arguments);
        client.args(self.access.identity.librdkafka_settings());
        let meter = Meter::of_nodes(self.cluster);
        let [seconds, other] = numbers(&output(&mut client)?)?;
        Ok((Cost { seconds, ..meter.read() }, other))
    }
}
