//! Users with SCRAM passwords.

use axum::body::Body;
use axum::http::StatusCode;
use raftsman_changes::principals::{check_user_deletion, new_user_name};
use raftsman_http::query::Query;
use raftsman_http::response::{Failure, HandlerResult, Json};
use raftsman_types::ScramMechanism;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{listing, outcome, parse, rejection};
use crate::user::ConsoleUser;

/// Longer passwords might not fit into a login.
const PASSWORD_BYTES: usize = 1024;

pub(crate) async fn list(user: ConsoleUser, query: Query) -> HandlerResult {
    let mut rows = Vec::new();
    for (name, credentials) in user.client.describe_scram(&[]).await? {
        let mechanisms = credentials?.into_iter().filter_map(|it| ScramMechanism::from_code(it.mechanism));
        rows.push(json!({ "name": name, "mechanisms": mechanisms.map(ScramMechanism::name).collect::<Value>() }));
    }
    Ok(Json(listing(rows.into_iter(), &query)))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct NewPassword {
    password: String,
    mechanisms: Vec<String>,
    /// Rejects replacing the password of a user that exists.
    #[serde(default)]
    is_new: bool,
}

/// Creates the user `name`, or replaces the user's password.
pub(crate) async fn set_password(user: ConsoleUser, query: Query, body: Body) -> HandlerResult {
    // The parser's message could quote the password.
    let unreadable = |_| Failure::bad_request(r#"a user is {"password": "...", "mechanisms": ["SCRAM-SHA-512"]}"#);
    let NewPassword { password, mechanisms, is_new } = parse(body).await.map_err(unreadable)?;
    let typed = query.need("name")?;
    let name = &if is_new { new_user_name(typed).map_err(Failure::bad_request)? } else { typed.to_owned() };
    let mechanisms: Option<Vec<_>> = mechanisms.iter().map(|name| ScramMechanism::from_name(name)).collect();
    let Some(mechanisms) = mechanisms.filter(|chosen| !chosen.is_empty() && !password.is_empty()) else {
        return Err(Failure::bad_request("a user needs a password, and SCRAM-SHA-256, SCRAM-SHA-512 or both"));
    };
    if password.len() > PASSWORD_BYTES {
        return Err(Failure::bad_request(format!("a password has at most {PASSWORD_BYTES} bytes")));
    }
    if is_new && !user.client.scram_of(name).await?.is_empty() {
        let message = format!("the user {name:?} exists: choose another name, or change that user's password");
        return Err(Failure::new(StatusCode::CONFLICT, message));
    }
    outcome(user.client.replace_scram(name, &mechanisms, &password).await)
}

pub(crate) async fn delete(user: ConsoleUser, query: Query) -> HandlerResult {
    let name = query.need("name")?;
    check_user_deletion(name, &user.caller.principal.to_string()).map_err(rejection)?;
    match user.client.delete_user(name).await {
        Ok(false) => Err(Failure::not_found(format!("there is no user {name:?} with a SCRAM password"))),
        deleted => outcome(deleted.map(drop)),
    }
}
