//! Listeners that speak HTTP/1.1.

use std::collections::VecDeque;
use std::io;
use std::net::IpAddr;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use raftsman_env::runtime::BoxFuture;
use raftsman_env::task::AbortHandle;
use raftsman_env::time::timeout;
use raftsman_tls::ServerTls;
use raftsman_types::Principal;
use socket2::TcpKeepalive;
use tower::util::MapRequest;

use super::acceptor::{Acceptor, Protocol, Rejection, Retry};
use crate::dispatcher::Peer;
use crate::handshake_threads::HTTP_HANDSHAKES;
use crate::log_rate::SharedLogLimiter;
use crate::panics::contain_future;
use crate::stream::Stream;

/// Limits that keep clients of an HTTP endpoint from using up the node's resources.
#[derive(Clone, Copy)]
pub struct HttpLimits {
    /// The maximum number of connections. At the limit, a new connection evicts the oldest connection. A request takes
    /// only milliseconds, so the evicted connection is normally idle.
    pub connections: usize,
    pub request_bytes: usize,
    /// How long a request may take to arrive.
    pub request_timeout: Duration,
    /// How long a connection may stay open, regardless of its requests.
    pub connection_timeout: Duration,
}

/// A request extension that says whether the request arrived over TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IsEncrypted(pub bool);

/// Serves each HTTP connection in its own task, until the future is dropped. A panic in a handler fails only that
/// request, and the process continues. A panic while changing replicated state has to stop the process, so handlers
/// must make such changes in separate tasks.
pub fn serve_http(acceptor: Acceptor, router: Router, limits: HttpLimits) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let router = router.layer(axum::middleware::from_fn(contain_request));
        let tls = acceptor.https.clone();
        acceptor.run(HttpProtocol { router, limits, tls, open: VecDeque::new() }).await;
    })
}

struct HttpProtocol {
    router: Router,
    limits: HttpLimits,
    tls: Option<Arc<ServerTls>>,
    /// The tasks of the connections, the oldest first.
    open: VecDeque<AbortHandle>,
}

impl Protocol for HttpProtocol {
    type Permit = ();

    const RETRY: Retry = Retry::After(Duration::from_millis(100));
    const KEEP_ALIVE: Option<TcpKeepalive> = None;

    async fn admit(&mut self, _: IpAddr) -> Result<(), Rejection> {
        self.open.retain(|connection| !connection.is_finished());
        if self.open.len() >= self.limits.connections
            && let Some(oldest) = self.open.pop_front()
        {
            oldest.abort();
        }
        Ok(())
    }

    fn serve(&mut self, stream: Stream, peer: Arc<Peer>, (): ()) -> io::Result<ControlFlow<()>> {
        let connection = serve_connection(stream, peer, self.router.clone(), self.limits, self.tls.clone());
        self.open
            .push_back(raftsman_env::task::spawn(timeout(self.limits.connection_timeout, connection)).abort_handle());
        Ok(ControlFlow::Continue(()))
    }
}

