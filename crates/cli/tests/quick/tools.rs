//! Tools against running nodes: their flags and input take effect, and their output is correct.

use std::fs::File;
use std::io::{Seek, Write};

use raftsman_client::NewTopic;
use raftsman_testkit::{ClusterOptions, ProcessCluster, RunningCommand, WAIT_TIMEOUT, wait_until};
use rustix::process::Signal;

const ROUND_ROBIN: &str = "partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner";

fn one_node() -> ProcessCluster {
    let settings = [
        ("offsets.topic.num.partitions", "1"),
        ("group.initial.rebalance.delay.ms", "0"),
        ("group.consumer.min.heartbeat.interval.ms", "100"),
        ("group.consumer.heartbeat.interval.ms", "100"),
    ];
    ProcessCluster::start(&ClusterOptions::new(1, &settings))
}

/// Starts a tool at the cluster's first node, with this standard input.
fn start(cluster: &ProcessCluster, line: &str, input: &[u8]) -> RunningCommand {
    let mut file: File = tempfile::tempfile().expect("a file can be made");
    file.write_all(input).and_then(|()| file.rewind()).expect("a file can be written");
    let line = format!("{line} --bootstrap-server {}", cluster.nodes[0].client_address);
    RunningCommand::start(&line.split_whitespace().collect::<Vec<_>>(), |command| {
        command.stdin(file);
    })
}

/// Whether a tool succeeds, and what it prints.
fn run(cluster: &ProcessCluster, line: &str, input: &[u8]) -> (bool, String) {
    let mut tool = start(cluster, line, input);
    (tool.wait(WAIT_TIMEOUT).success(), tool.output())
}

#[track_caller]
fn succeed(cluster: &ProcessCluster, line: &str, input: &[u8]) -> String {
    let (has_succeeded, said) = run(cluster, line, input);
    assert!(has_succeeded, "{line}: {said}");
    said
}

#[test]
fn console_consumers_follow_added_partitions_and_topics() {
    let cluster = one_node();
    let reading = "kafka-console-consumer --from-beginning --property print.partition=true \
                   --command-property metadata.max.age.ms=100";
    let mut consumers = ["", "--group classic", "--group new --command-property group.protocol=consumer"]
        .map(|group| start(&cluster, &format!("{reading} --include grow-.* {group}"), b""));
    let mut expect = |line: &str| {
        for consumer in &mut consumers {
            consumer.wait_for(line, WAIT_TIMEOUT, |said| said.contains(line).then_some(()));
        }
    };
    succeed(&cluster, "kafka-console-producer --topic grow-a", b"first");
    expect("Partition:0\tfirst");
    succeed(&cluster, "kafka-topics --alter --topic grow-a --partitions 2", b"");
    wait_until("two partitions", WAIT_TIMEOUT, || cluster.tools().describe("grow-a").is_ok_and(|all| all.len() == 2));
    succeed(
        &cluster,
        &format!("kafka-console-producer --topic grow-a --command-property {ROUND_ROBIN}"),
        b"old\nadded",
    );
    expect("Partition:1\tadded");
    succeed(&cluster, "kafka-console-producer --topic grow-b", b"other");
    expect("Partition:0\tother");
    for consumer in &consumers {
        assert_eq!(consumer.output().matches("\tfirst").count(), 1, "{}", consumer.output());
    }
    let groups = succeed(&cluster, "kafka-consumer-groups --list --type consumer", b"");
    assert!(groups.contains("new") && !groups.contains("classic"), "{groups}");
}

#[test]
fn records_and_offsets_are_shown_as_asked() {
    let cluster = one_node();
    succeed(&cluster, "kafka-console-producer --topic t --property parse.key=true", b"a\tshort\nb\t\0\0\0\x07\n\n");
    let integers = "kafka-console-consumer --topic t --group g --from-beginning --max-messages 2 \
                    --value-deserializer IntegerDeserializer --property parse.key=true";
    let (has_succeeded, said) = run(&cluster, integers, b"");
    assert!(!has_succeeded && said.contains("offset 0 of t-0") && said.contains("formatter: parse.key"), "{said}");
    let said = succeed(&cluster, &format!("{integers} --skip-message-on-error"), b"");
    assert!(said.lines().any(|line| line == "7"), "{said}");

    let offsets =
        "kafka-console-consumer --topic __consumer_offsets --from-beginning --formatter OffsetsMessageFormatter";
    let commit = r#"{"key":{"type":1,"data":{"group":"g","topic":"t","partition":0}},"value":{"version":"#;
    start(&cluster, offsets, b"").wait_for("the commit", WAIT_TIMEOUT, |said| said.contains(commit).then_some(()));

    let reset = "kafka-consumer-groups --group g --reset-offsets --execute --export --from-file /dev/stdin";
    assert!(succeed(&cluster, reset, b"\nt,0,1,checked\n").contains("t,0,1"));
    for without_effect in ["other,t,0,1", "t,0,1,500", ""] {
        let (has_succeeded, said) = run(&cluster, reset, without_effect.as_bytes());
        assert!(!has_succeeded, "{without_effect}: {said}");
    }
}

