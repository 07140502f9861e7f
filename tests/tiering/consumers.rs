//! Each kind of consumer reads a topic of its own, so that its first fetches find nothing in the
//! cache and come back empty.

use std::process::Command;

use raftsman_client::{ResourceKind, StartAt};
use raftsman_protocol::messages::fetch::FetchRequest;
use raftsman_types::TopicPartition;
use serde_json::{Value, json};

use super::records::{FUTURE, Row, at, bytes_in, fetch_of, number_in, time_of, waiting_for};
use super::rig::{Rig, SIZE, SMALL_SEGMENTS, Store};

const RECORDS: i64 = 40;
/// What `remote.cache.bytes` leaves for records, and the part for indexes and manifests.
const CACHE_BYTES: [i64; 2] = [8 << 20, 16 << 20];
const REQUESTS: &str = "kafka_server_brokertopicmetrics_remotefetchrequests_total";

pub fn run(store: Store) -> Rig {
    let cache_bytes = (CACHE_BYTES[0] + CACHE_BYTES[1]).to_string();
    let rig = Rig::start(store, 1, |node| node.set("remote.cache.bytes", &cache_bytes));
    let topics = ["fetched", "console", "single", "printed", "shared", "proxied"];
    for topic in topics {
        rig.create(topic, 1, &[SMALL_SEGMENTS]);
        rig.write(&at(topic), 0..RECORDS);
    }
    for topic in topics {
        rig.wait_until_remote(&at(topic), 30);
    }
    // A read needs a manifest, an index and a block, however many pieces follow (KAFKA-16780).
    let before = rig.metric(1, REQUESTS);
    let fetched = rig.fetch(&at("fetched"), &waiting_for(1, fetch_of(&[(&at("fetched"), 0)])));
    assert!(bytes_in(&fetched[0]) > 0 && rig.metric(1, REQUESTS) - before <= 3);
    // A read from the bucket does not wait for `fetch.min.bytes`.
    let unreachable_minimum =
        FetchRequest { min_bytes: 1 << 20, max_wait_ms: i32::MAX, ..fetch_of(&[(&at("fetched"), 0)]) };
    assert!(bytes_in(&rig.fetch(&at("fetched"), &unreachable_minimum)[0]) > 0);
    fetches_keep_their_limits(&rig);
    console(&rig);

    let all = Vec::from_iter(0..RECORDS);
    let limits = ["--max-messages", &RECORDS.to_string(), "--timeout-ms", "60000"];
    let printed = |tool, arguments: &[&str]| -> Vec<i64> {
        let printed = rig.cluster.tools().run(tool, &[arguments, &limits].concat()).expect("it reads");
        printed.lines().map(|line| number_in(line.as_bytes())).collect()
    };
    assert_eq!(printed("kafka-console-consumer", &["--topic", "printed", "--from-beginning"]), all);
    rig.alter(ResourceKind::Group, "workers", "share.auto.offset.reset", "earliest");
    assert_eq!(printed("kafka-console-share-consumer", &["--topic", "shared", "--group", "workers"]), all);
    let records = rig.proxy.read(&rig.proxy.subscriber("web", "proxied"), 1 << 20, all.len());
    assert_eq!(Vec::from_iter(records.iter().filter_map(|record| record["value"].as_i64())), all);
    rig
}

fn fetches_keep_their_limits(rig: &Rig) {
    rig.create("wide", 3, &[("segment.bytes", "1048576")]);
    let partitions = [0, 1, 2].map(|partition| TopicPartition { partition, ..at("wide") });
    let rows: [Vec<Row>; 3] = partitions.each_ref().map(|at| rig.write(at, 0..540));
    for at in &partitions {
        rig.wait_until_remote(at, 500);
    }
    // One response has all partitions (KAFKA-14915), within both limits (KAFKA-19462).
    let request = fetch_of(&partitions.each_ref().map(|at| (at, 100)));
    let sizes = |request| Vec::from_iter(rig.fetch(&partitions[0], &request).iter().map(bytes_in));
    let each = sizes(waiting_for(40_001, request.clone()));
    assert!(each.len() == 3 && each.iter().all(|bytes| (1..=20_000).contains(bytes)), "{each:?}");
    let together = sizes(FetchRequest { max_bytes: 35_000, ..request });
    assert!((1..=35_000).contains(&together.iter().sum::<usize>()), "{together:?}");
    // What was read does not stay in memory (KAFKA-19763).
    for (at, rows) in partitions.iter().zip(&rows) {
        rig.assert_reads(at, StartAt::Earliest, rows);
    }
    let (read, kept) = ("kafka_server_brokertopicmetrics_remotefetchbytes_total", "raftsman_remote_cache_bytes");
    let (read, kept, limit) = (rig.metric(1, read), rig.metric(1, kept), CACHE_BYTES[0] + (1 << 20));
    assert!(0 < kept && kept < limit && limit < read, "{kept} bytes of {read} are kept");
}

