//! The scrubber, `raftsman verify`, and how their findings are shown.

use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use raftsman_client::{Producer, ProducerOptions, ProducerRecord};
use raftsman_testkit::http::Request;
use raftsman_testkit::{ClusterOptions, ProcessCluster, ProcessNode, RunningCommand, WAIT_TIMEOUT, http, wait_until};

use super::{TOPIC, configure_topic, create_topic, run, start_tool, stop, values, wait_for_health, wait_for_output};

/// Two records fill a segment.
const VALUE_BYTES: usize = 1_000;

fn create_and_fill(cluster: &ProcessCluster, assignment: &str, records: usize) {
    create_topic(cluster, assignment);
    configure_topic(cluster, "internal.segment.bytes=2500,index.interval.bytes=100");
    wait_for_output(cluster, "kafka-configs", &["--describe", "--topic", TOPIC], "index.interval.bytes=100");
    let written = cluster.tools().ask(async |client| {
        let producer = Producer::new(client.clone(), ProducerOptions::default());
        for number in 0..records {
            let value = Some(format!("{number:0VALUE_BYTES$}").into());
            let record = ProducerRecord { topic: TOPIC.into(), value, ..ProducerRecord::default() };
            producer.send(record).await?.await?;
        }
        Ok(())
    });
    written.expect("the records are acknowledged");
}

/// The files of the topic's first partition with this extension, oldest first.
pub fn files(node: &ProcessNode, extension: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(node.data().join(format!("{TOPIC}-0"))).expect("the replica exists");
    let paths = entries.map(|entry| entry.expect("listed").path());
    let mut paths = Vec::from_iter(paths.filter(|path| path.extension().is_some_and(|it| it == extension)));
    paths.sort();
    paths
}

fn flip_bit(path: &Path, position: usize) {
    let mut byte = [0];
    wait_until("the byte to be written", WAIT_TIMEOUT, || fs::read(path).is_ok_and(|bytes| bytes.len() > position));
    let file = fs::File::options().read(true).write(true).open(path).expect("opened");
    file.read_exact_at(&mut byte, position as u64).expect("read");
    file.write_all_at(&[byte[0] ^ 4], position as u64).expect("written");
}

#[track_caller]
pub fn assert_verify(node: &ProcessNode, flags: &str, is_ok: bool, texts: &[&str]) -> String {
    let mut verify = start_tool(node, &format!("verify {flags}"), |_| ());
    let (status, output) = (verify.wait(2 * WAIT_TIMEOUT), verify.output());
    assert!(status.success() == is_ok && texts.iter().all(|text| output.contains(text)), "{status}: {output}");
    output
}

/// A single node that scrubs continuously, and the address of its metrics.
fn scrubbing_node() -> (ProcessCluster, SocketAddr) {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[("log.scrub.interval.ms", "1000")]));
    let address = cluster.node(1).free_address();
    cluster.node(1).set("health.listener", &address.to_string());
    (cluster, address)
}

fn metric(address: SocketAddr, name: &str) -> f64 {
    let page = http::get(address, "/metrics");
    let value = page.lines().find(|line| line.starts_with(name)).and_then(|line| line.rsplit(' ').next()?.parse().ok());
    value.unwrap_or_else(|| panic!("there is no {name} in {page}"))
}

#[test]
fn verify_repairs_what_it_can_and_fails_for_what_differs_or_is_not_checked() {
    let mut cluster = ProcessCluster::start(&ClusterOptions::default());
    create_and_fill(&cluster, "1:2:3", 12);
    cluster.tools().wait_until_in_sync(TOPIC, 3);
    let output = assert_verify(&cluster.nodes[0], "", true, &["Progress: ", "Checked: 3 of 3 replicas of 1 partition"]);
    assert!(!output.contains("Repaired") && !output.contains("Rebuilt"), "{output}");
    assert_verify(&cluster.nodes[0], "--topic nowhere", false, &["nowhere does not exist"]);

    let [first, second, third] = [0, 1, 2].map(|i| files(&cluster.nodes[i], "log"));
    flip_bit(&first[1], 500);
    fs::remove_file(&second[2]).expect("removed");
    flip_bit(&files(&cluster.nodes[1], "index")[0], 6);
    flip_bit(third.last().expect("an active segment"), 500);
    let repaired = [1, 2, 3].map(|id| format!("Repaired: {TOPIC}-0 on node {id}"));
    let texts = [&*repaired[0], &repaired[1], &repaired[2], "Rebuilt: 1 file of orders-0 on node 2"];
    assert_verify(&cluster.nodes[0], &format!("--topic {TOPIC}"), true, &texts);
    assert_eq!(values(&cluster).len(), 12);
    wait_for_health(&cluster.nodes[0], true, &["Repairs: 1 of 1 segments on node 1", "Scrub: none yet"]);

    // A batch with another value and a matching checksum is wrong only by comparison.
    let path = &files(&cluster.nodes[2], "log")[0];
    let mut bytes = fs::read(path).expect("read");
    let end = 12 + u32::from_be_bytes(bytes[8..12].try_into().expect("four bytes")) as usize;
    bytes[500] ^= 1;
    let crc = raftsman_records::crc32c(&bytes[21..end]);
    bytes[17..21].copy_from_slice(&crc.to_be_bytes());
    fs::write(path, bytes).expect("written");
    let different = "Different: orders-0 has other records within offsets 0-0 on node 1 and node 2 than on node 3";
    assert_verify(&cluster.nodes[0], "", false, &[different, "NOT OK"]);

    stop(&mut cluster, 3);
    assert_verify(&cluster.nodes[0], "--timeout-ms 2000", false, &["Not checked: orders-0 on node 3", "NOT OK"]);
}

