use std::collections::VecDeque;
use std::time::Duration;

use axum::Router;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use raftsman_net::panics::contain_future;
use tokio::net::TcpListener;
use tokio::task::AbortHandle;
use tokio::time::{sleep, timeout};

/// Pause after a failed accept, for example when the process has too many files open.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Limits that keep clients of an HTTP endpoint from using up the node's resources.
#[derive(Clone, Copy)]
pub struct Limits {
    /// Connections at a time. When it is reached, a new connection closes the oldest. An answer
    /// takes milliseconds, so this affects only connections that are kept open without need.
    pub connections: usize,
    pub request_bytes: usize,
    /// How long a request may take to arrive.
    pub request_timeout: Duration,
    /// How long a connection may stay open, regardless of its requests.
    pub connection_timeout: Duration,
}

/// Accepts connections and serves each in its own task. The router may only read: a panic in it
/// ends one request.
pub async fn accept(listener: TcpListener, router: Router, limits: Limits) {
    let router = router.layer(axum::middleware::from_fn(contain_request));
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(limits.request_timeout).max_buf_size(limits.request_bytes);
    let mut open: VecDeque<AbortHandle> = VecDeque::new();
    loop {
        let stream = match listener.accept().await {
            Ok((stream, _)) => stream,
            Err(error) => {
                tracing::warn!(%error, "an HTTP endpoint cannot accept a connection");
                sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        open.retain(|connection| !connection.is_finished());
        if open.len() >= limits.connections
            && let Some(oldest) = open.pop_front()
        {
            oldest.abort();
        }
        let connection = http.serve_connection(TokioIo::new(stream), TowerToHyperService::new(router.clone()));
        open.push_back(tokio::spawn(timeout(limits.connection_timeout, connection)).abort_handle());
    }
}

/// Answers an HTTP request whose handler panics with status 500.
async fn contain_request(request: Request, next: Next) -> Response {
    let answer = contain_future("an HTTP request", next.run(request)).await;
    answer.unwrap_or_else(|panicked| (StatusCode::INTERNAL_SERVER_ERROR, format!("{panicked}\n")).into_response())
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use axum::routing::get;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;

    use super::*;

    const LIMITS: Limits = Limits {
        connections: 64,
        request_bytes: 16 << 10,
        request_timeout: Duration::from_secs(5),
        connection_timeout: Duration::from_secs(300),
    };

    async fn start(limits: Limits) -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(accept(listener, Router::new().route("/health", get(async || "ready")), limits));
        address
    }

    /// Sends a request and returns everything that is received until the connection closes.
    async fn ask(address: SocketAddr, request: &str) -> String {
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut answer = Vec::new();
        // An error is expected: a server that closes before it has read the whole request resets
        // the connection.
        let _read = stream.read_to_end(&mut answer).await;
        String::from_utf8(answer).unwrap()
    }

    const GOOD: &str = "GET /health HTTP/1.1\r\nHost: n\r\nConnection: close\r\n\r\n";

    #[tokio::test]
    async fn open_connections_do_not_keep_new_ones_from_being_served() {
        let address = start(Limits { connections: 3, ..LIMITS }).await;
        let mut silent = Vec::new();
        for _ in 0..9 {
            silent.push(TcpStream::connect(address).await.unwrap());
            assert!(ask(address, GOOD).await.starts_with("HTTP/1.1 200"), "with {} silent ones", silent.len());
        }
        assert_eq!(silent[0].read(&mut [0]).await.unwrap_or(0), 0, "the oldest is closed");
    }

    #[tokio::test]
    async fn requests_that_are_too_long_or_too_slow_are_refused() {
        let address = start(Limits { request_timeout: Duration::from_millis(500), ..LIMITS }).await;
        let long = format!("GET /health HTTP/1.1\r\nHost: n\r\nX: {}\r\n\r\n", "x".repeat(LIMITS.request_bytes));
        assert!(!ask(address, &long).await.starts_with("HTTP/1.1 200"));
        assert!(!ask(address, "GET /health HTTP/1.1\r\n").await.starts_with("HTTP/1.1 200"), "and it returned");
        assert!(ask(address, GOOD).await.starts_with("HTTP/1.1 200"));
    }
}
