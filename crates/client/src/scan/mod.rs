//! Reads a range of a partition a piece at a time, forwards or backwards, for `raftsman consume` and the console.
//!
//! [`Cursor`] chooses the pieces, and [`read_piece`] reads one together with the outcome of its transactions.

mod ahead;
mod read;

use std::collections::VecDeque;
use std::time::Duration;

pub use ahead::{CONCURRENT_READS, ReadAhead};
use bytes::Bytes;
use raftsman_types::{ErrorCode, TopicPartition};
pub use read::{Piece, Read, Status, read_piece, statuses};

use crate::{ClientError, ConsumerRecord, ReadRequest};

/// The minimum size of a fetch.
const MIN_BYTES: i64 = 64 << 10;
/// The number of offsets in the first piece, before the record size is known.
const FIRST_PIECE: i64 = 16;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// From the newest record to older ones. Kafka only reads forwards, so each piece is read forwards.
    Back,
    Forward,
}

#[derive(Debug, Clone, Copy)]
pub struct ScanOptions {
    pub direction: Direction,
    pub read_committed: bool,
    /// The approximate size of a piece. It determines a scan's memory use and how quickly the scan can be stopped.
    pub piece_bytes: i64,
    /// The maximum number of offsets in a piece. In compacted topics, most of them may be empty.
    pub piece_offsets: i64,
    /// How long a read waits for records that the leader loads from object storage.
    pub max_loading: Duration,
}

impl Default for ScanOptions {
    fn default() -> ScanOptions {
        ScanOptions {
            direction: Direction::Forward,
            read_committed: false,
            piece_bytes: 2 << 20,
            piece_offsets: 100_000,
            max_loading: Duration::from_secs(10),
        }
    }
}

/// The position of a scan in one partition.
#[derive(Debug)]
pub struct Cursor {
    pub at: TopicPartition,
    /// A backward scan has yet to read the offsets below this one, and a forward scan the offsets from this one on.
    pub position: i64,
    /// Where the range begins (back) or ends (forward).
    last: i64,
    pub tally: Tally,
    /// Whether the leader withholds records of the range, as it does behind an open transaction.
    pub is_held_back: bool,
}

/// Totals of the records examined so far.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Tally {
    pub records: i64,
    /// The decompressed size of keys, values and headers.
    pub bytes: i64,
    offsets: i64,
}

impl Cursor {
    pub fn new(at: TopicPartition, position: i64, last: i64) -> Cursor {
        Cursor { at, position, last, tally: Tally::default(), is_held_back: false }
    }

    pub fn is_done(&self, direction: Direction) -> bool {
        match direction {
            Direction::Back => self.position <= self.last,
            Direction::Forward => self.position >= self.last,
        }
    }

    /// The number of offsets that the scan has yet to pass.
    pub fn remaining(&self) -> i64 {
        (self.last - self.position).abs()
    }

    /// Reads the next piece, with its records in the scan's direction. Only [`advance`](Cursor::advance) moves on.
    ///
    /// # Errors
    /// As for [`read_piece`].
    pub async fn peek(&mut self, options: &ScanOptions, read: &impl Read) -> Result<Piece, ClientError> {
        if options.direction == Direction::Back {
            return self.peek_back(options, read).await;
        }
        let request = self.request(self.position, self.piece_offsets(options), options);
        let mut piece = read_piece(read, &self.at, request, options.max_loading).await?;
        piece.records.retain(|(record, _)| record.offset < self.last);
        if piece.next == self.position {
            self.is_held_back = piece.end < self.last;
            self.last = self.position;
        }
        Ok(Piece { next: piece.next.min(self.last), ..piece })
    }

