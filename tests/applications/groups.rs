//! `raftsman groups history`.

use raftsman_testkit::{ClusterOptions, ProcessCluster, signal_process};
use rustix::process::Signal;

use super::rig::{Library, Stage};
use crate::links::rig::assert_has;

fn settings(group: &str, client: &str, protocol: &str) -> String {
    let sessions = if protocol == "classic" { "session.timeout.ms=3000 heartbeat.interval.ms=500" } else { "" };
    format!("orders group.id={group} client.id={client} group.protocol={protocol} {sessions}")
}

fn four_incidents(library: Library, protocol: &str) {
    let stage = Stage::with_short_sessions(library);
    stage.side.create_topic("orders", 1, &[]);
    stage.side.write("orders", &vec!["x"; 100].join(" "));
    let slow = stage.start(&format!("slow {} max.poll.interval.ms=3000", settings("slow", "sloth", protocol)));

    let frozen = stage.start_ready(&format!("consume {}", settings("frozen", "iceberg", protocol)));
    signal_process(frozen.process.id(), Signal::STOP);

    let twin = |client| format!("consume {} group.instance.id=one", settings("twins", client, protocol));
    let twins = (stage.start_ready(&twin("castor")), stage.start(&twin("pollux")));
    let duplicate = stage.finding("groups history twins", "duplicate-instance-id");
    assert_has(&duplicate.to_string(), &["castor at 127.", "pollux at 127.", "group.instance.id one"]);
    drop(twins);

    for _ in 0..3 {
        drop(stage.start_ready(&format!("consume {}", settings("crashing", "phoenix", protocol))));
    }
    let crashes = stage.finding("groups history crashing", "session-timeouts");
    assert_has(&crashes.to_string(), &["phoenix at 127.", "It crashes"]);

    let printed = stage.side.wait_for_output("groups history frozen", "session-timeout iceberg 127.");
    assert_has(&printed, &["no heartbeat for 3 s"]);

    // Only Java's classic consumer gives a reason.
    let kind = if (library, protocol) == (Library::Java, "classic") { "slow-processing" } else { "rejoins" };
    let finding = stage.finding("groups history slow", kind);
    assert_has(&finding.to_string(), &["sloth at 127.", "max.poll.interval.ms (3 s)"]);
    assert_eq!(stage.finding("groups describe slow", kind)["client_id"], "sloth");
    drop(slow);
}

#[test]
#[ignore = "needs Python"]
fn incidents_of_librdkafka_in_classic_groups() {
    four_incidents(Library::Librdkafka, "classic");
}

#[test]
#[ignore = "needs Python"]
fn incidents_of_librdkafka_in_consumer_groups() {
    four_incidents(Library::Librdkafka, "consumer");
}

#[test]
#[ignore = "needs a JDK"]
fn incidents_of_java_in_classic_groups() {
    four_incidents(Library::Java, "classic");
}

#[test]
#[ignore = "needs a JDK"]
fn incidents_of_java_in_consumer_groups() {
    four_incidents(Library::Java, "consumer");
}

/// All 20 consumers have the default client ID and the same host.
#[test]
#[ignore = "needs Python"]
fn a_rolling_deployment_gives_no_finding() {
    let stage = Stage::new(Library::Librdkafka);
    stage.side.create_topic("orders", 40, &[]);
    let fleets = [
        ("new", "group.protocol=consumer"),
        ("eager", "heartbeat.interval.ms=200"),
        ("cooperative", "heartbeat.interval.ms=200 partition.assignment.strategy=cooperative-sticky"),
    ];
    for (group, fleet) in
        fleets.map(|(group, it)| (group, stage.start(&format!("deploy orders group.id={group} {it}"))))
    {
        fleet.wait_until_ready();
        let history = stage.json(&format!("groups history {group}"));
        let departures = history["events"].as_array().unwrap().iter().filter(|event| event["event"] == "left");
        assert_eq!(departures.map(|event| event["count"].as_i64().unwrap()).sum::<i64>(), 20, "{history}");
        assert_eq!(history["findings"], serde_json::json!([]), "{history}");
    }
}

#[test]
fn a_new_coordinator_says_that_its_history_is_new() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    let side = crate::links::rig::Side(cluster.access());
    side.create_topic("orders", 1, &[]);
    side.write("orders", "a");
    side.run("consume orders --group billing -n 1");
    assert_has(&side.run("groups history billing"), &["joined", "rebalanced", "left"]);
    cluster.node(1).restart();
    let printed = side.wait_for_output("groups history billing", "No events are known.");
    assert_has(&printed, &["Earlier events are unknown, because broker 1 became the coordinator then."]);
    assert_has(&side.try_run("groups history biling").unwrap_err(), &["did you mean billing?"]);
}