#[test]
fn the_scrubber_finds_records_without_an_intact_copy_and_health_names_the_remedy() {
    let (mut cluster, address) = scrubbing_node();
    let console = cluster.node(1).free_address();
    cluster.node(1).set("console.listener", &console.to_string());
    cluster.start_nodes();
    create_and_fill(&cluster, "1", 6);
    wait_for_health(cluster.node(1), true, &["s ago on node 1"]);
    assert!(metric(address, "raftsman_scrub_age_seconds") >= 0.0);
    flip_bit(&files(cluster.node(1), "log")[1], 500);
    let output = wait_for_health(cluster.node(1), false, &["Unrecoverable: orders-0 on node 1, offsets 2-2"]);
    assert_eq!(metric(address, "raftsman_corrupt_ranges{state=\"unrecoverable\"}"), 1.0);
    let shown = Request { headers: "x-raftsman-console: 1", ..Request::get("/api/integrity") }.send(console);
    assert!(shown.body.contains("orders-0, offsets 2-2"), "{shown:?}");
    assert_verify(cluster.node(1), "", false, &["Unrecoverable: orders-0", "raftsman skip-corrupt"]);

    let command = output.lines().find_map(|line| line.rsplit_once("raftsman skip-corrupt")).expect("a command").1;
    let words = Vec::from_iter(["skip-corrupt"].into_iter().chain(command.split_whitespace()));
    let mut skip = RunningCommand::start(&words, |_| ());
    assert!(skip.wait(WAIT_TIMEOUT).success(), "{}", skip.output());
    wait_for_health(cluster.node(1), true, &["Quarantine: "]);
    assert_verify(cluster.node(1), "", true, &[]);
    let server = cluster.node(1).client_address.to_string();
    let mut export = RunningCommand::start(&["quarantine", "export", "orders", "-b", &server], |_| ());
    assert!(!export.wait(WAIT_TIMEOUT).success() && export.output().contains("only skipped"), "{}", export.output());
}

#[test]
fn a_scrub_continues_after_a_restart_and_follows_dynamic_settings() {
    let (mut cluster, address) = scrubbing_node();
    cluster.node(1).set("log.scrub.interval.ms", "-1");
    cluster.start_nodes();
    create_and_fill(&cluster, "1", 160);
    wait_for_health(cluster.node(1), true, &["Scrub: disabled on node 1"]);
    assert!(metric(address, "raftsman_scrub_age_seconds").is_nan());
    let configure = |cluster: &ProcessCluster, settings| {
        run(
            cluster,
            "kafka-configs",
            &["--alter", "--entity-type", "brokers", "--entity-default", "--add-config", settings],
        );
    };
    // At this rate, a long pause follows after each 15 segments.
    configure(&cluster, "log.scrub.interval.ms=1000,log.scrub.max.bytes.per.second=65536");
    let offsets = [(); 2].map(|()| {
        wait_until("ten segments to be read", WAIT_TIMEOUT, || {
            metric(address, "raftsman_scrub_read_bytes_total") > 21_000.0
        });
        stop(&mut cluster, 1);
        let progress =
            fs::read_to_string(cluster.node(1).data().join("raftsman-scrub")).expect("the progress is stored");
        cluster.start_nodes();
        progress.split(' ').nth(3).and_then(|offset| offset.parse::<i64>().ok()).expect("an offset")
    });
    assert!(offsets[0] >= 20 && offsets[1] >= offsets[0] + 20, "{offsets:?}");
    configure(&cluster, "log.scrub.max.bytes.per.second=100000000");
    wait_for_health(cluster.node(1), true, &["s ago on node 1"]);
}

#[test]
fn verify_and_health_fail_without_permissions() {
    let settings = [
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("allow.everyone.if.no.acl.found", "true"),
    ];
    let mut cluster = ProcessCluster::start(&ClusterOptions::new(1, &settings));
    create_topic(&cluster, "1");
    for (resource, in_health, in_verify) in [
        ("--topic=orders", "Describe on all topics", "Not checked: 1 topic without the permission Describe"),
        ("--cluster", "Describe on the cluster", "needs Describe on the cluster"),
    ] {
        let allow = format!("kafka-acls --add --allow-principal User:* --operation All {resource}");
        assert!(start_tool(cluster.node(1), &allow, |_| ()).wait(WAIT_TIMEOUT).success());
        // The tool may fail to list the ACLs after it has denied itself that permission.
        let deny = format!("kafka-acls --add --deny-principal User:* --operation Describe {resource}");
        start_tool(cluster.node(1), &deny, |_| ()).wait(WAIT_TIMEOUT);
        wait_for_health(cluster.node(1), false, &[in_health]);
        assert_verify(cluster.node(1), "", false, &[in_verify]);
    }
}