fn console(rig: &Rig) {
    let offsets = |response: Value| -> Vec<i64> {
        response["records"].as_array().into_iter().flatten().filter_map(|record| record["offset"].as_i64()).collect()
    };
    // A search comes in parts.
    let search = |start: &str| {
        let (mut found, mut position) = (Vec::new(), start.to_owned());
        loop {
            let response = rig.console(&format!("/api/records?topic=console&{position}"));
            assert_eq!(response["failures"], json!([]));
            position = format!("cursor={}", response["cursor"].as_str().expect("there is a cursor"));
            let is_done = response["isDone"] == true;
            found.extend(offsets(response));
            if is_done {
                return found;
            }
        }
    };
    assert_eq!(search("start=newest"), Vec::from_iter((0..RECORDS).rev()));
    assert_eq!(search(&format!("start=time&time={}", time_of(3))), Vec::from_iter(3..RECORDS));
    assert_eq!(rig.console("/api/record?topic=single&partition=0&offset=9")["offset"], 9);

    let end = rig.wait_until_tidy("console").last().expect("segments are copied").next_offset();
    let local_start = rig.wait_until_remote(&at("console"), end - 1);
    let (topic, bytes) = (rig.console("/api/topic?name=console"), rig.of_topic(SIZE, "console"));
    assert_eq!((&topic["isTiered"], &topic["bucketBytes"]), (&json!(true), &json!(bytes)));
    assert_eq!(topic["partitionList"][0]["bucket"], json!({ "first": 0, "end": end, "bytes": bytes }));
    assert_eq!(topic["partitionList"][0]["firstLocal"], local_start);
    assert_eq!(rig.of_topic("raftsman_remote_local_start_offset", "console"), local_start);
    assert_eq!(rig.of_topic("raftsman_remote_end_offset", "console"), end);
}

pub fn kcat_reads_committed(rig: &Rig) {
    let (at, mut producer, mut rows) = (at("payments"), rig.transactional_producer("payer"), Vec::new());
    rig.create(&at.topic, 1, &[SMALL_SEGMENTS]);
    for first in [0, 20, 40, 60, 80] {
        let mut transaction = rig.runtime.block_on(producer.begin()).expect("none is open");
        let written = rig.write_in(&mut transaction, &at, FUTURE + first..FUTURE + first + 20);
        if first % 40 == 0 {
            rig.runtime.block_on(transaction.commit()).expect("it is open");
            rows.extend(written);
        } else {
            rig.runtime.block_on(transaction.abort()).expect("it is open");
        }
    }
    rows.extend(rig.write(&at, FUTURE + 100..FUTURE + 120));
    rig.wait_until_remote(&at, rows[60].0);
    // The time is that of an aborted record.
    for (start, expected) in [("beginning".to_owned(), &rows[..]), (format!("s@{}", time_of(FUTURE + 30)), &rows[20..])]
    {
        let mut kcat = Command::new("kcat");
        kcat.args(["-C", "-q", "-e", "-b", &rig.cluster.bootstrap_servers(), "-t", &at.topic, "-o", &start]);
        let output = kcat.args(["-X", "isolation.level=read_committed", "-f", "%o %s\n"]).output().expect("it starts");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let printed = String::from_utf8_lossy(&output.stdout);
        let lines = printed.lines().filter_map(|line| line.split_once(' '));
        let read = lines.map(|(offset, value)| (number_in(offset.as_bytes()), number_in(value.as_bytes())));
        assert_eq!(Vec::from_iter(read), expected);
    }
}
