//! Resets the offsets of the group that the parameter `name` names, or deletes it. A reset has two
//! requests, so that exactly the offsets of the preview are committed.

use std::collections::{BTreeMap, BTreeSet};

use axum::body::Body;
use axum::extract::State;
use raftsman_changes::groups::{check_deletion, check_inactive, find};
use raftsman_changes::reset::{Move, Reset, ResetRequest};
use raftsman_client::{OffsetAt, ResetTo};
use raftsman_http::query::Query;
use raftsman_http::response::{Failure, HandlerResult, Json};
use raftsman_metadata::{Operation, Resource};
use raftsman_types::TopicPartition;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{applied, outcome, parse_up_to, rejection};
use crate::feed::now_ms;
use crate::user::ConsoleUser;
use crate::{Shared, topics};

/// Partitions in one preview. Their offsets fit into one body.
const PARTITIONS: usize = 10_000;

fn target(query: &Query) -> Result<ResetTo, Failure> {
    let value = || query.number::<i64>("value")?.ok_or_else(|| Failure::bad_request("the parameter value is missing"));
    Ok(match query.need("to")? {
        "earliest" => ResetTo::Log(OffsetAt::Earliest),
        "latest" => ResetTo::Log(OffsetAt::Latest),
        // In ListOffsets, negative times have other meanings.
        "time" => ResetTo::Log(OffsetAt::Time(value()?.max(0))),
        "offset" => ResetTo::Offset(value()?),
        "shift" => ResetTo::Shift(value()?),
        other => {
            return Err(Failure::bad_request(format!(
                "to must be earliest, latest, time, offset or shift, not {other:?}"
            )));
        }
    })
}

/// Shows where a reset would move the offsets. `obstacle` says why it cannot be committed now.
pub(crate) async fn preview(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    let (name, to) = (query.need("name")?, target(&query)?);
    let topics = Vec::from_iter(query.get("topic").map(str::to_owned));
    for topic in &topics {
        console.authorize(&user.caller, Operation::Describe, Resource::Topic(topic))?;
        topics::find(&console.metadata.load(), topic)?;
    }
    let group = find(&user.client, name).await?;
    let partitions = Vec::from_iter(query.number("partition")?);
    let request = ResetRequest { group: name, to, topics: &topics, partitions: &partitions };
    let reset = Reset::preview(&user.client, &request, group.as_ref(), now_ms()).await.map_err(rejection)?;
    if reset.moves.len() > PARTITIONS {
        let advice = "name a topic, or use `raftsman groups reset`";
        return Err(Failure::bad_request(format!("the reset covers more than {PARTITIONS} partitions: {advice}")));
    }
    let rows = reset.moves.iter().map(|(at, Move { current, offset, adjustment })| {
        let note = adjustment.map(|adjustment| adjustment.to_string());
        json!({ "topic": &*at.topic, "partition": at.partition, "current": current, "offset": offset, "note": note })
    });
    Ok(Json(json!({
        "offsets": rows.collect::<Value>(),
        "topicIds": Value::from_iter(reset.topic_ids.iter().map(|(topic, id)| (topic.as_str(), id.to_string()))),
        "passedOver": reset.passed_over,
        "notes": reset.notes,
        "obstacle": group.iter().try_for_each(check_inactive).err().map(|why| why.to_string()),
    })))
}

/// A reset lists every partition of the group.
const RESET_BYTES: usize = 4 << 20;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Previewed {
    offsets: Vec<NewOffset>,
    #[serde(default)]
    topic_ids: BTreeMap<String, String>,
}

#[derive(Deserialize)]
struct NewOffset {
    topic: String,
    partition: i32,
    current: Option<i64>,
    offset: i64,
}

/// Commits offsets. The body is the response of [`preview`].
pub(crate) async fn reset(State(console): State<Shared>, user: ConsoleUser, query: Query, body: Body) -> HandlerResult {
    let (name, Previewed { offsets, topic_ids }) = (query.need("name")?, parse_up_to(body, RESET_BYTES).await?);
    if offsets.is_empty() || offsets.iter().any(|new| new.offset < 0) {
        return Err(Failure::bad_request("a reset needs offsets, and none may be negative"));
    }
    // The coordinator would commit the other offsets, and leave the reset half done.
    for topic in offsets.iter().map(|new| new.topic.as_str()).collect::<BTreeSet<_>>() {
        console.authorize(&user.caller, Operation::Read, Resource::Topic(topic))?;
    }
    let (image, mut reset) = (console.metadata.load(), Reset::default());
    for NewOffset { topic: name, partition, current, offset } in offsets {
        let topic = topics::find_same(&image, &name, topic_ids.get(&name).map(String::as_str))?;
        if topic.partition(partition).is_none() {
            return Err(Failure::not_found(format!(
                "the topic {name} has no partition {partition}, so nothing was reset"
            )));
        }
        let at = TopicPartition { topic: topic.name.clone(), partition };
        reset.moves.insert(at, Move { current, offset, adjustment: None });
        reset.topic_ids.insert(name, topic.id);
    }
    applied(reset.apply(&user.client, name).await)
}

/// The number of offsets in each topic that [`delete`] would delete, or else why it would fail.
pub(crate) async fn preview_deletion(user: ConsoleUser, query: Query) -> HandlerResult {
    let name = query.need("name")?;
    check_deletion(&user.client, name).await.map_err(rejection)?;
    let group = find(&user.client, name).await?;
    group.iter().try_for_each(check_inactive).map_err(rejection)?;
    let mut offsets = BTreeMap::<&str, usize>::new();
    for at in group.iter().flat_map(|group| group.committed.keys()) {
        *offsets.entry(&at.topic).or_default() += 1;
    }
    let has_hidden_topics = group.as_ref().is_some_and(|group| group.coverage.has_hidden_topics);
    Ok(Json(json!({ "offsets": offsets, "hasHiddenTopics": has_hidden_topics })))
}

pub(crate) async fn delete(user: ConsoleUser, query: Query) -> HandlerResult {
    let name = query.need("name")?;
    check_deletion(&user.client, name).await.map_err(rejection)?;
    outcome(user.client.delete_group(name).await)
}
