use std::process::Command;

use raftsman_testkit::{Need, ProcessCluster, require};

use crate::compat::clients::{java, python, succeed};
use crate::compat::lost_node::start_cluster;

/// Deletes records with kafka-python, confluent-kafka, Kafka's tool and ours. Then all nodes are
/// killed.
#[test]
#[ignore = "needs Python and Java"]
fn deleted_records_stay_deleted() {
    require(&[Need::Python, Need::KafkaTools]);
    let mut cluster = start_cluster();
    let script = |cluster: &ProcessCluster, start: &[&str]| {
        let mut script = python("delete_records.py");
        script.args([&cluster.bootstrap_servers(), "orders"]).args(start);
        succeed(script)
    };
    script(&cluster, &[]);

    let directory = tempfile::tempdir().expect("a temporary folder can be made");
    let offsets = directory.path().join("offsets.json");
    let text = r#"{"partitions": [{"topic": "orders", "partition": 0, "offset": 70}], "version": 1}"#;
    std::fs::write(&offsets, text).expect("a file can be written");
    let flags = |mut tool: Command| {
        tool.args(["--bootstrap-server", &cluster.bootstrap_servers(), "--offset-json-file"]).arg(&offsets);
        succeed(tool)
    };
    let theirs = flags(java("org.apache.kafka.tools.DeleteRecordsCommand"));
    assert!(theirs.contains("partition: orders-0\tlow_watermark: 70\n"), "{theirs}");
    let mut own = Command::new(raftsman_testkit::raftsman_binary());
    own.arg("kafka-delete-records");
    assert_eq!(flags(own), theirs, "asked again, nothing changes");

    cluster.kill_all_at_once();
    for node in &mut cluster.nodes {
        node.start();
    }
    cluster.wait_until_complete();
    script(&cluster, &["70"]);
    // Check that every node has the log start offset on its own disk.
    for node in 1..=2 {
        cluster.node(node).kill();
        script(&cluster, &["70"]);
        cluster.node(node).start();
        cluster.tools().wait_until_in_sync("orders", 3);
    }
}
