use prost::Message;
use prost_reflect::DescriptorPool;
use prost_reflect::prost_types::FileDescriptorProto;
use raftsman_schemas::Dialect;

use super::{PROTO2, PROTO3, assert_fixpoint, base64, parse, parse_with, proto3};

#[test]
fn canonical_text_prints_as_it_is() {
    for text in [PROTO2, PROTO3] {
        let schema = parse(text);
        assert_eq!(schema.canonical_text(), text);
        assert_fixpoint(&schema);
    }
}

#[test]
fn spellings_of_one_schema_have_one_canonical_text() {
    let meta = "import 'confluent/meta.proto'; message A { int32 a = 1";
    let pairs = [
        ("message A{/* é */int32 a=0x1;;}// end".to_owned(), "message A { int32 a = 1; }".to_owned()),
        ("enum E { X = 0; } message A {}".into(), "message A {} enum E { X = 0; }".into()),
        ("package p; message A { .p.A a = 1; }".into(), "package p; message A { A a = 1; }".into()),
        ("message A { int32 a_b = 1 [json_name = 'aB']; }".into(), "message A { int32 a_b = 1; }".into()),
        ("message A { reserved 1; reserved 3; }".into(), "message A { reserved 1, 3; }".into()),
        (
            "message A { repeated MEntry m = 1;
               message MEntry { option map_entry = true; string key = 1; A value = 2; } }"
                .into(),
            "message A { map<string, A> m = 1; }".into(),
        ),
        (
            format!("{meta} [(confluent.field_meta).doc = 'd', (.confluent.field_meta).tags = 't']; }}"),
            format!("{meta} [(confluent.field_meta) = {{ tags: ['t'] doc: 'd' }}]; }}"),
        ),
        (
            format!("{meta} [(confluent.field_meta) = {{ params: [{{ key: 'b' }}, {{ key: 'a' }}] }}]; }}"),
            format!("{meta} [(confluent.field_meta) = {{ params {{ key: 'a' }} params {{ key: 'b' }} }}]; }}"),
        ),
    ];
    for (one, other) in pairs {
        assert_eq!(parse(&proto3(&one)).canonical_text(), parse(&proto3(&other)).canonical_text(), "{one}");
    }
}

#[test]
fn a_type_has_the_shortest_usual_name_that_means_it() {
    let other = ("other.proto", "package p.q; message Other {}");
    for (body, expected) in [
        ("message A { message B {} optional .p.A.B x = 1; }", "B"),
        ("message A { message B {} } message C { optional .p.A.B x = 1; }", "A.B"),
        ("message A { optional q.Other x = 1; }", "p.q.Other"),
        ("message B {} message A { message B {} optional .p.B x = 1; }", "p.B"),
        ("message B {} message A { message B {} message p {} optional .p.B x = 1; }", ".p.B"),
        ("message string {} message A { optional .p.string x = 1; }", "p.string"),
    ] {
        let text = parse_with(&format!("package p; import 'other.proto'; {body}"), &[other]).unwrap().canonical_text();
        assert!(text.contains(&format!("optional {expected} x = 1;")), "{text}");
    }
}

#[test]
fn normalizing_sorts_and_gives_full_names() {
    let text = proto3(
        "package p; import 'google/type/money.proto'; import 'google/type/date.proto';
         option java_package = 'j'; option go_package = 'g';
         message B { reserved 9, 8; oneof z { E e = 5; } oneof y { int32 d = 4; } A a = 2; map<int32, E> m = 1; }
         message A {} enum E { ZERO = 0; TWO = 2; MINUS = -1; }",
    );
    let expected = r#"syntax = "proto3";
package p;

import "google/type/date.proto";
import "google/type/money.proto";

option go_package = "g";
option java_package = "j";

message B {
  reserved 8, 9;

  map<int32, .p.E> m = 1;
  .p.A a = 2;

  oneof y {
    int32 d = 4;
  }
  oneof z {
    .p.E e = 5;
  }
}
message A {}
enum E {
  ZERO = 0;
  MINUS = -1;
  TWO = 2;
}
"#;
    assert_eq!(parse(&text).normalized_text(), expected);
}

