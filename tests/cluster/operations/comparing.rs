//! `raftsman verify` compares what consumers would see. The tests forge differences with valid checksums.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use raftsman_client::{
    Client, ClientError, ClientOptions, ProducerOptions, ProducerRecord, TransactionOptions, TransactionalProducer,
};
use raftsman_records::{RecordBatch, crc32c, split_batches};
use raftsman_testkit::{Access, ClusterOptions, ProcessCluster, ProcessNode, WAIT_TIMEOUT, wait_until};

use super::scrubbing::{assert_verify, files};
use super::{TOPIC, configure_topic, create_topic, start_tool, stop, wait_for_output};

const SETTINGS: &[(&str, &str)] = &[
    ("log.cleaner.backoff.ms", "50"),
    ("log.cleaner.dedupe.buffer.size", "2097152"),
    ("log.retention.check.interval.ms", "100"),
    ("replica.high.watermark.checkpoint.interval.ms", "100"),
    ("transaction.state.log.num.partitions", "1"),
];
const COMPACTED: &str = "min.cleanable.dirty.ratio=0,delete.retention.ms=0";
/// The positions of the last byte of a batch's producer id, and of a marker's type.
const PRODUCER_ID: usize = 50;
const MARKER_TYPE: usize = 69;

fn start(topic_settings: &str) -> ProcessCluster {
    let cluster = ProcessCluster::start(&ClusterOptions::new(3, SETTINGS));
    create_topic(&cluster, "1:2:3");
    configure_topic(&cluster, &format!("internal.segment.bytes=2000,{topic_settings}"));
    wait_for_output(&cluster, "kafka-configs", &["--describe", "--topic", TOPIC], "internal.segment.bytes=2000");
    cluster
}

/// Writes one transaction for each number. Every third is aborted, and each deletes a key.
fn write(access: &Access, numbers: impl Iterator<Item = usize>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime starts");
    let client = access.client(ClientOptions { api_timeout: WAIT_TIMEOUT, ..ClientOptions::default() });
    runtime.block_on(send(client.expect("the addresses are valid"), numbers)).expect("written");
}

async fn send(client: Client, numbers: impl Iterator<Item = usize>) -> Result<(), ClientError> {
    let producer = ProducerOptions::default();
    let options = TransactionOptions { transactional_id: "writer".into(), timeout: WAIT_TIMEOUT, producer };
    let mut producer = TransactionalProducer::start(client, options).await?;
    for number in numbers {
        let mut transaction = producer.begin().await?;
        for (key, value) in [(number % 40, Some(format!("{number:0200}"))), (number / 4 % 40, None)] {
            let key = Some(format!("key-{key:02}").into());
            let record =
                ProducerRecord { topic: TOPIC.into(), key, value: value.map(Into::into), ..Default::default() };
            transaction.send(record).await?.await?;
        }
        if number % 3 == 0 { transaction.abort().await? } else { transaction.commit().await? }
    }
    Ok(())
}

/// Each batch of a replica, with its file and position. Skips files that compaction removes meanwhile.
fn batches(node: &ProcessNode) -> Vec<(PathBuf, u64, RecordBatch)> {
    let mut batches = Vec::new();
    for path in files(node, "log") {
        let mut position = 0;
        for batch in split_batches(fs::read(&path).unwrap_or_default().into(), true).map_while(Result::ok) {
            let size = batch.bytes().len() as u64;
            batches.push((path.clone(), position, batch));
            position += size;
        }
    }
    batches
}

/// Writes a batch back to its place, with a change and a matching checksum.
fn forge((path, position, batch): &(PathBuf, u64, RecordBatch), change: impl FnOnce(&mut [u8])) {
    let mut bytes = batch.bytes().to_vec();
    change(&mut bytes);
    let crc = crc32c(&bytes[21..]);
    bytes[17..21].copy_from_slice(&crc.to_be_bytes());
    fs::File::options().write(true).open(path).expect("opened").write_all_at(&bytes, *position).expect("written");
}

