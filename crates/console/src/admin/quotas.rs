//! Quotas of users, client ids and addresses.

use std::collections::BTreeMap;

use axum::body::Body;
use raftsman_changes::principals::user_name;
use raftsman_changes::values::Scope;
use raftsman_client::QuotaEntity;
use raftsman_http::query::Query;
use raftsman_http::response::{Failure, HandlerResult, Json};
use serde::Deserialize;
use serde_json::json;

use super::{listing, outcome, parse};
use crate::user::ConsoleUser;

const DEFAULT_ENTITY: &str = "*";

pub(crate) async fn list(user: ConsoleUser, query: Query) -> HandlerResult {
    let quotas = user.client.describe_quotas(&[]).await?.into_iter();
    Ok(Json(listing(quotas.map(|(entity, limits)| json!({ "entity": entity, "limits": limits })), &query)))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Change {
    entity: QuotaEntity,
    /// Whether the entity's names are as a person has typed them, and not those of an existing quota.
    #[serde(default)]
    is_typed: bool,
    /// As they were typed. An empty text removes a limit. Limits that are not named stay.
    limits: BTreeMap<String, String>,
}

pub(crate) async fn change(user: ConsoleUser, body: Body) -> HandlerResult {
    let Change { mut entity, is_typed, limits } = parse(body).await?;
    for (kind, name) in entity.iter_mut().filter(|_| is_typed) {
        let typed = name.as_deref().unwrap_or(DEFAULT_ENTITY).trim();
        let is_user = kind == raftsman_metadata::QuotaEntity::USER;
        let read = if is_user { user_name(typed).map_err(Failure::bad_request)? } else { typed.to_owned() };
        *name = Some(read).filter(|name| name != DEFAULT_ENTITY);
    }
    let mut amounts = Vec::new();
    for (key, text) in &limits {
        let amount = (!text.trim().is_empty()).then(|| Scope::Quota.normalize_value(key, text)).transpose();
        let amount = amount.map_err(|expected| Failure::bad_request(format!("the limit {key} must be {expected}")))?;
        amounts.push((key.as_str(), amount.and_then(|number| number.parse().ok())));
    }
    outcome(user.client.alter_quotas(&entity, &amounts).await)
}
