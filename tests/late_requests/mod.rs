//! A request from a connection that its client has abandoned must not undo a later request. Protecting against that
//! must not harm a client whose requests are on time.
//!
//! Reading order: [`scenarios`], [`healthy`], [`client`] (the programs in `clients/`), [`proxy`], [`cluster`].

mod client;
mod cluster;
mod healthy;
mod proxy;
mod scenarios;

use std::process::Command;
use std::time::Instant;

use raftsman_testkit::NEWEST_KAFKA;

use client::ClientProcess;
use cluster::ProxiedCluster;
use scenarios::{LATE, Scenario, TIMELY};

/// Runs all scenarios even if one fails, so that the test reports every failure.
fn check(program: Command, scenarios: impl IntoIterator<Item = Scenario>) {
    let mut cluster = ProxiedCluster::start();
    let mut client = ClientProcess::spawn(&program, &cluster.bootstrap_servers());
    let mut failures = Vec::new();
    for scenario in scenarios {
        for &movement in scenario.moves {
            let started = Instant::now();
            let result = scenario.run(&mut cluster, &mut client, movement);
            let title = format!("{}, {movement:?}", scenario.name);
            println!("--- {title}, in {:.1?}: {}", started.elapsed(), result.as_ref().err().map_or("ok", |it| it));
            failures.extend(result.err().map(|error| format!("{title}: {error}")));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

fn check_all(program: Command) {
    check(program, LATE.into_iter().chain(TIMELY));
}

#[test]
#[ignore = "needs Python"]
fn only_late_requests_are_dropped_with_librdkafka() {
    check_all(client::script("librdkafka"));
}

#[test]
#[ignore = "needs Python"]
fn only_late_requests_are_dropped_with_kafka_python() {
    check_all(client::script("kafka_python"));
}

#[test]
#[ignore = "needs Java"]
fn only_late_requests_are_dropped_with_java_3_9() {
    check_all(client::java("3.9.1"));
}

#[test]
#[ignore = "needs Java"]
fn only_late_requests_are_dropped_with_the_newest_java() {
    check_all(client::java(NEWEST_KAFKA));
}

#[test]
#[ignore = "needs Go"]
fn only_late_requests_are_dropped_with_sarama() {
    let directory = tempfile::tempdir().unwrap();
    check_all(client::go("sarama", directory.path()));
}

#[test]
#[ignore = "needs Go"]
fn only_late_requests_are_dropped_with_franz_go() {
    let directory = tempfile::tempdir().unwrap();
    check_all(client::go("franz-go", directory.path()));
}

/// KafkaJS never repeats an EndTxn, so a connection that the broker closes by mistake fails its transaction.
#[test]
#[ignore = "needs Node.js"]
fn timely_requests_are_not_dropped_with_kafkajs() {
    check(client::kafkajs(), TIMELY);
}
