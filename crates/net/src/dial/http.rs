//! The HTTP/1.1 client. Each request opens a connection to the URL's own host: no proxy is used and
//! no redirect is followed.

use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use bytes::Bytes;
use http_body_util::{BodyExt, Full, LengthLimitError, Limited};
use hyper::header::{HOST, USER_AGENT};
use hyper::{Method, Request, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use raftsman_tls::{ClientTls, Side, TlsSettings, explain_io};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use super::dialer::DIALER;
use crate::root_cause;

pub(super) const NO_URL: &str = "expected a URL that begins with https:// or http://";

/// Sends requests to one URL, or to paths below it.
#[derive(Clone)]
pub struct HttpClient {
    uri: Uri,
    tls: Option<Arc<ClientTls>>,
    limits: HttpLimits,
}

#[derive(Debug, Clone, Copy)]
pub struct HttpLimits {
    pub connect_timeout: Duration,
    /// For the handshake, the request and the whole answer together.
    pub read_timeout: Duration,
    pub answer_bytes: usize,
}

/// Why a request has no answer.
#[derive(Debug, thiserror::Error)]
#[error("{text}")]
pub struct HttpError {
    text: String,
    /// Whether TLS was the cause, so that the same request would fail again.
    pub is_final: bool,
}

impl HttpClient {
    /// `ssl` gives the values of `ssl.*` for https. Without a truststore, the system's is used.
    /// `label` names the server in the log.
    ///
    /// # Errors
    /// What is wrong with the URL, which is not quoted, or with those settings.
    pub fn new(
        url: &str,
        label: &str,
        ssl: impl Fn(&str) -> Option<String>,
        limits: HttpLimits,
    ) -> Result<HttpClient, String> {
        let uri: Uri = url.parse().map_err(|_| NO_URL)?;
        let authority = uri.authority().filter(|authority| !authority.host().is_empty()).ok_or(NO_URL)?;
        if authority.as_str().contains('@') {
            return Err("the URL must not contain a name and a password".to_owned());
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
        Ok(HttpClient { uri, tls, limits })
    }

    /// One attempt: POST with a body, else GET. `below` is an encoded path and query that continue
    /// the URL's path. If it is empty, the URL itself is asked.
    pub async fn send(
        &self,
        below: &str,
        headers: &[(&str, &str)],
        body: Option<Bytes>,
    ) -> Result<(StatusCode, Bytes), HttpError> {
        let uri = &self.uri;
        let target = match (below, uri.query()) {
            ("", None) => uri.path().to_owned(),
            ("", Some(query)) => format!("{}?{query}", uri.path()),
            _ => format!("{}{below}", uri.path().trim_end_matches('/')),
        };
        let builder = Request::builder()
            .method(if body.is_some() { Method::POST } else { Method::GET })
            .uri(target)
            .header(HOST, uri.authority().map_or("", |authority| authority.as_str()))
            .header(USER_AGENT, "raftsman");
        let builder = headers.iter().fold(builder, |builder, (name, value)| builder.header(*name, *value));
        let answered = match builder.body(Full::new(body.unwrap_or_default())) {
            Ok(request) => self.connect_and_send(request).await,
            Err(error) => Err(io::Error::other(error)),
        };
        answered.map_err(|error| match explain_io(&error, Side::Client) {
            Some(text) => HttpError { text, is_final: true },
            None => HttpError { text: root_cause(&error), is_final: false },
        })
    }

    async fn connect_and_send(&self, request: Request<Full<Bytes>>) -> io::Result<(StatusCode, Bytes)> {
        let HttpLimits { connect_timeout, read_timeout, answer_bytes } = self.limits;
        let late = |what: &str, limit: Duration| io::Error::other(format!("no {what} within {} ms", limit.as_millis()));
        let host = self.uri.host().unwrap_or_default().trim_matches(['[', ']']);
        let port = self.uri.port_u16().unwrap_or(if self.tls.is_some() { 443 } else { 80 });
        let connected = timeout(connect_timeout, DIALER.connect(host, port)).await;
        let stream = connected.map_err(|_| late("connection", connect_timeout))??;
        let answered = timeout(read_timeout, async {
            let Some(tls) = &self.tls else { return exchange(stream, request, answer_bytes).await };
            let name = tls.server_name(host).map_err(io::Error::other)?;
            exchange(TlsConnector::from(tls.config()).connect(name, stream).await?, request, answer_bytes).await
        });
        answered.await.map_err(|_| late("answer", read_timeout))?
    }
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    request: Request<Full<Bytes>>,
    answer_bytes: usize,
) -> io::Result<(StatusCode, Bytes)> {
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
    let answer = async move {
        let (head, body) = sender.send_request(request).await.map_err(io::Error::other)?.into_parts();
        match Limited::new(body, answer_bytes).collect().await {
            Ok(body) => Ok((head.status, body.to_bytes())),
            Err(error) if error.is::<LengthLimitError>() => {
                Err(io::Error::other(format!("the answer has more than {answer_bytes} bytes")))
            }
            Err(error) => Err(io::Error::other(error)),
        }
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
impl fmt::Display for HttpClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.uri.to_string().split('?').next().unwrap_or_default())
    }
}
