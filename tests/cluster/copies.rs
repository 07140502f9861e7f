//! `consume --json | produce --records` between clusters in which the same schema ID means different things.

use base64::prelude::{BASE64_STANDARD, Engine};
use raftsman_testkit::{ClusterOptions, ProcessCluster, TemporaryCluster};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::short_records::{check, run, start};

const SEED: u64 = 93;
const RECORDS: usize = 40;
const TOPICS: [&str; 5] = ["avro", "reordered", "proto", "json", "plain"];
const PROTO: &str = r#"syntax = "proto3";
    message Paid { int64 n = 1; string s = 2; double x = 3; }
    message Refunded { int64 n = 1; string s = 2; double x = 3; }"#;

fn avro(name: &str, fields: &[&str]) -> String {
    let kind = |name: &str| match name {
        "s" => json!(["null", "string"]),
        "x" => json!({ "type": "bytes", "logicalType": "decimal", "precision": 12, "scale": 2 }),
        _ => json!("long"),
    };
    let fields = Value::from_iter(fields.iter().map(|name| json!({ "name": name, "type": kind(name) })));
    json!({ "type": "record", "name": name, "fields": fields }).to_string()
}

fn save(cluster: &TemporaryCluster, name: &str, text: &str) {
    std::fs::write(cluster.directory().join(name), text).expect("the directory is writable");
}

fn output(cluster: &TemporaryCluster, script: &str) -> String {
    let (code, printed) = run(cluster, script);
    assert_eq!(code, Some(0), "{script}: {printed}");
    printed
}

fn register(cluster: &TemporaryCluster, schemas: &[(&str, &str, &str)]) {
    for (subject, file, text) in schemas {
        save(cluster, file, text);
        output(cluster, &format!("raftsman schemas register {file} --subject {subject}"));
    }
}

fn consume(cluster: &TemporaryCluster, topic: &str, flags: &str) -> Vec<Value> {
    let lines = output(cluster, &format!("raftsman consume {topic} --json {flags}"));
    lines.lines().map(|line| line.parse().expect("a line is JSON")).collect()
}

