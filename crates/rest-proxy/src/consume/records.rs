//! `GET …/records`. Records are fetched only for a request, and those that do not fit into its
//! response are fetched again. So an instance holds at most one unread response from each broker.

use std::convert::Infallible;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use axum::body::Body;
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use axum::response::IntoResponse;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use raftsman_client::{ConsumerRecord, StartAt};
use raftsman_env::time::{Instant, sleep, timeout_at};
use raftsman_http::query::Query;
use raftsman_http::schemas::{Decoder, Reading, Schemas};
use raftsman_metadata::{Operation, Resource};
use raftsman_schemas::registry::wire::Part;
use raftsman_types::TopicPartition;
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use super::instances::Instance;
use super::positions::Receipt;
use super::session::Session;
use crate::call::{Call, WAIT_TIMEOUT};
use crate::json::RawJson;
use crate::media::{DataFormat, MediaType};
use crate::response::{Failure, HandlerResult, admit};

const MAX_TIMEOUT: Duration = Duration::from_secs(60);
/// The limits of a response, for its keys and values and for its JSON. It has at least one record.
const MAX_DATA_BYTES: u64 = 1 << 20;
const MAX_JSON_BYTES: usize = 2 << 20;
/// How long a read keeps the session from heartbeats and other requests.
const TURN: Duration = Duration::from_millis(200);
/// How long a response that has records waits for more, such as those of other leaders.
const LINGER: Duration = Duration::from_millis(20);
const CHUNK_BYTES: usize = 16 << 10;

/// A read takes about six times its data in memory, so only this many fetch a full response at once.
const FULL_READS: usize = 8;
/// After a response of this size, more records are likely to be waiting.
const BACKLOG_BYTES: usize = 256 << 10;
static BACKLOG_READS: Semaphore = Semaphore::const_new(FULL_READS);
/// Each read in progress holds a clone.
static READS: LazyLock<Arc<()>> = LazyLock::new(Arc::default);

pub(crate) async fn records(call: Call, _: Body) -> HandlerResult {
    let instance = Instance::find(&call)?;
    let format = instance.format;
    if MediaType::accepted(call.header("accept")).all(|it| matches!(it, MediaType::Kafka(Some(it)) if it != format)) {
        return Err(Failure::new(40601, format!("this instance needs Accept: {}", format.media_type())));
    }
    let query = Query::of(&call.head.uri);
    // A negative number asks for the default.
    let number = |name: &str| match query.number::<i64>(name) {
        Ok(number) => Ok(number.and_then(|number| u64::try_from(number).ok())),
        Err(_) => Err(Failure::new(400, format!("{name} must be an integer"))),
    };
    let timeout = number("timeout")?.map_or(instance.read_timeout, Duration::from_millis);
    let deadline = call.limit_to_token(Instant::now() + timeout.clamp(LINGER, MAX_TIMEOUT));
    let space = number("max_bytes")?.filter(|bytes| *bytes > 0).map_or(MAX_DATA_BYTES, |it| it.min(MAX_DATA_BYTES));
    let new_page = || Page { call: &call, format, json: String::new(), count: 0, space: space as usize };
    let (reads, mut is_first_turn) = (Arc::clone(&READS), true);
    while Instant::now() < deadline
        && let Some(mut session) = instance.lock_until(deadline).await?
    {
        if std::mem::take(&mut is_first_turn) {
            session.positions.confirm();
        }
        // Until another read's response is sent or dropped, it is open where this one begins.
        let waits = session.positions.is_sending() && session.responded_at.elapsed() < WAIT_TIMEOUT;
        if !waits {
            session.begin_read()?;
        }
        if waits || session.is_joining() {
            drop(session);
            sleep(LINGER).await;
            continue;
        }
        let (mut page, end_of_turn) = (new_page(), || deadline.min(Instant::now() + TURN));
        // A read at the end of its partitions mostly waits, so it takes no permit and asks for less.
        let _permit = if session.has_backlog {
            let Ok(permit) = timeout_at(end_of_turn(), BACKLOG_READS.acquire()).await else { continue };
            permit.ok()
        } else {
            page.space = page.space.min(FULL_READS * MAX_DATA_BYTES as usize / Arc::strong_count(&reads));
            None
        };
        let filled = page.fill(&mut session, end_of_turn()).await;
        session.has_backlog = page.space == 0 || page.json.len() >= BACKLOG_BYTES;
        if session.follow_topics() {
            continue;
        }
        filled?;
        session.responded_at = Instant::now();
        let after = session.fetcher.positions();
        let receipt = session.positions.begin_response(after);
        if !page.json.is_empty() {
            return page.into_response(receipt);
        }
        // Positions also move without records: over aborted transactions, and out of a deleted range.
        receipt.mark_sent();
    }
    new_page().into_response(Receipt::default())
}

/// A response while it is put together.
struct Page<'a> {
    call: &'a Call,
    format: DataFormat,
    /// The records, with commas between them.
    json: String,
    count: u64,
    /// The bytes of keys and values that still fit.
    space: usize,
}

