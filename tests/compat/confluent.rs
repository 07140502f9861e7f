use raftsman_testkit::{Need, require};

use crate::cluster::registry::rig::RegistryCluster;
use crate::compat::clients::{python, succeed};
use crate::compat::lost_node::{RECORDS, bring_back, produce_through_a_kill, read_all, start_cluster};

#[test]
#[ignore = "needs Python"]
fn confluent_kafka_loses_a_node_and_no_record() {
    require(&[Need::Python]);
    let mut cluster = start_cluster();
    let bootstrap = cluster.bootstrap_servers();
    let mut producer = python("confluent_produce.py");
    producer.args([&bootstrap, "orders", &RECORDS.to_string()]);
    let history = produce_through_a_kill(&mut cluster, "orders", producer);

    let reader = |group: &str| {
        let mut reader = python("confluent_consume.py");
        reader.args([&bootstrap, "orders", group]);
        reader
    };
    let verdict = history.judge(&read_all(reader("while-it-is-down")));
    assert!(verdict.is_clean(), "{verdict}");

    bring_back(&mut cluster, "orders");
    let verdict = history.judge(&read_all(reader("when-it-is-back")));
    assert!(verdict.is_clean(), "{verdict}");
}

/// Runs a script that ends one of the nodes, and returns its output.
fn run_with_process_ids(script: &str) -> String {
    require(&[Need::Python]);
    let mut cluster = start_cluster();
    cluster.tools().create_topic("orders", 3, 3);
    let mut script = python(script);
    script.args([&cluster.bootstrap_servers(), "orders"]);
    for id in 1..=3 {
        cluster.node(id).allow_to_end();
        script.arg(cluster.node(id).process_id().expect("the node runs").to_string());
    }
    succeed(script)
}

#[test]
#[ignore = "needs Python"]
fn a_transactional_producer_finds_the_group_coordinator_after_the_old_one_has_stopped() {
    assert_eq!(run_with_process_ids("confluent_send_offsets.py").trim(), "2");
}

#[test]
#[ignore = "needs Python"]
fn an_admin_client_with_the_manuals_setting_leaves_a_killed_broker() {
    assert_eq!(run_with_process_ids("confluent_admin_failover.py").trim(), "delete");
}

#[test]
#[ignore = "needs Python"]
fn quiet_producers_stay_connected_when_another_broker_stops() {
    assert_eq!(run_with_process_ids("confluent_quiet_producers.py").trim(), "disconnected from: [3]");
}

#[test]
#[ignore = "needs Python"]
fn confluents_serializers_write_and_read_all_three_formats() {
    require(&[Need::Python]);
    let registry = RegistryCluster::start(2, &[("group.initial.rebalance.delay.ms", "0")]);
    let mut script = python("confluent_schemas.py");
    script.args([registry.cluster.bootstrap_servers(), registry.url(1), registry.url(2)]);
    let printed = succeed(script);
    let (rejection, subjects) = printed.trim().rsplit_once('\n').unwrap();
    assert!(rejection.starts_with("409 ") && rejection.contains("count"), "{rejection}");
    assert_eq!(subjects, "avro-value guid-value item.proto json-value protobuf-value");
}
