//! Retention by age waits for unfinished jobs and unhandled dead letters.

use raftsman_client::{OffsetAt, ProducerRecord};
use raftsman_testkit::{WAIT_TIMEOUT, wait_until};
use serde_json::json;

use super::rig::{configure_group, job, options, start, submit, wait_for_numbers, work};
use crate::cluster::backup::restores::{directory_bucket, wait_for_backup};
use crate::links::rig::{Side, at};
use crate::links::streams::share;

const EAGER: (&str, &str) = ("log.retention.check.interval.ms", "50");

/// Writes two records that are older than all default retention times.
fn submit_old(side: &Side, topic: &str) {
    submit(side, vec![ProducerRecord { topic: topic.into(), ..job(-40 * 86_400_000) }; 2]);
}

fn log_start(side: &Side, topic: &str) -> i64 {
    side.offset(&at(topic, 0), OffsetAt::Earliest)
}

fn wait_until_expired(side: &Side, topic: &str) {
    let end = side.offset(&at(topic, 0), OffsetAt::Latest);
    wait_until(&format!("retention in {topic}"), WAIT_TIMEOUT, || log_start(side, topic) == end);
}

/// Returns once retention has worked twice on another topic, and so has had its chance in all.
fn let_retention_run(side: &Side) {
    side.run("topics create ordinary -p 1 --if-not-exists");
    for _ in 0..2 {
        submit_old(side, "ordinary");
        wait_until_expired(side, "ordinary");
    }
}

#[test]
fn jobs_and_dead_letters_expire_only_after_they_are_handled() {
    let (mut cluster, side) = start(&options(1, &[EAGER]));
    side.run("queues create jobs -p 1");
    submit_old(&side, "jobs");
    submit_old(&side, "dlq.jobs");
    cluster.node(1).restart();
    let_retention_run(&side);
    wait_for_numbers(&side, json!({ "unfinished": 2, "removed": 0 }));
    assert_eq!([log_start(&side, "jobs"), log_start(&side, "dlq.jobs")], [0, 0]);
    assert!(!side.wait_for_output("health", "OK").contains("retention will"));

    work(&side, 2, "");
    wait_until_expired(&side, "jobs");
    assert_eq!(log_start(&side, "dlq.jobs"), 0);
    side.run("queues purge jobs --dead-letters --yes");
    wait_until_expired(&side, "dlq.jobs");

    submit_old(&side, "jobs");
    side.run("queues alter jobs -c retention.ms=86400000");
    wait_for_numbers(&side, json!({ "unfinished": 0, "removed": 2 }));
}

#[test]
fn a_share_group_keeps_expired_records_only_while_it_is_a_queue() {
    let (_cluster, side) = start(&options(1, &[EAGER]));
    side.create_topic("jobs", 1, &[]);
    configure_group(&side, "share.retry.backoff.ms=1");
    side.run("kafka-share-groups --reset-offsets --group workers --topic jobs --to-earliest --execute");
    submit_old(&side, "jobs");
    let_retention_run(&side);
    assert_eq!(log_start(&side, "jobs"), 0);
    configure_group(&side, "share.retry.backoff.ms=0");
    wait_until_expired(&side, "jobs");
}

#[test]
fn a_queue_keeps_its_records_without_a_backoff_and_after_a_rollback_to_kafka() {
    let (mut cluster, side) = start(&options(1, &[EAGER]));
    let topics = ["jobs", "dlq.jobs", "mails", "dlq.mails"];
    for queue in ["jobs", "mails"] {
        side.run(&format!("queues create {queue} -p 1"));
    }
    side.run("kafka-configs --alter --group jobs --delete-config share.retry.backoff.ms");
    topics.iter().for_each(|topic| submit_old(&side, topic));
    let_retention_run(&side);
    assert_eq!(topics.map(|topic| log_start(&side, topic)), [0; 4]);

    let node = cluster.node(1);
    node.stop(WAIT_TIMEOUT);
    node.start_command(&["takeover", "--back"]);
    assert!(node.wait_for_exit(WAIT_TIMEOUT).success(), "{}", node.output());
    node.wait_for_line(&["retention.ms=-1 is written to dlq.jobs, dlq.mails, jobs, mails,"]);
}

#[test]
fn jobs_in_the_second_topic_of_a_queue_block_a_rollback_to_kafka_until_they_are_kept() {
    let (mut cluster, side) = start(&options(1, &[]));
    side.run("queues create jobs -p 1");
    for (group, topic) in [("jobs", "urgent"), ("plain", "other")] {
        side.create_topic(topic, 1, &[]);
        side.run(&format!(
            "kafka-share-groups --reset-offsets --group {group} --topic {topic} --to-earliest --execute"
        ));
    }
    let node = cluster.node(1);
    node.stop(WAIT_TIMEOUT);
    node.start_command(&["takeover", "--back"]);
    assert!(!node.wait_for_exit(WAIT_TIMEOUT).success(), "{}", node.output());
    node.wait_for_line(&["Kafka would delete the unfinished jobs and dead letters of urgent:"]);

    cluster.start_nodes();
    side.run("topics alter urgent -c retention.ms=-1 --yes");
    let node = cluster.node(1);
    node.stop(WAIT_TIMEOUT);
    node.start_command(&["takeover", "--back"]);
    assert!(node.wait_for_exit(WAIT_TIMEOUT).success(), "{}", node.output());
}

#[test]
fn a_restore_keeps_expired_records_for_their_retention_time_and_jobs_until_they_are_finished() {
    let (_directory, url) = directory_bucket();
    let settings = |check_interval_ms| {
        [
            ("remote.log.storage.system.enable", "true"),
            ("remote.log.manager.task.interval.ms", "100"),
            ("backup.interval.ms", "500"),
            ("remote.storage.url", &*url),
            ("log.retention.check.interval.ms", check_interval_ms),
        ]
    };
    let (mut lost, old) = start(&options(1, &settings("3600000")));
    old.run("queues create jobs -p 1");
    old.create_topic("orders", 1, &[]);
    ["jobs", "orders"].iter().for_each(|topic| submit_old(&old, topic));
    wait_for_backup(&["--from", &url], &[("jobs", 2), ("orders", 2)]);
    lost.kill_all_at_once();

    let (_cluster, new) = start(&options(1, &settings("50")));
    new.run(&format!("restore --from {url}"));
    let_retention_run(&new);
    assert_eq!(new.read("orders"), "0:job 1:job");
    for topic in ["jobs", "orders"] {
        new.run(&format!("topics alter {topic} -c restore.timestamp.ms=1"));
    }
    wait_until_expired(&new, "orders");
    assert_eq!(share(&new, "jobs", 2), [0, 1]);
    wait_until_expired(&new, "jobs");
}
