//! How long a test waits for a new three-node cluster with one topic.
//!
//! Apache Kafka gets the same internal topics and the same client. Its time includes formatting the
//! log directories. It counts as ready before it has created its internal topics.

use std::path::Path;
use std::time::Instant;

use raftsman_testkit::{ClusterOptions, TemporaryCluster, Tools, apache_kafka, produce_consume_and_transact};

use crate::processes::start_cluster;
use crate::report::{Result, figure, spread};

const RUNS: usize = 21;
const KAFKA_RUNS: usize = 3;

pub fn run() -> Result {
    report("Raftsman", (0..RUNS).map(|_| raftsman()).unzip(), ["300 ms", "1000 ms"]);
    for (what, rounds, count) in [("20 concurrent clusters", 1, 20), ("100 consecutive clusters", 100, 1)] {
        let started = Instant::now();
        (0..rounds).for_each(|_| TemporaryCluster::run_concurrently(count, 3));
        figure(&format!("{what}: start, first use and cleanup"), format!("{:.1?}", started.elapsed()), "");
    }
    let program = apache_kafka()?;
    report("Apache Kafka", (0..KAFKA_RUNS).map(|_| kafka(&program)).unzip(), ["", ""]);
    Ok(())
}

fn report(name: &str, (ready, used): (Vec<f64>, Vec<f64>), aims: [&str; 2]) {
    println!("{name}, three nodes, one topic with six partitions");
    figure("exec to ready", spread(ready, "ms"), aims[0]);
    figure("exec to first produce, group consume and transaction", spread(used, "ms"), aims[1]);
}

fn raftsman() -> (f64, f64) {
    let mut command = TemporaryCluster::command("--nodes 3 --topic orders:6");
    let started = Instant::now();
    let cluster = TemporaryCluster::start(&mut command);
    first_use(started, &cluster.tools())
}

fn kafka(program: &Path) -> (f64, f64) {
    let mut options = ClusterOptions::for_java_clients(3, Some(program));
    options.settings.push(("offsets.topic.num.partitions".to_owned(), "1".to_owned()));
    let started = Instant::now();
    let cluster = start_cluster(options);
    cluster.tools().create_topic("orders", 6, 3);
    first_use(started, &cluster.tools())
}

/// Returns the milliseconds since `started`, before and after the first use of the cluster.
fn first_use(started: Instant, tools: &Tools) -> (f64, f64) {
    let ready = started.elapsed();
    produce_consume_and_transact(tools, "orders");
    (ready.as_secs_f64() * 1e3, started.elapsed().as_secs_f64() * 1e3)
}
