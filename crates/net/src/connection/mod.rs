//! Serves one connection in Kafka's protocol.

pub(crate) mod byte_budget;
mod end;
pub(crate) mod frame_reader;
pub(crate) mod grpc;
pub(crate) mod identity;
mod output;
mod pipeline;
pub(crate) mod receive_buffer;
mod timeouts;

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{BufMut, Bytes};
use raftsman_env::time::{Instant, Sleep, sleep_until};
use raftsman_protocol::{Reader, RequestHeader};
use socket2::SockRef;
use tokio::io::AsyncReadExt;
use tokio::sync::futures::OwnedNotified;

use crate::connection::byte_budget::{ByteBudget, Charge, MemoryWait};
pub(crate) use crate::connection::end::End;
use crate::connection::frame_reader::{FrameError, FrameReader};
use crate::connection::identity::Identity;
use crate::connection::output::Output;
use crate::connection::pipeline::Pipeline;
use crate::connection::receive_buffer::{ReceiveBudget, ReceiveBuffer};
use crate::dispatcher::{ConnectionDispatcher, Dispatched, Dispatcher, MIN_HEADER_BYTES, Peer, Reply};
use crate::limits::ConnectionLimits;
use crate::limits::creation_rate::CreationRate;
use crate::metrics::NetworkMetrics;
use crate::panics::contain;
use crate::sasl::Step;
use crate::stream::Stream;
use crate::{CloseReason, NetworkConfig, ResponseBudget};

/// How long a closing connection may make no progress with its earlier requests and their responses.
const LAST_REQUESTS_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum size of the first Kafka request on a connection that uses a reserved slot.
const MAX_FIRST_RESERVED_REQUEST_BYTES: usize = 4 << 10;
/// The maximum number of read, dispatch and write rounds before a connection yields to the others on its thread.
const MAX_ROUNDS: usize = 16;

/// Prefix of the client id in requests that brokers send to each other in Kafka's protocol.
pub const BROKER_CLIENT_PREFIX: &str = "broker-";
/// The client ID of `raftsman health`, which may connect to a full listener.
pub const HEALTH_CLIENT_ID: &str = "raftsman-health";

/// What all connections of a broker share.
#[derive(Clone)]
pub(crate) struct Shared {
    pub(crate) dispatcher: Arc<dyn Dispatcher>,
    pub(crate) config: Arc<NetworkConfig>,
    pub(crate) budget: Arc<ByteBudget>,
    pub(crate) responses: Arc<ResponseBudget>,
    receive_buffers: Arc<ReceiveBudget>,
    pub(crate) limits: Arc<ConnectionLimits>,
    pub(crate) rate: Arc<CreationRate>,
    pub(crate) metrics: Arc<NetworkMetrics>,
}

impl Shared {
    pub(crate) fn new(dispatcher: Arc<dyn Dispatcher>, config: NetworkConfig) -> Shared {
        let budget = ByteBudget::new(config.queued_max_bytes);
        let receive_buffers = ReceiveBudget::new(config.receive_buffers_bytes);
        Shared {
            responses: dispatcher.response_budget(),
            dispatcher,
            limits: Arc::new(ConnectionLimits::new(&config)),
            rate: Arc::new(CreationRate::new(config.max_connection_creation_rate)),
            metrics: Arc::new(NetworkMetrics::new(budget.clone(), receive_buffers.clone())),
            receive_buffers,
            budget,
            config: Arc::new(config),
        }
    }
}

/// Conditions under which a connection was accepted.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Admission {
    /// Whether the listener also speaks HTTP/2.
    pub(crate) takes_http2: bool,
    /// Whether the connection uses a slot that is reserved for brokers and health checks.
    pub(crate) is_reserved: bool,
}

/// A client connection: reads frames, dispatches them, and writes the responses in order.
pub(crate) struct Connection {
    socket: Stream,
    dispatcher: Box<dyn ConnectionDispatcher>,
    shared: Shared,
    reader: FrameReader,
    receive_buffer: ReceiveBuffer,
    pipeline: Pipeline,
    output: Output,
    identity: Identity,
    /// A SASL token that waits for the provider's signing keys. Later frames wait behind it.
    held_token: Option<(Bytes, Charge)>,
    /// Whether a request had a broker's client ID. Checked only if the connection uses a reserved slot.
    may_use_reserved: bool,
    timer: Pin<Box<Sleep>>,
    /// Wakes the connection when request memory is freed. Set only while the memory budget is exhausted.
    freed: Option<Pin<Box<OwnedNotified>>>,
    memory_wait: Option<MemoryWait>,
    admission: Admission,
    opened: Instant,
    last_progress: Instant,
    /// When the server paused reading for backpressure. The pause does not count towards the receive timeouts.
    paused: Option<Instant>,
    ending: Option<Ending>,
}

