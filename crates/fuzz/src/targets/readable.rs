//! What a console user types, a zero byte, and a record's value.

use raftsman_schemas::readable::{FieldFilter, FieldPath, Primitive, connect};

pub(super) fn run(data: &[u8]) {
    let mut parts = data.splitn(2, |byte| *byte == 0);
    let (typed, value) = (String::from_utf8_lossy(parts.next().unwrap_or_default()), parts.next().unwrap_or_default());
    let json = connect::decode(value).unwrap_or_else(|| String::from_utf8_lossy(value).into_owned());
    drop((connect::encode(value, &typed), FieldPath::parse_list(&typed)));
    if let Ok(filter) = FieldFilter::parse(&typed, 1_700_000_000_000) {
        filter.matches(&|path, visit| path.select(&json, visit));
    }
    if let Some(format) = Primitive::guess(value) {
        assert_eq!(format.decode(value).and_then(|json| format.encode(&json)).as_deref(), Ok(value));
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let envelope = r#"{"schema":{"type":"struct","fields":[{"field":"at","name":"io.debezium.time.Timestamp"},{"field":
        "sum","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}}]},
        "payload":{"at":1,"sum":"BOI=","a":[{"b":"ä"}]}}"#;
    let typed = [
        r#"sum >= 1.5e1 or at < 2024-05-01T10:00+02:00 and a[0]."b" contains 'ä'"#,
        r#"{"at":"2024-05-01 10:00:00.5","sum":-12.50}"#,
        "$key.id, a.b",
        "at > -1h30m or at <= '2 days ago' or at = @1700000000.5",
    ];
    typed
        .iter()
        .flat_map(|typed| [envelope, "\x011234567"].map(|value| format!("{typed}\0{value}").into_bytes()))
        .collect()
}
