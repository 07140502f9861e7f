//! Drills, failback and start positions, in the steps of the manual.

use raftsman_client::{
    ConsumerOptions, GroupConsumer, GroupOptions, OffsetAt, OffsetReset, Producer, ProducerOptions, ProducerRecord,
};
use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, wait_until};

use super::rig::{COMPACTED, End, SETTINGS, Side, assert_has, at, record, start};
use crate::cluster::registry::rig::RegistryCluster;

fn copied_bytes(side: &Side, link: &str) -> i64 {
    side.call(async |client| client.describe_links(Some(link)).await).expect("the link exists")[0].copied_bytes
}

#[track_caller]
fn assert_same(first: &Side, second: &Side, topic: &str) {
    let at = at(topic, 0);
    wait_until("the copy", WAIT_TIMEOUT, || {
        first.offset(&at, OffsetAt::Latest) == second.offset(&at, OffsetAt::Latest)
    });
    for read_committed in [true, false] {
        assert_eq!(first.records(&at, read_committed), second.records(&at, read_committed), "{topic}");
    }
}

fn is_quarantined(cluster: &ProcessCluster, text: &str) -> bool {
    let list = |path| std::fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path());
    let directories = cluster.nodes.iter().flat_map(|node| list(node.data()));
    let mut files = directories.filter(|path| path.to_string_lossy().contains("quarantine")).flat_map(list);
    files.any(|path| String::from_utf8_lossy(&std::fs::read(path).unwrap_or_default()).contains(text))
}

fn schema(registry: &RegistryCluster, id: i32) -> String {
    registry.ask(1, "GET", &format!("/schemas/ids/{id}"), "").1["schema"].to_string()
}

#[test]
fn two_drills_and_a_failback() {
    drill_and_fail_back(1);
}

#[test]
#[ignore = "long: restarts six nodes"]
fn two_drills_and_a_failback_with_replicas() {
    drill_and_fail_back(3);
}

