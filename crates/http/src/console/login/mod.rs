//! Console authentication: a client certificate, or a cluster user's name and password, which are
//! exchanged for a session cookie.

mod sessions;

use std::time::Instant;

use axum::Extension;
use axum::body::{Body, to_bytes};
use axum::extract::State;
use axum::http::header::{COOKIE, ORIGIN, RETRY_AFTER, SET_COOKIE};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use parking_lot::Mutex;
use raftsman_metadata::MetadataImage;
use raftsman_net::listener::IsEncrypted;
use raftsman_types::{BrokerId, Caller, Principal};
use serde::Deserialize;
use serde_json::json;

use self::sessions::{LIFETIME, Sessions};
use super::Shared;
use super::response::{Failure, Json};
use crate::passwords::{Credential, Passwords, Rejection, credential_of};

const BODY_BYTES: usize = 8 << 10;

pub(crate) struct Logins {
    passwords: Passwords,
    /// Browsers share cookies among the ports of a host, so the name has the node's id.
    cookie_name: String,
    sessions: Mutex<Sessions<Credential>>,
}

/// Marks a request whose user is that of a session.
#[derive(Clone, Copy)]
pub(crate) struct HasSession;

impl Logins {
    pub fn new(node_id: BrokerId, passwords: Passwords) -> Logins {
        Logins { passwords, cookie_name: format!("raftsman-session-{node_id}"), sessions: Mutex::new(Sessions::new()) }
    }

    /// The user of the request's session.
    pub fn user(&self, headers: &HeaderMap, image: &MetadataImage) -> Option<Principal> {
        let user = |token| self.sessions.lock().user(token, |user| credential_of(image, user), Instant::now());
        self.tokens(headers).find_map(user).map(Principal::User)
    }

    /// The response to a request without a user. The page shows its login form for it.
    pub fn demand(&self) -> Response {
        let message = match self.passwords.is_empty() {
            false => "log in with a user of this cluster",
            true => {
                "this cluster has no users with passwords, so the console needs a client certificate: give it TLS with \
                 listener.name.console.ssl.keystore.location and listener.name.console.ssl.client.auth=required, and \
                 import your certificate into the browser"
            }
        };
        let body = json!({ "error": message, "takesPasswords": !self.passwords.is_empty() });
        (StatusCode::UNAUTHORIZED, Json(body)).into_response()
    }

    fn tokens<'a>(&'a self, headers: &'a HeaderMap) -> impl Iterator<Item = &'a str> {
        let lines = headers.get_all(COOKIE).into_iter().filter_map(|line| line.to_str().ok());
        let cookies = lines.flat_map(|line| line.split(';'));
        cookies.filter_map(|cookie| cookie.trim().strip_prefix(&self.cookie_name)?.strip_prefix('='))
    }

    /// Without `Path`, a cookie is only sent to `api/`, also behind a proxy with a path prefix.
    fn cookie(&self, token: &str, seconds: u64, is_secure: bool) -> String {
        let secure = if is_secure { "; Secure" } else { "" };
        format!("{}={token}; Max-Age={seconds}; HttpOnly; SameSite=Strict{secure}", self.cookie_name)
    }
}

#[derive(Deserialize)]
struct NameAndPassword {
    name: String,
    password: String,
}

fn logins_of(console: &Shared) -> Result<&Logins, Failure> {
    console.logins.as_ref().ok_or_else(|| Failure::not_found("this console has no login: reload the page"))
}

pub(crate) async fn log_in(
    State(console): State<Shared>,
    Extension(caller): Extension<Caller>,
    Extension(IsEncrypted(is_encrypted)): Extension<IsEncrypted>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, Failure> {
    let logins = logins_of(&console)?;
    // The parser's message could quote the password.
    let given = to_bytes(body, BODY_BYTES)
        .await
        .ok()
        .and_then(|body| serde_json::from_slice(body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&body)).ok());
    let NameAndPassword { name, password } =
        given.ok_or_else(|| Failure::bad_request(r#"a login is {"name": "...", "password": "..."}"#))?;
    logins.passwords.wait_for_users().await;
    // Read before the check, so that a password that is changed meanwhile ends the session.
    let credential = credential_of(&console.metadata.load(), &name);
    match logins.passwords.check(&caller, &name, &password).await {
        Ok(()) => {}
        Err(wrong @ Rejection::Wrong) => return Err(Failure::new(StatusCode::UNAUTHORIZED, wrong.message())),
        Err(starting @ Rejection::Starting) => {
            return Err(Failure::new(StatusCode::SERVICE_UNAVAILABLE, starting.message()));
        }
        Err(too_many @ Rejection::TooMany { seconds }) => {
            let failure = Failure::new(StatusCode::TOO_MANY_REQUESTS, too_many.message());
            return Ok(([(RETRY_AFTER, seconds.to_string())], failure).into_response());
        }
    }
    let token = logins.sessions.lock().begin(&name, credential, Instant::now());
    // A proxy in front of the console may have ended TLS.
    let is_secure = is_encrypted || headers.get(ORIGIN).is_some_and(|origin| origin.as_bytes().starts_with(b"https:"));
    let cookie = logins.cookie(&token, LIFETIME.as_secs(), is_secure);
    Ok(([(SET_COOKIE, cookie)], Json(json!({ "user": name }))).into_response())
}

pub(crate) async fn log_out(
    State(console): State<Shared>,
    Extension(caller): Extension<Caller>,
    headers: HeaderMap,
) -> Result<Response, Failure> {
    let logins = logins_of(&console)?;
    for user in logins.tokens(&headers).filter_map(|token| logins.sessions.lock().end(token)) {
        let (principal, address) = (Principal::User(user).to_string(), caller.host());
        tracing::info!(
            target: "raftsman_audit::login",
            principal = principal.as_str(),
            address = address.as_str(),
            listener = "console",
            "audit: logout"
        );
    }
    Ok(([(SET_COOKIE, logins.cookie("", 0, false))], Json(json!({}))).into_response())
}
