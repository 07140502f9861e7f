//! One record, by its offset.

use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use raftsman_client::ConsumerRecord;
use raftsman_client::scan::{Status, read_record};
use raftsman_http::query::Query;
use raftsman_http::response::{Failure, HandlerResult, Json};
use raftsman_http::unread;
use raftsman_schemas::registry::wire::Part;
use serde::Deserialize;

use super::content::{Content, Layout, Meaning};
use super::filter::Filter;
use super::view::{Detail, view};
use super::{Turns, partitions};
use crate::Shared;
use crate::schemas::visible_schemas;
use crate::user::ConsoleUser;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Place {
    pub topic: String,
    /// If it is given, a recreated topic is an error.
    pub topic_id: Option<String>,
    pub partition: i32,
    pub offset: i64,
}

impl Place {
    pub fn of(query: &Query) -> Result<Place, Failure> {
        let missing = |name: &str| Failure::bad_request(format!("the parameter {name} is missing"));
        let partition = query.number("partition")?.ok_or_else(|| missing("partition"))?;
        let offset = query.number("offset")?.ok_or_else(|| missing("offset"))?;
        let topic_id = query.get("topic_id").map(str::to_owned);
        Ok(Place { topic: query.need("topic")?.to_owned(), topic_id, partition, offset })
    }
}

pub(crate) async fn record(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    let mut place = Place::of(&query)?;
    let (id, _) = partitions(&console, &place.topic, place.topic_id.as_deref(), None)?;
    place.topic_id = Some(id);
    let (record, status) = find(&console, &user, &place).await?;
    let layout = Layout::of(&query)?;
    let decoder = layout.decoder(visible_schemas(&console, &user));
    decoder.prepare(&record).await;
    let mut view = view(&Content::new(&record, &decoder, &layout), status, Detail::SINGLE);
    view["topicId"] = place.topic_id.into();
    view["epoch"] = record.leader_epoch.into();
    Ok(Json(view))
}

/// A dead letter as lists show it, or `None` if its job does not have the `text`.
pub(crate) async fn brief(
    console: &Shared,
    user: &ConsoleUser,
    record: &ConsumerRecord,
    text: Option<&str>,
) -> Result<Option<serde_json::Value>, Failure> {
    let layout = Layout::of(&Query::default())?;
    let decoder = layout.decoder(visible_schemas(console, user));
    decoder.prepare(record).await;
    let content = Content::new(record, &decoder, &layout);
    Ok(Filter::of_jobs(text).matches(&content).then(|| view(&content, Status::Committed, Detail::LIST)))
}

/// All bytes of a `part`: `key`, `value`, or a header by its position. With `decoded`, all of the
/// JSON that a schema makes of a key or value.
pub(crate) async fn part(State(console): State<Shared>, user: ConsoleUser, query: Query) -> Result<Response, Failure> {
    let name = query.need("part")?;
    let (record, _) = find(&console, &user, &Place::of(&query)?).await?;
    let (bytes, part) = match name {
        "key" => (record.key.clone(), Some(Part::Key)),
        "value" => (record.value.clone(), Some(Part::Value)),
        _ => (name.parse().ok().and_then(|index: usize| record.headers.get(index)?.1.clone()), None),
    };
    let mut bytes = bytes.ok_or_else(|| Failure::not_found(format!("the record has no part {name:?}")))?;
    if query.get("decoded").is_some() {
        let layout = Layout::of(&query)?;
        let decoder = layout.decoder(visible_schemas(&console, &user));
        decoder.prepare(&record).await;
        let rejection = |why| Failure::new(StatusCode::UNPROCESSABLE_ENTITY, format!("it is not decoded: {why}"));
        bytes = match part.map_or(Meaning::Plain, |part| Content::new(&record, &decoder, &layout).decode(part)) {
            Meaning::Decoded(_, json) => Bytes::from(json),
            Meaning::Undecoded(why) => return Err(rejection(why)),
            Meaning::Plain => return Err(rejection("it names no schema".to_owned())),
        };
    }
    let bytes = unread::admit(bytes)
        .ok_or_else(|| Failure::new(StatusCode::SERVICE_UNAVAILABLE, unread::TOO_MANY_LARGE_RESPONSES))?;
    Ok(([(CONTENT_TYPE, "application/octet-stream"), (CACHE_CONTROL, "no-store")], bytes).into_response())
}

pub(crate) async fn find(
    console: &Shared,
    user: &ConsoleUser,
    place: &Place,
) -> Result<(ConsumerRecord, Status), Failure> {
    let locate = || partitions(console, &place.topic, place.topic_id.as_deref(), Some(place.partition));
    let (at, offset) = (locate()?.1.remove(0), place.offset);
    let _turn = Turns::take(&console.turns.searches).await?;
    if let Some(found) = read_record(&user.client, &at, offset).await? {
        // The topic may have been recreated during the read.
        return locate().map(|_| found);
    }
    Err(Failure::not_found(format!(
        "there is no record at offset {offset} of {at}: it was deleted or compacted, or it is the marker of a \
         transaction"
    )))
}
