//! Distinguishes a slow HTTP/2 connection from a dead one. Any received byte shows that the peer is alive.
//!
//! A ping timeout cannot make that distinction. Pings queue behind data, and a large record takes seconds on a slow
//! link. Pings are therefore used only to make an idle peer send something. During a long transfer, the receiver sends
//! empty frames, called receipts, to show the sender that it is alive. TCP acknowledgements would not show that,
//! because a proxy or the kernel of a frozen process sends them too.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf, BytesMut};
use raftsman_env::time::{Instant, Sleep, sleep_until};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::overload::extend;
use crate::tick::next_tick;

/// How often a node that is only receiving sends a [`RECEIPT`] to show that it is alive. The interval is longer than
/// the default broker heartbeat interval, so a connection that regularly sends heartbeat responses needs no receipts.
const RECEIPT_INTERVAL: Duration = Duration::from_millis(300);
/// A message that arrives within this time needs no [`RECEIPT`], because its response usually follows at once.
const SHORT_MESSAGE: Duration = Duration::from_millis(20);
/// The frame that shows a sending peer that this process is alive. It is empty and has an unassigned type, which every
/// HTTP/2 implementation ignores (RFC 9113, section 5.5).
const RECEIPT: &[u8] = &[0, 0, 0, 0xf5, 0, 0, 0, 0, 0];
/// A PING frame (RFC 9113, section 6.7). The HTTP/2 library ignores the response.
const PING: &[u8] = &[0, 0, 8, 6, 0, 0, 0, 0, 0, /* payload */ 0, 0, 0, 0, 0, 0, 0, 0];
/// The maximum number of bytes that are buffered before the HTTP/2 library reads them.
const MAX_READ_AHEAD: usize = 1 << 20;
/// The least time between two postponements of the timer on a busy connection.
const POSTPONE_INTERVAL: Duration = Duration::from_millis(100);
/// The bounds of the time for which a peer may still respond when this process resumes from a pause.
const MAX_GRACE: Duration = Duration::from_secs(2);
const GRACE_BELOW_LIMIT: Duration = Duration::from_millis(500);

/// When a connection without incoming bytes is pinged, and when it fails.
#[derive(Debug, Clone, Copy)]
pub struct KeepAlive {
    pub silence_limit: Duration,
    /// The longest silence before a ping. The ping goes out at the previous tick of this period, so that the idle
    /// connections of a thread share one wake-up.
    pub ping_interval: Duration,
    /// The shortest silence before a ping. It should exceed the gaps in the connection's regular traffic.
    pub min_idle: Duration,
}

impl KeepAlive {
    /// Pings after three quarters of `ping_interval` at the earliest.
    pub fn new(silence_limit: Duration, ping_interval: Duration) -> KeepAlive {
        KeepAlive { silence_limit, ping_interval, min_idle: ping_interval * 3 / 4 }
    }

    fn ping_at(self, last_read: Instant) -> Instant {
        next_tick(last_read, self.ping_interval).max(last_read + self.min_idle)
    }

    /// A late ping means that this process was paused, so the peer still gets time to respond.
    fn fails_at(self, last_read: Instant, pinged_at: Instant) -> Instant {
        let grace = self.silence_limit.saturating_sub(GRACE_BELOW_LIMIT.max(self.ping_interval)).min(MAX_GRACE);
        (last_read + self.silence_limit).max(pinged_at + grace)
    }
}

/// The keep-alive of an ordinary client with this silence limit.
impl From<Duration> for KeepAlive {
    fn from(silence_limit: Duration) -> KeepAlive {
        KeepAlive::new(silence_limit, Duration::from_millis(500))
    }
}

