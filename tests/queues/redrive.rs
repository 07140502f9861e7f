//! A redrive adds each job once.

use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use raftsman_client::{Client, ClientOptions};
use raftsman_queues::{DeadLetters, Queue, QueueError, Redrive, RedriveOptions};
use raftsman_testkit::{WAIT_TIMEOUT, raftsman_binary, wait_until};
use serde_json::json;

use super::rig::{fail_jobs, options, start, wait_for_numbers, work};
use crate::links::rig::{Side, assert_has, at};

/// Checks that exactly the jobs 0 to `count` are in the queue, by running them.
fn assert_each_runs_once(side: &Side, count: usize) {
    wait_for_numbers(side, json!({ "ready": count, "dead_letters": 0 }));
    let mut ran = Vec::from_iter(work(side, count, "").lines().map(|line| line.parse::<usize>().expect("a number")));
    ran.sort_unstable();
    assert!(ran.into_iter().eq(0..count), "jobs are missing or repeated");
    wait_for_numbers(side, json!({ "unfinished": 0 }));
}

fn with_queue(side: &Side, steps: impl AsyncFnOnce(&Client, &Queue) -> Result<(), QueueError>) {
    let outcome = tokio::runtime::Runtime::new().expect("a runtime can be made").block_on(async {
        let client = Client::connect(&side.0.servers, ClientOptions::default()).await?;
        steps(&client, &Queue::load(&client, "jobs").await?).await
    });
    outcome.expect("the steps succeed");
}

async fn reset_only_the_record(client: &Client) -> Result<(), QueueError> {
    Ok(client.alter_share_offsets("jobs.redrive", &[(at("dlq.jobs", 0), 0)].into()).await?)
}

/// Redrives all dead letters, and stops like a command that is killed between its commit and the update of the record.
fn leave_batch_in_journal(side: &Side) {
    with_queue(side, async |client, queue| {
        let mut killed = Redrive::new(client, queue, RedriveOptions::default()).await?;
        while killed.step().await? {}
        reset_only_the_record(client).await
    });
}

#[test]
fn a_reset_includes_the_batch_of_a_killed_redrive() {
    let (_cluster, side) = start(&options(1, &[]));
    side.run("queues create jobs -p 1 --job-timeout 5m");
    fail_jobs(&side, 10);
    leave_batch_in_journal(&side);
    wait_for_numbers(&side, json!({ "dead_letters": 0 }));
    side.run("groups reset jobs.redrive --to start");
    wait_for_numbers(&side, json!({ "dead_letters": 10 }));
}

#[test]
fn a_user_without_permissions_for_the_journal_does_not_repeat_a_killed_redrive() {
    let authorizer = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let (_cluster, side) = start(&options(1, &[authorizer, ("allow.everyone.if.no.acl.found", "true")]));
    side.run("queues create jobs -p 1 --job-timeout 5m");
    fail_jobs(&side, 10);
    leave_batch_in_journal(&side);
    side.run("kafka-acls --add --allow-principal User:admin --operation Read --group jobs.redrive.journal");
    wait_until("the ACL to apply", WAIT_TIMEOUT, || side.try_run("groups describe jobs.redrive.journal").is_err());
    assert_has(&side.run("queues redrive jobs"), &["Redrove 0 jobs"]);
    assert_each_runs_once(&side, 10);
}

#[test]
fn the_record_survives_a_kill_a_late_write_and_its_deletion() {
    let (_cluster, side) = start(&options(1, &[]));
    side.run("queues create jobs -p 1 --job-timeout 5m");
    fail_jobs(&side, 10);
    with_queue(&side, async |client, queue| {
        let mut late = DeadLetters::load(client, queue).await?;
        let mut killed =
            Redrive::new(client, queue, RedriveOptions { max_jobs: Some(1), ..Default::default() }).await?;
        while killed.step().await? {}
        // This is the state after a kill between the commit and the update of the record.
        reset_only_the_record(client).await?;
        assert_has(&side.run("queues redrive jobs --job 0:7"), &["Redrove 1 job"]);
        assert_has(&side.run("queues redrive jobs -n 2"), &["Redrove 2 jobs"]);
        Ok(late.purge(client, Some(&[(0, 0..1)].into())).await?)
    });
    assert!(side.try_run("queues redrive jobs --job 0:7").is_err());
    for command in ["delete jobs.redrive", "delete jobs.redrive.journal", "reset jobs.redrive.journal --to end"] {
        assert_has(&side.try_run(&format!("groups {command}")).unwrap_err(), &["must stay as long as the queue"]);
    }
    side.run("kafka-share-groups --delete --group jobs.redrive");
    assert_has(&side.run("queues redrive jobs"), &["Redrove 6 jobs"]);
    assert_each_runs_once(&side, 10);
    side.run("groups reset jobs.redrive --to start");
    wait_for_numbers(&side, json!({ "dead_letters": 10 }));
}