#[test]
fn health_authenticates_and_misses_a_controller_that_is_no_broker() {
    const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required username=a password=b";
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::default());
    for (key, value) in [
        ("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
        ("listener.name.plaintext.plain.sasl.jaas.config", &format!("{PLAIN} user_a=b;")),
    ] {
        cluster.node(1).set(key, value);
    }
    let auth = format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={PLAIN};");
    for id in [2, 3] {
        let listeners = cluster.node(id).setting("listeners").expect("a node has listeners").to_owned();
        let own = listeners.split(',').find(|listener| listener.starts_with("CONTROLLER")).expect("one is for votes");
        cluster.node(id).set("listeners", own);
        cluster.node(id).set("advertised.listeners", own);
        cluster.node(id).set("process.roles", "controller");
    }
    cluster.nodes.iter_mut().for_each(|node| node.start());
    let wait_for = |cluster: &ProcessCluster, is_well: bool, words: [&str; 2]| {
        wait_until(words[0], WAIT_TIMEOUT, || {
            let (has_succeeded, said) =
                run(cluster, "health --timeout-ms 2000 --command-config /dev/stdin", auth.as_bytes());
            has_succeeded == is_well && words.iter().all(|word| said.contains(word))
        });
    };
    wait_for(&cluster, true, ["Quorum: 3 of 3 voters", "Of voters: 1"]);
    wait_for(&cluster, true, ["Warning: node 1 requires authentication", "listeners: CONTROLLER://"]);
    cluster.node(3).kill();
    wait_for(&cluster, false, ["Missing: 3 at ", "Of voters: 0"]);
    succeed(&cluster, "health --server-only --command-config /dev/stdin", auth.as_bytes());
}

#[test]
fn a_leader_that_does_not_serve_is_named_and_so_is_what_it_leaves_behind() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[("broker.session.timeout.ms", "600000")]));
    cluster.add_broker();
    cluster.start_nodes();
    cluster.tools().create(&NewTopic { name: "t".to_owned(), assignments: vec![vec![2]], ..NewTopic::default() });
    wait_until("all to be well", WAIT_TIMEOUT, || run(&cluster, "health", b"").1.contains("Partitions: 1\t"));
    cluster.node(2).signal(Signal::STOP);
    wait_until("health to name the partition", WAIT_TIMEOUT, || {
        let (has_succeeded, said) = run(&cluster, "health --timeout-ms 1500", b"");
        !has_succeeded && said.contains("Not served: t-0 (")
    });
    cluster.node(2).kill();
    let said = succeed(&cluster, "kafka-cluster unregister --id 2", b"");
    assert!(said.contains("--drain 2") && said.contains("no other replica in sync") && said.contains("t-0"), "{said}");
}

#[test]
fn the_performance_test_writes_keys_from_a_range() {
    let cluster = one_node();
    cluster.tools().create_topic("keys", 1, 1);
    let produce = "kafka-producer-perf-test --topic keys --num-records 4 --payload-monotonic --throughput -1";
    assert!(!run(&cluster, &format!("{produce} --key-distribution range"), b"").0);
    succeed(&cluster, &format!("{produce} --key-distribution range --record-key-range 3"), b"");
    succeed(&cluster, &format!("{produce} --key-distribution RANDOM --record-key-range 1"), b"");
    let consume =
        "kafka-console-consumer --topic keys --partition 0 --offset 0 --max-messages 8 --property print.key=true";
    let printed = succeed(&cluster, consume, b"");
    assert!(printed.contains("0\t0\n1\t1\n2\t2\n0\t3\n0\t0\n0\t1\n0\t2\n0\t3\n"), "{printed}");
}

#[test]
fn a_misspelled_log_level_is_a_warning() {
    let said = succeed(&one_node(), "kafka-cluster cluster-id --log-level inof", b"");
    assert!(said.contains("inof is not a log level") && said.contains("Cluster ID"), "{said}");
}