/// Wraps the socket of an HTTP/2 connection to detect a dead peer: reads and writes fail once nothing has arrived for
/// the silence limit. The HTTP/2 library's own keep-alive stays off, because it pings even while the peer's pings
/// arrive, and its timer wakes the thread even on a busy connection.
///
/// `PING` and `RECEIPT` frames are written only when the socket is flushed. The `h2` crate flushes after each read, and
/// never in the middle of a frame.
pub struct Liveness<S> {
    socket: S,
    keep_alive: KeepAlive,
    last_read: Instant,
    last_write: Instant,
    /// The first read since `last_write`, if `last_read` is later than that.
    first_read: Instant,
    /// Whether the next write has already waited for the rest of its message.
    has_yielded: bool,
    timer: Pin<Box<Sleep>>,
    postponed_at: Instant,
    /// Whether the timer is waiting for a ping response.
    awaits_response: bool,
    is_ping_due: bool,
    read_ahead: BytesMut,
    /// The bytes of a [`PING`] or [`RECEIPT`] frame that are still to be written.
    own_frame: &'static [u8],
}

impl<S: AsyncRead + AsyncWrite + Unpin> Liveness<S> {
    pub fn new(socket: S, keep_alive: KeepAlive) -> Liveness<S> {
        let now = Instant::now();
        Liveness {
            socket,
            keep_alive,
            last_read: now,
            last_write: now,
            first_read: now,
            has_yielded: false,
            timer: Box::pin(sleep_until(keep_alive.ping_at(now))),
            postponed_at: now,
            awaits_response: false,
            is_ping_due: false,
            read_ahead: BytesMut::new(),
            own_frame: &[],
        }
    }

    fn bytes_arrived(&mut self) {
        let before = std::mem::replace(&mut self.last_read, Instant::now());
        if before <= self.last_write {
            self.first_read = self.last_read;
        }
        if std::mem::take(&mut self.awaits_response) || self.last_read >= self.postponed_at + POSTPONE_INTERVAL {
            (self.postponed_at, self.is_ping_due) = (self.last_read, false);
            self.timer.as_mut().reset(self.keep_alive.ping_at(self.last_read));
        }
    }

    /// Returns `polled`, or an error if `polled` is pending and the peer has sent nothing for the silence limit.
    fn unless_silent<T>(&mut self, cx: &mut Context<'_>, polled: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if polled.is_ready() {
            return polled;
        }
        loop {
            ready!(self.timer.as_mut().poll(cx));
            self.read_waiting_bytes(cx)?;
            let now = Instant::now();
            let ping_at = self.last_read + extend(self.keep_alive.ping_at(self.last_read) - self.last_read);
            let extended = self.last_read + extend(self.keep_alive.silence_limit);
            if now < ping_at && !self.awaits_response {
                self.timer.as_mut().reset(ping_at);
            } else if self.awaits_response && now < extended {
                self.timer.as_mut().reset(extended);
            } else if std::mem::replace(&mut self.awaits_response, true) {
                let silence = format!("it has sent nothing for {:?}", self.keep_alive.silence_limit);
                return Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, silence)));
            } else {
                self.is_ping_due = true;
                self.timer.as_mut().reset(self.keep_alive.fails_at(self.last_read, now));
            }
        }
    }

    /// Reads available bytes into `read_ahead`, to check whether the peer is still sending. The HTTP/2 library stops
    /// reading while it cannot write a ping response. Without this read, a live peer would then look silent.
    fn read_waiting_bytes(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        let mut chunk = [0; 4096];
        while self.read_ahead.len() < MAX_READ_AHEAD {
            let mut buffer = ReadBuf::new(&mut chunk);
            if Pin::new(&mut self.socket).poll_read(cx, &mut buffer)?.is_pending() || buffer.filled().is_empty() {
                break;
            }
            self.read_ahead.extend_from_slice(buffer.filled());
            self.bytes_arrived();
            cx.waker().wake_by_ref();
        }
        Ok(())
    }

    fn poll_own_frame(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.own_frame.is_empty() {
            let polled = Pin::new(&mut self.socket).poll_write(cx, self.own_frame);
            match ready!(self.note_write(cx, polled))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.own_frame = &self.own_frame[written..],
            }
        }
        Poll::Ready(Ok(()))
    }

    fn note_write(&mut self, cx: &mut Context<'_>, polled: Poll<io::Result<usize>>) -> Poll<io::Result<usize>> {
        if polled.is_ready() {
            self.last_write = Instant::now();
        }
        self.unless_silent(cx, polled)
    }
}

