//! Brokers keep serving clients while no controller responds, as Kafka's do.

use std::io::Write;
use std::time::{Duration, Instant};

use raftsman_client::{Acks, ProducerOptions};
use raftsman_testkit::{
    ClusterOptions, Load, LoadOptions, ProcessCluster, ProcessNode, Tools, WAIT_TIMEOUT, wait_until,
};
use rustix::process::Signal;

use crate::cluster::wire::{connect, frame, read_response};

/// A broker that gets no CPU for so long is replaced as a leader, and its unconfirmed records are
/// lost.
const SESSION: Duration = Duration::from_secs(6);
const PARTITIONS: i32 = 3;
const NO_CONTACT: &[&str] = &["no controller has responded within the session timeout"];

/// Starts three brokers, and a controller on its own node.
fn start_apart() -> ProcessCluster {
    let session = SESSION.as_millis().to_string();
    let settings =
        vec![("min.insync.replicas".to_owned(), "2".to_owned()), ("broker.session.timeout.ms".to_owned(), session)];
    let mut cluster = ProcessCluster::prepare(&ClusterOptions { nodes: 4, settings, ..ClusterOptions::default() });
    let list = cluster.nodes[0].setting("controller.quorum.voters").expect("a node is told its voters");
    let voter = list.split(',').next().expect("the first is listed").to_owned();
    for (index, node) in cluster.nodes.iter_mut().enumerate() {
        let (role, listener) = if index == 0 { ("controller", "CONTROLLER") } else { ("broker", "PLAINTEXT") };
        let listeners = node.setting("listeners").expect("a node has listeners").to_owned();
        let own = listeners.split(',').find(|own| own.starts_with(listener)).expect("it has this one");
        node.set("process.roles", role);
        node.set("listeners", own);
        node.set("controller.quorum.voters", &voter);
        node.start();
    }
    cluster
}

fn write(brokers: &str, topic: &str, acks: Acks) -> Load {
    // Without a pause between batches, the twelve producers would take all the CPU that there is.
    let linger = Duration::from_millis(200);
    let producer = ProducerOptions { acks, linger, is_idempotent: acks == Acks::All, ..ProducerOptions::default() };
    Load::start(brokers, LoadOptions { producer, ..LoadOptions::new(topic, PARTITIONS) })
}

#[test]
fn brokers_accept_records_while_all_controllers_are_down() {
    let mut cluster = start_apart();
    let brokers: Vec<String> = cluster.nodes[1..].iter().map(|node| node.client_address.to_string()).collect();
    let (brokers, tools) = (brokers.join(","), Tools::at(brokers.join(",")));
    let topics = [
        ("alone", 1, Acks::All),
        ("alone-unconfirmed", 1, Acks::Leader),
        ("replicated", 3, Acks::All),
        ("replicated-unconfirmed", 3, Acks::Leader),
    ];
    let loads = topics.map(|(topic, replicas, acks)| {
        tools.create_topic(topic, PARTITIONS as usize, replicas);
        tools.wait_until_in_sync(topic, replicas);
        write(&brokers, topic, acks)
    });
    loads.iter().for_each(|load| load.wait_for_acks(100, WAIT_TIMEOUT));

    cluster.nodes[0].kill();
    let has_noticed = |node: &ProcessNode| !node.lines_with(NO_CONTACT).is_empty();
    wait_until("all brokers to miss their controller", WAIT_TIMEOUT, || cluster.nodes[1..].iter().all(has_noticed));
    let began = Instant::now();
    while began.elapsed() < 3 * SESSION {
        loads.iter().for_each(|load| load.wait_for_acks(100, WAIT_TIMEOUT));
    }

    cluster.nodes[0].start();
    tools.create_topic("later", 1, 3);
    for load in loads {
        load.wait_for_acks(100, WAIT_TIMEOUT);
        load.stop_and_check();
    }
}

/// The error code of an OffsetFetch request for a group. In version 3 it is at the end of the
/// response.
fn offsets_error(node: &ProcessNode) -> i16 {
    let group = [&6i16.to_be_bytes(), &b"orders"[..]].concat();
    let all_topics = (-1i32).to_be_bytes();
    let mut client = connect(node.client_address);
    client.write_all(&frame(9, 3, 1, &[&group[..], &all_topics].concat())).expect("the broker takes requests");
    let body = read_response(&mut client).expect("an answer");
    i16::from_be_bytes(body[body.len() - 2..].try_into().expect("two bytes"))
}

/// This happens when a laptop sleeps or a machine is too busy. The node must not return
/// NOT_COORDINATOR, because librdkafka's admin client does not recover from it.
#[test]
fn a_node_that_was_suspended_still_coordinates_its_groups() {
    const FIND_COORDINATOR: i16 = 10;
    let settings = vec![("broker.session.timeout.ms".to_owned(), "2000".to_owned())];
    let mut cluster = ProcessCluster::start(&ClusterOptions { nodes: 1, settings, ..ClusterOptions::default() });
    let node = &mut cluster.nodes[0];
    wait_until("the group to have a coordinator", WAIT_TIMEOUT, || {
        let mut client = connect(node.client_address);
        let group = [&6i16.to_be_bytes(), &b"orders"[..]].concat();
        client.write_all(&frame(FIND_COORDINATOR, 0, 1, &group)).expect("the broker takes requests");
        read_response(&mut client).is_some() && offsets_error(node) == 0
    });
    for _ in 0..2 {
        node.signal(Signal::STOP);
        std::thread::sleep(Duration::from_secs(4));
        node.signal(Signal::CONT);
        for _ in 0..100 {
            assert_eq!(offsets_error(node), 0, "{}", node.output());
        }
    }
}
