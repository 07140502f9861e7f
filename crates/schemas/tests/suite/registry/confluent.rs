//! What Confluent's registry finds and accepts, and its options.

use raftsman_schemas::registry::{Right, Subject, decide};
use serde_json::{Value, json};

use super::rig::{Rig, request};

/// A schema as a JSON string. The tests write it with single quotes.
fn text(schema: &str) -> Value {
    schema.replace('\'', "\"").into()
}

#[test]
fn an_avro_schema_is_found_with_its_references_written_out() {
    let inner = "{'type':'record','name':'R','fields':[{'name':'a','type':'int'}]}";
    let whole = format!("{{'type':'record','name':'Outer','fields':[{{'name':'r','type':{inner}}}]}}");
    let top = text(&format!("{{'type':'record','name':'Top','fields':[{{'name':'o','type':{whole}}}]}}"));
    let (other, resolved) = (text(&whole.replace("'int'", "'long'")), top.as_str().unwrap());
    let mut rig = Rig::after(&format!(
        r#"
        POST /subjects/r/versions $A
        POST /subjects/o/versions {{"schema":$OUTER,@R:r:1}}
        POST /subjects/t/versions {{"schema":$TOP,@Outer:o:1}} => {{"id":3}}
        POST /subjects/t {{"schema":{top}}}
        POST /subjects/t/versions {{"schema":{top}}} => {{"id":3}}
        POST /subjects/o {{"schema":{other}}} =! 40403
        GET /schemas/ids/3/schema?format=resolved => {resolved}
        "#
    ));
    rig.allowed = |_, subject| subject != Some("r");
    rig.run(&format!(r#"POST /subjects/t {{"schema":{top}}} =! 40403"#));
    rig.run("GET /schemas/ids/3?format=resolved =! 42201 may not read");
}

#[test]
fn the_order_of_avro_attributes_and_the_version_in_metadata_do_not_count() {
    let [first, reordered, other] = ["'a':1,'b':{'x':1,'y':2}", "'b':{'y':2,'x':1},'a':1", "'a':2,'b':{'x':1,'y':2}"]
        .map(|attributes| text(&format!("{{'type':'int',{attributes}}}")));
    Rig::after(&format!(
        r#"
        POST /subjects/s/versions {{"schema":{first}}}
        POST /subjects/s/versions {{"schema":{reordered}}} => {{"id":1}}
        POST /subjects/s {{"schema":{other}}} =! 40403
        POST /subjects/s {{"schema":{first},"metadata":{{"properties":{{"confluent:version":"1"}}}}}}
        POST /subjects/s {{"schema":{first},"metadata":{{"properties":{{"confluent:version":"2"}}}}}} =! 40403
        "#
    ));
}

#[test]
fn invalid_avro_names_can_be_imported_found_and_evolved() {
    let old = "{'type':'record','name':'1st','namespace':'shop-db','fields':[{'name':'a b','type':\
               {'type':'enum','name':'E','symbols':['n/a']}}]}";
    let [old, next, broken] = [old, &old.replace("'n/a'", "'n/a','b'"), &old.replace("n/a", "c")].map(text);
    let bad_default = text("{'type':'record','name':'R','fields':[{'name':'a','type':'int','default':null}]}");
    Rig::after(&format!(
        r#"
        POST /subjects/s/versions {{"schema":{old}}} =! 42201 not a valid name
        PUT /mode {{"mode":"IMPORT"}}
        POST /subjects/s/versions {{"schema":{old},"id":70}}
        PUT /mode {{"mode":"READWRITE"}}
        POST /subjects/s/versions {{"schema":{old}}} => {{"id":70}}
        POST /subjects/s/versions {{"schema":{next}}} =! 42201 validateNewSchemas
        PUT /config/s {{"validateNewSchemas":false}}
        POST /subjects/s/versions {{"schema":{broken}}} =! 409 n/a
        POST /subjects/s/versions {{"schema":{next}}} => {{"id":71}}
        PUT /config {{"validateNewSchemas":true}}
        POST /subjects/t/versions {{"schema":{bad_default}}} =! 42201 default
        "#
    ));
}

#[test]
fn the_lenient_policy_lets_optional_properties_come_and_go() {
    let body = |rest: &str| json!({"schemaType": "JSON", "schema": text(&format!("{{'properties':{rest}}}"))});
    let first = body("{'a':{'type':'string'}}");
    for (next, is_compatible) in [
        ("{'a':{'type':'string'},'b':{'type':'string'}}", true),
        ("{},'additionalProperties':false", true),
        ("{'a':{'type':'integer'}}", false),
        ("{'b':{'type':'string'}},'required':['b']", false),
    ] {
        let next = body(next);
        Rig::after(&format!(
            r#"
            POST /subjects/s/versions {first}
            POST /subjects/s/versions {next} =! 409
            PUT /config {{"compatibility":"FULL","compatibilityPolicy":"lenient"}}
            GET /config => {{"compatibilityLevel":"FULL","compatibilityPolicy":"LENIENT"}}
            POST /compatibility/subjects/s/versions {next} => {{"is_compatible":{is_compatible}}}
            "#
        ));
    }
}

#[test]
fn an_option_is_applied_or_rejected() {
    let mut rig = Rig::after(
        r#"
        POST /subjects/:.c:r/versions?force=false {"schema":$A,"schemaTagsToAdd":[]}
        POST /subjects/:.c:o/versions {"schema":$OUTER,@R:r:1}
        GET /schemas/ids/2?subject=:.c:o&referenceFormat=qualified => {"schema":$OUTER,@R::.c:r:1}
        DELETE /subjects/:.c:o/versions/1
        GET /subjects/:.c:o/versions?deleted=true&deletedAsNegative=true => [-1]
        GET /subjects/:.c:r/versions/1/referencedby?deleted=true => [2]
        PUT /config {"validateFields":false}
        PUT /config {"validateRules":true}
        GET /config => {"compatibilityLevel":"BACKWARD","validateFields":false,"validateRules":true}
        PUT /config {"compatibility":"FULL","compatibilityPolicy":"LOGICAL"} =! 422 STRICT or LENIENT
        POST /subjects/s/versions {"schema":$A,"schemaTagsToAdd":[{}]} =! 422 schemaTagsToAdd
        POST /subjects/s/versions {"schema":"{\"type\":\"int\",\"confluent:tags\":[]}","propagateSchemaTags":true}
        POST /subjects/s/versions {"schema":$LONG,"propagateSchemaTags":true} =! 422 cannot copy tags
        GET /schemas?ruleType=ENCRYPT =! 400 ruleType
        GET /schemas/ids/1?findTags=PII =! 400 findTags
        GET /schemas/ids/1?format=other =! 400 resolved
        DELETE /mode?recursive=true =! 400 recursive
        POST /subjects/p/versions {"schemaType":"PROTOBUF","schema":"message M { option (o) = 1; extensions 5; }"}
        "#,
    );
    let plain = rig.send("GET /subjects/p/versions/1/schema?format=ignore_extensions").body;
    assert_eq!(plain, "syntax = \"proto2\";\n\nmessage M {}\n");
}

#[test]
fn a_body_may_begin_with_a_byte_order_mark() {
    Rig::after("POST /subjects/s/versions \u{feff}{\"schema\":$A}\nPUT /mode \u{feff}{\"mode\":\"READONLY\"}");
}

#[test]
fn forcing_an_incompatible_version_needs_the_right_to_change_the_level() {
    let mut rig = Rig::after("POST /subjects/s/versions $A\nPOST /subjects/s/versions?force=true $INT");
    rig.allowed = |right, _| right != Right::ChangeSettings;
    rig.run("POST /subjects/s/versions?force=true $LONG");
    assert_eq!(rig.send("POST /subjects/s/versions?force=true $TEXT").status, 403);
}

#[test]
fn reserved_fields_stay_unused_and_reserved() {
    Rig::after(
        r#"
        PUT /config {"validateFields":true,"compatibility":"NONE"}
        POST /subjects/s/versions {"schema":$A,"metadata":{"properties":{"confluent:reserved":"c, b"}}}
        POST /subjects/s/versions $B =! 409 the field b
        POST /subjects/s/versions {"schemaType":"JSON","schema":"{\"properties\":{\"c\":{}}}"} =! 409 the field c
        POST /subjects/s/versions {"schemaType":"PROTOBUF","schema":"message M {optional M c=1;}"} =! 409 the field c
        POST /subjects/s/versions {"schema":$B,"metadata":{"properties":{"confluent:reserved":"c"}}} =! 409 removing b
        PUT /config/s {"validateFields":false}
        POST /subjects/s/versions $B
        "#,
    );
}

#[test]
fn a_full_registry_rejects_only_what_enlarges_it() {
    let status = |rig: &Rig, line| {
        decide(&rig.registry, &request(line).unwrap(), &rig.allowed).within_memory(&rig.registry, 1).response.status
    };
    let mut rig = Rig::after(
        "POST /subjects/s/versions $A\nPOST /subjects/t/versions $A\nPUT /config/s {\"compatibility\":\"NONE\"}",
    );
    for (line, expected) in [
        ("POST /subjects/s/versions $B", 422),
        (r#"PUT /config/t {"compatibility":"NONE"}"#, 422),
        (r#"PUT /config/s {"compatibility":"FULL_TRANSITIVE"}"#, 200),
        ("POST /subjects/s/versions $A", 200),
        ("DELETE /subjects/t/versions/1", 200),
        ("DELETE /subjects/t", 200),
    ] {
        assert_eq!([status(&rig, line), status(&rig.compacted(), line)], [expected; 2], "{line}");
    }
    for subject in ["s", "t"] {
        rig.run(&format!("DELETE /subjects/{subject}\nDELETE /subjects/{subject}?permanent=true"));
    }
    assert_eq!(status(&rig, "POST /subjects/s/versions $B"), 200);
}

#[test]
fn a_json_schema_is_prepared_once_it_is_compiled() {
    let Rig { registry, .. } = Rig::after(r#"POST /subjects/s/versions {"schemaType":"JSON","schema":"{}"}"#);
    let version = registry.latest(&Subject::new("s")).unwrap();
    let schema = registry.parse(version).unwrap();
    assert!(!registry.is_prepared(version));
    schema.validate(b"1").unwrap();
    assert!(registry.is_prepared(version));
}
