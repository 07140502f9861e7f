//! Records that a share group gives up reach its dead-letter topic, even if the broker dies before
//! it can write them.

use std::time::Duration;

use raftsman_testkit::{ClusterOptions, ProcessCluster, Tools, wait_until};

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
/// How long consumers wait for records. They end as soon as they have them.
const TIMEOUT_MS: &str = "60000";

#[test]
fn a_broker_that_dies_loses_no_dead_letters() {
    let set = |key: &str, value: &str| (key.to_owned(), value.to_owned());
    // The dead-letter topic cannot be created: there is one broker.
    let settings =
        vec![set("errors.deadletterqueue.auto.create.topics.enable", "true"), set("default.replication.factor", "3")];
    let mut cluster = ProcessCluster::start(&ClusterOptions { nodes: 1, settings, ..Default::default() });
    let tools = cluster.tools();
    tools.create_topic("jobs", 1, 1);
    run(&tools, "kafka-verifiable-producer", &["--topic", "jobs", "--max-messages", "3"]);
    let group = "share.auto.offset.reset=earliest,errors.deadletterqueue.topic.name=dlq.jobs,\
                 errors.deadletterqueue.copy.record.enable=true";
    alter(&tools, "groups", "workers", group);
    assert_eq!(process(&tools, &["--max-messages", "2", "--reject"]), ["0", "1"]);
    wait_until("the letters to wait", WAIT_TIMEOUT, || {
        cluster.nodes[0].output().contains("cannot write the dead letters")
    });

    cluster.nodes[0].kill();
    cluster.nodes[0].start();
    cluster.wait_until_listening();
    cluster.wait_until_complete();
    let enabled = ["--replication-factor", "1", "--config", "errors.deadletterqueue.group.enable=true"];
    run(&tools, "kafka-topics", &[&["--create", "--topic", "dlq.jobs"], &enabled[..]].concat());
    assert_eq!(process(&tools, &["--max-messages", "1"]), ["2"], "what was rejected does not come back");
    let read = ["--topic", "dlq.jobs", "--from-beginning", "--max-messages", "2", "--timeout-ms", TIMEOUT_MS];
    let letters =
        run(&tools, "kafka-console-consumer", &[&read[..], &["--formatter-property", "print.headers=true"]].concat());
    let letters: Vec<&str> = letters.lines().collect();
    assert_eq!(letters.len(), 2, "{letters:?}");
    for (offset, letter) in letters.into_iter().enumerate() {
        assert!(letter.contains(&format!("__dlq.errors.offset:{offset},")), "{letter}");
        assert!(letter.ends_with(&format!("\t{offset}")), "{letter}");
    }
}

fn run(tools: &Tools, tool: &str, arguments: &[&str]) -> String {
    tools.run(tool, arguments).unwrap_or_else(|error| panic!("{tool} {arguments:?}: {error}"))
}

fn alter(tools: &Tools, kind: &str, name: &str, settings: &str) {
    run(tools, "kafka-configs", &["--alter", "--entity-type", kind, "--entity-name", name, "--add-config", settings]);
}

/// The values that a member of the group gets.
fn process(tools: &Tools, arguments: &[&str]) -> Vec<String> {
    let who = ["--topic", "jobs", "--group", "workers", "--timeout-ms", TIMEOUT_MS];
    run(tools, "kafka-console-share-consumer", &[&who[..], arguments].concat()).lines().map(str::to_owned).collect()
}

#[test]
fn the_prefix_and_automatic_creation_are_dynamic() {
    let cluster = ProcessCluster::start(&ClusterOptions::new(1, &[("offsets.topic.num.partitions", "1")]));
    let tools = cluster.tools();
    tools.create_topic("jobs", 1, 1);
    run(&tools, "kafka-verifiable-producer", &["--topic", "jobs", "--max-messages", "1"]);
    let settings =
        "errors.deadletterqueue.auto.create.topics.enable=true,errors.deadletterqueue.topic.name.prefix=failed-";
    alter(&tools, "brokers", "1", settings);
    alter(
        &tools,
        "groups",
        "workers",
        "share.auto.offset.reset=earliest,errors.deadletterqueue.topic.name=failed-jobs",
    );
    assert_eq!(process(&tools, &["--max-messages", "1", "--reject"]), ["0"]);
    wait_until("the dead letter", WAIT_TIMEOUT, || {
        tools.run("kafka-get-offsets", &["--topic", "failed-jobs"]).is_ok_and(|ends| ends.trim() == "failed-jobs:0:1")
    });
}
