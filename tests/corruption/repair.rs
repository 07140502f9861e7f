//! Corrupt batches as clients and operators see them.

use std::fs;
use std::path::Path;
use std::time::Duration;

use raftsman_client::{ElectionType, NewTopic, Producer, ProducerOptions, ProducerRecord, ReadRequest};
use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, wait_until, wait_until_some};
use raftsman_types::TopicPartition;

const RECORDS: i64 = 30;

fn partition() -> TopicPartition {
    TopicPartition { topic: "t".into(), partition: 0 }
}

/// Creates a topic with several segments, and one batch for each record.
fn fill(cluster: &ProcessCluster, replicas: &[i32]) {
    let configs = [("internal.segment.bytes".to_owned(), "1024".to_owned())].into_iter().collect();
    let topic = NewTopic { name: "t".to_owned(), assignments: vec![replicas.to_vec()], configs, ..NewTopic::default() };
    cluster.tools().create(&topic);
    cluster.tools().wait_until_in_sync("t", replicas.len());
    let written = cluster.tools().ask(async |client| {
        let producer = Producer::new(client.clone(), ProducerOptions::default());
        for offset in 0..RECORDS {
            let value = Some(format!("record {offset:<20}").into());
            producer.send(ProducerRecord { topic: "t".into(), value, ..ProducerRecord::default() }).await?.await?;
        }
        Ok(())
    });
    written.expect("the records are acknowledged");
}

/// Flips a bit in each segment of a stopped node's replica that has this text.
fn flip_bit(replica: &Path, text: &str) {
    let paths = fs::read_dir(replica).expect("the replica exists").flatten().map(|file| file.path());
    let flipped = paths.filter(|path| path.extension().is_some_and(|it| it == "log")).filter_map(|path| {
        let mut bytes = fs::read(&path).expect("the segment can be read");
        let position = bytes.windows(text.len()).position(|it| it == text.as_bytes())?;
        bytes[position] ^= 1;
        fs::write(&path, bytes).expect("the segment can be written");
        Some(())
    });
    assert_eq!(flipped.count(), 1);
}

/// The offsets that a consumer reads, or the first error that it cannot retry.
fn read(cluster: &ProcessCluster) -> Result<Vec<i64>, String> {
    let read = cluster.tools().ask(async |client| {
        let (mut offsets, mut from) = (Vec::new(), 0);
        while from < RECORDS {
            let request =
                ReadRequest { from, max_bytes: 1 << 20, max_wait: Duration::from_millis(100), read_committed: false };
            let read = client.read_records(&partition(), request).await?;
            offsets.extend(read.records.iter().map(|record| record.offset));
            from = read.next;
        }
        Ok(offsets)
    });
    read.map_err(|error| error.to_string())
}

fn wait_until_healthy(cluster: &ProcessCluster) {
    wait_until("the cluster to be healthy", WAIT_TIMEOUT, || cluster.tools().run("health", &[]).is_ok());
}

