//! What scripts and terminals expect: signals stop commands cleanly, and tools wait for a starting broker.

use std::io::Write;

use raftsman_testkit::{ClusterOptions, PATIENCE, ProcessCluster, wait_until};
use rustix::process::Signal;

use super::{TOPIC, create_topic, start_tool, values};

#[test]
fn sighup_stops_a_node_cleanly_unless_it_runs_under_nohup() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    // The test itself may run under nohup.
    cluster.node(1).launch_through(&["env", "--default-signal=HUP"]);
    cluster.start_nodes();
    let node = cluster.node(1);
    node.signal(Signal::QUIT);
    node.wait_for_line(&["SIGQUIT is ignored"]);
    node.signal(Signal::HUP);
    assert!(node.wait_for_exit(PATIENCE).success() && node.data().join(".kafka_cleanshutdown").exists());

    node.launch_through(&["nohup"]);
    cluster.start_nodes();
    let node = cluster.node(1);
    node.signal(Signal::HUP);
    create_topic(&cluster, "1");
    assert_eq!(cluster.node(1).lines_with(&["SIGHUP"]).len(), 1);
}

#[test]
fn console_tools_wait_for_their_broker_and_finish_their_work_at_sigterm() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[("offsets.topic.num.partitions", "1")]));
    let mut create = start_tool(cluster.node(1), "kafka-topics --create --topic early", |_| ());
    create.wait_for("the reason", PATIENCE, |said| said.contains("still waiting: cannot connect").then_some(()));
    cluster.node(1).start();
    assert!(create.wait(PATIENCE).success());

    let (input, mut lines) = std::io::pipe().expect("a pipe can be made");
    let produce = "kafka-console-producer --topic orders --command-property linger.ms=60000";
    let mut producer = start_tool(cluster.node(1), produce, |command| {
        command.stdin(input);
    });
    writeln!(lines, "buffered").expect("the pipe is open");
    wait_until("the first record to create the topic", PATIENCE, || cluster.tools().describe(TOPIC).is_ok());
    producer.signal(Signal::TERM);
    assert_eq!(producer.wait(PATIENCE).code(), Some(143));
    assert_eq!(values(&cluster), ["buffered"]);

    let consume = "kafka-console-consumer --topic orders --group g --from-beginning \
                   --command-property auto.commit.interval.ms=600000";
    let mut consumer = start_tool(cluster.node(1), consume, |_| ());
    consumer.wait_for("the record", PATIENCE, |said| said.contains("buffered").then_some(()));
    consumer.signal(Signal::TERM);
    assert_eq!(consumer.wait(PATIENCE).code(), Some(143));
    let mut group = start_tool(cluster.node(1), "kafka-consumer-groups --describe --group g", |_| ());
    assert!(group.wait(PATIENCE).success());
    assert!(group.output().contains("no active members") && group.output().contains(TOPIC));
}
