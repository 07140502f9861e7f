use std::process::Command;

use raftsman_testkit::{WAIT_TIMEOUT, raftsman_binary, wait_until};

use super::rig::{configure_group, create_queue, job, options, start, submit};
use crate::links::rig::at;

#[test]
fn failed_jobs_wait_for_their_dead_letter_topic_and_health_has_the_remedy() {
    const REMEDY: &str = "topics alter dlq.jobs -c errors.deadletterqueue.group.enable=true";
    let (_cluster, side) = start(&options(1, &[]));
    create_queue(&side);
    side.create_topic("dlq.jobs", 1, &[]);
    configure_group(&side, "errors.deadletterqueue.topic.name=dlq.jobs");
    submit(&side, vec![job(0); 3]);
    side.run("kafka-console-share-consumer --topic jobs --group workers --reject --max-messages 3");
    wait_until("health to fail", WAIT_TIMEOUT, || {
        let output = Command::new(raftsman_binary()).args(["health", "-b", &side.0.servers]).output().unwrap();
        let report = String::from_utf8_lossy(&output.stdout);
        !output.status.success() && report.contains("Queue blocked: group workers in jobs-0") && report.contains(REMEDY)
    });
    side.run(REMEDY);
    wait_until("the dead letters", WAIT_TIMEOUT, || side.records(&at("dlq.jobs", 0), false).len() >= 3);
    wait_until("health to pass", WAIT_TIMEOUT, || side.try_run("health").is_ok());
}

#[test]
#[ignore = "long: runs three nodes"]
fn health_reports_a_blocked_leader_whose_share_coordinator_has_other_settings() {
    let (_cluster, side) = start(&options(3, &[]));
    side.run("kafka-configs --alter --broker 1 --add-config errors.deadletterqueue.auto.create.topics.enable=true");
    side.run(
        "kafka-topics --create --topic __share_group_state --replica-assignment 1 --config cleanup.policy=compact",
    );
    side.run("kafka-topics --create --topic jobs --replica-assignment 2");
    configure_group(&side, "share.auto.offset.reset=earliest,share.retry.backoff.ms=1000");
    configure_group(&side, "errors.deadletterqueue.topic.name=dlq.jobs");
    submit(&side, [job(0)]);
    side.run("kafka-console-share-consumer --topic jobs --group workers --reject --max-messages 1");
    wait_until("health to name the cause", WAIT_TIMEOUT, || {
        let output = Command::new(raftsman_binary()).args(["health", "-b", &side.0.servers]).output().unwrap();
        !output.status.success() && String::from_utf8_lossy(&output.stdout).contains("dlq.jobs does not exist")
    });
}