#[test]
fn consumers_and_coordinators_get_past_corrupt_batches_of_their_leader() {
    let settings = [("offsets.topic.num.partitions", "1"), ("auto.leader.rebalance.enable", "false")];
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(3, &settings));
    cluster.tools().create_topic("other", 1, 1);
    let commit = |cluster: &ProcessCluster, group: &str, topic: &str| {
        let offsets = [(TopicPartition { topic: topic.into(), partition: 0 }, 7)].into();
        cluster.tools().ask(async |client| client.alter_offsets(group, &offsets).await).expect("it is committed");
    };
    commit(&cluster, "first", "other");
    cluster.tools().wait_until_in_sync("__consumer_offsets", 3);
    let victim = cluster.tools().describe("__consumer_offsets").expect("it exists")[0].replicas[0];
    fill(&cluster, &[victim, victim % 3 + 1]);
    commit(&cluster, "readers", "t");
    // Many later batches, so that the node does not read the corrupt one when it starts.
    (0..60).for_each(|_| commit(&cluster, "later", "other"));
    cluster.node(victim).stop(WAIT_TIMEOUT);
    flip_bit(&cluster.node(victim).data().join("t-0"), "record 12 ");
    flip_bit(&cluster.node(victim).data().join("__consumer_offsets-0"), "readers");
    cluster.node(victim).start();
    wait_until_healthy(&cluster);
    cluster.tools().ask(async |client| client.elect_leaders(ElectionType::Preferred, None).await).expect("it leads");

    cluster.node(victim).wait_for_line(&["repaired the segment", "__consumer_offsets-0"]);
    let committed = cluster.tools().ask(async |client| client.committed_offsets("readers").await).expect("it loads");
    assert_eq!(committed[&partition()].offset, 7);
    assert_eq!(read(&cluster), Ok(Vec::from_iter(0..RECORDS)));
    cluster.node(victim).wait_for_line(&["repaired the segment", "t-0"]);
    assert_ne!(cluster.tools().leader("t", 0), victim);
    wait_until_healthy(&cluster);
}

#[test]
fn the_only_replica_names_its_corrupt_offsets_and_the_command_that_skips_them() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    fill(&cluster, &[1]);
    cluster.node(1).stop(WAIT_TIMEOUT);
    let replica = cluster.node(1).data().join("t-0");
    flip_bit(&replica, "record 12 ");
    cluster.node(1).start();
    cluster.tools().wait_until_in_sync("t", 1);
    wait_until("a consumer to fail", WAIT_TIMEOUT, || {
        read(&cluster).is_err_and(|error| error.contains("CORRUPT_MESSAGE"))
    });

    let line = cluster.node(1).wait_for_line(&["raftsman skip-corrupt"]);
    assert!(line.contains("--topic t --partition 0 --offsets 12-12"), "{line}");
    cluster.node(1).restart();
    cluster.tools().wait_until_in_sync("t", 1);
    cluster.tools().run("health", &[]).expect_err("records are lost, also after a restart");
    let skip =
        |offsets| cluster.tools().run("skip-corrupt", &["--topic", "t", "--partition", "0", "--offsets", offsets]);
    assert!(skip("0-11").expect_err("these are intact").contains("Nothing was skipped"));
    assert_eq!(skip("12-12").as_deref(), Ok("Skipped offsets 12-12 of t-0 on broker 1.\n"));
    let remaining = Vec::from_iter((0..RECORDS).filter(|offset| *offset != 12));
    assert_eq!(read(&cluster), Ok(remaining.clone()));
    wait_until_healthy(&cluster);

    cluster.node(1).restart();
    assert_eq!(wait_until_some("the records", WAIT_TIMEOUT, || read(&cluster).ok()), remaining);
}

#[test]
fn the_only_replica_continues_after_a_crash_has_lost_its_end() {
    let settings = [("replica.high.watermark.checkpoint.interval.ms", "50"), ("log.journal.bytes", "0")];
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &settings));
    fill(&cluster, &[1]);
    let data = cluster.node(1).data();
    wait_until("the recovery point to be written", WAIT_TIMEOUT, || {
        fs::read_to_string(data.join("recovery-point-offset-checkpoint")).is_ok_and(|text| text.contains("t 0 30"))
            && !data.join("t-0/recovery-point-cap").exists()
    });
    cluster.node(1).kill();
    flip_bit(&data.join("t-0"), "record 29 ");
    cluster.node(1).start();
    let election = ["--election-type", "unclean", "--topic", "t", "--partition", "0"];
    wait_until("a leader", WAIT_TIMEOUT, || {
        let _may_fail = cluster.tools().run("kafka-leader-election", &election);
        !cluster.node(1).lines_with(&["skip-corrupt --topic t --partition 0 --offsets 29-29"]).is_empty()
    });
    let skip = ["--topic", "t", "--partition", "0", "--offsets", "29-29"];
    cluster.tools().run("skip-corrupt", &skip).expect("the record is skipped");
    assert_eq!(read(&cluster), Ok(Vec::from_iter(0..29)));
    wait_until_healthy(&cluster);
}

