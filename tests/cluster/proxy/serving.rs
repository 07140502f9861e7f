//! What one open node serves.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::Shutdown;
use std::time::SystemTime;

use raftsman_client::partition_for_key;
use raftsman_testkit::{ClusterOptions, Need, ProcessCluster, WAIT_TIMEOUT, require, wait_until};
use raftsman_types::WallTime;
use serde_json::{Value, json};

use super::rig::{ProxyClient, records, values};

pub fn start(more: &[(&str, &str)]) -> (ProxyClient, ProcessCluster) {
    let settings = [("group.initial.rebalance.delay.ms", "0"), ("offsets.topic.num.partitions", "1")];
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[&settings, more].concat()));
    (ProxyClient::start(&mut cluster).remove(0), cluster)
}

#[test]
fn records_are_written_and_read_over_http() {
    let (proxy, _cluster) = start(&[("auto.create.topics.enable", "true")]);
    each_format_comes_back_as_it_was_written(&proxy);
    a_rejected_request_writes_nothing(&proxy);
    a_stream_gets_a_response_while_it_is_sent(&proxy);
    no_record_fails_because_of_its_neighbors(&proxy);
    all_of_that_is_counted(&proxy);
    no_record_is_skipped(&proxy);
    members_share_partitions_and_find_new_topics(&proxy);
    an_amount_is_stored_in_either_notation(&proxy.in_format("avro"));
}

#[test]
#[ignore = "needs libfaketime"]
fn a_node_whose_clock_is_behind_gives_records_the_time_of_the_majority() {
    require(&[Need::Faketime]);
    let settings = [("group.initial.rebalance.delay.ms", "0"), ("offsets.topic.num.partitions", "1")];
    let mut cluster =
        ProcessCluster::prepare(&ClusterOptions { has_clocks: true, ..ClusterOptions::new(3, &settings) });
    let proxy = ProxyClient::start(&mut cluster).remove(0);
    cluster.tools().create_topic("orders", 1, 3);
    let yesterday = WallTime::from(SystemTime::now()).0 - 86_400_000;
    cluster.clocks[0].shift(-30 * 86_400);
    cluster.node(1).wait_for_line(&["deletion is suspended: the clock"]);
    proxy.post("/topics/orders", &records([1]));
    let path = format!("/v3/clusters/{}/topics/orders/records", proxy.cluster_id());
    proxy.post(&path, &json!({ "value": { "type": "JSON", "data": 2 } }));
    for record in proxy.read(&proxy.subscriber("orders", "orders"), 1_000, 2) {
        assert!(record["timestamp"].as_i64() > Some(yesterday), "{record}");
    }
}

fn an_amount_is_stored_in_either_notation(proxy: &ProxyClient) {
    let schema = r#"{"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2}"#;
    let body = |value: Value| json!({ "value_schema": schema, "records": [{ "value": value }] });
    for value in [json!(12.5), json!("12.50"), json!("\u{4}â"), json!("09")] {
        proxy.post("/topics/prices", &body(value));
    }
    assert_eq!(proxy.code("POST", "/topics/prices", &body(json!("9.99")).to_string()), 42205);
    assert_eq!(
        values(&proxy.read(&proxy.subscriber("prices", "prices"), 1_000, 4)),
        ["\u{4}â", "\u{4}â", "\u{4}â", "09"]
    );
}

