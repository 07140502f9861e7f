//! Fetches signing keys (JWKS) or a token from an OAuth provider, over HTTP/1.1 or from a file.

use std::path::PathBuf;
use std::time::Duration;
use std::{fmt, io};

use bytes::Bytes;
use hyper::StatusCode;
use raftsman_env::runtime::current_thread;
use raftsman_env::task::spawn_blocking;
use raftsman_env::thread;
use raftsman_env::time::{Instant, sleep};
use raftsman_sasl::{ErrorResponse, TokenRequest};
use raftsman_types::Backoff;

use super::http::{HttpClient, HttpLimits};
use crate::redaction::Redaction;

const MAX_RESPONSE_BYTES: usize = 1 << 20;
/// Kubernetes serves its signing keys only as the second type (RFC 7517).
pub(super) const ACCEPTED_TYPES: &str = "application/json, application/jwk-set+json, */*;q=0.1";

/// An endpoint of an OAuth provider.
#[derive(Clone)]
pub struct Provider {
    location: Location,
    timeouts: ProviderTimeouts,
    redaction: Redaction,
}

#[derive(Clone)]
enum Location {
    File(PathBuf),
    Web(HttpClient),
}

#[derive(Debug, Clone, Copy)]
pub struct ProviderTimeouts {
    pub connect_timeout: Duration,
    pub read_timeout: Duration,
    /// The initial backoff between attempts at startup, which doubles after each attempt.
    pub backoff: Duration,
    /// How long a failing request to the OAuth provider is retried at startup, in total. Despite the name, this does
    /// not limit a single backoff.
    pub max_backoff: Duration,
}

/// A failed request to a provider. The message names the provider and contains no secret.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{text}")]
pub(crate) struct ProviderError {
    text: String,
    /// Whether the same request would fail again.
    is_final: bool,
}

impl From<ProviderError> for io::Error {
    fn from(error: ProviderError) -> io::Error {
        io::Error::new(if error.is_final { io::ErrorKind::PermissionDenied } else { io::ErrorKind::Other }, error.text)
    }
}

impl Provider {
    /// Creates a provider for `url`. For https, the `ssl` function supplies the `ssl.*` settings. If they name no
    /// truststore, the system's truststore is used.
    ///
    /// # Errors
    /// The URL or the `ssl.*` settings are invalid. The message does not quote the URL.
    pub fn new(
        url: &str,
        ssl: impl Fn(&str) -> Option<String>,
        timeouts: ProviderTimeouts,
    ) -> Result<Provider, String> {
        if let Some(path) = url.strip_prefix("file://").or_else(|| url.strip_prefix("file:")) {
            return Ok(Provider {
                location: Location::File(path.replace("%20", " ").into()),
                timeouts,
                redaction: Redaction::default(),
            });
        }
        let ProviderTimeouts { connect_timeout, read_timeout, .. } = timeouts;
        let limits = HttpLimits { connect_timeout, read_timeout, response_bytes: MAX_RESPONSE_BYTES };
        let scheme = url.split_once("://").map(|(scheme, _)| scheme.to_ascii_lowercase());
        if !matches!(scheme.as_deref(), Some("http" | "https")) {
            return Err("expected a URL that begins with https://, http:// or file:".to_owned());
        }
        let client = HttpClient::new(url, "OAuth provider", ssl, limits)?;
        Ok(Provider { location: Location::Web(client), timeouts, redaction: Redaction::default() })
    }

    /// Sends all requests through the outbound proxy at `url`, if there is one.
    ///
    /// # Errors
    /// The URL is invalid. The message does not quote it.
    pub fn through(self, url: Option<&str>) -> Result<Provider, String> {
        let location = match self.location {
            Location::Web(client) => Location::Web(client.through(url)?),
            file @ Location::File(_) => file,
        };
        Ok(Provider { location, ..self })
    }

    #[must_use]
    pub fn with_redaction(self, redaction: Redaction) -> Provider {
        Provider { redaction, ..self }
    }

    pub fn is_file(&self) -> bool {
        matches!(self.location, Location::File(_))
    }

    pub(crate) fn unusable(&self, why: impl fmt::Display) -> ProviderError {
        ProviderError { text: self.redaction.apply(&format!("{self}: {why}")), is_final: true }
    }

    fn unavailable(&self, why: impl fmt::Display) -> ProviderError {
        ProviderError { is_final: false, ..self.unusable(why) }
    }

    /// Sends a POST if there is a `request`, or else a GET, without retries. Returns the response body.
    pub(crate) async fn ask(&self, request: Option<&TokenRequest>) -> Result<Bytes, ProviderError> {
        let client = match &self.location {
            Location::Web(client) => client,
            Location::File(path) => {
                let path = path.clone();
                let read = spawn_blocking(move || std::fs::read(path)).await;
                let read = read.map_err(|error| self.unavailable(error))?;
                return read.map(Bytes::from).map_err(|error| self.unusable(error));
            }
        };
        let mut headers = vec![("accept", ACCEPTED_TYPES)];
        if let Some(request) = request {
            headers.push(("authorization", request.authorization.as_str()));
            headers.push(("content-type", "application/x-www-form-urlencoded"));
        }
        let response = client.send("", &headers, request.map(|request| request.form.clone().into())).await;
        let (status, body) =
            response.map_err(|error| ProviderError { is_final: error.is_final, ..self.unusable(&error) })?;
        if status.is_success() {
            return Ok(body);
        }
        let cause = ErrorResponse::read(&body, request.map(|request| request.authorization.as_str()), "");
        let why = format!("it responded with {status}{cause}");
        let is_passing =
            status.is_server_error() || [StatusCode::REQUEST_TIMEOUT, StatusCode::TOO_MANY_REQUESTS].contains(&status);
        Err(if is_passing { self.unavailable(why) } else { self.unusable(why) })
    }

    /// Retries `attempt` with backoff until it succeeds, fails permanently or `max_backoff` has elapsed. Blocks the
    /// calling thread. The attempts run on a separate thread and runtime, so this may be called inside a Tokio runtime.
    pub(crate) fn retry_at_startup<T: Send, F>(&self, attempt: impl Fn() -> F + Sync) -> Result<T, String>
    where
        F: Future<Output = Result<T, ProviderError>>,
    {
        let attempts = || {
            let runtime = current_thread().build();
            let runtime = runtime.map_err(|error| format!("cannot start a runtime for requests to {self}: {error}"))?;
            let backoff = Backoff { initial: self.timeouts.backoff.max(Duration::from_millis(1)), max: Duration::MAX };
            let began = Instant::now();
            let mut pause = backoff.initial;
            loop {
                let error = match runtime.block_on(attempt()) {
                    Ok(result) => return Ok(result),
                    Err(error) => error,
                };
                let left = self.timeouts.max_backoff.saturating_sub(began.elapsed());
                if error.is_final || left.is_zero() {
                    return Err(error.text);
                }
                tracing::warn!("startup waits up to {} ms more for {error}", left.as_millis());
                runtime.block_on(async { sleep(pause.min(left)).await });
                pause = backoff.after(pause);
            }
        };
        let ended = thread::scope(|scope| thread::Builder::new().spawn_scoped(scope, attempts).map(|it| it.join()));
        let ended = ended.map_err(|error| format!("cannot start a thread for a request to {self}: {error}"))?;
        ended.map_err(|_| format!("a request to {self} panicked"))?
    }
}

impl fmt::Display for Provider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.location {
            Location::File(path) => write!(f, "file:{}", path.display()),
            Location::Web(client) => write!(f, "{client}"),
        }
    }
}

impl fmt::Debug for Provider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Provider({self})")
    }
}
