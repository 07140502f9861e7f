//! The only controller has a corrupt metadata store. `trials` covers controllers with peers.

use std::fs;
use std::path::Path;

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, wait_until};

use super::operator::{Remedy, follow_remedy};

/// Changes the first copy of the name of a topic in the store.
fn flip_bit_in(store: &Path, topic: &str) {
    let mut bytes = fs::read(store).expect("the store has a file");
    let position = bytes.windows(topic.len()).position(|it| it == topic.as_bytes()).expect("the store has the name");
    bytes[position] ^= 1;
    fs::write(store, bytes).expect("the file can be written");
}

#[test]
fn the_only_controller_fails_at_startup_and_its_remedy_recovers_the_metadata() {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    cluster.node(1).write_settings_file();
    cluster.start_nodes();
    let metadata = cluster.node(1).data().join("__cluster_metadata-0");
    let mut topics = Vec::new();
    // A clean stop leaves a snapshot of everything. After a kill, the log ends before the corrupt entry.
    for (round, is_clean) in [(1, true), (2, false)] {
        let [before, corrupt, after] = ["before", "corrupt", "after"].map(|name| format!("{name}-{round}"));
        [&before, &corrupt, &after].into_iter().for_each(|name| cluster.tools().create_topic(name, 1, 1));
        if is_clean {
            cluster.node(1).stop(WAIT_TIMEOUT);
        }
        cluster.node(1).kill();
        flip_bit_in(&metadata.join("store/db"), &corrupt);
        let printed = cluster.node(1).start_expecting_failure();
        assert!(printed.contains("the metadata store is corrupt"), "{printed}");

        cluster.node(1).start();
        wait_until("the node to fail again", WAIT_TIMEOUT, || !cluster.node(1).is_running());
        assert_eq!(follow_remedy(cluster.node(1)), Remedy::Command);
        cluster.wait_until_complete();
        topics.push(before);
        topics.extend([corrupt, after].into_iter().filter(|_| is_clean));
        topics.iter().for_each(|topic| cluster.tools().wait_until_in_sync(topic, 1));
        assert!(metadata.join(format!("corrupt-{round}/store/db")).exists());

        cluster.tools().run("health", &[]).expect_err("deletion is suspended");
        cluster.tools().run("resume-deletion", &[]).expect("the operator confirms");
        wait_until("the node to be healthy", WAIT_TIMEOUT, || cluster.tools().run("health", &[]).is_ok());
    }
}
