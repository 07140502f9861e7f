//! Levels, modes, normalization, aliases, metadata and rules.

use raftsman_schemas::registry::Level;
use raftsman_schemas::{Format, Schema};

use super::rig::Rig;

#[test]
fn each_level_compares_with_its_versions_in_its_direction() {
    let parse = |text| Schema::parse(Format::Avro, text, &[]).unwrap();
    let (int, long, double) = (parse("\"int\""), parse("\"long\""), parse("\"double\""));
    // A long reads an int, and a double reads a long, but not the reverse.
    let earlier = [(1, &int), (2, &double), (3, &int), (4, &double)];
    for (level, expected) in [
        ("NONE", &[][..]),
        ("BACKWARD", &[(4, true)]),
        ("BACKWARD_TRANSITIVE", &[(4, true), (2, true)]),
        ("FORWARD", &[]),
        ("FORWARD_TRANSITIVE", &[(3, false), (1, false)]),
        ("FULL", &[(4, true)]),
        ("FULL_TRANSITIVE", &[(4, true), (3, false), (2, true), (1, false)]),
    ] {
        let violations = Level::from_name(level).unwrap().check(&long, &earlier);
        assert_eq!(violations.iter().map(|it| (it.version, it.new_is_reader)).collect::<Vec<_>>(), expected, "{level}");
    }
}

#[test]
fn a_rejection_names_the_field_the_rule_and_the_version() {
    Rig::after(
        r#"
        POST /compatibility/subjects/s/versions/latest $A => {"is_compatible":true}
        POST /compatibility/subjects/s/versions/1 $A =! 40402
        POST /subjects/s/versions $A
        POST /subjects/s/versions $B
        POST /compatibility/subjects/s/versions?verbose=true $C => {"is_compatible":true,"messages":[]}
        POST /compatibility/subjects/s/versions/1 $C => {"is_compatible":false}
        PUT /config/s {"compatibility":"backward_transitive"} => {"compatibility":"BACKWARD_TRANSITIVE"}
        POST /compatibility/subjects/s/versions/latest $C => {"is_compatible":true}
        POST /compatibility/subjects/s/versions $C => {"is_compatible":false}
        POST /subjects/s/versions $C
        =! 409 READER_FIELD_MISSING_DEFAULT_VALUE at R.b (reader: the new schema, writer: version 1)
        POST /subjects/s/versions {"schemaType":"JSON","schema":"{}"} =! 409 SCHEMA_TYPE_CHANGED
        DELETE /subjects/s/versions/1
        POST /subjects/s/versions $C => {"id":3}
        PUT /config/s {"compatibility":"NONE"}
        POST /subjects/s/versions $INT
        PUT /config/s {"compatibility":"FULL"}
        POST /subjects/s/versions $B => {"id":2}
        POST /subjects/s/versions $LONG =! 409 (reader: version 4, writer: the new schema)
        "#,
    );
}

#[test]
fn a_config_is_inherited_field_by_field() {
    Rig::after(
        r#"
        GET /config => {"compatibilityLevel":"BACKWARD"}
        PUT /config {"compatibility":"SOME"} =! 42203 Invalid compatibility level
        PUT /config {} =! 42203
        PUT /config {"compatibility":"FULL"} => {"compatibility":"FULL"}
        PUT /config {"normalize":true,"compatibility":null} => {"normalize":true}
        GET /config/s =! 40408
        DELETE /config/s =! 40401
        GET /config/s?defaultToGlobal=true => {"compatibilityLevel":"FULL","normalize":true}
        PUT /config/s {"compatibility":"NONE"}
        GET /config/s => {"compatibilityLevel":"NONE"}
        GET /config/s?defaultToGlobal=true => {"compatibilityLevel":"NONE","normalize":true}
        DELETE /config/s => {"compatibilityLevel":"NONE","compatibility":"FULL"}
        GET /config/:.c:s?defaultToGlobal=true => {"compatibilityLevel":"BACKWARD"}
        PUT /config/:.__GLOBAL: {"compatibility":"NONE"}
        GET /config/:.c:s?defaultToGlobal=true => {"compatibilityLevel":"NONE"}
        PUT /contexts/.c/config {"compatibility":"FORWARD"}
        GET /config/:.c:s?defaultToGlobal=true => {"compatibilityLevel":"FORWARD"}
        DELETE /config
        GET /config => {"compatibilityLevel":"NONE"}
        "#,
    );
}

