//! What scripts and terminals expect: signals stop commands cleanly, and tools wait for a starting broker.

use std::io::Write;

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, wait_until};
use rustix::process::Signal;

use super::{TOPIC, create_topic, run, start_tool, values, wait_for_output};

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
    assert!(node.wait_for_exit(WAIT_TIMEOUT).success() && node.data().join(".kafka_cleanshutdown").exists());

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
    create.wait_for("the reason", WAIT_TIMEOUT, |said| said.contains("still waiting: cannot connect").then_some(()));
    cluster.node(1).start();
    assert!(create.wait(WAIT_TIMEOUT).success());

    let (input, mut lines) = std::io::pipe().expect("a pipe can be made");
    let produce = "kafka-console-producer --topic orders --command-property linger.ms=60000";
    let mut producer = start_tool(cluster.node(1), produce, |command| {
        command.stdin(input);
    });
    writeln!(lines, "buffered").expect("the pipe is open");
    wait_until("the first record to create the topic", WAIT_TIMEOUT, || cluster.tools().describe(TOPIC).is_ok());
    producer.signal(Signal::TERM);
    assert_eq!(producer.wait(WAIT_TIMEOUT).code(), Some(143));
    assert_eq!(values(&cluster), ["buffered"]);

    let consume = "kafka-console-consumer --topic orders --group g --from-beginning \
                   --command-property auto.commit.interval.ms=600000";
    let mut consumer = start_tool(cluster.node(1), consume, |_| ());
    consumer.wait_for("the record", WAIT_TIMEOUT, |said| said.contains("buffered").then_some(()));
    consumer.signal(Signal::TERM);
    assert_eq!(consumer.wait(WAIT_TIMEOUT).code(), Some(143));
    let mut group = start_tool(cluster.node(1), "kafka-consumer-groups --describe --group g", |_| ());
    assert!(group.wait(WAIT_TIMEOUT).success());
    assert!(group.output().contains("no active members") && group.output().contains(TOPIC));
}

#[test]
fn performance_tools_finish_their_work_and_print_their_results_at_a_signal() {
    let settings = [("offsets.topic.num.partitions", "1"), ("transaction.state.log.num.partitions", "1")];
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &settings));
    create_topic(&cluster, "1");
    let both = "--topic orders --num-records 1000000 --reporting-interval 100";
    let produce =
        format!("kafka-producer-perf-test {both} --record-size 1 --throughput 20 --transaction-duration-ms 600000");
    let mut producer = start_tool(cluster.node(1), &produce, |_| ());
    producer.wait_for("progress", WAIT_TIMEOUT, |said| said.contains("records sent").then_some(()));
    producer.signal(Signal::INT);
    assert_eq!(producer.wait(WAIT_TIMEOUT).code(), Some(130));
    assert!(producer.output().contains("99.9th"), "{}", producer.output());
    wait_for_output(&cluster, "kafka-transactions", &["list"], "CompleteCommit");

    let consume = format!("kafka-consumer-perf-test {both} --group g --timeout 600000");
    let mut consumer = start_tool(cluster.node(1), &consume, |_| ());
    let state = ["--describe", "--group", "g", "--state"];
    wait_for_output(&cluster, "kafka-consumer-groups", &state, "Stable");
    consumer.signal(Signal::TERM);
    assert_eq!(consumer.wait(WAIT_TIMEOUT).code(), Some(143));
    assert!(run(&cluster, "kafka-consumer-groups", &state).contains("Empty"));
}

#[test]
fn a_tls_client_waits_while_its_connections_are_closed() {
    // A plaintext listener closes them as a container's port mapping does before the broker listens.
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    let consume = "kafka-console-consumer --topic orders --command-property security.protocol=SSL";
    let mut tool = start_tool(cluster.node(1), consume, |_| ());
    tool.wait_for("the reason", WAIT_TIMEOUT, |said| {
        (said.contains("still waiting") && said.contains("TLS")).then_some(())
    });
}
