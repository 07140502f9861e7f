//! Controllers that are added and removed while the cluster runs, and asked directly.

use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr};
use std::process::Command;
use std::time::{Duration, Instant};

use raftsman_client::{Client, ClientError, ClientOptions, ClusterDescription, QuorumDescription};
use raftsman_testkit::{
    ClusterOptions, ProcessCluster, ProcessNode, WAIT_TIMEOUT, raftsman_binary, timed_out, wait_until_some,
};
use raftsman_types::ErrorCode;
use tokio::runtime::Runtime;

use crate::cluster::wire::{connect, frame, hangs_up, read_response, serves_good_clients};

const METADATA: i16 = 3;
const TIMEOUT: Duration = Duration::from_secs(10);

/// The address of a node's controller listener.
fn controller(node: &ProcessNode) -> String {
    let listeners = node.setting("listeners").expect("a node has listeners");
    listeners.split("CONTROLLER://").nth(1).expect("it has one for controllers").to_owned()
}

/// Runs kafka-metadata-quorum and returns what it prints.
fn quorum_tool(arguments: &[&str]) -> String {
    let began = Instant::now();
    let output = Command::new(raftsman_binary()).arg("kafka-metadata-quorum").args(arguments).output();
    let output = output.expect("the tool can be started");
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(!errors.contains("not confirmed in time"), "{}", timed_out("the voters to change", began.elapsed()));
    assert!(output.status.success(), "{arguments:?}: {printed}{errors}");
    printed
}

/// The node's settings as the file that an operator has.
fn properties_file(node: &ProcessNode) -> String {
    let path = node.directory().join("server.properties");
    let lines: Vec<String> = node.settings().iter().map(|(key, value)| format!("{key}={value}")).collect();
    std::fs::write(&path, lines.join("\n")).expect("the node has a folder");
    path.display().to_string()
}

fn options(at_controllers: bool) -> ClientOptions {
    ClientOptions { at_controllers, request_timeout: TIMEOUT, api_timeout: TIMEOUT, ..ClientOptions::default() }
}

async fn describe(controllers: &str) -> Result<QuorumDescription, ClientError> {
    Client::connect(controllers, options(true)).await?.describe_quorum().await
}