fn drill_and_fail_back(nodes: usize) {
    let replicas = nodes.to_string();
    let settings = [&SETTINGS[..], &[("default.replication.factor", &replicas)]].concat();
    let [mut primary, mut standby] = [(); 2].map(|()| RegistryCluster::start(nodes, &settings));
    let (old, new) = (Side(primary.cluster.access()), Side(standby.cluster.access()));
    old.write("orders", &vec!["x".repeat(20_000); 3].join(" "));
    old.commit("orders", 1);
    primary.register("first", "AVRO", r#""string""#);
    new.follow(&old, "");

    for (round, kind) in [(0, r#""long""#), (1, r#""double""#)] {
        old.transact(1, "open", End::LeaveOpen).expect("the source is writable");
        let end = old.offset(&at("orders", 0), OffsetAt::Latest);
        new.wait_for_row(&format!("orders 0 following {end}"));
        new.wait_for_row(&format!("_schemas 0 following {}", old.offset(&at("_schemas", 0), OffsetAt::Latest)));
        new.run("link failover east");
        new.write("orders", &format!("drill-{round}"));
        new.commit("orders", end);
        new.call(async |client| client.alter_offsets("local", &[(at("orders", 0), end + 2)].into()).await)
            .expect("the group can commit");
        let id = standby.register("drill", "AVRO", r#""boolean""#);
        old.transact(1, "real", End::Commit).expect("the source is writable");
        assert_eq!(primary.register(&format!("real-{round}"), "AVRO", kind), id);

        let (tail, before) = (format!("orders 0 {end}-{}", end + 1), copied_bytes(&new, "east"));
        assert_has(&new.run("link rewind east --dry-run"), &[&tail, "Nothing was changed"]);
        assert_has(
            &new.run("link rewind east"),
            &[
                &format!("{tail} {end}"),
                "_schemas 0",
                "Warning: local: The group's offsets",
                "follows its source again",
            ],
        );
        assert_same(&old, &new, "orders");
        assert!(copied_bytes(&new, "east") - before < 20_000);
        assert!(is_quarantined(&standby.cluster, &format!("drill-{round}")));
        new.assert_read_only("orders");
        let local = new.call(async |client| client.committed_offsets("local").await).expect("offsets are readable");
        assert_eq!((new.committed("orders"), local[&at("orders", 0)].offset), (Some(1), end));
        wait_until("the source's schema", WAIT_TIMEOUT, || schema(&standby, id) == schema(&primary, id));
        assert_eq!(standby.ask(1, "GET", "/subjects/drill/versions", "").0, 404);
        // Any replica can lead next.
        for node in 1..=nodes as i32 {
            standby.cluster.node(node).kill();
            standby.cluster.start_nodes();
            assert_same(&old, &new, "orders");
        }
        wait_until("a healthy standby", WAIT_TIMEOUT, || new.try_run("health").is_ok());
    }
    fail_over_and_back(&mut primary, &standby);
}

fn fail_over_and_back(primary: &mut RegistryCluster, standby: &RegistryCluster) {
    let (old, new) = (Side(primary.cluster.access()), Side(standby.cluster.access()));
    new.run("link pause east");
    let end = new.offset(&at("orders", 0), OffsetAt::Latest);
    old.write("orders", "stranded");
    old.commit("orders", end + 1);
    primary.cluster.kill_all_at_once();
    new.run("link failover east");
    new.write("orders", "during outage");
    new.write("later", "new");
    let id = standby.register("outage", "AVRO", r#""bytes""#);

    primary.cluster.start_nodes();
    old.run(&format!("link create back --from {}", new.0.servers));
    old.wait_for_output("link describe back", "`raftsman link rewind back --topic orders`");
    assert_has(&old.run("link rewind back"), &[&format!("orders 0 {end}-{end} {end}")]);
    assert_has(
        &new.try_run("link rewind east").expect_err("nothing would be writable"),
        &["The source topic is a mirror of this topic"],
    );
    old.run("link promote back");
    assert!(copied_bytes(&old, "back") < 20_000 && is_quarantined(&primary.cluster, "stranded"));
    assert_eq!((old.committed("orders"), schema(primary, id)), (Some(1), schema(standby, id)));
    old.run("link delete back");
    old.write("orders", "home");
    assert_has(&new.run("link rewind east"), &["No partition was truncated"]);
    for topic in ["orders", "later"] {
        assert_same(&old, &new, topic);
        new.assert_read_only(topic);
    }
    assert!(new.read("orders").ends_with(&format!("{end}:during {}:outage {}:home", end + 1, end + 2)));
    new.wait_for_output("health", "Link: east Status: following Lag: 0");
}

#[test]
fn a_rewind_restores_what_the_drill_has_removed_or_changed() {
    remove_and_restore(1);
}

#[test]
#[ignore = "long: restarts three nodes"]
fn a_rewind_restores_every_replica_also_one_that_is_down() {
    remove_and_restore(3);
}

fn remove_and_restore(nodes: usize) {
    let ((_source, old), replicas) = (start(&[]), nodes.to_string());
    let settings = [&SETTINGS[..], &[("default.replication.factor", &replicas)]].concat();
    let mut destination = ProcessCluster::start(&ClusterOptions::new(nodes, &settings));
    let new = Side(destination.access());
    old.create_topic("state", 1, &COMPACTED);
    let topics = ["state", "purged", "wider", "deleted", "moved"];
    topics.iter().for_each(|topic| old.write(topic, "1a 2b"));
    new.follow(&old, "");
    topics.iter().for_each(|topic| drop(new.wait_for_row(&format!("{topic} 0 following 2"))));
    new.promote("--topic moved");
    new.run("link failover east");

    new.write("moved", "production");
    new.write("state", "3a");
    new.compact("state");
    wait_until("the key's compaction", WAIT_TIMEOUT, || !new.read("state").contains("1a"));
    new.delete_records("purged", 1);
    new.run("kafka-configs --alter --topic purged --add-config max.message.bytes=5000");
    new.run("kafka-topics --alter --topic wider --partitions 2");
    new.run("kafka-topics --delete --topic deleted");
    old.write("taken", "theirs");
    new.write("taken", "ours");

    if nodes > 1 {
        destination.kill_and_wait_until_missed(3, "state");
    }
    let printed = new.run("link rewind east");
    destination.start_nodes();
    assert_has(
        &printed,
        &["purged 0 none start", "wider: It has more", "moved: The topic was promoted", "taken: The topic is not"],
    );
    assert_eq!([new.read("moved"), new.read("taken")], ["0:1a 1:2b 2:production", "0:ours"]);
    assert!(!new.run("kafka-configs --describe --topic purged").contains("5000 "));
    assert_has(&new.try_run("link rewind east --topic typo").expect_err("no such topic"), &["no topic typo"]);
    new.run("link rewind east --topic taken,moved");
    topics.iter().chain(&["taken"]).for_each(|topic| assert_same(&old, &new, topic));
    assert_has(&new.run("topics deleted"), &["taken", "wider"]);
    new.promote("");
    for id in (1..=nodes as i32).filter(|_| nodes > 1) {
        wait_until("all replicas", WAIT_TIMEOUT, || new.try_run("health").is_ok());
        destination.kill_and_wait_until_missed(id, "state");
        topics.iter().for_each(|topic| assert_same(&old, &new, topic));
        destination.start_nodes();
    }
}

#[test]
fn a_rewind_waits_for_consumers_of_the_diverged_records_and_can_be_failed_over() {
    let ((_source, old), (mut destination, new)) = (start(&[]), start(&[]));
    old.write("orders", "a");
    new.follow(&old, "");
    new.wait_for_row("orders 0 following 1");
    new.run("link failover east");
    new.run("link delete east");
    new.write("orders", "drill");
    old.write("orders", "b");
    assert_has(&new.follow(&old, ""), &["raftsman link rewind east"]);

    let group = GroupOptions { group_id: "local".to_owned(), ..GroupOptions::default() };
    let options = ConsumerOptions { offset_reset: OffsetReset::Earliest, ..Default::default() };
    let consumed = new.call(async |client| {
        let mut consumer = GroupConsumer::new(client, vec!["orders".into()], group, options);
        consumer.poll(WAIT_TIMEOUT).await?.iter().for_each(|record| consumer.processed(record));
        consumer.commit().await?;
        let side = Side(new.0.clone());
        let waiting = move || {
            side.wait_for_output("link rewind east --timeout-ms 1500", "local: The group has members");
            assert_has(&side.failing_health_check(), &["Link error: east: local: The group has members"]);
        };
        tokio::task::spawn_blocking(waiting).await.unwrap();
        let side = Side(new.0.clone());
        tokio::task::spawn_blocking(move || side.run("link failover east")).await.unwrap();
        consumer.close().await
    });
    consumed.unwrap();

    new.write("orders", "again");
    drop(new.try_run("link rewind east --timeout-ms 0"));
    destination.kill_all_at_once();
    destination.start_nodes();
    assert_has(&new.run("link rewind east"), &["orders 0 1-1 1"]);
    assert_same(&old, &new, "orders");
}

#[test]
fn a_tiered_topic_is_replaced_only_if_its_diverged_records_were_uploaded() {
    let bucket = tempfile::tempdir().unwrap();
    let url = format!("file://{}", bucket.path().display());
    let storage = [
        ("remote.log.storage.system.enable", "true"),
        ("remote.storage.url", &url),
        ("remote.log.manager.task.interval.ms", "100"),
        ("log.retention.check.interval.ms", "100"),
    ];
    let ((_source, old), (_destination, new)) = (start(&[]), start(&storage));
    let (large, orders) = (vec!["x".repeat(600_000); 3].join(" "), at("orders", 0));
    old.create_topic("orders", 1, &[("segment.bytes", "1048576")]);
    new.follow(&old, "");
    new.run("kafka-configs --alter --topic orders --add-config remote.storage.enable=true");
    let wait_for_upload = |offset: i64| {
        wait_until("the upload", WAIT_TIMEOUT, || {
            let listed =
                new.call(async |client| Ok(client.list_offsets([orders.clone()], OffsetAt::LatestTiered).await));
            matches!(listed.unwrap()[&orders], Ok(Some(last)) if last.offset >= offset)
        });
    };
    old.write("orders", &large);
    new.wait_for_row("orders 0 following 3");
    wait_for_upload(1);
    for (drill, uploaded, expected) in
        [("small", 1, "orders 0 3-3 3"), (&large, 5, "tiered storage cannot be truncated")]
    {
        new.run("link failover east");
        new.write("orders", drill);
        wait_for_upload(uploaded);
        old.write("orders", "real");
        assert_has(&new.run("link rewind east"), &[expected]);
        assert_same(&old, &new, "orders");
    }
}

#[test]
fn a_standby_starts_late_and_its_failback_keeps_the_older_records() {
    let ((_source, old), (_destination, new)) = (start(&[]), start(&[]));
    old.create_topic("state", 1, &COMPACTED);
    old.create_topic("timed", 1, &[("retention.ms", "-1")]);
    ["orders", "state"].iter().for_each(|topic| old.write(topic, "a b"));
    old.commit("orders", 1);
    for value in ["a", "b"] {
        let dated = ProducerRecord { timestamp_ms: Some(1), ..record("timed", 0, value) };
        old.call(async |client| Producer::new(client, ProducerOptions::default()).send(dated).await?.await).unwrap();
    }
    old.write("timed", "c");
    new.follow(&old, "--topics orders|state|later --start-at latest");
    new.follow(&old, "--replace --start-at 2020-01-01T00:00:00");
    old.write("orders", "c");
    old.write("later", "a");
    assert_has(&new.promote(""), &["orders, timed: Records before --start-at"]);
    let copies = ["orders", "timed", "state", "later"].map(|topic| new.read(topic));
    assert_eq!((copies, new.committed("orders")), (["2:c", "2:c", "0:a 1:b", "0:a"].map(String::from), Some(2)));

    new.write("orders", "d");
    old.write("timed", "stranded");
    old.run(&format!("link create back --from {}", new.0.servers));
    old.run("link rewind back");
    old.run("link promote back");
    assert_eq!([old.read("orders"), old.read("timed")], ["0:a 1:b 2:c 3:d", "0:a 1:b 2:c"]);
}

#[test]
fn create_warns_of_mirrors_with_fewer_replicas() {
    let mut source = ProcessCluster::start(&ClusterOptions::new(1, &SETTINGS));
    source.add_broker();
    source.start_nodes();
    source.tools().create_topic("replicated", 1, 2);
    source.tools().create_topic("single", 1, 1);
    let (_destination, new) = start(&[]);
    let printed = new.follow(&Side(source.access()), "--dry-run");
    assert_has(&printed, &["Warning: replicated: The replication factor is 1 here, but 2 in the source"]);
}
