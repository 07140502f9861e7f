//! Starts that must fail. Each ends with one clear line and exit code 1, and does not affect
//! running nodes.

use std::net::TcpListener;
use std::process::Command;
use std::time::Duration;

use raftsman_testkit::{ClusterOptions, ProcessCluster, raftsman_binary, wait_until};

use crate::cluster::wire::serves_good_clients;

const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

/// Runs `raftsman`. Returns whether it succeeded, and its output.
fn raftsman(arguments: &[&str]) -> (bool, String) {
    let output = Command::new(raftsman_binary()).args(arguments).output().expect("the binary can be started");
    let said = String::from_utf8_lossy(&output.stderr).into_owned() + &String::from_utf8_lossy(&output.stdout);
    (output.status.success(), said)
}

/// The last line that is not blank.
pub fn last_line(printed: &str) -> String {
    printed.lines().rev().find(|line| !line.trim().is_empty()).unwrap_or_default().to_owned()
}

/// Asserts that the last line of the output contains all these words.
fn assert_says(printed: &str, words: &[&str]) {
    let line = last_line(printed);
    for word in words {
        assert!(line.contains(word), "{word:?} is not in the last line: {line:?}\nall of it:\n{printed}");
    }
}

#[test]
fn the_error_for_a_port_in_use_names_the_port() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions { nodes: 1, ..Default::default() });
    let address = cluster.nodes[0].client_address;
    let _taken = TcpListener::bind(address).expect("the port is free");
    let printed = cluster.nodes[0].start_expecting_failure();
    assert_says(&printed, &[&address.port().to_string(), "in use"]);
}

#[test]
fn the_error_for_a_directory_in_use_names_the_directory() {
    let mut cluster = ProcessCluster::start(&ClusterOptions { nodes: 1, ..Default::default() });
    // A node accepts connections before it has locked its directory, but serves requests only after
    // that.
    let address = cluster.nodes[0].client_address;
    wait_until("the node to serve", WAIT_TIMEOUT, || serves_good_clients(address));
    let directory = cluster.nodes[0].directory().join("data");
    let mut other = ProcessCluster::prepare(&ClusterOptions {
        nodes: 1,
        settings: vec![("log.dirs".into(), directory.display().to_string())],
        ..ClusterOptions::default()
    });
    let printed = other.nodes[0].start_expecting_failure();
    assert_says(&printed, &[&directory.display().to_string(), "lock"]);
    assert!(cluster.nodes[0].is_running());
}

#[test]
fn a_directory_that_cannot_be_made_is_named() {
    let dir = tempfile::tempdir().expect("a temporary folder can be made");
    let file = dir.path().join("a-file");
    std::fs::write(&file, "not a folder").expect("a file can be written");
    let directory = file.join("data").display().to_string();
    let mut cluster = ProcessCluster::prepare(&ClusterOptions {
        nodes: 1,
        settings: vec![("log.dirs".into(), directory.clone())],
        ..ClusterOptions::default()
    });
    let printed = cluster.nodes[0].start_expecting_failure();
    assert_says(&printed, &[&directory]);
}

#[test]
fn a_directory_of_another_node_or_cluster_is_rejected() {
    let mut cluster = ProcessCluster::start(&ClusterOptions { nodes: 1, ..Default::default() });
    let address = cluster.nodes[0].client_address;
    wait_until("the node to serve", WAIT_TIMEOUT, || serves_good_clients(address));
    cluster.nodes[0].stop(WAIT_TIMEOUT);
    let data = cluster.nodes[0].directory().join("data");
    let properties = data.join("meta.properties");
    let original = std::fs::read_to_string(&properties).expect("a formatted directory has meta.properties");
    assert!(original.contains("cluster.id="), "{original}");

    let changed = |key: &str, value: &str| -> String {
        original
            .lines()
            .map(|l| if l.starts_with(key) { format!("{key}{value}\n") } else { format!("{l}\n") })
            .collect()
    };
    std::fs::write(&properties, changed("node.id=", "77")).expect("the file can be written");
    assert_says(&cluster.nodes[0].start_expecting_failure(), &["node.id", "77", "1"]);

    std::fs::write(&properties, changed("cluster.id=", "AAAAAAAAAAAAAAAAAAAAAQ")).expect("the file can be written");
    assert_says(&cluster.nodes[0].start_expecting_failure(), &["cluster", "AAAAAAAAAAAAAAAAAAAAAQ"]);

    std::fs::write(&properties, &original).expect("the file can be written");
    cluster.nodes[0].start();
    wait_until("the node to serve again", WAIT_TIMEOUT, || serves_good_clients(address));
}

