//! What `/metrics` says of two real nodes with a known backlog, and whether the dashboard and the
//! alerts in `deploy/metrics` ask for metrics that exist. The alerts' test cases are in `alerts/`.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use raftsman_client::{
    Client, ClientOptions, Consumer, ConsumerOptions, NewTopic, Producer, ProducerOptions, ProducerRecord, StartAt,
};
use raftsman_testkit::{
    ClusterOptions, Need, ProcessCluster, WAIT_TIMEOUT, http, installed_clients, require, wait_until, wait_until_some,
};
use raftsman_types::TopicPartition;
use tokio::runtime::Runtime;

use crate::links::rig;

const PARTITIONS: i32 = 4;
const RECORDS: i64 = 10;
/// The group has read this many records of each partition.
const READ: i64 = 3;
/// The records' age when they are written.
const AGE: Duration = Duration::from_secs(3_600);
const ACTIVE_CONTROLLERS: &str = "kafka_controller_kafkacontroller_activecontrollercount ";
const UNDER_REPLICATED: &str = "kafka_server_replicamanager_underreplicatedpartitions ";
/// Labels that Prometheus or the recording rules add.
const ADDED: [&str; 7] =
    ["job", "cluster", "namespace", "raftsman_cluster", "raftsman_cluster_id", "instance", "alertname"];
/// Aggregations that keep clusters apart: by scrape labels, by cluster ID, or within one target.
const GROUPINGS: [&str; 3] = [
    " by (job, cluster, namespace, raftsman_cluster",
    " by (raftsman_cluster, raftsman_cluster_id",
    " without (raftsman_cluster_id)",
];

/// The labels that each metric has, by its name.
type Series = BTreeMap<String, BTreeSet<String>>;

#[test]
fn metrics_show_the_backlog_and_match_the_dashboard_and_the_alerts() {
    let pages = pages_of_a_used_cluster();
    check_backlog(&pages);
    check_build_info(&pages[0]);
    check_cluster_info(&pages);
    let series = series_of(&pages);
    for expression in expressions() {
        check_expression(&expression, &series);
    }
}

#[test]
#[ignore = "needs Prometheus and Docker"]
fn prometheus_accepts_the_metrics_the_alerts_and_its_settings() {
    require(&[Need::Prometheus, Need::Docker]);
    let promtool = promtool();
    for page in pages_of_a_used_cluster() {
        // promtool wants labels in snake case. This one has the name of Kafka's tag.
        check_with(&promtool, &["check", "metrics"], &page.replace("ackType=", "ack_type="));
    }
    check_with(&promtool, &["check", "config", &file("prometheus.yml").display().to_string()], "");
    let compose = file("../../docker-compose.yml").display().to_string();
    check_with("docker-compose", &["--file", &compose, "--profile", "metrics", "config", "--quiet"], "");
}

#[test]
#[ignore = "needs Prometheus"]
fn the_alerts_pass_their_test_cases() {
    require(&[Need::Prometheus]);
    for path in alert_test_files() {
        check_with(&promtool(), &["test", "rules", &path.display().to_string()], "");
    }
}

#[test]
fn every_alert_has_a_firing_and_a_silent_test_case() {
    let read = |path: &PathBuf| std::fs::read_to_string(path).expect("the file is there");
    let cases: String = alert_test_files().iter().map(read).collect();
    let alerts = read(&file("alerts.yml"));
    let names: Vec<&str> =
        alerts.split("- alert: ").skip(1).filter_map(|rule| rule.split_whitespace().next()).collect();
    assert!(names.len() > 10, "{names:?}");
    for name in names {
        let firing = format!("alertname: {name}\n        exp_alerts:\n          - exp_labels:");
        let silent = format!("alertname: {name}, exp_alerts: []");
        for case in [firing, silent] {
            assert!(cases.contains(&case), "no file in tests/cluster/alerts has the case `{case}`");
        }
    }
}

#[test]
fn no_query_aggregates_across_clusters() {
    for expression in expressions() {
        // The legends depend on the number of clusters.
        let code = without_values(&expression).replace("query_result(label_replace(count(", "");
        let aggregations = words(&code).filter(|word| ["sum", "min", "max", "avg", "count", "topk"].contains(word));
        // `group` is also the name of a label.
        let expected = aggregations.count() + code.matches("group by (").count();
        let groupings: usize = GROUPINGS.iter().map(|grouping| code.matches(grouping).count()).sum();
        assert_eq!(groupings, expected, "{expression} must aggregate with one of {GROUPINGS:?}");
    }
}