#[test]
fn verify_finds_a_different_log_start_and_different_transactions_and_its_remedy_works() {
    let mut cluster = start("cleanup.policy=delete");
    write(&cluster.access(), 0..11);
    wait_until("the last marker", WAIT_TIMEOUT, || batches(&cluster.nodes[2]).len() == 33);
    // A returning follower compares its last batches with the leader's.
    (0..6).for_each(|_| super::produce(&cluster, "last"));
    fs::remove_file(&files(cluster.node(2), "txnindex")[0]).expect("removed");
    assert_verify(cluster.node(1), "", true, &["Rebuilt: 1 file of orders-0 on node 2"]);

    // The node derives its state from forged markers, and then gets the true ones back.
    stop(&mut cluster, 3);
    let stored = batches(cluster.node(3));
    forge(&stored[11], |abort| abort[MARKER_TYPE] = 1);
    forge(&stored[32], |commit| commit[PRODUCER_ID] ^= 1);
    for path in ["txnindex", "snapshot"].map(|extension| files(cluster.node(3), extension)).concat() {
        fs::remove_file(path).expect("removed");
    }
    let checkpoint = cluster.node(3).data().join("log-start-offset-checkpoint");
    fs::write(checkpoint, format!("0\n1\n{TOPIC} 0 3\n")).expect("written");
    cluster.start_nodes();
    cluster.tools().wait_until_in_sync(TOPIC, 3);
    [11, 32].into_iter().for_each(|offset| forge(&stored[offset], |_| ()));
    let texts = [
        "Different: orders-0 has other aborted transactions within offsets 9-10 on node 1 and node 2 than on node 3",
        "Different: orders-0 has the log start offset 0 on node 1 and node 2, but 3 on node 3",
        "Different: orders-0 has an open transaction on node 3 that has ended on node 1 and node 2",
        "Remedy: ",
    ];
    assert_verify(cluster.node(1), "--timeout-ms 2000", false, &texts);

    stop(&mut cluster, 3);
    let node = cluster.node(3);
    fs::rename(node.data().join(format!("{TOPIC}-0")), node.directory().join("kept")).expect("moved");
    cluster.start_nodes();
    cluster.tools().wait_until_in_sync(TOPIC, 3);
    assert_verify(cluster.node(1), "", true, &[]);
}

#[test]
fn verify_compares_the_live_keys_of_replicas_that_are_compacted_differently() {
    let mut cluster = start(&format!("cleanup.policy=compact,{COMPACTED}"));
    stop(&mut cluster, 3);
    cluster.node(3).set("log.cleaner.backoff.ms", "3600000");
    cluster.start_nodes();
    cluster.tools().wait_until_in_sync(TOPIC, 3);
    write(&cluster.access(), 0..30);
    let is_compacted =
        |(_, _, batch): &(_, _, RecordBatch)| batch.last_offset() > 60 && batch.header().has_delete_horizon();
    wait_until("a compaction", WAIT_TIMEOUT, || batches(&cluster.nodes[0]).iter().any(is_compacted));
    assert_verify(cluster.node(1), "--max-keys 4", true, &[]);

    configure_topic(&cluster, "cleanup.policy=delete");
    stop(&mut cluster, 3);
    // Key 1 is deleted later, and key 10 is live.
    for stored in batches(cluster.node(3)).iter().filter(|(_, _, batch)| [3, 30].contains(&batch.last_offset())) {
        forge(stored, |batch| batch[200] ^= 1);
    }
    cluster.start_nodes();
    let texts = [
        "Different: orders-0 has other live keys on node 1 and node 2 than on node 3",
        "1 key on node 3 (first at offset 30)",
    ];
    for flags in ["", "--max-keys 4"] {
        assert_verify(cluster.node(1), flags, false, &texts);
    }
}

#[test]
#[ignore = "long: verifies for a minute"]
fn verify_raises_no_false_alarm_under_load() {
    for policy in ["compact", "[compact,delete],retention.ms=500", "delete,retention.bytes=9000"] {
        let cluster = start(&format!("cleanup.policy={policy},{COMPACTED}"));
        let access = cluster.access();
        let is_done = AtomicBool::new(false);
        let numbers = || (0..).take_while(|_| !is_done.load(Ordering::Relaxed));
        let began = Instant::now();
        let mut failure = None;
        std::thread::scope(|scope| {
            scope.spawn(|| write(&access, numbers()));
            while failure.is_none() && began.elapsed() < Duration::from_secs(20) {
                let mut verify = start_tool(&cluster.nodes[0], "verify --max-keys 10", |_| ());
                failure = (!verify.wait(WAIT_TIMEOUT).success()).then(|| verify.output());
            }
            is_done.store(true, Ordering::Relaxed);
        });
        assert_eq!(failure, None, "{policy}");
    }
}
