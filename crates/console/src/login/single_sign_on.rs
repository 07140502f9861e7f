//! Single sign-on with OpenID Connect: the authorization code flow with PKCE.
//!
//! The page calls [`start`], and goes to the provider. The provider redirects to the page, which passes the code to
//! [`finish`]. A redirect directly to the API would lack the `SameSite=Strict` cookie. The node keeps no token.

use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::body::Body;
use axum::extract::State;
use axum::http::header::SET_COOKIE;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{AppendHeaders, IntoResponse, Response};
use raftsman_config::SingleSignOn;
use raftsman_env::random::random;
use raftsman_env::sync::Mutex;
use raftsman_env::time::{Instant, system_time};
use raftsman_http::bearer::check_cluster;
use raftsman_http::passwords::credential_of;
use raftsman_http::response::{Failure, Json};
use raftsman_metadata::MetadataImage;
use raftsman_net::{Attempt, AuthenticationLog, OidcError};
use raftsman_sasl::{Discovery, ErrorResponse, IdToken, Identity, Rejection, TokenRequest, VerifiedIdToken};
use raftsman_types::Caller;
use serde::Deserialize;
use serde_json::json;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::pending::{LIFETIME_SECONDS, PendingLogin};
use super::sessions::SINGLE_SIGN_ON_LIFETIME;
use super::{cookies, logins_of, read_json};
use crate::Shared;

const DISCOVERY_LIFETIME: Duration = Duration::from_secs(300);
/// Keeps a slow provider from holding all of the console's connections, which password logins need too.
const MAX_WAITING_LOGINS: usize = 16;

pub(super) struct RelyingParty {
    config: SingleSignOn,
    discovery: Mutex<Option<(Arc<Discovery>, Instant)>>,
    waiting: Semaphore,
    log: AuthenticationLog,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Start {
    return_to: String,
}

/// The parameters of the provider's redirect.
#[derive(Deserialize)]
struct Redirect {
    #[serde(default)]
    state: String,
    code: Option<String>,
    iss: Option<String>,
    error: Option<String>,
    error_description: Option<String>,
}

/// The response of the token endpoint.
#[derive(Deserialize)]
struct Tokens {
    id_token: String,
    access_token: Option<String>,
}

/// Why a login has failed, for the user and for the audit log.
struct LoginError(StatusCode, Rejection);

fn rejected(reason: impl Into<String>) -> LoginError {
    LoginError(StatusCode::UNAUTHORIZED, Rejection::because(reason))
}

fn unavailable(reason: impl Into<String>) -> LoginError {
    LoginError(StatusCode::SERVICE_UNAVAILABLE, Rejection::because(reason))
}

impl From<OidcError> for LoginError {
    fn from(error: OidcError) -> LoginError {
        match error.code.as_deref() {
            Some("invalid_grant") => rejected(format!("the code is invalid, expired or already used: {error}")),
            Some("invalid_client" | "unauthorized_client") => {
                unavailable(format!("check console.oidc.client.id and console.oidc.client.secret: {error}"))
            }
            _ => unavailable(format!("the identity provider is not usable: {error}")),
        }
    }
}

impl RelyingParty {
    pub fn new(config: SingleSignOn) -> RelyingParty {
        let waiting = Semaphore::new(MAX_WAITING_LOGINS);
        RelyingParty { config, discovery: Mutex::default(), waiting, log: AuthenticationLog::default() }
    }

    pub fn console_url(&self) -> &str {
        &self.config.url
    }

    fn is_https(&self) -> bool {
        self.config.url.starts_with("https:")
    }

    /// The prefix keeps other hosts of the same domain from planting a login of their own.
    fn cookie_name(&self) -> &'static str {
        if self.is_https() { "__Host-raftsman-login" } else { "raftsman-login" }
    }

    fn cookie(&self, value: &str, seconds: u64) -> String {
        let secure = if self.is_https() { "; Secure; Path=/" } else { "" };
        format!("{}={value}; Max-Age={seconds}; HttpOnly; SameSite=Strict{secure}", self.cookie_name())
    }

