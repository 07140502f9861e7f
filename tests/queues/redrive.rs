//! A redrive adds each job once.

use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use raftsman_client::{Client, ClientOptions};
use raftsman_queues::{DeadLetters, Queue, QueueError, Redrive, RedriveOptions};
use raftsman_testkit::{WAIT_TIMEOUT, raftsman_binary, wait_until};
use serde_json::json;

use super::rig::{fail_jobs, options, start, wait_for_numbers, work};
use crate::links::rig::{Side, assert_has};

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
        side.run("groups reset jobs.redrive --to start");
        assert_has(&side.run("queues redrive jobs --job 0:7"), &["Redrove 1 job"]);
        assert_has(&side.run("queues redrive jobs -n 2"), &["Redrove 2 jobs"]);
        Ok(late.purge(client, Some(&[(0, 0..1)].into())).await?)
    });
    assert!(side.try_run("queues redrive jobs --job 0:7").is_err());
    side.run("groups delete jobs.redrive");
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