#[test]
fn another_library_loads_the_serialized_form() {
    use base64::Engine;
    let mut pool = DescriptorPool::global();
    for text in [PROTO3.to_owned(), PROTO2.replace("(undeclared).x = { a : 1 }", "deprecated = true")] {
        let serialized =
            parse(&text.replace("option (mine) = 7;", "").replace("[(reason) = \"kept\"]", "")).serialized();
        pool = DescriptorPool::global();
        pool.decode_file_descriptor_proto(&base64::prelude::BASE64_STANDARD.decode(serialized).unwrap()[..]).unwrap();
        assert!(pool.get_message_by_name("p.All").is_none_or(|all| all.get_field(5).unwrap().is_map()));
    }
    let rate = pool.get_message_by_name("shop.v1.Order").unwrap().get_field(4).unwrap();
    let low = pool.get_message_by_name("shop.v1.Limit").unwrap().get_field(1).unwrap();
    assert_eq!(low.field_descriptor_proto().default_value(), "1e300");
    assert!(rate.options().has_extension(&pool.get_extension_by_name("shop.v1.limit").unwrap()));
}

#[test]
fn a_descriptor_may_lack_labels_and_kinds_and_have_source_info() {
    let text = proto3("\nmessage A {\n  A a = 1;\n}\n");
    let mut file = FileDescriptorProto::from(protox::file::File::from_source("a.proto", &text).unwrap());
    file.message_type[0].field[0].label = None;
    assert!(file.source_code_info.is_some() && file.message_type[0].field[0].r#type.is_none());
    assert_eq!(parse(&base64(&file.encode_to_vec())).canonical_text(), text);
}

#[test]
fn built_in_files_need_no_reference() {
    let google = "calendar_period color date datetime dayofweek decimal expr fraction interval latlng localized_text \
        money month phone_number postal_address quaternion timeofday";
    let imports: String = google.split(' ').map(|name| format!("import 'google/type/{name}.proto';")).collect();
    let schema = parse(&proto3(&format!(
        "{imports} import 'confluent/type/decimal.proto'; import 'confluent/type/variant.proto';
         message A {{ google.type.Money m = 1; confluent.type.Decimal d = 2; google.type.Month month = 3; }}"
    )));
    let json = schema.decode(&[0, 10, 2, 16, 5, 18, 2, 24, 2, 24, 12]).unwrap();
    assert_eq!(json, r#"{"m":{"units":"5"},"d":{"scale":2},"month":"DECEMBER"}"#);
}

#[test]
fn a_reference_replaces_a_built_in_file_unless_it_is_of_google_protobuf() {
    let text = proto3(
        "import 'google/type/date.proto'; import 'google/protobuf/duration.proto';
         message A { google.type.Date d = 1; google.protobuf.Duration t = 2; }",
    );
    let date = parse(&proto3("package google.type; message Date { int32 mine = 1; }")).serialized();
    let imports = [("google/type/date.proto", date.as_str()), ("google/protobuf/duration.proto", "message Other {}")];
    let json = parse_with(&text, &imports).unwrap().decode(&[0, 10, 2, 8, 1, 18, 2, 8, 1]).unwrap();
    assert_eq!(json, r#"{"d":{"mine":1},"t":"1s"}"#);
}

#[test]
fn references_are_visible_without_an_import() {
    let imports = [("a.proto", "message A {}"), ("b.proto", "message B { optional A a = 1; }")];
    let text = "syntax = \"proto2\";\n\nmessage C {\n  optional B b = 1;\n}\n";
    assert_eq!(parse_with(text, &imports).unwrap().canonical_text(), text);
}

#[test]
fn a_newer_descriptor_proto_gives_its_own_options_their_types() {
    let text = "package google.protobuf; enum Newer { LATER = 9; }
        message FieldOptions { optional Newer ctype = 1 [ctype = LATER]; }";
    let schema = parse(text);
    assert!(schema.canonical_text().contains("[ctype = LATER]"));
    assert_fixpoint(&schema);
}
