//! Runs command lines by Kafka's own tools and by ours against the same node, and compares results,
//! exit codes and output.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};

use raftsman_testkit::{ClusterOptions, Need, ProcessCluster, WAIT_TIMEOUT, raftsman_binary, require, wait_until};

use crate::compat::clients::java;

/// The classes of Kafka's tools.
const CLASSES: &[(&str, &str)] = &[
    ("kafka-broker-api-versions", "org.apache.kafka.tools.BrokerApiVersionsCommand"),
    ("kafka-client-metrics", "org.apache.kafka.tools.ClientMetricsCommand"),
    ("kafka-cluster", "org.apache.kafka.tools.ClusterTool"),
    ("kafka-configs", "kafka.admin.ConfigCommand"),
    ("kafka-consumer-groups", "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand"),
    ("kafka-delete-records", "org.apache.kafka.tools.DeleteRecordsCommand"),
    ("kafka-features", "org.apache.kafka.tools.FeatureCommand"),
    ("kafka-get-offsets", "org.apache.kafka.tools.GetOffsetShell"),
    ("kafka-groups", "org.apache.kafka.tools.GroupsCommand"),
    ("kafka-leader-election", "org.apache.kafka.tools.LeaderElectionCommand"),
    ("kafka-log-dirs", "org.apache.kafka.tools.LogDirsCommand"),
    ("kafka-metadata-quorum", "org.apache.kafka.tools.MetadataQuorumCommand"),
    ("kafka-reassign-partitions", "org.apache.kafka.tools.reassign.ReassignPartitionsCommand"),
    ("kafka-streams-application-reset", "org.apache.kafka.tools.StreamsResetter"),
    ("kafka-topics", "org.apache.kafka.tools.TopicCommand"),
    ("kafka-transactions", "org.apache.kafka.tools.TransactionsCommand"),
];

/// What both tools must agree on, besides the exit code.
#[derive(Clone, Copy, PartialEq)]
enum Same {
    /// Every line, in any order. Blanks at the end of a line and times do not count.
    Lines,
    /// Every word of each line, in any order: Kafka prints settings in the order of a hash table.
    Words,
    /// Only the exit code. This is for errors, which Kafka's tools report with a stack trace.
    Code,
}

use Same::{Code, Lines, Words};

/// The lines that CI runs. `@` becomes `ours` for our tool and `java` for Kafka's, so that each
/// changes its own resource; later lines compare the results.
const QUICK: &[(&str, Same)] = &[
    ("kafka-topics --create --topic new.@ --partitions 3 --config retention.ms=1000", Lines),
    ("kafka-topics --describe --topic orders|new.ours", Words),
    ("kafka-consumer-groups --list --state --type", Lines),
    ("kafka-consumer-groups --describe --group done", Lines),
    ("kafka-consumer-groups --describe --group live", Lines),
    ("kafka-consumer-groups --describe --group live --members --verbose", Lines),
    ("kafka-consumer-groups --reset-offsets --group new.@ --topic orders:1 --to-offset 3 --execute", Lines),
    ("kafka-consumer-groups --reset-offsets --group new.@ --topic orders:1 --shift-by -2 --export --dry-run", Lines),
    ("kafka-consumer-groups --delete --group new.@", Lines),
    ("kafka-consumer-groups --describe", Code),
    (
        "kafka-configs --topic new.@ --alter --add-config cleanup.policy=[compact,delete] --delete-config retention.ms",
        Lines,
    ),
    ("kafka-configs --entity-type topics --entity-name new.@ --describe", Lines),
    ("kafka-get-offsets --topic orders", Lines),
    ("kafka-leader-election --election-type preferred --topic orders --partition 0", Lines),
];

