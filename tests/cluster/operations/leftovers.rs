//! Monitoring and budgets with groups that nobody uses any more.

use std::net::SocketAddr;
use std::time::SystemTime;

use raftsman_testkit::{ClusterOptions, ProcessCluster, WAIT_TIMEOUT, http, wait_until, wait_until_some};
use raftsman_types::TopicPartition;

use super::{TOPIC, create_topic, run, wait_for_health};

/// Starts three nodes, and returns their addresses for the setting `listener`.
fn start(listener: &str, settings: &[(&str, &str)]) -> (ProcessCluster, Vec<SocketAddr>) {
    let stable = [("broker.demotion.enable", "false"), ("broker.session.timeout.ms", "20000")];
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(3, &[&stable, settings].concat()));
    let addresses = Vec::from_iter(cluster.nodes.iter().map(|node| node.free_address()));
    cluster.nodes.iter_mut().zip(&addresses).for_each(|(node, address)| node.set(listener, &address.to_string()));
    cluster.start_nodes();
    (cluster, addresses)
}

fn commit(cluster: &ProcessCluster, group: &str) {
    let offsets = [0, 1, 2].map(|partition| (TopicPartition { topic: TOPIC.into(), partition }, 0)).into();
    wait_until("the commit", WAIT_TIMEOUT, || {
        cluster.tools().ask(async |client| client.alter_offsets(group, &offsets).await).is_ok()
    });
}

fn configure(cluster: &ProcessCluster, settings: &str) {
    run(
        cluster,
        "kafka-configs",
        &["--alter", "--entity-type", "brokers", "--entity-default", "--add-config", settings],
    );
}

/// The sum of all samples that start with `prefix`.
fn total(addresses: &[SocketAddr], prefix: &str) -> f64 {
    let pages = String::from_iter(addresses.iter().map(|address| http::get(*address, "/metrics")));
    pages
        .lines()
        .filter(|line| line.starts_with(prefix))
        .map(|line| line.rsplit(' ').next().expect("a value").parse::<f64>().expect("a number"))
        .sum()
}

#[test]
fn scrapes_prefer_recent_groups_count_the_others_and_reuse_connections() {
    let (cluster, addresses) = start("health.listener", &[("offsets.topic.num.partitions", "1")]);
    create_topic(&cluster, "1,2,3");
    ["a-old", "z-old", "recent"].iter().for_each(|group| commit(&cluster, group));
    configure(&cluster, "metrics.lag.max.offsets=3");
    wait_until("only the recent group to have lag", WAIT_TIMEOUT, || {
        let pages = String::from_iter(addresses.iter().map(|address| http::get(*address, "/metrics")));
        pages.matches("kafka_consumergroup_lag{consumergroup=\"recent\"").count() == 3
            && !pages.contains("-old")
            && pages.contains("raftsman_consumergroup_omitted_offsets{cause=\"limit\"} 6\n")
    });
    let opened = || total(&addresses, "kafka_server_socket_server_metrics_connection_creation_total");
    wait_until("a scrape that opens no connection", WAIT_TIMEOUT, || {
        let before = opened();
        before > 0.0 && opened() == before
    });
}

#[test]
fn health_and_maintenance_judge_budgets_by_the_usage_after_a_failure() {
    let (mut cluster, addresses) = start("health.listener", &[("offsets.topic.num.partitions", "3")]);
    create_topic(&cluster, "1:2:3,2:3:1,3:1:2");
    // Each of these groups belongs to another coordinator, and takes about 2,660 bytes.
    ["a", "b", "c"].iter().for_each(|group| commit(&cluster, group));
    configure(&cluster, "offsets.max.bytes=4000,offsets.retention.minutes=600");
    wait_for_health(cluster.node(1), true, &["they would use 5.3 kB of 4.0 kB", "offsets.retention.minutes"]);
    wait_until("the metric", WAIT_TIMEOUT, || {
        total(&addresses, "raftsman_memory_budget_failover_ratio{budget=\"offsets\"}") > 3.0
    });
    wait_until("maintenance to be refused", WAIT_TIMEOUT, || {
        match cluster.tools().run("maintenance", &["start", "2"]) {
            Err(error) => error.contains("offsets.max.bytes"),
            // The controller has not received all reports yet.
            Ok(_) => {
                run(&cluster, "maintenance", &["stop", "2"]);
                false
            }
        }
    });
}

#[test]
fn a_console_has_the_history_from_before_it_was_opened() {
    let (_cluster, consoles) = start("console.listener", &[]);
    let times = |console: SocketAddr, count: usize| {
        wait_until_some("samples", WAIT_TIMEOUT, || {
            let request = http::Request { headers: "x-raftsman-console: 1", ..http::Request::get("/api/history") };
            let history: serde_json::Value = serde_json::from_str(&request.send(console).body).unwrap();
            history["times"].as_array().filter(|times| times.len() >= count).cloned()
        })
    };
    times(consoles[0], 3);
    let opened_ms = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64;
    let copied = times(consoles[2], 1);
    assert!(copied.len() >= 3 && copied[0].as_u64().unwrap() < opened_ms, "{copied:?}");
}
