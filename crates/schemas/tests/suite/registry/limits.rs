//! Requests and records that are too large, too deep or circular.

use std::sync::Arc;

use raftsman_schemas::registry::{MAX_BODY_BYTES, Request, SchemaHandle, Subject};
use serde_json::json;

use super::rig::Rig;

fn write_version(rig: &mut Rig, number: usize, schema: &str, refers_to: impl Iterator<Item = usize>) {
    let references: Vec<_> =
        refers_to.map(|n| json!({"name": format!("n{n}"), "subject": "s", "version": n})).collect();
    let key = json!({"keytype": "SCHEMA", "subject": "s", "version": number});
    let value = json!({"id": number, "schema": schema, "references": references});
    assert_eq!(rig.write(&key.to_string(), &value.to_string()), None);
}

fn parse_error(rig: &Rig, number: i32) -> Option<String> {
    rig.registry.parse(rig.registry.version(&Subject::new("s"), number).unwrap()).err().map(|error| error.0)
}

#[test]
fn large_requests_are_rejected() {
    let body = vec![b' '; MAX_BODY_BYTES + 1];
    assert_eq!(Request::parse("POST", "/subjects/s", "", &body, "").unwrap_err().status, 413);
    let (name, deep, long) = ("n".repeat(1025), "[".repeat(10_000), "v".repeat(256 << 10));
    let references = vec![r#"{"name":"n","subject":"s","version":1}"#; 1001].join(",");
    Rig::after(&format!(
        r#"
        POST /subjects/{name}/versions $A =! 42208 1024 bytes
        PUT /mode/{name} {{"mode":"IMPORT"}} =! 42208
        POST /subjects/s/versions {{"metadata":{deep} =! 400
        POST /subjects/s/versions {{"schema":$A,"metadata":{{"x":"{long}"}}}} =! 42201 262144 bytes
        POST /subjects/s/versions {{"schema":$A,"references":[{references}]}} =! 42201 1000 references
        "#
    ));
}

#[test]
fn references_that_are_deep_many_or_circular_end() {
    let mut rig = Rig::new();
    // Each version refers to the two before it, so the number of paths is exponential.
    for number in 1..=1001_usize {
        write_version(&mut rig, number, "\"int\"", (number.saturating_sub(2).max(1)..number).filter(|_| number <= 300));
    }
    write_version(&mut rig, 1002, "\"int\"", (1..=150).chain(151..=1001));
    write_version(&mut rig, 1003, "\"int\"", 1003..=1003);
    assert_eq!(parse_error(&rig, 90), None);
    assert!(parse_error(&rig, 300).unwrap().contains("100 levels"));
    assert!(parse_error(&rig, 1002).unwrap().contains("1000 others"));
    assert_eq!(parse_error(&rig, 1003), None);
}

#[test]
fn the_cache_forgets_schemas_that_are_not_used() {
    let mut rig = Rig::new();
    // An import counts for each schema that has it. This one is large, but fails at once.
    write_version(&mut rig, 1, &format!("]{}", " ".repeat(1 << 22)), 0..0);
    for number in 2..=50 {
        write_version(&mut rig, number, &format!("{number}"), 1..2);
    }
    write_version(&mut rig, 51, "\"int\"", 0..0);
    write_version(&mut rig, 52, "\"long\"", 0..0);
    let parse = |number| rig.registry.parse(rig.registry.version(&Subject::new("s"), number).unwrap());
    let (unused, used) = (parse(51).unwrap(), parse(52).unwrap());
    let handle = SchemaHandle::new(&rig.registry, rig.registry.version(&Subject::new("s"), 51).unwrap(), &unused);
    for number in 2..=50 {
        assert!(parse(number).is_err());
        assert!(Arc::ptr_eq(&used, &parse(52).unwrap()));
    }
    assert_eq!(Arc::strong_count(&unused), 1);
    drop(unused);
    assert_eq!(handle.schema().unwrap().canonical_text(), "\"int\"");
}