/// The other lines, which take minutes: each starts a JVM.
const OTHERS: &[(&str, Same)] = &[
    ("kafka-client-metrics --alter --name lag.@ --metrics org.apache.kafka.consumer. --interval 5000", Lines),
    ("kafka-client-metrics --describe --name lag.@", Lines),
    ("kafka-client-metrics --alter --name lag.@ --match colour=red", Code),
    ("kafka-client-metrics --delete --name lag.@", Lines),
    ("kafka-client-metrics --describe --name lag.@", Lines),
    ("kafka-topics --list", Lines),
    ("kafka-topics --list --exclude-internal --topic o.*", Lines),
    ("kafka-topics --describe --under-replicated-partitions", Lines),
    ("kafka-topics --describe --topic nope", Lines),
    ("kafka-topics --create --topic orders", Lines),
    ("kafka-topics --create --topic orders --if-not-exists", Lines),
    ("kafka-topics --alter --topic new.@ --partitions 5", Lines),
    ("kafka-topics --alter --topic new.@ --partitions 2", Lines),
    ("kafka-topics --create --topic placed.@ --replica-assignment 1,1", Lines),
    ("kafka-topics --delete --topic placed.@", Lines),
    ("kafka-topics --delete --topic nope --if-exists", Lines),
    ("kafka-topics", Code),
    ("kafka-consumer-groups --list", Lines),
    ("kafka-consumer-groups --list --state Empty", Lines),
    ("kafka-consumer-groups --list --state nonsense", Code),
    ("kafka-consumer-groups --describe --all-groups --state --verbose", Lines),
    ("kafka-consumer-groups --describe --all-groups --verbose", Lines),
    ("kafka-consumer-groups --describe --group nope", Code),
    ("kafka-consumer-groups --reset-offsets --group done --topic orders --to-earliest", Lines),
    ("kafka-consumer-groups --reset-offsets --group done --topic orders --to-latest --dry-run", Lines),
    ("kafka-consumer-groups --reset-offsets --group done --all-topics --to-current --export --dry-run", Lines),
    ("kafka-consumer-groups --reset-offsets --group done --topic orders --to-offset 99 --dry-run", Lines),
    (
        "kafka-consumer-groups --reset-offsets --group done --topic orders:1 --to-datetime 2020-01-01T00:00:00.000 --dry-run",
        Lines,
    ),
    ("kafka-consumer-groups --reset-offsets --group done --topic orders:1 --by-duration PT1H --dry-run", Lines),
    ("kafka-consumer-groups --reset-offsets --group plan.@ --from-file plan.csv --execute", Lines),
    ("kafka-consumer-groups --reset-offsets --group live --topic orders --to-latest --execute", Code),
    ("kafka-consumer-groups --reset-offsets --group done --to-latest --dry-run", Code),
    ("kafka-consumer-groups --delete-offsets --group plan.@ --topic orders:0", Lines),
    ("kafka-consumer-groups --describe --group plan.@", Lines),
    ("kafka-consumer-groups --delete --group live", Code),
    ("kafka-configs --topic new.@ --describe --all", Lines),
    ("kafka-configs --entity-type topics --describe", Lines),
    ("kafka-configs --topic nope --describe", Lines),
    ("kafka-configs --topic new.@ --alter --add-config nonsense=1", Code),
    ("kafka-configs --topic new.@ --alter --add-config-file topic.properties", Lines),
    ("kafka-configs --entity-type brokers --entity-name 1 --alter --add-config log.cleaner.threads=2", Lines),
    ("kafka-configs --entity-type brokers --entity-default --alter --add-config log.cleaner.threads=2", Lines),
    ("kafka-configs --entity-type brokers --describe", Lines),
    ("kafka-configs --broker 1 --describe --all", Lines),
    ("kafka-configs --broker-defaults --describe", Lines),
    ("kafka-configs --entity-type users --describe", Lines),
    ("kafka-configs --entity-type clients --entity-default --describe", Lines),
    ("kafka-configs --entity-type nope --describe", Code),
    ("kafka-get-offsets", Lines),
    ("kafka-get-offsets --topic-partitions o.*:0-1,new.*:2 --time earliest", Lines),
    ("kafka-get-offsets --topic orders --partitions 1 --time 1", Lines),
    ("kafka-get-offsets --topic nope", Code),
    ("kafka-leader-election --election-type preferred --all-topic-partitions", Lines),
    ("kafka-leader-election --election-type unclean --path-to-json-file partitions.json", Lines),
    ("kafka-leader-election --election-type preferred --topic orders --partition 9", Code),
    ("kafka-delete-records --offset-json-file offsets.json", Lines),
    ("kafka-log-dirs --describe --topic-list orders", Words),
    ("kafka-cluster cluster-id", Lines),
    ("kafka-cluster list-endpoints", Lines),
    ("kafka-cluster unregister --id 9", Code),
    ("kafka-metadata-quorum describe --status", Lines),
    ("kafka-metadata-quorum describe", Code),
    ("kafka-features describe", Lines),
    ("kafka-features upgrade --feature transaction.version=2", Lines),
    ("kafka-features upgrade --feature nope=2 --dry-run", Lines),
    ("kafka-features version-mapping --release-version 4.0", Lines),
    ("kafka-features feature-dependencies --feature eligible.leader.replicas.version=1", Lines),
    ("kafka-transactions list", Lines),
    ("kafka-transactions describe --transactional-id nope", Code),
    ("kafka-transactions describe-producers --topic orders --partition 1", Lines),
    ("kafka-transactions find-hanging --topic orders", Lines),
    ("kafka-transactions abort --topic orders --partition 1 --start-offset 3", Code),
    ("kafka-reassign-partitions --list", Lines),
    ("kafka-groups --list", Lines),
    ("kafka-streams-application-reset --application-id app.@ --input-topics orders --to-latest", Lines),
    ("kafka-streams-application-reset --application-id app.@ --input-topics nope", Lines),
    ("kafka-streams-application-reset --application-id app.@ --dry-run", Lines),
];

