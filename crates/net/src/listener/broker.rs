//! Serves a broker's listeners. All speak Kafka's protocol, and the inter-broker listener also speaks gRPC.

use std::io;
use std::net::IpAddr;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use socket2::TcpKeepalive;

use super::acceptor::{Acceptor, Protocol, Rejection, Retry};
use super::address_rate::AddressRate;
use crate::connection::grpc::GrpcService;
use crate::dispatcher::Peer;
use crate::limits::shortage::ConnectionLimit;
use crate::limits::{ConnectionPermit, ListenerLimiter};
use crate::listener_security::ListenerSecurity;
use crate::stream::Stream;
use crate::threads::NetworkThreads;
use crate::threads::serve::{Http2, ListenerState};

const TOO_MANY: Rejection = Rejection {
    response: &[],
    log: |listener, address| tracing::info!(%address, %listener, "rejected: max.connections.per.ip is reached"),
};

/// Serves a broker listener until the network threads are stopped. All listeners of a broker share these threads and
/// their connection limits. `grpc` is given only for the inter-broker listener.
pub async fn serve_broker(
    acceptor: Acceptor,
    threads: Arc<NetworkThreads>,
    grpc: Option<GrpcService>,
    security: ListenerSecurity,
) {
    let limiter = threads.limits().of_listener(&acceptor.name);
    let metrics = threads.metrics().listener(&acceptor.name);
    let with_brokers = grpc.is_some();
    let listener = ListenerState::new(security, grpc.map(Http2::OnNetworkThread), metrics.clone());
    let name = acceptor.name.clone();
    let inner = BrokerProtocol { name: name.clone(), threads: threads.clone(), listener, limiter };
    acceptor.run(AddressRate { inner, name, threads, with_brokers, metrics }).await;
}

#[derive(Clone)]
struct BrokerProtocol {
    name: Arc<str>,
    threads: Arc<NetworkThreads>,
    listener: Arc<ListenerState>,
    limiter: Arc<ListenerLimiter>,
}

impl Protocol for BrokerProtocol {
    type Permit = ConnectionPermit;

    const RETRY: Retry = Retry::BackOffAndDisconnect;
    /// A peer that vanishes without closing its connection is noticed after about 90 seconds.
    const KEEP_ALIVE: Option<TcpKeepalive> = Some(
        TcpKeepalive::new().with_time(Duration::from_secs(60)).with_interval(Duration::from_secs(10)).with_retries(3),
    );

    async fn admit(&mut self, address: IpAddr) -> Result<ConnectionPermit, Rejection> {
        let limits = self.threads.limits();
        let with_brokers = self.listener.http2.is_some();
        let pending = &self.listener.pending_authentications;
        let handshakes = &self.listener.handshakes;
        let share = limits.max_pending_authentications(&self.limiter);
        let most = self.threads.config().max_pending_authentications;
        if with_brokers {
            pending.make_space_soon(share, handshakes).await;
        }
        pending.make_space(if with_brokers { most } else { share.min(most) }, handshakes).await;
        // Take the permit only now that a connection is accepted. An idle listener then holds no connection slot that
        // another listener could use.
        let permit = limits.accept_permit(&self.limiter, with_brokers);
        let permit = limits.shortages.wait(&self.name, self.limiter.scarcest_limit(), permit).await;
        let turns = async { tokio::join!(self.threads.creation_rate().turn(), self.limiter.rate.turn()) };
        limits.shortages.wait(&self.name, ConnectionLimit::CreationRate, turns).await;
        let place = permit.ok_or(ConnectionLimit::Total).and_then(|permit| limits.admit(address, permit, with_brokers));
        place.map_err(|limit| {
            self.listener.metrics.rejected.add(1);
            limits.shortages.record_rejection(&self.name, limit, address);
            TOO_MANY
        })
    }

    fn serve(&mut self, stream: Stream, peer: Arc<Peer>, place: ConnectionPermit) -> io::Result<ControlFlow<()>> {
        let is_running = self.threads.assign(self.listener.accept(stream, peer, place)?);
        Ok(if is_running { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    }
}
