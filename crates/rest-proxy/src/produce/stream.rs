//! `POST /v3/clusters/C/topics/T/records`: a body of any number of JSON objects. Each is a record,
//! and gets one response line while the body is still streaming.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, BodyDataStream};
use axum::response::Response;
use bytes::Bytes;
use chrono::{DateTime, SecondsFormat, Utc};
use raftsman_client::{Delivery, ProducerRecord, RecordClock};
use raftsman_env::runtime::boxed;
use raftsman_env::time::Instant;
use raftsman_http::ProxyMetrics;
use raftsman_schemas::registry::wire::Part;
use raftsman_types::SubjectNameStrategy;
use serde_json::{Value, json};
use tokio::sync::mpsc;

use super::encoder::{Choice, Encoder};
use super::{BODY_BYTES, Placement, RESPONSE_FIELDS_BYTES, find_topic, headers, memory_of};
use crate::call::{BODY_TIMEOUT, Call, WAIT_TIMEOUT, next_chunk};
use crate::clusters::cluster_id;
use crate::fields::Field;
use crate::json::ObjectSplitter;
use crate::media::{DataFormat, format_of_body};
use crate::response::{Failure, HandlerResult};
use crate::users::{Charge, User};

const IDLE_TIMEOUT: Duration = Duration::from_secs(300);
/// Records of one stream that wait for their brokers.
const IN_FLIGHT: usize = 256;
/// Many clients read no response before they have sent their whole body.
const UNREAD_LINES: usize = 20_000;
/// What each object is charged for its response.
const LINE_BYTES: usize = 768;
/// How long a stream keeps its schemas and partitions before it looks them up again.
const REFRESH: Duration = Duration::from_secs(1);
const KEPT_CHOICE_BYTES: usize = 256 << 10;
const STRATEGIES: [(&str, SubjectNameStrategy); 3] = [
    ("TOPIC_NAME", SubjectNameStrategy::TopicName),
    ("RECORD_NAME", SubjectNameStrategy::RecordName),
    ("TOPIC_RECORD_NAME", SubjectNameStrategy::TopicRecordName),
];

/// A record that the producer has, and its response without the offset.
type Sent = Result<(Delivery, Value), Failure>;

pub(crate) async fn produce(call: Call, body: Body) -> HandlerResult {
    cluster_id(&call)?;
    format_of_body(call.header("content-type"))?;
    let user = call.user()?;
    let mut objects = Objects { chunks: body.into_data_stream(), rest: Bytes::new() };
    // The body is read before the response begins, because that sends `100 Continue`.
    let first = objects.next_of(&call, &user).await?.ok_or_else(|| Failure::new(422, "the body has no record"))?;
    let placement = Placement::new(find_topic(&call).await?);
    let metrics = call.proxy.metrics.clone();
    let mut writer = Writer { call, user, placement, encoders: [None, None], refreshed: Instant::now() };
    let ((sent, settling), (lines, mut unread)) = (mpsc::channel(IN_FLIGHT), mpsc::channel(UNREAD_LINES));
    raftsman_env::task::spawn(boxed(async move {
        tokio::join!(writer.write_all(first, objects, sent), respond_to_all(settling, lines, metrics))
    }));
    let lines =
        futures::stream::poll_fn(move |context| unread.poll_recv(context).map(|next| next.map(Ok::<_, Infallible>)));
    Ok(Response::new(Body::from_stream(lines)))
}

/// Responds to records in their order. If the client is gone or does not read, no more are taken, and
/// those under way are still waited for.
async fn respond_to_all(
    mut settling: mpsc::Receiver<(Sent, Charge)>,
    lines: mpsc::Sender<Bytes>,
    metrics: ProxyMetrics,
) {
    let mut is_read = true;
    while let Some((sent, charge)) = settling.recv().await {
        let settled = async {
            let (delivery, mut response) = sent?;
            response["offset"] = delivery.await?.offset.into();
            Ok(response)
        };
        let settled: Result<Value, Failure> = settled.await;
        metrics.count_record(settled.as_ref().err().map(|failure| failure.code));
        let space = charge.bytes().max(LINE_BYTES) - RESPONSE_FIELDS_BYTES;
        let line = format!("{}\r\n", settled.unwrap_or_else(|failure| failure.within(space).to_json()));
        if is_read && lines.send_timeout(charge.into_response(line), BODY_TIMEOUT).await.is_err() {
            is_read = false;
            settling.close();
        }
    }
}

struct Objects {
    chunks: BodyDataStream,
    /// What is left of the last chunk.
    rest: Bytes,
}

impl Objects {
    /// A stream ends when its token expires, or its user is deleted.
    async fn next_of(&mut self, call: &Call, user: &User) -> Result<Option<(Vec<u8>, Charge)>, Failure> {
        tokio::select! {
            biased;
            failure = call.wait_for_expiry() => Err(failure),
            next = self.next(user) => next,
        }
    }

