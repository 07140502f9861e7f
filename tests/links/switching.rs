//! Following a Raftsman cluster, and switching over with `promote` or `failover`.

use std::time::{Duration, Instant};

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, http, wait_until};

use super::rig::{End, LINK, SETTINGS, Side, assert_has, at, start};
use crate::cluster::registry::rig::{RegistryCluster, record_named};

#[test]
fn topics_settings_and_offsets_follow_until_their_promotion() {
    let ((_source, old), (_destination, new)) = (start(&[("log.retention.ms", "987654321")]), start(&[]));
    old.write("orders", "a b c");
    old.write("other", "x");
    old.write("taken", "theirs");
    new.write("taken", "ours");
    let topics = "--topics orders|later|taken --exclude-topics tak.* --throttle 5MB";
    assert_has(&new.follow(&old, &format!("{topics} --dry-run")), &["orders 1", "Note: taken", "would mirror"]);
    assert_has(&new.run("link list"), &["no links"]);
    new.follow(&old, topics);
    assert_has(&new.follow(&old, topics), &["already exists"]);
    for verb in ["pause", "resume", "promote", "failover", "recopy"] {
        new.run(&format!("link {verb} east --topic orders --dry-run"));
        assert_has(&new.try_run(&format!("link {verb} west --topic orders")).unwrap_err(), &["link west"]);
    }
    assert_has(&new.wait_for_row("orders 0 following 3 3 0"), &["5000000 B/s"]);
    new.assert_read_only("orders");
    new.try_run("link delete east").expect_err("the link has mirror topics");
    new.wait_for_output("health", "Link: east Status: following Lag: 0");
    assert_has(&new.run("kafka-configs --describe --topic orders"), &["retention.ms=987654321"]);

    old.write("later", "l m");
    old.run("kafka-topics --alter --topic orders --partitions 2");
    old.delete_records("orders", 1);
    old.commit("orders", 2);
    new.wait_for_row("later 0 following 2");
    new.wait_for_row("orders 1 following 0");
    new.wait_for_output("kafka-get-offsets --topic orders --time earliest", "orders:0:1");
    wait_until("the group's offset", WAIT_TIMEOUT, || new.committed("orders") == Some(2));

    new.run("link pause east");
    assert_has(&new.run("link pause east"), &["nothing to change"]);
    old.write("orders", "d");
    new.wait_for_output("link list", "east paused 2 unknown");
    new.wait_for_output("health", "Warning: link east is paused");
    assert_eq!(new.read("orders"), "1:b 2:c");
    new.run("link resume east");
    new.promote("--topic orders");
    new.write("orders", "e");
    new.assert_read_only("later");

    old.commit("orders", 3);
    old.commit("later", 1);
    new.wait_for_output(
        "link describe",
        "offset 3 of the promoted partition orders-0 in the source cluster, but only 2",
    );
    new.try_run("link promote east --dry-run").expect_err("the group would process a record again");
    assert_eq!(new.committed("orders"), Some(2));
    new.commit("orders", 3);
    new.promote("");
    assert_has(&new.run("link describe"), &["Groups in scope: 1 promoted"]);
    new.commit("orders", 2);
    new.promote("");
    assert_eq!([new.committed("orders"), new.committed("later")], [Some(2), Some(1)]);
    assert_has(&new.follow(&old, topics), &["link east is promoted"]);
    assert_has(&new.run("link delete east --dry-run"), &["would be deleted"]);
    assert_has(&new.run("link delete east"), &["east deleted"]);
    assert_has(&new.run("link delete east"), &["does not exist"]);
    assert_eq!([new.read("orders"), new.read("taken")], ["1:b 2:c 3:d 4:e", "0:ours"]);
    assert!(!new.run("kafka-topics --list").contains("other"));
}

#[test]
fn a_promotion_waits_for_a_throttled_backlog() {
    let ((_source, old), (_destination, new)) = (start(&[]), start(&[]));
    old.write("orders", &vec!["x".repeat(5_000); 10].join(" "));
    let started = Instant::now();
    new.follow(&old, "--throttle 10kB");
    new.promote("");
    assert!(started.elapsed() > Duration::from_secs(4), "the last batch waits until 45 kB are paid for");
    assert_eq!(new.read("orders"), old.read("orders"));
}

