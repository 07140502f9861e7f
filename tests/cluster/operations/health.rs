//! Failures and configuration mistakes that `raftsman health` or the node's log must reveal.

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, wait_until, wait_until_some};

use super::{
    TOPIC, create_topic, produce, produce_much, run, run_commands_of, set_rate, start_tool, stop, values,
    wait_for_health,
};
use crate::cluster::bad_start::last_line;

#[test]
fn health_is_not_ok_until_a_wiped_node_has_its_replicas_back() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::default());
    let active = wait_until_some("an active controller", WAIT_TIMEOUT, || cluster.tools().active_controller().ok());
    let other = active % 3 + 1;
    create_topic(&cluster, &format!("{other}:{active}:{}", other % 3 + 1));
    produce_much(&cluster);
    wait_for_health(cluster.node(other), true, &["3 of 3 voters"]);
    run_commands_of("operations.md", "Throttle replication", &cluster);
    set_rate(&cluster, 1);
    cluster.node(active).kill();
    cluster.node(active).wipe();
    cluster.node(active).start();
    wait_until("the wiped node to be a voter", WAIT_TIMEOUT, || {
        let mut health = start_tool(cluster.node(other), "health", |_| ());
        assert!(!health.wait(WAIT_TIMEOUT).success());
        health.output().contains("3 of 3 voters")
    });
}

#[test]
fn wrong_advertised_addresses_are_named_as_the_cause() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    let closed = cluster.add_broker().free_address().to_string();
    cluster.node(2).set("advertised.listeners", &format!("PLAINTEXT://{closed}"));
    cluster.start_nodes();
    create_topic(&cluster, "2:1");
    cluster.node(1).wait_for_line(&["broker 2 is running", &closed, "advertised.listeners"]);
    wait_for_health(cluster.node(1), false, &["Broken link: broker 1 cannot connect to broker 2"]);

    let taken = cluster.node(1).client_address;
    cluster.tools().delete_topic(TOPIC);
    cluster.node(2).set("advertised.listeners", &format!("PLAINTEXT://{taken}"));
    cluster.node(2).restart();
    wait_for_health(cluster.node(1), false, &[&format!("share {taken}"), "where another broker responds"]);
}

#[test]
fn a_node_exits_when_its_last_log_directory_fails() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    let data = cluster.add_broker().data();
    cluster.start_nodes();
    cluster.node(2).wait_for_line(&["INFO ready"]);
    std::fs::rename(&data, data.with_extension("away")).expect("a directory can be renamed");
    std::fs::write(&data, "").expect("a file can be written");
    create_topic(&cluster, "1:2");
    assert_eq!(cluster.node(2).wait_for_exit(WAIT_TIMEOUT).code(), Some(1));
    assert!(last_line(&cluster.node(2).output()).contains("all log directories have failed"));
}

#[test]
fn reordered_log_dirs_and_a_low_file_limit_are_named_and_change_nothing() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    create_topic(&cluster, "1");
    produce(&cluster, "kept");
    stop(&mut cluster, 1);
    let node = cluster.node(1);
    node.launch_through(&["sh", "-c", "ulimit -n 64; exec \"$@\"", "sh"]);
    assert!(last_line(&node.start_expecting_failure()).contains("ulimit -n"));
    // Earlier releases work with this limit.
    node.launch_through(&["sh", "-c", "ulimit -n 80; exec \"$@\"", "sh"]);

    let (old, new) = (node.data().display().to_string(), node.directory().join("new"));
    node.set("log.dirs", &format!("{},{old}", new.display()));
    let line = last_line(&node.start_expecting_failure());
    assert!(line.contains(&format!("set metadata.log.dir={old}")) && !new.exists(), "{line}");
    node.set("metadata.log.dir", &old);
    cluster.start_nodes();
    assert_eq!(values(&cluster), ["kept"]);
}

#[test]
fn a_loopback_address_that_is_shared_on_another_listener_fails_only_a_strict_check() {
    let protocols = ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OUTSIDE:PLAINTEXT");
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[protocols]));
    let shared = cluster.add_broker().free_address();
    for node in &mut cluster.nodes {
        let listeners = node.setting("listeners").expect("a node has listeners");
        node.set("listeners", &format!("{listeners},OUTSIDE://{}", node.free_address()));
        node.set("advertised.listeners", &format!("PLAINTEXT://{},OUTSIDE://{shared}", node.client_address));
    }
    cluster.start_nodes();
    assert!(!wait_for_health(cluster.node(1), true, &["Node: 2"]).contains("share"));
    assert_strict_check_fails(&cluster, &format!("share {shared}"));
    for node in &mut cluster.nodes {
        node.set("advertised.listeners", &format!("PLAINTEXT://{},OUTSIDE://outside.invalid:1", node.client_address));
        node.restart();
    }
    wait_for_health(cluster.node(1), false, &["share outside.invalid:1"]);
}

fn assert_strict_check_fails(cluster: &ProcessCluster, text: &str) {
    let mut health = start_tool(&cluster.nodes[0], "health --strict", |_| ());
    assert!(!health.wait(WAIT_TIMEOUT).success() && health.output().contains(text), "{}", health.output());
}

#[test]
fn health_warns_if_acls_hide_topics_or_the_quorum() {
    let settings = [
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("allow.everyone.if.no.acl.found", "true"),
    ];
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &settings));
    create_topic(&cluster, "1");
    run(&cluster, "kafka-acls", &["--add", "--allow-principal", "User:*", "--operation", "All", "--cluster"]);
    assert!(!wait_for_health(cluster.node(1), true, &["Partitions: 1"]).contains("DescribeConfigs"));
    run(
        &cluster,
        "kafka-acls",
        &["--add", "--deny-principal", "User:*", "--operation", "DescribeConfigs", "--cluster"],
    );
    wait_for_health(cluster.node(1), true, &["Warning: listeners without authentication", "needs DescribeConfigs"]);
    for (resource, text) in
        [("--topic=orders", "Describe on all topics, and lacks it on 1"), ("--cluster", "Describe on the cluster")]
    {
        // The tool may fail to list the ACLs after it has denied itself that permission.
        let deny = format!("kafka-acls --add --deny-principal User:* --operation Describe {resource}");
        start_tool(cluster.node(1), &deny, |_| ()).wait(WAIT_TIMEOUT);
        wait_for_health(cluster.node(1), false, &["Permission denied", text]);
    }
    run(&cluster, "health", &["--server-only"]);
}

#[test]
fn the_container_probe_does_not_wait_for_a_stopped_node() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    let mut probe = start_tool(cluster.node(1), "health --server-only --timeout-ms 3600000", |_| ());
    assert!(!probe.wait(WAIT_TIMEOUT).success() && probe.output().contains("refused"), "{}", probe.output());
}
