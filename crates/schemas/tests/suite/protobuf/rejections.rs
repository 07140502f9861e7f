use prost::Message;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto};
use raftsman_schemas::Dialect;

use super::{assert_fixpoint, base64, delimited, parse, parse_with, proto3};

#[track_caller]
fn assert_rejected(text: &str, imports: &[(&str, &str)], expected: &str) {
    let why = parse_with(text, imports).err().unwrap_or_else(|| panic!("accepted, instead of: {expected}"));
    assert!(why.contains(expected) && why.len() < 1000, "{why}, instead of: {expected}");
}

fn repeated(count: usize, item: impl Fn(usize) -> String) -> String {
    (1..=count).map(item).collect()
}

#[test]
fn errors_name_line_and_column() {
    for (body, expected) in [
        ("message A {\n  int32 a = ;\n}", "line 3, column 13: expected"),
        ("message A {\n  int32 a = 1;", "line 3, column 15: expected"),
        ("/* é\n */ message A { B b = 1; }", "line 3, column 17: name 'B' is not defined"),
        ("message A { int32 a = 1;\n int32 b = 1; }", "line 3, column 12: field number '1' is already used"),
        ("  /* open", "line 2, column 3: unterminated comment"),
        ("import 'a.proto';", "line 2, column 1: the import \"a.proto\" is neither built in nor among the references"),
        ("message A { option deprecated = 'x'; }", ", in the option deprecated"),
        ("message A { reserved 1 to 5, 5; }", "line 2, column 1: two reserved or extension ranges of A overlap"),
    ] {
        assert_rejected(&proto3(body), &[], expected);
    }
    assert_rejected("import 'a.proto';", &[("a.proto", "\nmessage {}")], "in \"a.proto\": line 2, column 9: expected");
}

#[test]
fn what_is_no_schema_is_rejected() {
    assert_rejected(" \n", &[], "the schema is empty");
    assert_rejected("{\"type\": \"string\"}", &[], "line 1, column 1: expected");
    assert_rejected("x", &[], "neither Protobuf's text nor base64");
    assert_rejected("nonsense", &[], "nor a valid base64 descriptor");
    assert_rejected(&base64(&delimited(77, b"x")), &[], "none of the fields of a FileDescriptorProto");
    assert_rejected("// new\nedition = \"2023\";", &[], "line 2, column 1: Protobuf editions are not supported");
    assert_rejected(&base64(&delimited(12, b"editions")), &[], "Protobuf editions are not supported");
}

#[test]
fn imports_come_only_from_the_list() {
    assert_rejected("import 'Cargo.toml';", &[], "nothing is fetched");
    assert_rejected("import 'https://example.invalid/a.proto';", &[], "line 1, column 8: an import must be a plain");
    assert_rejected(&base64(&delimited(3, b"https://example.invalid/a.proto")), &[], "nothing is fetched");
    let circle = [("a.proto", "import 'b.proto';"), ("b.proto", "import 'a.proto';")];
    assert_rejected(
        "import 'a.proto';",
        &circle,
        "in \"a.proto\": line 1, column 1: the import \"b.proto\" is neither",
    );
    assert_rejected("import 'default';", &[], "nothing is fetched");
    assert_rejected("message A {}", &[("default", "message B {}")], "is not \"default\"");
    assert_rejected(&repeated(256, |index| format!("import '{index}';")), &[], "at most 256 files");
}

