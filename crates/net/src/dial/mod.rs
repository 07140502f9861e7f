//! Opens connections to other nodes.

mod dialer;
mod login;
mod provider;
mod tokens;

use std::io;
use std::net::IpAddr;
use std::pin::Pin;
use std::time::Duration;

use hyper_util::rt::TokioIo;
use tokio::time::timeout;
use tonic::transport::{Endpoint, Uri};
use tower::{Service, service_fn};

use self::dialer::DIALER;
pub use self::login::Login;
pub(crate) use self::provider::ProviderError;
pub use self::provider::{Patience, Provider};
pub use self::tokens::TokenSource;
use crate::liveness::{Liveness, PING_INTERVAL, PING_TIMEOUT};
use crate::stream::Stream;

/// How long the login of a gRPC connection may take.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(2);

/// What a listener requires before its protocol begins, with this side's credentials.
#[derive(Debug, Clone)]
pub enum Security {
    Plaintext,
    SaslPlaintext(Login),
}

impl Security {
    pub fn login(&self) -> Option<&Login> {
        match self {
            Security::Plaintext => None,
            Security::SaslPlaintext(login) => Some(login),
        }
    }

    async fn establish(&self, stream: Stream) -> io::Result<Stream> {
        match self {
            Security::Plaintext => Ok(stream),
            Security::SaslPlaintext(login) => login::log_in(stream, login).await,
        }
    }
}

/// Connects to a host, given by name or address, and logs in if `security` says so. Afterwards any
/// protocol of the listener can begin. The caller sets the limit of time.
///
/// # Errors
/// The name is unknown, or none of its addresses takes the connection. A refused login is
/// [`io::ErrorKind::PermissionDenied`].
pub async fn connect(host: &str, port: u16, security: &Security) -> io::Result<Stream> {
    security.establish(DIALER.connect(host, port).await?).await
}

/// The addresses of a host, given by name or address.
///
/// # Errors
/// The name is unknown.
pub async fn resolve(host: &str) -> io::Result<Vec<IpAddr>> {
    DIALER.resolve(host).await
}

type Socket = TokioIo<Liveness<Stream>>;
type Connecting = Pin<Box<dyn Future<Output = io::Result<Socket>> + Send>>;

/// Like [`connect`], for an [`endpoint`] and with its own limits of time. A connection ends when
/// nothing has arrived on it for `silence_limit`.
pub fn connector(
    silence_limit: Duration,
    security: Security,
) -> impl Service<Uri, Response = Socket, Error = io::Error, Future = Connecting> + Clone {
    service_fn(move |uri: Uri| -> Connecting {
        let security = security.clone();
        Box::pin(async move {
            let stream = DIALER.connect_to(&uri).await?;
            let established = timeout(LOGIN_TIMEOUT, security.establish(stream)).await;
            let stream =
                established.map_err(|_| io::Error::new(io::ErrorKind::TimedOut, "no answer to the login"))??;
            Ok(TokioIo::new(Liveness::new(stream, silence_limit)))
        })
    })
}

/// The gRPC services at `host:port`. Connect with a [`connector`].
///
/// # Errors
/// It is no address.
pub fn endpoint(address: &str) -> Result<Endpoint, tonic::transport::Error> {
    Ok(Endpoint::from_shared(format!("http://{address}"))?
        .tcp_nodelay(true)
        .http2_keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        .keep_alive_while_idle(true))
}

/// `host:port`, with brackets around an IPv6 address.
pub fn join_host_port(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}
