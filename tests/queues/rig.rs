use std::time::{SystemTime, UNIX_EPOCH};

use raftsman_client::{Producer, ProducerOptions, ProducerRecord};
use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, wait_until};
use serde_json::{Value, json};

use crate::links::rig::{SETTINGS, Side};

pub const DESCRIBE: &str = "kafka-share-groups --describe --group workers --verbose";
/// Just under an hour, which is how far ahead a timestamp may be by default.
pub const LATER_MS: i64 = 3_500_000;

pub fn options(nodes: usize, settings: &[(&str, &str)]) -> ClusterOptions {
    let own = [("share.coordinator.state.topic.num.partitions", "1")];
    ClusterOptions::new(nodes, &[&SETTINGS[..], &own, settings].concat())
}

pub fn start(options: &ClusterOptions) -> (ProcessCluster, Side) {
    let cluster = ProcessCluster::start(options);
    let side = Side(cluster.access());
    (cluster, side)
}

/// Creates the topic `jobs` for scheduled records, which the group `workers` reads from the beginning.
pub fn create_queue(side: &Side) {
    side.create_topic("jobs", 1, &[("delivery.delay.ms", "0")]);
    configure_group(side, "share.auto.offset.reset=earliest");
}

pub fn configure_group(side: &Side, settings: &str) {
    side.run(&format!("kafka-configs --alter --group workers --add-config {settings}"));
}

pub fn now_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is after 1970").as_millis() as i64
}

pub fn job(due_in_ms: i64) -> ProducerRecord {
    let timestamp_ms = Some(now_ms() + due_in_ms);
    ProducerRecord { topic: "jobs".into(), value: Some("job".into()), timestamp_ms, ..Default::default() }
}

pub fn submit(side: &Side, jobs: impl IntoIterator<Item = ProducerRecord>) {
    let submitted = side.call(async |client| {
        let producer = Producer::new(client, ProducerOptions::default());
        let mut deliveries = Vec::new();
        for job in jobs {
            deliveries.push(producer.send(job).await?);
        }
        for delivery in deliveries {
            delivery.await?;
        }
        Ok(())
    });
    submitted.expect("the jobs are stored");
}

/// Waits until `queues describe` has these members for the queue `jobs`.
#[track_caller]
pub fn wait_for_numbers(side: &Side, expected: Value) {
    wait_until(&format!("the queue to have {expected}"), WAIT_TIMEOUT, || {
        let Ok(printed) = side.try_run("queues describe jobs --json") else { return false };
        let described: Value = serde_json::from_str(&printed).expect("the command prints JSON");
        expected.as_object().expect("members are expected").iter().all(|(name, value)| described[name] == *value)
    });
}

/// Runs a worker of the queue `jobs`, and returns the values that it got.
pub fn work(side: &Side, count: usize, flags: &str) -> String {
    side.run(&format!("kafka-console-share-consumer --topic jobs --group jobs --max-messages {count} {flags}"))
}

/// Fails the jobs 0 to `count`, exclusive, in the empty queue `jobs`.
pub fn fail_jobs(side: &Side, count: usize) {
    let numbered = |n: usize| ProducerRecord { value: Some(n.to_string().into()), ..job(0) };
    submit(side, (0..count).map(numbered));
    work(side, count, "--reject");
    wait_for_numbers(side, json!({ "unfinished": 0, "dead_letters": count }));
}
