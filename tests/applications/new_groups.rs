//! Groups that have never committed an offset.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use raftsman_testkit::{ClusterOptions, Need, ProcessCluster, WAIT_TIMEOUT, http, python, require, wait_until};

#[test]
#[ignore = "needs Python"]
fn a_consumer_that_hangs_before_its_first_commit_has_lag_and_is_stalled() {
    require(&[Need::Python]);
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(3, &[]));
    let metrics = Vec::from_iter(cluster.nodes.iter_mut().map(|node| {
        let address = node.free_address();
        node.set("health.listener", &address.to_string());
        address
    }));
    cluster.start_nodes();
    let tools = cluster.tools();
    tools.create_topic("orders", 1, 3);
    tools.run("kafka-verifiable-producer", &["--topic", "orders", "--max-messages", "100"]).unwrap();
    let mut program = python("applications/new_groups.py");
    let mut consumers =
        program.arg(cluster.bootstrap_servers()).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    assert_eq!(BufReader::new(consumers.stdout.take().unwrap()).lines().next().unwrap().unwrap(), "ready");
    let page = || String::from_iter(metrics.iter().map(|address| http::get(*address, "/metrics")));
    wait_until("the lag of the hung consumer", WAIT_TIMEOUT, || {
        let page = page();
        page.contains(r#"kafka_consumergroup_lag{consumergroup="hung",topic="orders",partition="0"} 100"#)
            && page.contains(r#"kafka_consumergroup_lag_seconds{consumergroup="hung""#)
    });
    let error = tools.run("groups", &["list", "--check-stalls"]).unwrap_err();
    assert!(error.contains("stalled groups: hung") && !error.contains("hung, idle"), "{error}");
    assert!(!page().contains(r#"kafka_consumergroup_lag{consumergroup="idle",topic="orders",partition="0"} 100"#));
    drop(consumers.stdin.take());
    consumers.wait().unwrap();
}