async fn serve_connection(
    mut stream: Stream,
    peer: Arc<Peer>,
    router: Router,
    limits: HttpLimits,
    tls: Option<Arc<ServerTls>>,
) -> io::Result<()> {
    // A response leaves its memory budget when it enters the socket.
    stream.limit_unsent_bytes(true);
    let mut user = None;
    if let Some(tls) = tls.clone() {
        timeout(limits.request_timeout, tls.wait_until_current()).await?;
        let handshake = HTTP_HANDSHAKES.run(async move {
            let stream = stream.accept_tls(&tls).await?;
            stream.certified_user(&tls).map(|user| (stream, user))
        });
        let ended = timeout(limits.request_timeout, handshake).await?;
        (stream, user) = ended.inspect_err(|error| log_rejection(&peer, error))?;
    }
    let caller = peer.caller(user.map_or_else(Principal::anonymous, |name| Principal::User(name.into())));
    let is_encrypted = IsEncrypted(tls.is_some());
    let service = MapRequest::new(router, move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(caller.clone());
        request.extensions_mut().insert(is_encrypted);
        request
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(limits.request_timeout)
        .max_buf_size(limits.request_bytes)
        .serve_connection(TokioIo::new(stream), TowerToHyperService::new(service));
    connection.await.map_err(io::Error::other)
}

fn log_rejection(peer: &Peer, error: &io::Error) {
    static RATE: SharedLogLimiter = SharedLogLimiter::new(5);
    if error.kind() == io::ErrorKind::PermissionDenied && RATE.admit().is_some() {
        tracing::info!(client = %peer.address, listener = %peer.listener, "closed a connection: {error}");
    }
}

/// Responds with status 500 if the request's handler panics.
async fn contain_request(request: Request, next: Next) -> Response {
    let response = contain_future("an HTTP request", next.run(request)).await;
    response.unwrap_or_else(|panicked| (StatusCode::INTERNAL_SERVER_ERROR, format!("{panicked}\n")).into_response())
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use axum::Extension;
    use axum::routing::get;
    use raftsman_types::Caller;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;

    use super::*;
    use crate::listener::ListeningSocket;

    const LIMITS: HttpLimits = HttpLimits {
        connections: 64,
        request_bytes: 16 << 10,
        request_timeout: Duration::from_secs(5),
        connection_timeout: Duration::from_secs(300),
    };

    async fn start(limits: HttpLimits) -> SocketAddr {
        let socket = ListeningSocket::bind("127.0.0.1", 0).unwrap();
        let address = socket.local_addr().unwrap();
        let who = async |Extension(caller): Extension<Caller>| {
            format!("{} at {} on {}", caller.principal, caller.host(), caller.listener.as_deref().unwrap())
        };
        let router = Router::new().route("/health", get(who));
        raftsman_env::task::spawn(serve_http(Acceptor::new("TEST".into(), socket).unwrap(), router, limits));
        address
    }

    /// Sends a request and returns everything that is received until the connection closes.
    async fn ask(address: SocketAddr, request: &str) -> String {
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut response = Vec::new();
        // Ignore a read error: if the server closes before it has read the whole request, the connection is reset.
        let _read = stream.read_to_end(&mut response).await;
        String::from_utf8(response).unwrap()
    }

    const GOOD: &str = "GET /health HTTP/1.1\r\nHost: n\r\nConnection: close\r\n\r\n";

    #[tokio::test]
    async fn a_handler_knows_its_caller() {
        let response = ask(start(LIMITS).await, GOOD).await;
        assert!(response.ends_with("User:ANONYMOUS at 127.0.0.1 on TEST"), "{response}");
    }

    #[tokio::test]
    async fn open_connections_do_not_keep_new_ones_from_being_served() {
        let address = start(HttpLimits { connections: 3, ..LIMITS }).await;
        let mut silent = Vec::new();
        for _ in 0..9 {
            silent.push(TcpStream::connect(address).await.unwrap());
            assert!(ask(address, GOOD).await.starts_with("HTTP/1.1 200"), "with {} silent ones", silent.len());
        }
        assert_eq!(silent[0].read(&mut [0]).await.unwrap_or(0), 0, "the oldest is closed");
    }

    #[tokio::test]
    async fn requests_that_are_too_long_or_too_slow_are_rejected() {
        let address = start(HttpLimits { request_timeout: Duration::from_millis(500), ..LIMITS }).await;
        let long = format!("GET /health HTTP/1.1\r\nHost: n\r\nX: {}\r\n\r\n", "x".repeat(LIMITS.request_bytes));
        assert!(!ask(address, &long).await.starts_with("HTTP/1.1 200"));
        assert!(!ask(address, "GET /health HTTP/1.1\r\n").await.starts_with("HTTP/1.1 200"), "and it returned");
        assert!(ask(address, GOOD).await.starts_with("HTTP/1.1 200"));
    }
}