impl Page<'_> {
    /// Leaves the fetcher after the last record that was added. A record that cannot be shown ends
    /// the page, and is an error only as the first of one.
    async fn fill(&mut self, session: &mut Session, end_of_turn: Instant) -> Result<(), Failure> {
        let mut until = end_of_turn;
        while self.space > 0 && self.json.len() < MAX_JSON_BYTES && Instant::now() < until {
            let records = session.fetch(until, self.space).await?;
            self.call.check_user()?;
            for of_topic in records.chunk_by(|a, b| a.topic == b.topic) {
                // Brokers know the address from which the instance was created, not this request's.
                self.call.authorize(Operation::Read, Resource::Topic(&of_topic[0].topic))?;
                let added = self.add_all(of_topic).await?;
                for left in of_topic[added..].chunk_by(|a, b| a.partition == b.partition) {
                    let at = TopicPartition { topic: left[0].topic.clone(), partition: left[0].partition };
                    session.fetcher.seek(at, StartAt::Offset(left[0].offset));
                    self.space = 0;
                }
                until = end_of_turn.min(Instant::now()) + LINGER;
            }
        }
        Ok(())
    }

    /// Returns how many of these records of one topic were added.
    async fn add_all(&mut self, records: &[ConsumerRecord]) -> Result<usize, Failure> {
        let decoder = Decoder::with_zeros(Schemas { source: &self.call.proxy.schemas, caller: &self.call.caller });
        for (index, record) in records.iter().enumerate() {
            let size = record.key.iter().chain(&record.value).map(Bytes::len).sum::<usize>();
            let is_first = self.json.is_empty();
            if !is_first && (size > self.space || self.json.len() >= MAX_JSON_BYTES) {
                return Ok(index);
            }
            if matches!(self.format, DataFormat::Schema(_)) {
                decoder.prepare(record).await;
            }
            match show(self.format, &decoder, record) {
                Ok(json) => self.json.extend([if is_first { "" } else { "," }, &json]),
                Err(failure) if is_first => return Err(failure),
                Err(_) => return Ok(index),
            }
            (self.space, self.count) = (self.space.saturating_sub(size), self.count + 1);
            raftsman_env::task::consume_budget().await;
        }
        Ok(records.len())
    }

    /// The connection takes the body in pieces, so a client that leaves early never gets to the last.
    fn into_response(self, receipt: Receipt) -> HandlerResult {
        let mut rest = admit(format!("[{}]", self.json))?;
        let headers = [(CONTENT_TYPE, self.format.media_type()), (CONTENT_LENGTH, rest.len().to_string())];
        self.call.proxy.metrics.update(|figures| figures.records_read += self.count);
        let chunks = std::iter::from_fn(move || {
            let chunk = rest.split_to(rest.len().min(CHUNK_BYTES));
            if rest.is_empty() {
                receipt.mark_sent();
            }
            (!chunk.is_empty()).then_some(Ok::<_, Infallible>(chunk))
        });
        Ok((headers, Body::from_stream(futures::stream::iter(chunks))).into_response())
    }
}

fn show(format: DataFormat, decoder: &Decoder<'_>, record: &ConsumerRecord) -> Result<String, Failure> {
    let ConsumerRecord { topic, partition, offset, timestamp_ms, .. } = record;
    let [key, value] = [Part::Key, Part::Value].map(|part| show_part(format, decoder, record, part));
    if let Some(why) = decoder.failure().filter(|_| key.is_err() || value.is_err()) {
        return Err(Failure::new(50003, why));
    }
    // Many topics have plain keys beside their structured values.
    let key = key.unwrap_or_else(|_| base64(record.key.as_ref()).to_string());
    let value = value.map_err(|why| {
        let place = format!("format {} at offset {offset} of {topic}-{partition}", format.name());
        let remedy = format!("to skip the record, post the offset {} to positions", offset + 1);
        Failure::new(422, format!("value deserialization error for {place} ({remedy}): {why}"))
    })?;
    let topic = Value::from(&**topic);
    let mut json = format!(
        r#"{{"topic":{topic},"key":{key},"value":{value},"partition":{partition},"offset":{offset},"timestamp":{timestamp_ms}"#
    );
    if !record.headers.is_empty() {
        let headers =
            record.headers.iter().map(|(name, value)| json!({ "name": name, "value": base64(value.as_ref()) }));
        json.extend([r#","headers":"#, &headers.collect::<Value>().to_string()]);
    }
    Ok(json + "}")
}

fn show_part(format: DataFormat, decoder: &Decoder<'_>, record: &ConsumerRecord, part: Part) -> Result<String, String> {
    match (format, if part == Part::Key { &record.key } else { &record.value }) {
        (DataFormat::Binary, data) | (_, data @ None) => Ok(base64(data.as_ref()).to_string()),
        (DataFormat::Json, Some(data)) if data.is_empty() => Ok(Value::Null.to_string()),
        (DataFormat::Json, Some(data)) => RawJson::parse(data).map(|json| json.as_str().to_owned()),
        (DataFormat::Text, Some(data)) => {
            std::str::from_utf8(data).map(|text| Value::from(text).to_string()).map_err(|error| error.to_string())
        }
        (DataFormat::Schema(_), Some(_)) => match decoder.read(record, part) {
            Reading::Decoded(_, json) => Ok(json),
            Reading::Undecoded(why) => Err(why),
            Reading::Plain => Err("it names no schema".to_owned()),
        },
    }
}

fn base64(data: Option<&Bytes>) -> Value {
    data.map(|data| BASE64_STANDARD.encode(data)).into()
}
