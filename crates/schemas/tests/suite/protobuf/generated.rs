//! Seeded tests on generated schemas and values, and on corrupt ones.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost::Message;
use prost_reflect::{DescriptorPool, DynamicMessage, FieldDescriptor, Kind, MessageDescriptor};
use raftsman_schemas::Dialect;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::{PROTO2, PROTO3, assert_fixpoint, base64, parse, parse_with};

const ROUNDS: usize = 40;
const SCALARS: &str =
    "double float int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64 bool string bytes";

fn pick<'a>(rng: &mut StdRng, words: &'a str) -> &'a str {
    let words: Vec<_> = words.split(' ').collect();
    words[rng.random_range(0..words.len())]
}

/// The same few names recur in each scope, so that they hide each other.
fn random_message(rng: &mut StdRng, name: &str, label: &str, depth: usize) -> String {
    let mut body = String::new();
    for number in [3, 1, 2000, 16, 2] {
        let kinds = if rng.random_bool(0.6) { SCALARS } else { ".p.A .p.B .p.E A B E" };
        let (kind, key) = (pick(rng, kinds), pick(rng, "int32 uint64 sfixed64 bool string"));
        let option = pick(rng, "   [deprecated=true] [(x)=-2.5e3,(y).z='\\001é']");
        body += &match rng.random_range(0..7) {
            0 => format!("repeated {kind} f_{number} = {number} {option};"),
            1 => format!("map<{key}, {kind}> f_{number} = {number} {option};"),
            2 => format!("oneof o{number} {{ {kind} f_{number} = {number} {option}; }}"),
            3 => format!("optional {kind} f_{number} = {number};"),
            4 if depth < 2 && number <= 3 => random_message(rng, ["A", "B", "p"][number - 1], label, depth + 1),
            _ => format!("{label} {kind} f_{number} = {number} {option};"),
        };
    }
    format!("message {name} {{ {body} }}")
}

fn random_schema(rng: &mut StdRng) -> String {
    let (syntax, label) = if rng.random() { ("proto3", "") } else { ("proto2", "optional") };
    let (a, b) = (random_message(rng, "A", label, 0), random_message(rng, "B", label, 0));
    format!("syntax = '{syntax}'; package p; enum E {{ X = 0; Y = -1; }} {a} {b}")
}

fn random_value(rng: &mut StdRng, field: &FieldDescriptor, depth: usize) -> Value {
    let bits = rng.random::<i64>() >> [0u32, 30, 56, 63][rng.random_range(0..4usize)];
    match field.kind() {
        Kind::Double | Kind::Float => json!(f64::from(bits as i16) / 4.0),
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => json!(bits as i32),
        Kind::Uint32 | Kind::Fixed32 => json!(bits as u32),
        Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => json!(bits.to_string()),
        Kind::Uint64 | Kind::Fixed64 => json!((bits as u64).to_string()),
        Kind::Bool => json!(bits < 0),
        Kind::String => json!(pick(rng, " a é\"\\\n {")),
        Kind::Bytes => json!(base64(&bits.to_le_bytes()[..rng.random_range(0..4)])),
        Kind::Enum(_) => json!(pick(rng, "X Y")),
        Kind::Message(message) => random_object(rng, &message, depth + 1),
    }
}

fn random_object(rng: &mut StdRng, message: &MessageDescriptor, depth: usize) -> Value {
    let mut object = serde_json::Map::new();
    for field in message.fields().filter(|_| depth < 3) {
        let value = match field.kind() {
            Kind::Message(entry) if field.is_map() => {
                let key = random_value(rng, &entry.map_entry_key_field(), depth);
                let key = key.as_str().map_or(key.to_string(), str::to_owned);
                json!({ key: random_value(rng, &entry.map_entry_value_field(), depth) })
            }
            _ if field.is_list() => (0..rng.random_range(0..3)).map(|_| random_value(rng, &field, depth)).collect(),
            _ => random_value(rng, &field, depth),
        };
        object.insert(field.json_name().to_owned(), value);
    }
    Value::Object(object)
}

#[test]
fn printing_is_a_fixpoint() {
    let mut rng = StdRng::seed_from_u64(1);
    for _ in 0..8 {
        assert_fixpoint(&parse(&random_schema(&mut rng)));
    }
}

