//! How nodes form a cluster: in any order, with long pauses between their starts, and with all
//! roles and settings of Kafka.

use std::io::Write;
use std::time::Duration;

use raftsman_client::{Client, ClientOptions, NewTopic, Producer, ProducerOptions, ProducerRecord};
use raftsman_testkit::{ClusterOptions, ProcessCluster, ProcessNode, WAIT_TIMEOUT, wait_until};
use tokio::runtime::Runtime;

use crate::cluster::wire::{connect, frame, hangs_up, read_response};

const METADATA: i16 = 3;
const LEADER_NOT_AVAILABLE: [u8; 2] = 5i16.to_be_bytes();

/// A Metadata request v1 for one topic, or for all.
fn metadata_request(topic: Option<&str>) -> Vec<u8> {
    let mut body = topic.map_or(-1, |_| 1i32).to_be_bytes().to_vec();
    if let Some(name) = topic {
        body.extend((name.len() as i16).to_be_bytes());
        body.extend(name.as_bytes());
    }
    frame(METADATA, 1, 9, &body)
}

#[test]
fn a_single_node_of_three_logs_what_it_waits_for_and_clients_retry() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::default());
    let controller_of = |node: &ProcessNode| {
        let listeners = node.setting("listeners").expect("a node has listeners");
        listeners.split("CONTROLLER://").nth(1).expect("it has one for controllers").to_owned()
    };
    let (first, third) = (controller_of(&cluster.nodes[0]), controller_of(&cluster.nodes[2]));
    cluster.nodes[1].start();
    let waits = ["waiting for all 3", "controller.quorum.voters", first.as_str(), third.as_str()];
    cluster.nodes[1].wait_for_line(&waits);

    // The client gets an error that makes it retry, not one that says that the topic does not
    // exist.
    let mut client = connect(cluster.nodes[1].client_address);
    client.write_all(&metadata_request(Some("orders"))).expect("the broker takes requests");
    let body = read_response(&mut client).expect("an answer");
    assert!(body.windows(8).any(|bytes| bytes[..2] == LEADER_NOT_AVAILABLE && bytes[4..] == *b"orde"), "{body:?}");
    client.write_all(&metadata_request(None)).expect("the broker takes requests");
    assert!(hangs_up(&mut client), "it knows no list of topics");

    cluster.start_nodes();
    cluster.tools().create_topic("orders", 2, 2);
    assert_eq!(cluster.nodes[1].lines_with(&waits).len(), 1, "{}", cluster.nodes[1].output());
}

#[test]
fn the_first_node_can_start_last() {
    start_apart([1, 2, 0]);
    start_apart([2, 1, 0]);
}

#[test]
fn the_second_node_can_start_last() {
    start_apart([0, 2, 1]);
    start_apart([2, 0, 1]);
}

#[test]
fn the_third_node_can_start_last() {
    start_apart([0, 1, 2]);
    start_apart([1, 0, 2]);
}

/// Starts three nodes in this order, each after the one before it has begun to wait.
fn start_apart(order: [usize; 3]) {
    let [first, second, last] = order;
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::default());
    let tools = cluster.tools();
    for index in [first, second] {
        cluster.nodes[index].start();
        cluster.nodes[index].wait_for_line(&["waiting for all 3"]);
    }
    cluster.start_nodes();
    tools.create_topic("orders", 2, 3);
    let load = cluster.load("orders", 2);
    load.wait_for_acks(200, WAIT_TIMEOUT);
    // The last node must be a voter, because it is one of the two that are left.
    cluster.nodes[last].wait_for_line(&["this controller votes"]);
    cluster.nodes[first].kill();
    tools.create_topic("of-the-last-two", 1, 2);
    cluster.nodes[first].start();
    tools.wait_until_in_sync("orders", 3);
    load.wait_for_acks(200, WAIT_TIMEOUT);
    load.stop_and_check();
}

