//! Asks an OAuth provider for its keys or for a token, over HTTP/1.1. A file can stand in for it.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fmt, io};

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST, USER_AGENT};
use hyper::{Method, Request, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use raftsman_sasl::TokenRequest;
use raftsman_tls::{ClientTls, Side, TlsSettings, explain_io};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;

use super::dialer::DIALER;

const ANSWER_BYTES_MAX: usize = 1 << 20;

/// An endpoint of an OAuth provider.
#[derive(Clone)]
pub struct Provider {
    location: Location,
    patience: Patience,
}

#[derive(Clone)]
enum Location {
    File(PathBuf),
    Web { uri: Uri, tls: Option<Arc<ClientTls>> },
}

/// How long a provider is waited for.
#[derive(Debug, Clone, Copy)]
pub struct Patience {
    pub connect_timeout: Duration,
    pub read_timeout: Duration,
    /// The first pause between attempts at the node's start. Each is twice as long as the last.
    pub backoff: Duration,
    /// No such attempt begins after this time.
    pub backoff_max: Duration,
}

/// The text names the provider, and has no secret.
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
    /// `ssl` gives the values of `ssl.*` for https. Without a truststore, the system's is used.
    ///
    /// # Errors
    /// What is wrong with the URL, which is not quoted, or with those settings.
    pub fn new(url: &str, ssl: impl Fn(&str) -> Option<String>, patience: Patience) -> Result<Provider, String> {
        if let Some(path) = url.strip_prefix("file://").or_else(|| url.strip_prefix("file:")) {
            return Ok(Provider { location: Location::File(path.replace("%20", " ").into()), patience });
        }
        const EXPECTED: &str = "expected a URL that begins with https://, http:// or file:";
        let uri: Uri = url.parse().map_err(|_| EXPECTED)?;
        if uri.authority().ok_or(EXPECTED)?.as_str().contains('@') {
            return Err("the URL must not contain a name and a password".to_owned());
        }
        let tls = match uri.scheme_str() {
            Some("http") => None,
            Some("https") => {
                let tls = TlsSettings::read(ssl).and_then(|settings| ClientTls::new("OAuth provider", settings));
                Some(Arc::new(tls.map_err(|error| error.to_string())?))
            }
            _ => return Err(EXPECTED.to_owned()),
        };
        Ok(Provider { location: Location::Web { uri, tls }, patience })
    }

    pub fn is_file(&self) -> bool {
        matches!(self.location, Location::File(_))
    }

    pub(crate) fn unusable(&self, why: impl fmt::Display) -> ProviderError {
        ProviderError { text: format!("{self}: {why}"), is_final: true }
    }

    fn unavailable(&self, why: impl fmt::Display) -> ProviderError {
        ProviderError { is_final: false, ..self.unusable(why) }
    }

    /// One attempt: POST with a request, else GET. Returns the answer's body.
    pub(crate) async fn ask(&self, request: Option<&TokenRequest>) -> Result<Bytes, ProviderError> {
        let (uri, tls) = match &self.location {
            Location::Web { uri, tls } => (uri, tls.as_deref()),
            Location::File(path) => {
                let path = path.clone();
                let read = tokio::task::spawn_blocking(move || std::fs::read(path)).await;
                let read = read.map_err(|error| self.unavailable(error))?;
                return read.map(Bytes::from).map_err(|error| self.unusable(error));
            }
        };
        let (status, body) = self.fetch(uri, tls, request).await.map_err(|error| {
            explain_io(&error, Side::Client).map_or_else(|| self.unavailable(&error), |why| self.unusable(why))
        })?;
        if status.is_success() {
            return Ok(body);
        }
        let code = TokenRequest::error_in(&body).map(|code| format!(" ({code})")).unwrap_or_default();
        let why = format!("it answers {status}{code}");
        let is_passing =
            status.is_server_error() || [StatusCode::REQUEST_TIMEOUT, StatusCode::TOO_MANY_REQUESTS].contains(&status);
        Err(if is_passing { self.unavailable(why) } else { self.unusable(why) })
    }

    async fn fetch(
        &self,
        uri: &Uri,
        tls: Option<&ClientTls>,
        request: Option<&TokenRequest>,
    ) -> io::Result<(StatusCode, Bytes)> {
        let Patience { connect_timeout, read_timeout, .. } = self.patience;
        let late = |what: &str, limit: Duration| io::Error::other(format!("no {what} within {} ms", limit.as_millis()));
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
        let port = uri.port_u16().unwrap_or(if tls.is_some() { 443 } else { 80 });
        let connected = timeout(connect_timeout, DIALER.connect(host, port)).await;
        let stream = connected.map_err(|_| late("connection", connect_timeout))??;
        let request = http_request(uri, request).map_err(io::Error::other)?;
        let answered = timeout(read_timeout, async {
            let Some(tls) = tls else { return send(stream, request).await };
            let name = tls.server_name(host).map_err(io::Error::other)?;
            send(TlsConnector::from(tls.config()).connect(name, stream).await?, request).await
        });
        answered.await.map_err(|_| late("answer", read_timeout))?
    }

    /// Blocks until `attempt` has succeeded, has failed for good, or the patience has ended. It may
    /// be called inside a runtime.
    pub(crate) fn at_start<T: Send, F>(&self, attempt: impl Fn() -> F + Sync) -> Result<T, String>
    where
        F: Future<Output = Result<T, ProviderError>>,
    {
        let attempts = || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            let runtime = runtime.map_err(|error| format!("no runtime to ask {self}: {error}"))?;
            let (began, mut pause) = (Instant::now(), self.patience.backoff.max(Duration::from_millis(1)));
            loop {
                let error = match runtime.block_on(attempt()) {
                    Ok(result) => return Ok(result),
                    Err(error) => error,
                };
                let left = self.patience.backoff_max.saturating_sub(began.elapsed());
                if error.is_final || left.is_zero() {
                    return Err(error.text);
                }
                tracing::warn!("the start waits up to {} ms more for {error}", left.as_millis());
                runtime.block_on(async { sleep(pause.min(left)).await });
                pause = pause.saturating_mul(2);
            }
        };
        std::thread::scope(|scope| scope.spawn(attempts).join()).map_err(|_| format!("asking {self} has panicked"))?
    }
}

