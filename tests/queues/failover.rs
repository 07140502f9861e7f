//! Twenty workers share one partition while its leader and the coordinators are killed. They release 5% of the jobs,
//! and every `poison` job. For each delivery they print `job`, the offset, the milliseconds since the record's
//! timestamp, and 1 if they accept it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

use raftsman_client::ProducerRecord;
use raftsman_testkit::{Need, WAIT_TIMEOUT, python, repository, require, wait_until};

use super::rig::{configure_group, create_queue, job, options, start, submit};
use crate::compat::clients::java;
use crate::ecosystem::job::Job;
use crate::links::rig::at;

const KEYS: i64 = 1000;
const JOBS_PER_KILL: i64 = 3000;
/// The leaders of these topics are killed in turn.
const VICTIMS: [&str; 4] = ["jobs", "__share_group_state", "__consumer_offsets", "jobs"];

fn keyed_job(offset: i64) -> ProducerRecord {
    let value = if offset % 997 == 0 { "poison" } else { "job" };
    let due_in_ms = if offset % 11 == 0 { offset % 4000 } else { 0 };
    ProducerRecord { key: Some((offset % KEYS).to_string().into()), value: Some(value.into()), ..job(due_in_ms) }
}

fn deliveries(directory: &Path) -> Vec<[i64; 3]> {
    let printed = std::fs::read_to_string(directory.join("job.log")).expect("the workers have a log");
    assert!(!printed.contains("Exception in thread"), "a worker failed: {printed}");
    let lines = printed.split_inclusive('\n').filter_map(|line| line.strip_prefix("job ")?.strip_suffix('\n'));
    lines
        .map(|line| {
            Vec::from_iter(line.split(' ').map(|word| word.parse().expect("a number")))
                .try_into()
                .expect("a complete line")
        })
        .collect()
}

fn run(mut workers: Command) {
    let (mut cluster, side) = start(&options(3, &[("default.replication.factor", "3")]));
    let tools = cluster.tools();
    create_queue(&side);
    side.create_topic("dlq.jobs", 1, &[("errors.deadletterqueue.group.enable", "true")]);
    configure_group(
        &side,
        "share.delivery.order=key,share.retry.backoff.ms=100,errors.deadletterqueue.topic.name=dlq.jobs",
    );
    let directory = tempfile::tempdir().expect("a directory can be made");
    let _workers = Job::start(workers.arg(&side.0.servers), directory.path()).expect("the workers start");
    let mut end = 0;
    for topic in VICTIMS {
        submit(&side, (end..end + JOBS_PER_KILL).map(keyed_job));
        wait_until("the new jobs", 3 * WAIT_TIMEOUT, || {
            deliveries(directory.path()).iter().any(|it| it[0] > end + KEYS)
        });
        end += JOBS_PER_KILL;
        let victim = tools.leader(topic, 0);
        cluster.kill_and_wait_until_missed(victim, topic);
        cluster.node(victim).start();
        VICTIMS.iter().for_each(|topic| tools.wait_until_in_sync(topic, 3));
    }
    wait_until("all jobs to finish", 3 * WAIT_TIMEOUT, || {
        let offsets = tools.ask(async |client| client.share_offsets("workers").await);
        offsets.is_ok_and(|offsets| offsets[&at("jobs", 0)].start == Some(end))
    });

    let mut unfinished = BTreeSet::from_iter(0..end);
    let mut last_by_key = BTreeMap::new();
    for [offset, late_ms, is_accepted] in deliveries(directory.path()) {
        assert!(late_ms >= 0, "offset {offset} was {} ms early", -late_ms);
        let last = last_by_key.insert(offset % KEYS, offset);
        assert!(last <= Some(offset), "offset {offset} was delivered after {last:?}");
        if is_accepted == 1 {
            unfinished.remove(&offset);
        }
    }
    for letter in side.records(&at("dlq.jobs", 0), false) {
        let (_, offset) =
            letter.headers.into_iter().find(|(name, _)| name == "__dlq.errors.offset").expect("the header exists");
        unfinished.remove(&String::from_utf8_lossy(&offset.expect("a value")).parse::<i64>().expect("an offset"));
    }
    assert!(unfinished.is_empty(), "neither accepted nor dead letters: {unfinished:?}");
}

#[test]
#[ignore = "long: twenty Java consumers and four kills"]
fn java_workers_get_every_job_in_order_and_never_early() {
    require(&[Need::KafkaTools, Need::Jdk]);
    run(java(&repository().join("tests/queues/Workers.java").display().to_string()));
}

#[test]
#[ignore = "long: twenty confluent-kafka consumers and four kills"]
fn confluent_workers_get_every_job_in_order_and_never_early() {
    require(&[Need::Python]);
    run(python("queues/workers.py"));
}
