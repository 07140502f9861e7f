use std::time::Duration;

use bytes::{Bytes, BytesMut};
use raftsman_env::time::Instant;

use crate::connection::byte_budget::{ByteBudget, Charge};
use crate::dispatcher::MIN_HEADER_BYTES;
use crate::stream::TLS_HANDSHAKE;

/// Buffer size of an idle connection.
const MIN_READ_BYTES: usize = 1 << 10;
/// The maximum size of a read while the next frame's length is still unknown.
const MAX_FIRST_READ_BYTES: usize = 16 << 10;
/// What a first read allows beyond the length of recent frames. It covers the length prefix, and a read that does not
/// fill the buffer shows that the socket is empty without another system call.
const READ_MARGIN_BYTES: usize = 16;
/// The maximum buffer size that is allocated before a frame's bytes arrive. Below this cap, a connection may
/// preallocate twice the size of its largest recent frame.
const MAX_TRUSTED_BYTES: usize = 1 << 20;
/// Buffers up to this size are not charged to the [`ByteBudget`].
const FREE_BYTES: usize = MAX_FIRST_READ_BYTES;
/// A frame's deadline is renewed each time this many bytes of it have arrived.
const PROGRESS_BYTES: usize = 512 << 10;
/// The minimum rate at which a large request must arrive while the request memory budget is exhausted. Slower clients
/// are disconnected to free their memory.
const BYTES_PER_SECOND_WHEN_SPENT: usize = 1 << 20;
/// The minimum rate at which a connection's first request must arrive.
const MIN_FIRST_REQUEST_BYTES_PER_SECOND: usize = 64 << 10;
/// Length of HTTP/2's preface: `PRI * HTTP/2.0` and `SM`, each followed by an empty line.
const HTTP2_PREFACE_BYTES: usize = 24;

/// Why the received bytes cannot be parsed as a Kafka request frame.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The first bytes are HTTP/2's preface.
    #[error("HTTP/2 on a Kafka listener; only the inter-broker listener accepts it")]
    Http2Preface,
    #[error("TLS on a port without TLS: the client's security.protocol does not match this listener's")]
    Tls,
    /// The frame is longer than `socket.request.max.bytes`.
    #[error(
        "a request of {length} bytes is longer than socket.request.max.bytes ({limit}); \
         is this a client of Kafka's protocol, without TLS?"
    )]
    TooLong {
        /// The value of the frame's length prefix.
        length: i32,
        limit: usize,
    },
    /// The frame is too short to hold a request header.
    #[error("a request of {0} bytes is too short to be valid")]
    TooShort(i32),
}

/// Splits a connection's bytes into request frames. The buffer grows as bytes arrive, so a large length prefix alone
/// cannot cause a large allocation.
pub(crate) struct FrameReader {
    buffer: BytesMut,
    charge: Charge,
    min_frame: usize,
    max_frame: usize,
    /// The approximate length of the longest recent frame. For the next frame, up to twice this length is allocated
    /// before the bytes arrive.
    proven: usize,
    pace: Option<Pace>,
    /// Whether the reader is still waiting for its first complete frame.
    first: bool,
    takes_http2: bool,
}

/// How fast the current frame is arriving, which is tracked to time out slow senders.
#[derive(Debug, Clone, Copy)]
struct Pace {
    began: Instant,
    /// When the frame's timeout was last restarted. The field `bytes` holds how much of the frame had arrived by then.
    at: Instant,
    bytes: usize,
}

impl FrameReader {
    /// Creates a reader. `takes_http2` means that the listener also serves gRPC. The reader then waits for the whole
    /// HTTP/2 preface before it returns [`FrameError::Http2Preface`], which hands the connection to gRPC. This way,
    /// `first_request_timeout` still applies to a client that stalls within the preface.
    pub(crate) fn new(budget: &std::sync::Arc<ByteBudget>, max_frame: usize, takes_http2: bool) -> FrameReader {
        let charge = budget.charge();
        FrameReader {
            buffer: BytesMut::new(),
            charge,
            min_frame: MIN_HEADER_BYTES,
            max_frame,
            proven: 0,
            pace: None,
            first: true,
            takes_http2,
        }
    }

    /// Changes the allowed lengths of frames.
    pub(crate) fn set_limits(&mut self, min_frame: usize, max_frame: usize) {
        self.min_frame = min_frame;
        self.max_frame = max_frame;
    }