/// An object with the members `n`, `s` and `x`, as various libraries write it.
fn random_json(random: &mut StdRng) -> String {
    let n = random.random::<i64>() >> random.random_range(0..64);
    let whole = random.random_range(-999..999);
    let mut pick = |choices: &[&'static str]| *choices.choose(random).expect("there are choices");
    let blank = pick(&["", "", " ", " ", "\n  "]);
    let s = pick(&["", "a b", "Köln", r"K\u00f6ln", r"a\/b", r#"\"\n"#, r"\u0041", r"\ud83d\ude00"]);
    let fraction = pick(&["", ".0", ".50", ".25", ".5E3", "e-02"]);
    let mut members = [format!(r#""n":{blank}{n}"#), format!(r#""s":"{s}""#), format!(r#""x":{whole}{fraction}"#)];
    members.rotate_left(random.random_range(0..3));
    format!("{{{}}}", members.join(&format!(",{blank}")))
}

fn random_line(random: &mut StdRng) -> String {
    let key = match random.random_range(0..5) {
        0 => i64::from(random.random::<u16>()).to_be_bytes().into(),
        1 => vec![0xff, random.random()],
        2 => random.random::<u32>().to_string().into_bytes(),
        _ => random_json(random).into_bytes(),
    };
    let line = json!({
        "key": random.random_ratio(9, 10).then(|| BASE64_STANDARD.encode(key)),
        "key_encoding": "base64",
        "value": random.random_ratio(9, 10).then(|| random_json(random)),
        "headers": [{ "name": "h", "value": random_json(random) }],
    });
    format!("{line}\n")
}

/// The topic's stored bytes, without the code under test.
fn stored(cluster: &TemporaryCluster, topic: &str, count: usize) -> Vec<u8> {
    let parts = ["key", "headers", "timestamp"].map(|part| format!("--formatter-property print.{part}=true")).join(" ");
    let value = format!("--formatter-property print.value={}", topic == "plain");
    let range = format!("--partition 0 --offset 0 --max-messages {count}");
    output(cluster, &format!("raftsman kafka-console-consumer --topic {topic} {range} {parts} {value} > bytes"));
    std::fs::read(cluster.directory().join("bytes")).expect("the shell has made the file")
}

#[test]
fn random_records_mean_the_same_in_another_cluster() {
    let flags = TOPICS.map(|topic| format!("--topic {topic}:1")).join(" ");
    let [source, target] = [(); 2].map(|()| start(&flags));
    let payment = avro("Payment", &["n", "s", "x"]);
    register(&target, &[("stock-value", "a.avsc", &avro("Stock", &["sku", "s", "x"]))]);
    for (cluster, order) in [(&source, ["n", "s", "x"]), (&target, ["x", "n", "s"])] {
        register(
            cluster,
            &[
                ("avro-value", "a.avsc", &payment),
                ("reordered-value", "a.avsc", &avro("Bill", &order)),
                ("proto-value", "a.proto", PROTO),
                ("json-value", "a.json", r#"{"type": "object"}"#),
            ],
        );
    }
    let random = &mut StdRng::seed_from_u64(SEED);
    for topic in TOPICS {
        save(&source, "lines", &String::from_iter((0..RECORDS).map(|_| random_line(random))));
        output(&source, &format!("raftsman produce {topic} --records lines"));
        let originals = consume(&source, topic, "");
        // Parsing sorts the members, and respells numbers and escapes.
        let forms = [
            output(&source, &format!("raftsman consume {topic} --json")),
            originals.iter().map(|line| line.to_string() + "\n").collect(),
            originals.iter().map(|line| format!("{line:#}") + "\n").collect(),
            originals.iter().map(|line| format!("{line:#}").replace('\n', "") + "\n").collect(),
        ];
        save(&target, "lines", &forms.concat());
        output(&target, &format!("cat lines | raftsman produce {topic} --records"));
        let copies = consume(&target, topic, "");
        assert_eq!(copies.len(), RECORDS * forms.len());
        for (copy, original) in copies.iter().zip(originals.iter().cycle()) {
            assert_eq!(copy["value"], original["value"], "{original}");
        }
        let expected = stored(&source, topic, RECORDS).repeat(forms.len());
        assert_eq!(
            stored(&target, topic, copies.len()).escape_ascii().to_string(),
            expected.escape_ascii().to_string()
        );
    }
    an_edit_keeps_its_protobuf_message(&source, &target);
    a_copy_gets_the_id_of_its_subject_or_stops(&source, &target);
    a_failed_registry_stops_only_copies_from_other_clusters(&source, &target);
    undecoded_bytes_stop_at_another_type(&source, &target);
}

fn undecoded_bytes_stop_at_another_type(source: &TemporaryCluster, target: &TemporaryCluster) {
    let lines = output(source, "raftsman consume avro --json --raw");
    save(source, "raw", &lines);
    save(target, "raw", &lines);
    assert!(!output(source, "raftsman produce avro --records raw").contains("WARN"));
    check(
        target,
        &[
            ("raftsman produce avro --records raw", 1, "the schema ID 1, which names another type"),
            ("raftsman produce avro --records raw --raw", 0, "Produced 40 records"),
        ],
    );
}

fn a_failed_registry_stops_only_copies_from_other_clusters(source: &TemporaryCluster, target: &TemporaryCluster) {
    output(source, r#"echo '{"n": 1}' | raftsman produce json"#);
    let line = consume(source, "json", "--from -1")[0].to_string();
    for (cluster, code, printed) in [(source, 0, "Produced 1 record"), (target, 1, "may not mean the same")] {
        save(cluster, "lines", &line);
        check(
            cluster,
            &[("raftsman produce json --records lines --registry http://$KAFKA_BOOTSTRAP_SERVERS", code, printed)],
        );
    }
}

#[test]
fn a_copy_does_not_become_another_type_with_the_same_fields() {
    let [source, target] = [(); 2].map(|()| start("--topic avro:1 --topic proto:1 --topic json:1"));
    let swapped = PROTO.replace("Refunded", "Paid").replacen("Paid", "Refunded", 1);
    for (cluster, name, proto, json) in [
        (&source, "Deposit", PROTO, ("json-value", "a.json", r#"{"type": "object"}"#)),
        (&target, "Withdrawal", &swapped, ("stock-value", "a.json", r#"{"type": "object", "required": ["sku"]}"#)),
    ] {
        register(cluster, &[("avro-value", "a.avsc", &avro(name, &["n"])), ("proto-value", "a.proto", proto), json]);
    }
    for topic in ["avro", "proto", "json"] {
        output(&source, &format!(r#"echo '{{"n": 5}}' | raftsman produce {topic}"#));
        save(&target, topic, &consume(&source, topic, "")[0].to_string());
    }
    save(&target, "raw", &consume(&source, "avro", "--raw")[0].to_string());
    let bare = ProcessCluster::start(&ClusterOptions::new(1, &[]));
    bare.tools().create_topic("avro", 1, 1);
    let without_registry = format!("raftsman produce avro --records avro -b {}", bare.access().servers);
    check(
        &target,
        &[
            (&without_registry, 0, "kept without a check: the cluster has no schema registry"),
            ("raftsman produce avro --records raw", 0, "WARN a value seems to have the schema ID 1"),
            ("raftsman produce avro --records avro", 1, "from Deposit to Withdrawal"),
            ("sed 's/:5}/:6}/' avro | raftsman produce avro --records", 0, "from Deposit to Withdrawal"),
            ("raftsman produce proto --records proto; raftsman consume proto --json", 0, r#""value_type":"Paid""#),
            ("raftsman produce json --records json", 1, "names another schema"),
        ],
    );
}

fn an_edit_keeps_its_protobuf_message(source: &TemporaryCluster, target: &TemporaryCluster) {
    let refund =
        json!({ "value": BASE64_STANDARD.encode(b"\0\0\0\0\x03\x02\x02\x12\x03ann"), "value_encoding": "base64" });
    output(source, &format!("echo '{refund}' | raftsman produce proto --records"));
    save(target, "lines", &consume(source, "proto", "--from -1")[0].to_string().replace("ann", "x"));
    output(target, "raftsman produce proto --records lines");
    assert_eq!(
        consume(target, "proto", "--from -1 --raw")[0]["value"],
        BASE64_STANDARD.encode(b"\0\0\0\0\x04\x02\x02\x12\x01x")
    );
}

fn a_copy_gets_the_id_of_its_subject_or_stops(source: &TemporaryCluster, target: &TemporaryCluster) {
    register(source, &[("plain-key", "a.avsc", r#""string""#), ("plain-value", "a.avsc", r#""double""#)]);
    // The key's ID is in front of it, and the value's is in a header.
    let value = BASE64_STANDARD.encode(0.123_456_789_012_f64.to_le_bytes());
    let header = json!({ "name": "__value_schema_id", "value": "AAAAAAY=", "value_encoding": "base64" });
    let line = json!({ "key": "k", "value": value, "value_encoding": "base64", "headers": [header] });
    output(source, &format!("echo '{line}' | raftsman produce plain --records"));
    let mut original = consume(source, "plain", "--from -1").remove(0);
    save(target, "lines", &original.to_string());
    original["headers"].take();
    save(target, "without-header", &original.to_string());
    save(target, "raw", &consume(source, "plain", "--from -1 --raw")[0].to_string());
    check(
        target,
        &[
            ("raftsman produce plain --records lines", 1, "line 1: the key may not mean the same"),
            ("raftsman produce plain --records lines --raw", 0, "Produced 1 record"),
            ("raftsman produce plain --records raw", 0, "WARN a key seems to have the schema ID 5"),
        ],
    );
    register(target, &[("plain-key", "a.avsc", r#""string""#), ("plain-value", "a.avsc", r#""float""#)]);
    check(target, &[("raftsman produce plain --records without-header", 1, "turns it into 0.12345679;")]);
    register(target, &[("plain-value", "a.avsc", r#""double""#)]);
    output(target, "raftsman produce plain --records lines");
    let copy = &consume(target, "plain", "--from -1 --raw")[0];
    assert_eq!(copy["key"], BASE64_STANDARD.encode(b"\0\0\0\0\x06\x02k"));
    assert_eq!([&copy["value"], &copy["headers"][0]["value"]], [&value, "AAAAAAg="]);
}

#[test]
fn a_pipe_respects_retention_and_does_not_depend_on_pauses() {
    let cluster = start("--topic week:1 --topic keyed:5 --topic copy:5");
    let old = r#"echo '{"value": "a", "timestamp_ms": 1000}' | raftsman produce week --records 2>&1"#;
    let paused = "seq 30 | sed 's/$/:v/' | raftsman produce keyed --key-separator : --partitioner crc32
        raftsman consume keyed --json > lines
        { head -1 lines; sleep 1; tail -n +2 lines; } | raftsman produce copy --records
        raftsman consume copy --json | sed s/copy/keyed/ | cmp - lines";
    // The topic's keys now show the hash, so a record arrives while the input is still open.
    let streamed = r#"{ head -1 lines | sed 's/"v"/{"n":1}/'
        raftsman consume copy --from start --follow --where 'n = 1' -n 1 >&2; } | raftsman produce copy --records"#;
    check(
        &cluster,
        &[
            (old, 1, "the retention of week is"),
            (paused, 0, ""),
            (streamed, 0, "Keys are hashed with crc32"),
            (r"printf 'a:1\nb\n' | raftsman produce week --key-separator :", 1, "Produced 1 record"),
        ],
    );
    for (topic, setting) in [("ever", "retention.ms=-1"), ("now", "message.timestamp.type=LogAppendTime")] {
        output(&cluster, &format!("raftsman topics create {topic} -c {setting}"));
        assert!(!output(&cluster, &old.replace("week", topic)).contains("retention"), "{setting}");
    }
}
