//! A release must not open a directory whose segments lack the records of a journal.

use raftsman_testkit::{ClusterOptions, ProcessCluster, RELEASE_WITHOUT_JOURNAL, WAIT_TIMEOUT, released_binary};

#[test]
#[ignore = "long: compiles a release from the history"]
fn a_release_rejects_a_journal_and_opens_the_directory_after_a_clean_stop() {
    let release = released_binary(RELEASE_WITHOUT_JOURNAL).expect("the release can be built");
    // The release starts first, so that the metadata stays at its level.
    let options = ClusterOptions { program: Some(release.clone()), ..ClusterOptions::new(1, &[]) };
    let mut cluster = ProcessCluster::start(&options);
    cluster.tools().create_topic("orders", 3, 1);
    let load = cluster.load("orders", 3);
    let node = cluster.node(1);
    let meta_properties = node.data().join("meta.properties");
    let has_journal = || std::fs::read_to_string(&meta_properties).expect("it is formatted").contains("+journal");

    node.run_program(None);
    node.restart();
    raftsman_testkit::wait_until("the journal is in use", WAIT_TIMEOUT, has_journal);
    load.wait_for_acks(100, WAIT_TIMEOUT);
    node.kill();
    node.run_program(Some(release.clone()));
    let rejection = node.start_expecting_failure();
    assert!(rejection.contains("1+journal (start the Raftsman that wrote this, and stop it cleanly)"), "{rejection}");

    node.run_program(None);
    node.start();
    load.wait_for_acks(100, WAIT_TIMEOUT);
    node.stop(WAIT_TIMEOUT);
    assert!(!has_journal());
    node.run_program(Some(release));
    node.start();
    load.wait_for_acks(100, WAIT_TIMEOUT);
    load.stop_and_check();
}