    /// Treats the next bytes as the start of the connection. Called once a client has authenticated, so that it can
    /// switch to HTTP/2 by sending the preface.
    pub(crate) fn begin_again(&mut self) {
        self.first = true;
    }

    /// Returns the next complete frame without its length prefix, together with the frame's charge against the memory
    /// budget. Returns `None` if more bytes are needed.
    pub(crate) fn next_frame(&mut self) -> Result<Option<(Bytes, Charge)>, FrameError> {
        let Some(length) = self.announced()? else { return Ok(None) };
        if self.buffer.len() < length + 4 {
            return Ok(None);
        }
        // If no bytes follow the frame, take the whole buffer. The frame then owns its memory exclusively, so a Produce
        // request's batches can be assigned their offsets in place, without a copy.
        let frame = match self.buffer.len() == length + 4 {
            true => std::mem::take(&mut self.buffer),
            false => self.buffer.split_to(length + 4),
        };
        let frame = frame.freeze().slice(4..);
        let charge = self.charge.split(length);
        self.recharge();
        self.proven = length.max(self.proven - self.proven / 8);
        self.first = false;
        let now = Instant::now();
        let bytes = self.buffer.len();
        self.pace = (bytes > 0).then_some(Pace { began: now, at: now, bytes });
        Ok(Some((frame, charge)))
    }

    fn announced(&self) -> Result<Option<usize>, FrameError> {
        let Some(prefix) = self.buffer.first_chunk::<4>() else { return Ok(None) };
        if self.first && prefix == b"PRI " {
            let is_partial = self.takes_http2 && self.buffer.len() < HTTP2_PREFACE_BYTES;
            return if is_partial { Ok(None) } else { Err(FrameError::Http2Preface) };
        }
        let length = i32::from_be_bytes(*prefix);
        match usize::try_from(length) {
            Ok(whole) if whole > self.max_frame && self.first && prefix.starts_with(&TLS_HANDSHAKE) => {
                Err(FrameError::Tls)
            }
            Ok(whole) if whole > self.max_frame => Err(FrameError::TooLong { length, limit: self.max_frame }),
            Ok(whole) if whole >= self.min_frame => Ok(Some(whole)),
            Ok(_) => Err(FrameError::TooShort(length)),
            Err(_) => Err(FrameError::TooLong { length, limit: self.max_frame }),
        }
    }

    /// Grows the buffer for the next read. Returns false if the budget is exhausted.
    pub(crate) fn reserve(&mut self) -> bool {
        let received = self.buffer.len();
        let whole = self.announced().ok().flatten().map(|length| length + 4);
        let target = match whole {
            Some(whole) if received < whole => {
                whole.min((received * 2).max((2 * self.proven).min(MAX_TRUSTED_BYTES)).max(MIN_READ_BYTES))
            }
            _ => received + (self.proven + READ_MARGIN_BYTES).clamp(MIN_READ_BYTES, MAX_FIRST_READ_BYTES),
        };
        if target > self.buffer.capacity() {
            if target > FREE_BYTES && !self.charge.try_resize(target) {
                return false;
            }
            if whole == Some(target) && received <= MAX_TRUSTED_BYTES {
                // Allocate the exact size, because `BytesMut::reserve` may double the capacity. The partition log keeps
                // a produced batch in its request buffer only if little of the buffer is unused, and otherwise copies
                // the batch.
                let mut exact = BytesMut::with_capacity(target);
                exact.extend_from_slice(&self.buffer);
                self.buffer = exact;
            } else {
                self.buffer.reserve(target - received);
            }
            self.recharge();
        }
        true
    }

    /// Returns the buffer and its spare capacity. Call [`FrameReader::reserve`] first.
    pub(crate) fn spare(&mut self) -> (&mut BytesMut, usize) {
        let spare = self.buffer.capacity() - self.buffer.len();
        (&mut self.buffer, spare)
    }

    /// Records that bytes have arrived. Restarts the frame's timeout after every [`PROGRESS_BYTES`].
    pub(crate) fn on_received(&mut self) {
        let now = Instant::now();
        let bytes = self.buffer.len();
        let pace = self.pace.get_or_insert(Pace { began: now, at: now, bytes });
        if bytes - pace.bytes >= PROGRESS_BYTES {
            pace.at = now;
            pace.bytes = bytes;
        }
    }

