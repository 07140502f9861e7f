use raftsman_testkit::{Need, require};

use crate::compat::clients::{python, succeed};
use crate::compat::lost_node::{RECORDS, bring_back, produce_through_a_kill, read_all, start_cluster};

#[test]
#[ignore = "long: the same failover with another client, and needs Python"]
fn kafka_python_loses_a_node_and_no_record() {
    require(&[Need::Python]);
    let mut cluster = start_cluster();
    let bootstrap = cluster.bootstrap_servers();
    let mut producer = python("kafka_python_produce.py");
    producer.args([&bootstrap, "orders", &RECORDS.to_string()]);
    let history = produce_through_a_kill(&mut cluster, "orders", producer);
    bring_back(&mut cluster, "orders");

    let mut reader = python("kafka_python_consume.py");
    reader.args([&bootstrap, "orders", "readers"]);
    let verdict = history.judge(&read_all(reader));
    assert!(verdict.is_clean(), "{verdict}");
}

/// Sends the requests of tools and consoles. The client also derives the broker's release from the
/// API versions.
#[test]
#[ignore = "needs Python"]
fn kafka_python_describes_a_cluster() {
    require(&[Need::Python]);
    let cluster = start_cluster();
    let mut describe = python("kafka_python_describe.py");
    describe.args([&cluster.bootstrap_servers(), "orders"]);
    let responses = succeed(describe);
    for part in [
        "'topic_name': '__cluster_metadata'",
        "'topic': ['orders']",
        "last_sequence=0",
        "reassignments: {}",
        "users: {}",
        "acls: disabled",
        "release: (4, 3)",
    ] {
        assert!(responses.contains(part), "{part} is missing:\n{responses}");
    }
}