/// Describes the cluster and the quorum until both name the same active controller, which has heard
/// from every voter. An election may come between the two.
async fn describe_both(client: &Client) -> ClusterDescription {
    let asking = async {
        loop {
            if let Ok(cluster) = client.describe_cluster().await
                && let Ok(quorum) = client.describe_quorum().await
                && Some(quorum.leader_id) == cluster.controller_id
                && quorum.voters.iter().all(|voter| voter.last_fetch_ms.is_some())
            {
                return cluster;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(WAIT_TIMEOUT, asking).await.expect("both name the same active controller")
}

/// Lets node 1 form a cluster alone, which the others join without a vote.
fn start_one_after_the_other(cluster: &mut ProcessCluster) {
    let first = controller(&cluster.nodes[0]);
    for node in &mut cluster.nodes {
        node.set("controller.quorum.voters", "");
        node.set("controller.quorum.bootstrap.servers", &first);
        node.start();
    }
    cluster.wait_until_complete();
}

#[test]
fn controllers_are_added_and_removed_while_records_flow() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions { nodes: 4, ..ClusterOptions::default() });
    start_one_after_the_other(&mut cluster);
    let tools = cluster.tools();
    tools.create_topic("orders", 3, 3);
    let load = cluster.load("orders", 3);
    load.wait_for_acks(100, WAIT_TIMEOUT);
    let controllers = cluster.nodes.iter().map(controller).collect::<Vec<_>>();
    let brokers = cluster.bootstrap_servers();

    for node in &cluster.nodes[1..] {
        let file = properties_file(node);
        // Half of them through a broker.
        let servers = match node.id % 2 {
            0 => ["--bootstrap-controller", &controllers[0]],
            _ => ["--bootstrap-server", &brokers],
        };
        let printed = quorum_tool(&[servers[0], servers[1], "--command-config", &file, "add-controller"]);
        assert!(printed.starts_with(&format!("Added controller {} ", node.id)), "{printed}");
        load.wait_for_acks(50, WAIT_TIMEOUT);
    }
    // Remove the active controller from the quorum, then stop its node.
    quorum_tool(&["--bootstrap-controller", &controllers[1], "remove-controller", "--controller-id", "1"]);
    load.wait_for_acks(50, WAIT_TIMEOUT);
    cluster.nodes[0].stop(WAIT_TIMEOUT);
    load.wait_for_acks(50, WAIT_TIMEOUT);

    let runtime = Runtime::new().expect("a runtime can be made");
    let quorum = wait_until_some("the others to have a controller", WAIT_TIMEOUT, || {
        runtime.block_on(describe(&controllers[1..].join(","))).ok().filter(|quorum| quorum.leader_id > 1)
    });
    let mut voters: Vec<i32> = quorum.voters.iter().map(|voter| voter.node_id).collect();
    voters.sort_unstable();
    assert_eq!(voters, [2, 3, 4]);
    load.stop_and_check();
}

#[test]
fn controllers_serve_only_cluster_requests() {
    let mut cluster = ProcessCluster::start(&ClusterOptions { nodes: 2, ..ClusterOptions::default() });
    let controllers: Vec<String> = cluster.nodes.iter().map(controller).collect();
    let runtime = Runtime::new().expect("a runtime can be made");
    runtime.block_on(async {
        // Each of them responds, active or not.
        for address in &controllers {
            let client = Client::connect(address, options(true)).await.expect("controllers take clients");
            let described = describe_both(&client).await;
            let listed: Vec<String> =
                described.brokers.iter().map(|node| format!("{}:{}", node.host, node.port)).collect();
            assert_eq!(listed, controllers);
            let rejected = client.describe_topics(None).await.expect_err("they know no topics");
            assert_eq!(rejected.code(), Some(ErrorCode::UnsupportedEndpointType), "{rejected}");
        }
        let at_a_broker =
            Client::connect(&cluster.bootstrap_servers(), options(true)).await.expect_err("no controller");
        assert_eq!(at_a_broker.code(), Some(ErrorCode::MismatchedEndpointType), "{at_a_broker}");
        assert!(Client::connect(&controllers[0], options(false)).await.is_err(), "no broker");
    });

    let address: SocketAddr = controllers[0].parse().expect("tests use addresses");
    assert!(address.ip() != Ipv4Addr::UNSPECIFIED);
    let mut client = connect(address);
    client.write_all(&frame(METADATA, 1, 9, &[0; 4])).expect("the controller takes requests");
    assert!(hangs_up(&mut client), "metadata is for brokers to tell");
    // The length of a frame in two pieces, and garbage.
    let mut slow = connect(address);
    let request = frame(18, 0, 7, &[]);
    slow.write_all(&request[..2]).expect("the controller waits");
    std::thread::sleep(Duration::from_millis(20));
    slow.write_all(&request[2..]).expect("the controller waits");
    assert!(read_response(&mut slow).is_some_and(|body| body.starts_with(&7i32.to_be_bytes())));
    for garbage in [&b"GET / HTTP/1.1\r\n\r\n"[..], &[0xff; 64], &[0, 0, 0, 1, 9]] {
        let mut client = connect(address);
        client.write_all(garbage).expect("the controller takes bytes");
        assert!(hangs_up(&mut client), "{garbage:?}");
    }
    assert!(serves_good_clients(address));
    assert!(cluster.nodes[0].is_running());
}

#[test]
fn the_settings_of_a_standby_controller_can_be_changed() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(2, &[]));
    for node in &mut cluster.nodes {
        let listener = format!("CONTROLLER://{}", controller(node));
        node.set("listeners", &listener);
        node.set("advertised.listeners", &listener);
        node.set("process.roles", "controller");
        node.start();
    }
    for node in &cluster.nodes {
        wait_until_some("the controller to accept a setting", WAIT_TIMEOUT, || {
            let mut command = Command::new(raftsman_binary());
            command.args(["kafka-configs", "--bootstrap-controller", &controller(node), "--alter", "--broker"]);
            command.args([&node.id.to_string(), "--add-config", "max.connections=500"]);
            command.status().unwrap().success().then_some(())
        });
    }
}
