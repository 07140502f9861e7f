//! A node with two log directories. Its replicas have no others, move between the two under load,
//! and the node is killed meanwhile.

use std::time::Duration;

use raftsman_testkit::{ClusterOptions, Load, LoadOptions, ProcessCluster, Tools, wait_until};

const PARTITIONS: i32 = 3;
const MOVES: usize = 6;
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// A plan for `kafka-reassign-partitions` with this log directory for all replicas.
fn plan(directory: &str) -> String {
    let entry = |partition| {
        format!(r#"{{"topic":"orders","partition":{partition},"replicas":[1],"log_dirs":["{directory}"]}}"#)
    };
    let entries: Vec<String> = (0..PARTITIONS).map(entry).collect();
    format!(r#"{{"version":1,"partitions":[{}]}}"#, entries.join(","))
}

fn reassign(tools: &Tools, arguments: &[&str]) -> String {
    tools.run("kafka-reassign-partitions", arguments).unwrap_or_else(|error| error)
}

#[test]
fn replicas_move_between_log_directories_and_survive_kills() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions { nodes: 1, ..Default::default() });
    let node = cluster.node(1);
    let directories = ["a", "b"].map(|name| node.directory().join(name).display().to_string());
    node.set("log.dirs", &directories.join(","));
    node.start();
    cluster.wait_until_listening();
    cluster.wait_until_complete();
    let tools = cluster.tools();
    tools.create_topic("orders", PARTITIONS as usize, 1);
    let options = LoadOptions { value_bytes: 2_000, ..LoadOptions::new("orders", PARTITIONS) };
    let load = Load::start(cluster.bootstrap_servers(), options);
    let file = cluster.node(1).directory().join("plan.json");
    let file = file.to_str().expect("the path is text").to_owned();
    for round in 0..MOVES {
        load.wait_for_acks(500, WAIT_TIMEOUT);
        let target = &directories[round % 2];
        std::fs::write(&file, plan(target)).expect("the plan can be written");
        let asked = reassign(&tools, &["--reassignment-json-file", &file, "--execute"]);
        assert!(asked.contains("Successfully started moving log directory"), "{asked}");
        if round % 2 == 1 {
            // At another moment of the move each time.
            std::thread::park_timeout(Duration::from_millis(30 * round as u64));
            cluster.node(1).kill();
            cluster.node(1).start();
            cluster.wait_until_listening();
        }
        wait_until("all replicas are there", WAIT_TIMEOUT, || {
            let said = reassign(&tools, &["--reassignment-json-file", &file, "--verify"]);
            said.matches("completed successfully").count() == PARTITIONS as usize
        });
    }
    let (report, found) = load.stop_and_read();
    assert_eq!(report.given_up, Vec::<String>::new(), "every record is acked in the end");
    let verdict = report.history.judge(&found);
    assert!(verdict.is_clean(), "of {} acked: {verdict}", report.history.len());
    let left = std::fs::read_dir(&directories[0]).expect("the directory is there");
    let names = left.map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned());
    let left: Vec<String> = names.filter(|name| name.starts_with("orders") && !name.ends_with("-delete")).collect();
    assert_eq!(left, Vec::<String>::new(), "nothing else is left in the directory that the replicas have left");
}
