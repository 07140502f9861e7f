//! The broker's CPU time for reading a backlog, next to another binary and Apache Kafka. All nodes run at the same time,
//! and are read in turns.

use std::path::{Path, PathBuf};

use raftsman_testkit::{Access, ClusterOptions, Need, ProcessCluster, apache_kafka, raftsman_binary};

use crate::load::{BulkLoad, RECORD_BYTES};
use crate::report::{Result, figure, median};
use crate::scratch::forget_segments;
use crate::setup::{add_tls_listeners, create_topic};

const TOPIC: &str = "backlog";
/// The reads of one round. The first fills the page cache. Raftsman verifies the batches in that read, and can then
/// send most of them without a copy, like those that it has just written. The second read verifies the others.
const READS: [&str; 4] = ["from the disk", "from the page cache", "from the page cache again", "the same with TLS"];

/// One node with its backlog.
struct Side {
    name: &'static str,
    cluster: ProcessCluster,
    encrypted: Access,
    records: u64,
}

impl Side {
    fn start(name: &'static str, program: PathBuf, records: u64) -> Result<Side> {
        let options = ClusterOptions { program: Some(program), ends_with_thread: true, ..ClusterOptions::new(1, &[]) };
        let mut cluster = ProcessCluster::prepare(&options);
        let encrypted = add_tls_listeners(&mut cluster);
        cluster.start_nodes();
        create_topic(&cluster, TOPIC, 1, 1)?;
        BulkLoad { cluster: &cluster, access: &cluster.access(), topic: TOPIC, records }.write_large_batches()?;
        Ok(Side { name, cluster, encrypted, records })
    }

    /// Returns the CPU seconds per gigabyte for each of the [`READS`].
    fn read(&self) -> Result<[f64; 4]> {
        let gigabytes = (self.records * RECORD_BYTES) as f64 / 1e9;
        let read = |access: &Access| -> Result<f64> {
            let load = BulkLoad { cluster: &self.cluster, access, topic: TOPIC, records: self.records };
            Ok(load.read()?.cpu_seconds / gigabytes)
        };
        forget_segments(&self.cluster.nodes[0].data().join(format!("{TOPIC}-0")))?;
        let plain = self.cluster.access();
        Ok([read(&plain)?, read(&plain)?, read(&plain)?, read(&self.encrypted)?])
    }
}

pub fn run(other: &Path, records: u64, rounds: usize) -> Result {
    Need::Python.provide()?;
    let other = other.canonicalize().map_err(|error| format!("{}: {error}", other.display()))?;
    let programs = [("this build", raftsman_binary()), ("other", other), ("Apache Kafka", apache_kafka()?)];
    let sides: Vec<Side> =
        programs.into_iter().map(|(name, program)| Side::start(name, program, records)).collect::<Result<_>>()?;
    let read_all = || sides.iter().map(Side::read).collect::<Result<Vec<_>>>();
    // The first round lets the JVM compile Kafka's code.
    read_all()?;
    let rounds: Vec<_> = (0..rounds).map(|_| read_all()).collect::<Result<_>>()?;
    println!("  CPU seconds per GB in each round; the median of this build's ratio to them");
    for (read, what) in READS.into_iter().enumerate() {
        for (index, side) in sides.iter().enumerate() {
            let costs: Vec<String> = rounds.iter().map(|round| format!("{:.2}", round[index][read])).collect();
            let ratio = median(rounds.iter().map(|round| round[0][read] / round[index][read]));
            let ratio = if index == 0 { String::new() } else { format!("; {ratio:.2}") };
            figure(&format!("{what}: {}", side.name), format!("{}{ratio}", costs.join(", ")), "");
        }
    }
    Ok(())
}
