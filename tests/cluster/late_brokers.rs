//! Internal topics in a cluster whose configuration does not tell the number of brokers.

use raftsman_testkit::{ClusterOptions, ProcessCluster, Tools, WAIT_TIMEOUT, wait_until};

/// Creates the topics of groups and transactions, and checks that they have one replica.
fn create_internal_topics(tools: &Tools) {
    // Looking up a coordinator creates its topic. The commands fail, because the ID and the group do not exist.
    for (topic, tool, arguments) in [
        ("__transaction_state", "kafka-transactions", ["describe", "--transactional-id", "a"]),
        ("__consumer_offsets", "kafka-consumer-groups", ["--describe", "--group", "a"]),
    ] {
        wait_until(topic, WAIT_TIMEOUT, || {
            println!("{:?}", tools.run(tool, &arguments));
            tools.describe(topic).is_ok()
        });
        tools.wait_until_in_sync(topic, 1);
    }
}

fn has_min_isr(tools: &Tools, count: i32) -> bool {
    let described = tools.run("kafka-topics", &["--describe", "--topic", "__transaction_state"]);
    described.expect("the topic exists").contains(&format!("min.insync.replicas={count}"))
}

#[test]
fn a_reassignment_raises_the_minimum_isr_too() {
    let settings = [("transaction.state.log.replication.factor", "1"), ("transaction.state.log.num.partitions", "2")];
    let settings = [&settings[..], &[("offsets.topic.replication.factor", "1")]].concat();
    let cluster = ProcessCluster::start(&ClusterOptions::new(3, &settings));
    let tools = cluster.tools();
    create_internal_topics(&tools);
    assert!(has_min_isr(&tools, 1));
    let moves = [0, 1].map(|n| format!(r#"{{"topic":"__transaction_state","partition":{n},"replicas":[1,2,3]}}"#));
    let plan = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&plan, format!(r#"{{"version":1,"partitions":[{}]}}"#, moves.join(","))).unwrap();
    let arguments = ["--execute", "--reassignment-json-file", plan.path().to_str().unwrap()];
    tools.run("kafka-reassign-partitions", &arguments).unwrap();
    wait_until("the minimum ISR to follow", WAIT_TIMEOUT, || has_min_isr(&tools, 2));
}

#[test]
fn internal_topics_get_replicas_on_late_brokers_unless_their_factor_is_set() {
    let settings = [("offsets.topic.replication.factor", "1"), ("transaction.state.log.num.partitions", "2")];
    let mut cluster =
        ProcessCluster::prepare(&ClusterOptions { dedicated_controllers: 1, ..ClusterOptions::new(3, &settings) });
    cluster.controllers[0].start();
    cluster.nodes[0].start();
    let tools = cluster.tools();
    create_internal_topics(&tools);
    assert!(has_min_isr(&tools, 1));
    cluster.nodes[0].kill();
    cluster.nodes.iter_mut().rev().for_each(|node| node.start());
    tools.wait_until_in_sync("__transaction_state", 3);
    wait_until("the minimum ISR to follow", WAIT_TIMEOUT, || has_min_isr(&tools, 2));
    tools.wait_for_partitions("the configured factor", "__consumer_offsets", |it| it.replicas.len() == 1);
}

#[test]
fn a_restart_adds_no_replicas() {
    let factors = ["offsets.topic.replication.factor", "transaction.state.log.replication.factor"];
    let settings = [(factors[0], "1"), (factors[1], "1"), ("transaction.state.log.num.partitions", "2")];
    let mut cluster =
        ProcessCluster::prepare(&ClusterOptions { dedicated_controllers: 1, ..ClusterOptions::new(4, &settings) });
    cluster.controllers[0].start();
    cluster.nodes[..3].iter_mut().for_each(|node| node.start());
    let tools = cluster.tools();
    create_internal_topics(&tools);
    cluster.node(3).unset(factors[0]);
    cluster.node(3).restart();
    // The new broker adds its replicas later than the restarted one would.
    cluster.node(4).unset(factors[1]);
    cluster.node(4).start();
    tools.wait_until_in_sync("__transaction_state", 3);
    tools.wait_for_partitions("the earlier factor", "__consumer_offsets", |it| it.replicas.len() == 1);
}
