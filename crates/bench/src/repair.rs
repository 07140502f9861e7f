//! The bytes that the repair of one corrupt batch transfers, and the time that it takes.

use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::FileExt;
use std::time::{Duration, Instant};

use raftsman_client::{NewTopic, ReadRequest};
use raftsman_testkit::{ClusterOptions, ProcessCluster, free_ports, http, try_wait_until};
use raftsman_types::TopicPartition;

use crate::report::{Result, figure};

const TOPIC: &str = "repaired";
const RECORD_BYTES: u64 = 10_000;
const MAX_SEGMENT_BYTES: u64 = 1 << 30;

pub fn run(megabytes: u64) -> Result {
    let [address] = free_ports(Ipv4Addr::LOCALHOST);
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(2, &[("log.scrub.interval.ms", "-1")]));
    cluster.node(1).set("health.listener", &address.to_string());
    cluster.start_nodes();
    let (tools, bytes) = (cluster.tools(), megabytes * 1_000_000);
    let segment_bytes = (bytes / 4).min(MAX_SEGMENT_BYTES);
    let configs = [("segment.bytes".to_owned(), segment_bytes.to_string())].into_iter().collect();
    tools.create(&NewTopic { name: TOPIC.to_owned(), assignments: vec![vec![1, 2]], configs, ..NewTopic::default() });
    tools.wait_until_in_sync(TOPIC, 2);
    let (records, size) = ((bytes / RECORD_BYTES).to_string(), RECORD_BYTES.to_string());
    let load = ["--topic", TOPIC, "--num-records", &records, "--record-size", &size, "--throughput", "-1"];
    tools.run("kafka-producer-perf-test", &[&load[..], &["--producer-props", "batch.size=1000000"]].concat())?;

    let path = cluster.node(1).data().join(format!("{TOPIC}-0/{:020}.log", 0));
    let (segment, mut byte) = (File::options().read(true).write(true).open(&path)?, [0]);
    let position = fs::metadata(&path)?.len() / 2;
    segment.read_exact_at(&mut byte, position)?;
    segment.write_all_at(&[byte[0] ^ 1], position)?;

    let began = Instant::now();
    tools.ask(async |client| {
        let (at, mut from) = (TopicPartition { topic: TOPIC.into(), partition: 0 }, 0);
        while from < (segment_bytes / RECORD_BYTES) as i64 {
            let request = ReadRequest { from, max_bytes: 8 << 20, max_wait: Duration::ZERO, read_committed: false };
            from = client.read_records(&at, request).await?.next;
        }
        Ok(())
    })?;
    let is_repaired = || {
        let mut byte_now = [0];
        File::open(&path).and_then(|file| file.read_exact_at(&mut byte_now, position)).is_ok() && byte_now == byte
    };
    try_wait_until("the repair", Duration::from_secs(600), is_repaired)?;
    figure("reading the segment, and its repair", format!("{:.1} s", began.elapsed().as_secs_f64()), "none");

    let fetched = counter(address, "raftsman_repair_fetched_bytes_total")?;
    let replicated = counter(address, "kafka_server_brokertopicmetrics_replicationbytesin_total")?;
    let what = format!("transferred to repair one batch in a replica of {megabytes} MB");
    figure(&what, format!("{} bytes", fetched + replicated), &format!("{segment_bytes} bytes, one segment"));
    if fetched + replicated > segment_bytes {
        Err("the repair has transferred more than one segment".into())
    } else {
        Ok(())
    }
}

fn counter(address: SocketAddr, name: &str) -> Result<u64> {
    let page = http::get(address, "/metrics");
    let value = page.lines().find(|line| line.starts_with(name)).and_then(|line| line.rsplit(' ').next());
    Ok(value.ok_or(format!("there is no metric {name}"))?.parse()?)
}
