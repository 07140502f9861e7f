//! Queues and their dead letters.

use raftsman_queues::{DeadLetters, Queue, Redrive, RedriveOptions};
use raftsman_testkit::{WAIT_TIMEOUT, released_binary, wait_until};
use serde_json::json;

use super::rig::{Rig, values};
use crate::links::rig::{Side, assert_has, at};
use crate::links::streams::share;
use crate::queues::rig::{fail_jobs, wait_for_numbers, work};

fn start_and_lag(side: &Side) -> (Option<i64>, Option<i64>) {
    let offsets = side.call(async |client| client.share_offsets("jobs").await).expect("the group has offsets");
    (offsets[&at("jobs", 0)].start, offsets[&at("jobs", 0)].lag)
}

/// Fails if the group ever has a known lag other than `lag`.
#[track_caller]
fn assert_position(side: &Side, start: i64, lag: i64) {
    let mut position = (None, None);
    wait_until("a known lag", WAIT_TIMEOUT, || {
        position = start_and_lag(side);
        position.1.is_some()
    });
    assert_eq!(position, (Some(start), Some(lag)));
}

#[test]
fn a_queue_delivers_the_jobs_that_follow_an_unclean_election() {
    let mut rig = Rig::start(&[]);
    rig.create_replicated("jobs", &[]);
    rig.side.run("queues create jobs --job-timeout 5m");
    rig.side.write("jobs", &values(0..3));
    assert_eq!(share(&rig.side, "jobs", 3), [0, 1, 2]);
    rig.lose("jobs", |side| {
        side.write("jobs", &values(3..8));
        assert_eq!(share(side, "jobs", 5), [3, 4, 5, 6, 7]);
    });
    rig.side.write("jobs", &values(3..10));
    assert_position(&rig.side, 3, 7);
    rig.fail_over("jobs");
    wait_for_numbers(&rig.side, json!({ "unfinished": 7, "ready": 7 }));
    assert_eq!(share(&rig.side, "jobs", 7), Vec::from_iter(3..10));

    // A purge holds through a failover, except in the records that are lost.
    rig.side.write("jobs", &values(10..12));
    rig.side.wait_for_output("queues purge jobs --yes", "Purged 2");
    rig.fail_over("jobs");
    assert_position(&rig.side, 12, 0);
    rig.lose("jobs", |side| {
        side.write("jobs", &values(12..20));
        side.run("queues purge jobs --yes");
    });
    rig.side.write("jobs", &values(12..21));
    assert_position(&rig.side, 12, 9);
    assert_eq!(share(&rig.side, "jobs", 9), Vec::from_iter(12..21));
}

#[test]
#[ignore = "long: builds release 0.5.0"]
fn a_rolling_upgrade_and_a_rollback_repeat_no_job() {
    let release = released_binary("079714f").expect("the release can be built");
    let mut rig = Rig::start_program(Some(release.clone()), &[]);
    rig.create_replicated("jobs", &[]);
    rig.side.run("queues create jobs --job-timeout 5m");
    let mut end = 0;
    // An old coordinator serves new leaders, and then a new coordinator serves old leaders.
    let old = Some(release);
    for (id, program) in [(2, None), (3, None), (1, None), (2, old.clone()), (3, old.clone()), (1, old), (1, None)] {
        rig.side.write("jobs", "run");
        assert_eq!(share(&rig.side, "jobs", 1), [end]);
        rig.fail_over("jobs");
        // An offset reset leaves the state's own leader epoch behind that of the records.
        rig.side.write("jobs", "purged");
        rig.side.wait_for_output("queues purge jobs --yes", "Purged");
        end += 2;
        rig.restart(id, program);
        rig.fail_over("jobs");
        assert_position(&rig.side, end, 0);
    }
    [2, 3].into_iter().for_each(|id| rig.restart(id, None));
    rig.lose("jobs", |side| {
        side.write("jobs", "lost");
        assert_eq!(share(side, "jobs", 1), [end]);
    });
    rig.side.write("jobs", "new");
    assert_eq!(share(&rig.side, "jobs", 1), [end]);
}

fn queue_with_replicated_dead_letters() -> Rig {
    let rig = Rig::start(&[]);
    rig.create("jobs", &[1], &[]);
    rig.create_replicated("dlq.jobs", &[("errors.deadletterqueue.group.enable", "true")]);
    rig.side.run("queues create jobs --job-timeout 5m");
    rig
}

#[test]
fn a_redrive_finds_the_dead_letters_that_follow_an_unclean_election() {
    let mut rig = queue_with_replicated_dead_letters();
    fail_jobs(&rig.side, 2);
    assert_has(&rig.side.run("queues redrive jobs"), &["Redrove 2 jobs"]);
    work(&rig.side, 2, "");
    rig.fail_over("dlq.jobs");
    wait_for_numbers(&rig.side, json!({ "unfinished": 0, "dead_letters": 0 }));

    for flags in ["--no-transactions", ""] {
        // The redrive is killed before its end, so both the record and the journal have the lost offsets.
        rig.lose("dlq.jobs", |side| {
            fail_jobs(side, 5);
            let redriven = side.call(async |client| {
                let queue = Queue::load(&client, "jobs").await?;
                let mut killed = Redrive::new(&client, &queue, RedriveOptions::default()).await.unwrap();
                while killed.step().await.unwrap() {}
                Ok(killed.tally.redriven)
            });
            assert_eq!(redriven.unwrap(), 5);
            work(side, 5, "");
        });
        fail_jobs(&rig.side, 7);
        assert_has(&rig.side.run(&format!("queues redrive jobs -n 1 {flags}")), &["Redrove 1 job"]);
        assert_has(&rig.side.run(&format!("queues redrive jobs {flags}")), &["Redrove 6 jobs"]);
        work(&rig.side, 7, "");
    }
}

#[test]
fn a_purge_that_began_before_an_unclean_election_spares_the_later_dead_letters() {
    let mut rig = queue_with_replicated_dead_letters();
    let mut letters = None;
    rig.lose("dlq.jobs", |side| {
        fail_jobs(side, 5);
        let loaded =
            side.call(async |client| Ok(DeadLetters::load(&client, &Queue::load(&client, "jobs").await?).await));
        letters = loaded.unwrap().ok();
    });
    fail_jobs(&rig.side, 7);
    rig.side.call(async |client| letters.unwrap().purge(&client, None).await).unwrap();
    assert_has(&rig.side.run("queues redrive jobs"), &["Redrove 7 jobs"]);
}
