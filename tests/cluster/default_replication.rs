//! Replication in a cluster whose files have no replication setting.

use raftsman_client::NewTopic;
use raftsman_testkit::{ClusterOptions, ProcessCluster, Tools, WAIT_TIMEOUT, wait_until};

const MIN_ISR: &str = "min.insync.replicas";

/// Starts three brokers and a dedicated controller, and creates the topic `orders`.
fn start() -> (ProcessCluster, Tools) {
    let options = ClusterOptions::new(3, &[("offsets.topic.num.partitions", "1")]);
    let cluster =
        ProcessCluster::start(&ClusterOptions { dedicated_controllers: 1, has_default_replication: true, ..options });
    let tools = cluster.tools();
    tools.create(&NewTopic { name: "orders".to_owned(), ..NewTopic::default() });
    tools.wait_until_in_sync("orders", 3);
    (cluster, tools)
}

fn wait_for_min_isr(tools: &Tools, topic: &str, expected: &str) {
    wait_until(&format!("{topic} to have {MIN_ISR}={expected}"), WAIT_TIMEOUT, || {
        let found = tools.ask(async |client| client.topic_config(&[topic], MIN_ISR).await);
        found.is_ok_and(|found| found.get(topic).is_some_and(|value| value == expected))
    });
}

/// Whether a record with `acks=all` is acknowledged.
fn accepts_writes(tools: &Tools) -> bool {
    let line = "--topic orders --num-records 1 --record-size 1 --throughput -1 --producer-props acks=all \
                enable.idempotence=false request.timeout.ms=1000 delivery.timeout.ms=1500";
    let output = tools.run("kafka-producer-perf-test", &Vec::from_iter(line.split(' ')));
    output.is_ok_and(|output| output.contains("1 records sent"))
}

#[test]
fn topics_have_three_copies_and_acknowledge_with_two() {
    let (mut cluster, tools) = start();
    tools.ask(async |client| client.group_coordinator("billing").await).expect("the offsets topic is created");
    tools.wait_until_in_sync("__consumer_offsets", 3);
    wait_for_min_isr(&tools, "orders", "2");
    wait_for_min_isr(&tools, "__consumer_offsets", "2");
    let reported = tools.ask(async |client| client.broker_config(1, "default.replication.factor").await);
    assert_eq!(reported.expect("the broker responds").as_deref(), Some("3"));

    cluster.node(3).stop(WAIT_TIMEOUT);
    wait_until("two replicas to accept writes", WAIT_TIMEOUT, || accepts_writes(&tools));
    cluster.node(2).stop(WAIT_TIMEOUT);
    tools.wait_for_partitions("the ISR to shrink", "orders", |partition| partition.isr == [1]);
    assert!(!accepts_writes(&tools));
}

#[test]
fn a_topic_waits_for_the_third_broker() {
    let options =
        ClusterOptions { dedicated_controllers: 3, has_default_replication: true, ..ClusterOptions::default() };
    let mut cluster = ProcessCluster::prepare(&options);
    cluster.controllers.iter_mut().chain(&mut cluster.nodes[..1]).for_each(|node| node.start());
    cluster.nodes[0].wait_for_line(&["INFO ready"]);
    let tools = cluster.tools();
    let create = || tools.run("kafka-topics", &["--create", "--topic", "orders"]);
    create().expect_err("one broker is too few");
    tools.create_topic("explicit", 1, 1);
    cluster.start_nodes();
    create().expect("three brokers are enough");
    tools.wait_until_in_sync("orders", 3);
}

#[test]
fn a_changed_minimum_in_the_files_reaches_running_leaders() {
    let (mut cluster, tools) = start();
    cluster.node(3).stop(WAIT_TIMEOUT);
    cluster.node(2).stop(WAIT_TIMEOUT);
    for (value, accepts) in [("1", true), ("2", false)] {
        cluster.controllers[0].set(MIN_ISR, value);
        cluster.controllers[0].restart();
        wait_for_min_isr(&tools, "orders", value);
        wait_until("the leader to apply it", WAIT_TIMEOUT, || accepts_writes(&tools) == accepts);
    }
}
