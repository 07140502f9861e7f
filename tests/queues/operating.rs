//! Retention, and the commands that change a queue.

use std::process::Command;

use raftsman_testkit::raftsman_binary;
use serde_json::json;

use super::rig::{LATER_MS, fail_jobs, job, options, start, submit, wait_for_numbers};
use crate::links::rig::{assert_has, at};

#[test]
fn health_warns_before_jobs_are_removed_and_remembers_them_after_a_restart() {
    let (mut cluster, side) = start(&options(1, &[]));
    side.run("queues create jobs -p 1 -c retention.ms=518400000");
    submit(&side, vec![job(-4 * 86_400_000); 50]);
    wait_for_numbers(&side, json!({ "ready": 50, "removed": 0 }));
    side.wait_for_output("health", "raftsman topics alter jobs -c retention.ms=-1");
    side.run("queues alter jobs -c retention.ms=-1 -c retention.bytes=500B");
    side.wait_for_output("health", "raftsman topics alter jobs -c retention.bytes=-1");
    side.delete_records("jobs", 50);
    side.wait_for_output("health", "removed up to 50 unfinished jobs");
    cluster.node(1).restart();
    wait_for_numbers(&side, json!({ "unfinished": 0, "removed": 50 }));
    side.run("queues purge jobs");
    assert!(!side.wait_for_output("health", "OK").contains("unfinished jobs"));
}

#[test]
fn dead_jobs_are_a_warning() {
    let (_cluster, side) = start(&options(1, &[]));
    side.run("queues create jobs -p 1");
    fail_jobs(&side, 3);
    side.wait_for_output("health", "Warning: group jobs in jobs: 3 jobs have become dead letters");
}

#[test]
fn the_commands_leave_a_topic_to_its_other_readers() {
    let (_cluster, side) = start(&options(1, &[]));
    side.create_topic("jobs", 1, &[("cleanup.policy", "delete")]);
    side.run("queues create jobs --job-timeout 5m");
    fail_jobs(&side, 3);
    side.run("groups reset audit --topic jobs --to start");
    let alter = "queues alter jobs --attempts 7 --max-delay 1d";
    assert_has(&side.try_run(alter).unwrap_err(), &["group audit also uses topic jobs"]);
    assert_has(&side.run("queues describe jobs"), &["share.delivery.count.limit 5"]);
    side.run(&format!("{alter} --allow-shared-topic"));
    assert_has(&side.run("queues describe jobs"), &["share.delivery.count.limit 7", "lock.duration.ms 300000"]);
    submit(&side, [job(LATER_MS), job(0)]);
    side.run("queues purge jobs --dry-run");
    side.run("queues purge jobs --dead-letters --job 0:1");
    wait_for_numbers(&side, json!({ "ready": 1, "scheduled": 1, "dead_letters": 2, "worker_count": 0 }));
    assert_has(&side.run("queues purge jobs"), &["Purged 2 unfinished jobs"]);
    assert_has(&side.run("queues purge jobs --dead-letters"), &["Purged 2 dead letters"]);
    wait_for_numbers(&side, json!({ "unfinished": 0, "dead_letters": 0, "removed": 0 }));
    side.run("groups delete audit");
    assert_has(&side.run("queues delete jobs"), &["Deleted topic dlq.jobs"]);
    assert_eq!(side.records(&at("jobs", 0), false).len(), 5);
}

#[test]
fn queues_that_share_a_dead_letter_topic_count_only_their_own() {
    let (_cluster, side) = start(&options(1, &[]));
    side.run("queues create jobs -p 1 --job-timeout 5m --dead-letter-topic dlq.all");
    fail_jobs(&side, 3);
    let create = "queues create other --dead-letter-topic dlq.all -c max.message.bytes=5000000 -b";
    let created = Command::new(raftsman_binary()).args(create.split(' ')).arg(&side.0.servers).output().unwrap();
    assert_has(&String::from_utf8_lossy(&created.stderr), &["raised max.message.bytes of topic dlq.all"]);
    side.wait_for_output("queues describe other", "dlq.all");
    assert_has(&side.run("queues list"), &["jobs jobs 0 0 3 dlq.all", "other other 0 0 0 dlq.all"]);
    assert_has(&side.try_run("queues purge other --dead-letters --job 0:1").unwrap_err(), &["no such dead letter"]);
    side.run("queues purge jobs --dead-letters --job 0:1");
    assert_has(&side.run("queues purge other --dead-letters"), &["Purged 0 dead letters"]);
    wait_for_numbers(&side, json!({ "dead_letters": 2 }));
}

#[test]
fn an_applied_queue_is_complete_without_a_worker() {
    let (_cluster, side) = start(&options(1, &[]));
    side.run("queues create jobs -p 1 --attempts 3");
    // This group was configured by hand, and need not read the topic of its name.
    side.create_topic("orders", 1, &[]);
    let settings = "share.auto.offset.reset=earliest,share.retry.backoff.ms=5,errors.deadletterqueue.topic.name=dlq.o";
    side.run(&format!("kafka-configs --alter --group orders --add-config {settings}"));
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, side.run("export --only topics,groups")).unwrap();
    side.run("queues delete jobs");
    side.run(&format!("apply {}", file.path().display()));
    assert!(!side.run("groups list").contains("orders"));
    submit(&side, [job(0)]);
    wait_for_numbers(&side, json!({ "ready": 1 }));
    for command in ["groups delete jobs", "groups delete-offsets jobs --topic jobs"] {
        assert_has(&side.try_run(command).unwrap_err(), &["they would run again"]);
    }
    side.run("kafka-share-groups --delete --group jobs");
    assert_has(&side.run("queues list"), &["jobs jobs 0 1 0 dlq.jobs"]);
}
