//! Changes topics, groups, users, ACLs and quotas. Each change is an ordinary Kafka request on
//! behalf of the console user, so the cluster validates, authorizes and logs it. The router has
//! checked before that the console may write. A GET of a change's route previews it. The decisions are those of
//! `raftsman_changes`.

pub(crate) mod acls;
pub(crate) mod groups;
pub(crate) mod quotas;
pub(crate) mod subjects;
pub(crate) mod topics;
pub(crate) mod typed;
pub(crate) mod users;

use axum::body::{Body, to_bytes};
use axum::http::StatusCode;
use raftsman_changes::ChangeError;
use raftsman_client::ClientError;
use raftsman_http::query::Query;
use raftsman_http::response::{Failure, HandlerResult, Json};
use raftsman_types::ErrorCode;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// The client, the broker and the controller each copy every setting or rule of a request.
const BODY_BYTES: usize = 512 << 10;
/// Users, ACLs or quotas in one response.
const LISTED: usize = 2_000;

pub(super) async fn parse<T: DeserializeOwned>(body: Body) -> Result<T, Failure> {
    parse_up_to(body, BODY_BYTES).await
}

async fn parse_up_to<T: DeserializeOwned>(body: Body, limit: usize) -> Result<T, Failure> {
    let too_large = |_| Failure::bad_request(format!("the request body is incomplete or exceeds {limit} bytes"));
    let body = to_bytes(body, limit).await.map_err(too_large)?;
    serde_json::from_slice(body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&body))
        .map_err(|error| Failure::bad_request(format!("invalid request body: {error}")))
}

/// Distinguishes a rejection from a lost response, after which the change may have been made.
pub(super) fn outcome(result: Result<(), ClientError>) -> HandlerResult {
    use ErrorCode::*;
    let Err(error) = result else { return Ok(Json(json!({}))) };
    Err(match error.code() {
        Some(NonEmptyGroup | UnknownMemberId | RebalanceInProgress) => {
            Failure::new(StatusCode::CONFLICT, "the group has members: stop its consumers first")
        }
        Some(GroupIdNotFound) => Failure::not_found("there is no such group; it may have been deleted"),
        Some(UnknownTopicOrPartition) => Failure::not_found("there is no such topic or partition"),
        Some(TopicAlreadyExists) => Failure::new(StatusCode::CONFLICT, error.to_string()),
        Some(ThrottlingQuotaExceeded) => Failure::new(StatusCode::TOO_MANY_REQUESTS, error.to_string()),
        Some(code) if !code.is_retriable() => Failure::of_client(&error, StatusCode::BAD_REQUEST),
        _ if matches!(error, ClientError::Encode(_)) => Failure::bad_request(error.to_string()),
        _ => Failure::new(
            StatusCode::BAD_GATEWAY,
            format!("the cluster has not confirmed the change, which may still take effect: {error}"),
        ),
    })
}

/// The failure of a preview, or of a check before a change.
fn rejection(error: ChangeError) -> Failure {
    match error {
        ChangeError::Client(error) => error.into(),
        ChangeError::NotFound(why) => Failure::not_found(why),
        ChangeError::Rejected(why) | ChangeError::Outdated(why) => Failure::new(StatusCode::CONFLICT, why),
        ChangeError::NeedsTopic(why) => Failure::bad_request(format!("{why}: name a topic")),
        ChangeError::Invalid(_) | ChangeError::NeedsPartition | ChangeError::BeyondEnd { .. } => {
            Failure::bad_request(error.to_string())
        }
    }
}

/// The [`outcome`] of a change that has checks of its own.
fn applied(result: Result<(), ChangeError>) -> HandlerResult {
    match result {
        Ok(()) => outcome(Ok(())),
        Err(ChangeError::Client(error)) => outcome(Err(error)),
        Err(error) => Err(rejection(error)),
    }
}

/// The first rows that have the parameter `find` in one of their texts, and the number of all such.
fn listing(rows: impl Iterator<Item = Value>, query: &Query) -> Value {
    let find = query.get("find").unwrap_or_default().trim().to_lowercase();
    let mut found = rows.filter(|row| find.is_empty() || mentions(row, &find));
    let shown: Vec<Value> = found.by_ref().take(LISTED).collect();
    json!({ "found": shown.len() + found.count(), "rows": shown })
}

fn mentions(value: &Value, find: &str) -> bool {
    match value {
        Value::String(text) => text.to_lowercase().contains(find),
        Value::Object(fields) => fields.values().any(|field| mentions(field, find)),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_response_is_not_called_a_rejection() {
        let server = |code| ClientError::Server { code, message: "why".to_owned() };
        for (error, status, words) in [
            (server(ErrorCode::InvalidConfig), "400", "\"why"),
            (server(ErrorCode::TopicAuthorizationFailed), "403", "\"why"),
            (server(ErrorCode::UnknownTopicOrPartition), "404", "no such topic"),
            (server(ErrorCode::NonEmptyGroup), "409", "stop its consumers"),
            (server(ErrorCode::RequestTimedOut), "502", "may still take effect"),
            (ClientError::TimedOut { ms: 1, what: String::new() }, "502", "may still take effect"),
        ] {
            let failure = format!("{:?}", outcome(Err(error)).unwrap_err());
            assert!(failure.contains(status) && failure.contains(words), "{failure}");
        }
    }

    #[test]
    fn a_filter_finds_rows_beyond_the_limit() {
        let list = |uri: &str| {
            let rows = (0..=LISTED).map(|n| json!({ "entity": { "user": format!("User-{n}") } }));
            let listed = listing(rows, &Query::of(&uri.parse().unwrap()));
            (listed["rows"].as_array().unwrap().len(), listed["found"].clone())
        };
        assert_eq!(list("/"), (LISTED, json!(LISTED + 1)));
        assert_eq!(list("/?find=+uSER-2000"), (1, json!(1)));
    }
}
