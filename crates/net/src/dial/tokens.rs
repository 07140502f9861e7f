//! A client's OAuth token, shared by all its connections. A token that is about to expire is refreshed when the next
//! connection authenticates.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::time::{Instant, timeout};
use raftsman_sasl::{AccessToken, TokenRequest};

use super::provider::{Provider, ProviderError};
use crate::clock::{time_until, wall_time};

/// The fraction of a token's lifetime after which the token is refreshed.
const REPLACED_AFTER: f64 = 0.8;
/// How long authentication waits for a new token while the old token is still valid.
const WAIT_IF_VALID: Duration = Duration::from_secs(1);
/// The minimum time between two token requests. Nodes reconnect many times a second while a peer is down.
const REQUEST_PAUSE: Duration = Duration::from_secs(1);
/// A token that a server has rejected is refreshed as soon as it is this old, instead of near its expiry.
const KEPT_IF_REJECTED: Duration = Duration::from_secs(10);

/// Where a client's tokens come from.
pub struct TokenSource {
    pub provider: Provider,
    /// The request that fetches a token, or `None` if the token is read from a file.
    pub request: Option<TokenRequest>,
    /// The claim that holds the user's name.
    pub subject_claim: String,
}

pub(super) struct Tokens {
    source: TokenSource,
    held: Mutex<Option<Held>>,
    /// When the last token request finished, and its result. The result is reused for [`REQUEST_PAUSE`]. The lock
    /// allows only one request to the provider at a time.
    last_request: tokio::sync::Mutex<Option<(Instant, Result<AccessToken, ProviderError>)>>,
}

#[derive(Clone)]
struct Held {
    token: AccessToken,
    since: Instant,
    kept_for: Duration,
}

impl Tokens {
    pub fn new(source: TokenSource) -> Tokens {
        Tokens { source, held: Mutex::default(), last_request: tokio::sync::Mutex::default() }
    }

    /// Blocks until the first token is fetched.
    pub fn prepare(&self) -> Result<(), String> {
        self.source.provider.retry_at_startup(|| self.request()).map(drop)
    }

    pub fn subject(&self) -> Option<Arc<str>> {
        self.held.lock().as_ref()?.token.subject.clone()
    }

    /// Schedules an early refresh of the token. Call this when a server rejects the token, since the token's signing
    /// key may have been revoked.
    pub fn replace_soon(&self) {
        if let Some(held) = self.held.lock().as_mut() {
            held.kept_for = held.kept_for.min(KEPT_IF_REJECTED);
        }
    }

    pub async fn current(self: &Arc<Self>) -> io::Result<AccessToken> {
        let held = self.held.lock().clone();
        let valid = match held.filter(|held| held.token.expires > wall_time()) {
            Some(held) if held.since.elapsed() < held.kept_for => return Ok(held.token),
            held => held.map(|held| held.token),
        };
        // Fetch the token in a separate task. If this authentication times out, the fetch continues, and the next
        // authentication can use the token.
        let tokens = self.clone();
        let requested = raftsman_env::task::spawn(async move { tokens.request_unless_recent().await });
        let Some(valid) = valid else { return Ok(requested.await??) };
        Ok(match timeout(WAIT_IF_VALID, requested).await {
            Ok(Ok(Ok(token))) => token,
            _ => valid,
        })
    }

    async fn request_unless_recent(&self) -> Result<AccessToken, ProviderError> {
        let mut last = self.last_request.lock().await;
        if let Some((_, result)) = last.as_ref().filter(|(ended, _)| ended.elapsed() < REQUEST_PAUSE) {
            return result.clone();
        }
        let result = self.request().await;
        if let Err(error) = &result {
            tracing::warn!("no new OAuth token from {error}");
        }
        last.insert((Instant::now(), result)).1.clone()
    }

    async fn request(&self) -> Result<AccessToken, ProviderError> {
        let TokenSource { provider, request, subject_claim } = &self.source;
        let response = provider.ask(request.as_ref()).await?;
        let read = if request.is_some() { AccessToken::in_response } else { AccessToken::in_file };
        let token = read(&response, subject_claim, wall_time()).map_err(|why| provider.unusable(why))?;
        let kept_for = time_until(token.expires).mul_f64(REPLACED_AFTER);
        *self.held.lock() = Some(Held { token: token.clone(), since: Instant::now(), kept_for });
        Ok(token)
    }
}
