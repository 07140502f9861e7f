//! The HTTP/1.1 client. Each request opens a connection to the URL's own host, or to a proxy that the caller
//! names. No redirect is followed, and the environment's proxy variables are ignored.

use std::error::Error;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use bytes::Bytes;
pub use hyper::Method;
use hyper::{StatusCode, Uri};
use raftsman_env::runtime::BoxFuture;
use raftsman_env::time::{sleep, timeout};
use raftsman_tls::{ClientTls, Side, TlsSettings, explain_io};
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::{Client, NoProxy, Proxy, RequestBuilder, Url, redirect};
use tokio::sync::Notify;
use tokio_rustls::rustls::{ClientConfig, RootCertStore, crypto};
use tower::util::MapResponseLayer;

use super::dialer::DIALER;
use crate::root_cause;

const NO_URL: &str = "expected a URL that begins with https:// or http://";

/// Sends requests to one URL, or to paths below it.
#[derive(Clone)]
pub struct HttpClient {
    uri: Uri,
    tls: Option<Arc<ClientTls>>,
    limits: HttpLimits,
    proxy: Option<Arc<Proxy>>,
}

#[derive(Debug, Clone, Copy)]
pub struct HttpLimits {
    /// The timeout for connecting, including the TLS handshake.
    pub connect_timeout: Duration,
    /// The total timeout for sending the request and receiving the complete response.
    pub read_timeout: Duration,
    pub response_bytes: usize,
}

/// Why a request got no response.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
pub struct HttpError {
    text: String,
    /// Whether a retry would fail too, as after a TLS error.
    pub is_final: bool,
}

impl HttpClient {
    /// Creates a client for `url`. For https, the `ssl` function supplies the `ssl.*` settings. If they name no
    /// truststore, the system's truststore is used. `label` names the server in log lines.
    ///
    /// # Errors
    /// The URL or the `ssl.*` settings are invalid. The message does not quote the URL.
    pub fn new(
        url: &str,
        label: &str,
        ssl: impl Fn(&str) -> Option<String>,
        limits: HttpLimits,
    ) -> Result<HttpClient, String> {
        let uri: Uri = url.parse().map_err(|_| NO_URL)?;
        let authority = uri.authority().filter(|authority| !authority.host().is_empty()).ok_or(NO_URL)?;
        if authority.as_str().contains('@') {
            return Err("the URL must not contain a username and a password".to_owned());
        }
        if authority.port().is_none() && authority.as_str().trim_end_matches(':') != authority.host() {
            return Err("the URL's port must be a number up to 65535".to_owned());
        }
        let tls = match uri.scheme_str() {
            Some("http") => None,
            Some("https") => {
                let tls = TlsSettings::read(ssl).and_then(|settings| ClientTls::new(label, settings));
                Some(Arc::new(tls.map_err(|error| error.to_string())?))
            }
            _ => return Err(NO_URL.to_owned()),
        };
        Ok(HttpClient { uri, tls, limits, proxy: None })
    }

    /// Sends all requests through the outbound proxy at `url`, if there is one.
    pub(super) fn through(self, url: Option<&str>) -> Result<HttpClient, String> {
        let Some(url) = url else { return Ok(self) };
        let proxy = Url::parse(url).ok().filter(|url| url.scheme() == "http").and_then(|url| Proxy::all(url).ok());
        let proxy = proxy.ok_or("the proxy's URL must have the form http://[USER:PASSWORD@]HOST:PORT")?;
        Ok(HttpClient { proxy: Some(Arc::new(proxy)), ..self })
    }

    /// Sends HTTPS requests through the proxy at `url`, except to the hosts in `exceptions`. As for curl, the URL's
    /// scheme is optional. `None` if it is not that of an HTTP proxy.
    pub(super) fn through_unless(self, url: &str, exceptions: &str) -> Option<HttpClient> {
        let is_http = url.split_once("://").is_none_or(|(scheme, _)| ["http", "https"].contains(&scheme));
        let proxy = Proxy::https(url).ok().filter(|_| is_http)?.no_proxy(NoProxy::from_string(exceptions));
        Some(HttpClient { proxy: Some(Arc::new(proxy)), ..self })
    }

    /// A client for another URL, with the same truststore and proxy.
    pub(super) fn at(&self, url: &Url) -> Result<HttpClient, String> {
        Ok(HttpClient { uri: url.as_str().parse().map_err(|_| NO_URL)?, ..self.clone() })
    }