#[test]
fn depth_is_limited() {
    let messages = |depth| "message A { ".repeat(depth) + "map<int32, A> m = 1;" + &"}".repeat(depth);
    assert_fixpoint(&parse(&messages(31)));
    assert_rejected(&messages(32), &[], "line 1, column 373: messages nest deeper than 31 levels");
    assert_rejected(&"message A {".repeat(100_000), &[], "brackets nest deeper than 100 levels");
    let nested = (0..3000).fold(Vec::new(), |inner, _| delimited(3, &inner));
    assert_rejected(&base64(&delimited(4, &nested)), &[], "messages nest deeper than 31 levels");

    let declared = "import 'google/protobuf/descriptor.proto'; message R { optional R r = 1; }
        extend google.protobuf.FileOptions { optional R r = 5000; }";
    let option = |depth: usize| format!("{declared} option (r){} = {{}};", ".r".repeat(depth - 1));
    let deepest = parse(&option(99));
    assert_eq!(parse(&deepest.serialized()).canonical_text(), deepest.canonical_text());
    assert_rejected(&option(1000), &[], "brackets nest deeper than 100 levels");
    assert_rejected(&format!("{declared} option (r) = {{ {} }};", "r <".repeat(1000)), &[], "deeper than 100 levels");
    let encoded = delimited(8, &delimited(5000, &(0..3000).fold(Vec::new(), |inner, _| delimited(1, &inner))));
    let descriptor = [delimited(3, b"r.proto"), encoded].concat();
    assert_rejected(&base64(&descriptor), &[("r.proto", declared)], "recursion limit");
}

#[test]
fn size_is_limited() {
    let long = "a".repeat(100_000);
    let ranges = |count| repeated(count, |number| format!("{number},")) + "9999";
    for (text, expected) in [
        (format!("message A {{ extensions {} [{}]; }}", ranges(999), "a,".repeat(200)), "400000 tokens"),
        (format!("message A {{ extensions {} [(a) = '{long}']; }}", ranges(100)), "the file is too large"),
        (format!("message A {{ reserved {}; }}", ranges(1000)), "more than 10000 members or 1000 ranges"),
        (format!("message {long} {{}}"), "a full name has more than 512 bytes"),
        (format!("package {}a;", "a.".repeat(32)), "a package is at most 32 identifiers"),
        (format!("option (a) = '{long}';"), "take more than 65536 bytes"),
        (format!("option (a) = '{}';", "\\n".repeat(70_000)), "take more than 65536 bytes"),
        (format!("message A {{ optional bool a = {}; }}", "1".repeat(100_000)), "line 1, column 31"),
        (format!("/*{}*/{} ?", "* *".repeat(30_000), " ".repeat(100_000)), "invalid token"),
        (base64(&delimited(4, &[18, 0].repeat(50_000))), "more than 50000 declarations"),
    ] {
        assert_rejected(&text, &[], expected);
    }
}

#[test]
fn a_descriptor_must_stand_for_a_text() {
    let text = "message A { map<int32, A> m = 1; optional group G = 2 { optional bytes b = 1; } }";
    let file = FileDescriptorProto::from(protox::file::File::from_source("a.proto", text).unwrap());
    let rejected = |change: fn(&mut DescriptorProto), expected| {
        let mut file = file.clone();
        change(&mut file.message_type[0]);
        assert_rejected(&base64(&file.encode_to_vec()), &[], expected);
    };
    rejected(|a| a.name = Some("A {} message B".into()), "is not an identifier");
    rejected(|a| a.nested_type[0].field.clear(), "A.m is not a well-formed map or group");
    rejected(|a| a.nested_type[0].field[0].set_type(Type::Double), "A.m is not a well-formed map or group");
    rejected(|a| a.field[0].set_label(Label::Optional), "A.m is not a well-formed map or group");
    rejected(|a| _ = a.field.remove(0), "no map uses it");
    rejected(|a| a.field[1].type_name = Some(".A".into()), "A.g is not a well-formed map or group");
    rejected(|a| a.nested_type[1].field[0].r#type = None, "A.G.b has no type");
    rejected(|a| a.nested_type[1].field[0].default_value = Some("\\777".into()), "is not escaped properly");

    let proto3 = FileDescriptorProto { syntax: Some("proto3".into()), ..file.clone() };
    assert_rejected(&base64(&proto3.encode_to_vec()), &[], "not valid when printed as text");
}