/// The response of each node to `/metrics`.
fn pages_of_a_used_cluster() -> Vec<String> {
    let bucket = tempfile::tempdir().expect("a temporary folder can be made");
    let url = format!("file://{}", bucket.path().display());
    let settings = [
        ("remote.log.storage.system.enable", "true"),
        ("remote.storage.url", &url),
        ("backup.interval.ms", "500"),
        ("share.coordinator.state.topic.num.partitions", "1"),
        ("metrics.lag.group.include", "read.*"),
        ("metrics.lag.group.exclude", ".*-test"),
        ("metrics.lag.topic.exclude", "copied|order"),
    ];
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(2, &settings));
    let mut addresses = Vec::new();
    for node in &mut cluster.nodes {
        let address = node.free_address();
        node.set("health.listener", &address.to_string());
        node.start();
        addresses.push(address);
    }
    cluster.wait_until_listening();
    cluster.wait_until_complete();
    // Each partition is on one node, so the group's coordinator has to ask the other one.
    cluster.tools().create_topic("orders", PARTITIONS as usize, 1);
    let configs = [("remote.storage.enable".to_owned(), "true".to_owned())].into();
    cluster.tools().create(&NewTopic { name: "copied".to_owned(), configs, ..NewTopic::default() });
    Runtime::new().expect("a runtime").block_on(use_cluster(&cluster.bootstrap_servers()));
    let (_source, source) = rig::start(&[]);
    source.write("mirrored", "a");
    let destination = rig::Side(cluster.access());
    destination.follow(&source, "");
    destination.wait_for_row("mirrored 0 following 1");
    destination.run(
        "kafka-configs --alter --group ready --add-config share.auto.offset.reset=earliest,share.retry.backoff.ms=1",
    );
    destination.run("topics create dlq.ready -c errors.deadletterqueue.group.enable=true");
    destination.run("kafka-configs --alter --group ready --add-config errors.deadletterqueue.topic.name=dlq.ready");
    let worker = [
        "kafka-console-share-consumer",
        "--topic",
        "orders",
        "--group",
        "ready",
        "--bootstrap-server",
        &destination.0.servers,
    ];
    let _worker = raftsman_testkit::RunningCommand::start(&worker, |_| {});

    wait_until("the tiered topic's metrics", WAIT_TIMEOUT, || {
        addresses.iter().any(|address| http::get(*address, "/metrics").contains("\nraftsman_remote_end_offset{"))
    });
    let pages = wait_until_some("the lag in every partition", WAIT_TIMEOUT, || {
        let pages: Vec<String> = addresses.iter().map(|address| http::get(*address, "/metrics")).collect();
        let ages = |page: &String| page.matches("\nkafka_consumergroup_lag_seconds{consumergroup=\"readers\"").count();
        // On a busy machine a replica may fall behind for a moment, or another controller be
        // elected.
        let is_calm = sum(&pages, ACTIVE_CONTROLLERS) == 1.0 && sum(&pages, UNDER_REPLICATED) == 0.0;
        let has_range = pages.iter().any(|page| page.contains("\nraftsman_consumergroup_offset_out_of_range{"));
        let has_queue = ["\nraftsman_share_oldest_due_age_seconds{", "\nraftsman_share_waiting_limit_reached{"]
            .iter()
            .all(|name| pages.concat().matches(*name).count() == PARTITIONS as usize);
        (is_calm && has_range && has_queue && pages.iter().map(ages).sum::<usize>() == PARTITIONS as usize)
            .then_some(pages)
    });
    wait_until("the node to be ready", WAIT_TIMEOUT, || {
        http::Request::get("/ready").send(addresses[0]).body == "ready\n"
    });
    pages
}

/// Writes records that are an hour old, commits offsets in the middle of them, and uses everything
/// else that the dashboard shows.
async fn use_cluster(bootstrap: &str) {
    let client = Client::connect(bootstrap, ClientOptions::default()).await.expect("the nodes are there");
    let producer = Producer::new(client.clone(), ProducerOptions::default());
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("it is later than 1970");
    let written = i64::try_from((now - AGE).as_millis()).expect("a time in this century");
    let partitions = (0..PARTITIONS).map(|partition| ("orders", partition)).chain([("copied", 0)]);
    for (topic, partition) in partitions {
        for _ in 0..RECORDS {
            let record = ProducerRecord {
                topic: topic.into(),
                partition: Some(partition),
                timestamp_ms: Some(written),
                value: Some("order".into()),
                ..Default::default()
            };
            producer.send(record).await.expect("the topic is there").await.expect("written");
        }
    }
    let at = |partition| TopicPartition { topic: "orders".into(), partition };
    let excluded = TopicPartition { topic: "copied".into(), partition: 0 };
    let offsets = (0..PARTITIONS).map(at).chain([excluded]).map(|partition| (partition, READ)).collect();
    for group in ["proofreaders", "readers-test", "readers"] {
        client.alter_offsets(group, &offsets).await.expect("offsets can be committed");
    }
    client.alter_offsets("read-too-far", &[(at(0), 1_000_000)].into()).await.expect("any offset can be committed");
    let mut consumer = Consumer::new(client.clone(), ConsumerOptions::default());
    consumer.assign(vec![(at(0), StartAt::Earliest)]).await.expect("a partition can be assigned");
    while consumer.poll(Duration::from_secs(1)).await.expect("records can be read").is_empty() {}
    assert!(client.delete_group("nobody").await.is_err(), "an error to count");
}