#[test]
fn payloads_agree_with_prost_reflect() {
    let mut rng = StdRng::seed_from_u64(2);
    for _ in 0..12 {
        let text = random_schema(&mut rng).replace("[(x)=-2.5e3,(y).z='\\001é']", "");
        let (schema, mut pool) = (parse(&text), DescriptorPool::new());
        pool.decode_file_descriptor_proto(&BASE64_STANDARD.decode(schema.serialized()).unwrap()[..]).unwrap();
        let message = pool.get_message_by_name("p.A").unwrap();
        for _ in 0..5 {
            let value = random_object(&mut rng, &message, 0);
            let theirs = DynamicMessage::deserialize(message.clone(), value.clone()).unwrap();
            let payload = schema.encode(&value.to_string()).unwrap();
            let read = DynamicMessage::decode(message.clone(), &payload[1..]).unwrap();
            assert_eq!(read.encode_to_vec(), theirs.encode_to_vec(), "{text}\n{value}");

            let json = schema.decode(&[vec![0], theirs.encode_to_vec()].concat()).unwrap();
            assert_eq!(serde_json::from_str::<Value>(&json).unwrap(), json!(theirs), "{text}");
            assert_eq!(schema.encode(&json).unwrap(), payload);
        }
    }
}

fn corrupt(rng: &mut StdRng, original: &[u8]) -> Vec<u8> {
    let mut bytes = original.to_vec();
    let (at, from) = (rng.random_range(0..bytes.len()), rng.random_range(0..bytes.len()));
    match rng.random_range(0..6) {
        0 => bytes[at] = rng.random(),
        1 | 2 => bytes[at] ^= 1 << rng.random_range(0..7),
        3 => bytes[at] = bytes[from],
        4 => _ = bytes.remove(at),
        _ => _ = bytes.splice(at..at, original[from..].iter().copied().take(rng.random_range(1..20))),
    }
    bytes
}

#[test]
fn a_corrupt_schema_is_rejected_or_prints_well() {
    let mut rng = StdRng::seed_from_u64(3);
    // Without descriptor.proto, which would take most of the time.
    let text = PROTO2.replace("import \"google/protobuf/descriptor.proto\";", "");
    let text = text.replace("google.protobuf.FieldOptions", "Order").replace("(shop.v1.limit)", "(limit2)");
    let text = text.replace("message Cash {}", "message Cash { map<string, State> m = 1; }");
    let descriptor = BASE64_STANDARD.decode(parse(&text).serialized()).unwrap();
    let mut accepted = 0;
    for _ in 0..ROUNDS {
        let as_text = String::from_utf8_lossy(&corrupt(&mut rng, text.as_bytes())).into_owned();
        for input in [as_text, base64(&corrupt(&mut rng, &descriptor))] {
            if let Ok(schema) = parse_with(&input, &[]) {
                assert_eq!(parse(&schema.canonical_text()).canonical_text(), schema.canonical_text());
                accepted += 1;
            }
        }
    }
    assert!(accepted > ROUNDS / 10 && accepted < ROUNDS * 2, "{accepted}");
}

#[test]
fn a_corrupt_value_is_rejected_or_stays_the_same() {
    let mut rng = StdRng::seed_from_u64(4);
    let all = r#"{"userName":"é","rates":[1.5],"byName":{"k":{"a":1}},"next":{"kind":"SOME","inner":{}},"count":"1",
        "any":{"@type":"t/p.Second","text":"x"},"took":"-1.5s","mask":"aB","at":"2024-02-29T12:00:00.5+01:00"}"#;
    let order = r#"{"id":"1","steps":[1,-300],"line":[{"parent":{"id":"2","card":"c"}}],"[shop.v1.extra]":2}"#;
    for (schema, json) in [(parse(PROTO3), all), (parse(PROTO2), order)] {
        let payload = schema.encode(json).unwrap();
        for _ in 0..ROUNDS * 10 {
            let bytes = corrupt(&mut rng, &payload);
            assert_eq!(schema.validate(&bytes).err(), schema.decode(&bytes).err());
            if let Ok(bytes) = schema.encode(&String::from_utf8_lossy(&corrupt(&mut rng, json.as_bytes()))) {
                assert_eq!(schema.encode(&schema.decode(&bytes).unwrap()).unwrap(), bytes);
            }
        }
    }
}