    fn take_turn(&self) -> Result<SemaphorePermit<'_>, LoginError> {
        self.waiting.try_acquire().map_err(|_| unavailable("too many logins wait for the identity provider: try again"))
    }

    async fn discover(&self) -> Result<Arc<Discovery>, LoginError> {
        let cached = self.discovery.lock().clone().filter(|(_, fetched)| fetched.elapsed() < DISCOVERY_LIFETIME);
        if let Some((discovery, _)) = cached {
            return Ok(discovery);
        }
        let _turn = self.take_turn()?;
        let discovery = Arc::new(self.config.provider.discover().await?);
        if discovery.supports("code_challenge_methods_supported", "S256") == Some(false) {
            return Err(unavailable("the identity provider does not support PKCE with S256"));
        }
        *self.discovery.lock() = Some((discovery.clone(), Instant::now()));
        Ok(discovery)
    }

    /// Dex and others list a user's groups only with this scope. A provider may offer it and still deny it to a client.
    fn adds_groups_scope(&self, discovery: &Discovery, pending: &PendingLogin) -> bool {
        self.config.rules.groups_claim.is_some()
            && !pending.is_second_attempt()
            && !self.config.scopes.split(' ').any(|scope| scope == "groups")
            && discovery.supports("scopes_supported", "groups") == Some(true)
    }

    /// The response that sends the page to the provider.
    async fn redirect(&self, caller: &Caller, pending: &PendingLogin) -> Result<Response, Failure> {
        let url = self.authorization_url(pending).await.map_err(|error| self.report(caller, error))?;
        Ok(([(SET_COOKIE, self.cookie(&pending.cookie, LIFETIME_SECONDS))], Json(json!({ "url": url })))
            .into_response())
    }

    async fn authorization_url(&self, pending: &PendingLogin) -> Result<String, LoginError> {
        let discovery = self.discover().await?;
        let url = discovery.endpoint("authorization_endpoint").and_then(|url| self.config.provider.check_url(url));
        let mut url = url.map_err(unavailable)?;
        let secret = pending.secret();
        let scopes = &self.config.scopes;
        let scopes = if self.adds_groups_scope(&discovery, pending) { &format!("{scopes} groups") } else { scopes };
        url.query_pairs_mut().extend_pairs([
            ("response_type", "code"),
            ("client_id", &self.config.rules.client_id),
            ("redirect_uri", &self.config.url),
            ("scope", scopes),
            ("state", &secret.state()),
            ("nonce", &secret.nonce()),
            ("code_challenge", &secret.challenge()),
            ("code_challenge_method", "S256"),
        ]);
        Ok(url.into())
    }

    async fn authenticate(&self, pending: &PendingLogin, redirect: &Redirect) -> Result<IdToken, LoginError> {
        let rules = &self.config.rules;
        let discovery = self.discover().await?;
        if redirect.iss.as_ref().map_or(discovery.sends_issuer(), |issuer| *issuer != rules.issuer) {
            return Err(rejected(format!("the redirect does not come from the issuer {:?}", rules.issuer)));
        }
        if let Some(error) = &redirect.error {
            let cause = ErrorResponse::new(Some(error), redirect.error_description.as_deref());
            return Err(rejected(format!("the identity provider has rejected the login{cause}")));
        }
        let code = redirect.code.as_deref().ok_or_else(|| rejected("the provider's redirect has no code"))?;
        let _turn = self.take_turn()?;
        let tokens = self.redeem(&discovery, code, &pending.secret().verifier()).await?;
        // Logins are rare, so no cache has to follow the rotation of keys.
        let keys = self.config.provider.fetch_keys(&discovery).await?;
        let invalid = |rejection| LoginError(StatusCode::UNAUTHORIZED, rejection);
        let token = rules.verify(&tokens.id_token, &pending.secret().nonce(), &keys, system_time().into());
        let mut token = token.map_err(invalid)?;
        if let Some(url) = discovery.endpoint("userinfo_endpoint").ok().filter(|_| token.is_thin())
            && let Err(why) = self.add_user_info(&mut token, url, tokens.access_token.as_deref()).await
        {
            tracing::warn!("the ID token of a login lacks the user's name or groups, and UserInfo has failed: {why}");
        }
        token.identify(system_time().into()).map_err(invalid)
    }

    async fn add_user_info(
        &self,
        token: &mut VerifiedIdToken<'_>,
        url: &str,
        access_token: Option<&str>,
    ) -> Result<(), String> {
        let Some(access_token) = access_token else { return Ok(()) };
        let response = self.config.provider.user_info(url, access_token).await.map_err(|error| error.text)?;
        Ok(token.add_user_info(&response)?)
    }

    /// Exchanges a code for an ID token. The provider accepts each code once.
    async fn redeem(&self, discovery: &Discovery, code: &str, verifier: &str) -> Result<Tokens, OidcError> {
        let SingleSignOn { provider, rules, client_secret, url, .. } = &self.config;
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", url),
            ("code_verifier", verifier),
        ];
        let authorization =
            if discovery.supports("token_endpoint_auth_methods_supported", "client_secret_basic") == Some(false) {
                form.extend([("client_id", rules.client_id.as_str()), ("client_secret", client_secret)]);
                None
            } else {
                Some(TokenRequest::new(&rules.client_id, client_secret, None, true).authorization)
            };
        let response = provider.post(discovery.endpoint("token_endpoint")?, authorization.as_deref(), &form).await?;
        // The parser's message could quote a token.
        Ok(serde_json::from_slice(&response)
            .map_err(|_| "the response of its token endpoint has no id_token".to_owned())?)
    }

    /// Checks that no group's DENY would be missed. An ACL can be added at any time, so sessions need this check too.
    pub fn check_groups_claim(&self, image: &MetadataImage) -> Result<(), &'static str> {
        if self.config.rules.groups_claim.is_none() && image.acls.has_group_denial() {
            return Err("an ACL denies access to a group, but this console ignores the groups of its users: set \
                        sasl.oauthbearer.groups.claim.name on all nodes");
        }
        Ok(())
    }

    fn report(&self, caller: &Caller, LoginError(status, rejection): LoginError) -> Failure {
        self.log.log_failure(attempt(caller), rejection.name.as_deref(), &rejection.reason);
        Failure::new(status, rejection.reason)
    }
}

