//! Enforces `connection_creation_rate` (KIP-612) before the other limits of a broker's listener.
//!
//! A connection over the quota waits for its throttle time in its own task, so other addresses are not delayed. If the
//! address is still over the quota afterwards, the connection is closed. The inter-broker listener first tries to give
//! the connection a slot reserved for brokers, because the peer may be a broker.

use std::io;
use std::net::IpAddr;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::runtime::boxed;
use raftsman_env::time::sleep;
use socket2::TcpKeepalive;

use super::acceptor::{Protocol, Rejection, Retry};
use crate::dispatcher::Peer;
use crate::limits::ConnectionPermit;
use crate::limits::held::Hold;
use crate::limits::shortage::ConnectionLimit;
use crate::metrics::ListenerMetrics;
use crate::stream::Stream;
use crate::threads::NetworkThreads;

const TOO_FAST: Rejection = Rejection {
    response: &[],
    log: |listener, address| tracing::info!(%address, %listener, "rejected: connection_creation_rate is exceeded"),
};

#[derive(Clone)]
pub(super) struct AddressRate<P> {
    pub inner: P,
    pub name: Arc<str>,
    pub threads: Arc<NetworkThreads>,
    pub with_brokers: bool,
    pub metrics: Arc<ListenerMetrics>,
}

pub(super) enum Arrival {
    Admitted(ConnectionPermit),
    Held(Hold, Duration),
}

impl<P: Protocol<Permit = ConnectionPermit> + Clone + 'static> Protocol for AddressRate<P> {
    type Permit = Arrival;

    const RETRY: Retry = P::RETRY;
    const KEEP_ALIVE: Option<TcpKeepalive> = P::KEEP_ALIVE;

    async fn admit(&mut self, address: IpAddr) -> Result<Arrival, Rejection> {
        let Err(pause) = self.threads.dispatcher().admit(address) else {
            return self.inner.admit(address).await.map(Arrival::Admitted);
        };
        match self.threads.limits().held.hold(address) {
            Some(hold) => Ok(Arrival::Held(hold, pause)),
            None => self.admit_if_broker(address).map(Arrival::Admitted),
        }
    }

    fn serve(&mut self, stream: Stream, peer: Arc<Peer>, arrival: Arrival) -> io::Result<ControlFlow<()>> {
        match arrival {
            Arrival::Admitted(permit) => self.inner.serve(stream, peer, permit),
            Arrival::Held(hold, pause) => {
                raftsman_env::task::spawn(boxed(self.clone().serve_later(stream, peer, hold, pause)));
                Ok(ControlFlow::Continue(()))
            }
        }
    }
}

impl<P: Protocol<Permit = ConnectionPermit>> AddressRate<P> {
    async fn serve_later(mut self, stream: Stream, peer: Arc<Peer>, _hold: Hold, pause: Duration) {
        sleep(pause).await;
        let client = peer.address;
        let admitted = match self.threads.dispatcher().admit(client.ip()) {
            Ok(()) => self.inner.admit(client.ip()).await,
            Err(_) => self.admit_if_broker(client.ip()),
        };
        match admitted.map(|permit| self.inner.serve(stream, peer, permit)) {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => tracing::debug!(%client, "a connection ended while it was throttled: {error}"),
            Err(_) => tracing::debug!(%client, "rejected a throttled connection"),
        }
    }

    fn admit_if_broker(&self, address: IpAddr) -> Result<ConnectionPermit, Rejection> {
        let limits = self.threads.limits();
        let permit =
            self.with_brokers.then(|| limits.admit_reserved(address, ConnectionLimit::AddressRate, true)).flatten();
        permit.ok_or_else(|| {
            limits.shortages.record_rejection(&self.name, ConnectionLimit::AddressRate, address);
            self.metrics.rejected.add(1);
            TOO_FAST
        })
    }
}