#[test]
fn different_lists_of_voters_are_reported_and_their_order_does_not_matter() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::default());
    let list = cluster.nodes[0].setting("controller.quorum.voters").expect("a node is told its voters").to_owned();
    let reversed: Vec<&str> = list.split(',').rev().collect();
    cluster.nodes[0].set("controller.quorum.voters", &reversed.join(","));
    cluster.nodes[1].set("controller.quorum.voters", &format!("{list},4@127.0.0.1:1"));
    cluster.nodes[0].start();
    cluster.nodes[1].start();
    for node in &cluster.nodes[..2] {
        node.wait_for_line(&["controller.quorum.voters differs", "lists 1,2,3", "1,2,3,4"]);
    }
    assert!(cluster.tools().active_controller().is_err(), "no cluster is formed");
    cluster.nodes[1].kill();
    cluster.nodes[1].set("controller.quorum.voters", &list);
    cluster.start_nodes();
    cluster.tools().create_topic("orders", 1, 2);
}

#[test]
fn brokers_join_controllers_on_other_nodes() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions { nodes: 4, ..Default::default() });
    let listener = |node: &ProcessNode, name: &str| {
        let listeners = node.setting("listeners").expect("a node has listeners").to_owned();
        listeners.split(',').find(|l| l.starts_with(name)).expect("it has this one").to_owned()
    };
    let list = cluster.nodes[0].setting("controller.quorum.voters").expect("a node is told its voters").to_owned();
    let controllers: Vec<&str> = list.split(',').take(2).collect();
    let addresses: Vec<&str> = controllers.iter().filter_map(|voter| voter.split('@').nth(1)).collect();
    for node in &mut cluster.nodes[..2] {
        node.set("process.roles", "controller");
        node.set("listeners", &listener(node, "CONTROLLER"));
        node.set("controller.quorum.voters", &controllers.join(","));
    }
    for node in &mut cluster.nodes[2..] {
        node.set("process.roles", "broker");
        node.set("listeners", &listener(node, "PLAINTEXT"));
    }
    // One broker has the list of voters, the other has bootstrap servers.
    cluster.nodes[2].set("controller.quorum.voters", &controllers.join(","));
    cluster.nodes[3].set("controller.quorum.voters", "");
    cluster.nodes[3].set("controller.quorum.bootstrap.servers", &addresses.join(","));
    // The brokers start first and wait for the controllers.
    for index in [3, 2, 1, 0] {
        cluster.nodes[index].start();
    }
    let brokers = format!("{},{}", cluster.nodes[2].client_address, cluster.nodes[3].client_address);
    let tools = raftsman_testkit::Tools::at(brokers);
    tools.create_topic("orders", 2, 2);
    tools.wait_until_in_sync("orders", 2);
}

#[test]
fn with_bootstrap_servers_one_node_forms_the_cluster_and_others_join_it() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions {
        nodes: 2,
        settings: vec![("default.replication.factor".into(), "1".into())],
        ..ClusterOptions::default()
    });
    let list = cluster.nodes[0].setting("controller.quorum.voters").expect("a node is told its voters").to_owned();
    let first = list.split(',').next().and_then(|voter| voter.split('@').nth(1)).expect("an address").to_owned();
    for node in &mut cluster.nodes {
        node.set("controller.quorum.voters", "");
        node.set("controller.quorum.bootstrap.servers", &first);
    }
    // The joining node starts first. It must not form its own cluster.
    cluster.nodes[1].start();
    cluster.nodes[1].wait_for_line(&["controller.quorum.bootstrap.servers", &first]);
    cluster.nodes[0].start();
    let tools = cluster.tools();
    tools.create_topic("orders", 2, 2);
    tools.wait_until_in_sync("orders", 2);
}

