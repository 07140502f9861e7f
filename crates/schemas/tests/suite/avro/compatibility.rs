use raftsman_schemas::Dialect;

use super::{field, record, schema};

/// `problems` has a rule and a path for each.
#[track_caller]
fn check(reader: &str, writer: &str, problems: &[&str]) {
    let found = schema(reader).problems_reading(&schema(writer));
    let found: Vec<_> = found.iter().map(|it| format!("{} {}", it.rule, it.path).trim().to_owned()).collect();
    assert_eq!(found, problems);
}

#[test]
fn primitives_are_read_as_themselves_or_promoted() {
    let all = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"];
    let promotions = "int>long int>float int>double long>float long>double float>double string>bytes bytes>string";
    for reader in all {
        for writer in all {
            let readable = reader == writer || promotions.contains(&format!("{writer}>{reader}"));
            check(&format!("'{reader}'"), &format!("'{writer}'"), if readable { &[] } else { &["TYPE_MISMATCH"] });
        }
    }
}

#[test]
fn fields_need_a_source_or_a_default() {
    let old = record("R", &field("a", "'int'"));
    check(&record("R", ""), &old, &[]);
    check(&record("R", "{'name':'b','type':'int','default':0}"), &old, &[]);
    check(&record("R", "{'name':'b','type':'long','aliases':['a']}"), &old, &[]);
    check(&record("R", "{'name':'a','type':'long','aliases':['a']}"), &old, &[]);
    check(&record("R", &field("b", "['null','int']")), &old, &["READER_FIELD_MISSING_DEFAULT_VALUE R.b"]);
    let both = record("R", "{'name':'a','type':'int'},{'name':'b','type':'int'}");
    check(&record("R", "{'name':'b','type':'int','aliases':['a']}"), &both, &["AMBIGUOUS_FIELD_ALIAS R.b"]);
    check(&both.replace("int", "string"), &both, &["TYPE_MISMATCH R.a", "TYPE_MISMATCH R.b"]);
}

#[test]
fn named_types_match_by_simple_name_or_full_alias() {
    let fixed = |rest: &str| format!("{{'type':'fixed','size':1,'name':{rest}}}");
    check(&fixed("'b.F'"), &fixed("'a.F'"), &[]);
    check(&fixed("'a.G'"), &fixed("'a.F'"), &["NAME_MISMATCH G"]);
    check(&fixed("'a.G','aliases':['F']"), &fixed("'a.F'"), &[]);
    check(&fixed("'b.G','aliases':['F']"), &fixed("'a.F'"), &["NAME_MISMATCH G"]);
    check(&fixed("'F'"), &fixed("'G','aliases':['F']"), &["NAME_MISMATCH F"]);
    check(&fixed("'F'").replace('1', "2"), &fixed("'F'"), &["FIXED_SIZE_MISMATCH F"]);
}

#[test]
fn enums_need_every_symbol_or_a_default() {
    let choice = |rest: &str| format!("{{'type':'enum','name':'E','symbols':{rest}}}");
    check(&choice("['B','A']"), &choice("['A']"), &[]);
    check(&choice("['A'],'default':'A'"), &choice("['A','B']"), &[]);
    check(&choice("['A']"), &choice("['A','B']"), &["MISSING_ENUM_SYMBOLS E"]);
    let problems = schema(&choice("['A']")).problems_reading(&schema(&choice("['C','A','B']")));
    let explanation =
        "the reader's enum E lacks the writer's symbols C, B; add them, or give the reader's enum a default";
    assert_eq!(problems[0].explanation, explanation);
}

#[test]
fn every_branch_of_the_writer_needs_a_reader() {
    check("['null','long']", "'int'", &[]);
    check("'long'", "['int','long']", &[]);
    check("'int'", "[]", &[]);
    check("'int'", "['null','int']", &["TYPE_MISMATCH"]);
    check("['null','int']", "['null','int','string']", &["MISSING_UNION_BRANCH"]);
    let (needy, modest) = (record("a.R", &field("x", "'int'")), record("b.R", ""));
    check(&format!("[{needy},{modest}]"), &record("c.R", ""), &[]);
}

#[test]
fn a_problem_inside_a_union_names_its_field() {
    let order = |id: &str| {
        let items = format!("['null',{{'type':'array','items':{}}}]", record("Item", &field("id", id)));
        record("shop.Order", &field("items", &items))
    };
    check(&order("'int'"), &order("'long'"), &["MISSING_UNION_BRANCH Order.items", "TYPE_MISMATCH Order.items[].id"]);
}

#[test]
fn recursive_types_are_compared_to_the_end() {
    let list = |value: &str| record("L", &[field("next", "['null','L']"), field("value", value)].join(","));
    check(&list("'long'"), &list("'int'"), &[]);
    check(&list("'int'"), &list("'long'"), &["TYPE_MISMATCH L.value", "MISSING_UNION_BRANCH L.next"]);
}
