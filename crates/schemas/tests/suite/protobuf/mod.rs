mod compatibility;
mod generated;
mod payloads;
mod printing;
mod rejections;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use raftsman_schemas::protobuf::ProtobufSchema;
use raftsman_schemas::{Dialect, Import};

fn parse_with(text: &str, imports: &[(&str, &str)]) -> Result<ProtobufSchema, String> {
    let imports: Vec<_> = imports.iter().map(|&(name, text)| Import { name, text }).collect();
    ProtobufSchema::parse(text, &imports).map_err(|error| error.0)
}

fn parse(text: &str) -> ProtobufSchema {
    parse_with(text, &[]).unwrap_or_else(|why| panic!("{why}\n{text}"))
}

fn proto3(body: &str) -> String {
    format!("syntax = \"proto3\";\n{body}")
}

fn base64(bytes: &[u8]) -> String {
    BASE64_STANDARD.encode(bytes)
}

/// A length-delimited field.
fn delimited(number: u32, bytes: &[u8]) -> Vec<u8> {
    let mut field = Vec::new();
    prost::encoding::bytes::encode(number, &bytes.to_vec(), &mut field);
    field
}

/// Checks that both printed forms, and the descriptor, parse to the same schema.
fn assert_fixpoint(schema: &ProtobufSchema) {
    let (canonical, normalized) = (schema.canonical_text(), schema.normalized_text());
    let again = parse(&canonical);
    assert_eq!(again.canonical_text(), canonical);
    assert_eq!(again.normalized_text(), normalized);
    assert_eq!(parse(&normalized).normalized_text(), normalized);
    assert_eq!(parse(&schema.serialized()).canonical_text(), canonical);
    assert_eq!(again.problems_reading(schema), []);
}

/// Canonical, with most of what proto2 can say.
const PROTO2: &str = r#"syntax = "proto2";
package shop.v1;

import "google/protobuf/descriptor.proto";

option java_package = "com.example.shop";
option optimize_for = SPEED;
option (undeclared).x = { a : 1 };

message Order {
  reserved 9, 20 to 29;
  reserved "old";

  option deprecated = true;

  required int64 id = 1;
  optional string note = 2 [default = "it\'s \"ü\"\n"];
  optional bytes raw = 3 [default = "\377\000"];
  optional float rate = 4 [
    (shop.v1.limit) = {
      low: -1.5,
      tags: [
        "a",
        "b"
      ]
    },
    default = -inf,
    json_name = "Rate"
  ];
  repeated sint32 steps = 5 [packed = true];
  optional State state = 6 [default = OPEN];
  repeated group Line = 7 {
    optional Order parent = 1;
  }

  oneof payment {
    option (mine) = 7;

    string card = 10;
    Cash cash = 11;
  }

  extensions 90 [(reason) = "kept"];
  extensions 100 to max;

  message Cash {}
  enum State {
    reserved -5 to -2;

    option allow_alias = true;
    OPEN = 1;
    NEW = 1 [deprecated = true];
  }
}
message Limit {
  optional double low = 1 [default = 1e300];
  repeated string tags = 2;
}

extend google.protobuf.FieldOptions {
  optional Limit limit = 50000;
}
extend Order {
  optional int32 extra = 100;
}

service Orders {
  rpc Get (Limit) returns (stream shop.v1.Order);
  rpc Order (stream shop.v1.Order) returns (Limit) {
    option deprecated = true;
  };
}
"#;

/// Canonical, with maps and the well-known types.
const PROTO3: &str = r#"syntax = "proto3";
package p;

import "google/protobuf/any.proto";
import "google/protobuf/duration.proto";
import "google/protobuf/field_mask.proto";
import "google/protobuf/struct.proto";
import "google/protobuf/timestamp.proto";
import "google/protobuf/wrappers.proto";

message All {
  string user_name = 2;
  int32 small = 1;
  optional uint64 large = 3;
  repeated double rates = 4;
  map<string, Inner> by_name = 5;
  map<bool, sint64> by_flag = 6;
  All next = 7;
  Kind kind = 8;
  bytes raw = 9;
  float ratio = 10;
  google.protobuf.Any any = 11;
  google.protobuf.Duration took = 12;
  google.protobuf.FieldMask mask = 13;
  google.protobuf.Value value = 14;
  google.protobuf.Timestamp at = 15;
  google.protobuf.Int64Value count = 16;

  oneof choice {
    bool yes = 17;
    Inner inner = 18;
  }

  message Inner {
    int32 a = 1;
    int32 b = 2;
  }
}
message Second {
  string text = 1;
}
enum Kind {
  NONE = 0;
  SOME = 1;
}
"#;

#[test]
fn an_option_may_name_an_extension_relative_to_its_scope() {
    let with = |name: &str| {
        parse(&format!(
            r#"package a.shop; import "google/protobuf/descriptor.proto";
            message Note {{ extensions 10 to 20; }} extend Note {{ optional string team = 10; }}
            extend google.protobuf.MessageOptions {{ optional Note note = 50001; }}
            message Order {{ option (note) = {{ [{name}]: "[team]:" }}; }}"#
        ))
    };
    for name in ["team", "shop.team", "a.shop.team"] {
        assert!(with(name).canonical_text().contains(r#"[a.shop.team]: "[team]:""#), "{name}");
    }
    assert_fixpoint(&with("team"));
}
