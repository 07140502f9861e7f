//! Steps of the console's browser test: records that are easy to misread, and schemas.

use std::fs;
use std::time::Duration;

use bytes::Bytes;
use raftsman_client::{
    Client, ClientOptions, NewTopic, Producer, ProducerOptions, ProducerRecord, ReadRequest, TransactionOptions,
    TransactionalProducer,
};
use raftsman_testkit::{ProcessCluster, WAIT_TIMEOUT, wait_until};
use raftsman_types::TopicPartition;
use serde_json::json;
use tokio::runtime::Runtime;

use crate::compat::browser::Browser;
use crate::compat::console::HOSTILE;

const SEARCH: &str = "Search keys, values and headers";

/// Opens a view, and waits until it has all these words.
pub fn show(browser: &mut Browser, place: &str, words: &[&str]) {
    browser.evaluate(&format!("location.hash = {}", json!(place)));
    words.iter().for_each(|words| browser.wait_for(words));
    assert_is_text(browser);
}

pub fn assert_is_text(browser: &mut Browser) {
    let markup = "document.querySelectorAll(':is(main, dialog) :is(img, script)').length + \
                  (document.title === 'owned' ? 1 : 0)";
    assert_eq!(browser.evaluate(markup), json!(0), "what somebody wrote stays text");
}

pub fn text(browser: &mut Browser, selector: &str) -> String {
    let text = browser.evaluate(&format!("document.querySelector({}).innerText", json!(selector)));
    text.as_str().expect("it is a text").to_owned()
}

fn set(browser: &mut Browser, selector: &str, value: &str) {
    browser.evaluate(&format!(
        "(field => {{ field.value = {}; field.dispatchEvent(new Event('change')) }})(document.querySelector({}))",
        json!(value),
        json!(selector)
    ));
}

pub fn record(topic: &str, key: Option<&[u8]>, value: &[u8]) -> ProducerRecord {
    let (key, value) = (key.map(Bytes::copy_from_slice), Some(Bytes::copy_from_slice(value)));
    ProducerRecord { topic: topic.into(), key, value, ..ProducerRecord::default() }
}

async fn connect(cluster: &ProcessCluster) -> Client {
    Client::connect(&cluster.bootstrap_servers(), ClientOptions::default()).await.expect("the cluster answers")
}

/// Creates the records' topic with one partition and this setting, and writes them.
pub fn fill(cluster: &ProcessCluster, runtime: &Runtime, setting: (&str, &str), records: Vec<ProducerRecord>) {
    cluster.tools().create(&NewTopic {
        name: records[0].topic.to_string(),
        partitions: Some(1),
        replication_factor: Some(3),
        configs: [(setting.0.to_owned(), setting.1.to_owned())].into(),
        ..NewTopic::default()
    });
    runtime.block_on(async {
        let producer = Producer::new(connect(cluster).await, ProducerOptions::default());
        for record in records {
            producer.send(record).await.expect("the topic is there").await.expect("the record is acknowledged");
        }
    });
}