    /// Sends a POST if there is a body, or else a GET, without retries. `below` is an encoded path and query to append
    /// to the URL's path, and may be empty.
    pub fn send<'a>(
        &'a self,
        below: &'a str,
        headers: &'a [(&str, &str)],
        body: Option<Bytes>,
    ) -> BoxFuture<'a, Result<(StatusCode, Bytes), HttpError>> {
        self.request(if body.is_some() { Method::POST } else { Method::GET }, below, headers, body)
    }

    /// Like [`send`](Self::send), but sends a DELETE.
    pub fn delete<'a>(
        &'a self,
        below: &'a str,
        headers: &'a [(&str, &str)],
    ) -> BoxFuture<'a, Result<(StatusCode, Bytes), HttpError>> {
        self.request(Method::DELETE, below, headers, None)
    }

    /// Like [`send`](Self::send), with any method.
    pub fn request<'a>(
        &'a self,
        method: Method,
        below: &'a str,
        headers: &'a [(&str, &str)],
        body: Option<Bytes>,
    ) -> BoxFuture<'a, Result<(StatusCode, Bytes), HttpError>> {
        Box::pin(async move {
            // Reject `.` and `..` segments, because URL normalization would send the request to another resource.
            if below.split(['/', '?']).any(|segment| matches!(segment, "." | "..")) {
                return Err(HttpError { text: "a name in a URL cannot be . or ..".to_owned(), is_final: true });
            }
            let url = match below {
                "" => self.uri.to_string(),
                _ => format!("{}{below}", self.to_string().trim_end_matches('/')),
            };
            let connected = Arc::new(Notify::new());
            let request = self.client(connected.clone())?.request(method, url).body(body.unwrap_or_default());
            let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
            // Implement both timeouts here. `read_timeout` must start once the connection is established, which reqwest
            // does not support.
            let HttpLimits { connect_timeout, read_timeout, response_bytes } = self.limits;
            let timed_out = async {
                if timeout(connect_timeout, connected.notified()).await.is_err() {
                    return format!("no connection within {} ms", connect_timeout.as_millis());
                }
                sleep(read_timeout).await;
                format!("no response within {} ms", read_timeout.as_millis())
            };
            tokio::select! {
                response = exchange(request, response_bytes) => response,
                text = timed_out => Err(HttpError { text, is_final: false }),
            }
        })
    }

    /// Builds a reqwest client for a single request. A reqwest client is not reused, because callers run on different
    /// Tokio runtimes.
    fn client(&self, connected: Arc<Notify>) -> Result<Client, HttpError> {
        let tls = match &self.tls {
            Some(tls) => ClientConfig::clone(&tls.config()),
            // reqwest needs a TLS configuration even for http. This one trusts no server.
            #[allow(deprecated, reason = "ring has no post-quantum algorithms, which plain http does not need")]
            None => ClientConfig::builder_with_provider(Arc::new(crypto::ring::default_provider()))
                .with_safe_default_protocol_versions()
                .map_err(|error| HttpError { text: error.to_string(), is_final: true })?
                .with_root_certificates(RootCertStore::empty())
                .with_no_client_auth(),
        };
        let builder = Client::builder()
            .user_agent("raftsman")
            .tls_backend_preconfigured(tls)
            .dns_resolver(Resolver)
            .no_proxy()
            .redirect(redirect::Policy::none())
            .http1_only()
            .connector_layer(MapResponseLayer::new(move |connection| {
                connected.notify_one();
                connection
            }));
        let builder = match &self.proxy {
            Some(proxy) => builder.proxy(Proxy::clone(proxy)),
            None => builder,
        };
        Ok(builder.build()?)
    }
}

async fn exchange(request: RequestBuilder, max_bytes: usize) -> Result<(StatusCode, Bytes), HttpError> {
    let mut response = request.send().await?;
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        if body.len() + chunk.len() > max_bytes {
            return Err(HttpError { text: format!("the response exceeds {max_bytes} bytes"), is_final: false });
        }
        body.extend_from_slice(&chunk);
    }
    Ok((response.status(), body.into()))
}

/// A DNS resolver that makes reqwest use `DIALER`, so that slow lookups do not occupy the runtime's blocking threads.
struct Resolver;

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            let addresses = DIALER.resolve(name.as_str()).await?;
            Ok(Box::new(addresses.into_iter().map(|ip| SocketAddr::new(ip, 0))) as Addrs)
        })
    }
}

impl From<reqwest::Error> for HttpError {
    fn from(error: reqwest::Error) -> HttpError {
        match explain_tls(&error) {
            Some(text) => HttpError { text, is_final: true },
            None => HttpError { text: root_cause(&error.without_url()), is_final: false },
        }
    }
}

fn explain_tls(error: &(dyn Error + 'static)) -> Option<String> {
    match error.downcast_ref::<io::Error>() {
        // Get the error inside an `io::Error` with `get_ref`. `source` would skip it and return that error's own cause.
        Some(error) => explain_io(error, Side::Client).or_else(|| explain_tls(error.get_ref()?)),
        None => explain_tls(error.source()?),
    }
}

/// Shows the URL without its query, which may contain a secret.
impl fmt::Display for HttpClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.uri.to_string().split('?').next().unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    const LONG: Duration = Duration::from_secs(600);

    async fn get(response: &'static str, read_timeout: Duration) -> Result<(u16, Bytes), String> {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://localhost:{}", listener.local_addr().unwrap().port());
        raftsman_env::task::spawn(async move {
            let (mut socket, _) = listener.accept().await?;
            socket.read_u8().await?;
            socket.write_all(response.as_bytes()).await?;
            socket.read_to_end(&mut Vec::new()).await
        });
        let limits = HttpLimits { connect_timeout: LONG, read_timeout, response_bytes: 2 };
        let sent = HttpClient::new(&url, "test", |_| None, limits)?.send("/a", &[], None).await;
        sent.map(|(status, body)| (status.as_u16(), body)).map_err(|error| error.text)
    }

    #[tokio::test]
    async fn responses_are_limited_and_redirects_are_not_followed() {
        let redirect = "HTTP/1.1 302 Found\r\nlocation: /b\r\ncontent-length: 2\r\n\r\nab";
        assert_eq!(get(redirect, LONG).await, Ok((302, "ab".into())));
        assert_eq!(get("HTTP/1.1 200 OK\r\n\r\nabc", LONG).await.unwrap_err(), "the response exceeds 2 bytes");
        let stalled = get("HTTP/1.1 200 OK\r\n\r\na", Duration::from_millis(50)).await;
        assert_eq!(stalled.unwrap_err(), "no response within 50 ms");
    }
}
