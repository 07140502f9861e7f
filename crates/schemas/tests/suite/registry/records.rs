//! `_schemas` as this registry and others write it.

use raftsman_schemas::registry::wire::SchemaId;
use raftsman_schemas::registry::{Record, Skipped, Subject, check_topic};

use super::rig::{Rig, expand};

const KEY: &str = r#"{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}"#;

fn redpanda(seq: i64, version: i32) -> String {
    format!(r#"{{"keytype":"SCHEMA","subject":"s","version":{version},"magic":1,"seq":{seq},"node":0}}"#)
}

#[test]
fn keys_are_spelled_as_other_registries_spell_them() {
    let rig = Rig::after(
        r#"
        PUT /config {"compatibility":"FULL"}
        PUT /mode/s {"mode":"READWRITE"}
        POST /subjects/s/versions $INT
        POST /subjects/:.c:s/versions {"schemaType":"JSON","schema":"{}"}
        DELETE /subjects/s
        DELETE /subjects/s?permanent=true
        "#,
    );
    let expected = r#"
        {"keytype":"CONFIG","subject":null,"magic":0} {"compatibilityLevel":"FULL"}
        {"keytype":"MODE","subject":"s","magic":0} {"mode":"READWRITE"}
        {"keytype":"SCHEMA","subject":"s","version":1,"magic":1}
        {"deleted":false,"id":1,"schema":"\"int\"","subject":"s","version":1}
        {"keytype":"CONTEXT","tenant":"default","context":".c","magic":0} {"context":".c","tenant":"default"}
        {"keytype":"SCHEMA","subject":":.c:s","version":1,"magic":1}
        {"deleted":false,"id":1,"schema":"{}","schemaType":"JSON","subject":":.c:s","version":1}
        {"keytype":"DELETE_SUBJECT","subject":"s","magic":0} {"subject":"s","version":1}
        {"keytype":"MODE","subject":"s","magic":0} -
        {"keytype":"NOOP","subject":"__raftsman_highest_id","magic":0} {"id":1}
        {"keytype":"SCHEMA","subject":"s","version":1,"magic":1} -
        "#;
    assert_eq!(rig.written(0).join(" "), expected.split_whitespace().collect::<Vec<_>>().join(" "));
}

/// The file has the records that Karapace (commit 3bbc1f8) wrote for our requests, and its responses
/// afterwards. Left out are responses in which it differs from Confluent's API: it still serves ids
/// that were deleted permanently, lists no versions instead of rejecting an unknown id, and omits
/// the references of a schema that is looked up.
#[test]
fn a_topic_that_karapace_wrote_gives_karapaces_responses() {
    let recording = include_str!("karapace.txt");
    let (records, responses) = recording.split_at(recording.find("GET ").unwrap());
    let mut rig = Rig::after(records);
    let written = rig.log.len();
    rig.compacted().run(responses);
    rig.run(responses);
    assert_eq!(rig.log.len(), written, "a known schema was registered again");
    rig.run("GET /schemas/ids/8 =! 40403\nGET /schemas/ids/11 =! 40403\nPOST /subjects/new/versions $A => {\"id\":12}");
}

#[test]
fn what_is_deleted_stays_deleted_under_every_spelling_of_its_key() {
    let rig = Rig::after(
        r#"
        WRITE {"keytype":"SCHEMA","subject":"s","version":1,"magic":0} {"subject":"s","version":1,"id":1,"schema":$A}
        WRITE {"subject":"s","version":1,"magic":1,"keytype":"SCHEMA"} {"subject":"s","version":1,"id":1,"schema":$A}
        WRITE {"keytype":"CONFIG","magic":0} {"compatibilityLevel":"NONE"}
        WRITE {"keytype":"MODE","subject":"t","magic":0,"seq":3,"node":0} {"mode":"IMPORT"}
        GET /config => {"compatibilityLevel":"NONE"}
        DELETE /subjects/s/versions/1
        DELETE /subjects/s/versions/1?permanent=true
        DELETE /config
        DELETE /mode/t => {"mode":"IMPORT"}
        "#,
    );
    rig.compacted().run(
        r#"
        GET /subjects?deleted=true => []
        GET /config => {"compatibilityLevel":"BACKWARD"}
        GET /mode/t =! 40409
        "#,
    );
}

#[test]
fn a_spelling_that_another_registry_forgot_is_removed_with_the_subject() {
    let rig = Rig::after(
        r#"
        WRITE {"keytype":"SCHEMA","subject":"s","version":5,"magic":0} {"id":1,"schema":$A}
        WRITE {"keytype":"SCHEMA","subject":"s","version":5,"magic":1} -
        POST /subjects/s/versions $INT
        DELETE /subjects/s
        "#,
    );
    rig.compacted().run("GET /subjects/s/versions?deleted=true => [1]");
}

#[test]
fn clear_subject_removes_what_is_soft_deleted() {
    let rig = Rig::after(
        r#"
        POST /subjects/s/versions $A
        POST /subjects/s/versions $B
        POST /subjects/t/versions $A
        DELETE /subjects/s
        WRITE {"keytype":"CLEAR_SUBJECT","subject":null,"magic":0} {"subject":null}
        WRITE {"keytype":"NOOP","magic":0} -
        GET /subjects?deleted=true => ["t"]
        POST /subjects/s/versions $A
        DELETE /subjects/s
        "#,
    );
    rig.compacted().run("GET /subjects/s/versions?deleted=true => [1]\nPOST /subjects/u/versions $INT => {\"id\":3}");
}

#[test]
fn a_record_of_redpanda_that_lost_its_race_is_skipped() {
    for offsets in [[10, 11, 12], [0, 1, 2], [50, 52, 54]] {
        let mut rig = Rig::new();
        let records = [(10, 1, "$A", 1), (10, 1, "$INT", 1), (12, 2, "$B", 2)].map(|(seq, version, schema, id)| {
            let value = expand(&format!(r#"{{"id":{id},"schema":{schema}}}"#));
            Record { key: redpanda(seq, version).into(), value: Some(value.into()) }
        });
        let skipped: Vec<_> = offsets.into_iter().zip(records).map(|(at, record)| rig.append(at, record)).collect();
        assert_eq!(skipped, [None, Some(Skipped::LostRace), None], "{offsets:?}");
        rig.run(
            "GET /schemas/ids/1 => {\"schema\":$A}\nDELETE /subjects/s => [1,2]\nDELETE /subjects/s?permanent=true",
        );
        rig.compacted().run("GET /subjects?deleted=true => []");
    }
}

#[test]
fn a_record_that_a_mirror_repeats_costs_no_later_one() {
    let mut rig = Rig::new();
    for (seq, version, schema) in [(0, 1, "$A"), (0, 1, "$A"), (1, 2, "$B"), (2, 3, "$INT")] {
        rig.write(&redpanda(seq, version), &format!(r#"{{"id":{version},"schema":{schema}}}"#));
    }
    rig.run("GET /subjects/s/versions => [1,2,3]");
}

#[test]
fn redpanda_deletes_a_subject_without_naming_a_version() {
    let mut rig = Rig::new();
    rig.write(&redpanda(0, 1), r#"{"id":1,"schema":$A}"#);
    let key = r#"{"keytype":"DELETE_SUBJECT","subject":"s","magic":0,"seq":1,"node":0}"#;
    assert_eq!(rig.write(key, r#"{"subject":"s"}"#), None);
    rig.run("GET /subjects => []\nGET /subjects?deleted=true => [\"s\"]");
}

#[test]
fn a_tombstone_of_redpanda_has_an_old_seq_and_can_win_a_race() {
    let mut rig = Rig::new();
    assert_eq!(rig.write(&redpanda(0, 1), r#"{"id":1,"schema":$A}"#), None);
    assert_eq!(rig.write(&redpanda(0, 1), "-"), None);
    assert_eq!(rig.write(&redpanda(1, 2), r#"{"id":2,"schema":$B}"#), Some(Skipped::LostRace));
    rig.run("GET /subjects?deleted=true => []");
}

#[test]
fn text_and_unknown_fields_are_kept() {
    let mut rig = Rig::new();
    rig.write(KEY, r#"{"subject":"s","version":1,"id":1,"schema":" \"int\"\n","ts":7,"deleted":false}"#);
    rig.write(r#"{"keytype":"CONFIG","subject":"t","magic":0}"#, r#"{"compatibilityLevel":"NONE","later":true}"#);
    rig.run("DELETE /subjects/s/versions/1\nPUT /config/t {\"compatibility\":\"FULL\"}");
    assert_eq!(
        rig.written(2),
        [
            format!(r#"{KEY} {{"deleted":true,"id":1,"schema":" \"int\"\n","subject":"s","ts":7,"version":1}}"#),
            r#"{"keytype":"CONFIG","subject":"t","magic":0} {"compatibilityLevel":"FULL","later":true}"#.into(),
        ]
    );
}

#[test]
fn records_that_cannot_be_used_are_skipped() {
    let mut rig = Rig::after("POST /subjects/s/versions $A");
    for (key, value, reason) in [
        ("", "{}", Skipped::UnreadableKey),
        (r#"{"keytype":"SCHEMA","subject":"s"}"#, "{}", Skipped::UnreadableKey),
        (r#"{"keytype":"DEK","subject":"s"}"#, "{}", Skipped::UnknownKind),
        (KEY, "[", Skipped::UnreadableValue),
        (KEY, r#"{"id":8}"#, Skipped::UnreadableValue),
    ] {
        assert_eq!(rig.write(key, value), Some(reason), "{key} {value}");
    }
    assert_eq!(rig.registry.next_offset(), 6);
    rig.run("GET /schemas/ids/1 => {\"schema\":$A}\nPOST /subjects/s/versions $B => {\"id\":9}");
}

#[test]
fn a_schema_that_does_not_parse_is_still_served() {
    Rig::after(
        r#"
        WRITE {"keytype":"SCHEMA","subject":"s","version":1,"magic":1} {"id":1,"schema":"{broken"}
        WRITE {"keytype":"SCHEMA","subject":"x","version":1,"magic":1} {"id":2,"schema":"<a/>","schemaType":"XML"}
        GET /schemas/ids/1 => {"schema":"{broken"}
        GET /schemas/ids/2 => {"schema":"<a/>","schemaType":"XML"}
        POST /subjects/s {"schema":"{broken"} => {"subject":"s","version":1,"id":1,"schema":"{broken"}
        POST /subjects/s/versions {"schema":"{broken"} => {"id":1}
        POST /subjects/t/versions {"schema":"{broken"} =! 42201
        POST /subjects/s/versions $A =! 42201 version 1, which does not parse
        PUT /config/s {"compatibility":"NONE"}
        POST /subjects/s/versions $A => {"id":3}
        "#,
    );
}

#[test]
fn a_client_finds_its_schema_in_the_spelling_of_karapace() {
    let mut rig = Rig::new();
    rig.write(
        KEY,
        r#"{"id":1,"schema":"{\"fields\":[{\"name\":\"a\",\"type\":\"int\"}],\"name\":\"R\",\"type\":\"record\"}"}"#,
    );
    rig.write(&KEY.replace("\"s\"", "\"j\""), r#"{"id":2,"schemaType":"JSON","schema":"{\"a\":1,\"b\":2}"}"#);
    rig.run(
        r#"
        POST /subjects/s/versions $A => {"id":1}
        POST /subjects/j/versions {"schemaType":"JSON","schema":"{\"b\":2,\"a\":1}"} => {"id":2}
        "#,
    );
    assert_eq!(rig.log.len(), 2);
}

#[test]
fn an_id_is_not_given_again_after_deletion_and_compaction() {
    let rig = Rig::after(
        r#"
        POST /subjects/s/versions $A
        POST /subjects/s/versions $B
        POST /subjects/:.c:s/versions $A
        DELETE /subjects/s/versions/2
        DELETE /subjects/s/versions/2?permanent=true
        DELETE /subjects/:.c:s
        DELETE /subjects/:.c:s?permanent=true
        WRITE {"keytype":"NOOP","magic":0} -
        "#,
    );
    rig.compacted()
        .run("POST /subjects/t/versions $INT => {\"id\":3}\nPOST /subjects/:.c:t/versions $INT => {\"id\":2}");
}

#[test]
fn an_imported_md5_is_the_guid_under_every_subject() {
    let mut rig = Rig::new();
    rig.write(KEY, r#"{"id":1,"schema":$INT,"md5":"AAECAwQFBgcICQoLDA0ODw=="}"#);
    rig.run("POST /subjects/t/versions $INT => {\"id\":1}\nDELETE /subjects/s\nDELETE /subjects/s?permanent=true");
    rig.compacted().run(
        r#"
        GET /schemas/guids/00010203-0405-0607-0809-0a0b0c0d0e0f/ids => [{"context":".","id":1}]
        GET /schemas/guids/ef524ea1-b91e-7317-3d93-8ade36c1db32 =! 40403
        "#,
    );
}

#[test]
fn a_topic_that_would_lose_schemas_is_rejected() {
    assert_eq!(check_topic(1, "compact"), Ok(()));
    assert!(check_topic(3, "compact").unwrap_err().to_string().contains("one partition"));
    for policy in ["delete", "compact, delete"] {
        assert!(check_topic(1, policy).unwrap_err().to_string().contains("cleanup.policy=compact"));
    }
}

#[test]
fn avro_with_an_invalid_default_is_found_compared_and_decoded() {
    let text = |kind: &str| {
        let text =
            format!(r#"{{"type":"record","name":"R","fields":[{{"name":"n","type":"{kind}","default":null}}]}}"#);
        serde_json::Value::from(text)
    };
    let mut rig = Rig::new();
    rig.write(KEY, &format!(r#"{{"id":1,"schema":{}}}"#, text("int")));
    for (kind, response) in [("int", r#"=> {"id":1}"#), ("string", "=! 409"), ("long", r#"=> {"id":2}"#)] {
        rig.run(&format!(r#"POST /subjects/s/versions {{"schema":{}}} {response}"#, text(kind)));
    }
    let schema = rig.registry.parse(rig.registry.find(SchemaId::Id(1), &Subject::new("s"), |_| true).unwrap()).unwrap();
    assert_eq!(schema.decode(&[6]).unwrap(), r#"{"n":3}"#);
    assert!(schema.encode("{}").is_err());
}