pub fn reads_records_without_schemas(cluster: &ProcessCluster, runtime: &Runtime, browser: &mut Browser) {
    let escaped = br#"{"city":"K\u00f6ln \ud83d\ude00","path":"C:\\u00f6","rtl":"\u202e"}"#;
    let cut = format!(r#"{{"city":"M\u00fcnchen","rest":"{}"}}"#, "x".repeat(600));
    let large = [&vec![b'x'; 4 << 20][..], b"the end"].concat();
    let headers = vec![("from".to_owned(), Some(Bytes::from_static(br#""Z\u00fcrich""#)))];
    let records = vec![
        record("odd", Some(&42i64.to_be_bytes()), b"\0\0\0\0\x00123"),
        ProducerRecord { headers, ..record("odd", None, escaped) },
        record("odd", None, cut.as_bytes()),
        record("odd", None, b"\0\0\0\0\x63{\"registry\":\"elsewhere\"}"),
        record("odd", None, &large),
    ];
    fill(cluster, runtime, ("max.message.bytes", "8000000"), records);

    let listed = ["00 00 00 00 00 00 00 2a", "00 00 00 00 00 31 32 33", "Köln 😀", "München", "\"elsewhere\""];
    show(browser, "/topics/odd?keyFormat=raw", &listed);
    show(browser, "/topics/odd?record=0:0", &["leader epoch", "Long, guessed"]);
    assert_eq!(text(browser, ".record pre"), "42");
    assert!(!text(browser, "main").contains("schema"));
    let shown = [r#""city": "Köln 😀""#, r#""path": "C:\\u00f6""#, r#""rtl": "\u202e""#, "Zürich"];
    show(browser, "/topics/odd?record=0:1", &shown);
    browser.type_into(SEARCH, r#""city": "KÖLN"#);
    browser.wait_for("1 record found in 5 records");

    let downloads = tempfile::tempdir().expect("a temporary folder can be made");
    browser.call("Browser.setDownloadBehavior", json!({ "behavior": "allow", "downloadPath": downloads.path() }));
    show(browser, "/topics/odd?record=0:4", &["4,194,311 bytes in all"]);
    browser.click("Save");
    let file = downloads.path().join("odd-0-4-value");
    wait_until("the whole value to be saved", WAIT_TIMEOUT, || fs::read(&file).is_ok_and(|saved| saved == large));
    browser.evaluate("void (navigator.clipboard.writeText = async text => { window.copied = text })");
    browser.click("Copy");
    browser.wait_until(&format!("window.copied?.length === {}", large.len()));
}

pub fn tells_what_became_of_transactions(cluster: &ProcessCluster, runtime: &Runtime, browser: &mut Browser) {
    fill(cluster, runtime, ("cleanup.policy", "delete"), vec![record("payments", None, b"paid")]);
    let options = TransactionOptions { transactional_id: "payer".to_owned(), ..TransactionOptions::default() };
    let start = async { TransactionalProducer::start(connect(cluster).await, options).await };
    let mut producer = runtime.block_on(start).expect("the coordinator answers");
    let transaction = runtime.block_on(async {
        let mut transaction = producer.begin().await.expect("none is open");
        let sent = transaction.send(record("payments", None, b"withdrawn")).await;
        sent.expect("the topic is there").await.expect("the record is acknowledged");
        transaction
    });
    show(browser, "/topics/payments?isolation=uncommitted&record=0:1", &["held back", "It may still be aborted"]);
    runtime.block_on(transaction.abort()).expect("it is open");
    show(browser, "/topics/payments?record=0:0", &["That is the only record", "offset 0", "leader epoch"]);
    assert!(!text(browser, ".record").contains("transaction"));
    let at = TopicPartition { topic: "payments".into(), partition: 0 };
    let request = ReadRequest { from: 0, max_bytes: 1, max_wait: Duration::ZERO, read_committed: true };
    let stable_end = || cluster.tools().ask(async |client| client.read_records(&at, request).await).map(|it| it.end);
    wait_until("the transaction's marker", WAIT_TIMEOUT, || stable_end().is_ok_and(|end| end == 3));
    show(browser, "/topics/payments?record=0:1", &["Its transaction was aborted"]);
    show(browser, "/topics/payments?isolation=uncommitted", &["That is all: 2 records"]);
    assert_eq!(text(browser, ".rows li:has(.tag) .value").replace('\n', ""), "abortedwithdrawn");
}

/// `_schemas` is written as another registry would, and no node has a listener for it.
fn write_schemas(cluster: &ProcessCluster, runtime: &Runtime, hostile_subject: &str) {
    let avro = |fields| json!({ "type": "record", "name": "Trip", "doc": HOSTILE, "fields": fields }).to_string();
    let (city, seats) = (json!({ "name": "city", "type": "string" }), json!({ "name": "seats", "type": "int" }));
    let protobuf = "syntax = \"proto3\";\nmessage First {}\nmessage Stop { string station = 1; }\n";
    let versions = [
        ("trips-value", 1, "AVRO", avro(json!([city]))),
        ("trips-value", 2, "AVRO", avro(json!([city, seats]))),
        ("trips-key", 1, "AVRO", r#""long""#.to_owned()),
        ("stops", 1, "PROTOBUF", protobuf.to_owned()),
        (hostile_subject, 1, "JSON", json!({ "title": HOSTILE }).to_string()),
    ];
    let records = (1..).zip(versions).map(|(id, (subject, version, format, schema))| {
        let key = json!({ "keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1 });
        let guid = format!("00000000-0000-0000-0000-00000000000{id}");
        let value = json!({
            "subject": subject, "version": version, "id": id, "guid": guid, "schemaType": format, "schema": schema
        });
        record("_schemas", Some(key.to_string().as_bytes()), value.to_string().as_bytes())
    });
    fill(cluster, runtime, ("cleanup.policy", "compact"), records.collect());
}

pub fn reads_and_writes_with_schemas(cluster: &ProcessCluster, runtime: &Runtime, browser: &mut Browser) {
    show(browser, "/schemas", &["There are no schemas"]);
    let hostile_subject = format!("a/b?c#d%41 {HOSTILE}");
    write_schemas(cluster, runtime, &hostile_subject);
    let guid = Bytes::from([&[1][..], &4u128.to_be_bytes(), b"\x02\x02"].concat());
    let headers = vec![("__value_schema_id".to_owned(), Some(guid))];
    let records = vec![
        record("trips", Some(b"\0\0\0\0\x03\x9a\x01"), "\0\0\0\0\x02\x0aKöln\x08".as_bytes()),
        ProducerRecord { headers, ..record("trips", None, b"\x0a\x04Bonn") },
        record("trips", None, &[b"\0\0\0\0\x05", json!({ "note": HOSTILE }).to_string().as_bytes()].concat()),
        record("trips", None, b"\0\0\0\0\x02\x7e"),
    ];
    fill(cluster, runtime, ("cleanup.policy", "delete"), records);

    let listed = [r#"{"city":"Köln","seats":4}"#, r#"{"station":"Bonn"}"#, r#"{"note":"<img"#, "00 00 00 00 02 7e"];
    show(browser, "/topics/trips", &listed);
    show(browser, "/topics/trips?record=0:3", &["Not decoded: it does not fit the schema with the id 2"]);
    show(browser, "/topics/trips?key=%2277%22&record=0:0", &["1 record found", "Avro: trips-value, version 2, id 2"]);
    show(browser, "/topics/trips?text=%22station%22:+%22BONN", &["1 record found", "Bonn"]);

    show(browser, "/topics/trips", &["That is all: 4 records"]);
    browser.click("Write a record");
    browser.wait_until("document.querySelector('[name=Valuesubject]').value === 'trips-value'");
    assert_is_text(browser);
    set(browser, "[name=value]", r#"{"city": "Łódź", "seats": "two"}"#);
    browser.click("Write");
    browser.wait_for("does not fit version 2 of trips-value");
    browser.complaints.retain(|complaint| !complaint.contains("400"));
    set(browser, "[name=value]", r#"{"city": "Łódź", "seats": 2}"#);
    set(browser, "[name=key]", "5");
    browser.click("Write");
    browser.wait_for(r#"{"city":"Łódź","seats":2}"#);
    show(browser, "/topics/trips?record=0:4", &["trips-key, version 1", "trips-value, version 2"]);

    show(browser, "/topics/trips?record=0:2", &["JSON Schema: a/b"]);
    browser.click(&format!("{hostile_subject}, version 1"));
    browser.wait_for("\"title\": \"<img");
    assert_eq!(text(browser, "h1"), hostile_subject);
    assert_is_text(browser);
    show(browser, "/schemas", &["4 subjects", &hostile_subject, "Protobuf"]);
    browser.click("trips-value");
    browser.wait_for("\"name\": \"seats\"");
    browser.wait_for("BACKWARD · A new version must read");
    set(browser, "[data-key=compare]", "1");
    browser.wait_for("Version 2 cannot read all data of version 1");
    browser.wait_for("Version 1 reads data of version 2");
    let added = text(browser, "ins");
    assert!(added.contains("seats") && !added.contains("city"), "{added}");
    assert_is_text(browser);
}