#[test]
fn a_broker_with_the_node_id_of_a_running_one_is_rejected() {
    let mut cluster = ProcessCluster::start(&ClusterOptions { nodes: 1, ..Default::default() });
    let address = cluster.nodes[0].client_address;
    wait_until("the node to serve", WAIT_TIMEOUT, || serves_good_clients(address));
    let controller =
        cluster.nodes[0].setting("controller.quorum.voters").expect("a node is told its voters").to_owned();
    let endpoint = controller.split('@').nth(1).expect("a voter has an address").to_owned();
    // A second broker under the id of the first, on other ports and with other data.
    let mut twin = ProcessCluster::prepare(&ClusterOptions {
        nodes: 1,
        settings: vec![
            ("process.roles".into(), "broker".into()),
            ("controller.quorum.bootstrap.servers".into(), endpoint),
        ],
        ..ClusterOptions::default()
    });
    twin.nodes[0].set("controller.quorum.voters", "");
    let listener = format!("PLAINTEXT://{}", twin.nodes[0].client_address);
    twin.nodes[0].set("listeners", &listener);
    let printed = twin.nodes[0].start_expecting_failure();
    assert_says(&printed, &["node.id", "1"]);
    assert!(cluster.nodes[0].is_running() && serves_good_clients(address));
}

#[test]
fn bad_settings_name_key_value_and_remedy() {
    for (setting, words) in [
        ("num.partitions=many", ["num.partitions", "many"]),
        ("node.id=-3", ["node.id", "-3"]),
        ("listeners=PLAINTEXT://nowhere", ["listeners", "PLAINTEXT://nowhere"]),
        ("process.roles=zookeeper", ["process.roles", "zookeeper"]),
    ] {
        let (succeeded, said) = raftsman(&["server", "--override", setting]);
        assert!(!succeeded, "{setting} was taken");
        assert_says(&said, &words);
    }
}

#[test]
fn a_configuration_file_that_is_not_text_is_rejected() {
    let directory = tempfile::tempdir().expect("a temporary folder can be made");
    let file = directory.path().join("server.properties.gz").display().to_string();
    std::fs::write(&file, b"\x1f\x8b\x08\0\0\0\0\0").expect("a file can be written");
    let (succeeded, said) = raftsman(&["server", &file]);
    assert!(!succeeded, "{said}");
    assert_says(&said, &[&file, "not text in UTF-8"]);
}

#[test]
fn invalid_topics_are_rejected_with_kafkas_errors() {
    let cluster = ProcessCluster::start(&ClusterOptions { nodes: 1, ..Default::default() });
    let bootstrap = cluster.bootstrap_servers();
    let create = |topic: &str, replication_factor: &str| {
        raftsman(&[
            "kafka-topics",
            "--bootstrap-server",
            &bootstrap,
            "--create",
            "--topic",
            topic,
            "--partitions",
            "1",
            "--replication-factor",
            replication_factor,
        ])
    };
    wait_until("the node to take topics", WAIT_TIMEOUT, || {
        create("warm-up", "1").0 || create("warm-up", "1").1.contains("exists")
    });
    let (succeeded, said) = create("orders", "3");
    assert!(!succeeded && said.contains("replication factor") && said.contains('3'), "{said}");
    let (succeeded, said) = create("or/ders", "1");
    assert!(!succeeded && said.contains("or/ders"), "{said}");
}
