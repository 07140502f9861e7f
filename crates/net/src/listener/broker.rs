//! A broker's listeners: Kafka's protocol, and on the inter-broker listener also gRPC.

use std::io;
use std::net::IpAddr;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use socket2::TcpKeepalive;

use super::acceptor::{Acceptor, Protocol, Refusal, Retry};
use super::address_rate::AddressRate;
use crate::connection::grpc::GrpcService;
use crate::dispatcher::Peer;
use crate::limits::{ConnectionPermit, ListenerLimiter};
use crate::metrics::{ListenerMetrics, OpenConnection};
use crate::sasl::SaslServer;
use crate::stream::Stream;
use crate::threads::{Accepted, NetworkThreads};

const TOO_MANY: Refusal = Refusal {
    answer: &[],
    log: |listener, address| tracing::info!(%address, %listener, "refused: max.connections.per.ip is reached"),
};

/// Serves a listener until the threads are stopped. All listeners of a broker share the threads,
/// and with them the limits. Only the inter-broker listener has `grpc`. Without `sasl`, clients are
/// anonymous.
pub async fn serve_broker(
    acceptor: Acceptor,
    threads: Arc<NetworkThreads>,
    grpc: Option<GrpcService>,
    sasl: Option<Arc<SaslServer>>,
) {
    let limiter = threads.limits().of_listener(&acceptor.name);
    let metrics = threads.metrics().listener(&acceptor.name);
    let with_brokers = grpc.is_some();
    let inner = BrokerProtocol { threads: threads.clone(), grpc, sasl, limiter, metrics: metrics.clone() };
    acceptor.run(AddressRate { inner, threads, with_brokers, metrics }).await;
}

#[derive(Clone)]
struct BrokerProtocol {
    threads: Arc<NetworkThreads>,
    grpc: Option<GrpcService>,
    sasl: Option<Arc<SaslServer>>,
    limiter: Arc<ListenerLimiter>,
    metrics: Arc<ListenerMetrics>,
}

impl Protocol for BrokerProtocol {
    type Permit = ConnectionPermit;

    const RETRY: Retry = Retry::BackOffAndDisconnect;
    /// A peer that vanishes without closing its connection is noticed after about 90 seconds.
    const KEEP_ALIVE: Option<TcpKeepalive> = Some(
        TcpKeepalive::new().with_time(Duration::from_secs(60)).with_interval(Duration::from_secs(10)).with_retries(3),
    );

    async fn admit(&mut self, address: IpAddr) -> Result<ConnectionPermit, Refusal> {
        let (limits, with_brokers) = (self.threads.limits(), self.grpc.is_some());
        // Taken after the accept, so that a listener without clients holds no place that another
        // could use.
        let room = limits.room(&self.limiter, with_brokers).await;
        tokio::join!(self.threads.creation_rate().turn(), self.limiter.rate.turn());
        let place = room.and_then(|room| limits.admit(address, room, with_brokers));
        if place.is_none() {
            self.metrics.refused.add(1);
        }
        place.ok_or(TOO_MANY)
    }

    fn serve(&mut self, stream: Stream, peer: Arc<Peer>, place: ConnectionPermit) -> io::Result<ControlFlow<()>> {
        let (socket, grpc, sasl) = (stream.detach()?, self.grpc.clone(), self.sasl.clone());
        let counted = OpenConnection::count(&self.metrics);
        let is_running = self.threads.assign(Accepted { socket, peer, place, grpc, sasl, counted });
        Ok(if is_running { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    }
}
