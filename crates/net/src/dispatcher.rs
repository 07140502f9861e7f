use std::future::Future;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use raftsman_env::time::{Instant, sleep};
use raftsman_protocol::Frame;
use raftsman_types::{Caller, ErrorCode, Principal};

use crate::origin::{Origin, Route};
use crate::{CloseReason, Reservation, ResponseBudget, platform};

/// Length of the shortest request header.
pub(crate) const MIN_HEADER_BYTES: usize = 8;
/// The default size of the [`ResponseBudget`]. Only a [`Dispatcher`] that serves no fetches uses the default.
const DEFAULT_RESPONSE_BYTES: usize = 64 << 20;

/// The other end of an accepted connection.
#[derive(Debug, Clone)]
pub struct Peer {
    /// The name of the listener that accepted the connection.
    pub listener: Arc<str>,
    pub address: SocketAddr,
    /// This machine's address that accepted the connection.
    pub local: IpAddr,
    pub connected_at: Instant,
    origin: OnceLock<Origin>,
}

impl Peer {
    /// Converts `::ffff:a.b.c.d`, which a dual-stack socket reports for IPv4 clients, to an IPv4 address.
    pub fn new(listener: Arc<str>, address: SocketAddr, local: IpAddr, connected_at: Instant) -> Peer {
        let address = SocketAddr::new(address.ip().to_canonical(), address.port());
        Peer { listener, address, local: local.to_canonical(), connected_at, origin: OnceLock::new() }
    }

    /// Reads the routing table at most once for each connection.
    pub fn origin(&self) -> Origin {
        let routes = || platform::routing_table(self.local.is_ipv4()).lines().filter_map(Route::parse).collect();
        *self.origin.get_or_init(|| Origin::of(self.address.ip(), self.local, routes))
    }

    /// Returns the [`Caller`] for this connection's requests. gRPC and HTTP handlers receive it as a request extension.
    pub fn caller(&self, principal: Principal) -> Caller {
        Caller { address: Some(self.address.ip()), listener: Some(self.listener.clone()), ..Caller::of(principal) }
    }
}

pub struct Reply {
    /// The response; `None` for a request that gets none.
    pub frame: Option<Frame>,
    /// The throttle time of a client that has exceeded a quota. The connection starts no new request during this time.
    pub throttle: Duration,
    /// The memory reserved for this response in the [`ResponseBudget`]. It is released when the frame moves to the
    /// connection's output queue, which reserves memory for its own contents.
    pub memory: Option<Reservation>,
}

impl From<Frame> for Reply {
    fn from(frame: Frame) -> Reply {
        Reply { frame: Some(frame), throttle: Duration::ZERO, memory: None }
    }
}

/// A future that handles a request and yields its reply.
pub type ResponseFuture = Pin<Box<dyn Future<Output = Result<Reply, CloseReason>>>>;

/// A request that has been dispatched but not started. Its future does nothing before the first poll.
pub struct Dispatched {
    pub response: ResponseFuture,
    /// Whether the request may start before earlier requests are complete, provided that those also have `overlaps`
    /// set. Produce requests use this to wait for replication concurrently.
    pub overlaps: bool,
}

impl Dispatched {
    /// Wraps a response that is already complete.
    pub(crate) fn from_frame(frame: Frame) -> Dispatched {
        Dispatched { response: Box::pin(std::future::ready(Ok(frame.into()))), overlaps: false }
    }

    /// Creates a pseudo-request that closes the connection once the earlier requests are complete.
    pub(crate) fn closes(close: CloseReason) -> Dispatched {
        Dispatched { response: Box::pin(std::future::ready(Err(close))), overlaps: false }
    }

    /// Delays the result by `delay`.
    pub(crate) fn after(self, delay: Duration) -> Dispatched {
        let response = async move {
            sleep(delay).await;
            self.response.await
        };
        Dispatched { response: Box::pin(response), overlaps: false }
    }
}

/// Routes requests to their handlers. Implemented by the broker's API registry, and by this crate's tests.
pub trait Dispatcher: Send + Sync {
    /// Charges a new connection to the `connection_creation_rate` quota of its IP address.
    ///
    /// # Errors
    /// The address is over its quota, and the connection was not counted. The error is the throttle time, after which
    /// the caller may try once more.
    fn admit(&self, _address: IpAddr) -> Result<(), Duration> {
        Ok(())
    }

    /// The budget for the responses of all connections. Called once, when the network threads start.
    fn response_budget(&self) -> Arc<ResponseBudget> {
        ResponseBudget::new(DEFAULT_RESPONSE_BYTES)
    }

    /// Creates the dispatcher for the requests of a new connection.
    fn connected(&self, peer: &Arc<Peer>) -> Box<dyn ConnectionDispatcher>;
}

/// Turns the frames of one connection into requests, and holds the state of that connection.
pub trait ConnectionDispatcher: Send {
    /// Parses the header of a frame, given without its length prefix, and prepares the request. `caller` is the sender,
    /// with no client ID set yet. A panic in this method closes the connection but does not stop the process.
    /// Implementations must therefore change no state outside this connection.
    ///
    /// # Errors
    /// [`CloseReason`] if the frame is not a request that this broker serves.
    fn dispatch(&mut self, frame: Bytes, caller: &Caller) -> Result<Dispatched, CloseReason>;

    /// Like [`Self::dispatch`], for the ApiVersions request of an unauthenticated client.
    ///
    /// # Errors
    /// See [`Self::dispatch`].
    fn dispatch_before_authentication(&mut self, frame: Bytes, caller: &Caller) -> Result<Dispatched, CloseReason> {
        self.dispatch(frame, caller)
    }

    /// Whether the connection may read its next request before the earlier ones are complete. Return false if an
    /// earlier request is likely to be throttled. A request read ahead would have to either bypass that throttle or
    /// wait in memory.
    fn may_read_ahead(&self) -> bool {
        true
    }

    /// How long the connection may be idle even if `connections.max.idle.ms` is shorter.
    fn min_idle_timeout(&self) -> Duration {
        Duration::ZERO
    }

    /// Called at least once after the client has closed the connection. Running requests should stop waiting for data.
    fn on_client_closed(&mut self) {}

    /// Called when the connection closes because of something that the client has sent.
    fn on_rejected(&mut self, _code: ErrorCode, _reason: &str) {}

    /// Ready when the connection should be closed to make the client refresh its metadata. The dispatched requests
    /// still get their responses, and later requests are discarded. Called whenever the connection is polled.
    fn poll_close(&mut self, _cx: &mut Context<'_>) -> Poll<()> {
        Poll::Pending
    }
}
