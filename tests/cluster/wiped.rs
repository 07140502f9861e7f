//! Nodes that lose their disks. They must rejoin the cluster by themselves, and their empty
//! replicas must not lead.

use raftsman_client::PartitionMetadata;
use raftsman_testkit::{ClusterOptions, ProcessCluster, Tools, WAIT_TIMEOUT, wait_until, wait_until_some};

use crate::cluster::bad_start::last_line;

#[test]
fn each_node_can_lose_its_disk_twice() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::default());
    let tools = cluster.tools();
    tools.create_topic("orders", 3, 3);
    let load = cluster.load("orders", 3);
    load.wait_for_acks(300, WAIT_TIMEOUT);
    // After the first round, every node has the earlier records only from the other nodes.
    for _ in 0..2 {
        for index in 0..3 {
            let votes = cluster.nodes[index].lines_with(&["this controller votes"]).len();
            cluster.kill_and_wait_until_missed(cluster.nodes[index].id, "orders");
            let node = &mut cluster.nodes[index];
            node.wipe();
            node.start();
            // The next node must not be lost before this one votes again, because then two of three
            // would be lost.
            wait_until("the node to vote", WAIT_TIMEOUT, || {
                cluster.nodes[index].lines_with(&["this controller votes"]).len() > votes
            });
            tools.wait_until_in_sync("orders", 3);
            load.wait_for_acks(100, WAIT_TIMEOUT);
        }
    }
    load.stop_and_check();
}

#[test]
fn a_replica_that_lost_its_data_does_not_lead() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions {
        nodes: 3,
        settings: vec![("min.insync.replicas".into(), "2".into())],
        ..ClusterOptions::default()
    });
    // The controller runs on its own node, so that it is not lost with the brokers.
    let list = cluster.nodes[0].setting("controller.quorum.voters").expect("a node is told its voters").to_owned();
    let controller = list.split(',').next().expect("three voters").to_owned();
    for node in &mut cluster.nodes {
        let listeners = node.setting("listeners").expect("a node has listeners").to_owned();
        let (client, quorum) = listeners.split_once(',').expect("two listeners");
        let is_controller = node.id == 1;
        node.set("process.roles", if is_controller { "controller" } else { "broker" });
        node.set("listeners", if is_controller { quorum } else { client });
        node.set("controller.quorum.voters", &controller);
        node.start();
    }
    let addresses: Vec<String> = cluster.nodes[1..].iter().map(|node| node.client_address.to_string()).collect();
    let tools = Tools::at(addresses.join(","));
    tools.create_topic("orders", 2, 2);
    let load = raftsman_testkit::Load::start(addresses.join(","), raftsman_testkit::LoadOptions::new("orders", 2));
    load.wait_for_acks(200, WAIT_TIMEOUT);
    tools.wait_until_in_sync("orders", 2);
    cluster.kill_all_at_once();
    cluster.nodes[1].wipe();
    cluster.nodes[0].start();
    cluster.nodes[1].start();
    let alone = Tools::at(addresses[0].clone());
    wait_until("the emptied broker to be back", WAIT_TIMEOUT, || {
        // The controller may register this broker before it has fenced the other one, which led.
        let is_led_by_nobody = |p: &PartitionMetadata| !p.isr.contains(&2) && p.leader.is_none();
        alone.describe("orders").is_ok_and(|all| all.len() == 2 && all.iter().all(is_led_by_nobody))
    });
    for partition in alone.describe("orders").expect("the broker answers") {
        assert_eq!(partition.leader, None, "the replica with the data is down: {partition:?}");
    }
    cluster.nodes[2].start();
    tools.wait_until_in_sync("orders", 2);
    load.wait_for_acks(200, WAIT_TIMEOUT);
    load.stop_and_check();
}

#[test]
fn two_of_three_controllers_without_data_form_no_cluster_until_one_is_restored() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::default());
    let tools = cluster.tools();
    tools.create_topic("orders", 3, 3);
    let load = cluster.load("orders", 3);
    load.wait_for_acks(300, WAIT_TIMEOUT);
    // A leader that is cut off still says that it leads, so node 3 must not be the active
    // controller.
    let active = loop {
        match wait_until_some("an active controller", WAIT_TIMEOUT, || tools.active_controller().ok()) {
            3 => {
                cluster.kill_and_wait_until_missed(cluster.nodes[2].id, "orders");
                cluster.nodes[2].start();
                tools.wait_until_in_sync("orders", 3);
            }
            active => break active,
        }
    };
    let formations = |cluster: &ProcessCluster| -> Vec<_> {
        cluster.nodes.iter().flat_map(|node| node.lines_with(&["formed a cluster"])).collect()
    };
    let formed_before = formations(&cluster);
    // Without the other follower, node 3 cannot be elected.
    cluster.node(3 - active).kill();
    cluster.node(active).kill();
    let backups: Vec<_> = (0..2)
        .map(|index| {
            let node = &cluster.nodes[index];
            let (at, backup) = (node.data(), node.data().with_extension("backup"));
            std::fs::rename(&at, &backup).expect("a directory can be renamed");
            (at, backup)
        })
        .collect();
    for node in &mut cluster.nodes[..2] {
        node.start();
    }
    for node in &mut cluster.nodes[..2] {
        node.wait_for_line(&["waiting to join cluster", "node 3 at", "backup"]);
    }
    cluster.nodes[2].wait_for_line(&["no active controller", "node 1 at", "has lost its metadata log", "node 2 at"]);
    assert_eq!(formations(&cluster), formed_before);
    // Restore the data of one controller.
    cluster.nodes[0].kill();
    let (at, backup) = &backups[0];
    std::fs::remove_dir_all(at).expect("the directory can be removed");
    std::fs::rename(backup, at).expect("a directory can be renamed");
    cluster.nodes[0].start();
    tools.wait_until_in_sync("orders", 3);
    load.wait_for_acks(100, WAIT_TIMEOUT);
    load.stop_and_check();
}