#[test]
fn two_redrives_that_take_turns_repeat_nothing() {
    let (_cluster, side) = start(&options(1, &[]));
    side.run("queues create jobs -p 1 --job-timeout 5m");
    for level in ["read_committed", "read_uncommitted"] {
        side.run(&format!("kafka-configs --alter --group jobs --add-config share.isolation.level={level}"));
        fail_jobs(&side, 150);
        with_queue(&side, async |client, queue| {
            let mut first = Redrive::new(client, queue, RedriveOptions::default()).await?;
            let mut second = Redrive::new(client, queue, RedriveOptions::default()).await?;
            while first.step().await? | second.step().await? {}
            assert_eq!(first.tally.warnings.is_empty(), level == "read_committed");
            Ok(())
        });
        assert_each_runs_once(&side, 150);
    }
}

#[test]
fn redrives_with_and_without_transactions_notice_each_other() {
    let (_cluster, side) = start(&options(1, &[]));
    side.run("queues create jobs -p 1 --job-timeout 5m");
    fail_jobs(&side, 10);
    with_queue(&side, async |client, queue| {
        let limited = |jobs| RedriveOptions { max_jobs: Some(jobs), ..Default::default() };
        let options = RedriveOptions { without_transactions: Some("test".to_owned()), ..limited(2) };
        let mut plain = Redrive::new(client, queue, options).await?;
        plain.step().await?;
        let mut killed = Redrive::new(client, queue, limited(3)).await?;
        while killed.step().await? {}
        // Only the journal has the killed redrive's batch.
        reset_only_the_record(client).await?;
        while plain.step().await? {}
        let mut paused = Redrive::new(client, queue, RedriveOptions::default()).await?;
        paused.step().await?;
        side.run("queues redrive jobs --no-transactions -n 2");
        while paused.step().await? {}
        Ok(())
    });
    assert_each_runs_once(&side, 10);
}

#[test]
fn a_redrive_works_in_a_cluster_that_is_too_small_for_transactions() {
    let (_cluster, side) = start(&options(1, &[("transaction.state.log.replication.factor", "3")]));
    side.run("queues create jobs -p 1 --job-timeout 5m");
    fail_jobs(&side, 3);
    with_queue(&side, async |_, queue| {
        let options = ClientOptions { api_timeout: Duration::from_secs(15), ..Default::default() };
        let client = Client::connect(&side.0.servers, options).await?;
        let mut run = Redrive::new(&client, queue, RedriveOptions::default()).await?;
        while run.step().await? {}
        assert_has(&run.tally.warnings.concat(), &["cannot create __transaction_state"]);
        Ok(())
    });
    assert_each_runs_once(&side, 3);
}

#[test]
fn a_redrive_names_the_missing_permission_on_the_dead_letters() {
    let authorizer = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let (_cluster, side) = start(&options(1, &[authorizer, ("allow.everyone.if.no.acl.found", "true")]));
    side.run("queues create jobs -p 1 --job-timeout 5m");
    fail_jobs(&side, 1);
    side.run("kafka-acls --add --allow-principal User:* --operation Describe --topic dlq.jobs");
    wait_until("the ACL to apply", WAIT_TIMEOUT, || side.try_run("queues redrive jobs --dry-run").is_err());
    assert_has(&side.try_run("queues redrive jobs").unwrap_err(), &["needs Read on the topic dlq.jobs"]);
}

#[test]
#[ignore = "long: kills nodes"]
fn each_job_runs_once_more_although_commands_and_brokers_are_killed() {
    const JOBS: usize = 10_000;
    let (mut cluster, side) = start(&options(3, &[("default.replication.factor", "3")]));
    side.run("queues create jobs -p 3 --job-timeout 5m");
    fail_jobs(&side, JOBS);
    side.run("queues redrive jobs -n 1");
    for _ in 0..3 {
        let mut duration = Duration::ZERO;
        wait_until("a redrive to succeed", WAIT_TIMEOUT, || {
            let started = Instant::now();
            let outcome = side.try_run("queues redrive jobs -n 150");
            duration = started.elapsed().min(Duration::from_secs(1));
            outcome.is_ok()
        });
        let pause = || std::thread::sleep(duration.mul_f64(rand::random_range(0.2..1.2)));
        let mut command = Command::new(raftsman_binary());
        command.args(["queues", "redrive", "jobs", "-n", "150", "-b", &side.0.servers]).stdout(Stdio::null());
        for _ in 0..15 {
            let mut redrive = command.spawn().unwrap();
            pause();
            redrive.kill().unwrap();
            redrive.wait().unwrap();
        }
        let redrives = [command.spawn().unwrap(), command.spawn().unwrap()];
        pause();
        let victim = rand::random_range(1..=3);
        cluster.kill_and_wait_until_missed(victim, "jobs");
        cluster.node(victim).start();
        for mut redrive in redrives {
            redrive.wait().unwrap();
        }
        for topic in ["jobs", "dlq.jobs", "__transaction_state", "__share_group_state", "__consumer_offsets"] {
            cluster.tools().wait_until_in_sync(topic, 3);
        }
    }
    wait_until("the last redrive", WAIT_TIMEOUT, || side.try_run("queues redrive jobs").is_ok());
    assert_each_runs_once(&side, JOBS);
}
