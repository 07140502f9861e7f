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
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep_until};

/// The shortest time for which a connection is idle before a ping is sent.
pub(crate) const PING_INTERVAL: Duration = Duration::from_millis(500);
/// The HTTP/2 keep-alive timeout, set so high that it is effectively off. [`Liveness`] detects dead peers instead.
pub(crate) const PING_TIMEOUT: Duration = Duration::from_secs(3600);
/// How often a node that is only receiving sends a [`RECEIPT`] to show that it is alive. The interval is longer than
/// the default broker heartbeat interval, so a connection that regularly sends heartbeat responses needs no receipts.
const RECEIPT_INTERVAL: Duration = Duration::from_millis(300);
/// The frame that shows a sending peer that this process is alive. It is empty and has an unassigned type, which every
/// HTTP/2 implementation ignores (RFC 9113, section 5.5).
const RECEIPT: &[u8] = &[0, 0, 0, 0xf5, 0, 0, 0, 0, 0];
/// The maximum number of bytes that are buffered before the HTTP/2 library reads them.
const MAX_READ_AHEAD: usize = 1 << 20;

/// Returns the ping interval for a connection that fails after `silence_limit` without incoming bytes. The ping is sent
/// as late as possible, two seconds before the limit, because each ping wakes both nodes. The interval is at least
/// `PING_INTERVAL`.
pub fn ping_interval(silence_limit: Duration) -> Duration {
    silence_limit.saturating_sub(Duration::from_secs(2)).max(PING_INTERVAL)
}

/// Wraps the socket of an HTTP/2 connection to detect a dead peer: reads and writes fail once nothing has arrived for
/// the silence limit. The HTTP/2 library must be configured to ping every [`ping_interval`].
///
/// The empty `RECEIPT` frames are written only when the socket is flushed. The `h2` crate flushes after each read, and
/// never in the middle of a frame.
pub struct Liveness<S> {
    socket: S,
    silence_limit: Duration,
    last_read: Instant,
    last_write: Instant,
    timer: Pin<Box<Sleep>>,
    /// Whether the timer is waiting for a ping response. The wait is measured from when this process notices that the
    /// connection is idle, not from the last read. So after a pause of this process, the peer still has time to
    /// respond.
    awaits_response: bool,
    read_ahead: BytesMut,
    /// The bytes of a [`RECEIPT`] frame, which tells the peer that this process is alive, that are still to be written.
    receipt: &'static [u8],
}

impl<S: AsyncRead + AsyncWrite + Unpin> Liveness<S> {
    /// Wraps a socket, so that reads and writes fail after `silence_limit` without incoming bytes. That time includes
    /// the [`ping_interval`] before the ping is sent.
    pub fn new(socket: S, silence_limit: Duration) -> Liveness<S> {
        let now = Instant::now();
        Liveness {
            socket,
            silence_limit,
            last_read: now,
            last_write: now,
            timer: Box::pin(sleep_until(now + ping_interval(silence_limit))),
            awaits_response: false,
            read_ahead: BytesMut::new(),
            receipt: &[],
        }
    }

    fn bytes_arrived(&mut self) {
        self.last_read = Instant::now();
        if std::mem::take(&mut self.awaits_response) {
            self.timer.as_mut().reset(self.last_read + ping_interval(self.silence_limit));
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
            let idle_at = self.last_read + ping_interval(self.silence_limit);
            if now < idle_at {
                self.timer.as_mut().reset(idle_at);
            } else if std::mem::replace(&mut self.awaits_response, true) {
                let silence = format!("it has sent nothing for {:?}", self.silence_limit);
                return Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, silence)));
            } else {
                self.timer.as_mut().reset(now + self.silence_limit.saturating_sub(ping_interval(self.silence_limit)));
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

    fn poll_receipt(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.receipt.is_empty() {
            let polled = Pin::new(&mut self.socket).poll_write(cx, self.receipt);
            match ready!(self.note_write(cx, polled))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.receipt = &self.receipt[written..],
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
        ready!(self.poll_receipt(cx))?;
        let polled = Pin::new(&mut self.socket).poll_write_vectored(cx, bufs);
        self.note_write(cx, polled)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.receipt.is_empty() && self.last_read >= self.last_write + RECEIPT_INTERVAL {
            self.receipt = RECEIPT;
        }
        ready!(self.poll_receipt(cx))?;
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
    use raftsman_types::Caller;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
    use tokio::time::{sleep, timeout};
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
        tokio::spawn(carry_slowly(near.0, far.1));
        tokio::spawn(carry_slowly(far.0, near.1));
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
        tokio::spawn(serve_grpc(server, Caller::NODE, GrpcService::new(service), Duration::from_secs(2)));
        let mut socket = Some(TokioIo::new(Liveness::new(client, LIMIT)));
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
    async fn a_frozen_peer_is_noticed_by_readers_and_by_blocked_writers() {
        let ((one, _frozen), (other, _frozen_too)) = (duplex(100), duplex(100));
        let (mut reader, mut writer) = (Liveness::new(one, LIMIT), Liveness::new(other, LIMIT));
        let (read, written) = tokio::join!(reader.read_u8(), writer.write_all(&[0; 1000]));
        assert_eq!([read.unwrap_err().kind(), written.unwrap_err().kind()], [io::ErrorKind::TimedOut; 2]);
    }

    #[tokio::test]
    async fn a_pause_of_this_side_does_not_count_as_silence() {
        let (near, _far) = duplex(100);
        let mut socket = Liveness::new(near, LIMIT);
        sleep(LIMIT).await;
        assert!(timeout(Duration::ZERO, socket.read_u8()).await.is_err(), "the peer has time to answer a ping");
    }
}