#[test]
fn lost_metadata_logs_are_not_replaced_by_an_empty_one() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::default());
    let tools = cluster.tools();
    tools.create_topic("orders", 3, 3);
    let load = cluster.load("orders", 3);
    load.wait_for_acks(300, WAIT_TIMEOUT);
    cluster.kill_all_at_once();
    for node in &cluster.nodes[..2] {
        std::fs::remove_dir_all(node.data().join("__cluster_metadata-0")).expect("the log can be removed");
    }
    // Two of three nodes have empty metadata logs, and the third is down. They are a majority, but
    // not new nodes, so they must not form a cluster.
    for node in &mut cluster.nodes[..2] {
        node.start();
    }
    for node in &cluster.nodes[..2] {
        node.wait_for_line(&["metadata log", "is empty", "orders-", "node 3 at", "A new cluster is never formed"]);
        assert!(node.data().join("orders-0").is_dir(), "the data is there");
    }
    cluster.nodes[2].start();
    cluster.nodes[2].wait_for_line(&["no active controller", "has lost its metadata log"]);
    assert!(tools.active_controller().is_err());
    drop(load);

    // A single controller has no other node to get the metadata from, so it ends with an error.
    let mut single = ProcessCluster::start(&ClusterOptions { nodes: 1, ..Default::default() });
    single.tools().create_topic("orders", 1, 1);
    let node = &mut single.nodes[0];
    node.stop(WAIT_TIMEOUT);
    std::fs::remove_dir_all(node.data().join("__cluster_metadata-0")).expect("the log can be removed");
    let line = last_line(&node.start_expecting_failure());
    assert!(line.contains("orders-0") && line.contains("__cluster_metadata-0") && line.contains("backup"), "{line}");
    assert!(node.data().join("orders-0").is_dir());
}

#[test]
fn a_node_of_the_old_cluster_keeps_its_data_if_the_others_were_made_a_new_one() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::default());
    let tools = cluster.tools();
    tools.create_topic("orders", 1, 3);
    // A new partition's replicas are in sync before they have their files.
    let segment = cluster.nodes[2].data().join("orders-0/00000000000000000000.log");
    wait_until("node 3 to have its replica", WAIT_TIMEOUT, || segment.is_file());
    cluster.kill_all_at_once();
    let list = cluster.nodes[0].setting("controller.quorum.voters").expect("a node is told its voters");
    let without_third = list.rsplit_once(',').expect("there are three").0.to_owned();
    for node in &mut cluster.nodes[..2] {
        node.wipe();
        node.set("controller.quorum.voters", &without_third);
        node.start();
    }
    tools.create_topic("of-the-new-cluster", 1, 2);
    let line = last_line(&cluster.nodes[2].start_expecting_failure());
    assert!(line.contains("belongs to cluster") && line.contains("check controller.quorum.voters"), "{line}");
    assert!(segment.is_file());
}

#[test]
fn losing_one_of_several_disks_affects_only_the_replicas_on_it() {
    const PARTITIONS: i32 = 6;
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::default());
    for node in &mut cluster.nodes {
        let directory = node.directory().to_owned();
        let disks: Vec<String> = ["a", "b"].map(|disk| directory.join(disk).display().to_string()).into();
        node.set("log.dirs", &disks.join(","));
        node.start();
    }
    let tools = cluster.tools();
    tools.create_topic("orders", PARTITIONS as usize, 3);
    let load = cluster.load("orders", PARTITIONS);
    load.wait_for_acks(300, WAIT_TIMEOUT);
    tools.wait_until_in_sync("orders", 3);
    let on = |cluster: &ProcessCluster, index: usize, disk: &str| -> usize {
        let place = cluster.nodes[index].directory().join(disk);
        let listed = std::fs::read_dir(place).expect("the disk is there");
        listed
            .filter(|entry| entry.as_ref().is_ok_and(|e| e.file_name().to_string_lossy().starts_with("orders-")))
            .count()
    };
    for index in 0..3 {
        assert_eq!((on(&cluster, index, "a"), on(&cluster, index, "b")), (3, 3), "replicas are spread over the disks");
        // Remove the second disk, because the metadata log is on the first.
        cluster.kill_and_wait_until_missed(cluster.nodes[index].id, "orders");
        let disk = cluster.nodes[index].directory().join("b");
        std::fs::remove_dir_all(disk).expect("the disk can be lost");
        cluster.nodes[index].start();
        tools.wait_until_in_sync("orders", 3);
        load.wait_for_acks(100, WAIT_TIMEOUT);
        assert_eq!(on(&cluster, index, "a") + on(&cluster, index, "b"), PARTITIONS as usize);
    }
    load.stop_and_check();
}
