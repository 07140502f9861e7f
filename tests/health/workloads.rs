//! Cluster links and queues beside the applications.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread::scope;
use std::time::Duration;

use raftsman_testkit::ProcessCluster;

use super::oracle::Effect::{Risk, Warning};
use super::oracle::{Oracle, options};
use crate::links::rig::{self as links, LINK};
use crate::queues::rig::{job, submit, work};

/// A destination with the applications, and the source that it follows.
fn start_with_link() -> (Oracle, ProcessCluster) {
    let (source, source_admin) = links::start(&[]);
    source_admin.write("mirrored", "a b");
    let oracle = Oracle::start(&options(1, &links::SETTINGS));
    oracle.admin().follow(&source_admin, "");
    oracle.admin().wait_for_row("mirrored 0 following 2 2 0");
    oracle.expect_no_findings(1);
    (oracle, source)
}

#[test]
fn a_link_whose_source_is_down() {
    let (oracle, mut source) = start_with_link();
    source.node(1).kill();
    oracle.expect(Risk, "links");
    source.node(1).start();
    oracle.expect_recovery();
}

#[test]
fn a_paused_link() {
    let (oracle, _source) = start_with_link();
    oracle.run(&format!("link pause {LINK}"));
    oracle.expect(Warning, "link-paused");
    oracle.run(&format!("link resume {LINK}"));
    oracle.expect_recovery();
}

fn start_with_queue() -> Oracle {
    let oracle = Oracle::start(&options(1, &[]));
    oracle.run("queues create jobs --if-not-exists");
    oracle.expect_no_findings(1);
    oracle
}

#[test]
fn a_queue_whose_jobs_all_fail() {
    let oracle = start_with_queue();
    let admin = oracle.admin();
    let failed = scope(|scope| {
        let (deployed, fixed) = channel::<()>();
        let broken_worker = scope.spawn(move || {
            let seconds = std::iter::repeat_with(|| fixed.recv_timeout(Duration::from_secs(1)));
            let seconds = seconds.take_while(|waited| *waited == Err(RecvTimeoutError::Timeout));
            let fail_one = |_: &_| {
                submit(&admin, [job(0)]);
                work(&admin, 1, "--reject");
            };
            seconds.inspect(fail_one).count()
        });
        oracle.expect(Risk, "jobs-failing");
        drop(deployed);
        broken_worker.join().unwrap()
    });
    oracle.run("queues redrive jobs");
    work(&oracle.admin(), failed, "");
    oracle.expect_recovery();
}

#[test]
fn a_queue_without_workers() {
    let oracle = start_with_queue();
    submit(&oracle.admin(), [job(-3_600_000)]);
    oracle.expect(Warning, "no-workers");
    work(&oracle.admin(), 1, "");
    oracle.expect_recovery();
}

#[test]
fn a_queue_whose_dead_letter_topic_rejects_jobs() {
    const ACCEPTS: &str = "topics alter dlq.jobs -c errors.deadletterqueue.group.enable";
    let oracle = start_with_queue();
    oracle.run(&format!("{ACCEPTS}=false"));
    submit(&oracle.admin(), [job(0)]);
    work(&oracle.admin(), 1, "--reject");
    oracle.expect(Risk, "queues");
    oracle.run(&format!("{ACCEPTS}=true"));
    oracle.expect(Warning, "jobs-died");
    // Otherwise the warning would last for another minute.
    oracle.run("queues delete jobs --yes");
    oracle.expect_recovery();
}
