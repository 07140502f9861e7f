//! Opens connections to other nodes.

mod auth;
mod dialer;
mod http;
mod oidc;
mod provider;
mod tokens;

use std::io;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use hyper_util::rt::TokioIo;
use raftsman_env::process::PerProcess;
use raftsman_env::runtime::BoxFuture;
use raftsman_env::task::Executor;
use raftsman_env::time::timeout;
use raftsman_tls::ClientTls;
use tonic::transport::{Endpoint, Uri};
use tower::{Service, service_fn};

pub use self::auth::{SaslCredentials, TokenSupplier};
use self::dialer::DIALER;
pub use self::http::{HttpClient, HttpError, HttpLimits, Method};
pub use self::oidc::{OidcError, OidcProvider, secure_url};
pub(crate) use self::provider::ProviderError;
pub use self::provider::{Provider, ProviderTimeouts};
pub use self::tokens::TokenSource;
use crate::handshake_threads::HandshakeThreads;
use crate::liveness::{KeepAlive, Liveness};
use crate::log_rate::log_failed_dial;
use crate::overload::extend;
use crate::stream::Stream;

/// The timeout for a gRPC connection's TLS handshake and authentication together.
const AUTHENTICATION_TIMEOUT: Duration = Duration::from_secs(4);

/// Runs the handshakes of outgoing gRPC connections, so that they do not delay the Raft and heartbeat threads.
static HANDSHAKES: PerProcess<HandshakeThreads> = PerProcess::new(HandshakeThreads::for_dialling);

/// The security protocol and credentials for connecting to a listener.
#[derive(Debug, Clone)]
pub enum Security {
    Plaintext,
    Ssl(Arc<ClientTls>),
    SaslPlaintext(SaslCredentials),
    SaslSsl(Arc<ClientTls>, SaslCredentials),
}

impl Security {
    pub fn new(tls: Option<Arc<ClientTls>>, auth: Option<SaslCredentials>) -> Security {
        match (tls, auth) {
            (None, None) => Security::Plaintext,
            (Some(tls), None) => Security::Ssl(tls),
            (None, Some(auth)) => Security::SaslPlaintext(auth),
            (Some(tls), Some(auth)) => Security::SaslSsl(tls, auth),
        }
    }

    pub fn tls(&self) -> Option<&Arc<ClientTls>> {
        match self {
            Security::Ssl(tls) | Security::SaslSsl(tls, _) => Some(tls),
            Security::Plaintext | Security::SaslPlaintext(_) => None,
        }
    }

    pub fn auth(&self) -> Option<&SaslCredentials> {
        match self {
            Security::SaslPlaintext(auth) | Security::SaslSsl(_, auth) => Some(auth),
            Security::Plaintext | Security::Ssl(_) => None,
        }
    }

    async fn establish(&self, mut stream: Stream, host: &str, port: u16) -> io::Result<Stream> {
        let log = |error: &io::Error| log_failed_dial(&join_host_port(host, port), error);
        if let Some(tls) = self.tls() {
            stream = stream.connect_tls(tls, host).await.inspect_err(log)?;
        }
        match self.auth() {
            Some(auth) => Box::pin(auth::authenticate(stream, auth)).await.inspect_err(log),
            None => Ok(stream),
        }
    }
}

/// Connects to a host name or address, and performs the TLS handshake and authentication that `security` requires. The
/// returned stream can carry Kafka's protocol or HTTP/2. This function has no timeout, so the caller must set one.
///
/// # Errors
/// The name does not resolve, or none of its addresses accepts the connection. Rejected credentials or certificates
/// yield [`io::ErrorKind::PermissionDenied`].
pub fn connect<'a>(host: &'a str, port: u16, security: &'a Security) -> BoxFuture<'a, io::Result<Stream>> {
    Box::pin(async move { security.establish(DIALER.connect(host, port).await?, host, port).await })
}

/// Resolves a host name or IP address literal to IP addresses.
///
/// # Errors
/// The name is unknown.
pub async fn resolve(host: &str) -> io::Result<Vec<IpAddr>> {
    DIALER.resolve(host).await
}

type Socket = TokioIo<Liveness<Stream>>;
type Connecting = Pin<Box<dyn Future<Output = io::Result<Socket>> + Send>>;

/// Returns a connector for a gRPC [`endpoint`]. It works like [`connect`], but has built-in timeouts. A connection
/// fails when nothing has arrived on it for the silence limit of `keep_alive`.
pub fn connector(
    keep_alive: impl Into<KeepAlive>,
    security: Security,
) -> impl Service<Uri, Response = Socket, Error = io::Error, Future = Connecting> + Clone {
    let keep_alive: KeepAlive = keep_alive.into();
    service_fn(move |uri: Uri| -> Connecting {
        let security = security.clone();
        Box::pin(async move {
            let (Some(host), Some(port)) = (uri.host(), uri.port_u16()) else {
                return Err(io::Error::new(io::ErrorKind::InvalidInput, format!("{uri} is not a valid address")));
            };
            let host = host.trim_start_matches('[').trim_end_matches(']').to_owned();
            let mut stream = DIALER.connect_in_time(&host, port).await?;
            if !matches!(security, Security::Plaintext) {
                let establishing = HANDSHAKES.run(async move { security.establish(stream, &host, port).await });
                let late =
                    |_| io::Error::new(io::ErrorKind::TimedOut, "the TLS handshake or SASL authentication timed out");
                stream = timeout(extend(AUTHENTICATION_TIMEOUT), establishing).await.map_err(late)??;
            }
            Ok(TokioIo::new(Liveness::new(stream, keep_alive)))
        })
    })
}

/// Returns the gRPC endpoint for a `host:port` address. Connect to it with a [`connector`].
///
/// # Errors
/// `address` is invalid.
pub fn endpoint(address: &str) -> Result<Endpoint, tonic::transport::Error> {
    Ok(Endpoint::from_shared(format!("http://{address}"))?.executor(Executor))
}

/// `host:port`, with brackets around an IPv6 address.
pub fn join_host_port(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}
