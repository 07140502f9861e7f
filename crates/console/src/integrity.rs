//! Corruption, repairs, quarantine and the last scrub of each broker.

use futures::future::join_all;
use raftsman_http::response::{HandlerResult, Json};
use raftsman_metadata::Resource;
use raftsman_protocol::messages::describe_integrity::{DescribeIntegrityResponse, DescribedCorruption};
use raftsman_types::ErrorCode;
use serde_json::{Value, json};

use crate::user::ConsoleUser;

/// The list is empty for users who may not describe the cluster.
pub(crate) async fn integrity(user: ConsoleUser) -> HandlerResult {
    if !user.may_describe(Resource::Cluster) {
        return Ok(Json(json!({ "brokers": [] })));
    }
    let client = &user.client;
    let known = client.refresh(client.metadata().version, &[]).await?;
    let user = &user;
    let brokers = known.brokers.keys().map(|id| async move {
        match client.describe_integrity(Some(*id), false).await {
            Ok(response) => describe(*id, &response, user),
            Err(error) => {
                tracing::debug!("the console cannot check broker {id} for corruption: {error}");
                let is_old = error.code() == Some(ErrorCode::UnsupportedVersion);
                json!({ "broker": id, "ranges": [], "unknown": if is_old { "old" } else { "silent" } })
            }
        }
    });
    Ok(Json(json!({ "brokers": join_all(brokers).await })))
}

fn describe(id: i32, response: &DescribeIntegrityResponse, user: &ConsoleUser) -> Value {
    let range = |range: &DescribedCorruption| {
        let DescribedCorruption { topic, partition, start_offset, end_offset, message, is_unrecoverable, .. } = range;
        let offsets = (start_offset < end_offset).then(|| format!(", offsets {start_offset}-{}", end_offset - 1));
        let text = match user.may_describe(Resource::Topic(topic)) {
            true => format!("{topic}-{partition}{}: {message}", offsets.unwrap_or_default()),
            false => "records of a topic that you may not describe".to_owned(),
        };
        json!({ "text": text, "isUnrecoverable": is_unrecoverable })
    };
    let scrub = json!({
        "isEnabled": response.scrub_interval_ms >= 0,
        "age": (response.last_scrub_age_ms >= 0).then_some(response.last_scrub_age_ms),
        "isOverdue": response.is_scrub_overdue,
        "found": response.found_count,
        "repaired": response.repaired_count,
        "quarantinedBytes": response.quarantined_bytes,
    });
    json!({ "broker": id, "ranges": response.corrupt_ranges.iter().map(range).collect::<Value>(), "scrub": scrub })
}
