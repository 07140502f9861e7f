//! Inputs that would take unbounded time, memory or stack.

use raftsman_schemas::{Dialect, MAX_PAYLOAD_DEPTH, MAX_SCHEMA_DEPTH};

use super::{assert_rejected, field, json, parse, record, schema};

const HUGE_COUNT: &[u8] = b"\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01";

fn array(items: &str) -> String {
    format!("{{'type':'array','items':{items}}}")
}

fn joined(count: usize, part: impl Fn(usize) -> String) -> String {
    (0..count).map(part).collect::<Vec<_>>().join(",")
}

/// A record whose field `last` holds 2 to the power of `levels` values of `leaf`. `rest` is added
/// to each field that holds a record.
fn doubling(levels: usize, leaf: &str, rest: &str) -> String {
    let level = |n: usize| match n {
        0 => record("T0", &format!("{{'name':'leaf','type':{leaf}}}")),
        _ => record(&format!("T{n}"), &joined(2, |k| format!("{{'name':'f{k}','type':'T{}'{rest}}}", n - 1))),
    };
    let types = field("types", &format!("['null',{}]", joined(levels + 1, level)));
    record("Root", &format!("{types},{}", field("last", &format!("'T{levels}'"))))
}

#[test]
fn schemas_nest_up_to_the_limit() {
    let nested = |levels| (0..levels).fold("'int'".to_owned(), |inner, _| array(&inner));
    let deepest = schema(&nested(MAX_SCHEMA_DEPTH));
    assert_eq!(deepest.normalized_text(), json(&nested(MAX_SCHEMA_DEPTH)));
    assert_rejected(parse(&nested(MAX_SCHEMA_DEPTH + 1)), "more than 100 levels");
    assert_rejected(parse(&"[".repeat(100_000)), "more than 100 levels");
    let forward = joined(2000, |n| record(&format!("T{n}"), &field("f", &format!("'T{}'", (n + 1) % 2000))));
    assert_rejected(parse(&format!("[{forward}]")), "define types before their use");
}

#[test]
fn long_names_cannot_multiply() {
    assert_rejected(parse(&record(&"n".repeat(1001), "")), "more than 1000 bytes");
    let aliases = joined(20_000, |_| "'A'".to_owned());
    let text = format!("{{'type':'fixed','size':1,'name':'{}.F','aliases':[{aliases}]}}", "n".repeat(990));
    assert_rejected(parse(&text), "the full names take more than");
}

#[test]
fn counts_beyond_the_payload_are_rejected() {
    assert_rejected(schema("'string'").validate(HUGE_COUNT), "ends too early");
    assert_rejected(schema(&array("'int'")).decode(HUGE_COUNT), "ends too early");
    for empty in ["'null'", &record("R", ""), "{'type':'fixed','name':'F','size':0}"] {
        assert_rejected(schema(&array(empty)).validate(HUGE_COUNT), "take no bytes");
    }
    let nulls = |count| format!("[{}]", joined(count, |_| "null".to_owned()));
    assert!(schema(&array("'null'")).encode(&nulls(1000)).is_ok());
    assert_rejected(schema(&array("'null'")).encode(&nulls(2000)), "take no bytes");
    assert_rejected(schema(&doubling(60, "'null'", "")).validate(&[0]), "take no bytes");
}

#[test]
fn values_nest_up_to_the_limit() {
    let list = schema(&record("L", &field("next", "['null','L']")));
    let payload = |links| [vec![2; links], vec![0]].concat();
    let deepest = payload(MAX_PAYLOAD_DEPTH / 2 - 1);
    assert_eq!(list.encode(&list.decode(&deepest).unwrap()).unwrap(), deepest);
    assert_rejected(list.validate(&payload(MAX_PAYLOAD_DEPTH / 2)), "more than 100 levels");
    let endless = schema(&record("R", "{'name':'again','type':'R','default':{}}"));
    assert_rejected(endless.decode(&[]), "more than 100 levels");
    assert_rejected(endless.encode("{}"), "more than 100 levels");
}

#[test]
fn output_is_bounded() {
    let wide = schema(&array(&record("R", &joined(8, |n| field(&format!("{}{n}", "f".repeat(999)), "'boolean'")))));
    let payload = [&b"\xa0\x9c\x01"[..], &[0; 80_001]].concat();
    assert_eq!(wide.validate(&payload), Ok(()));
    assert_rejected(wide.decode(&payload), "the JSON has more than");
}

#[test]
fn exponential_searches_end() {
    let defaults = schema(&doubling(60, "'int','default':0", ",'default':{}"));
    assert_rejected(defaults.encode(&json("{'types':null,'last':{}}")), "too many steps");

    let twins = record("A", &field("f", &format!("['A',{}]", record("B", &field("f", "['A','B']")))));
    let value = format!("{}1{}", "{'f':".repeat(45), "}".repeat(45));
    assert_rejected(schema(&twins).encode(&json(&value)), "too many steps");
    let with_default = record("R", &format!("{{'name':'f','type':{twins},'default':{value}}}"));
    assert_rejected(parse(&with_default), "checking the defaults takes more than");
}

#[test]
fn comparing_takes_neither_exponential_time_nor_stack() {
    let (ints, longs) = (schema(&doubling(120, "'int'", "")), schema(&doubling(120, "'long'", "")));
    assert_eq!(longs.problems_reading(&ints), []);
    assert_eq!(ints.problems_reading(&longs).len(), 100);

    // The two schemas have only the field `last` in common, so the whole chain is followed from it.
    let chain = |leaf: &str| {
        let inner = |n: usize| if n == 0 { format!("'{leaf}'") } else { format!("'T{}'", n - 1) };
        let types = joined(3000, |n| record(&format!("T{n}"), &field("f", &inner(n))));
        let unshared = format!("{{'name':'{leaf}s','default':null,'type':['null',{types}]}}");
        schema(&record("Root", &format!("{unshared},{}", field("last", "'T2999'"))))
    };
    let problems = chain("int").problems_reading(&chain("long"));
    assert_eq!(problems.iter().map(|it| it.path.as_str()).collect::<Vec<_>>(), [format!("Root…{}", ".f".repeat(20))]);

    let wide = schema(&format!("[{}]", joined(1500, |n| record(&format!("T{n}"), ""))));
    assert_eq!(wide.problems_reading(&wide)[0].rule, "SCHEMA_TOO_COMPLEX");
}
