//! Searches one partition, a piece at a time.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use raftsman_client::{Client, ClientError, ConsumerRecord, ReadRecords, ReadRequest};
use raftsman_types::TopicPartition;
use serde_json::Value;

use super::filter::Filter;
use super::view::brief;

/// About how many bytes a piece has. Memory for a search depends on it, and how soon it can be
/// stopped.
const PIECE_BYTES: i64 = 2 << 20;
/// The fewest bytes of one request.
const LEAST_BYTES: i64 = 64 << 10;
/// Offsets of the first piece, before the size of records is known.
const FIRST_PIECE: i64 = 16;
/// Offsets that a piece has at most. In compacted topics most of them may be empty.
const LARGEST_PIECE: i64 = 100_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    /// From the newest record to older ones. Kafka only reads forwards, so each piece is read
    /// forwards.
    Back,
    Forward,
}

/// What a search looks for.
#[derive(Debug, Clone)]
pub(super) struct Search {
    pub direction: Direction,
    pub filter: Filter,
    /// The search ends after this many records.
    pub limit: usize,
    pub read_committed: bool,
}

/// A record that was found.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Found {
    pub time: i64,
    pub offset: i64,
    pub view: Value,
}

/// The search in one partition.
#[derive(Debug)]
pub(super) struct Scan {
    pub at: TopicPartition,
    /// Back: what is below is still to be searched. Forward: what is from here on.
    position: i64,
    /// Where the partition begins (back) or ends (forward).
    last: i64,
    /// Found and not yet returned, the next one first.
    pub found: VecDeque<Found>,
    pub tally: Tally,
    /// Why the partition cannot be read.
    pub failure: Option<String>,
    /// Whether an open transaction keeps newer records back.
    pub is_held_back: bool,
}

/// What was read so far.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Tally {
    pub records: i64,
    /// Keys, values and headers, unpacked.
    pub bytes: i64,
    offsets: i64,
}

impl Scan {
    pub fn new(at: TopicPartition, position: i64, last: i64) -> Scan {
        let (found, tally) = (VecDeque::new(), Tally::default());
        Scan { at, position, last, found, tally, failure: None, is_held_back: false }
    }

    /// Whether all records up to the partition's last one have been searched.
    pub fn is_done(&self, direction: Direction) -> bool {
        match direction {
            Direction::Back => self.position <= self.last,
            Direction::Forward => self.position >= self.last,
        }
    }

    /// Where to go on. Found records that were not returned are found again.
    pub fn resume_at(&self, direction: Direction) -> i64 {
        match (self.found.front(), direction) {
            (Some(next), Direction::Back) => next.offset + 1,
            (Some(next), Direction::Forward) => next.offset,
            (None, _) => self.position,
        }
    }

    /// Searches the next piece.
    pub async fn advance(&mut self, search: &Search, read: &impl Read) {
        let advanced = match search.direction {
            Direction::Back => self.advance_back(search, read).await,
            Direction::Forward => self.advance_forward(search, read).await,
        };
        self.failure = advanced.err().map(|error| error.to_string());
    }

    async fn advance_back(&mut self, search: &Search, read: &impl Read) -> Result<(), ClientError> {
        let mut low = (self.position - self.piece(search)).max(self.last);
        let mut next = low;
        while next < self.position {
            let part = read.read(&self.at, self.request(next, self.position - next, search)).await?;
            self.is_held_back |= part.end < self.position;
            for record in part.records.iter().take_while(|record| record.offset < self.position) {
                self.tally.add(record);
                if search.filter.matches(record) {
                    self.found.push_front(found(record));
                }
                // More than are wanted: the oldest are left for later.
                if self.found.len() > search.limit
                    && let Some(left) = self.found.pop_back()
                {
                    low = left.offset + 1;
                }
            }
            if part.next <= next {
                break;
            }
            self.tally.offsets += part.next.min(self.position) - next;
            next = part.next;
        }
        self.position = low;
        Ok(())
    }

    async fn advance_forward(&mut self, search: &Search, read: &impl Read) -> Result<(), ClientError> {
        let from = self.position;
        let part = read.read(&self.at, self.request(from, self.piece(search), search)).await?;
        for record in &part.records {
            self.tally.add(record);
            if search.filter.matches(record) {
                self.found.push_back(found(record));
            }
            if self.found.len() >= search.limit {
                self.position = record.offset + 1;
                self.tally.offsets += self.position - from;
                return Ok(());
            }
        }
        self.tally.offsets += part.next - from;
        self.position = part.next;
        if part.next == from {
            // Nothing more can be read now.
            self.is_held_back = part.end < self.last;
            self.last = from;
        }
        Ok(())
    }

    /// How many offsets the next piece has.
    fn piece(&self, search: &Search) -> i64 {
        if self.tally.offsets == 0 {
            return FIRST_PIECE;
        }
        let fitting = PIECE_BYTES / self.bytes_per_offset();
        // Without a filter every record is found.
        let wanted = if search.filter.is_empty() { search.limit as i64 } else { LARGEST_PIECE };
        fitting.clamp(1, wanted.max(1))
    }

    fn bytes_per_offset(&self) -> i64 {
        // A record has about 16 bytes besides its key and value.
        ((self.tally.bytes + 16 * self.tally.records) / self.tally.offsets.max(1)).max(1)
    }

    fn request(&self, from: i64, offsets: i64, search: &Search) -> ReadRequest {
        let bytes = self.bytes_per_offset().saturating_mul(offsets).clamp(LEAST_BYTES, PIECE_BYTES);
        let max_bytes = i32::try_from(bytes).unwrap_or(i32::MAX);
        ReadRequest { from, max_bytes, max_wait: Duration::ZERO, read_committed: search.read_committed }
    }
}

fn found(record: &ConsumerRecord) -> Found {
    Found { time: record.timestamp_ms, offset: record.offset, view: brief(record) }
}

impl Tally {
    fn add(&mut self, record: &ConsumerRecord) {
        let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, |bytes| bytes.len() as i64);
        self.records += 1;
        let headers: i64 = record.headers.iter().map(|(name, value)| name.len() as i64 + length(value)).sum();
        self.bytes += length(&record.key) + length(&record.value) + headers;
    }
}

/// Where records come from: the cluster, or a test.
pub(super) trait Read {
    async fn read(&self, at: &TopicPartition, request: ReadRequest) -> Result<ReadRecords, ClientError>;
}

impl Read for Client {
    async fn read(&self, at: &TopicPartition, request: ReadRequest) -> Result<ReadRecords, ClientError> {
        self.read_records(at, request).await
    }
}
