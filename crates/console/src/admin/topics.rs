//! Creates, changes, empties and deletes the topic that the parameter `name` names.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::body::Body;
use axum::extract::State;
use axum::http::StatusCode;
use raftsman_changes::retention::losses;
use raftsman_changes::topics::{self, is_internal};
use raftsman_changes::trim::{self, Trim};
use raftsman_changes::values::typed_value;
use raftsman_client::{ConfigChange, ConfigResource, NewTopic, OffsetAt, Offsets, ResetTo, ResourceKind};
use raftsman_env::time::Instant;
use raftsman_http::query::Query;
use raftsman_http::response::{Failure, HandlerResult, Json};
use raftsman_types::{TopicId, TopicPartition};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{applied, outcome, parse, rejection};
use crate::Shared;
use crate::feed::now_ms;
use crate::topics::find_same;
use crate::user::ConsoleUser;

/// How long a response waits until this node knows of a new topic.
const CATCHING_UP: Duration = Duration::from_secs(2);

/// The ID of the topic, which must be the parameter `topic_id` if that is given.
fn topic_id(console: &Shared, query: &Query) -> Result<TopicId, Failure> {
    Ok(find_same(&console.metadata.load(), query.need("name")?, query.get("topic_id"))?.id)
}

/// What is missing has the cluster's default.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Creation {
    partitions: Option<i32>,
    replicas: Option<i16>,
    #[serde(default)]
    settings: BTreeMap<String, String>,
    /// More settings, each as `name=value` in a line.
    #[serde(default)]
    lines: String,
}

fn settings_of(mut settings: BTreeMap<String, String>, lines: &str) -> Result<BTreeMap<String, String>, String> {
    for line in lines.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (name, value) =
            line.split_once(['=', ':']).ok_or(format!("“{line}” is not a setting: write name=value"))?;
        if settings.insert(name.trim().to_owned(), value.to_owned()).is_some() {
            return Err(format!("“{}” is set twice", name.trim()));
        }
    }
    for (name, value) in &mut settings {
        *value = typed_value(name, value)?;
    }
    Ok(settings)
}

pub(crate) async fn create(
    State(console): State<Shared>,
    user: ConsoleUser,
    query: Query,
    body: Body,
) -> HandlerResult {
    let Creation { partitions, replicas, settings, lines } = parse(body).await?;
    let settings = settings_of(settings, &lines).map_err(Failure::bad_request)?;
    let name = query.need("name")?.to_owned();
    let topic = NewTopic { name, partitions, replication_factor: replicas, configs: settings, ..NewTopic::default() };
    let created = outcome(user.client.create_topic(&topic, false).await)?;
    // Another broker may have taken the request, and the page opens the topic at this one.
    let deadline = Instant::now() + CATCHING_UP;
    loop {
        let (image, left) = (console.metadata.load(), deadline.saturating_duration_since(Instant::now()));
        if image.topic_by_name(&topic.name).is_some()
            || !console.metadata.wait_for_version(image.version + 1, left).await
        {
            return Ok(created);
        }
    }
}

/// Without a value, the setting returns to its default.
fn change(name: String, value: Option<&str>) -> Result<ConfigChange, Failure> {
    let Some(value) = value else { return Ok(ConfigChange::Delete(name)) };
    let value = typed_value(&name, value).map_err(Failure::bad_request)?;
    Ok(ConfigChange::Set(name, value))
}

async fn losses_of(user: &ConsoleUser, name: &str, changes: &[ConfigChange]) -> Result<Vec<String>, Failure> {
    let topic = topics::find(&user.client, name).await.map_err(rejection)?;
    Ok(losses(&user.client, (name, &topic), changes, now_ms()).await)
}

