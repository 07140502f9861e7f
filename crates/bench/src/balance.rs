//! A fourth broker joins under load and gets its share, then the first one is emptied, stopped and
//! unregistered: with `raftsman balance`, and on Apache Kafka with its own tool. No record may
//! fail.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use raftsman_testkit::{ClusterOptions, ENDS_WITH_PARENT, Need, ProcessCluster, installed_clients, target, wait_until};

use crate::meter::monotonic_ms;
use crate::processes::{output, raftsman_and_kafka, start_cluster};
use crate::report::{Result, figure};
use crate::scratch::in_scratch_directory;
use crate::steady::{SteadyProducer, TOPIC};

const PARTITIONS: i32 = 12;
/// A topic with data to move.
const BALLAST: &str = "ballast";
const RECORDS: &str = "200000";
const RECORD_BYTES: &str = "1000";
/// Bytes a second that a broker sends and receives for moves, with both tools.
const THROTTLE: &str = "20000000";
/// How long acks are measured before anything moves.
const BEFORE: Duration = Duration::from_secs(20);
const MOVES_WITHIN: Duration = Duration::from_secs(300);

pub fn run() -> Result {
    Need::KafkaTools.provide()?;
    for (name, program) in raftsman_and_kafka()? {
        println!("{name}, p99 of acks");
        let [before, filling, leaving] = measure(program.as_deref())?;
        figure("before", format!("{before:.1} ms"), "");
        for (what, p99) in [("while a broker fills", filling), ("while one is emptied and leaves", leaving)] {
            let aim = if program.is_none() { "2x" } else { "" };
            figure(what, format!("{p99:.1} ms, {:.1}x before", p99 / before), aim);
        }
    }
    Ok(())
}

fn measure(program: Option<&Path>) -> Result<[f64; 3]> {
    let mut cluster = start_cluster(ClusterOptions::for_java_clients(3, program));
    let tools = cluster.tools();
    tools.create_topic(TOPIC, PARTITIONS as usize, 3);
    tools.create_topic(BALLAST, PARTITIONS as usize, 3);
    let size = ["--num-records", RECORDS, "--record-size", RECORD_BYTES, "--throughput", "-1"];
    tools.run("kafka-producer-perf-test", &[&["--topic", BALLAST], &size[..]].concat())?;
    let producer = SteadyProducer::start(&cluster, PARTITIONS)?;
    let began = monotonic_ms();
    std::thread::sleep(BEFORE);
    let before = p99_since(&producer, began)?;

    cluster.add_broker().launch_through(&ENDS_WITH_PARENT);
    cluster.start_nodes();
    let began = monotonic_ms();
    reassign(&cluster, program, &[1, 2, 3, 4])?;
    let filling = p99_since(&producer, began)?;

    let began = monotonic_ms();
    reassign(&cluster, program, &[2, 3, 4])?;
    cluster.node(1).stop(MOVES_WITHIN);
    cluster.nodes.remove(0);
    cluster.tools().run("kafka-cluster", &["unregister", "--id", "1"])?;
    producer.wait_for_every_partition()?;
    let leaving = p99_since(&producer, began)?;
    producer.stop()?;
    Ok([before, filling, leaving])
}

/// The p99 of the acks of all records that were sent from `since` until now.
fn p99_since(producer: &SteadyProducer, since: f64) -> Result<f64> {
    let now = monotonic_ms();
    let mut times = Vec::new();
    loop {
        let ack = producer.next_ack(MOVES_WITHIN)?;
        if ack.sent_ms >= now {
            break;
        }
        if ack.sent_ms >= since {
            times.push(ack.acked_ms - ack.sent_ms);
        }
    }
    times.sort_by(f64::total_cmp);
    times.get(times.len() * 99 / 100).copied().ok_or_else(|| "no record was sent".into())
}

/// Spreads all replicas evenly over these brokers.
fn reassign(cluster: &ProcessCluster, program: Option<&Path>, brokers: &[i32]) -> Result {
    if program.is_some() {
        return in_scratch_directory(&target(), "bench-balance", |directory| {
            reassign_on_kafka(cluster, brokers, directory)
        });
    }
    let drained = id_list(cluster.nodes.iter().map(|node| &node.id).filter(|id| !brokers.contains(id)));
    let mut arguments = vec!["--execute", "--throttle", THROTTLE];
    if !drained.is_empty() {
        arguments.extend(["--drain", &drained]);
    }
    cluster.tools().run("balance", &arguments)?;
    Ok(())
}

/// Follows Kafka's manual: generates a plan, executes it, and verifies that it is carried out.
fn reassign_on_kafka(cluster: &ProcessCluster, brokers: &[i32], directory: &Path) -> Result {
    let write = |name: &str, text: &str| {
        let path = directory.join(name);
        std::fs::write(&path, text).map(|()| path.display().to_string())
    };
    let listed = cluster.tools().run("kafka-topics", &["--list"])?;
    let topics: Vec<String> = listed.lines().map(|name| format!(r#"{{"topic":"{name}"}}"#)).collect();
    let topics = write("topics.json", &format!(r#"{{"version":1,"topics":[{}]}}"#, topics.join(",")))?;
    let ids = id_list(brokers.iter());
    let generated =
        kafkas_tool(cluster, &["--generate", "--topics-to-move-json-file", &topics, "--broker-list", &ids])?;
    let proposed = generated.lines().rfind(|line| line.starts_with('{')).ok_or("the tool proposed nothing")?;
    let plan = write("plan.json", proposed)?;
    kafkas_tool(cluster, &["--execute", "--reassignment-json-file", &plan, "--throttle", THROTTLE])?;
    std::thread::sleep(Duration::from_secs(3));
    // Polls with our tool, because Kafka's would start a JVM on the same cores each time.
    wait_until("the end of the moves", MOVES_WITHIN, || {
        let moving = cluster.tools().run("kafka-reassign-partitions", &["--list"]);
        moving.is_ok_and(|printed| printed.contains("No partition reassignments found"))
    });
    let verified = kafkas_tool(cluster, &["--verify", "--reassignment-json-file", &plan])?;
    if verified.contains("still in progress") { Err(verified.into()) } else { Ok(()) }
}

fn kafkas_tool(cluster: &ProcessCluster, arguments: &[&str]) -> Result<String> {
    let mut tool = Command::new("java");
    tool.args(["-Xmx128m", "-XX:TieredStopAtLevel=1", "-cp"]).arg(installed_clients().join("kafka-tools/*"));
    tool.arg("org.apache.kafka.tools.reassign.ReassignPartitionsCommand");
    output(tool.args(["--bootstrap-server", &cluster.bootstrap_servers()]).args(arguments))
}

fn id_list<'a>(ids: impl Iterator<Item = &'a i32>) -> String {
    ids.map(ToString::to_string).collect::<Vec<_>>().join(",")
}