#[test]
fn a_minority_acknowledges_nothing_and_the_cluster_recovers() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::default());
    let tools = cluster.tools();
    tools.create_topic("orders", 3, 3);
    let load_of_all = cluster.load("orders", 3);
    load_of_all.wait_for_acks(300, WAIT_TIMEOUT);
    for lost in [[1, 2], [0, 2], [0, 1]] {
        let left = 3 - lost[0] - lost[1];
        // The remaining node leads this topic, so that it gets requests all the time.
        let topic = format!("led-by-{}", cluster.nodes[left].id);
        create_topic_led_by(&cluster, &topic, left);
        let load_of_left = cluster.load(&topic, 1);
        load_of_left.wait_for_acks(100, WAIT_TIMEOUT);
        let alone = ["no active controller", "1 of 3", "do"];
        let said = cluster.nodes[left].lines_with(&alone).len();
        for index in lost {
            cluster.nodes[index].kill();
        }
        wait_until("the node that is left to say so", WAIT_TIMEOUT, || {
            cluster.nodes[left].lines_with(&alone).len() > said
        });
        let acks = || (load_of_all.acks(), load_of_left.acks());
        wait_until("the last acks to arrive", WAIT_TIMEOUT, || {
            let before = acks();
            std::thread::park_timeout(Duration::from_millis(100));
            acks() == before
        });
        let before = acks();
        acknowledges_neither_topic_nor_record(&cluster.nodes[left], &topic);
        assert_eq!(acks(), before, "a minority acknowledges nothing");
        for index in lost {
            cluster.nodes[index].start();
        }
        load_of_all.wait_for_acks(300, WAIT_TIMEOUT);
        load_of_left.wait_for_acks(100, WAIT_TIMEOUT);
        load_of_left.stop_and_check();
        tools.wait_until_in_sync("orders", 3);
    }
    load_of_all.stop_and_check();
}

/// Creates a topic with two partitions that the node with this index leads, and waits until all
/// replicas are in sync.
fn create_topic_led_by(cluster: &ProcessCluster, name: &str, index: usize) {
    let mut replicas: Vec<i32> = cluster.nodes.iter().map(|node| node.id).collect();
    replicas.rotate_left(index);
    let leader = replicas[0];
    let topic = NewTopic { name: name.to_owned(), assignments: vec![replicas; 2], ..NewTopic::default() };
    let created = Runtime::new().expect("a runtime can be made").block_on(async {
        let client = Client::connect(&cluster.bootstrap_servers(), ClientOptions::default()).await?;
        client.create_topic(&topic, false).await
    });
    created.unwrap_or_else(|error| panic!("topic {name} cannot be created: {error}"));
    let tools = cluster.tools();
    tools.wait_until_in_sync(name, 3);
    wait_until("the first of its replicas to lead it", WAIT_TIMEOUT, || {
        tools.describe(name).is_ok_and(|all| all.len() == 2 && all.iter().all(|p| p.leader == Some(leader)))
    });
}

/// Checks that a node without a majority does not create a topic and does not acknowledge a record.
/// The record is written to a partition that no other client uses.
fn acknowledges_neither_topic_nor_record(node: &ProcessNode, topic: &str) {
    const TIMEOUT: Duration = Duration::from_secs(3);
    let options = ClientOptions { request_timeout: TIMEOUT, api_timeout: TIMEOUT, ..ClientOptions::default() };
    let too_much = NewTopic { name: "too-much".to_owned(), assignments: vec![vec![node.id]], ..NewTopic::default() };
    let record = ProducerRecord {
        topic: topic.into(),
        partition: Some(1),
        value: Some("unwanted".into()),
        ..ProducerRecord::default()
    };
    Runtime::new().expect("a runtime can be made").block_on(async {
        let client = Client::unconnected(&node.client_address.to_string(), options).expect("an address");
        assert!(client.create_topic(&too_much, false).await.is_err(), "a minority creates no topic");
        let options = ProducerOptions {
            delivery_timeout: TIMEOUT,
            request_timeout: TIMEOUT / 3,
            is_idempotent: false,
            ..ProducerOptions::default()
        };
        let producer = Producer::new(client, options);
        let acked = match producer.send(record).await {
            Ok(delivery) => delivery.await.map(|acked| acked.offset),
            Err(error) => Err(error),
        };
        assert!(acked.is_err(), "a minority acknowledges no record: {acked:?}");
    });
}

