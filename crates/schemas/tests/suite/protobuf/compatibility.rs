use raftsman_schemas::Dialect;

use super::{parse, parse_with, proto3};

fn problems(reader: &str, writer: &str) -> String {
    let problems = parse(reader).problems_reading(&parse(writer));
    problems.iter().map(|problem| format!("{} {}", problem.rule, problem.path)).collect::<Vec<_>>().join(", ")
}

/// Each row: the old body, the new one, the problems when the new reads the old, and the reverse.
fn assert_rows(file: impl Fn(&str) -> String, rows: &[(&str, &str, &str, &str)]) {
    for (old, new, backward, forward) in rows {
        assert_eq!(problems(&file(new), &file(old)), *backward, "{new} reads {old}");
        assert_eq!(problems(&file(old), &file(new)), *forward, "{old} reads {new}");
    }
}

fn in_message(fields: &str) -> String {
    proto3(&format!("package p; message M {{ {fields} }} message A {{}} message B {{}} enum E {{ X = 0; }}"))
}

#[test]
fn files() {
    let nested = "FIELD_SCALAR_KIND_CHANGED A.B.x";
    assert_rows(
        proto3,
        &[
            (
                "package a; message A { A a = 1; }",
                "package b; message A { A a = 1; }",
                "PACKAGE_CHANGED ",
                "PACKAGE_CHANGED ",
            ),
            ("message A {}", "message A {} message B {}", "", "MESSAGE_REMOVED B"),
            ("message A {}", "message A { message B {} }", "", "MESSAGE_REMOVED A.B"),
            ("message A {} message B {}", "message B {} message A {}", "", ""),
            ("enum E { X = 0; Y = 1; }", "enum E { Z = 0; W = 2; }", "", ""),
            ("enum E { X = 0; }", "message A {}", "", "MESSAGE_REMOVED A"),
            ("message A { message B { int32 x = 1; } }", "message A { message B { bytes x = 1; } }", nested, nested),
        ],
    );
}

#[test]
fn fields() {
    let (kind, named) = ("FIELD_KIND_CHANGED M.x", "FIELD_NAMED_TYPE_CHANGED M.x");
    let (label, key) = ("FIELD_NUMERIC_LABEL_CHANGED M.x", "FIELD_SCALAR_KIND_CHANGED M.x.key");
    let value = "FIELD_NAMED_TYPE_CHANGED M.x.value";
    assert_rows(
        in_message,
        &[
            ("", "int32 x = 1; map<int32, A> m = 2;", "", ""),
            ("int32 x = 1;", "optional int32 y = 1;", "", ""),
            ("int32 x = 1;", "string x = 2;", "", ""),
            ("string x = 1; A a = 2;", "repeated string x = 1; repeated A a = 2;", "", ""),
            ("map<int32, A> x = 1;", "map<int64, A> y = 1;", "", ""),
            ("int32 x = 1;", "repeated int32 x = 1;", label, label),
            ("bytes x = 1;", "A x = 1;", kind, kind),
            ("E x = 1;", "A x = 1;", kind, kind),
            ("map<int32, A> x = 1;", "repeated A x = 1;", kind, kind),
            ("A x = 1;", "B x = 1;", named, named),
            ("map<int32, A> x = 1;", "map<string, A> x = 1;", key, key),
            ("map<int32, A> x = 1;", "map<int32, B> x = 1;", value, value),
        ],
    );
}

#[test]
fn scalars_change_only_within_their_group() {
    let groups =
        "int32 int64 uint32 uint64 bool E,sint32 sint64,fixed32 sfixed32,fixed64 sfixed64,string bytes,float,double";
    let types = groups.split(',').flat_map(|group| group.split(' ').map(move |name| (group, name)));
    let schemas: Vec<_> =
        types.map(|(group, name)| (group, name, parse(&in_message(&format!("{name} x = 1;"))))).collect();
    for (new_group, new, reader) in &schemas {
        for (old_group, old, writer) in &schemas {
            let rules: Vec<_> = reader.problems_reading(writer).iter().map(|problem| problem.rule).collect();
            let expected = if new_group == old_group { vec![] } else { vec!["FIELD_SCALAR_KIND_CHANGED"] };
            assert_eq!(rules, expected, "{new} reads {old}");
        }
    }
}

#[test]
fn oneofs() {
    let (one, both) = ("oneof o { A a = 1; }", "oneof o { A a = 1; B b = 2; }");
    let (removed, joined) = ("ONEOF_FIELD_REMOVED M.b", "FIELD_MOVED_TO_EXISTING_ONEOF M.o");
    assert_rows(
        in_message,
        &[
            ("", both, "", ""),
            ("A a = 1;", both, "", ""),
            ("oneof renamed { A a = 1; B b = 2; }", both, "", ""),
            (one, both, "", removed),
            ("oneof renamed { A a = 1; }", both, "", removed),
            ("A a = 1; B b = 2;", both, "MULTIPLE_FIELDS_MOVED_TO_ONEOF M.o", ""),
            ("optional A a = 1; optional B b = 2;", both, "MULTIPLE_FIELDS_MOVED_TO_ONEOF M.o", ""),
            ("oneof o { A a = 1; } B b = 2;", both, joined, ""),
            ("oneof o { A a = 1; } oneof p { B b = 2; }", both, joined, ""),
        ],
    );
}

#[test]
fn required_fields_and_groups() {
    let (added, kind) = ("REQUIRED_FIELD_ADDED M.x", "FIELD_KIND_CHANGED M.g");
    let inner = "FIELD_SCALAR_KIND_CHANGED M.G.x";
    assert_rows(
        |fields| format!("message M {{ {fields} }}"),
        &[
            ("", "required int32 x = 1;", added, "REQUIRED_FIELD_REMOVED M.x"),
            ("optional int32 x = 1;", "required int32 x = 1;", added, ""),
            ("required int32 y = 1;", "required int32 x = 1;", "", ""),
            ("optional group G = 1 {}", "optional M g = 1;", kind, kind),
            (
                "optional group G = 1 { optional bool x = 1; }",
                "optional group G = 1 { optional float x = 1; }",
                inner,
                inner,
            ),
        ],
    );
}

#[test]
fn imported_messages_count_where_they_are_used() {
    let with = |used: &str, unused: &str| {
        let import =
            proto3(&format!("package q; message U {{ U u = 1; {used} x = 2; }} message N {{ {unused} x = 1; }}"));
        parse_with(&proto3("import 'q.proto'; message M { q.U u = 1; }"), &[("q.proto", &import)]).unwrap()
    };
    assert_eq!(with("int32", "string").problems_reading(&with("int32", "int32")), []);
    let [problem] = &with("string", "int32").problems_reading(&with("int32", "int32"))[..] else { panic!() };
    assert_eq!(problem.path, "q.U.x");
    assert_eq!(problem.explanation, "the reader has string and the writer int32; give the new field a new number");
}
