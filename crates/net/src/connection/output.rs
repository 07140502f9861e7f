use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Buf;
use raftsman_protocol::{Frame, FramePart};
use tokio::io::AsyncWrite;

use crate::Reservation;
use crate::stream::Stream;

/// The maximum number of chunks in one vectored write.
const MAX_SLICES: usize = 64;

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
    /// The bytes in the socket's send buffer that the peer had not acknowledged at the last [`Output::has_drained`]
    /// call. `None` after a write. A decrease shows that a slow client is still reading.
    unacknowledged: Option<i32>,
}

impl Output {
    pub(crate) fn new(memory: Reservation) -> Output {
        Output {
            chunks: VecDeque::new(),
            length: 0,
            needs_flush: false,
            written_of_first: 0,
            memory,
            unacknowledged: None,
        }
    }

    /// Number of unwritten bytes.
    pub(crate) fn len(&self) -> usize {
        self.length
    }

    /// Whether everything has reached the socket.
    pub(crate) fn is_empty(&self) -> bool {
        self.length == 0 && !self.needs_flush
    }

    /// Whether the socket's send buffer has shrunk since the last call, which means that the client is reading. Waiting
    /// for a successful write would not show a slow client's progress in time, because a full socket becomes writable
    /// only after a third of its buffer has drained.
    pub(crate) fn has_drained(&mut self, socket: &mut Stream) -> bool {
        let before = std::mem::replace(&mut self.unacknowledged, socket.unacknowledged_bytes());
        self.unacknowledged < before
    }

    pub(crate) fn push(&mut self, frame: Frame) {
        self.length += frame.len();
        self.chunks.extend(frame.into_parts().into_iter().filter(|part| part.length() > 0));
        self.memory.resize(self.length + self.written_of_first);
    }

    /// Drops everything that is not written yet.
    pub(crate) fn clear(&mut self) {
        self.chunks.clear();
        self.length = 0;
        self.needs_flush = false;
        self.written_of_first = 0;
        self.memory.resize(0);
    }

    /// Writes as much as the socket accepts, and flushes after the last byte. Returns `Pending` if nothing progressed.
    pub(crate) fn poll_write(&mut self, socket: &mut Stream, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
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
        self.unacknowledged = None;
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
            self.chunks.pop_front();
            self.written_of_first = 0;
        }
        self.memory.resize(self.length + self.written_of_first);
    }
}
