//! Finding the schema of a key or value.

use std::sync::Arc;

use md5::{Digest, Md5};
use raftsman_schemas::registry::wire::{Framed, Part, SchemaId, Unframed, frame};
use raftsman_schemas::registry::{Guid, Subject};
use raftsman_types::SubjectNameStrategy;

use super::rig::Rig;

#[test]
fn a_header_wins_over_a_prefix() {
    let find = |data: &[u8], header: Option<&[u8]>| Framed::find(data, header).map(|it| (it.id, it.payload().to_vec()));
    let (header, guid) = ([1; 17], SchemaId::Guid(Guid([1; 16])));
    assert_eq!(frame(258, b"x"), b"\0\0\0\x01\x02x");
    assert_eq!(find(&frame(258, b"x"), None), Ok((SchemaId::Id(258), b"x".to_vec())));
    assert_eq!(find(&frame(258, b"x"), Some(&header)), Ok((guid, frame(258, b"x"))));
    assert_eq!(find(b"x", Some(&[&header[..], &[2, 2]].concat())), Ok((guid, b"\x02\x02x".to_vec())));
    assert_eq!(find(b"x", Some(&frame(7, b""))), Ok((SchemaId::Id(7), b"x".to_vec())));
    assert_eq!(find(&frame(1, b""), Some(&header[..16])), Err(Unframed::BadHeader));
    for data in [&b""[..], b"\0\0\0\0", &header] {
        assert_eq!(find(data, None), Err(Unframed::NoPrefix));
    }
}

#[test]
fn strategies_name_the_subject() {
    for (name, part, subject) in [
        ("TopicNameStrategy", Part::Key, "orders-key"),
        ("io.confluent.kafka.serializers.subject.TopicNameStrategy", Part::Value, "orders-value"),
        ("RecordNameStrategy", Part::Key, "shop.Order"),
        ("TopicRecordNameStrategy", Part::Value, "orders-shop.Order"),
    ] {
        let strategy = SubjectNameStrategy::from_name(name).unwrap();
        assert_eq!(
            Subject::of_record(strategy, "orders", part, || Some("shop.Order".into())),
            Some(Subject::new(subject))
        );
    }
    assert_eq!(Subject::of_record(SubjectNameStrategy::RecordName, "orders", Part::Key, || None), None);
    assert_eq!(SubjectNameStrategy::from_name("my.TopicNameStrategy"), None);
}

#[test]
fn an_id_is_registered_only_under_its_subjects() {
    let rig = Rig::after(
        r#"
        POST /subjects/s/versions $INT
        POST /subjects/s/versions $LONG
        POST /subjects/s2/versions $TEXT
        DELETE /subjects/s/versions/2
        PUT /config/other {"alias":"s"}
        "#,
    );
    let guid = SchemaId::Guid(Guid(Md5::digest("\"int\"").into()));
    for (id, subject, expected) in [
        (SchemaId::Id(1), "s", true),
        (SchemaId::Id(2), "s", true),
        (SchemaId::Id(3), "s", false),
        (SchemaId::Id(1), "other", true),
        (SchemaId::Id(1), ":.c:s", false),
        (SchemaId::Id(1), "", false),
        (guid, "s", true),
        (guid, "s2", false),
    ] {
        assert_eq!(rig.registry.is_registered(id, &Subject::new(subject)), expected, "{id} {subject}");
    }
}

#[test]
fn the_guid_covers_references_metadata_and_rules() {
    let mut rig = Rig::new();
    rig.write(
        r#"{"keytype":"SCHEMA","subject":"s","version":1}"#,
        r#"{"id":1,"schema":"text",@name:subject:2,"metadata":{"tags":{"t":["z","y"]},"properties":{"k":"v"}},
            "ruleSet":{"domainRules":[{"name":"n","type":"CEL","expr":"e","params":{"p":"q"},"disabled":true}]}}"#,
    );
    let expected = Md5::digest(b"textnamesubject\0\0\0\x02\x01tyzkv\x01nTRANSFORMWRITEREADCELpqe\x01");
    assert_eq!(rig.registry.latest(&Subject::new("s")).unwrap().content.guid(), Guid(expected.into()));
}

#[test]
fn a_schema_is_parsed_once_and_again_when_an_import_changes() {
    let mut rig = Rig::after("POST /subjects/r/versions $A\nPOST /subjects/outer/versions {\"schema\":$OUTER,@R:r:1}");
    let parsed =
        |rig: &Rig| rig.registry.parse(rig.registry.find(SchemaId::Id(2), &Subject::default(), |_| true).unwrap());
    let first = parsed(&rig).unwrap();
    assert_eq!(first.decode(&[2]).unwrap(), r#"{"r":{"a":1}}"#);
    assert!(Arc::ptr_eq(&first, &parsed(&rig.clone()).unwrap()));
    assert!(rig.registry.find(SchemaId::Id(3), &Subject::default(), |_| true).is_none());

    let key = r#"{"keytype":"SCHEMA","subject":"r","version":1,"magic":1}"#;
    rig.write(key, "-");
    assert!(parsed(&rig).err().unwrap().0.contains("\"R\" no longer exists"));
    rig.write(key, r#"{"id":3,"schema":$C}"#);
    assert_eq!(parsed(&rig).unwrap().decode(&[2, 4]).unwrap(), r#"{"r":{"a":1,"b":2}}"#);
}
