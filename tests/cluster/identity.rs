//! Data directories of other nodes or clusters, and duplicate node ids. Each is rejected with one
//! clear line and does not affect other nodes.

use std::fs;

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, wait_until, wait_until_some};

use crate::cluster::bad_start::last_line;

use crate::cluster::wire::serves_good_clients;

fn says(line: &str, words: &[&str]) {
    for word in words {
        assert!(line.contains(word), "{word:?} is not in {line:?}");
    }
}

#[test]
fn a_directory_moved_to_another_node_is_rejected() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::default());
    cluster.tools().create_topic("orders", 1, 3);
    let (first, second) = (cluster.nodes[0].data(), cluster.nodes[1].data());
    cluster.nodes[0].kill();
    cluster.nodes[1].kill();
    let kept = second.with_extension("kept");
    fs::rename(&second, &kept).expect("a directory can be renamed");
    fs::rename(&first, &second).expect("a directory can be renamed");
    let line = last_line(&cluster.nodes[1].start_expecting_failure());
    says(&line, &["meta.properties", "node.id=1", "node.id=2", "log.dirs"]);
    // Only the metadata log is that of the other node.
    fs::rename(second.join("__cluster_metadata-0"), kept.join("another's")).expect("a directory can be renamed");
    fs::rename(&second, &first).expect("a directory can be renamed");
    fs::rename(&kept, &second).expect("a directory can be renamed");
    fs::rename(second.join("__cluster_metadata-0"), second.join("own")).expect("a directory can be renamed");
    fs::rename(second.join("another's"), second.join("__cluster_metadata-0")).expect("a directory can be renamed");
    let line = last_line(&cluster.nodes[1].start_expecting_failure());
    says(&line, &["__cluster_metadata-0", "node.id 1", "2", "check node.id"]);
    // Everything works again after the directories are put back.
    fs::rename(second.join("__cluster_metadata-0"), first.join("__cluster_metadata-0")).expect("it can be put back");
    fs::rename(second.join("own"), second.join("__cluster_metadata-0")).expect("it can be put back");
    cluster.nodes[0].start();
    cluster.nodes[1].start();
    cluster.tools().wait_until_in_sync("orders", 3);
}

/// A busy machine must not end the sessions of brokers whose `node.id` another one tries to take.
fn long_timeout(session_ms: u32) -> ClusterOptions {
    ClusterOptions {
        settings: vec![("broker.session.timeout.ms".into(), session_ms.to_string())],
        ..ClusterOptions::default()
    }
}

#[test]
fn a_second_node_with_the_id_of_a_running_one_ends_and_the_first_is_not_affected() {
    let mut cluster = ProcessCluster::start(&long_timeout(20_000));
    let tools = cluster.tools();
    tools.create_topic("orders", 3, 3);
    let load = cluster.load("orders", 3);
    load.wait_for_acks(200, WAIT_TIMEOUT);
    tools.wait_until_in_sync("orders", 3);
    let active = wait_until_some("an active controller", WAIT_TIMEOUT, || tools.active_controller().ok());
    let list = cluster.nodes[0].setting("controller.quorum.voters").expect("a node is told its voters").to_owned();
    // Duplicates of the active controller and of a follower, each with its own ports and disk.
    for id in [active, active % 3 + 1] {
        let mut twins = ProcessCluster::prepare(&ClusterOptions::default());
        let twin = twins.node(id);
        let own = twin.setting("controller.quorum.voters").expect("a node is told its voters").to_owned();
        let entry = |list: &str, id: i32| -> String {
            let start = format!("{id}@");
            list.split(',').find(|voter| voter.starts_with(&start)).expect("it is listed").to_owned()
        };
        let voters: Vec<String> = (1..=3).map(|voter| entry(if voter == id { &own } else { &list }, voter)).collect();
        twin.set("controller.quorum.voters", &voters.join(","));
        let line = last_line(&twin.start_expecting_failure());
        // The message comes from the broker or from the controller, whichever gives up first.
        assert!(line.contains(&format!("node.id {id}")) || line.contains(&format!("node.id={id}")), "{line}");
        says(&line, &["a unique node.id"]);
        // An election changes the reason, which is then logged again.
        assert!(twin.lines_with(&["cannot join"]).len() < 20, "{}", twin.output());
    }
    // The active controller may have changed, because a busy machine can cause an election.
    tools.wait_until_in_sync("orders", 3);
    for node in &mut cluster.nodes {
        assert!(node.is_running());
        for harm in ["wants this broker to register again", "this controller votes no longer"] {
            assert_eq!(node.lines_with(&[harm]).len(), 0, "{}", node.output());
        }
    }
    load.stop_and_check();
}

