//! Loads that write or read a number of records as fast as they can. The client is librdkafka,
//! unless a method names Java.

use std::process::Command;

use raftsman_testkit::{Access, ProcessCluster, java, python};

use crate::meter::{Cost, Meter};
use crate::processes::{java_properties, numbers, output};
use crate::report::Result;

pub const RECORD_BYTES: u64 = 1024;
const LARGE_BATCHES: [&str; 5] =
    ["acks=all", "linger.ms=5", "batch.size=131072", "enable.idempotence=true", "compression.type=none"];
const SINGLE_RECORDS: [&str; 4] =
    ["acks=1", "linger.ms=0", "batch.num.messages=1", "max.in.flight.requests.per.connection=5"];

/// Each method returns the client's seconds, without its start, and the nodes' CPU time.
pub struct BulkLoad<'a> {
    pub cluster: &'a ProcessCluster,
    pub access: &'a Access,
    pub topic: &'a str,
    pub records: u64,
}

impl BulkLoad<'_> {
    /// Writes records of [`RECORD_BYTES`].
    pub fn write_large_batches(&self) -> Result<Cost> {
        self.write(RECORD_BYTES, &LARGE_BATCHES)
    }

    /// Writes one record of 100 bytes with each request.
    pub fn write_single_records(&self) -> Result<Cost> {
        self.write(100, &SINGLE_RECORDS)
    }

    /// Writes large batches, and reads them back.
    pub fn write_and_read(&self) -> Result<[Cost; 2]> {
        Ok([self.write_large_batches()?, self.read()?])
    }

    /// Reads from the start.
    pub fn read(&self) -> Result<Cost> {
        // By default, librdkafka pauses for a second whenever the broker has filled its queue.
        Ok(self.run(python("bench/consume.py"), &["fetch.queue.backoff.ms=10"])?.0)
    }

    pub fn read_with_defaults(&self) -> Result<Cost> {
        Ok(self.run(python("bench/consume.py"), &[])?.0)
    }

    pub fn write_and_read_with_java(&self) -> Result<[Cost; 2]> {
        let run = |mode| self.run_java(mode, RECORD_BYTES, &LARGE_BATCHES.join("\n"));
        Ok([run("write")?, run("read")?])
    }

    /// Writes JSON records of 240 bytes with the default settings of Java's producer.
    pub fn write_json_with_java(&self, codec: &str) -> Result<Cost> {
        self.run_java("json", 240, &format!("compression.type={codec}"))
    }

    fn run_java(&self, mode: &str, record_bytes: u64, settings: &str) -> Result<Cost> {
        // Only the optimizing compiler uses the processor's instructions for AES-GCM.
        let mut client = java("bench", "Bulk", "-Xmx512m -XX:TieredStopAtLevel=4")?;
        client.args([mode, self.topic, &self.records.to_string(), &record_bytes.to_string()]);
        client.arg(java_properties(self.access, settings));
        let meter = Meter::of_nodes(self.cluster);
        let [seconds] = numbers(&output(&mut client)?)?;
        Ok(Cost { seconds, ..meter.read() })
    }

    /// Reads from the start. The client only gets the CPU time that other processes leave.
    pub fn read_at_low_priority(&self) -> Result<Cost> {
        let (reader, mut nice) = (python("bench/consume.py"), Command::new("nice"));
        nice.args(["-n", "19"]).arg(reader.get_program()).args(reader.get_args());
        Ok(self.run(nice, &[])?.0)
    }

    fn write(&self, record_bytes: u64, settings: &[&str]) -> Result<Cost> {
        let size = record_bytes.to_string();
        let (cost, failed) = self.run(python("bench/produce.py"), &[&[size.as_str()], settings].concat())?;
        if failed == 0.0 { Ok(cost) } else { Err(format!("{failed} records were not acknowledged").into()) }
    }

    /// Runs a script that prints its seconds and another number. Returns the cost and that number.
    fn run(&self, mut client: Command, arguments: &[&str]) -> Result<(Cost, f64)> {
        client.args([&self.access.servers, self.topic, &self.records.to_string()]).args(arguments);
        client.args(self.access.identity.librdkafka_settings());
        let meter = Meter::of_nodes(self.cluster);
        let [seconds, other] = numbers(&output(&mut client)?)?;
        Ok((Cost { seconds, ..meter.read() }, other))
    }
}
