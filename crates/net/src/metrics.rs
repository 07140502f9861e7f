use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use raftsman_env::sync::Mutex;
use raftsman_types::Counter;

use crate::certificate_failures::CertificateFailures;
use crate::connection::byte_budget::ByteBudget;
use crate::connection::receive_buffer::ReceiveBudget;
use crate::dispatcher::Peer;
use crate::log_rate::SharedLogLimiter;

/// The metrics of the network threads, by listener.
#[derive(Debug)]
pub struct NetworkMetrics {
    requests: Arc<ByteBudget>,
    receive_buffers: Arc<ReceiveBudget>,
    listeners: Mutex<BTreeMap<Arc<str>, Arc<ListenerMetrics>>>,
}

/// The connection metrics of one listener, counted since the node started.
#[derive(Debug, Default)]
pub struct ListenerMetrics {
    pub opened: Counter,
    pub closed: Counter,
    /// Connections that were rejected because of a limit.
    pub rejected: Counter,
    pub authentications: Counter,
    pub failed_authentications: Counter,
    /// Re-authentications (KIP-368), which `authentications` and `failed_authentications` do not include.
    pub reauthentications: Counter,
    pub failed_reauthentications: Counter,
    /// TLS handshakes that the client or the server rejected. Includes plaintext connections to a TLS port.
    pub failed_handshakes: Counter,
    pub certificate_failures: CertificateFailures,
    of_previous_protocol: AtomicU64,
}

impl ListenerMetrics {
    /// The number of open connections.
    pub fn open(&self) -> u64 {
        // Read `closed` first, so that the difference is never negative.
        let closed = self.closed.get();
        self.opened.get().saturating_sub(closed)
    }

    /// The number of open connections that use the protocol in `previous.security.protocol.map`.
    pub fn open_with_previous_protocol(&self) -> u64 {
        self.of_previous_protocol.load(Ordering::Relaxed)
    }
}

impl NetworkMetrics {
    pub(crate) fn new(requests: Arc<ByteBudget>, receive_buffers: Arc<ReceiveBudget>) -> NetworkMetrics {
        NetworkMetrics { requests, receive_buffers, listeners: Mutex::default() }
    }

    /// The bytes of memory used by the requests that are being received or handled.
    pub fn request_bytes(&self) -> usize {
        self.requests.used()
    }

    /// The capacity of all receive buffers beyond their initial size.
    pub fn receive_buffer_bytes(&self) -> usize {
        self.receive_buffers.used()
    }

    /// All listeners by name.
    pub fn listeners(&self) -> Vec<(Arc<str>, Arc<ListenerMetrics>)> {
        self.listeners.lock().iter().map(|(name, metrics)| (name.clone(), metrics.clone())).collect()
    }

    pub(crate) fn listener(&self, name: &Arc<str>) -> Arc<ListenerMetrics> {
        self.listeners.lock().entry(name.clone()).or_default().clone()
    }
}

/// Counts a connection as open until it is dropped.
pub(crate) struct OpenConnection(Arc<ListenerMetrics>);

impl OpenConnection {
    pub(crate) fn count(metrics: &Arc<ListenerMetrics>) -> OpenConnection {
        metrics.opened.add(1);
        OpenConnection(metrics.clone())
    }
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.0.closed.add(1);
    }
}

/// A guard for a connection that still uses the security protocol from which its listener is being migrated. The
/// connection counts in [`ListenerMetrics::open_with_previous_protocol`] until the guard is dropped.
pub(crate) struct OfPreviousProtocol(Arc<ListenerMetrics>);

impl OfPreviousProtocol {
    /// Counts the connection and logs its address, so that operators can find the clients that are not migrated yet.
    pub(crate) fn count(metrics: &Arc<ListenerMetrics>, peer: &Peer) -> OfPreviousProtocol {
        static RATE: SharedLogLimiter = SharedLogLimiter::new(10);
        if RATE.admit().is_some() {
            tracing::info!(client = %peer.address, listener = %peer.listener, "a connection uses the previous protocol");
        }
        metrics.of_previous_protocol.fetch_add(1, Ordering::Relaxed);
        OfPreviousProtocol(metrics.clone())
    }
}

impl Drop for OfPreviousProtocol {
    fn drop(&mut self) {
        self.0.of_previous_protocol.fetch_sub(1, Ordering::Relaxed);
    }
}