fn check_backlog(pages: &[String]) {
    for partition in 0..PARTITIONS {
        let labels = format!("{{consumergroup=\"readers\",topic=\"orders\",partition=\"{partition}\"}} ");
        let value = |name: &str| {
            let start = format!("{name}{labels}");
            let found: Vec<f64> = pages
                .iter()
                .flat_map(|page| page.lines())
                .filter_map(|line| line.strip_prefix(&start)?.parse().ok())
                .collect();
            assert_eq!(found.len(), 1, "{start} has to be on one node: {found:?}");
            found[0]
        };
        assert_eq!(value("kafka_consumergroup_current_offset"), READ as f64);
        assert_eq!(value("kafka_consumergroup_lag"), (RECORDS - READ) as f64);
        let age = value("kafka_consumergroup_lag_seconds");
        assert!((AGE.as_secs_f64()..AGE.as_secs_f64() + 600.0).contains(&age), "{age}");
    }
    let offsets = pages.concat().matches("\nkafka_consumergroup_current_offset{").count();
    assert_eq!(offsets, PARTITIONS as usize + 1, "all groups but two, and the other topics, are filtered out");
    let written = "kafka_server_brokertopicmetrics_messagesin_total{topic=\"orders\"}";
    assert_eq!(sum(pages, written), f64::from(PARTITIONS * 10));
    assert_eq!(sum(pages, ACTIVE_CONTROLLERS), 1.0);
    assert_eq!(sum(pages, UNDER_REPLICATED), 0.0);
}

/// The sum of all values whose lines start with `name`.
fn sum(pages: &[String], name: &str) -> f64 {
    let lines = pages.iter().flat_map(|page| page.lines()).filter_map(|line| line.strip_prefix(name));
    lines.filter_map(|rest| rest.rsplit(' ').next()?.parse::<f64>().ok()).sum::<f64>()
}

/// The metric has the version and commit that `--version` prints.
fn check_build_info(page: &str) {
    let printed = Command::new(raftsman_testkit::raftsman_binary()).arg("--version").output().expect("it runs").stdout;
    let printed = String::from_utf8_lossy(&printed).replace(['(', ')'], "");
    let mut words = printed.split_whitespace().skip(1);
    let (version, commit) = (words.next().expect("a version"), words.next().unwrap_or_default());
    let sample = format!("\nraftsman_build_info{{version=\"{version}\",commit=\"{commit}\"}} 1\n");
    assert!(page.contains(&sample), "{sample} is not in {page}");
}

/// All nodes report the same cluster ID.
fn check_cluster_info(pages: &[String]) {
    let start = "raftsman_cluster_info{raftsman_cluster_id=\"";
    let sample = pages[0].lines().find(|line| line.starts_with(start)).expect("the node reports its cluster");
    assert!(pages.iter().all(|page| page.contains(sample)), "{sample} is not on every node");
}

fn file(name: &str) -> PathBuf {
    raftsman_testkit::repository().join("deploy/metrics").join(name)
}

pub(super) fn promtool() -> String {
    installed_clients().join("prometheus/debian/usr/bin/promtool").display().to_string()
}

fn alert_test_files() -> Vec<PathBuf> {
    let directory = raftsman_testkit::repository().join("tests/cluster/alerts");
    let entries = std::fs::read_dir(directory).expect("the test cases are there");
    entries.map(|entry| entry.expect("the directory can be read").path()).collect()
}