/// Says how the `value` of a `setting` is read, and what it deletes. `use_default` replaces the value.
pub(crate) async fn preview_setting(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    topic_id(&console, &query)?;
    let value = query.get("use_default").is_none().then(|| query.get("value").unwrap_or_default());
    let change = change(query.need("setting")?.to_owned(), value)?;
    let value = if let ConfigChange::Set(_, value) = &change { Some(value.clone()) } else { None };
    Ok(Json(json!({ "value": value, "losses": losses_of(&user, query.need("name")?, &[change]).await? })))
}

/// The body has a value for each setting to change; `null` restores the default. A change that can delete records
/// needs the parameter `accepts_loss`.
pub(crate) async fn configure(
    State(console): State<Shared>,
    user: ConsoleUser,
    query: Query,
    body: Body,
) -> HandlerResult {
    let (name, settings): (_, BTreeMap<String, Option<String>>) = (query.need("name")?, parse(body).await?);
    let changes = settings.into_iter().map(|(name, value)| change(name, value.as_deref()));
    let changes = changes.collect::<Result<Vec<_>, _>>()?;
    topic_id(&console, &query)?;
    if query.get("accepts_loss").is_none() && !losses_of(&user, name, &changes).await?.is_empty() {
        let why = "nothing was changed, because this can delete records: confirm it first";
        return Err(Failure::new(StatusCode::CONFLICT, why));
    }
    let topic = ConfigResource { kind: ResourceKind::Topic, name: name.to_owned() };
    outcome(user.client.alter_configs(&topic, &changes).await)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Growth {
    total: i32,
}

pub(crate) async fn add_partitions(
    State(console): State<Shared>,
    user: ConsoleUser,
    query: Query,
    body: Body,
) -> HandlerResult {
    let Growth { total } = parse(body).await?;
    topic_id(&console, &query)?;
    outcome(user.client.create_partitions(query.need("name")?, total).await)
}

/// Counts the records `before` an offset, or all. `cuts` is the body for [`delete_records`].
pub(crate) async fn preview_trim(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    let name = query.need("name")?;
    topic_id(&console, &query)?;
    trim::check_topic(&user.client, name).await.map_err(rejection)?;
    let topic = topics::find(&user.client, name).await.map_err(rejection)?;
    let before = query.number("before")?.map_or(ResetTo::Log(OffsetAt::Latest), ResetTo::Offset);
    let numbers = Vec::from_iter(query.number("partition")?);
    let trim = Trim::preview(&user.client, (name, &topic), &numbers, before, now_ms()).await.map_err(rejection)?;
    let cuts = Value::from_iter(trim.cuts().into_iter().map(|(at, offset)| (at.partition.to_string(), offset)));
    Ok(Json(json!({ "records": trim.records(), "cuts": cuts, "note": trim.note })))
}

/// The body has the first offset that stays, by partition.
pub(crate) async fn delete_records(
    State(console): State<Shared>,
    user: ConsoleUser,
    query: Query,
    body: Body,
) -> HandlerResult {
    let (name, cuts): (_, BTreeMap<i32, i64>) = (query.need("name")?, parse(body).await?);
    if cuts.is_empty() || cuts.values().any(|offset| *offset < 0) {
        return Err(Failure::bad_request("a deletion needs offsets, and none may be negative"));
    }
    let id = topic_id(&console, &query)?;
    trim::check_topic(&user.client, name).await.map_err(rejection)?;
    let cut = |(partition, offset)| (TopicPartition { topic: name.into(), partition }, offset);
    applied(trim::apply(&user.client, name, id, &Offsets::from_iter(cuts.into_iter().map(cut))).await)
}

pub(crate) async fn delete(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    let name = query.need("name")?;
    if is_internal(name) {
        let message =
            format!("the cluster keeps its own state in {name}; only `raftsman topics delete --force` deletes it");
        return Err(Failure::new(StatusCode::CONFLICT, message));
    }
    let id = topic_id(&console, &query)?;
    topics::check_not_recreated(&user.client, name, id, "it was not deleted").await.map_err(rejection)?;
    outcome(user.client.delete_topic(name).await)
}
