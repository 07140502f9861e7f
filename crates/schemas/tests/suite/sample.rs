//! Sample values.

use raftsman_schemas::readable::InputNotation::LikelyReadable;
use raftsman_schemas::{Format, Schema};
use serde_json::{Value, json};

fn valid_sample(format: Format, text: &str) -> Value {
    let schema = Schema::parse(format, text, &[]).expect("the schema is valid");
    let sample = schema.sample().expect("the schema has a sample");
    schema.encode_input(&sample, LikelyReadable, None).unwrap_or_else(|why| panic!("{sample}: {why}"));
    serde_json::from_str(&sample).expect("the sample is valid")
}

#[test]
fn an_avro_sample_is_valid_and_ends_its_recursion() {
    for (of, expected) in [
        (json!(["null", "string"]), json!("text")),
        (json!(["null", "R"]), Value::Null),
        (json!(["R", "long", "string"]), json!({ "long": 0 })),
        (json!({ "type": "map", "values": { "type": "array", "items": "R" } }), json!({ "key": [] })),
        (json!({ "type": "enum", "name": "E", "symbols": ["B", "A"] }), json!("B")),
        (json!({ "type": "fixed", "name": "F", "size": 2 }), json!("xx")),
        (json!({ "type": "bytes", "logicalType": "decimal", "precision": 2, "scale": 2 }), json!(0.0)),
        (json!({ "type": "long", "logicalType": "local-timestamp-micros" }), json!("2024-05-01T14:30:00")),
        (json!({ "type": "int", "logicalType": "time-millis" }), json!("14:30:00")),
    ] {
        let schema = json!({ "type": "record", "name": "R", "fields": [{ "name": "f", "type": of }] });
        assert_eq!(valid_sample(Format::Avro, &schema.to_string())["f"], expected);
    }
}

#[test]
fn an_exponentially_large_value_has_no_sample() {
    let mut schema = json!({ "type": "record", "name": "R0", "fields": [] });
    for level in 1..12 {
        let mut fields = vec![json!({ "name": "first", "type": schema })];
        fields.extend((0..20).map(|n| json!({ "name": format!("f{n}"), "type": format!("R{}", level - 1) })));
        schema = json!({ "type": "record", "name": format!("R{level}"), "fields": fields });
    }
    assert_eq!(Schema::parse(Format::Avro, &schema.to_string(), &[]).unwrap().sample(), None);
}

#[test]
fn a_protobuf_sample_has_one_field_of_a_oneof() {
    let text = r#"syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/struct.proto";
        message M { oneof o { bytes a = 1; bool b = 2; } map<int32, E> m = 3; repeated M children = 4;
        google.protobuf.Timestamp at = 5; google.protobuf.Struct s = 6; } enum E { NONE = 0; }"#;
    let inner = json!({ "a": "AA==", "m": { "0": "NONE" }, "at": "2024-05-01T14:30:00Z", "s": { "key": "text" } });
    assert_eq!(valid_sample(Format::Protobuf, text)["children"], json!([inner]));
}

#[test]
fn a_json_schema_sample_keeps_to_bounds_and_formats() {
    for (of, expected) in [
        (json!({ "type": "integer", "exclusiveMinimum": 10, "multipleOf": 5 }), json!(15)),
        (json!({ "type": "number", "minimum": 0.3, "multipleOf": 0.1 }), json!(0.3)),
        (json!({ "type": "number", "exclusiveMinimum": 0, "exclusiveMaximum": 1 }), json!(0.5)),
        (json!({ "oneOf": [{ "type": "null" }, { "type": "string", "format": "date" }] }), json!("2024-05-01")),
        (json!({ "type": "array", "minItems": 2, "items": { "maxLength": 2 } }), json!(["te", "te"])),
        (json!({ "type": "array", "items": { "$ref": "#" } }), json!([])),
        (json!({ "allOf": [{ "required": ["a"] }, { "properties": { "a": { "const": 7 } } }] }), json!({ "a": 7 })),
    ] {
        let schema = json!({ "type": "object", "required": ["f"], "properties": { "f": of } });
        assert_eq!(valid_sample(Format::Json, &schema.to_string())["f"], expected);
    }
}