/// A new address for the third node of a cluster.
struct NewAddress {
    /// A cluster that is never started. Its third node has the new address.
    unused: ProcessCluster,
    listeners: String,
    /// The cluster's voters, with the new address of the third.
    voters: String,
}

impl NewAddress {
    fn for_third_node(cluster: &ProcessCluster) -> NewAddress {
        let unused = ProcessCluster::prepare(&ClusterOptions::default());
        let listeners = unused.nodes[2].setting("listeners").expect("a node has listeners").to_owned();
        let address = listeners.split("CONTROLLER://").nth(1).expect("it has one for controllers");
        let list = cluster.nodes[2].setting("controller.quorum.voters").expect("a node is told its voters");
        let others: Vec<&str> = list.split(',').take(2).collect();
        let voters = format!("{},3@{address}", others.join(","));
        NewAddress { unused, listeners, voters }
    }
}

#[test]
fn a_voter_can_change_its_address_while_the_other_nodes_keep_their_files() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::default());
    let tools = cluster.tools();
    tools.create_topic("orders", 3, 3);
    let load = cluster.load("orders", 3);
    load.wait_for_acks(200, WAIT_TIMEOUT);
    let new_address = NewAddress::for_third_node(&cluster);
    cluster.kill_and_wait_until_missed(cluster.nodes[2].id, "orders");
    let moved = &mut cluster.nodes[2];
    moved.set("listeners", &new_address.listeners);
    moved.set("controller.quorum.voters", &new_address.voters);
    moved.start();
    tools.wait_until_in_sync("orders", 3);
    // Now only two nodes run, and the other one's file still has the old address.
    cluster.nodes[1].kill();
    cluster.nodes[0].kill();
    cluster.nodes[0].start();
    load.wait_for_acks(200, WAIT_TIMEOUT);
    cluster.nodes[1].start();
    wait_until("the whole cluster to be back", WAIT_TIMEOUT, || tools.active_controller().is_ok());
    tools.wait_until_in_sync("orders", 3);
    load.stop_and_check();
}

/// A machine is lost, and a new one takes its `node.id`, with another address and an empty disk.
/// The operator starts the new node with the new list of voters, waits until it votes, and then
/// updates the lists of the other nodes one by one.
#[test]
fn a_voter_is_replaced_by_an_empty_one_at_another_address() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::default());
    let tools = cluster.tools();
    tools.create_topic("orders", 3, 3);
    let load = cluster.load("orders", 3);
    load.wait_for_acks(200, WAIT_TIMEOUT);
    let new_address = NewAddress::for_third_node(&cluster);
    let votes = cluster.nodes[2].lines_with(&["this controller votes"]).len();
    cluster.kill_and_wait_until_missed(cluster.nodes[2].id, "orders");
    cluster.nodes[2].wipe();
    let replaced = &mut cluster.nodes[2];
    replaced.client_address = new_address.unused.nodes[2].client_address;
    replaced.set("listeners", &new_address.listeners);
    replaced.set("controller.quorum.voters", &new_address.voters);
    replaced.start();
    wait_until("the new node to vote", WAIT_TIMEOUT, || {
        cluster.nodes[2].lines_with(&["this controller votes"]).len() > votes
    });
    tools.wait_until_in_sync("orders", 3);
    for node in &mut cluster.nodes[..2] {
        node.stop(WAIT_TIMEOUT);
        node.set("controller.quorum.voters", &new_address.voters);
        node.start();
        tools.wait_until_in_sync("orders", 3);
        load.wait_for_acks(100, WAIT_TIMEOUT);
    }
    // Now each of the other nodes can be lost, because the new one votes too.
    for index in 0..2 {
        cluster.nodes[index].kill();
        cluster.tools().create_topic(&format!("without-{}", index + 1), 1, 2);
        load.wait_for_acks(200, WAIT_TIMEOUT);
        cluster.nodes[index].start();
        cluster.tools().wait_until_in_sync("orders", 3);
    }
    load.stop_and_check();
}
