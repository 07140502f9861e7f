//! Resends a dead letter to the partition in which it failed.

use axum::extract::State;
use raftsman_client::ConsumerRecord;
use raftsman_client::dead_letter::Origin;
use raftsman_http::query::Query;
use raftsman_http::response::{Failure, HandlerResult};
use raftsman_metadata::{Operation, Resource};

use crate::records::{Place, Status};
use crate::user::ConsoleUser;
use crate::{Shared, produce, queues, records};

pub(crate) async fn resend(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    let (mut record, status) = records::find(&console, &user, &Place::of(&query)?).await?;
    if status != Status::Committed {
        return Err(Failure::bad_request("the dead letter's transaction is open or was aborted"));
    }
    let unnamed = "the record's headers name no original topic and partition: open the record and choose Resend";
    let origin = Origin::of(&record).ok_or_else(|| Failure::bad_request(unnamed))?;
    produce::check_target(&console, &user, &origin.topic)?;
    if let Some(name) = &origin.share_group
        && let Some(response) = queues::resend(&console, &user, name, &record).await?
    {
        return Ok(response);
    }
    if origin.is_reference {
        record = failed_record(&console, &user, &origin, record.timestamp_ms).await?;
    }
    produce::send(user.client, origin.retry(record)).await
}

/// Reads the record that a dead letter refers to. The dead letter itself would be a tombstone.
async fn failed_record(
    console: &Shared,
    user: &ConsoleUser,
    origin: &Origin,
    failed_ms: i64,
) -> Result<ConsumerRecord, Failure> {
    console.authorize(&user.caller, Operation::Read, Resource::Topic(&origin.topic))?;
    let offset =
        origin.offset.ok_or_else(|| Failure::bad_request("the dead letter has no value and names no offset"))?;
    let place = Place { topic: origin.topic.clone(), topic_id: None, partition: origin.partition, offset };
    let (record, status) = records::find(console, user, &place).await?;
    if !Origin::may_have_failed(&record, status, failed_ms) {
        return Err(Failure::bad_request(format!(
            "record {}:{offset} of {} is uncommitted or newer than its dead letter: check it and resend it from there",
            place.partition, place.topic
        )));
    }
    Ok(record)
}
