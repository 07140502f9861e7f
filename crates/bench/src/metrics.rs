//! What `/metrics` costs a node with 10,000 partitions, first without consumer groups, then with
//! one that has read nothing of any of them.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use raftsman_testkit::{ClusterOptions, ProcessCluster, free_ports, http};

use crate::meter::Meter;
use crate::processes::start_cluster;
use crate::report::{Result, figure, spread};

const TOPICS: usize = 10;
const PARTITIONS: usize = 1_000;
const REQUESTS: usize = 21;

pub fn run() -> Result {
    let [address] = free_ports(Ipv4Addr::LOCALHOST);
    let cluster = start_cluster(ClusterOptions::new(1, &[("health.listener", &address.to_string())]));
    let tools = cluster.tools();
    let topics: Vec<String> = (0..TOPICS).map(|topic| format!("topic-{topic}")).collect();
    for topic in &topics {
        tools.create_topic(topic, PARTITIONS, 1);
        let records = (20 * PARTITIONS).to_string();
        let load = ["--topic", topic, "--num-records", &records, "--record-size", "100", "--throughput", "-1"];
        tools.run("kafka-producer-perf-test", &load)?;
    }
    measure(&cluster, address, "10,000 partitions: a request for metrics")?;
    let mut group = vec!["--group", "readers", "--reset-offsets", "--to-earliest", "--execute"];
    group.extend(topics.iter().flat_map(|topic| ["--topic", topic.as_str()]));
    tools.run("kafka-consumer-groups", &group)?;
    measure(&cluster, address, "the same, and a group that lags in all of them")
}

fn measure(cluster: &ProcessCluster, address: SocketAddr, what: &str) -> Result {
    // The first request may look up the times of records.
    let mut bytes = http::get(address, "/metrics").len();
    std::thread::sleep(Duration::from_secs(2));
    let (mut waits, meter) = (Vec::new(), Meter::of_nodes(cluster));
    for _ in 0..REQUESTS {
        let begin = Instant::now();
        bytes = http::get(address, "/metrics").len();
        waits.push(begin.elapsed().as_secs_f64() * 1e3);
    }
    let cpu = meter.read().cpu_seconds * 1e3 / REQUESTS as f64;
    figure(what, spread(waits, "ms"), "50 ms");
    figure("  of which CPU", format!("{cpu:.1} ms for {} KB", bytes / 1_000), "50 ms");
    Ok(())
}