    /// Returns the deadline by which the current frame must make progress, so that slow senders do not hold memory.
    /// `allowance` is the normal timeout. `spent` means that the [`ByteBudget`] is exhausted.
    ///
    /// A stricter limit applies if `spent` is true and this reader's buffer is charged to the budget. The whole frame
    /// must then arrive within a third of `allowance`, plus one second per MiB received.
    pub(crate) fn deadline(&self, allowance: Duration, spent: bool) -> Option<Instant> {
        let pace = self.pace?;
        if spent && self.holds_budget() {
            return Some(pace.began + allowance / 3 + self.time_for(BYTES_PER_SECOND_WHEN_SPENT));
        }
        Some(pace.at + allowance)
    }

    /// Returns how much the first request's timeout is extended, in proportion to the bytes received so far.
    pub(crate) fn first_request_extension(&self) -> Duration {
        self.time_for(MIN_FIRST_REQUEST_BYTES_PER_SECOND)
    }

    fn time_for(&self, bytes_per_second: usize) -> Duration {
        Duration::from_secs((self.buffer.len() / bytes_per_second) as u64)
    }

    /// Whether the reader is still waiting for its first complete frame.
    pub(crate) fn is_first(&self) -> bool {
        self.first
    }

    /// When the first bytes of the first request arrived, if any.
    pub(crate) fn first_began(&self) -> Option<Instant> {
        self.pace.filter(|_| self.first).map(|pace| pace.began)
    }

    /// Whether nothing has been received yet.
    pub(crate) fn is_silent(&self) -> bool {
        self.first && self.pace.is_none()
    }

    /// Whether a part of the buffer is charged to the budget.
    pub(crate) fn holds_budget(&self) -> bool {
        self.buffer.capacity() > FREE_BYTES
    }

    /// Extends the current frame's deadline by `waited`, the time for which the server paused reading.
    pub(crate) fn extend_deadline(&mut self, waited: Duration) {
        if let Some(pace) = &mut self.pace {
            pace.began += waited;
            pace.at += waited;
        }
    }

    /// Returns the buffered bytes that [`FrameReader::next_frame`] has not consumed.
    pub(crate) fn into_rest(self) -> Bytes {
        self.buffer.freeze()
    }

    fn recharge(&mut self) {
        let capacity = self.buffer.capacity();
        self.charge.resize(if capacity > FREE_BYTES { capacity } else { 0 });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn feed(reader: &mut FrameReader, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            assert!(reader.reserve());
            let (buffer, spare) = reader.spare();
            let n = spare.min(bytes.len());
            buffer.extend_from_slice(&bytes[..n]);
            bytes = &bytes[n..];
            reader.on_received();
        }
    }

    fn framed(body: &[u8]) -> Vec<u8> {
        [&(body.len() as i32).to_be_bytes()[..], body].concat()
    }

    #[test]
    fn cuts_frames_wherever_reads_end() {
        let budget = ByteBudget::new(1 << 20);
        let bodies: Vec<Vec<u8>> = (1..30usize).map(|n| vec![n as u8; n * 97]).collect();
        let wire: Vec<u8> = bodies.iter().flat_map(|body| framed(body)).collect();
        for step in [1, 2, 3, 5, 1000, wire.len()] {
            let mut reader = FrameReader::new(&budget, 1 << 20, false);
            let mut frames = Vec::new();
            for piece in wire.chunks(step) {
                feed(&mut reader, piece);
                while let Some((frame, _charge)) = reader.next_frame().unwrap() {
                    frames.push(frame.to_vec());
                }
            }
            assert_eq!(frames, bodies, "step {step}");
            assert!(reader.buffer.is_empty());
        }
        assert_eq!(budget.used(), 0);
    }

    #[test]
    fn an_announced_length_allocates_nothing() {
        let budget = ByteBudget::new(64 << 20);
        let mut reader = FrameReader::new(&budget, 100 << 20, false);
        feed(&mut reader, &(90i32 << 20).to_be_bytes());
        feed(&mut reader, &[7; 1000]);
        assert!(reader.next_frame().unwrap().is_none());
        assert!(reader.reserve());
        assert!(reader.buffer.capacity() <= 8 << 10, "{}", reader.buffer.capacity());
        feed(&mut reader, &vec![7; 1 << 20]);
        assert!(reader.buffer.capacity() <= 4 << 20, "{}", reader.buffer.capacity());
        assert!(budget.used() >= reader.buffer.len());
    }