#[test]
fn a_node_started_with_the_others_under_a_copied_id_leaves_no_voter_behind() {
    let mut cluster = ProcessCluster::prepare(&long_timeout(5_000));
    cluster.nodes[2].set("node.id", "2");
    cluster.nodes[0].start();
    cluster.nodes[1].start();
    let line = last_line(&cluster.nodes[2].start_expecting_failure());
    says(&line, &["node.id"]);
    assert_eq!(cluster.nodes[2].lines_with(&["joined the cluster's controllers"]).len(), 0);
    // Correct the id as the message says. The node formatted its directory with the wrong id, so
    // that must be removed too.
    cluster.nodes[2].set("node.id", "3");
    let line = last_line(&cluster.nodes[2].start_expecting_failure());
    says(&line, &["node.id=2", "node.id=3"]);
    cluster.nodes[2].wipe();
    cluster.nodes[2].start();
    cluster.nodes[2].wait_for_line(&["this controller votes", "controllers=3"]);
    cluster.tools().create_topic("orders", 1, 3);
    // With three voters, any two are enough.
    cluster.nodes[1].kill();
    cluster.tools().create_topic("without-the-second", 1, 2);
}

#[test]
fn a_broker_with_another_clusters_directory_is_rejected() {
    let mut ours = ProcessCluster::start(&ClusterOptions { nodes: 1, ..Default::default() });
    let mut theirs = ProcessCluster::start(&ClusterOptions { nodes: 2, ..Default::default() });
    ours.tools().create_topic("orders", 1, 1);
    theirs.tools().create_topic("bills", 1, 2);
    let controller = ours.nodes[0].setting("controller.quorum.voters").expect("a node is told its voters").to_owned();
    let stray = &mut theirs.nodes[1];
    // A follower creates its replica when it gets the new metadata.
    wait_until("it has its replica", WAIT_TIMEOUT, || stray.data().join("bills-0").is_dir());
    stray.kill();
    let listener = format!("PLAINTEXT://{}", stray.client_address);
    stray.set("process.roles", "broker");
    stray.set("listeners", &listener);
    stray.set("controller.quorum.voters", &controller);
    let line = last_line(&stray.start_expecting_failure());
    says(&line, &["cluster", "controller.quorum.voters"]);
    assert!(stray.data().join("bills-0").is_dir(), "its data is there");
    assert!(ours.nodes[0].is_running());
}

#[test]
fn corrupt_meta_properties_are_rejected_and_those_of_kafka_are_accepted() {
    let mut cluster = ProcessCluster::start(&ClusterOptions { nodes: 1, ..Default::default() });
    cluster.tools().create_topic("orders", 1, 1);
    let address = cluster.nodes[0].client_address;
    cluster.nodes[0].stop(WAIT_TIMEOUT);
    let file = cluster.nodes[0].data().join("meta.properties");
    let original = fs::read(&file).expect("a formatted directory has one");
    for corrupt in [&b""[..], &[0; 64], &original[..20], b"version=1\nnode.id=one\ncluster.id=x\n"] {
        fs::write(&file, corrupt).expect("the file can be written");
        let line = last_line(&cluster.nodes[0].start_expecting_failure());
        says(&line, &["meta.properties", "backup"]);
    }
    fs::remove_file(&file).expect("the file can be removed");
    let line = last_line(&cluster.nodes[0].start_expecting_failure());
    says(&line, &["meta.properties is missing", "orders-0", "restore the file"]);
    assert!(!file.exists() && cluster.nodes[0].data().join("orders-0").is_dir());
    fs::write(&file, &original).expect("the file can be written");
    cluster.nodes[0].start();
    wait_until("the node to serve again", WAIT_TIMEOUT, || serves_good_clients(address));

    // A directory that Kafka's tool has formatted. The new cluster gets the id from there.
    let mut formatted = ProcessCluster::prepare(&ClusterOptions { nodes: 1, ..Default::default() });
    let directory = formatted.nodes[0].data();
    fs::create_dir_all(&directory).expect("a directory can be made");
    let kafkas = "#\n#Sat Nov 21 05:00:00 UTC 2026\nnode.id=1\nversion=1\ndirectory.id=nv4hwGjJTYmYJDFa9B9SFw\n\
                  cluster.id=kVTQiJDNRlSb4ZNXo2IT5A\n";
    fs::write(directory.join("meta.properties"), kafkas).expect("the file can be written");
    formatted.nodes[0].start();
    formatted.tools().create_topic("orders", 1, 1);
    let health = formatted.tools().run("health", &[]).expect("the node is well");
    says(&health, &["kVTQiJDNRlSb4ZNXo2IT5A"]);
    let after = fs::read_to_string(directory.join("meta.properties")).expect("it is there");
    says(
        &after,
        &["version=1\n", "node.id=1\n", "cluster.id=kVTQiJDNRlSb4ZNXo2IT5A\n", "directory.id=nv4hwGjJTYmYJDFa9B9SFw\n"],
    );
}
