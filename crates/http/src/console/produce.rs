//! Produces a single record from the console's form.

use axum::body::{Body, to_bytes};
use axum::extract::State;
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use raftsman_client::{Producer, ProducerOptions, ProducerRecord};
use raftsman_metadata::{Operation, Resource};
use raftsman_schemas::registry::wire::Part;
use serde::Deserialize;
use serde_json::json;

use super::Shared;
use super::answer::{Answer, Failure, Json};
use super::schemas::{Schemas, WithSchema};
use super::topics;
use super::user::ConsoleUser;

/// A record larger than this is written with another tool.
const BODY_BYTES: usize = 8 << 20;

/// A record as the page sends it.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Written {
    topic: String,
    /// Chosen by the key, if missing.
    partition: Option<i32>,
    key: Option<Payload>,
    /// Without a value the record is a tombstone.
    value: Option<Payload>,
    #[serde(default)]
    headers: Vec<(String, Option<Payload>)>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Payload {
    Text(String),
    Base64(String),
    Json(WithSchema),
}

async fn bytes(payload: Option<Payload>, schemas: Schemas<'_>) -> Result<Option<Bytes>, Failure> {
    let malformed = |error| Failure::bad_request(format!("not base64: {error}"));
    Ok(match payload {
        None => None,
        Some(Payload::Text(text)) => Some(text.into()),
        Some(Payload::Base64(text)) => Some(BASE64_STANDARD.decode(text.trim()).map_err(malformed)?.into()),
        Some(Payload::Json(json)) => Some(schemas.encode(json).await?.into()),
    })
}

pub(crate) async fn produce(State(console): State<Shared>, user: ConsoleUser, body: Body) -> Answer {
    let too_large = |_| Failure::bad_request(format!("the record is incomplete or exceeds {BODY_BYTES} bytes"));
    let body = to_bytes(body, BODY_BYTES).await.map_err(too_large)?;
    let written: Written =
        serde_json::from_slice(&body).map_err(|error| Failure::bad_request(format!("not a record: {error}")))?;
    // The right comes first, so that a refused user does not learn whether the topic exists.
    console.authorize(&user.caller, Operation::Write, Resource::Topic(written.topic.trim()))?;
    topics::find(&console.metadata.load(), written.topic.trim())?;
    let record = record(written, Schemas::of(&console, &user)).await?;
    // A producer for each record costs a few requests, and no memory in between.
    let options = ProducerOptions { delivery_timeout: user.client.options().api_timeout, ..ProducerOptions::default() };
    let producer = Producer::new(user.client, options);
    let acked = producer.send(record).await?.await?;
    Ok(Json(json!({ "partition": acked.partition, "offset": acked.offset })))
}

async fn record(written: Written, schemas: Schemas<'_>) -> Result<ProducerRecord, Failure> {
    let mut headers = Vec::new();
    for (name, value) in written.headers {
        let has_schema = |payload: &Option<Payload>| matches!(payload, Some(Payload::Json(_)));
        let overrides = |part: Part, payload| name == part.header() && has_schema(payload);
        if has_schema(&value) {
            return Err(Failure::bad_request("a header has no schema: send it as text or base64"));
        }
        if overrides(Part::Key, &written.key) || overrides(Part::Value, &written.value) {
            return Err(Failure::bad_request(format!("the header {name} would hide the chosen schema: leave it out")));
        }
        headers.push((name, bytes(value, schemas).await?));
    }
    Ok(ProducerRecord {
        topic: written.topic.trim().into(),
        partition: written.partition,
        timestamp_ms: None,
        key: bytes(written.key, schemas).await?,
        value: bytes(written.value, schemas).await?,
        headers,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::console::schemas::sample::Sample;

    async fn parse(text: &str) -> Result<ProducerRecord, String> {
        let written = serde_json::from_str(text).map_err(|error| error.to_string())?;
        record(written, Sample::default().schemas()).await.map_err(|failure| format!("{failure:?}"))
    }

    #[tokio::test]
    async fn a_record_has_text_or_bytes_or_neither() {
        let text = r#"{"topic":"t","key":{"text":"k"},"value":{"base64":"/wA="},"headers":[["h",null]]}"#;
        let record = parse(text).await.unwrap();
        assert_eq!((record.key.as_deref(), record.value.as_deref()), (Some(&b"k"[..]), Some(&[0xff, 0][..])));
        assert_eq!((record.headers, record.partition), (vec![("h".to_owned(), None)], None));
        assert_eq!(parse(r#"{"topic":"t"}"#).await.unwrap().value, None);
        for bad in [r#"{"topic":"t","value":{"base64":"!"}}"#, r#"{"topic":"t","vlaue":null}"#, "{}", ""] {
            assert!(parse(bad).await.is_err(), "{bad}");
        }
    }

    #[tokio::test]
    async fn a_header_neither_has_a_schema_nor_hides_one() {
        let key = json!({ "json": { "subject": "t-key", "text": "\"k\"" } });
        let with = async |header| parse(&json!({ "topic": "t", "key": key, "headers": [header] }).to_string()).await;
        assert_eq!(with(json!(["__value_schema_id", null])).await.unwrap().key.unwrap(), &b"\0\0\0\0\x03\x02k"[..]);
        assert!(with(json!(["__key_schema_id", { "text": "x" }])).await.unwrap_err().contains("would hide"));
        assert!(with(json!(["h", key])).await.unwrap_err().contains("has no schema"));
    }
}
