//! The HTTP server of `health.listener`. `GET /health` answers 200 once the node has started, until
//! it fails; otherwise 503. `GET /serving` answers 200 while clients may be sent to the node, and
//! `GET /ready` if its replicas have also caught up since its start, so that a rolling update may go
//! on. `GET /metrics` returns the metrics.
//!
//! A node with a full disk stays ready: it still serves everything but Produce, and taking it out
//! of service would not help anybody.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::{CONTENT_TYPE, HeaderName};
use axum::routing::get;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use raftsman_broker::cluster::Status as BrokerStatus;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::AbortHandle;
use tokio::time::{sleep, timeout};

use crate::bind::{into_async, listen};
use crate::metrics::{self, Measured};
use crate::supervisor::Status;

/// Limits that keep clients of an HTTP endpoint from using up the node's resources.
#[derive(Clone, Copy)]
pub(crate) struct Limits {
    /// Connections at a time. When it is reached, a new connection closes the oldest. An answer
    /// takes milliseconds, so this affects only connections that are kept open without need.
    pub connections: usize,
    pub request_bytes: usize,
    /// How long a request may take to arrive.
    pub request_timeout: Duration,
    /// How long a connection may stay open, regardless of its requests.
    pub connection_timeout: Duration,
}

const LIMITS: Limits = Limits {
    connections: 64,
    request_bytes: 16 << 10,
    request_timeout: Duration::from_secs(5),
    connection_timeout: Duration::from_secs(300),
};

/// Pause after a failed accept, for example when the process has too many files open.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Serves until the node stops. If the port cannot be opened, that is only logged, because the node
/// works without this endpoint.
pub(crate) async fn serve(host: String, port: u16, node: NodeHandles) {
    let listener = match listen(&host, port).and_then(into_async) {
        Ok(listener) => listener,
        Err(error) => {
            tracing::error!(%error, "health.listener {host}:{port} cannot be opened, so /health, /serving, /ready and /metrics are not served: choose a free port and an \
                 address of this machine, and restart the node");
            return;
        }
    };
    accept(listener, router(node), LIMITS).await;
}

fn router(node: NodeHandles) -> Router {
    let routes = Router::new().route("/health", get(health)).route("/ready", get(ready));
    routes.route("/serving", get(serving)).route("/metrics", get(metrics)).with_state(node)
}

/// Accepts connections and serves each in its own task. The router may only read: a panic in it
/// ends one request.
pub(crate) async fn accept(listener: TcpListener, router: Router, limits: Limits) {
    let router = router.layer(axum::middleware::from_fn(crate::panics::contain_request));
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

/// What the answers are about.
#[derive(Clone)]
pub(crate) struct NodeHandles {
    pub status: watch::Receiver<Status>,
    pub measured: Measured,
}

async fn health(State(node): State<NodeHandles>) -> (StatusCode, String) {
    let full = node.measured.broker.map(|broker| broker.replicas.full_directories()).unwrap_or_default();
    let status = node.status.borrow().clone();
    answer(&status, &full)
}

async fn serving(State(node): State<NodeHandles>) -> (StatusCode, String) {
    readiness(&node, Some(0))
}

async fn ready(State(node): State<NodeHandles>) -> (StatusCode, String) {
    let catching_up = node.measured.broker.as_ref().map_or(Some(0), |broker| broker.replicas.catching_up());
    readiness(&node, catching_up)
}

/// `catching_up` is the number of replicas to wait for; `None` if that is not known yet.
fn readiness(node: &NodeHandles, catching_up: Option<usize>) -> (StatusCode, String) {
    let broker = node.measured.broker.as_ref().map(|broker| broker.standing.status());
    let reason = match (why_not_ready(&node.status.borrow(), broker.as_ref()), catching_up) {
        (Some(reason), _) => reason.to_owned(),
        (None, None) => "the node is starting".to_owned(),
        (None, Some(0)) => return (StatusCode::OK, "ready\n".to_owned()),
        (None, Some(replicas)) => format!("{replicas} of its replicas are still catching up"),
    };
    (StatusCode::SERVICE_UNAVAILABLE, format!("not ready: {reason}\n"))
}

/// Why clients should not be sent to the node now.
fn why_not_ready(status: &Status, broker: Option<&BrokerStatus>) -> Option<&'static str> {
    match broker {
        _ if status.failure.is_some() => Some("the node has failed, /health says why"),
        _ if !status.is_ready => Some("the node is starting"),
        Some(broker) if broker.stopping => Some("the broker is stopping"),
        Some(broker) if !broker.unfenced => Some("the controller has fenced the broker"),
        _ => None,
    }
}

