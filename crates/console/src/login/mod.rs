//! Console authentication: a client certificate, a bearer token, or a session cookie. A session begins with a cluster
//! user's name and password, or with `single_sign_on`.

mod pending;
mod sessions;
pub(crate) mod single_sign_on;

use std::sync::Arc;

use axum::Extension;
use axum::body::{Body, to_bytes};
use axum::extract::State;
use axum::http::header::{COOKIE, ORIGIN, RETRY_AFTER, SET_COOKIE};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use raftsman_config::SingleSignOn;
use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_http::bearer::BearerTokens;
use raftsman_http::passwords::{Credential, Passwords, Rejection, credential_of};
use raftsman_http::response::{Failure, Json};
use raftsman_metadata::MetadataImage;
use raftsman_net::listener::IsEncrypted;
use raftsman_sasl::IdToken;
use raftsman_types::{BrokerId, Caller, Principal};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use self::sessions::{LIFETIME, Sessions};
use self::single_sign_on::RelyingParty;
use crate::Shared;

const BODY_BYTES: usize = 8 << 10;
const COOKIE_PREFIX: &str = "raftsman-session-";

pub(crate) struct Logins {
    passwords: Passwords,
    bearer_tokens: BearerTokens,
    relying_party: Option<RelyingParty>,
    /// Browsers share cookies among the ports of a host, so the name has the node's id.
    cookie_name: String,
    sessions: Mutex<Sessions<Credential>>,
}

/// Marks a request whose user is that of a session. It has the provider's claims after single sign-on.
#[derive(Clone)]
pub(crate) struct HasSession(pub Option<Arc<IdToken>>);

fn cookies(headers: &HeaderMap) -> impl Iterator<Item = (&str, &str)> {
    let lines = headers.get_all(COOKIE).into_iter().filter_map(|line| line.to_str().ok());
    lines.flat_map(|line| line.split(';')).filter_map(|cookie| cookie.trim().split_once('='))
}

impl Logins {
    pub fn new(
        node_id: BrokerId,
        passwords: Passwords,
        bearer_tokens: BearerTokens,
        single_sign_on: Option<SingleSignOn>,
    ) -> Logins {
        Logins {
            passwords,
            bearer_tokens,
            relying_party: single_sign_on.map(RelyingParty::new),
            cookie_name: format!("{COOKIE_PREFIX}{node_id}"),
            sessions: Mutex::new(Sessions::new()),
        }
    }

    /// The user of the request's session, or else of its bearer token. The session comes first, because a reverse proxy
    /// may add a token of its own.
    ///
    /// # Errors
    /// The response for a request without a user.
    pub async fn identify(
        &self,
        caller: &Caller,
        headers: &HeaderMap,
        image: &MetadataImage,
    ) -> Result<(Caller, Option<HasSession>), Box<Response>> {
        for token in self.tokens(headers) {
            let mut sessions = self.sessions.lock();
            if let Some(name) = sessions.user(token, |user| credential_of(image, user), Instant::now()) {
                let claims = sessions.claims(token);
                if let Some(party) = self.relying_party.as_ref().filter(|_| claims.is_some()) {
                    party.check_groups_claim(image).map_err(|why| self.demand(headers, Some(why)))?;
                }
                let groups = claims.as_ref().map(|claims| claims.identity.groups.clone()).unwrap_or_default();
                let user = Caller { principal: Principal::User(name), groups, ..caller.clone() };
                return Ok((user, Some(HasSession(claims))));
            }
        }
        Err(Box::new(match self.bearer_tokens.identify(caller, headers, image).await {
            Some(Ok((user, _))) => return Ok((user, None)),
            Some(Err((StatusCode::UNAUTHORIZED, why))) => self.demand(headers, Some(why)),
            Some(Err((status, why))) => Failure::new(status, why).into_response(),
            None => self.demand(headers, None),
        }))
    }

    /// The response to a request without a user. The page shows its login form for it.
    fn demand(&self, headers: &HeaderMap, cause: Option<&str>) -> Response {
        let message = match self.passwords.is_empty() {
            false => "log in with a user of this cluster",
            true if self.relying_party.is_some() => "log in with single sign-on",
            true if !self.bearer_tokens.is_empty() => {
                "this cluster has no users with passwords, so the console needs single sign-on or a client certificate, \
                 and its API a bearer token: see `raftsman docs security/identity-provider`"
            }
            true => {
                "this cluster has no users with passwords, so the console needs a client certificate: give it TLS with \
                 listener.name.console.ssl.keystore.location and listener.name.console.ssl.client.auth=required, and \
                 import your certificate into the browser"
            }
        };
        let mut body = json!({ "error": cause.unwrap_or(message), "takesPasswords": !self.passwords.is_empty() });
        if let Some(party) = &self.relying_party {
            body["singleSignOn"] = party.console_url().into();
            let is_of_other_node = |name: &str| name.starts_with(COOKIE_PREFIX) && name != self.cookie_name;
            body["hasOtherSession"] = cookies(headers).any(|(name, _)| is_of_other_node(name)).into();
        }
        (StatusCode::UNAUTHORIZED, Json(body)).into_response()
    }

    fn tokens<'a>(&'a self, headers: &'a HeaderMap) -> impl Iterator<Item = &'a str> {
        cookies(headers).filter(|(name, _)| *name == self.cookie_name).map(|(_, token)| token)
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

/// Drops the parser's message, which could quote a secret.
async fn read_json<T: DeserializeOwned>(body: Body) -> Option<T> {
    let body = to_bytes(body, BODY_BYTES).await.ok()?;
    serde_json::from_slice(body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&body)).ok()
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
    let given = read_json(body).await;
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
    let token = logins.sessions.lock().begin(&name, credential, None, Instant::now());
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

/// The names by which ACLs match the user.
pub(crate) async fn identity(Extension(caller): Extension<Caller>, session: Option<Extension<HasSession>>) -> Json {
    let claims = session.and_then(|Extension(HasSession(claims))| claims);
    Json(json!({
        "principal": caller.principal.to_string(),
        "groups": caller.groups.names(),
        "hasUnknownGroups": caller.groups.is_unknown(),
        "claims": claims.as_ref().map(|claims| &claims.claim_names),
    }))
}