    async fn peek_back(&mut self, options: &ScanOptions, read: &impl Read) -> Result<Piece, ClientError> {
        let high = self.position;
        let mut low = (high - self.piece_offsets(options)).max(self.last);
        let (mut records, mut bytes, mut next, mut end) = (VecDeque::new(), 0, low, high);
        while next < high {
            let request = self.request(next, high - next, options);
            let part = read_piece(read, &self.at, request, options.max_loading).await?;
            end = part.end;
            self.is_held_back |= options.read_committed && end < high;
            for (record, status) in part.records.into_iter().take_while(|(record, _)| record.offset < high) {
                bytes += size(&record);
                records.push_front((record, status));
            }
            // The piece is larger than expected: its oldest records are left for later.
            while bytes > 2 * options.piece_bytes
                && records.len() > 1
                && let Some((left, _)) = records.pop_back()
            {
                bytes -= size(&left);
                low = left.offset + 1;
            }
            if part.next <= next {
                break;
            }
            next = part.next;
        }
        Ok(Piece { records: records.into(), next: low, end })
    }

    /// Moves past the first `examined` records of the piece, and past its empty offsets if no record is left.
    pub fn advance(&mut self, piece: &Piece, examined: usize, direction: Direction) {
        let position = match (piece.records.get(examined), direction) {
            (None, _) => piece.next,
            (Some((next, _)), Direction::Back) => next.offset + 1,
            (Some((next, _)), Direction::Forward) => next.offset,
        };
        for (record, _) in piece.records.iter().take(examined) {
            self.tally.records += 1;
            self.tally.bytes += size(record);
        }
        self.tally.offsets += (position - self.position).abs();
        self.position = position;
    }

    /// Moves past `count` records, or to the end of the range. Transaction markers and compacted offsets are not
    /// counted.
    ///
    /// # Errors
    /// As for [`read_piece`].
    pub async fn skip(&mut self, mut count: usize, options: &ScanOptions, read: &impl Read) -> Result<(), ClientError> {
        while count > 0 && !self.is_done(options.direction) {
            let piece = self.peek(options, read).await?;
            self.advance(&piece, count, options.direction);
            count = count.saturating_sub(piece.records.len());
        }
        Ok(())
    }

    fn piece_offsets(&self, options: &ScanOptions) -> i64 {
        if self.tally.offsets == 0 {
            return FIRST_PIECE;
        }
        (options.piece_bytes / self.bytes_per_offset()).min(options.piece_offsets).max(1)
    }

    fn bytes_per_offset(&self) -> i64 {
        // A record has about 16 bytes besides its key and value.
        ((self.tally.bytes + 16 * self.tally.records) / self.tally.offsets.max(1)).max(1)
    }

    fn request(&self, from: i64, offsets: i64, options: &ScanOptions) -> ReadRequest {
        let bytes = self.bytes_per_offset().saturating_mul(offsets).max(MIN_BYTES).min(options.piece_bytes);
        let max_bytes = i32::try_from(bytes).unwrap_or(i32::MAX);
        ReadRequest { from, max_bytes, max_wait: Duration::ZERO, read_committed: options.read_committed }
    }
}

/// The record at this offset, unless it was deleted or compacted, or is a transaction marker.
///
/// # Errors
/// As for [`read_piece`].
pub async fn read_record(
    read: &impl Read,
    at: &TopicPartition,
    offset: i64,
) -> Result<Option<(ConsumerRecord, Status)>, ClientError> {
    // Fetch only the batch that contains the record. Try `read_committed` first, because most records are committed.
    for read_committed in [true, false] {
        let request = ReadRequest { from: offset.max(0), max_bytes: 1, max_wait: Duration::ZERO, read_committed };
        let records = match read_piece(read, at, request, ScanOptions::default().max_loading).await {
            Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => break,
            piece => piece?.records,
        };
        if let Some(found) = records.into_iter().find(|(record, _)| record.offset == offset) {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

/// The decompressed size of the key, the value and the headers.
pub fn size(record: &ConsumerRecord) -> i64 {
    let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, |bytes| bytes.len() as i64);
    let headers: i64 = record.headers.iter().map(|(name, value)| name.len() as i64 + length(value)).sum();
    length(&record.key) + length(&record.value) + headers
}

#[cfg(test)]
mod tests;