#[test]
fn read_only_rejects_every_change_but_that_of_the_mode() {
    Rig::after(
        r#"
        POST /subjects/s/versions $A
        GET /mode => {"mode":"READWRITE"}
        PUT /mode {"mode":"SOME"} =! 42204
        PUT /mode {"mode":"readonly"} => {"mode":"READONLY"}
        GET /mode/s =! 40409
        GET /mode/s?defaultToGlobal=true => {"mode":"READONLY"}
        POST /subjects/s/versions $A => {"id":1}
        POST /subjects/s/versions $B =! 42205 read-only
        DELETE /subjects/s =! 42205
        DELETE /subjects/s/versions/1 =! 42205
        PUT /config {"compatibility":"NONE"} =! 42205
        PUT /mode/s {"mode":"READWRITE"}
        POST /subjects/s/versions $B => {"id":2}
        PUT /mode {"mode":"READONLY_OVERRIDE"}
        POST /subjects/s/versions $C =! 42205
        DELETE /mode/s => {"mode":"READWRITE"}
        DELETE /mode
        POST /subjects/s/versions $C => {"id":3}
        "#,
    );
}

#[test]
fn import_takes_ids_and_versions_but_changes_none() {
    Rig::after(
        r#"
        POST /subjects/old/versions $A
        POST /subjects/s/versions {"schema":$INT,"id":50} =! 42205 not in IMPORT mode
        PUT /mode {"mode":"IMPORT"} =! 42205 force=true
        PUT /mode/old {"mode":"IMPORT"} =! 42205
        PUT /mode/old?force=true {"mode":"IMPORT"}
        PUT /mode/s {"mode":"IMPORT"}
        POST /subjects/s/versions $INT =! 42205 must come with its id
        POST /subjects/s/versions {"schema":$INT,"id":50,"version":7} => {"id":50}
        POST /subjects/s/versions {"schema":$INT,"id":50,"version":7} => {"id":50}
        POST /subjects/s/versions {"schema":" \"string\"","id":20,"version":3} => {"id":20}
        POST /subjects/s/versions {"schema":$INT,"id":21} => {"id":21}
        POST /subjects/s/versions {"schema":$LONG,"id":1} =! 42205 belongs to another schema
        POST /subjects/s/versions {"schema":$LONG,"id":22,"version":7} =! 42205 version 7
        GET /subjects/s/versions => [3,7,8]
        GET /schemas/ids/20 => {"schema":" \"string\""}
        DELETE /mode/s
        POST /subjects/s $TEXT => {"subject":"s","version":3,"id":20,"schema":" \"string\""}
        POST /subjects/s/versions $LONG => {"id":51}
        POST /subjects/old/versions {"schema":$B,"id":2147483647,"version":2147483647}
        DELETE /mode/old
        POST /subjects/old/versions $C =! 42205 version numbers
        POST /subjects/new/versions $C =! 42205 used up its ids
        "#,
    );
}