async fn metrics(State(node): State<NodeHandles>) -> Result<([(HeaderName, &'static str); 1], String), StatusCode> {
    let is_ready = node.status.borrow().is_ready;
    let text = metrics::text(node.measured, is_ready).await.ok_or(StatusCode::INTERNAL_SERVER_ERROR)?;
    Ok(([(CONTENT_TYPE, metrics::CONTENT_TYPE)], text))
}

fn answer(status: &Status, full_directories: &[PathBuf]) -> (StatusCode, String) {
    let cluster_id = status.cluster_id.as_deref().unwrap_or("unknown");
    let (code, mut text) = match (&status.failure, status.is_ready) {
        (None, true) => (StatusCode::OK, format!("ready\ncluster.id={cluster_id}\n")),
        (None, false) => (StatusCode::SERVICE_UNAVAILABLE, format!("starting\ncluster.id={cluster_id}\n")),
        (Some(failure), _) => (StatusCode::SERVICE_UNAVAILABLE, format!("failed\n{failure}\n")),
    };
    for directory in full_directories {
        text += &format!(
            "full: the disk of log directory {} has no more free space than log.dirs.reserved.bytes: Produce to the replicas in it \
             is refused until there is more; free some, for example by a shorter retention.ms\n",
            directory.display()
        );
    }
    (code, text)
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;
    use std::time::SystemTime;

    use raftsman_types::BrokerEpoch;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;

    use super::*;

    /// Serves the health of a ready node and returns the address.
    async fn start(limits: Limits) -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (_, status) = watch::channel(Status { is_ready: true, ..Status::default() });
        let measured = Measured { started: SystemTime::now(), broker: None, networks: Vec::new(), controller: None };
        tokio::spawn(accept(listener, router(NodeHandles { status, measured }), limits));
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

    #[tokio::test]
    async fn a_ready_node_answers_all_paths() {
        let address = start(LIMITS).await;
        for (path, expected) in [("health", "ready\n"), ("ready", "ready\n"), ("metrics", "raftsman_node_ready 1\n")] {
            let answer = ask(address, &format!("GET /{path} HTTP/1.1\r\nHost: n\r\nConnection: close\r\n\r\n")).await;
            assert!(answer.starts_with("HTTP/1.1 200") && answer.contains(expected), "{path}: {answer}");
        }
    }

    #[test]
    fn clients_are_only_sent_to_a_broker_that_is_part_of_the_cluster() {
        let ready = Status { is_ready: true, ..Status::default() };
        let broker = |unfenced, stopping| BrokerStatus {
            epoch: BrokerEpoch(1),
            unfenced,
            admitted: true,
            stopping,
            may_shut_down: false,
            failure: None,
        };
        assert_eq!(why_not_ready(&ready, None), None, "a controller");
        assert_eq!(why_not_ready(&ready, Some(&broker(true, false))), None);
        let reasons = [
            why_not_ready(&Status::default(), Some(&broker(true, false))),
            why_not_ready(&ready, Some(&broker(false, false))),
            why_not_ready(&ready, Some(&broker(true, true))),
            why_not_ready(&Status { failure: Some("why".to_owned()), ..ready }, None),
        ];
        for (reason, word) in reasons.iter().zip(["starting", "fenced", "stopping", "failed"]) {
            assert!(reason.is_some_and(|reason| reason.contains(word)), "{reason:?}");
        }
    }

    #[test]
    fn a_node_with_a_full_disk_reports_it_and_stays_ready() {
        let ready = Status { cluster_id: Some("c".into()), is_ready: true, failure: None };
        assert_eq!(answer(&ready, &[]), (StatusCode::OK, "ready\ncluster.id=c\n".to_owned()));
        let (code, text) = answer(&ready, &["/data/a".into(), "/data/b".into()]);
        assert_eq!(code, StatusCode::OK);
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[..2], ["ready", "cluster.id=c"]);
        for (line, directory) in lines[2..].iter().zip(["/data/a ", "/data/b "]) {
            for word in ["full: ", directory, "Produce", "refused", "retention.ms"] {
                assert!(line.contains(word), "{word:?} is missing in {line:?}");
            }
        }
        assert_eq!(lines.len(), 4);
        let failed = Status { failure: Some("why".to_owned()), ..ready };
        assert_eq!(answer(&failed, &[]), (StatusCode::SERVICE_UNAVAILABLE, "failed\nwhy\n".to_owned()));
    }
}
