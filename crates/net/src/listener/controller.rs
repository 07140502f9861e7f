//! The controllers' listener: gRPC for other nodes, and Kafka's protocol for tools.

use std::io;
use std::net::IpAddr;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::runtime::{Handle, boxed};
use raftsman_env::task::{JoinSet, spawn};
use raftsman_env::time::{Instant, sleep, timeout_at};
use raftsman_types::Principal;
use socket2::TcpKeepalive;
use tokio::sync::mpsc;

use super::acceptor::{Acceptor, Protocol, Rejection, Retry};
use super::controller_connection::GrpcConnection;
use crate::dispatcher::Peer;
use crate::limits::ConnectionPermit;
use crate::limits::controller::{ControllerLimiter, ControllerPermit};
use crate::limits::shortage::ConnectionLimit;
use crate::listener_security::ListenerSecurity;
use crate::stream::Stream;
use crate::threads::NetworkThreads;
use crate::threads::serve::{HandOver, Http2, ListenerState};

/// The start of the HTTP/2 preface. No Kafka frame starts like this, because its length would exceed 1 GiB.
const HTTP2_BEGINS: [u8; 4] = *b"PRI ";
/// The HTTP/2 frames that reject a connection: the SETTINGS frame that a server must send first, and then GOAWAY with
/// `ENHANCE_YOUR_CALM` (RFC 9113, sections 6.5 and 6.8).
const GO_AWAY: &[u8; 26] =
    &[0, 0, 0, 4, 0, 0, 0, 0, 0, /* GOAWAY */ 0, 0, 8, 7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 11];

/// The polling interval while a connection's first four bytes are incomplete.
const REST_OF_FIRST_BYTES: Duration = Duration::from_millis(5);

/// The rejection for connections over the limit. It sends GOAWAY, because without a response a probing node would
/// consider this controller dead.
const TOO_MANY: Rejection = Rejection {
    response: GO_AWAY,
    log: |_, address| {
        tracing::warn!(
            target: "raftsman_controller::service::accept",
            %address,
            "rejected: the controller listener's connection limit for this address is reached"
        );
    },
};

/// Serves the controller listener until the future is dropped. Dropping closes the port first, so that new connections
/// fail. gRPC is served on the caller's runtime. The network threads in `kafka` handle TLS handshakes, SASL and Kafka's
/// protocol.
pub async fn serve_controller(
    acceptor: Acceptor,
    limiter: Arc<ControllerLimiter>,
    routes: tonic::service::Routes,
    kafka: Option<(Arc<NetworkThreads>, ListenerSecurity)>,
) {
    // The channel can be unbounded, because the limiter bounds the number of connections.
    let (grpc, mut connections) = mpsc::unbounded_channel();
    let kafka = kafka.map(|(threads, security)| {
        let http2 = Http2::Elsewhere(hand_back(grpc.clone(), limiter.handshake_timeout()));
        let listener = ListenerState::new(security, Some(http2), threads.metrics().listener(&acceptor.name));
        (threads, listener)
    });
    let name = acceptor.name.clone();
    let accepting =
        acceptor.run(ControllerProtocol { name, limiter, servers: Servers { grpc, kafka }, new: JoinSet::new() });
    let routes = routes.prepare();
    let serving = async {
        while let Some(connection) = connections.recv().await {
            spawn(boxed(GrpcConnection::serve(connection, routes.clone())));
        }
    };
    tokio::select! {
        () = accepting => {}
        () = serving => {}
    }
}

type GrpcSender = mpsc::UnboundedSender<GrpcConnection>;

/// Returns a callback that moves an HTTP/2 connection from a network thread to the gRPC server on the caller's runtime.
fn hand_back(grpc: GrpcSender, timeout: Duration) -> HandOver {
    let runtime = Handle::current();
    Box::new(move |mut stream, caller, session| {
        if let Err(error) = stream.move_to(&runtime) {
            return tracing::warn!(address = %caller.host(), "a connection cannot be served: {error}");
        }
        // The connection's timers must be created on the gRPC server's runtime too.
        let _entered = runtime.enter();
        // Sending fails only when the controller is shutting down.
        let _ = grpc.send(GrpcConnection::new(stream, caller, session, Instant::now() + timeout));
    })
}

