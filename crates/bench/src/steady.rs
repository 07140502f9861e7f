use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

use raftsman_testkit::{Need, ProcessCluster, WAIT_TIMEOUT, python};

use crate::meter::monotonic_ms;
use crate::report::Result;

pub const TOPIC: &str = "steady";

/// A client process that writes all the time, and the acks that it prints.
pub struct SteadyProducer {
    child: Child,
    partitions: i32,
    acks: Receiver<Ack>,
}

/// The times are those of [`monotonic_ms`].
pub struct Ack {
    pub partition: i32,
    /// When the record was passed to the client.
    pub sent_ms: f64,
    pub acked_ms: f64,
}

impl SteadyProducer {
    /// Writes 1,000 records a second to the partitions of [`TOPIC`] in turn, with librdkafka's
    /// idempotent producer. Returns when every partition has an ack.
    pub fn start(cluster: &ProcessCluster, partitions: i32) -> Result<SteadyProducer> {
        Need::Python.provide()?;
        let mut command = python("bench/steady.py");
        command.args([&cluster.bootstrap_servers(), TOPIC, &partitions.to_string(), "1000"]);
        SteadyProducer::spawn(command, partitions)
    }

    /// Starts a program that prints `ack PARTITION SENT_MS` for each ack until its input is closed.
    /// Returns when every partition has an ack.
    pub fn spawn(mut command: Command, partitions: i32) -> Result<SteadyProducer> {
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let output = child.stdout.take().ok_or("the producer has no output")?;
        let (sender, acks) = mpsc::channel();
        std::thread::spawn(move || {
            for line in BufReader::new(output).lines().map_while(Result::ok) {
                let words: Vec<&str> = line.split(' ').collect();
                let ["ack", partition, sent_ms] = words[..] else { continue };
                let (Ok(partition), Ok(sent_ms)) = (partition.parse(), sent_ms.parse()) else { continue };
                if sender.send(Ack { partition, sent_ms, acked_ms: monotonic_ms() }).is_err() {
                    return;
                }
            }
        });
        let producer = SteadyProducer { child, partitions, acks };
        producer.wait_for_every_partition()?;
        Ok(producer)
    }

    pub fn wait_for_every_partition(&self) -> Result {
        self.first_acks_after(monotonic_ms(), (0..self.partitions).collect()).map(drop)
    }

    pub fn next_ack(&self, at_most: Duration) -> Result<Ack> {
        Ok(self.acks.recv_timeout(at_most).map_err(|error| format!("no ack within {at_most:?}: {error}"))?)
    }

    /// For each partition, the milliseconds from `since` to the first ack of a record that was sent
    /// after `since`.
    pub fn first_acks_after(&self, since: f64, mut partitions: Vec<i32>) -> Result<Vec<f64>> {
        let mut times = Vec::new();
        while !partitions.is_empty() {
            let ack = self.next_ack(WAIT_TIMEOUT).map_err(|error| format!("partitions {partitions:?}: {error}"))?;
            if ack.sent_ms > since && partitions.contains(&ack.partition) {
                partitions.retain(|partition| *partition != ack.partition);
                times.push(ack.acked_ms - since);
            }
        }
        Ok(times)
    }

    /// Fails if any record was not acknowledged.
    pub fn stop(mut self) -> Result {
        drop(self.child.stdin.take());
        if self.child.wait()?.success() { Ok(()) } else { Err("the steady producer lost records".into()) }
    }
}
