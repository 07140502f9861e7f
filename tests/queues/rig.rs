use std::time::{SystemTime, UNIX_EPOCH};

use raftsman_client::{Producer, ProducerOptions, ProducerRecord};
use raftsman_testkit::{ClusterOptions, ProcessCluster};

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