    async fn next(&mut self, user: &User) -> Result<Option<(Vec<u8>, Charge)>, Failure> {
        let (mut splitter, mut object, mut charge) = (ObjectSplitter::default(), Vec::new(), Charge::default());
        let mut deadline = Instant::now() + IDLE_TIMEOUT;
        loop {
            let stray = |_| Failure::new(400, "records are JSON objects with only white space between them");
            let end = splitter.find_end(&self.rest).map_err(stray)?;
            let piece = self.rest.split_to(end.unwrap_or(self.rest.len()));
            if object.len() + piece.len() > BODY_BYTES {
                return Err(Failure::new(413, format!("a record may have at most {BODY_BYTES} bytes of JSON")));
            }
            // The response to a short, invalid object takes memory, too.
            charge.add_within(WAIT_TIMEOUT, user, piece.len() + end.map_or(0, |_| LINE_BYTES)).await?;
            object.extend_from_slice(&piece);
            if end.is_some() {
                object.shrink_to_fit();
                return Ok(Some((object, charge)));
            }
            if splitter.is_inside_object() {
                deadline = deadline.min(Instant::now() + BODY_TIMEOUT);
            }
            match next_chunk(&mut self.chunks, deadline).await? {
                Some(chunk) => self.rest = chunk,
                None if splitter.is_inside_object() => return Err(Failure::new(400, "the body ends inside a record")),
                None => return Ok(None),
            }
        }
    }
}

struct Writer {
    call: Call,
    user: Arc<User>,
    placement: Placement,
    /// Those of the last key and the last value.
    encoders: [Option<(Choice, Encoder)>; 2],
    refreshed: Instant,
}

impl Writer {
    /// A record that is rejected does not end the stream. A body that cannot be split does.
    async fn write_all(&mut self, first: (Vec<u8>, Charge), mut objects: Objects, sent: mpsc::Sender<(Sent, Charge)>) {
        let mut next = Ok(Some(first));
        while let Ok(place) = sent.reserve().await {
            match next {
                Ok(Some((object, mut charge))) => place.send((self.write(&object, &mut charge).await, charge)),
                Ok(None) => return,
                Err(failure) => return place.send((Err(failure), Charge::default())),
            }
            next = tokio::select! {
                next = objects.next_of(&self.call, &self.user) => next,
                () = sent.closed() => return,
            };
        }
    }

    async fn write(&mut self, object: &[u8], charge: &mut Charge) -> Sent {
        if self.refreshed.elapsed() >= REFRESH {
            self.placement = Placement::new(self.call.topic(&self.placement.topic.name)?);
            (self.encoders, self.refreshed) = ([None, None], Instant::now());
        }
        let [partition, header_list, key, value, timestamp] =
            Field::of_body(object)?.fields(["partition_id", "headers", "key", "value", "timestamp"])?;
        let (topic, time) = (self.placement.topic.name.clone(), time(timestamp, &self.call.proxy.record_clock)?);
        let mut response = json!({
            "error_code": 200,
            "cluster_id": self.call.parameter("cluster"),
            "topic_name": &*topic,
            "timestamp": time.to_rfc3339_opts(SecondsFormat::Millis, true),
        });
        let record = ProducerRecord {
            topic,
            partition: partition.number()?,
            timestamp_ms: Some(time.timestamp_millis()),
            headers: headers(header_list)?,
            key: self.encode(Part::Key, key, &mut response, charge).await?,
            value: self.encode(Part::Value, value, &mut response, charge).await?,
        };
        let partition = self.placement.partition(&record)?;
        response["partition_id"] = partition.into();
        charge.add_within(WAIT_TIMEOUT, &self.user, memory_of(&record)).await?;
        Ok((self.user.producer.send_until(record, partition, Instant::now() + WAIT_TIMEOUT).await?, response))
    }

    /// Also describes the key or value in `response`.
    async fn encode(
        &mut self,
        part: Part,
        given: Field<'_>,
        response: &mut Value,
        charge: &mut Charge,
    ) -> Result<Option<Bytes>, Failure> {
        let names = ["type", "subject", "subject_name_strategy", "schema_id", "schema_version", "schema", "data"];
        let [format, subject, strategy, id, version, text, data] = given.fields(names)?;
        if data.json.is_none() {
            return Ok(None);
        }
        let choice = Choice {
            format: format.one_of(&DataFormat::NAMED)?,
            subject: subject.text()?,
            strategy: strategy.one_of(&STRATEGIES)?.unwrap_or_default(),
            id: id.number()?,
            version: version.number()?,
            text: text.unquoted(),
        };
        let last = &mut self.encoders[part as usize];
        let encoder = match last.take() {
            Some((known, encoder)) if known == choice => encoder,
            _ => {
                charge.add(&self.user, choice.memory()).await?;
                Encoder::new(&self.call, part, &choice).await?
            }
        };
        // An idle stream is not charged for what it keeps.
        let encoder = if choice.memory() <= KEPT_CHOICE_BYTES { &last.insert((choice, encoder)).1 } else { &encoder };
        let bytes = encoder.encode(data).await?;
        let described = &mut response[if part == Part::Key { "key" } else { "value" }];
        *described = json!({ "type": encoder.format.name().to_uppercase(), "size": bytes.as_ref().map(Bytes::len) });
        if let Some(version) = encoder.schema.as_ref().map(|schema| &schema.version) {
            described["subject"] = version.subject.as_str().into();
            described["schema_id"] = version.id.into();
            described["schema_version"] = version.number.into();
        }
        Ok(bytes)
    }
}

fn time(given: Field<'_>, clock: &RecordClock) -> Result<DateTime<Utc>, Failure> {
    let time = match given.unquoted() {
        Some(text) => text.parse().map_or_else(|_| text.parse().ok(), DateTime::from_timestamp_millis),
        None => DateTime::from_timestamp_millis(clock.now().0),
    };
    (time.filter(|time| time.timestamp_millis() >= 0)).ok_or_else(|| {
        given.invalid("must be a timestamp, such as 2026-01-31T12:00:00Z or milliseconds since the Unix epoch")
    })
}