/// Whether the bytes look like one HEADERS frame of a stream that continues (RFC 9113, section 6.2).
fn is_lone_headers_frame(bytes: &[u8]) -> bool {
    matches!(bytes, [0, 0, length, 1, 4, _, _, _, _, payload @ ..] if payload.len() == usize::from(*length))
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Liveness<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if !self.read_ahead.is_empty() {
            let length = self.read_ahead.len().min(buf.remaining());
            buf.put_slice(&self.read_ahead[..length]);
            self.read_ahead.advance(length);
            return Poll::Ready(Ok(()));
        }
        let polled = Pin::new(&mut self.socket).poll_read(cx, buf);
        if polled.is_ready() {
            self.bytes_arrived();
        }
        self.unless_silent(cx, polled)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Liveness<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(buf)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_own_frame(cx))?;
        // hyper flushes a request's headers before it polls the body. After a yield, both go out in one packet, and the
        // peer wakes once.
        self.has_yielded = !self.has_yielded && matches!(bufs, [only] if is_lone_headers_frame(only));
        if self.has_yielded {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        let polled = Pin::new(&mut self.socket).poll_write_vectored(cx, bufs);
        self.note_write(cx, polled)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_own_frame(cx))?;
        if std::mem::take(&mut self.is_ping_due) {
            self.own_frame = PING;
        } else if self.last_read >= (self.last_write + RECEIPT_INTERVAL).max(self.first_read + SHORT_MESSAGE) {
            self.own_frame = RECEIPT;
        }
        ready!(self.poll_own_frame(cx))?;
        let polled = Pin::new(&mut self.socket).poll_flush(cx);
        self.unless_silent(cx, polled)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use hyper::{Request, Response};
    use hyper_util::rt::TokioIo;
    use raftsman_env::time::{sleep, timeout};
    use raftsman_types::Caller;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
    use tonic::body::Body;
    use tower::{ServiceExt, service_fn};

    use super::*;
    use crate::GrpcService;
    use crate::connection::grpc::serve_grpc;

    const LIMIT: Duration = Duration::from_secs(1);
    const LARGE_BYTES: usize = 250_000;

    /// Copies bytes from `from` to `to` at 100 KB per second.
    async fn carry_slowly(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) -> io::Result<()> {
        let mut chunk = vec![0; 5000];
        while let length @ 1.. = from.read(&mut chunk).await? {
            to.write_all(&chunk[..length]).await?;
            sleep(Duration::from_millis(50)).await;
        }
        to.shutdown().await
    }

    /// Returns the two ends of a slow link with buffers of `buffer_bytes`.
    fn slow_link(buffer_bytes: usize) -> (DuplexStream, DuplexStream) {
        let ((one, near), (far, other)) = (duplex(buffer_bytes), duplex(buffer_bytes));
        let (near, far) = (tokio::io::split(near), tokio::io::split(far));
        raftsman_env::task::spawn(carry_slowly(near.0, far.1));
        raftsman_env::task::spawn(carry_slowly(far.0, near.1));
        (one, other)
    }

    fn large_body() -> Body {
        Body::new("x".repeat(LARGE_BYTES))
    }

    async fn length_of(body: impl hyper::body::Body<Data = bytes::Bytes, Error: std::fmt::Debug> + Unpin) -> usize {
        let (mut body, mut length) = (body, 0);
        while let Some(frame) = std::future::poll_fn(|cx| Pin::new(&mut body).poll_frame(cx)).await {
            length += frame.unwrap().data_ref().map_or(0, bytes::Bytes::len);
        }
        length
    }

    /// Sends a large request and gets a large response. Each transfer takes longer than the silence limits of the
    /// client and the server.
    async fn exchange(buffer_bytes: usize) {
        let (client, server) = slow_link(buffer_bytes);
        let service = service_fn(|request: Request<hyper::body::Incoming>| async {
            assert_eq!(request.extensions().get::<Caller>(), Some(&Caller::NODE));
            assert_eq!(length_of(request.into_body()).await, LARGE_BYTES);
            Ok::<_, Infallible>(Response::new(large_body()))
        });
        raftsman_env::task::spawn(serve_grpc(server, Caller::NODE, GrpcService::new(service), Duration::from_secs(2)));
        let mut socket = Some(TokioIo::new(Liveness::new(client, LIMIT.into())));
        let connector = service_fn(move |_| std::future::ready(socket.take().ok_or("it was connected before")));
        let endpoint = crate::endpoint("127.0.0.1:1").unwrap().max_frame_size(1 << 20);
        let channel = endpoint.connect_with_connector(connector).await.unwrap();
        let response = channel.clone().oneshot(Request::new(large_body())).await.unwrap();
        assert_eq!(length_of(response.into_body()).await, LARGE_BYTES);
    }

    #[tokio::test]
    async fn large_messages_cross_a_slow_link_in_both_directions() {
        // With small buffers, the sender's writes block. With large buffers, the writes complete immediately, and only
        // receipts show the sender that the receiver is alive.
        tokio::join!(exchange(10_000), exchange(2 * LARGE_BYTES));
    }

    #[tokio::test]
    async fn pings_keep_an_idle_connection_open_if_the_peer_sends_none() {
        let (client, server) = duplex(1000);
        let service = hyper::service::service_fn(|_| async { Ok::<_, Infallible>(Response::new(Body::empty())) });
        let builder = hyper::server::conn::http2::Builder::new(hyper_util::rt::TokioExecutor::new());
        raftsman_env::task::spawn(builder.serve_connection(TokioIo::new(server), service));
        let mut socket = Some(TokioIo::new(Liveness::new(client, LIMIT.into())));
        let connector = service_fn(move |_| std::future::ready(socket.take().ok_or("it was connected before")));
        let channel = crate::endpoint("127.0.0.1:1").unwrap().connect_with_connector(connector).await.unwrap();
        sleep(2 * LIMIT).await;
        channel.oneshot(Request::new(Body::empty())).await.unwrap();
    }

    #[test]
    fn idle_connections_converge_on_one_tick_and_never_ping_late() {
        let keep_alive = KeepAlive::from(LIMIT);
        for phase in (0..500).step_by(7) {
            let mut last_read = Instant::now() + Duration::from_millis(phase);
            let mut pinged_at = last_read;
            for _ in 0..6 {
                pinged_at = keep_alive.ping_at(last_read);
                assert!((keep_alive.min_idle..=keep_alive.ping_interval).contains(&(pinged_at - last_read)));
                assert_eq!(keep_alive.fails_at(last_read, pinged_at), last_read + LIMIT);
                last_read = pinged_at + Duration::from_millis(3);
            }
            assert_eq!(next_tick(pinged_at, keep_alive.ping_interval), pinged_at + keep_alive.ping_interval);
        }
    }

    #[test]
    fn a_server_that_pings_late_keeps_its_silence_limit() {
        let (silence_limit, ping_interval) = (Duration::from_secs(2), Duration::from_millis(750));
        let keep_alive = KeepAlive { silence_limit, ping_interval, min_idle: ping_interval };
        let last_read = Instant::now();
        assert_eq!(keep_alive.fails_at(last_read, keep_alive.ping_at(last_read)), last_read + silence_limit);
    }

    #[tokio::test]
    async fn a_frozen_peer_is_noticed_by_readers_and_by_blocked_writers() {
        let ((one, _frozen), (other, _frozen_too)) = (duplex(100), duplex(100));
        let (mut reader, mut writer) = (Liveness::new(one, LIMIT.into()), Liveness::new(other, LIMIT.into()));
        let (read, written) = tokio::join!(reader.read_u8(), writer.write_all(&[0; 1000]));
        assert_eq!([read.unwrap_err().kind(), written.unwrap_err().kind()], [io::ErrorKind::TimedOut; 2]);
    }

    #[tokio::test]
    async fn a_pause_of_this_side_does_not_count_as_silence() {
        let (near, _far) = duplex(100);
        let mut socket = Liveness::new(near, LIMIT.into());
        sleep(LIMIT).await;
        assert!(timeout(Duration::ZERO, socket.read_u8()).await.is_err(), "the peer has time to answer a ping");
    }
}