fn http_request(uri: &Uri, request: Option<&TokenRequest>) -> hyper::http::Result<Request<Full<Bytes>>> {
    let builder = Request::builder()
        .uri(uri.query().map_or_else(|| uri.path().to_owned(), |query| format!("{}?{query}", uri.path())))
        .header(HOST, uri.authority().map_or("", |authority| authority.as_str()))
        .header(USER_AGENT, "raftsman")
        .header(ACCEPT, "application/json");
    let Some(request) = request else { return builder.body(Full::default()) };
    builder
        .method(Method::POST)
        .header(AUTHORIZATION, &request.authorization)
        .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
        .body(request.form.clone().into())
}

async fn send(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    request: Request<Full<Bytes>>,
) -> io::Result<(StatusCode, Bytes)> {
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
    let answer = async move {
        let (head, body) = sender.send_request(request).await.map_err(io::Error::other)?.into_parts();
        let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await.map_err(io::Error::other)?;
        Ok((head.status, body.to_bytes()))
    };
    let mut answer = std::pin::pin!(answer);
    // A connection that has ended may have delivered the answer. If not, the answer is its error.
    tokio::select! {
        answer = &mut answer => return answer,
        _ = connection => {}
    }
    answer.await
}

/// The URL without its query, which may hold a key.
impl fmt::Display for Provider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.location {
            Location::File(path) => write!(f, "file:{}", path.display()),
            Location::Web { uri, .. } => f.write_str(uri.to_string().split('?').next().unwrap_or_default()),
        }
    }
}

impl fmt::Debug for Provider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Provider({self})")
    }
}
