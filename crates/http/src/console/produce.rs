//! Writes a single record by hand.

use axum::body::{Body, to_bytes};
use axum::extract::State;
use axum::http::StatusCode;
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use raftsman_client::{Producer, ProducerOptions, ProducerRecord};
use raftsman_metadata::{Operation, Resource};
use serde::Deserialize;
use serde_json::json;

use super::Shared;
use super::answer::{Answer, Failure, Json};
use super::topics;
use super::visitor::Visitor;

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
}

impl Payload {
    fn bytes(self) -> Result<Bytes, Failure> {
        let malformed = |error| Failure::bad_request(format!("not base64: {error}"));
        match self {
            Payload::Text(text) => Ok(text.into()),
            Payload::Base64(text) => BASE64_STANDARD.decode(text.trim()).map(Bytes::from).map_err(malformed),
        }
    }
}

pub(crate) async fn produce(State(console): State<Shared>, visitor: Visitor, body: Body) -> Answer {
    if !console.may_write {
        let message =
            "the console may only read: set console.write.enable=true in server.properties and restart the node";
        return Err(Failure::new(StatusCode::FORBIDDEN, message));
    }
    let too_large =
        |_| Failure::bad_request(format!("a record must arrive as a whole and have at most {BODY_BYTES} bytes"));
    let body = to_bytes(body, BODY_BYTES).await.map_err(too_large)?;
    let written =
        serde_json::from_slice(&body).map_err(|error| Failure::bad_request(format!("not a record: {error}")))?;
    let record = record(written)?;
    // The right comes first, so that a refused user does not learn whether the topic exists.
    console.authorize(&visitor.caller, Operation::Write, Resource::Topic(&record.topic))?;
    topics::find(&console.metadata.load(), &record.topic)?;
    // A producer for each record costs a few requests, and no memory in between.
    let options =
        ProducerOptions { delivery_timeout: visitor.client.options().api_timeout, ..ProducerOptions::default() };
    let producer = Producer::new(visitor.client, options);
    let acked = producer.send(record).await?.await?;
    Ok(Json(json!({ "partition": acked.partition, "offset": acked.offset })))
}

fn record(written: Written) -> Result<ProducerRecord, Failure> {
    let bytes = |payload: Option<Payload>| payload.map(Payload::bytes).transpose();
    let headers = written.headers.into_iter().map(|(name, value)| Ok((name, bytes(value)?)));
    Ok(ProducerRecord {
        topic: written.topic.trim().into(),
        partition: written.partition,
        timestamp_ms: None,
        key: bytes(written.key)?,
        value: bytes(written.value)?,
        headers: headers.collect::<Result<_, Failure>>()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<ProducerRecord, String> {
        let written = serde_json::from_str(text).map_err(|error| error.to_string())?;
        record(written).map_err(|failure| format!("{failure:?}"))
    }

    #[test]
    fn a_record_has_text_or_bytes_or_neither() {
        let record =
            parse(r#"{"topic":"t","key":{"text":"k"},"value":{"base64":"/wA="},"headers":[["h",null]]}"#).unwrap();
        assert_eq!((record.key.as_deref(), record.value.as_deref()), (Some(&b"k"[..]), Some(&[0xff, 0][..])));
        assert_eq!((record.headers, record.partition), (vec![("h".to_owned(), None)], None));
        assert_eq!(parse(r#"{"topic":"t"}"#).unwrap().value, None);
        for bad in [r#"{"topic":"t","value":{"base64":"!"}}"#, r#"{"topic":"t","vlaue":null}"#, "{}", ""] {
            assert!(parse(bad).is_err(), "{bad}");
        }
    }
}
