use raftsman_testkit::{Need, require};

use crate::compat::clients::python;
use crate::compat::lost_node::{ProducerThroughAKill, RECORDS, bring_back, read_all, start_cluster};

const READ_EACH_TIME: usize = 200;

/// Committed offsets must survive a kill of the coordinator, and of all nodes at once.
#[test]
#[ignore = "long: repeated kills, and needs Python"]
fn committed_offsets_survive_every_kill() {
    require(&[Need::Python]);
    let mut cluster = start_cluster();
    let bootstrap = cluster.bootstrap_servers();
    let mut producer = python("confluent_produce.py");
    producer.args([&bootstrap, "orders", &RECORDS.to_string()]);
    let history = ProducerThroughAKill::start(producer).run(|| {});

    let read_some = || {
        let mut reader = python("confluent_commit.py");
        reader.args([&bootstrap, "orders", "readers", &READ_EACH_TIME.to_string()]);
        read_all(reader)
    };
    let mut found = Vec::new();
    // Kill each node once, because one of them is the group's coordinator.
    for node in 1..=3 {
        found.extend(read_some());
        cluster.node(node).kill();
        found.extend(read_some());
        bring_back(&mut cluster, "orders");
    }
    found.extend(read_some());
    cluster.kill_all_at_once();
    bring_back(&mut cluster, "orders");
    let mut reader = python("confluent_consume.py");
    reader.args([&bootstrap, "orders", "readers"]);
    found.extend(read_all(reader));

    // After a lost commit some records would be read twice, and after a commit ahead of the reader
    // some would be missing.
    let verdict = history.judge(&found);
    assert!(verdict.is_clean(), "{verdict}");
}