/// The standard output of a check, if the check fails.
fn failure_of(cluster: &ProcessCluster, tool: &str) -> Option<String> {
    let mut command = std::process::Command::new(raftsman_testkit::raftsman_binary());
    let output = command.args([tool, "--bootstrap-server", &cluster.bootstrap_servers()]).output().expect("it starts");
    (!output.status.success()).then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Waits until `health` names these offsets, and skips them.
fn skip_when_reported(cluster: &ProcessCluster, offsets: &str) {
    let arguments = ["--topic", "t", "--partition", "0", "--offsets", offsets];
    wait_until("health to name the offsets", WAIT_TIMEOUT, || {
        failure_of(cluster, "health").is_some_and(|printed| printed.contains(&arguments.join(" ")))
    });
    cluster.tools().run("skip-corrupt", &arguments).expect("the records are skipped");
    wait_until_healthy(cluster);
}

#[test]
fn the_only_replica_keeps_the_records_after_a_corrupt_batch_that_no_checkpoint_covers() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[("log.journal.bytes", "0")]));
    fill(&cluster, &[1]);
    cluster.node(1).kill();
    let data = cluster.node(1).data();
    fs::write(data.join("recovery-point-offset-checkpoint"), "0\n1\nt 0 1\n").expect("the file can be written");
    flip_bit(&data.join("t-0"), "record 25 ");
    cluster.node(1).start();
    skip_when_reported(&cluster, "25-25");
    assert_eq!(read(&cluster), Ok(Vec::from_iter((0..25).chain(26..RECORDS))));
}

#[test]
fn corrupt_objects_in_tiered_storage_are_reported_and_skipped() {
    let bucket = tempfile::tempdir().expect("a temporary directory can be made");
    let url = format!("file://{}", bucket.path().display());
    let settings = [
        ("remote.log.storage.system.enable", "true"),
        ("remote.storage.url", &url),
        ("remote.log.manager.task.interval.ms", "50"),
        ("log.retention.check.interval.ms", "50"),
    ];
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &settings));
    fill(&cluster, &[1]);
    let tiered = ["--alter", "--topic", "t", "--add-config", "remote.storage.enable=true,local.retention.ms=1"];
    cluster.tools().run("kafka-configs", &tiered).expect("the topic is tiered");
    wait_until("the records to leave the disk", WAIT_TIMEOUT, || {
        let start = cluster.tools().run("kafka-get-offsets", &["--topic", "t", "--time", "earliest-local"]);
        start.is_ok_and(|printed| printed.contains("t:0:30"))
    });
    let objects = super::files::by_kind(bucket.path()).into_values().flatten();
    let first = objects.filter(|path| path.extension().is_some_and(|it| it == "log")).min().expect("a piece exists");
    flip_bit(first.parent().expect("it is in a directory"), "record 12 ");
    let printed = failure_of(&cluster, "verify").expect("an object is corrupt");
    assert!(printed.contains("--offsets 12-12"), "{printed}");
    cluster.node(1).restart();
    skip_when_reported(&cluster, "12-12");

    fs::write(&first, []).expect("the piece can be truncated");
    wait_until("a consumer to reach the piece", WAIT_TIMEOUT, || {
        let request =
            ReadRequest { from: 0, max_bytes: 1, max_wait: Duration::from_millis(100), read_committed: false };
        let _may_fail = cluster.tools().ask(async |client| client.read_records(&partition(), request).await);
        failure_of(&cluster, "health").is_some()
    });
    skip_when_reported(&cluster, "0-9");
    cluster.node(1).restart();
    let remaining = Vec::from_iter((10..12).chain(13..RECORDS));
    assert_eq!(wait_until_some("the records", WAIT_TIMEOUT, || read(&cluster).ok()), remaining);
    cluster.tools().run("verify", &[]).expect("all objects are intact");
}