fn series_of(pages: &[String]) -> Series {
    let mut series = Series::from([("up".to_owned(), BTreeSet::new())]);
    let alerts = std::fs::read_to_string(file("alerts.yml")).expect("the alerts are there");
    let recorded = alerts.lines().filter_map(|line| line.trim().strip_prefix("- record: "));
    series.extend(recorded.map(|name| (name.to_owned(), BTreeSet::new())));
    // Only nodes with TLS report this metric. `security/console.rs` checks its name and label.
    series.insert("raftsman_certificate_expiry_time_seconds".to_owned(), BTreeSet::from(["listener".to_owned()]));
    // A healthy node does not report this metric. The tests of `http` check its name and labels.
    series.insert("raftsman_condition".to_owned(), ["condition", "severity"].map(str::to_owned).into());
    // No member has timed out.
    series.insert("raftsman_group_member_timeouts_total".to_owned(), BTreeSet::from(["group".to_owned()]));
    for line in pages.iter().flat_map(|page| page.lines()).filter(|line| !line.starts_with('#')) {
        let Some((sample, _)) = line.rsplit_once(' ') else { continue };
        let (name, labels) = sample.split_once('{').unwrap_or((sample, ""));
        let labels = labels.split(',').filter_map(|label| label.split_once('=')).map(|(label, _)| label.to_owned());
        series.entry(name.to_owned()).or_default().extend(labels);
    }
    series
}

/// Every query of the dashboard and the alerts.
fn expressions() -> Vec<String> {
    let dashboard = std::fs::read_to_string(file("dashboard.json")).expect("the dashboard is there");
    let dashboard: serde_json::Value = serde_json::from_str(&dashboard).expect("the dashboard is JSON");
    let panels = dashboard["panels"].as_array().expect("panels").iter();
    let targets = panels.flat_map(|panel| panel["targets"].as_array().into_iter().flatten());
    let variables = dashboard["templating"]["list"].as_array().expect("variables").iter();
    let queries = targets.map(|target| &target["expr"]).chain(variables.map(|variable| &variable["query"]["query"]));
    let mut expressions: Vec<String> = queries.filter_map(|query| query.as_str()).map(str::to_owned).collect();
    assert!(expressions.len() > 20, "the dashboard has queries: {expressions:?}");
    let alerts = std::fs::read_to_string(file("alerts.yml")).expect("the alerts are there");
    let alerts: Vec<String> = alerts.split("expr: ").skip(1).map(yaml_value).collect();
    assert!(alerts.len() > 10, "{alerts:?}");
    expressions.extend(alerts);
    expressions
}

/// The value of a rule's field at the start of `text`, including the lines that continue it.
fn yaml_value(text: &str) -> String {
    let mut lines = text.lines();
    let first = lines.next().filter(|line| *line != ">-");
    let continuation = lines.take_while(|line| line.starts_with("          "));
    first.into_iter().chain(continuation).map(str::trim).collect::<Vec<_>>().join(" ")
}

/// Empties the quoted strings in an expression.
fn without_values(expression: &str) -> String {
    expression.split('"').step_by(2).collect::<Vec<_>>().join("\"\"")
}

fn words(code: &str) -> impl Iterator<Item = &str> {
    code.split(|character: char| !character.is_ascii_alphanumeric() && !"_:".contains(character))
}

/// Checks that the metrics in an expression exist, with the labels that it uses.
fn check_expression(expression: &str, series: &Series) {
    let code = without_values(expression);
    let is_metric =
        |word: &&str| *word == "up" || ["kafka_", "raftsman", "process_"].iter().any(|p| word.starts_with(p));
    let metrics: Vec<&str> = words(&code).filter(is_metric).filter(|word| !ADDED.contains(word)).collect();
    assert!(!metrics.is_empty(), "{expression} has no metric");
    let mut known: BTreeSet<&str> = ADDED.into();
    for metric in metrics {
        let labels = series.get(metric).unwrap_or_else(|| panic!("no node has {metric}, in {expression}"));
        known.extend(labels.iter().map(String::as_str));
    }
    let selected = code
        .split('{')
        .skip(1)
        .filter_map(|part| part.split_once('}'))
        .flat_map(|(matchers, _)| matchers.split(','))
        .filter_map(|part| part.split_once('='))
        .map(|(label, _)| label.trim_matches([' ', '!']));
    let grouped =
        code.split("by (").skip(1).filter_map(|part| part.split_once(')')).flat_map(|(labels, _)| labels.split(", "));
    for label in selected.chain(grouped) {
        assert!(known.contains(label), "no metric in {expression} has the label {label:?}");
    }
}

/// Passes the input to a checking program.
fn check_with(program: &str, arguments: &[&str], input: &str) {
    let started = Command::new(program).args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
    let mut checking = started.expect("it is installed");
    checking.stdin.take().expect("a pipe").write_all(input.as_bytes()).expect("it reads");
    let output = checking.wait_with_output().expect("it ends");
    assert!(output.status.success(), "{program} {arguments:?}: {}", String::from_utf8_lossy(&output.stdout));
}