fn each_format_comes_back_as_it_was_written(proxy: &ProxyClient) {
    for (format, schema, value) in [
        ("binary", None, json!("/wA=")),
        ("string", None, json!("Köln \"1\"")),
        ("json", None, json!({ "a": [1, "b c"] })),
        ("avro", Some(r#"["null","string"]"#), json!({ "string": "a" })),
        ("jsonschema", Some(r#"{"type":"object"}"#), json!({ "n": 1 })),
        (
            "protobuf",
            Some("syntax = \"proto3\"; message M { int32 n = 1; bool b = 2; repeated M r = 3; M m = 4; }"),
            json!({ "n": 7, "b": false, "r": [] }),
        ),
    ] {
        let (proxy, topic) = (proxy.in_format(format), format!("/topics/{format}"));
        let first = proxy.post(&topic, &json!({ "value_schema": schema, "records": [{ "value": value }] }));
        let second = json!({ "key_schema_id": first["value_schema_id"], "records": [{ "key": value }] });
        assert_eq!(proxy.post(&format!("{topic}/partitions/0/"), &second)["offsets"][0]["offset"], 1);
        let instance = proxy.subscriber(format, format);
        let read = proxy.read(&instance, 1_000, 2);
        assert_eq!((&read[1]["key"], values(&read)), (&value, vec![value.clone(), Value::Null]), "{format}");
        proxy.succeed("DELETE", &instance, "");
    }
}

fn a_rejected_request_writes_nothing(proxy: &ProxyClient) {
    let good = r#"{"records":[{"value":"AA=="}]}"#;
    for (format, body, code) in [
        ("json", r#"{"records":[{"value":1},{"vaule":1}]}"#, 422),
        ("json", r#"{"records":[{"value":1},{"partition":9}]}"#, 40402),
        ("json", r#"{"records":[{"value":1},null]}"#, 422),
        ("json", &"[".repeat(100_000), 400),
        ("json", &" ".repeat(9 << 20), 413),
        ("json", &records(["x".repeat(2 << 20)]).to_string(), 413),
        ("binary", r#"{"records":[{"value":"AA=="},{"value":"!"}]}"#, 400),
        ("avro", good, 42202),
        ("avro", r#"{"value_schema_id":"1","records":[{"value":"a"},{"value":1}]}"#, 42205),
        ("avro", r#"{"value_schema":"\"int\"","records":[{"value":1}]}"#, 40801),
        ("xml", good, 415),
    ] {
        assert_eq!(proxy.in_format(format).code("POST", "/topics/avro", body), code, "{body:.80}");
    }
    for header in ["Origin: https://shop.example", "Origin: null", "Sec-Fetch-Site: same-origin"] {
        assert_eq!(proxy.with_header(header).code("POST", "/topics/avro", good), 403);
    }
    assert_eq!(proxy.get("/topics/avro/partitions/0/offsets"), json!({ "beginning_offset": 0, "end_offset": 2 }));
}

fn a_stream_gets_a_response_while_it_is_sent(proxy: &ProxyClient) {
    let path = format!("/v3/clusters/{}/topics/avro/records", proxy.cluster_id());
    let stream = proxy.with_header("Transfer-Encoding: chunked").begin("POST", &path);
    let mut responses = BufReader::new(&stream).lines().map_while(Result::ok).filter(|line| line.starts_with('{'));
    let mut send = |chunk: &str| -> Value {
        write!(&stream, "{:x}\r\n{chunk}\r\n", chunk.len()).expect("the stream is open");
        responses.next().and_then(|line| line.parse().ok()).expect("each record is answered")
    };
    let first =
        r#"{"value":{"data":"}"},"headers":[{"name":"h","value":"AQ"}],"timestamp":"2020-01-01T01:00:00+01:00"}"#;
    let response = send(&format!("{first}\n{{\"value\":"));
    assert_eq!([&response["offset"], &response["value"]["schema_id"]], [2, 1], "{response}");
    assert_eq!(send(r#"{"data":5}}"#)["error_code"], 42205);
    assert_eq!(send(r#"{"key":{"type":"STRING","data":"k"}}"#)["offset"], 3);
    assert_eq!(send(",")["error_code"], 400);
    // The group's first instance has committed when it was deleted.
    let read = proxy.read(&proxy.in_format("avro").subscriber("avro", "avro"), 1_000, 2);
    assert_eq!(read[0]["headers"], json!([{ "name": "h", "value": "AQ==" }]));
    assert_eq!((&read[0]["timestamp"], &read[1]["key"]), (&json!(1_577_836_800_000_i64), &json!("aw==")));
}

fn no_record_fails_because_of_its_neighbors(proxy: &ProxyClient) {
    let topics = format!("/v3/clusters/{}/topics", proxy.cluster_id());
    let configs =
        json!([{ "name": "max.message.bytes", "value": 500 }, { "name": "cleanup.policy", "value": "compact" }]);
    proxy.post(&topics, &json!({ "topic_name": "strict", "partitions_count": 1, "configs": configs }));
    let mut list: Vec<_> = (0..100).map(|n| json!({ "key": n, "value": n })).collect();
    list.insert(50, json!({ "key": "x".repeat(600) }));
    assert_eq!(proxy.post("/topics/strict", &json!({ "records": list }))["offsets"][50]["error_code"], 413);
    // A compacted topic rejects the records without a key.
    let pair = |n| format!(r#"{{}}{{"key":{0},"value":{0}}}"#, json!({ "type": "JSON", "data": n }));
    let lines = proxy.succeed("POST", &format!("{topics}/strict/records"), &(100..105).map(pair).collect::<String>());
    assert_eq!(lines.as_str().map(|text| text.matches(r#""error_code":422"#).count()), Some(5), "{lines}");
    let instance = proxy.subscriber("strict", "strict");
    assert_eq!(values(&proxy.read(&instance, 10_000, 105)), Vec::from_iter(0..105));
}

fn all_of_that_is_counted(proxy: &ProxyClient) {
    let metrics = proxy.metrics();
    for sample in [
        r#"requests_total{status="403"} 3"#,
        r#"records_failed_total{error_code="413"} 2"#,
        r#"records_failed_total{error_code="422"} 5"#,
        "records_written_total 119",
        "records_read_total 119",
        "consumers 2",
    ] {
        assert!(metrics.iter().any(|line| line == sample), "{sample}: {metrics:#?}");
    }
    wait_until("the memory to be returned", WAIT_TIMEOUT, || proxy.metrics().iter().any(|it| it == "buffered_bytes 0"));
}

fn no_record_is_skipped(proxy: &ProxyClient) {
    proxy.post("/topics/steps", &records([0]));
    let instance = proxy.instance("a%2Fb+c");
    let [reading, offsets, positions] = ["records", "offsets", "positions"].map(|path| format!("{instance}/{path}"));
    let at = |offset: i64| json!({ "offsets": [{ "topic": "steps", "partition": 0, "offset": offset }] });
    assert_eq!(proxy.code("GET", &reading, ""), 40903);
    proxy.post(&format!("{instance}/assignments"), &json!({ "partitions": [{ "topic": "steps", "partition": 0 }] }));
    assert_eq!(values(&proxy.read(&instance, 1, 1)), [0]);

    let mut cancelled = proxy.begin("GET", &format!("{reading}?timeout=60000"));
    assert_eq!(proxy.get(&format!("{reading}?timeout=50")), json!([]));
    cancelled.shutdown(Shutdown::Write).expect("the socket is open");
    assert_eq!(cancelled.read(&mut [0]).ok(), Some(0));
    proxy.post("/topics/steps", &records([1, 2, 3]));
    proxy.in_format("string").post("/topics/steps", &records(["no JSON", "5"]));
    assert_eq!(proxy.with_header("User-Agent: Mozilla/5.0 Gecko/20100101").code("GET", &reading, ""), 403);
    // This response is made, and its body is never sent.
    proxy.succeed("HEAD", &format!("{reading}?timeout=60000"), "");
    assert_eq!(values(&proxy.read(&instance, 1, 1)), [1]);
    assert_eq!(values(&proxy.read(&instance, 1_000, 2)), [2, 3]);
    for _ in 0..2 {
        let (status, rejection) = proxy.ask("GET", &format!("{reading}?timeout=60000"), "");
        assert!(status == 422 && rejection.to_string().contains("offset 4 of steps-0"), "{rejection}");
    }
    proxy.succeed("POST", &offsets, "");
    assert_eq!(proxy.get(&offsets)["offsets"][0]["offset"], 4);
    proxy.post(&offsets, &at(1));
    assert_eq!(proxy.get(&offsets)["offsets"][0]["offset"], 2);
    proxy.post(&positions, &at(5));
    assert_eq!(values(&proxy.read(&instance, 1_000, 1)), [5]);
    proxy.succeed("POST", &format!("{positions}/beginning"), "");
    assert_eq!(values(&proxy.read(&instance, 1, 1)), [0]);
}

fn members_share_partitions_and_find_new_topics(proxy: &ProxyClient) {
    let members = [proxy.instance("pair"), proxy.instance("pair")];
    for member in &members {
        proxy.post(&format!("{member}/subscription"), &json!({ "topic_pattern": "new-.*" }));
    }
    let topics = format!("/v3/clusters/{}/topics", proxy.cluster_id());
    assert_eq!(proxy.code("POST", &topics, r#"{"topic_name":"new-1","partitions_count":6}"#), 201);
    let count = |member| proxy.get(&format!("{member}/assignments"))["partitions"].as_array().map(Vec::len);
    wait_until("both members to have partitions", WAIT_TIMEOUT, || members.iter().all(|it| count(it) == Some(3)));
    proxy.succeed("DELETE", &members[0], "");
    wait_until("one member to have all", WAIT_TIMEOUT, || count(&members[1]) == Some(6));
    proxy.succeed("POST", "/topics/new-1", r#"{"records":[{"key":{ "z": 1.10, "a": 2 }}]}"#);
    assert_eq!(proxy.read(&members[1], 1, 1)[0]["partition"], partition_for_key(br#"{"z":1.10,"a":2}"#, 6));
    proxy.succeed("DELETE", &format!("{topics}/new-1"), "");
    wait_until("the topic to be gone", WAIT_TIMEOUT, || count(&members[1]) == Some(0));
}

#[test]
fn instances_are_limited_and_idle_ones_end() {
    let (proxy, _cluster) = start(&[
        ("http.proxy.consumers.max", "1"),
        ("http.proxy.consumer.idle.ms", "1000"),
        ("http.proxy.advertised.url", "https://kafka1.example/rest/"),
    ]);
    let created = proxy.post("/consumers/g", &json!({ "name": "a b" }));
    assert_eq!(created["base_uri"], "https://kafka1.example/rest/consumers/g/instances/a%20b");
    for code in [429, 200] {
        wait_until("the limit, and then room", WAIT_TIMEOUT, || proxy.code("POST", "/consumers/g", "") == code);
    }
    assert_eq!(proxy.code("GET", "/consumers/g/instances/a%20b/records", ""), 40403);
}