#[test]
#[ignore = "needs Java"]
fn tools_do_what_kafkas_do() {
    run(QUICK);
}

#[test]
#[ignore = "long: a JVM for each line"]
fn every_line_does_what_kafkas_does() {
    run(&[QUICK, OTHERS].concat());
}

fn run(lines: &[(&str, Same)]) {
    require(&[Need::KafkaTools]);
    let cluster = ProcessCluster::start(&ClusterOptions { nodes: 1, ..ClusterOptions::default() });
    let files = tempfile::tempdir().expect("a folder");
    let bootstrap = cluster.bootstrap_servers();
    let _live = prepare(&bootstrap, files.path());
    let mut failures = Vec::new();
    for (line, same) in lines {
        let [ours, theirs] = ["ours", "java"].map(|who| {
            let output = command(line, who, &bootstrap).current_dir(files.path()).output();
            output.expect("a tool can be started")
        });
        if let Some(difference) = difference(&ours, &theirs, *same) {
            failures.push(format!("{line}\n{difference}"));
        }
    }
    assert!(failures.is_empty(), "{} of {} lines differ:\n\n{}", failures.len(), lines.len(), failures.join("\n\n"));
}

fn command(line: &str, who: &str, bootstrap: &str) -> Command {
    let line = line.replace('@', who);
    let mut words = line.split(' ');
    let tool = words.next().unwrap_or_default();
    let mut command = if who == "ours" {
        let mut command = Command::new(raftsman_binary());
        command.arg(tool);
        command
    } else {
        java(CLASSES.iter().find(|(name, _)| *name == tool).expect("a tool with a class").1)
    };
    // kafka-cluster takes its command first.
    if tool == "kafka-cluster" {
        command.args(words.next());
    }
    command.args(["--bootstrap-server", bootstrap]).args(words);
    command
}

