//! Subjects, versions, ids, references and contexts.

use serde_json::{Value, json};

use super::rig::{Rig, request};

#[test]
fn probes_and_unknown_paths() {
    Rig::after(
        r#"
        GET / => {}
        GET /schemas/types => ["JSON","PROTOBUF","AVRO"]
        GET /v1/metadata/id
        => {"scope":{"path":[],"clusters":{"kafka-cluster":"cluster-1","schema-registry-cluster":"schema-registry"}}}
        GET /subjects/ => []
        GET /contexts => ["."]
        GET /associations/resources/-/orders =! 404
        POST /associations {} =! 404
        GET /schemas/ids/x =! 404
        PUT /subjects/s/versions {} =! 405
        POST /config {} =! 405
        GET /subjects/%ff/versions =! 400
        GET /subjects/%4/versions =! 400
        GET /subjects?limit=x =! 400 limit
        "#,
    );
}

#[test]
fn a_schema_has_one_id_and_is_registered_once() {
    let rig = Rig::after(
        r#"
        POST /subjects/s/versions $A => {"id":1}
        POST /subjects/s/versions $B => {"id":2}
        POST /subjects/s/versions $A => {"id":1}
        POST /subjects/a%2Fb+c/versions $B => {"id":2}
        POST /subjects/t/versions {"schema":" \"int\" ","schemaType":null,"references":[],"id":-1} => {"id":3}
        GET /subjects => ["a/b+c","s","t"]
        GET /subjects/s/versions => [1,2]
        GET /subjects/s/versions/1 => {"subject":"s","version":1,"id":1,"schema":$A}
        GET /subjects/s/versions/latest => {"subject":"s","version":2,"id":2,"schema":$B}
        GET /subjects/s/versions/-1 => {"subject":"s","version":2,"id":2,"schema":$B}
        GET /subjects/t/versions/1/schema => "int"
        POST /subjects/s $A => {"subject":"s","version":1,"id":1,"schema":$A}
        GET /schemas/ids/2 => {"schema":$B}
        GET /schemas/ids/2?subject=t&fetchMaxId=true&format=serialized => {"schema":$B,"maxId":3}
        GET /schemas/ids/2?includeSubjects=True => {"schema":$B,"subjects":["a/b+c","s"]}
        GET /schemas/ids/3/schema => "int"
        GET /schemas/ids/2/subjects => ["a/b+c","s"]
        GET /schemas/ids/2/versions => [{"subject":"a/b+c","version":1},{"subject":"s","version":2}]
        "#,
    );
    assert_eq!((rig.log.len(), rig.registry.subject_count(), rig.registry.version_count()), (4, 3, 4));
}

