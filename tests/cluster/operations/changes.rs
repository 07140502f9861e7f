//! Changes of settings, brokers, controllers and replica assignments.

use std::process::Command;

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, raftsman_binary, wait_until_some};

use super::{
    TOPIC, create_topic, produce, produce_much, run, run_commands_of, stop, values, wait_for_health, wait_for_output,
};

/// Writes the plan that the page calls `moves.json`, and returns its path.
fn plan(cluster: &ProcessCluster, places: &str) -> String {
    let path = cluster.nodes[0].directory().join("moves.json");
    let plan = format!(r#"{{"version": 1, "partitions": [{{"topic": "{TOPIC}", "partition": 0, {places}}}]}}"#);
    std::fs::write(&path, plan).expect("the plan can be written");
    path.display().to_string()
}

fn wait_for_replicas(cluster: &ProcessCluster, replicas: &[i32]) {
    let what = format!("the replicas {replicas:?}");
    cluster.tools().wait_for_partitions(&what, TOPIC, |partition| partition.replicas == replicas);
}

#[test]
fn completions_are_printed_for_each_shell() {
    for shell in ["bash", "zsh", "fish"] {
        let output = Command::new(raftsman_binary()).args(["completion", shell]).output().expect("it can be run");
        assert!(output.status.success() && String::from_utf8_lossy(&output.stdout).contains("health"), "{shell}");
    }
}

#[test]
fn settings_log_levels_and_features_are_changed() {
    let cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    create_topic(&cluster, "1");
    run_commands_of("operations.md", "Change settings", &cluster);
    for (kind, name, setting) in [
        ("topics", TOPIC, " retention.ms=3600000"),
        ("brokers", "1", " log.retention.ms=86400000"),
        ("broker-loggers", "1", "kafka.server.KafkaApis=DEBUG"),
    ] {
        let describe = ["--describe", "--all", "--entity-type", kind, "--entity-name", name];
        wait_for_output(&cluster, "kafka-configs", &describe, setting);
    }
    run_commands_of("upgrading.md", "Rolling upgrade", &cluster);
}

#[test]
#[ignore = "long: a broker is filled and emptied"]
fn a_broker_is_added_filled_emptied_and_unregistered() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    // This machine's disk may be nearly full.
    let any_disk =
        ["--entity-type", "brokers", "--entity-default", "--add-config", "balancer.max.disk.usage.percent=100"];
    run(&cluster, "kafka-configs", &[&["--alter"], &any_disk[..]].concat());
    create_topic(&cluster, "1,1,1,1");
    let load = cluster.load(TOPIC, 4);
    cluster.add_broker().start();
    cluster.wait_until_complete();
    run(&cluster, "balance", &["--execute"]);
    wait_for_output(&cluster, "kafka-topics", &["--describe", "--topic", TOPIC], "Replicas: 2");
    run(&cluster, "balance", &["--drain", "2", "--execute"]);
    wait_for_replicas(&cluster, &[1]);
    stop(&mut cluster, 2);
    let mut unregister = Command::new(raftsman_binary());
    unregister.args(["kafka-cluster", "unregister", "--id", "2", "--bootstrap-server", &cluster.bootstrap_servers()]);
    assert!(unregister.status().expect("it can be run").success());
    wait_for_output(&cluster, "health", &[], "OK");
    load.stop_and_check();
}

#[test]
#[ignore = "long: two moves and many runs of tools"]
fn a_throttled_move_is_cancelled_and_another_one_is_carried_out() {
    let cluster = ProcessCluster::start(&ClusterOptions::new(2, &[]));
    create_topic(&cluster, "1");
    produce_much(&cluster);
    let file = plan(&cluster, r#""replicas": [2]"#);
    let reassign = |flags: &[&'static str]| [&["--reassignment-json-file", file.as_str()], flags].concat();
    run(&cluster, "kafka-reassign-partitions", &reassign(&["--execute", "--throttle", "1"]));
    wait_for_output(&cluster, "kafka-reassign-partitions", &["--list"], "orders-0");
    run(&cluster, "kafka-reassign-partitions", &reassign(&["--cancel"]));
    wait_for_replicas(&cluster, &[1]);
    run_commands_of("operations.md", "Reassign partitions", &cluster);
    wait_for_output(&cluster, "kafka-reassign-partitions", &reassign(&["--verify"]), "is completed");
    wait_for_replicas(&cluster, &[2]);
    assert_eq!(values(&cluster).len(), 4);
}

#[test]
fn a_throttled_move_to_another_disk_is_shown_as_a_future_replica() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    let directories = ["a", "b"].map(|name| cluster.nodes[0].directory().join(name));
    cluster.node(1).set("log.dirs", &format!("{},{}", directories[0].display(), directories[1].display()));
    cluster.start_nodes();
    create_topic(&cluster, "1");
    produce_much(&cluster);
    let other = directories.iter().find(|path| !path.join("orders-0").exists()).expect("one has no replica");
    let file = plan(&cluster, &format!(r#""replicas": [1], "log_dirs": ["{}"]"#, other.display()));
    let throttled = ["--reassignment-json-file", &file, "--execute", "--replica-alter-log-dirs-throttle", "1"];
    run(&cluster, "kafka-reassign-partitions", &throttled);
    wait_for_output(&cluster, "kafka-log-dirs", &["--describe"], r#""isFuture":true"#);
}

#[test]
#[ignore = "long: two restarts and a change of the voters"]
fn a_node_that_is_taken_off_the_lists_stops_being_a_controller() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::default());
    create_topic(&cluster, "1:2");
    let voters = cluster.nodes[0].setting("controller.quorum.voters").expect("they are listed").to_owned();
    let (others, _) = voters.rsplit_once(',').expect("there are three");
    for id in [1, 2] {
        stop(&mut cluster, id);
        cluster.node(id).set("controller.quorum.voters", others);
        cluster.node(id).start();
        wait_for_output(&cluster, "health", &[], "OK");
    }
    cluster.node(3).wait_for_line(&["this controller votes no longer"]);
    assert!(cluster.node(3).stop(WAIT_TIMEOUT).is_some());
    cluster.tools().create_topic("later", 1, 2);
    produce(&cluster, "a");
}

#[test]
#[ignore = "long: three restarts and a change of the voters"]
fn an_active_controller_that_is_taken_off_the_lists_stays_an_observer() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(3, &[("controller.quorum.fetch.timeout.ms", "6000")]));
    wait_for_health(&cluster.nodes[0], true, &["3 of 3 voters"]);
    let active = wait_until_some("an active controller", WAIT_TIMEOUT, || cluster.tools().active_controller().ok());
    let voters = cluster.nodes[0].setting("controller.quorum.voters").expect("they are listed").to_owned();
    let others: Vec<&str> = voters.split(',').filter(|voter| !voter.starts_with(&format!("{active}@"))).collect();
    for id in (1..=3).filter(|id| *id != active) {
        stop(&mut cluster, id);
        cluster.node(id).set("controller.quorum.voters", &others.join(","));
        cluster.node(id).start();
        wait_for_health(cluster.node(id), true, &[]);
    }
    cluster.node(active).wait_for_line(&["quorum role is observer"]);
    cluster.node(active % 3 + 1).restart();
    wait_for_health(cluster.node(active), true, &["2 of 2 voters"]);
    assert_eq!(cluster.node(active).lines_with(&["quorum role is voter"]).len(), 1);
    stop(&mut cluster, active);
    cluster.tools().create_topic("later", 1, 2);
}
