//! The operating procedures of the manual. Where a page shows commands, those are run.
//!
//! These are tested elsewhere:
//!
//! | procedure | test |
//! |---|---|
//! | install | `cargo xtask dist` starts a node from each package |
//! | start a node, three nodes | `quickstarts`, `cluster::formation` |
//! | upgrade | `chaos::selection::an_upgrade_*` |
//! | move replicas to other disks | `cluster::log_dirs` |
//! | a lost disk, lost metadata logs | `cluster::wiped` |
//! | another address, a lost machine | `cluster::formation::a_voter_*` |
//! | remove a controller by request | `cluster::voters` |
//! | troubleshooting | `cluster::{mistakes, formation, identity, full_disk, failed_directories}`, `disk_faults` |

mod changes;
mod comparing;
mod deleted_metadata;
mod growth;
mod health;
mod leftovers;
mod maintenance;
mod many_brokers;
mod probes;
mod reform;
mod repairs;
mod restarts;
mod scrubbing;
mod signals;
mod stale_voters;
mod suspended_deletion;
mod symptoms;
mod topic_limits;

use std::io::Write;
use std::process::{Command, Stdio};

use raftsman_testkit::{
    ProcessCluster, ProcessNode, RunningCommand, WAIT_TIMEOUT, raftsman_binary, read_log, repository, wait_until,
    wait_until_some,
};

const TOPIC: &str = "orders";

/// Runs the commands of Kafka's tools, and `resume-deletion`, that a section of a page in `docs/` shows.
fn run_commands_of(page: &str, section: &str, cluster: &ProcessCluster) {
    let page = std::fs::read_to_string(repository().join("docs").join(page)).expect("the page can be read");
    let text = page.split("\n## ").find(|text| text.starts_with(section)).expect("the page has the section");
    let code = text.split("```").skip(1).step_by(2).collect::<String>().replace("\\\n", " ");
    let commands: Vec<&str> = code
        .lines()
        .filter(|line| ["raftsman kafka-", "raftsman resume-"].iter().any(|it| line.starts_with(it)))
        .collect();
    assert!(!commands.is_empty(), "{section} shows no command");
    let plan = cluster.nodes[0].directory().join("moves.json").display().to_string();
    for command in commands {
        let words = command.split_whitespace().map(|word| word.trim_matches('\''));
        let words: Vec<&str> = words.map(|word| if word == "moves.json" { &plan } else { word }).collect();
        run(cluster, words[1], &words[4..]);
    }
}

/// Runs a tool until it succeeds: the broker that it asks may learn of a change a moment later.
#[track_caller]
fn run(cluster: &ProcessCluster, tool: &str, arguments: &[&str]) -> String {
    let attempt = || cluster.tools().run(tool, arguments).inspect_err(|error| eprintln!("{error}")).ok();
    wait_until_some(&format!("{tool} {arguments:?} to succeed"), WAIT_TIMEOUT, attempt)
}

#[track_caller]
fn wait_for_output(cluster: &ProcessCluster, tool: &str, arguments: &[&str], text: &str) {
    wait_until(&format!("{tool} to print {text}"), WAIT_TIMEOUT, || run(cluster, tool, arguments).contains(text));
}

/// Creates the topic. `assignment` is as for `--replica-assignment`.
fn create_topic(cluster: &ProcessCluster, assignment: &str) {
    run(
        cluster,
        "kafka-topics",
        &["--create", "--if-not-exists", "--topic", TOPIC, "--replica-assignment", assignment],
    );
}

fn configure_topic(cluster: &ProcessCluster, settings: &str) {
    run(cluster, "kafka-configs", &["--alter", "--topic", TOPIC, "--add-config", settings]);
}

/// Sets the rate of replicas that catch up, in bytes per second.
fn set_rate(cluster: &ProcessCluster, rate: u64) {
    let rates = format!("leader.replication.throttled.rate={rate},follower.replication.throttled.rate={rate}");
    run(cluster, "kafka-configs", &["--alter", "--entity-type", "brokers", "--entity-default", "--add-config", &rates]);
}

/// Writes one record, as a new idempotent producer.
fn produce(cluster: &ProcessCluster, value: &str) {
    let mut producer = Command::new(raftsman_binary());
    producer.args(["kafka-console-producer", "--topic", TOPIC, "--bootstrap-server", &cluster.bootstrap_servers()]);
    let mut child = producer.stdin(Stdio::piped()).spawn().expect("the producer can be started");
    writeln!(child.stdin.take().expect("its input is piped"), "{value}").expect("the producer takes a line");
    assert!(child.wait().expect("it ends").success(), "{value} is acknowledged");
}

/// Writes more than a throttled replica may copy in its first moments.
fn produce_much(cluster: &ProcessCluster) {
    (0..4).for_each(|_| produce(cluster, &"x".repeat(300_000)));
}

/// The values in the first partition.
fn values(cluster: &ProcessCluster) -> Vec<String> {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime can be made");
    let found = runtime.block_on(read_log(&cluster.bootstrap_servers(), TOPIC, 1, WAIT_TIMEOUT));
    found.expect("the topic can be read").into_iter().map(|record| record.name).collect()
}

fn stop(cluster: &mut ProcessCluster, id: i32) {
    assert!(cluster.node(id).stop(WAIT_TIMEOUT).is_some_and(|status| status.success()), "node {id} stops in order");
}

/// Starts a tool that connects to one node.
fn start_tool(node: &ProcessNode, line: &str, prepare: impl FnOnce(&mut Command)) -> RunningCommand {
    let line = format!("{line} --bootstrap-server {}", node.client_address);
    RunningCommand::start(&line.split_whitespace().collect::<Vec<_>>(), prepare)
}

/// Waits until `raftsman health` at a node has this result and prints all these texts. Returns its output.
#[track_caller]
fn wait_for_health(node: &ProcessNode, is_ok: bool, texts: &[&str]) -> String {
    wait_until_some(&format!("health to print {texts:?}"), WAIT_TIMEOUT, || {
        let mut health = start_tool(node, "health", |_| ());
        let (status, output) = (health.wait(WAIT_TIMEOUT), health.output());
        eprintln!("{output}");
        (status.success() == is_ok && texts.iter().all(|text| output.contains(text))).then_some(output)
    })
}
