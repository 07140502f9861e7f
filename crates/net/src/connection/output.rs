use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Buf;
use raftsman_protocol::{Frame, FramePart};
use tokio::io::AsyncWrite;

use crate::stream::Stream;
use crate::{Reservation, platform};

/// The maximum number of chunks in one vectored write.
const MAX_SLICES: usize = 64;
/// A connection starts no further request while this many response bytes are unwritten, so that a slow client only
/// delays itself.
const MAX_UNWRITTEN_BYTES: usize = 1 << 20;
/// A send buffer with at most this many bytes is not charged, so that small responses need no extra system call.
const FREE_BYTES: usize = 16 << 10;

/// The responses being sent, in order. Their chunks are written with vectored I/O, without copying.
pub(crate) struct Output {
    chunks: VecDeque<FramePart>,
    length: usize,
    /// Whether written bytes may still be buffered in the TLS layer.
    needs_flush: bool,
    /// How many bytes of the first chunk are already written. These bytes stay charged to the response budget, because
    /// a chunk's memory is freed only once the whole chunk is written.
    written_of_first: usize,
    memory: Reservation,
    /// The bytes in the socket's send buffer: the last measurement, plus what was written since.
    unacknowledged: usize,
    /// Whether the send buffer is limited, because response memory is scarce.
    is_limited: bool,
    /// The zero-copy chunks that are written, but whose pages a socket may still pin. For a client on the same machine,
    /// that includes the client's socket. Each chunk comes with the value of `total_written` at its end.
    written_pinned: Vec<(u64, FramePart)>,
    total_written: u64,
}

impl Output {
    pub(crate) fn new(memory: Reservation) -> Output {
        Output {
            chunks: VecDeque::new(),
            length: 0,
            needs_flush: false,
            written_of_first: 0,
            memory,
            unacknowledged: 0,
            is_limited: false,
            written_pinned: Vec::new(),
            total_written: 0,
        }
    }

    /// How many more response bytes the connection may queue before it stops starting requests. If memory is scarce, it
    /// queues one response at a time.
    pub(crate) fn space(&self) -> usize {
        if self.is_limited { usize::from(self.length == 0) } else { MAX_UNWRITTEN_BYTES.saturating_sub(self.length) }
    }

    /// Whether everything has reached the socket.
    pub(crate) fn is_empty(&self) -> bool {
        self.length == 0 && !self.needs_flush
    }

    /// Whether responses use memory, in the process or in the socket.
    pub(crate) fn holds_memory(&self) -> bool {
        !self.is_empty() || self.unacknowledged > FREE_BYTES
    }

    pub(crate) fn stall_timeout(&self) -> Option<Duration> {
        self.holds_memory().then(|| self.memory.stall_timeout())?
    }

    /// Releases the memory of the bytes that have left the send buffer. Returns whether there were any, which means
    /// that the client is reading. A successful write would not show a slow client's progress in time, because a full
    /// socket becomes writable only after a third of its buffer has drained.
    pub(crate) fn release_acknowledged(&mut self, socket: &mut Stream) -> bool {
        let before = self.unacknowledged;
        self.unacknowledged = socket.tcp().and_then(|tcp| platform::unacknowledged_bytes(tcp).ok()).unwrap_or(0);
        // A reset empties the buffer, but does not change the count.
        if self.unacknowledged == before && before > 0 && socket.tcp().is_some_and(|tcp| tcp.peer_addr().is_err()) {
            self.unacknowledged = 0;
        }
        self.recharge();
        self.unacknowledged < before
    }

    /// Releases the acknowledged zero-copy chunks, because a consumer's next request shows that it has read them. An
    /// acknowledgement alone does not, and a client in another container of this machine looks like a remote one.
    pub(crate) fn on_request(&mut self, socket: &mut Stream) {
        if !self.written_pinned.is_empty() {
            self.release_acknowledged(socket);
            let acknowledged = self.total_written.saturating_sub(self.unacknowledged as u64);
            self.written_pinned.retain(|(end, _)| *end > acknowledged);
        }
    }

    pub(crate) fn set_limited(&mut self, socket: &mut Stream, is_limited: bool) {
        if std::mem::replace(&mut self.is_limited, is_limited) != is_limited {
            socket.limit_unsent_bytes(is_limited);
        }
    }

    fn recharge(&mut self) {
        let in_socket = if self.unacknowledged > FREE_BYTES { self.unacknowledged } else { 0 };
        self.memory.resize(self.length + self.written_of_first + in_socket);
    }

    pub(crate) fn push(&mut self, frame: Frame) {
        self.length += frame.len();
        self.chunks.extend(frame.into_parts().into_iter().filter(|part| part.length() > 0));
        self.recharge();
    }

    /// Drops everything that is not written yet.
    pub(crate) fn clear(&mut self) {
        self.chunks.clear();
        self.length = 0;
        self.needs_flush = false;
        self.written_of_first = 0;
        self.recharge();
    }

    /// Writes as much as the socket accepts, and flushes after the last byte. Returns `Pending` if nothing progressed.
    pub(crate) fn poll_write(&mut self, socket: &mut Stream, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.set_limited(socket, self.memory.budget.is_scarce());
        let had_bytes = self.length > 0;
        if had_bytes {
            ready!(self.poll_write_chunks(socket, cx))?;
        }
        if self.length == 0 {
            self.needs_flush = Pin::new(socket).poll_flush(cx)?.is_pending();
        }
        if self.needs_flush && !had_bytes { Poll::Pending } else { Poll::Ready(Ok(())) }
    }

    fn poll_write_chunks(&mut self, socket: &mut Stream, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let written = if let Some(FramePart::Pinned(pinned)) = self.chunks.front() {
            let sent = ready!(socket.poll_write_with(cx, |socket| pinned.pages.send(socket, pinned.length)))?;
            self.memory.budget.zero_copy_bytes.add(sent as u64);
            sent
        } else {
            let mut slices = [IoSlice::new(&[]); MAX_SLICES];
            let mut count = 0;
            while count < MAX_SLICES
                && let Some(FramePart::Memory(chunk)) = self.chunks.get(count)
            {
                slices[count] = IoSlice::new(chunk);
                count += 1;
            }
            ready!(Pin::new(socket).poll_write_vectored(cx, &slices[..count]))?
        };
        if written == 0 {
            return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
        }
        self.advance(written);
        Poll::Ready(Ok(()))
    }

    fn advance(&mut self, mut written: usize) {
        self.unacknowledged += written;
        self.total_written += written as u64;
        self.length -= written;
        while let Some(front) = self.chunks.front_mut() {
            if written < front.length() {
                match front {
                    FramePart::Memory(bytes) => bytes.advance(written),
                    FramePart::Pinned(pinned) => pinned.length -= written,
                }
                self.written_of_first += written;
                break;
            }
            written -= front.length();
            if let Some(chunk @ FramePart::Pinned(_)) = self.chunks.pop_front() {
                self.written_pinned.push((self.total_written - written as u64, chunk));
            }
            self.written_of_first = 0;
        }
        self.recharge();
    }
}
