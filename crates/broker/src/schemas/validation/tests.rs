use raftsman_records::{BatchBuilder, Compression, Inspect, ValidationLimits, validate_and_inspect};
use raftsman_schemas::registry::wire::frame;
use raftsman_types::SubjectNameStrategy::{RecordName, TopicName, TopicRecordName};
use raftsman_types::{LeaderEpoch, Uuid, WallTime};

use super::*;

const ORDERS: TopicId = TopicId(Uuid([7; 16]));
const ORDER: &str = r#"{"type":"record","name":"shop.Order","fields":[{"name":"paid","type":"boolean"}]}"#;
const MESSAGES: &str = r#"syntax = "proto3"; package shop; message Cart {} message Item {}"#;

fn registry() -> Registry {
    let mut registry = Registry::default();
    let versions = [
        ("orders-value", 1, "AVRO", ORDER),
        ("shop.Order", 1, "AVRO", ORDER),
        ("orders-key", 2, "AVRO", r#""string""#),
        ("orders-shop.Item", 3, "PROTOBUF", MESSAGES),
        ("orders-value", 4, "JSON", r#"{"type":"object","properties":{"id":{"format":"uuid"}}}"#),
        ("orders-value", 5, "AVRO", "no schema"),
        (":.test:orders-value", 6, "AVRO", ORDER),
    ];
    for (offset, (subject, id, format, text)) in (0..).zip(versions) {
        let version = format!(r#""subject":"{subject}","version":{id}"#);
        let key = format!(r#"{{"keytype":"SCHEMA",{version},"magic":1}}"#);
        let value = format!(r#"{{{version},"id":{id},"schemaType":"{format}","schema":{text:?},"deleted":false}}"#);
        assert!(registry.replay(offset, key.as_bytes(), Some(value.as_bytes())).is_none());
    }
    registry
}

fn of_values(strategy: SubjectNameStrategy) -> SchemaValidation {
    SchemaValidation { keys: None, values: Some(strategy), decodes_payloads: false, checks_formats: false }
}

fn batch(values: &[Vec<u8>]) -> BatchBuilder {
    let mut batch = BatchBuilder::new(Compression::None);
    for value in values {
        batch.append(0, None, Some(value), &[]);
    }
    batch
}

fn show(batch: BatchBuilder, inspect: Inspect<'_>) {
    let limits = ValidationLimits { max_message_bytes: usize::MAX, ..ValidationLimits::at(WallTime(0)) };
    validate_and_inspect(&batch.build(0, LeaderEpoch::NONE), &limits, Some(inspect)).unwrap();
}

fn check(registry: &Registry, rules: SchemaValidation, batch: BatchBuilder) -> Result<KnownSchemas, String> {
    let mut check = FullCheck::new(registry, (ORDERS, "orders"), rules, Instant::now() + Duration::from_secs(3600));
    show(batch, &mut |record| check.inspect(record));
    check.finish().map_err(|violation| violation.to_string())
}

#[test]
fn a_value_needs_a_schema_under_the_subject_of_the_strategy() {
    let registry = registry();
    let decoding = SchemaValidation { decodes_payloads: true, ..of_values(TopicName) };
    for (rules, value, rejection) in [
        (of_values(TopicName), frame(1, b"anything"), None),
        (of_values(TopicName), frame(5, b""), None),
        (decoding, frame(4, br#"{"id":"1"}"#), None),
        (SchemaValidation { checks_formats: true, ..decoding }, frame(4, br#"{"id":"1"}"#), Some("the format uuid")),
        (of_values(TopicName), Vec::new(), Some("names no schema")),
        (of_values(TopicName), b"plain text".to_vec(), Some("names no schema")),
        (of_values(TopicName), frame(2, b""), Some("schema 2, which is not registered under orders-value.")),
        (of_values(TopicName), frame(6, b""), Some("not registered")),
        (of_values(RecordName), frame(1, b""), None),
        (of_values(RecordName), frame(2, b""), Some("has no record name")),
        (of_values(RecordName), frame(99, b""), Some("not registered under <full name of the record>.")),
        (of_values(TopicRecordName), frame(1, b""), Some("not registered under orders-<full name of the record>.")),
        (of_values(TopicRecordName), frame(3, &[2, 2]), None),
        (of_values(TopicRecordName), frame(3, &[0]), Some("not registered")),
        (decoding, frame(1, &[1]), None),
        (decoding, frame(1, b""), Some("paid")),
        (decoding, frame(4, b"{}"), None),
        (decoding, frame(4, b"[]"), Some("does not match its schema 4")),
        (decoding, frame(4, &vec![b' '; MAX_JSON_BYTES + 1]), Some("Write smaller records")),
        (decoding, frame(5, b""), Some("cannot be parsed")),
    ] {
        match (check(&registry, rules, batch(&[value])).err(), rejection) {
            (Some(message), Some(words)) => assert!(message.contains(words), "{message}"),
            (message, words) => assert_eq!(message.as_deref(), words, "{rules:?}"),
        }
    }
}

#[test]
fn nulls_pass_headers_win_and_the_first_bad_record_is_named() {
    let (registry, rules) = (registry(), SchemaValidation { keys: Some(TopicName), ..of_values(TopicName) });
    let (key, value) = (frame(2, b""), frame(1, b""));
    let mut records = batch(&[]);
    records.append(0, None, None, &[]);
    records.append(0, Some(&key), Some(b"bare"), &[("__value_schema_id", Some(&value))]);
    records.append(0, Some(&key), Some(&value), &[("__key_schema_id", Some(&value))]);
    records.append(0, None, Some(b"bare"), &[]);
    let message = check(&registry, rules, records).err().unwrap();
    assert!(message.starts_with("the key of the record at position 2 of its batch has the schema 1"), "{message}");

    let decoding = SchemaValidation { decodes_payloads: true, ..rules };
    let message = check(&registry, decoding, batch(&[frame(1, &[1]), frame(4, b"{}"), frame(4, &[1])])).err().unwrap();
    assert!(message.contains("position 2 of its batch does not match its schema 4"), "{message}");
}

#[test]
fn a_check_ends_at_its_deadline() {
    let registry = registry();
    let mut check = FullCheck::new(&registry, (ORDERS, "orders"), of_values(TopicName), Instant::now());
    show(batch(&[frame(1, b"")]), &mut |record| check.inspect(record));
    assert!(matches!(check.finish(), Err(Violation { fault: Fault::TooSlow, .. })));
}

#[test]
fn the_quick_check_passes_only_what_a_full_one_has_found() {
    let (registry, reloaded) = (registry(), registry());
    let (same, mut changed) = (registry.clone(), registry.clone());
    changed.replay(100, br#"{"keytype":"NOOP","magic":0}"#, None);
    let (by_topic, by_record) = (of_values(TopicName), of_values(TopicRecordName));
    let (order, item, cart) = (frame(1, b""), frame(3, &[2, 2]), frame(3, &[0]));
    let mut known = KnownSchemas::default();
    known.learn(check(&registry, by_topic, batch(&[frame(1, b"other")])).unwrap());
    known.learn(check(&registry, by_record, batch(&[frame(3, &[2, 2, 8, 1])])).unwrap());
    let passes = |known: &KnownSchemas, registry, topic, rules, values: &[&Vec<u8>]| {
        let mut check = QuickCheck::new(known, registry, topic, rules);
        show(batch(&Vec::from_iter(values.iter().copied().cloned())), &mut |record| check.inspect(record));
        check.has_passed
    };
    assert!(passes(&known, Some(&same), ORDERS, by_topic, &[&order, &order]));
    assert!(passes(&known, Some(&registry), ORDERS, by_record, &[&item, &item]));
    for (what, registry, topic, rules, values) in [
        ("another id", Some(&registry), ORDERS, by_topic, &[&order, &item, &order][..]),
        ("no id", Some(&registry), ORDERS, by_topic, &[&order, &Vec::new()]),
        ("another message", Some(&registry), ORDERS, by_record, &[&item, &cart]),
        ("another strategy", Some(&registry), ORDERS, by_record, &[&order]),
        ("another topic", Some(&registry), TopicId(Uuid([8; 16])), by_topic, &[&order]),
        ("another state", Some(&changed), ORDERS, by_topic, &[&order]),
        ("another load", Some(&reloaded), ORDERS, by_topic, &[&order]),
        ("no state", None, ORDERS, by_topic, &[&order]),
    ] {
        assert!(!passes(&known, registry, topic, rules, values), "{what}");
    }

    let mut check_of_keys =
        QuickCheck::new(&known, Some(&registry), ORDERS, SchemaValidation { keys: Some(TopicName), ..by_topic });
    let mut swapped = batch(&[]);
    swapped.append(0, Some(&order), None, &[]);
    show(swapped, &mut |record| check_of_keys.inspect(record));
    assert!(!check_of_keys.has_passed, "a value's schema in a key");

    let mut check_of_headers = QuickCheck::new(&known, Some(&registry), ORDERS, by_topic);
    let mut overruled = batch(&[frame(1, b"")]);
    overruled.append(0, None, Some(&order), &[("__value_schema_id", Some(&item))]);
    show(overruled, &mut |record| check_of_headers.inspect(record));
    assert!(!check_of_headers.has_passed, "a known prefix, and another id in a header");

    known.learn(check(&changed, by_topic, batch(&[frame(4, b"")])).unwrap());
    assert!(!passes(&known, Some(&changed), ORDERS, by_topic, &[&order]), "found in the earlier state");
}