/// Creates a topic with records, a group that has read some of them, one that reads, and files for
/// the tools.
fn prepare(bootstrap: &str, files: &Path) -> RunningConsumer {
    let own = |line: &str| {
        let mut command = command(line, "ours", bootstrap);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    };
    let succeed = |line: &str, input: &str| {
        let mut tool = own(line).spawn().expect("a tool can be started");
        tool.stdin.take().expect("it is piped").write_all(input.as_bytes()).expect("it reads");
        let output = tool.wait_with_output().expect("it ends");
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).into_owned()
    };
    succeed("kafka-topics --create --topic orders --partitions 2", "");
    // With keys, both partitions get some.
    let records: String = (0..20).map(|number| format!("{number}:{number}\n")).collect();
    let keys = "--reader-property parse.key=true --reader-property key.separator=:";
    succeed(&format!("kafka-console-producer --topic orders {keys}"), &records);
    succeed("kafka-consumer-groups --reset-offsets --group done --topic orders --to-offset 5 --execute", "");
    let live = own("kafka-console-consumer --topic orders --group live --from-beginning").stdout(Stdio::null()).spawn();
    let live = RunningConsumer(live.expect("a consumer can be started"));
    // It must have committed, or the tools would see different offsets.
    let has_no_lag = |line: &&str| line.split_whitespace().nth(5) == Some("0");
    wait_until("the consumer to commit", WAIT_TIMEOUT, || {
        succeed("kafka-consumer-groups --describe --group live", "").lines().filter(has_no_lag).count() >= 2
    });
    for (name, text) in [
        ("plan.csv", "orders,0,0\norders,1,2\n"),
        ("topic.properties", "segment.ms=100000\n"),
        ("partitions.json", r#"{"partitions": [{"topic": "orders", "partition": 1}]}"#),
        ("offsets.json", r#"{"partitions": [{"topic": "orders", "partition": 1, "offset": 1}], "version": 1}"#),
    ] {
        std::fs::write(files.join(name), text).expect("a file can be written");
    }
    live
}

/// A consumer that runs until the test ends.
struct RunningConsumer(Child);

impl Drop for RunningConsumer {
    fn drop(&mut self) {
        // It may have ended by itself, which the comparison has shown then.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Describes the difference, if there is one.
fn difference(ours: &Output, theirs: &Output, same: Same) -> Option<String> {
    let (our_text, their_text) = (text(ours, same), text(theirs, same));
    let codes = (ours.status.code(), theirs.status.code());
    if codes.0 == codes.1 && (same == Code || our_text == their_text) {
        return None;
    }
    let mut lines: BTreeMap<&str, i32> = BTreeMap::new();
    our_text.iter().for_each(|line| *lines.entry(line).or_default() += 1);
    their_text.iter().for_each(|line| *lines.entry(line).or_default() -= 1);
    let shown = lines.into_iter().filter(|(_, count)| *count != 0);
    let shown = shown.map(|(line, count)| format!("  {}  {line}", if count > 0 { "ours " } else { "Kafka" }));
    let errors = String::from_utf8_lossy(&ours.stderr);
    Some(format!("  exit codes {codes:?}\n{}\n  our errors: {errors}", shown.collect::<Vec<_>>().join("\n")))
}

fn text(output: &Output, same: Same) -> Vec<String> {
    let text = String::from_utf8_lossy(&output.stdout).replace("java", "ours");
    let is_time = |word: &str| word.len() >= 13 && word.bytes().all(|byte| byte.is_ascii_digit());
    let line = |line: &str| {
        let mut words: Vec<&str> =
            line.split([' ', '\t', ',']).map(|word| if is_time(word) { "TIME" } else { word }).collect();
        match same {
            Words => words.sort_unstable(),
            _ => {
                return line
                    .split(' ')
                    .map(|word| if is_time(word) { "TIME" } else { word })
                    .collect::<Vec<_>>()
                    .join(" ");
            }
        }
        words.join(" ")
    };
    let mut lines: Vec<String> = text.lines().map(str::trim_end).filter(|line| !line.is_empty()).map(line).collect();
    // Our tools print errors and warnings on standard error, while Kafka's print some among the
    // results.
    lines.retain(|line| !line.starts_with("Warn: ") && !line.starts_with("Error: "));
    lines.sort_unstable();
    lines
}