    #[test]
    fn a_frame_that_nothing_follows_owns_its_memory_alone() {
        let budget = ByteBudget::new(1 << 20);
        let mut reader = FrameReader::new(&budget, 1 << 20, false);
        for _ in 0..3 {
            feed(&mut reader, &framed(&vec![7; 200 << 10]));
            let (frame, _charge) = reader.next_frame().unwrap().expect("a whole frame was fed");
            assert!(frame.try_into_mut().is_ok());
        }
    }

    #[test]
    fn hostile_lengths_are_rejected_by_name() {
        let budget = ByteBudget::new(1 << 20);
        let rejection = |prefix: &[u8]| {
            let mut reader = FrameReader::new(&budget, 1000, false);
            feed(&mut reader, prefix);
            reader.next_frame().map(|frame| frame.is_some()).unwrap_err()
        };
        assert_eq!(rejection(&[0xff; 4]), FrameError::TooLong { length: -1, limit: 1000 });
        assert_eq!(rejection(&[0x80, 0, 0, 0]), FrameError::TooLong { length: i32::MIN, limit: 1000 });
        assert_eq!(rejection(&1001i32.to_be_bytes()), FrameError::TooLong { length: 1001, limit: 1000 });
        assert_eq!(rejection(&0i32.to_be_bytes()), FrameError::TooShort(0));
        assert_eq!(rejection(&7i32.to_be_bytes()), FrameError::TooShort(7));
        assert_eq!(rejection(b"PRI * HTTP/2.0"), FrameError::Http2Preface);
        assert_eq!(rejection(&[22, 3, 1, 2]), FrameError::Tls);
        assert!(matches!(rejection(b"GET / HTTP/1.1"), FrameError::TooLong { .. }));
    }

    #[test]
    fn a_preface_is_waited_for_where_http2_is_taken() {
        let budget = ByteBudget::new(1 << 20);
        let mut reader = FrameReader::new(&budget, 1000, true);
        feed(&mut reader, b"PRI * HTTP/2.0\r\n");
        assert_eq!(reader.next_frame().map(|frame| frame.is_some()), Ok(false));
        assert!(reader.is_first());
        feed(&mut reader, b"\r\nSM\r\n\r\n");
        assert_eq!(reader.next_frame().map(|frame| frame.is_some()), Err(FrameError::Http2Preface));
    }

    #[test]
    fn dribbling_earns_no_time_and_a_spent_budget_gives_less() {
        let budget = ByteBudget::new(1 << 30);
        let mut reader = FrameReader::new(&budget, 100 << 20, false);
        assert_eq!(reader.deadline(Duration::from_secs(30), false), None);
        feed(&mut reader, &(90i32 << 20).to_be_bytes());
        feed(&mut reader, &vec![1; 8 << 20]);
        let deadline = |reader: &FrameReader, spent| reader.deadline(Duration::from_secs(30), spent).unwrap();
        let (slow, fast) = (deadline(&reader, false), deadline(&reader, true));
        assert!(slow <= Instant::now() + Duration::from_secs(30));
        // With the memory budget exhausted, the timeout is a third of the 30 s plus 1 s for each of the 8 MiB received.
        assert!(fast <= Instant::now() + Duration::from_secs(18), "what is there by now counts by its size");
        feed(&mut reader, &[1; 1000]);
        assert_eq!(deadline(&reader, false), slow, "a little more earns nothing");
        reader.extend_deadline(Duration::from_secs(5));
        assert_eq!(deadline(&reader, false), slow + Duration::from_secs(5));
        assert_eq!(deadline(&reader, true), fast + Duration::from_secs(5));
    }

    #[test]
    fn a_spent_budget_stops_growth_but_for_one() {
        let budget = ByteBudget::new(100 << 10);
        let begin = |budget| {
            let mut reader = FrameReader::new(budget, 1 << 20, false);
            feed(&mut reader, &(500i32 << 10).to_be_bytes());
            reader
        };
        let (mut a, mut b) = (begin(&budget), begin(&budget));
        feed(&mut a, &vec![1; 60 << 10]);
        feed(&mut a, &vec![1; 200 << 10]);
        let mut stopped = false;
        for _ in 0..200 {
            if !b.reserve() {
                stopped = true;
                break;
            }
            let (buffer, spare) = b.spare();
            buffer.extend_from_slice(&vec![2; spare]);
        }
        assert!(stopped, "b must wait for a");
        feed(&mut a, &vec![1; (500 << 10) - (260 << 10)]);
        let (frame, charge) = a.next_frame().unwrap().expect("a is complete");
        drop((frame, charge));
        assert!(b.reserve(), "b goes on");
    }
}
