//! `raftsman clients`, and a group that a transaction blocks.

use raftsman_client::{ClientOptions, Producer, ProducerOptions};
use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, wait_until_some};

use super::rig::{Library, Stage};
use crate::links::rig::{Side, assert_has, record};

fn four_incidents(library: Library) {
    let mut stage = Stage::new(library);
    stage.side.create_topic("orders", 1, &[]);
    stage.side.create_topic("payments", 1, &[]);
    stage.side.create_topic("uploads", 1, &[("max.message.bytes", "50000")]);
    let _leak = stage.start_ready("leak orders");
    let _forgotten =
        stage.start_ready("forget payments client.id=teller transactional.id=till-7 transaction.timeout.ms=600000");
    let _reader =
        stage.start_ready("consume payments group.id=ledger client.id=ledger-1 isolation.level=read_committed");

    drop(stage.start_ready("oversized uploads client.id=importer"));
    let rejected = stage.finding("clients --topic uploads", "rejected-writes");
    assert_has(
        &rejected.to_string(),
        &["importer at 127.", "to uploads rejected with MESSAGE_TOO_LARGE", "max.message.bytes"],
    );
    stage.cluster.node(1).wait_for_line(&[
        "rejected a write with MESSAGE_TOO_LARGE",
        "\"importer\"",
        "\"uploads\"",
        "127.",
    ]);

    let flood = stage.start_ready("flood orders client.id=firehose");
    assert_has(&stage.finding("clients", "heavy-writer").to_string(), &["firehose at 127.", "mostly to orders"]);
    drop(flood);

    let name = if library == Library::Java { "producer-* at 127." } else { "rdkafka at 127." };
    assert_has(&stage.finding("clients", "idle-connections").to_string(), &[name]);
    let members = stage.json("clients --group ledger");
    assert_eq!(members["clients"].as_array().map(Vec::len), Some(1), "{members}");
    assert_eq!(members["clients"][0]["topics"][0]["topic"], "payments");

    let blocking = wait_until_some("a blocking transaction", WAIT_TIMEOUT, || {
        stage.json("groups describe ledger").get("blocking_transactions").cloned()
    });
    assert_has(&blocking.to_string(), &["Transaction till-7 of teller at 127.", "payments-0 at offset 0"]);
}

#[test]
#[ignore = "needs Python"]
fn incidents_of_librdkafka_producers() {
    four_incidents(Library::Librdkafka);
}

#[test]
#[ignore = "needs a JDK"]
fn incidents_of_java_producers() {
    four_incidents(Library::Java);
}

#[test]
fn names_stay_text_and_a_missing_broker_is_named() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(3, &[]));
    let side = Side(cluster.access());
    cluster.tools().create_topic("orders", 3, 3);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let options = ClientOptions { client_id: "a\x1b[2J\u{9b}\u{202e}\nb".to_owned(), ..ClientOptions::default() };
    runtime.block_on(async {
        let producer = Producer::new(side.0.connect(options).await.unwrap(), ProducerOptions::default());
        for partition in 0..3 {
            producer.send(record("orders", partition, "x")).await.unwrap().await.unwrap();
        }
    });
    for format in ["", "--json"] {
        let printed = side.run(&format!("clients --topic orders {format}"));
        assert!(printed.contains("[2J") && !printed.contains(['\x1b', '\u{9b}', '\u{202e}']), "{printed:?}");
    }
    assert_eq!(side.run("clients").lines().count(), 2, "brokers and the command itself are no clients");
    cluster.kill_and_wait_until_missed(3, "orders");
    assert_has(&side.try_run("clients").unwrap_err(), &["the clients of broker 3 are unknown"]);
}
