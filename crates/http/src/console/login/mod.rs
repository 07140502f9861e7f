//! The login of a closed cluster's console: a client certificate, or the name and password of one
//! of the cluster's users, for which the browser gets a cookie.

mod attempts;
mod sessions;

use std::sync::Arc;
use std::time::Instant;

use axum::Extension;
use axum::body::{Body, to_bytes};
use axum::extract::State;
use axum::http::header::{COOKIE, ORIGIN, RETRY_AFTER, SET_COOKIE};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use parking_lot::Mutex;
use raftsman_metadata::MetadataImage;
use raftsman_net::SaslServer;
use raftsman_net::listener::IsEncrypted;
use raftsman_types::{BrokerId, Caller, Principal, ScramCredential, ScramMechanism};
use serde::Deserialize;
use serde_json::json;

use self::attempts::Attempts;
use self::sessions::{LIFETIME, Sessions};
use super::Shared;
use super::answer::{Failure, Json};

const BODY_BYTES: usize = 8 << 10;

/// A user's SCRAM credentials. Passwords for PLAIN change only with a restart, which ends all
/// sessions.
type Credential = [Option<Arc<ScramCredential>>; 2];

pub(crate) struct Logins {
    /// The listeners whose users may log in.
    listeners: Vec<Arc<SaslServer>>,
    /// Browsers share cookies among the ports of a host, so the name has the node's id.
    cookie_name: String,
    sessions: Mutex<Sessions<Credential>>,
    attempts: Mutex<Attempts>,
}

/// Marks a request whose user is that of a session.
#[derive(Clone, Copy)]
pub(crate) struct HasSession;

impl Logins {
    pub fn new(node_id: BrokerId, mut listeners: Vec<Arc<SaslServer>>) -> Logins {
        listeners.retain(|listener| listener.takes_passwords());
        Logins {
            listeners,
            cookie_name: format!("raftsman-session-{node_id}"),
            sessions: Mutex::new(Sessions::new()),
            attempts: Mutex::default(),
        }
    }

    /// The user of the request's session.
    pub fn user(&self, headers: &HeaderMap, image: &MetadataImage) -> Option<Principal> {
        let user = |token| self.sessions.lock().user(token, |user| credential_of(image, user), Instant::now());
        self.tokens(headers).find_map(user).map(Principal::User)
    }

    /// The answer to a request without a user. The page shows its login form for it.
    pub fn demand(&self) -> Response {
        let message = match self.listeners.is_empty() {
            false => "log in with a user of this cluster",
            true => {
                "this cluster has no users with passwords, so the console needs a client certificate: give it TLS with \
                 listener.name.console.ssl.keystore.location and listener.name.console.ssl.client.auth=required, and \
                 import your certificate into the browser"
            }
        };
        let body = json!({ "error": message, "takesPasswords": !self.listeners.is_empty() });
        (StatusCode::UNAUTHORIZED, Json(body)).into_response()
    }

    fn tokens<'a>(&'a self, headers: &'a HeaderMap) -> impl Iterator<Item = &'a str> {
        let lines = headers.get_all(COOKIE).into_iter().filter_map(|line| line.to_str().ok());
        let cookies = lines.flat_map(|line| line.split(';'));
        cookies.filter_map(|cookie| cookie.trim().strip_prefix(&self.cookie_name)?.strip_prefix('='))
    }

    /// Without `Path`, a cookie is only sent to `api/`, also behind a proxy in a folder.
    fn cookie(&self, token: &str, seconds: u64, is_secure: bool) -> String {
        let secure = if is_secure { "; Secure" } else { "" };
        format!("{}={token}; Max-Age={seconds}; HttpOnly; SameSite=Strict{secure}", self.cookie_name)
    }
}

fn credential_of(image: &MetadataImage, user: &str) -> Credential {
    ScramMechanism::ALL.map(|mechanism| image.scram_users.get(&(user.into(), mechanism)).cloned())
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
    let given = to_bytes(body, BODY_BYTES).await.ok().and_then(|body| serde_json::from_slice(&body).ok());
    let NameAndPassword { name, password } =
        given.ok_or_else(|| Failure::bad_request(r#"a login is {"name": "...", "password": "..."}"#))?;
    let attempt = logins.attempts.lock().begin(caller.address, Instant::now());
    let attempt = match attempt {
        Ok(attempt) => attempt,
        Err(wait) => {
            let seconds = wait.as_secs() + 1;
            let message = format!("too many wrong passwords from this address: try again in {seconds} s");
            let failure = Failure::new(StatusCode::TOO_MANY_REQUESTS, message);
            return Ok(([(RETRY_AFTER, seconds.to_string())], failure).into_response());
        }
    };
    // Read before the check, so that a password that is changed meanwhile ends the session.
    let credential = credential_of(&console.metadata.load(), &name);
    if !SaslServer::check_password(&logins.listeners, &name, &password, caller.address).await {
        return Err(Failure::new(StatusCode::UNAUTHORIZED, "the name or the password is wrong"));
    }
    logins.attempts.lock().forgive(&attempt);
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