#[test]
fn a_promotion_waits_for_an_open_transaction_and_survives_a_crash() {
    let ((_source, old), (mut destination, new)) = (start(&[]), start(&[]));
    old.transact(1, "open", End::LeaveOpen).unwrap();
    new.follow(&old, "");
    new.wait_for_row("orders 0 following 1");
    let waiting = new.wait_for_output("link promote east --timeout-ms 1500", "transaction");
    assert_has(&waiting, &["0 of 1 topic done", "not finished"]);
    new.assert_read_only("orders");

    destination.kill_all_at_once();
    old.transact(1, "last", End::Commit).unwrap();
    old.commit("orders", 3);
    destination.start_nodes();
    new.wait_for_row("orders 0 promoted 4");
    new.write("orders", "next");
    assert_eq!((new.read("orders").as_str(), new.committed("orders")), ("2:last 4:next", Some(3)));
}

#[test]
fn a_dead_source_is_visible_and_a_failover_aborts_its_transactions() {
    let (mut source, old) = start(&[]);
    let mut destination = ProcessCluster::prepare(&ClusterOptions::new(1, &SETTINGS));
    let metrics = destination.node(1).free_address();
    destination.node(1).set("health.listener", &metrics.to_string());
    destination.start_nodes();
    let new = Side(destination.access());
    let wait_for_lag = |lag: &str| {
        let sample = format!("raftsman_link_lag_offsets{{link=\"east\",topic=\"orders\"}} {lag}\n");
        wait_until(&sample, WAIT_TIMEOUT, || http::get(metrics, "/metrics").contains(&sample));
    };
    old.create_topic("orders", 2, &[]);
    old.transact(2, "committed", End::Commit).unwrap();
    old.transact(2, "open", End::LeaveOpen).unwrap();
    new.follow(&old, "");
    new.wait_for_row("orders 0 following 3 3 0");
    new.wait_for_row("orders 1 following 3 3 0");
    wait_for_lag("0");

    source.kill_all_at_once();
    new.wait_for_row("orders 0 unavailable 3 3 unknown");
    wait_for_lag("NaN");
    assert_has(&new.failing_health_check(), &["Status: unavailable Lag: unknown", "Link error: east"]);
    new.wait_for_output("link promote east --timeout-ms 300", "use `raftsman link failover`");
    assert_has(&new.run("link failover east --dry-run"), &["would be aborted in orders-0, orders-1"]);
    new.assert_read_only("orders");

    if let Err(error) = new.try_run("link failover east --timeout-ms 0") {
        assert_has(&error, &["not finished"]);
    }
    destination.kill_all_at_once();
    destination.start_nodes();
    new.wait_for_row("orders 0 failed-over");
    assert_has(
        &new.run("link failover east"),
        &["orders 0 3", "may also be missing", "was aborted in orders-0, orders-1"],
    );
    new.write("orders", "next");
    assert_eq!(new.read("orders"), "0:committed 4:next");
    new.transact(2, "again", End::Commit).expect("the transactional ID can be used here");
    new.wait_for_output("health", "Status: failed-over");
}

#[test]
fn the_registry_follows_and_is_read_only_until_the_promotion() {
    let [source, destination] = [(); 2].map(|()| RegistryCluster::start(1, &SETTINGS));
    let new = Side(destination.cluster.access());
    let first = source.register("orders-value", "AVRO", r#""string""#);
    new.follow(&Side(source.cluster.access()), "--topics orders");
    let schema = |registry: &RegistryCluster, id| registry.ask(1, "GET", &format!("/schemas/ids/{id}"), "");
    wait_until("the schema", WAIT_TIMEOUT, || schema(&destination, first) == schema(&source, first));
    let (status, response) = destination.ask(1, "POST", "/subjects/new/versions", &record_named("New"));
    assert!((400..500).contains(&status) && response.to_string().contains(LINK), "{status} {response}");

    let second = source.register("orders-key", "AVRO", r#""long""#);
    new.promote("");
    assert_eq!(destination.register("new", "AVRO", r#""int""#), second + 1);
    assert_eq!(schema(&destination, second), schema(&source, second));
}

#[test]
fn a_copy_of_a_copy_keeps_its_transactions_and_the_first_cluster_can_follow_again() {
    let [(_a, first), (_b, second), (_c, third)] = [(); 3].map(|()| start(&[]));
    first.transact(1, "aborted", End::Abort).unwrap();
    first.transact(1, "one", End::Commit).unwrap();
    first.commit("orders", 3);
    second.follow(&first, "");
    third.follow(&second, "");
    third.wait_for_row("orders 0 following 4");
    wait_until("the group's offset", WAIT_TIMEOUT, || third.committed("orders") == Some(3));

    second.promote("");
    second.transact(1, "two", End::Commit).unwrap();
    first.follow(&second, "");
    for side in [&first, &third] {
        side.wait_for_row("orders 0 following 6");
        side.assert_read_only("orders");
        assert_eq!(side.read("orders"), "2:one 4:two");
        assert_eq!(side.records(&at("orders", 0), false), second.records(&at("orders", 0), false));
    }
}
