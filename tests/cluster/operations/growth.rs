//! Growing from one node to three, and forming dynamic quorums with `kafka-storage format`.

use std::process::Command;

use raftsman_testkit::{ClusterOptions, ProcessCluster, ProcessNode, raftsman_binary};

use super::{TOPIC, create_topic, produce, run, stop, values, wait_for_health, wait_for_output};

const VOTERS: &str = "controller.quorum.voters";

/// Three stopped nodes with the same voter list. The first has run alone, at another controller address,
/// and has a record and a committed offset.
fn grown_configuration() -> ProcessCluster {
    let settings = [
        ("min.insync.replicas", "1"),
        ("offsets.topic.replication.factor", "1"),
        ("offsets.topic.num.partitions", "2"),
    ];
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(3, &settings));
    let first = cluster.node(1);
    let grown = [VOTERS, "listeners"].map(|key| (key, first.setting(key).expect("it is set").to_owned()));
    first.unset(VOTERS);
    first.set("listeners", &format!("PLAINTEXT://{},CONTROLLER://{}", first.client_address, first.free_address()));
    first.start();
    create_topic(&cluster, "1");
    produce(&cluster, "old");
    let reset = ["--group", "readers", "--topic", TOPIC, "--reset-offsets", "--to-latest", "--execute"];
    run(&cluster, "kafka-consumer-groups", &reset);
    assert!(!wait_for_health(cluster.node(1), true, &[]).contains("Warning"));
    stop(&mut cluster, 1);
    for (key, value) in grown {
        cluster.node(1).set(key, &value);
    }
    cluster
}

#[test]
fn one_node_grows_to_three_that_survive_its_loss() {
    let mut cluster = grown_configuration();
    cluster.node(1).start();
    wait_for_health(cluster.node(1), false, &["Quorum: 1 of 3 voters", "Missing: 2 at "]);
    cluster.start_nodes();
    let health = wait_for_health(cluster.node(1), true, &["3 of 3 voters", "Warning: internal topics"]);
    let advice = health.lines().find_map(|line| line.split_once("raftsman balance ")).expect("a command is named").1;
    // This machine's disk may be nearly full.
    let any_disk = ["--max-disk-usage", "100"];
    run(&cluster, "balance", &advice.split(' ').skip(2).chain(any_disk).collect::<Vec<_>>());
    cluster.tools().wait_until_in_sync("__consumer_offsets", 3);
    cluster.tools().wait_until_in_sync(TOPIC, 1);
    assert!(!wait_for_health(cluster.node(1), true, &["only one copy", TOPIC]).contains("internal topics"));
    run(&cluster, "balance", &[&["--min-replication-factor", "3", "--execute"], &any_disk[..]].concat());
    assert!(!wait_for_health(cluster.node(1), true, &["Failures it survives: 1"]).contains("only one copy"));

    cluster.kill_and_wait_until_missed(1, TOPIC);
    produce(&cluster, "new");
    assert_eq!(values(&cluster), ["old", "new"]);
    wait_for_output(&cluster, "kafka-consumer-groups", &["--describe", "--group", "readers"], TOPIC);
}

#[test]
fn new_nodes_that_start_first_wait_for_the_existing_node() {
    let mut cluster = grown_configuration();
    cluster.nodes[1..].iter_mut().for_each(ProcessNode::start);
    let silent = format!("; node 1 at {} does not respond", controller_address(cluster.node(1)));
    cluster.node(2).wait_for_line(&["waiting for all 3 controllers", &silent]);
    cluster.start_nodes();
    wait_for_health(cluster.node(2), true, &["3 of 3 voters"]);
    assert_eq!(values(&cluster), ["old"]);
}

fn controller_address(node: &ProcessNode) -> &str {
    let listeners = node.setting("listeners").expect("a node has listeners");
    listeners.split_once("CONTROLLER://").expect("it is a controller").1
}

/// Nodes that list all controllers as bootstrap servers, and the controllers as `id@host:port`.
fn dynamic_quorum(nodes: usize) -> (ProcessCluster, String) {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(nodes, &[]));
    let voters = cluster.nodes[0].setting(VOTERS).expect("they are listed").to_owned();
    let addresses: Vec<&str> = voters.split(',').filter_map(|voter| voter.split('@').nth(1)).collect();
    for node in &mut cluster.nodes {
        node.unset(VOTERS);
        node.set("controller.quorum.bootstrap.servers", &addresses.join(","));
    }
    (cluster, voters)
}

fn format_and_start(node: &mut ProcessNode, flags: &[&str]) {
    node.write_settings_file();
    let mut format = Command::new(raftsman_binary());
    format.args(["kafka-storage", "format", "-c"]).arg(node.settings_file()).args(flags);
    assert!(format.status().expect("it can be run").success());
    node.start();
}

#[test]
fn a_standalone_node_forms_a_cluster_and_a_second_cluster_is_reported() {
    let (mut cluster, _) = dynamic_quorum(2);
    // A broker on the second node would exit when it meets the first node's cluster ID.
    let second = cluster.node(2);
    let listener = second.setting("listeners").and_then(|all| all.split(',').nth(1)).expect("there are two").to_owned();
    second.set("process.roles", "controller");
    second.set("listeners", &listener);
    format_and_start(second, &["--standalone"]);
    second.wait_for_line(&["INFO ready"]);
    second.kill();
    cluster.node(1).set("broker.session.timeout.ms", "60000");
    format_and_start(cluster.node(1), &["--standalone"]);
    wait_for_health(cluster.node(1), true, &["1 of 1 voters"]);
    cluster.node(2).start();
    cluster.node(1).wait_for_line(&["ERROR", "cluster IDs differ", "node 2 at"]);
    wait_for_health(cluster.node(1), false, &["Missing: 2 at ", "Different cluster ID"]);
}

#[test]
fn initial_controllers_form_a_dynamic_quorum() {
    let (mut cluster, controllers) = dynamic_quorum(3);
    let flags = ["--initial-controllers", &controllers];
    format_and_start(cluster.node(3), &flags);
    cluster.node(3).wait_for_line(&["waiting for all 3 controllers in --initial-controllers"]);
    format_and_start(cluster.node(2), &flags);
    cluster.node(2).wait_for_line(&["waiting for all 3 controllers", "node 1 at"]);
    format_and_start(cluster.node(1), &flags);
    wait_for_health(cluster.node(1), true, &["3 of 3 voters"]);
    // The active controller cannot be unregistered.
    let active = cluster.tools().active_controller().expect("the quorum is healthy");
    let standby = if active == 3 { "2" } else { "3" };
    let remove = ["remove-controller", "--controller-id", standby, "--unregister"];
    let removed = run(&cluster, "kafka-metadata-quorum", &remove);
    assert!(removed.contains(&format!("Unregistered KRaft controller {standby}")), "{removed}");
    // A controller that is removed before it has noticed the formation joins once more.
    raftsman_testkit::wait_until("the quorum to have two voters", raftsman_testkit::WAIT_TIMEOUT, || {
        println!("{:?}", cluster.tools().run("kafka-metadata-quorum", &remove));
        cluster.tools().run("health", &[]).is_ok_and(|health| health.contains("2 of 2 voters"))
    });
    let unknown = cluster.tools().run("kafka-cluster", &["unregister-controller", "--id", "9"]);
    assert!(unknown.as_ref().is_err_and(|error| error.contains("not currently registered")), "{unknown:?}");
    assert_eq!(run(&cluster, "kafka-cluster", &["api-versions"]).matches("\tProduce(0): ").count(), 3);
}