#[test]
fn errors_have_the_codes_that_clients_act_on() {
    Rig::after(
        r#"
        POST /subjects/s/versions $A
        GET /subjects/t/versions =! 40401 Subject 't' not found.
        GET /subjects/t/versions/1 =! 40401
        POST /subjects/t $A =! 40401
        GET /subjects/s/versions/2 =! 40402 Version 2 not found.
        POST /subjects/s $B =! 40403 Schema not found
        GET /schemas/ids/9 =! 40403 Schema 9 not found
        GET /schemas/ids/9/versions =! 40403
        GET /subjects/s/versions/0 =! 42202
        GET /subjects/s/versions/2147483648 =! 42202
        POST /subjects/s/versions {"schema":"{"} =! 42201 Invalid schema
        POST /subjects/s {"schema":"{"} =! 42201 Invalid schema
        POST /subjects/s/versions {"schema":""} =! 42201 Empty schema
        POST /subjects/s/versions {"schema":$A,"schemaType":"XML"} =! 422 schemaType
        POST /subjects/s/versions {"schema":1} =! 422 schema
        POST /subjects/s/versions {"schema":$A,"references":[{}]} =! 422 references
        POST /subjects/s/versions -1 =! 422
        POST /subjects/s/versions { =! 400
        POST /subjects/a%0Ab/versions $A =! 42208 control
        POST /subjects/:.c:/versions $A =! 42208
        POST /subjects/s/versions {"schema":$B,"version":3} =! 42201 the next one is 2
        POST /subjects/s/versions {"schema":$B,"version":2} => {"id":2}
        "#,
    );
}

#[test]
fn lists_are_filtered_and_paged() {
    Rig::after(
        r#"
        POST /subjects/a/versions $TEXT
        POST /subjects/b1/versions $INT
        POST /subjects/b1/versions $LONG
        POST /subjects/b2/versions $INT
        POST /subjects/c/versions $INT
        DELETE /subjects/b2
        GET /subjects?subjectPrefix=b => ["b1"]
        GET /subjects?subject=b&deleted=True&deleted_only=False&offset=0&limit=-1 => ["b1","b2"]
        GET /subjects?deletedOnly=true => ["b2"]
        GET /subjects?offset=1&limit=1 => ["b1"]
        GET /subjects?offset=9 => []
        GET /subjects/b1/versions?offset=1 => [2]
        GET /schemas/ids/2/subjects?deleted=true&limit=2 => ["b1","b2"]
        GET /schemas?offset=1&limit=1 => [{"subject":"b1","version":1,"id":2,"schema":$INT}]
        GET /schemas?subjectPrefix=b&latestOnly=true => [{"subject":"b1","version":2,"id":3,"schema":$LONG}]
        GET /schemas?subjectPrefix=b2&deleted=true => [{"subject":"b2","version":1,"id":2,"schema":$INT,"deleted":true}]
        "#,
    );
}

#[test]
fn a_version_is_deleted_softly_and_then_permanently() {
    Rig::after(
        r#"
        POST /subjects/s/versions $A
        POST /subjects/s/versions $B
        DELETE /subjects/s/versions/2?permanent=true =! 40407
        DELETE /subjects/s/versions/latest => 2
        DELETE /subjects/s/versions/2 =! 40406
        GET /subjects/s/versions => [1]
        GET /subjects/s/versions?deleted=true => [1,2]
        GET /subjects/s/versions/2 =! 40402
        GET /subjects/s/versions/latest => {"subject":"s","version":1,"id":1,"schema":$A}
        POST /subjects/s $B =! 40403
        POST /subjects/s?deleted=true $B => {"subject":"s","version":2,"id":2,"schema":$B,"deleted":true}
        GET /schemas/ids/2 => {"schema":$B}
        GET /schemas/ids/2/versions => []
        POST /subjects/s/versions $B => {"id":2}
        POST /subjects/s?deleted=true $B => {"subject":"s","version":3,"id":2,"schema":$B}
        DELETE /subjects/s/versions/2?permanent=true => 2
        DELETE /subjects/s/versions/2?permanent=true =! 40402
        GET /schemas/ids/2 => {"schema":$B}
        DELETE /subjects/s/versions/3
        DELETE /subjects/s/versions/latest?permanent=true => 3
        GET /schemas/ids/2 =! 40403
        "#,
    );
}

#[test]
fn a_subject_is_deleted_with_its_settings() {
    Rig::after(
        r#"
        DELETE /subjects/s =! 40401
        POST /subjects/s/versions $A
        POST /subjects/s/versions $B
        PUT /config/s {"compatibility":"FULL"}
        PUT /mode/s {"mode":"READWRITE"}
        DELETE /subjects/s/versions/1
        DELETE /subjects/s?permanent=true =! 40405
        DELETE /subjects/s => [2]
        DELETE /subjects/s =! 40404
        GET /config/s =! 40408
        GET /mode/s =! 40409
        GET /subjects/s/versions/latest =! 40401
        POST /subjects/s/versions $TEXT => {"id":3}
        GET /subjects/s/versions => [3]
        DELETE /subjects/s => [3]
        DELETE /subjects/s?permanent=true => [1,2,3]
        GET /subjects?deleted=true => []
        POST /subjects/s/versions $A => {"id":4}
        GET /subjects/s/versions => [1]
        "#,
    );
}

#[test]
fn references_are_resolved_and_protect_their_targets() {
    Rig::after(
        r#"
        POST /subjects/outer/versions $OUTER =! 42201
        POST /subjects/outer/versions {"schema":$OUTER,@R:r:1} =! 42201 version 1 of subject 'r'
        POST /subjects/r/versions $A
        POST /subjects/outer/versions {"schema":$OUTER,@R:r:-1} => {"id":2}
        POST /subjects/top/versions {"schema":$TOP,@Outer:outer:1} => {"id":3}
        GET /schemas/ids/2 => {"schema":$OUTER,@R:r:1}
        GET /subjects/r/versions/1/referencedby => [2]
        POST /subjects/text/versions {"schema":"{\"type\":\"fixed\",\"name\":\"R\",\"size\":1}"}
        POST /subjects/outer/versions {"schema":$OUTER,@R:text:1} =! 409
        DELETE /subjects/r =! 42206 exist to the schema {magic=1,keytype=SCHEMA,subject=r,version=1}.
        DELETE /subjects/r/versions/1 =! 42206
        DELETE /subjects/top
        DELETE /subjects/outer
        GET /subjects/r/versions/1/referencedby => []
        DELETE /subjects/r
        POST /subjects/new/versions {"schema":$OUTER,@R:r:1} =! 42201 soft-deleted
        DELETE /subjects/r?permanent=true =! 42206 ids [2] permanently
        DELETE /subjects/top?permanent=true
        DELETE /subjects/outer?permanent=true
        DELETE /subjects/r?permanent=true => [1]
        "#,
    );
}

#[test]
fn contexts_count_their_own_ids() {
    Rig::after(
        r#"
        POST /subjects/s/versions $TEXT => {"id":1}
        POST /subjects/:.c:r/versions $A => {"id":1}
        POST /contexts/.c/subjects/s/versions $TEXT => {"id":2}
        POST /contexts/c/subjects/outer/versions {"schema":$OUTER,@R:r:1} => {"id":3}
        POST /subjects/outer/versions {"schema":$OUTER,@R:r:1} =! 42201
        POST /subjects/:.:outer/versions {"schema":$OUTER,@R::.c:r:1} => {"id":2}
        GET /contexts => [".",".c"]
        GET /contexts?contextPrefix=.c => [".c"]
        GET /subjects => ["outer","s",":.c:outer",":.c:r",":.c:s"]
        GET /subjects?subjectPrefix=s => ["s"]
        GET /subjects?subjectPrefix=:*:s => ["s",":.c:s"]
        GET /subjects?subjectPrefix=:.: => ["outer","s"]
        GET /contexts/.c/subjects => [":.c:outer",":.c:r",":.c:s"]
        GET /contexts/./subjects => ["outer","s"]
        GET /schemas/ids/1 => {"schema":$TEXT}
        GET /schemas/ids/1?subject=:.c: => {"schema":$A}
        GET /schemas/ids/1?subject=r => {"schema":$A}
        GET /contexts/:.c:/schemas/ids/1/subjects => [":.c:r"]
        GET /schemas/ids/3 =! 40403
        POST /subjects/:.d:s/versions $INT
        DELETE /subjects/:.d:s
        DELETE /contexts/.d =! 42211
        DELETE /subjects/:.d:s?permanent=true
        GET /contexts => [".",".c",".d"]
        DELETE /contexts/.d
        GET /contexts => [".",".c"]
        "#,
    );
}

#[test]
fn an_unqualified_subject_is_also_looked_up_in_the_visible_contexts() {
    let script = r#"
        POST /subjects/:.c:s/versions $INT
        POST /subjects/:.c:r/versions $A
        POST /subjects/:.c:outer/versions {"schema":$OUTER,@R:r:1}
        GET /subjects/s/versions/1 => {"subject":":.c:s","version":1,"id":1,"schema":$INT,"guid":"GUID"}
        POST /subjects/s $INT => {"subject":":.c:s","version":1,"id":1,"schema":$INT}
        POST /subjects/outer {"schema":$OUTER,@R:r:1}
        POST /subjects/s $TEXT =! 40401
        GET /subjects/:.d:s/versions/1 =! 40401
        GET /subjects/s/versions =! 40401
        DELETE /subjects/s/versions/1 =! 40401
        POST /subjects/s/versions $INT
        GET /subjects/s/versions/latest => {"subject":"s","version":1,"id":1,"schema":$INT,"guid":"GUID"}
        "#;
    let mut rig = Rig::after(&script.replace("GUID", "ef524ea1-b91e-7317-3d93-8ade36c1db32"));
    let guesses = |line| request(line).unwrap().guesses_context(&rig.registry);
    assert_eq!(["GET /subjects/r/versions/1", "GET /subjects/s/versions/1"].map(guesses), [true, false]);
    rig.allowed = |_, subject| subject.is_none_or(|it| !it.starts_with(":.c:"));
    rig.run("GET /subjects/r/versions/1 =! 40401\nPOST /subjects/r $A =! 40401");
}

#[test]
fn guids_are_shown_to_clients_that_ask_for_them() {
    let mut rig = Rig { extended: true, ..Rig::new() };
    let script = r#"
        POST /subjects/s/versions $INT
        => {"subject":"s","version":1,"id":1,"schema":$INT,"schemaType":"AVRO","guid":"GUID"}
        POST /subjects/:.c:t/versions $TEXT
        POST /subjects/:.c:s/versions $INT
        GET /schemas/ids/1 => {"schema":$INT,"schemaType":"AVRO","guid":"GUID"}
        GET /schemas/guids/GUID => {"schema":$INT,"schemaType":"AVRO","guid":"GUID"}
        GET /schemas/guids/GUID/ids => [{"context":".","id":1},{"context":".c","id":2}]
        GET /schemas/guids/00000000-0000-0000-0000-000000000000 =! 40403
        GET /schemas/guids/x =! 40403
        "#;
    // Avro's specification gives this as the MD5 of `"int"`.
    rig.run(&script.replace("GUID", "ef524ea1-b91e-7317-3d93-8ade36c1db32"));
}

#[test]
fn protobuf_is_served_as_a_descriptor_and_found_by_one() {
    let mut rig = Rig::after(
        r#"
        POST /subjects/p/versions {"schemaType":"PROTOBUF","schema":"syntax = \"proto3\"; message M { int32 a = 1; }"}
        "#,
    );
    let descriptor = rig.send("GET /schemas/ids/1/schema?format=serialized").body;
    assert!(!descriptor.contains(' '), "{descriptor}");
    let body = json!({"schemaType": "PROTOBUF", "schema": descriptor});
    let found: Value = serde_json::from_str(&rig.send(&format!("POST /subjects/p {body}")).body).unwrap();
    assert!(found["schema"].as_str().unwrap().contains("message M"), "{found}");
    rig.run(&format!(
        "GET /schemas/ids/1?format=serialized => {body}\nPOST /subjects/q/versions {body} => {{\"id\":1}}"
    ));
}

#[test]
fn a_protobuf_reference_may_have_another_name_than_its_import() {
    let script = r#"
        POST /subjects/p/versions {TEXT:"message P {}"}
        POST /subjects/q/versions {TEXT:"import 'p'; message Q { optional P p = 1; }"} =! 42201 nothing is fetched
        POST /subjects/q/versions {TEXT:"import 'p'; message Q { optional X x = 1; }",@other:p:1} =! 42201 'X'
        POST /subjects/q/versions {TEXT:"import 'p'; message Q { optional P p = 1; }",@other:p:1} => {"id":2}
        POST /subjects/r/versions {TEXT:"import 'q'; message R { optional Q q = 1; }",@q:q:1} => {"id":3}
        "#;
    Rig::after(&script.replace("TEXT", r#""schemaType":"PROTOBUF","schema""#));
}

#[test]
fn a_driver_knows_where_and_when_to_respond() {
    for (line, writes, needs_fresh_state) in [
        ("GET /schemas/types", false, false),
        ("GET /schemas/ids/1", false, false),
        ("GET /subjects/s/versions/1", false, false),
        ("POST /subjects/s $A", false, false),
        ("POST /subjects/s {\"schema\":$OUTER,@R:r:1}", false, true),
        ("GET /subjects/s/versions/latest/schema", false, true),
        ("GET /subjects", false, true),
        ("GET /schemas/ids/1/versions", false, true),
        ("GET /config", false, true),
        ("POST /compatibility/subjects/s/versions/1 $A", false, true),
        ("POST /subjects/s/versions $A", true, true),
        ("DELETE /mode/s", true, true),
    ] {
        let request = request(line).unwrap();
        assert_eq!((request.writes(), request.needs_fresh_state()), (writes, needs_fresh_state), "{line}");
    }
    assert!(Rig::new().send("GET /schemas/ids/1").needs_fresh_state());
    assert!(!Rig::new().send("GET /schemas/types").needs_fresh_state());
}

#[test]
fn a_state_that_is_behind_knows_when_it_may_name_the_wrong_context() {
    let line = "GET /schemas/ids/1?subject=s";
    let guesses = |rig: &Rig, line| request(line).unwrap().guesses_context(&rig.registry);
    let mut rig = Rig::after("POST /subjects/other/versions $INT");
    for (subject, schema, has_contexts) in [(":.c:s", "$LONG", false), ("s", "$INT", true)] {
        assert!(guesses(&rig, line) && rig.registry.has_contexts() == has_contexts);
        let behind = rig.send(line);
        rig.run(&format!("POST /subjects/{subject}/versions {schema}"));
        assert!(behind.status == 200 && behind != rig.send(line));
    }
    for certain in [line, "GET /schemas/ids/1", "GET /schemas/ids/1?subject=:.c:other"] {
        assert!(!guesses(&rig, certain), "{certain}");
    }
}

#[test]
fn a_clone_is_a_snapshot() {
    let mut rig = Rig::after("POST /subjects/s/versions $A");
    let mut snapshot = rig.clone();
    rig.run("POST /subjects/s/versions $B\nDELETE /subjects/s");
    snapshot.run("GET /subjects/s/versions => [1]");
}