fn attempt(caller: &Caller) -> Attempt<'_> {
    Attempt { listener: caller.listener.as_deref().unwrap_or_default(), address: caller.address, mechanism: "OIDC" }
}

/// Admits only users whom the cluster knows. Otherwise `User:*` would mean every account of a public provider.
fn admit(console: &Shared, party: &RelyingParty, claims: IdToken) -> Result<IdToken, LoginError> {
    let image = console.metadata.load();
    check_cluster(&image, &claims.identity).map_err(unavailable)?;
    let Identity { name, groups, .. } = &claims.identity;
    party
        .check_groups_claim(&image)
        .map_err(|why| LoginError(StatusCode::UNAUTHORIZED, Rejection::because(why).of(name)))?;
    let is_super_user = console.authorizer.settings().is_some_and(|settings| settings.super_users.contains(name));
    if is_super_user || image.acls.allow_by_name(name, groups) {
        return Ok(claims);
    }
    let reason = format!(
        "no ACL allows anything to User:{name} or to its groups: ask an administrator for access. Groups: {}. Claims: {}",
        groups.summary().as_deref().unwrap_or("none"),
        claims.claim_names.join(", ")
    );
    Err(LoginError(StatusCode::FORBIDDEN, Rejection::because(reason).of(name)))
}

fn party_of(console: &Shared) -> Result<&RelyingParty, Failure> {
    let party = logins_of(console)?.relying_party.as_ref();
    party.ok_or_else(|| Failure::not_found("this node has no single sign-on: set console.oidc.issuer on all brokers"))
}

pub(crate) async fn start(
    State(console): State<Shared>,
    Extension(caller): Extension<Caller>,
    body: Body,
) -> Result<Response, Failure> {
    let party = party_of(&console)?;
    let Start { return_to } = read_json(body).await.ok_or_else(|| Failure::bad_request("the body needs returnTo"))?;
    let pending = PendingLogin::begin(random(), return_to, system_time().into());
    let pending =
        pending.map_err(|why| party.report(&caller, LoginError(StatusCode::BAD_REQUEST, Rejection::because(why))))?;
    party.redirect(&caller, &pending).await
}

pub(crate) async fn finish(
    State(console): State<Shared>,
    Extension(caller): Extension<Caller>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, Failure> {
    let party = party_of(&console)?;
    let redirect: Redirect =
        read_json(body).await.ok_or_else(|| Failure::bad_request("the body needs code and state"))?;
    let cookie = cookies(&headers).find(|(name, _)| *name == party.cookie_name()).map(|(_, value)| value);
    // A wrong state keeps the cookie, so that a link from another site cannot cancel a login.
    let pending = PendingLogin::resume(cookie, &redirect.state, system_time().into());
    let pending = pending.map_err(|why| party.report(&caller, rejected(why)))?;
    if redirect.error.as_deref() == Some("invalid_scope")
        && party.discover().await.is_ok_and(|discovery| party.adds_groups_scope(&discovery, &pending))
    {
        return party.redirect(&caller, &pending.into_second_attempt()).await;
    }
    let used_up = (SET_COOKIE, party.cookie("", 0));
    let claims = match party.authenticate(&pending, &redirect).await.and_then(|claims| admit(&console, party, claims)) {
        Ok(claims) => claims,
        Err(error) => return Ok(([used_up], party.report(&caller, error)).into_response()),
    };
    party.log.log_success(attempt(&caller), &claims.identity);
    let logins = logins_of(&console)?;
    let name = claims.identity.name.clone();
    let credential = credential_of(&console.metadata.load(), &name);
    let token = logins.sessions.lock().begin(&name, credential, Some(Arc::new(claims)), Instant::now());
    let session = (SET_COOKIE, logins.cookie(&token, SINGLE_SIGN_ON_LIFETIME.as_secs(), party.is_https()));
    let body = json!({ "user": &*name, "returnTo": pending.return_to });
    Ok((AppendHeaders([session, used_up]), Json(body)).into_response())
}