struct ControllerProtocol {
    name: Arc<str>,
    limiter: Arc<ControllerLimiter>,
    servers: Servers,
    /// The tasks of new connections whose first bytes have not yet shown their protocol. `limiter` bounds their number.
    new: JoinSet<()>,
}

impl Protocol for ControllerProtocol {
    type Permit = ControllerPermit;

    const RETRY: Retry = Retry::After(Duration::from_millis(50));
    const KEEP_ALIVE: Option<TcpKeepalive> = Some(TcpKeepalive::new());

    /// Admits or rejects a connection immediately. Waiting for a slot would make the cluster's own nodes queue behind
    /// other clients.
    async fn admit(&mut self, address: IpAddr) -> Result<ControllerPermit, Rejection> {
        let permit = self.limiter.admit(address);
        if let (None, Some((threads, _))) = (&permit, &self.servers.kafka) {
            threads.limits().shortages.record_rejection(&self.name, ConnectionLimit::Controller, address);
        }
        permit.ok_or(TOO_MANY)
    }

    fn serve(&mut self, stream: Stream, peer: Arc<Peer>, permit: ControllerPermit) -> io::Result<ControlFlow<()>> {
        while self.new.try_join_next().is_some() {}
        let until = Instant::now() + self.limiter.handshake_timeout();
        self.new.spawn(boxed(self.servers.clone().hand_over(stream, peer, permit, until)));
        Ok(ControlFlow::Continue(()))
    }
}

#[derive(Clone)]
struct Servers {
    grpc: GrpcSender,
    kafka: Option<(Arc<NetworkThreads>, Arc<ListenerState>)>,
}

impl Servers {
    /// Passes HTTP/2 on an unsecured listener directly to the gRPC server, and anything else to a network thread.
    /// Closes the connection if its first bytes have not arrived by `until`.
    async fn hand_over(self, mut stream: Stream, peer: Arc<Peer>, permit: ControllerPermit, until: Instant) {
        let Ok(Ok(Some(first))) = timeout_at(until, first_bytes(&mut stream)).await else { return };
        let security = self.kafka.as_ref().map(|(_, listener)| &listener.security);
        if first == HTTP2_BEGINS && security.is_none_or(ListenerSecurity::is_open) {
            let caller = peer.caller(security.map_or_else(Principal::anonymous, ListenerSecurity::default_principal));
            let session = Box::pin(async move {
                let _permit = permit;
                std::future::pending().await
            });
            // Sending fails only when the controller is shutting down.
            let _ = self.grpc.send(GrpcConnection::new(stream, caller, session, until));
            return;
        }
        let Some((threads, listener)) = self.kafka else { return };
        let address = peer.address;
        match listener.accept(stream, peer, ConnectionPermit::counted_elsewhere(Box::new(permit))) {
            // Assigning fails only when the controller is shutting down.
            Ok(accepted) => drop(threads.assign(accepted)),
            Err(error) => tracing::debug!(%address, "a connection closed immediately: {error}"),
        }
    }
}

/// Peeks at the first four bytes. Returns `None` if the peer closes without sending anything.
async fn first_bytes(stream: &mut Stream) -> io::Result<Option<[u8; 4]>> {
    let mut bytes = [0; 4];
    loop {
        match stream.peek(&mut bytes).await? {
            0 => return Ok(None),
            4.. => return Ok(Some(bytes)),
            // Only one to three bytes have arrived. Sleep before peeking again: the socket is already readable, so
            // waiting for readiness would spin.
            _ => sleep(REST_OF_FIRST_BYTES).await,
        }
    }
}
