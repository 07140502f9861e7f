//! A format, two schemas and a value, with zero bytes between them.

use raftsman_schemas::readable::InputNotation::LikelyReadable;
use raftsman_schemas::{Format, Schema};

pub(super) fn run(data: &[u8]) {
    let [format, rest @ ..] = data else { return };
    let format = Format::ALL[usize::from(*format) % Format::ALL.len()];
    let mut parts = rest.splitn(3, |byte| *byte == 0);
    let mut next = || Schema::parse(format, &String::from_utf8_lossy(parts.next()?), &[]).ok();
    let (Some(schema), other) = (next(), next()) else { return };
    let canonical = schema.canonical_text();
    // Near a limit, the printed text may be rejected.
    if let Ok(again) = Schema::parse(format, &canonical, &[]) {
        assert_eq!(again.canonical_text(), canonical, "the stored text is stable");
    }
    schema.normalized_text();
    if let Some(other) = other {
        schema.problems_reading(&other);
        other.problems_reading(&schema);
    }
    let value = parts.next().unwrap_or_default();
    drop((schema.validate(value), schema.decode(value), schema.record_name(value)));
    drop(schema.decode_readable(value).and_then(|json| schema.encode_input(&json, LikelyReadable, None)));
    drop(schema.encode_input(&String::from_utf8_lossy(value), LikelyReadable, None));
    if let Ok(payload) = schema.encode(&String::from_utf8_lossy(value)) {
        assert_eq!(schema.validate(&payload), Ok(()), "what was encoded is valid");
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let json = r##"{"type":"object","required":["id"],"additionalProperties":false,"properties":{"id":{"type":"integer",
        "minimum":1},"tags":{"items":{"pattern":"^[a-z]+$"}},"next":{"oneOf":[{"type":"null"},{"$ref":"#"}]}}}"##;
    let protobuf = r#"syntax = "proto3"; package a; message Order { int32 id = 1; repeated string tags = 2;
        oneof rest { Order next = 3; Kind kind = 4; } map<string, double> sums = 5; enum Kind { NEW = 0; } }"#;
    let avro = r#"{"type":"record","name":"a.Order","fields":[{"name":"id","type":"int"},{"name":"tags","type":{"type":
        "array","items":"string"}},{"name":"next","type":["null","Order",{"type":"enum","name":"Kind","symbols":["NEW"]}],
        "default":null}]}"#;
    let value = r#"{"id":1,"tags":["a"],"next":{"id":2,"tags":[]}}"#;
    let mut seeds = Vec::new();
    for (number, (format, text)) in (0..).zip(Format::ALL.into_iter().zip([json, protobuf, avro])) {
        let payload = Schema::parse(format, text, &[]).expect("a valid seed").encode(value).expect("a valid value");
        let changed = text.replace("tags", "labels");
        for value in [value.as_bytes(), &payload] {
            seeds.push([&[number], text.as_bytes(), &[0], changed.as_bytes(), &[0], value].concat());
        }
    }
    seeds
}