/// Whether a request has the client ID of a broker or a health check. This only keeps ordinary clients out of the reserved
/// connection slots. It is not authentication, because any client can send such an ID.
fn may_use_reserved(frame: &Bytes) -> bool {
    let header = RequestHeader::decode(&mut Reader::new(frame.clone()));
    let client_id = header.ok().and_then(|header| header.client_id);
    client_id.is_some_and(|id| id.starts_with(BROKER_CLIENT_PREFIX) || id == HEALTH_CLIENT_ID)
}

/// The state of a closing connection, which accepts no new requests but completes the earlier ones.
struct Ending {
    end: End,
    since: Instant,
    /// Whether the client has disconnected, so that responses are discarded.
    disconnected: bool,
}

impl Connection {
    pub(crate) fn new(
        socket: Stream,
        identity: Identity,
        peer: &Arc<Peer>,
        shared: Shared,
        admission: Admission,
    ) -> Connection {
        let now = Instant::now();
        let max_frame = shared.config.socket_request_max_bytes;
        let mut connection = Connection {
            socket,
            dispatcher: shared.dispatcher.connected(peer),
            reader: FrameReader::new(&shared.budget, max_frame, admission.takes_http2),
            receive_buffer: ReceiveBuffer::new(shared.receive_buffers.clone(), now),
            pipeline: Pipeline::new(),
            output: Output::new(shared.responses.reservation()),
            identity,
            held_token: None,
            may_use_reserved: false,
            timer: Box::pin(sleep_until(now + shared.config.first_request_timeout)),
            freed: None,
            memory_wait: None,
            admission,
            opened: now,
            last_progress: now,
            paused: None,
            ending: None,
            shared,
        };
        connection.limit_frames();
        connection
    }

