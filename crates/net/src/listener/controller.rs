//! The controllers' listener: gRPC for other nodes, and Kafka's protocol for tools.

use std::io;
use std::net::IpAddr;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use socket2::TcpKeepalive;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use tokio_stream::wrappers::ReceiverStream;

use super::acceptor::{Acceptor, Protocol, Refusal, Retry};
use super::controller_connection::GrpcConnection;
use crate::dispatcher::Peer;
use crate::limits::ConnectionPermit;
use crate::limits::controller::{ControllerLimiter, ControllerPermit};
use crate::liveness::{PING_INTERVAL, PING_TIMEOUT};
use crate::metrics::OpenConnection;
use crate::stream::Stream;
use crate::threads::{Accepted, NetworkThreads};

const MAX_STREAMS: u32 = 1024;
/// As the length of a Kafka frame this would be more than a gibibyte.
const HTTP2_BEGINS: [u8; 4] = *b"PRI ";
/// An HTTP/2 refusal: SETTINGS, with which every server begins, and GOAWAY with `ENHANCE_YOUR_CALM`
/// (RFC 9113, sections 6.5 and 6.8).
const GO_AWAY: &[u8; 26] =
    &[0, 0, 0, 4, 0, 0, 0, 0, 0, /* GOAWAY */ 0, 0, 8, 7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 11];

/// The pause until the rest of a connection's first four bytes is looked for.
const REST_OF_FIRST_BYTES: Duration = Duration::from_millis(5);

/// Without an answer, a node that connects to check on this controller would take it for dead.
const TOO_MANY: Refusal = Refusal {
    answer: GO_AWAY,
    log: |_, address| {
        tracing::warn!(
            target: "raftsman_controller::service::accept",
            %address,
            "the controller's listener has no place for another connection of this address: who holds them?"
        );
    },
};

/// Serves the listener until the future is dropped. The port is then closed first, so that new
/// connections are refused. HTTP/2 is served on the caller's runtime, and everything else by
/// `kafka`.
///
/// # Errors
/// The server could not run at all.
pub async fn serve_controller(
    acceptor: Acceptor,
    limiter: Arc<ControllerLimiter>,
    routes: tonic::service::Routes,
    kafka: Option<Arc<NetworkThreads>>,
) -> Result<(), tonic::transport::Error> {
    let (grpc, connections) = mpsc::channel(64);
    let accepting = acceptor.run(ControllerProtocol { limiter, servers: Servers { grpc, kafka }, new: JoinSet::new() });
    let serving = tonic::transport::Server::builder()
        .max_concurrent_streams(MAX_STREAMS)
        .http2_keepalive_interval(Some(PING_INTERVAL))
        .http2_keepalive_timeout(Some(PING_TIMEOUT))
        .add_routes(routes)
        .serve_with_incoming(ReceiverStream::new(connections));
    tokio::select! {
        () = accepting => Ok(()),
        served = serving => served,
    }
}

struct ControllerProtocol {
    limiter: Arc<ControllerLimiter>,
    servers: Servers,
    /// Connections whose protocol is not known yet. The limiter bounds their number.
    new: JoinSet<()>,
}

impl Protocol for ControllerProtocol {
    type Permit = ControllerPermit;

    const RETRY: Retry = Retry::After(Duration::from_millis(50));
    const KEEP_ALIVE: Option<TcpKeepalive> = Some(TcpKeepalive::new());

    /// Never waits, because connections of known nodes would wait behind the others.
    async fn admit(&mut self, address: IpAddr) -> Result<ControllerPermit, Refusal> {
        self.limiter.admit(address).ok_or(TOO_MANY)
    }

    fn serve(&mut self, stream: Stream, peer: Arc<Peer>, permit: ControllerPermit) -> io::Result<ControlFlow<()>> {
        while self.new.try_join_next().is_some() {}
        let until = Instant::now() + self.limiter.handshake_timeout();
        self.new.spawn(self.servers.clone().hand_over(stream, peer, permit, until));
        Ok(ControlFlow::Continue(()))
    }
}

#[derive(Clone)]
struct Servers {
    grpc: mpsc::Sender<io::Result<GrpcConnection>>,
    kafka: Option<Arc<NetworkThreads>>,
}

impl Servers {
    /// Passes a connection on according to its first bytes: the beginning of HTTP/2's preface, or
    /// the length of one of Kafka's frames. It is closed if they have not arrived by `until`.
    async fn hand_over(self, stream: Stream, peer: Arc<Peer>, permit: ControllerPermit, until: Instant) {
        let Ok(Ok(Some(first))) = timeout_at(until, first_bytes(&stream)).await else { return };
        if first == HTTP2_BEGINS {
            // The server ends only with the controller.
            let _ = self.grpc.send(Ok(GrpcConnection::new(stream, peer, permit, until))).await;
            return;
        }
        let Some(threads) = self.kafka else { return };
        match stream.detach() {
            Ok(socket) => {
                let counted = OpenConnection::count(&threads.metrics().listener(&peer.listener));
                let place = ConnectionPermit::counted_elsewhere(Box::new(permit));
                // The threads end only with the controller.
                threads.assign(Accepted { socket, peer, place, grpc: None, sasl: None, counted });
            }
            Err(error) => tracing::debug!(address = %peer.address, "a connection ended at once: {error}"),
        }
    }
}

/// The first four bytes, which stay in the socket. `None` if the other side closes before.
async fn first_bytes(stream: &Stream) -> io::Result<Option<[u8; 4]>> {
    let mut bytes = [0; 4];
    loop {
        match stream.peek(&mut bytes).await? {
            0 => return Ok(None),
            4.. => return Ok(Some(bytes)),
            // The socket is readable already, so it cannot be waited for.
            _ => tokio::time::sleep(REST_OF_FIRST_BYTES).await,
        }
    }
}