#[test]
fn normalize_makes_one_schema_of_two_spellings() {
    let spelled = |keys: [&str; 3]| {
        let [a, b, c] = keys.map(|key| format!(r#"\"{key}\":\"x\""#));
        format!(r#"{{"schemaType":"JSON","schema":"{{{a},{b},{c}}}"}}"#)
    };
    let (one, other) = (spelled(["c", "a", "b"]), spelled(["b", "c", "a"]));
    Rig::after(&format!(
        r#"
        POST /subjects/s/versions {one} => {{"id":1}}
        POST /subjects/s {other} =! 40403
        POST /subjects/s/versions?normalize=true {other} => {{"id":1}}
        POST /subjects/t/versions {other} => {{"id":2}}
        POST /subjects/u/versions?normalize=True {one} => {{"id":3}}
        PUT /config {{"normalize":true}}
        POST /subjects/v/versions {other} => {{"id":3}}
        "#
    ));
}

#[test]
fn an_alias_stands_for_its_subject() {
    Rig::after(
        r#"
        POST /subjects/s/versions $A
        PUT /config/other {"alias":"s"} => {"alias":"s"}
        PUT /config/s {"alias":"other"}
        GET /subjects/other/versions/1 => {"subject":"s","version":1,"id":1,"schema":$A}
        PUT /config/s {"alias":""}
        POST /subjects/other/versions $B
        GET /subjects/s/versions => [1,2]
        GET /subjects => ["s"]
        GET /config/other => {"compatibilityLevel":"BACKWARD","alias":"s"}
        PUT /config {"alias":"s"} =! 42208
        DELETE /config/other
        GET /subjects/other/versions =! 40401
        "#,
    );
}

#[test]
fn metadata_is_part_of_a_schema_and_is_inherited() {
    Rig::after(
        r#"
        POST /subjects/s/versions $A => {"id":1}
        POST /subjects/s/versions {"metadata":{"properties":{"team":"x"},"tags":{}}} => {"id":2}
        POST /subjects/s/versions {"schema":$A,"metadata":{"properties":{"team":"x"},"sensitive":null}} => {"id":2}
        POST /subjects/s/versions $B => {"id":3}
        POST /subjects/s/versions $B => {"id":3}
        GET /schemas/ids/3 => {"schema":$B,"metadata":{"properties":{"team":"x"}}}
        PUT /config {"defaultMetadata":{"properties":{"a":"1","b":"1"}},"overrideMetadata":{"properties":{"c":"3"}}}
        POST /subjects/s/versions {"schema":$C,"metadata":{"properties":{"b":"2","c":"2"}}} => {"id":4}
        GET /schemas/ids/4 => {"schema":$C,"metadata":{"properties":{"a":"1","b":"2","c":"3"}}}
        GET /subjects/s/metadata?key=team&value=x
        => {"subject":"s","version":3,"id":3,"schema":$B,"metadata":{"properties":{"team":"x"}}}
        GET /subjects/s/metadata?key=team&value=x&key=a&value=1 =! 40403
        POST /subjects/s/versions {"schema":$C,"metadata":{"properties":{"b":2}}} =! 42201 metadata
        POST /subjects/new/versions {"metadata":{}} =! 42201 Empty schema
        "#,
    );
}

#[test]
fn rules_are_stored_and_merged_by_name() {
    let rule = |name: &str, expr: &str| {
        format!(r#"{{"name":"{name}","expr":"{expr}","kind":"TRANSFORM","mode":"WRITEREAD","disabled":false}}"#)
    };
    let (own, forced) = (rule("a", "own"), rule("b", "forced"));
    Rig::after(&format!(
        r#"
        POST /subjects/s/versions {{"schema":$A,"ruleSet":{{"domainRules":[{{"name":"a","expr":"own","doc":""}}]}}}}
        POST /subjects/s/versions {{"schema":$A,"ruleSet":{{"domainRules":[{own}]}}}} => {{"id":1}}
        PUT /config/t {{"overrideRuleSet":{{"domainRules":[{forced}]}}}}
        POST /subjects/t/versions {{"schema":$A,"ruleSet":{{"domainRules":[{{"name":"b"}},{own}]}}}}
        GET /schemas/ids/2 => {{"schema":$A,"ruleSet":{{"domainRules":[{own},{forced}]}}}}
        POST /subjects/t/versions {{"schema":$A,"ruleSet":{{"domainRules":[1]}}}} =! 42201 ruleSet
        "#
    ));
}

#[test]
fn a_compatibility_group_is_checked_independently() {
    Rig::after(
        r#"
        PUT /config/s {"compatibilityGroup":"major"}
        POST /subjects/s/versions {"schema":$INT,"metadata":{"properties":{"major":"1"}}}
        POST /subjects/s/versions $TEXT =! 409
        POST /subjects/s/versions {"schema":$TEXT,"metadata":{"properties":{"major":"2"}}}
        POST /subjects/s/versions {"schema":$LONG,"metadata":{"properties":{"major":"1"}}}
        POST /subjects/s/versions {"schema":$A,"metadata":{"properties":{"other":"1"}}}
        POST /subjects/s/versions $INT =! 409
        "#,
    );
}