    /// Serves the connection until it ends. Returns why it ended, the socket with its unprocessed bytes, and the
    /// client's identity, so that the caller can switch the connection to HTTP/2.
    pub(crate) async fn serve(mut self) -> (End, Stream, Identity) {
        let end = std::future::poll_fn(|cx| self.poll(cx)).await;
        if let Some(code) = end.rejection(self.identity.has_failed()) {
            self.dispatcher.on_rejected(code, &end.to_string());
        }
        self.shared.responses.stalled_connections.add(u64::from(matches!(end, End::Stalled(_))));
        // After an orderly close, the kernel would keep the unread responses for minutes, outside the budget.
        if self.output.holds_memory()
            && let Some(Err(error)) = self.socket.tcp().map(|tcp| SockRef::from(tcp).set_linger(Some(Duration::ZERO)))
        {
            tracing::debug!("a connection cannot be reset: {error}");
        }
        self.output.set_limited(&mut self.socket, false);
        self.socket.put_back(self.reader.into_rest());
        if matches!(end, End::Refresh)
            && let Err(error) = Box::pin(end::close_gracefully(&mut self.socket)).await
        {
            return (error.into(), self.socket, self.identity);
        }
        Box::pin(self.identity.linger_after_rejection(&mut self.socket)).await;
        (end, self.socket, self.identity)
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<End> {
        if self.output.holds_memory() && self.output.release_acknowledged(&mut self.socket) {
            self.last_progress = Instant::now();
        }
        for _ in 0..MAX_ROUNDS {
            match self.round(cx) {
                Err(end) => return Poll::Ready(end),
                Ok(true) => self.last_progress = Instant::now(),
                Ok(false) => return self.poll_timer(cx),
            }
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    }

    /// Dispatches, polls, writes and reads once. Returns false if there was no progress, in which case all wakers are
    /// registered.
    fn round(&mut self, cx: &mut Context<'_>) -> Result<bool, End> {
        // Pending responses are dropped, because a waiting Fetch would return records from after the revocation.
        if self.identity.poll_revoked(cx).is_ready() {
            return Err(End::Revoked);
        }
        if self.dispatcher.poll_close(cx).is_ready() {
            self.end(End::Refresh);
        }
        let mut progress = self.resume_authentication(cx) | self.take_frames();
        // If there is still space for requests, `take_frames` has dispatched all buffered frames. Only then may the
        // socket be read below, because a read that finds EOF would discard any frames that are still buffered.
        let took_all_frames = self.has_space();
        // While reading is paused, a close wakes nobody. The running requests must know of it before they go on.
        if self.paused.is_some() && (self.is_disconnected() || self.socket.has_peer_closed()) {
            self.dispatcher.on_client_closed();
        }
        progress |= self.pipeline.poll(cx, self.output.space());
        while let Some(reply) = self.pipeline.pop_complete() {
            progress = true;
            match reply {
                Ok(Reply { frame: Some(frame), .. }) if !self.is_disconnected() => self.output.push(frame),
                Ok(_) => {}
                Err(close) => {
                    self.pipeline.clear();
                    self.end(close.into());
                }
            }
        }
        progress |= self.write(cx);
        progress |= self.read(cx, took_all_frames);
        if self.pipeline.is_empty()
            && !self.output.holds_memory()
            && let Some(ending) = self.ending.take()
        {
            return Err(ending.end);
        }
        Ok(progress)
    }

    fn is_disconnected(&self) -> bool {
        self.ending.as_ref().is_some_and(|ending| ending.disconnected)
    }

    /// Stops accepting requests. The connection closes once the pending responses are sent.
    fn end(&mut self, end: End) {
        self.ending.get_or_insert_with(|| Ending { end, since: Instant::now(), disconnected: false });
    }

    /// Ends a connection whose client has disconnected. Received requests are still carried out,
    /// for example Produce with acks=0.
    fn leave(&mut self, end: End) {
        self.end(end);
        if let Some(ending) = &mut self.ending {
            ending.disconnected = true;
        }
        self.output.clear();
    }

    fn has_space(&self) -> bool {
        self.ending.is_none()
            && self.held_token.is_none()
            && self.pipeline.muted_until().is_none()
            && (self.pipeline.is_empty() || self.dispatcher.may_read_ahead())
            && self.pipeline.len() < self.shared.config.max_in_flight_requests
            && self.output.space() > 0
            // Serve an unauthenticated client one request at a time, which limits the memory that it can use.
            && (self.identity.is_known() || (self.pipeline.is_empty() && self.output.is_empty()))
    }

    fn take_frames(&mut self) -> bool {
        let mut taken = false;
        while self.has_space() {
            let (frame, charge) = match self.reader.next_frame() {
                Ok(Some(received)) => received,
                Ok(None) => break,
                Err(FrameError::Http2Preface) if !self.identity.is_known() => {
                    self.end(CloseReason::because("HTTP/2 before authentication: this listener needs SASL").into());
                    return true;
                }
                Err(FrameError::TooLong { length, limit }) if !self.identity.is_known() => {
                    let why =
                        format!("{length} bytes before authentication exceed sasl.server.max.receive.size ({limit})");
                    self.end(CloseReason::because(why).into());
                    return true;
                }
                Err(error) => {
                    self.end(error.into());
                    return true;
                }
            };
            taken = true;
            self.output.on_request(&mut self.socket);
            self.take_frame_or_end(frame, charge);
        }
        taken
    }

    fn resume_authentication(&mut self, cx: &mut Context<'_>) -> bool {
        let Some((frame, charge)) = self.held_token.take_if(|_| self.identity.poll_keys(cx).is_ready()) else {
            return false;
        };
        self.take_frame_or_end(frame, charge);
        true
    }

    fn take_frame_or_end(&mut self, frame: Bytes, charge: Charge) {
        let took = contain("reading a request", || self.take_frame(frame, charge));
        if let Err(close) = took.unwrap_or_else(|panicked| Err(panicked.into())) {
            self.end(close.into());
        }
    }

    fn take_frame(&mut self, frame: Bytes, charge: Charge) -> Result<(), CloseReason> {
        let was_known = self.identity.is_known();
        if self.admission.is_reserved && was_known && !self.may_use_reserved {
            self.may_use_reserved = may_use_reserved(&frame);
            if !self.may_use_reserved {
                self.end(End::Full);
                return Ok(());
            }
            self.limit_frames();
        }
        match self.identity.take(frame)? {
            Step::Serve(frame) => {
                let request = match self.identity.is_known() {
                    true => self.dispatcher.dispatch(frame, self.identity.caller())?,
                    false => self.dispatcher.dispatch_before_authentication(frame, self.identity.caller())?,
                };
                self.pipeline.push(request, charge);
                return Ok(());
            }
            Step::AwaitKeys(frame) => self.held_token = Some((frame, charge)),
            Step::Respond(response) => self.pipeline.push(Dispatched::from_frame(response), charge),
            // Authentication failed. Delay the error response as well as the close, to slow down repeated attempts:
            // clients retry as soon as they get the response.
            Step::Reject(Some(response), close) => {
                self.pipeline.push(Dispatched::from_frame(response).after(self.identity.failure_delay()), charge);
                self.pipeline.push(Dispatched::closes(close), self.shared.budget.charge());
            }
            Step::Reject(None, close) => {
                self.pipeline.push(Dispatched::closes(close).after(self.identity.failure_delay()), charge);
            }
        }
        self.limit_frames();
        if !was_known && self.identity.is_known() && self.admission.takes_http2 {
            self.reader.begin_again();
        }
        Ok(())
    }

    /// Updates the limits on the size of incoming frames. Only small frames are accepted before authentication. The
    /// same applies to a connection that occupies a reserved slot, until its client ID entitles it to that.
    fn limit_frames(&mut self) {
        let limits = self.identity.frame_limits();
        let is_proven = !self.admission.is_reserved || self.may_use_reserved;
        let usual_max =
            if is_proven { self.shared.config.socket_request_max_bytes } else { MAX_FIRST_RESERVED_REQUEST_BYTES };
        let (min, max) = limits.unwrap_or((MIN_HEADER_BYTES, usual_max));
        self.reader.set_limits(min, max);
    }

    fn write(&mut self, cx: &mut Context<'_>) -> bool {
        if self.output.is_empty() {
            return false;
        }
        match self.output.poll_write(&mut self.socket, cx) {
            Poll::Pending => false,
            Poll::Ready(Ok(())) => true,
            Poll::Ready(Err(error)) => {
                self.leave(error.into());
                true
            }
        }
    }

    fn read(&mut self, cx: &mut Context<'_>, took_all_frames: bool) -> bool {
        let wants_bytes = took_all_frames && self.has_space();
        let lacks_memory = wants_bytes && !self.reserve(cx);
        if lacks_memory != self.memory_wait.is_some() {
            self.memory_wait = lacks_memory.then(|| self.shared.budget.begin_wait(Instant::now()));
        }
        if !wants_bytes || lacks_memory {
            self.paused.get_or_insert_with(Instant::now);
            if let Some(until) = self.pipeline.muted_until() {
                self.receive_buffer.on_muted(until);
            }
            return false;
        }
        if let Some(since) = self.paused.take() {
            let waited = since.elapsed();
            self.reader.extend_deadline(waited);
            self.opened += waited;
        }
        let (buffer, spare) = self.reader.spare();
        let mut limited = buffer.limit(spare);
        match pin!(self.socket.read_buf(&mut limited)).poll(cx) {
            Poll::Pending => false,
            Poll::Ready(Ok(n)) if n > 0 => {
                if self.receive_buffer.on_read(n) {
                    self.check_receive_buffer();
                }
                self.reader.on_received();
                true
            }
            Poll::Ready(Ok(_)) => {
                // The client may have half-closed the connection and still wait for responses.
                self.end(End::Client);
                // With TLS, the socket itself may stay open for a while.
                self.dispatcher.on_client_closed();
                true
            }
            Poll::Ready(Err(error)) => {
                self.leave(error.into());
                true
            }
        }
    }

    /// Reserves buffer space for a read. Returns false if the byte budget is exhausted; the task is woken when memory
    /// is freed.
    fn reserve(&mut self, cx: &mut Context<'_>) -> bool {
        loop {
            if self.reader.reserve() {
                self.freed = None;
                return true;
            }
            let budget = &self.shared.budget;
            let freed = self.freed.get_or_insert_with(|| Box::pin(budget.freed().clone().notified_owned()));
            // Polling `freed` subscribes to its notifications. Afterwards, call `reserve` once more, because memory may
            // have been freed between the failed call above and the subscription.
            if freed.as_mut().poll(cx).is_ready() {
                self.freed = None;
                continue;
            }
            return self.reader.reserve();
        }
    }

    fn check_receive_buffer(&mut self) {
        // The connection may still be handed to gRPC, which would never restore the buffer.
        if !self.identity.is_known() || (self.reader.is_first() && !self.reader.holds_budget()) {
            return;
        }
        if let Some(Err(error)) = self.socket.tcp().map(|tcp| self.receive_buffer.check(tcp, Instant::now())) {
            tracing::debug!("a receive buffer cannot be resized: {error}");
        }
    }
}
