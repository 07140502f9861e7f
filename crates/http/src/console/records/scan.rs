//! Searches one partition, a piece at a time.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use bytes::Bytes;
use raftsman_client::{ClientError, ConsumerRecord, ReadRequest};
use raftsman_types::TopicPartition;
use serde_json::Value;

use super::content::{Content, Layout};
use super::filter::Filter;
use super::read::{self, Read, Status};
use super::view::{Detail, view, weight};
use crate::console::schemas::Decoder;

/// About how many bytes a piece has. Memory for a search depends on it, and how soon it can be
/// stopped.
const PIECE_BYTES: i64 = 2 << 20;
/// The fewest bytes of one request.
const MIN_BYTES: i64 = 64 << 10;
/// Offsets of the first piece, before the size of records is known.
const FIRST_PIECE: i64 = 16;
/// Offsets that a piece has at most. In compacted topics most of them may be empty.
const MAX_PIECE: i64 = 100_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    /// From the newest record to older ones. Kafka only reads forwards, so each piece is read
    /// forwards.
    Back,
    Forward,
}

/// What a search looks for.
#[derive(Debug)]
pub(super) struct Search {
    pub direction: Direction,
    pub filter: Filter,
    pub layout: Layout,
    pub detail: Detail,
    /// The search in a partition pauses when its results take this much memory.
    pub partition_bytes: usize,
    /// The search ends after this many records.
    pub limit: usize,
    pub read_committed: bool,
    /// How long one piece is examined before its rest is left for later. A small record can take
    /// long to decode, and the console has one thread.
    pub slice: Duration,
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
    pub async fn advance(&mut self, search: &Search, read: &impl Read, decoder: &Decoder<'_>) {
        let advanced = match search.direction {
            Direction::Back => self.advance_back(search, read, decoder).await,
            Direction::Forward => self.advance_forward(search, read, decoder).await,
        };
        self.failure = advanced.err().map(|error| error.to_string());
    }

    async fn advance_back(
        &mut self,
        search: &Search,
        read: &impl Read,
        decoder: &Decoder<'_>,
    ) -> Result<(), ClientError> {
        let high = self.position;
        let mut low = (high - self.piece(search)).max(self.last);
        let (mut records, mut bytes, mut next) = (VecDeque::new(), 0, low);
        while next < high {
            let part = read::piece(read, &self.at, self.request(next, high - next, search)).await?;
            self.is_held_back |= part.end < high;
            for (record, status) in part.records.into_iter().take_while(|(record, _)| record.offset < high) {
                bytes += size(&record);
                records.push_front((record, status));
            }
            // The piece is larger than expected: its oldest records are left for later.
            while bytes > 2 * PIECE_BYTES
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
        self.position = self.examine(records.make_contiguous(), search, decoder).await.unwrap_or(low);
        self.tally.offsets += next.min(high) - self.position;
        Ok(())
    }

    async fn advance_forward(
        &mut self,
        search: &Search,
        read: &impl Read,
        decoder: &Decoder<'_>,
    ) -> Result<(), ClientError> {
        let from = self.position;
        let mut part = read::piece(read, &self.at, self.request(from, self.piece(search), search)).await?;
        // Later records may have schemas that are newer than the decoder's.
        part.records.retain(|(record, _)| record.offset < self.last);
        let stopped_at = self.examine(&part.records, search, decoder).await;
        self.position = stopped_at.map_or(part.next.min(self.last), |offset| offset + 1);
        self.tally.offsets += self.position - from;
        if part.next == from {
            // Nothing more can be read now.
            self.is_held_back = part.end < self.last;
            self.last = from;
        }
        Ok(())
    }

    /// Notes the records that match. If it stops early, it returns the last offset that it examined.
    async fn examine(
        &mut self,
        records: &[(ConsumerRecord, Status)],
        search: &Search,
        decoder: &Decoder<'_>,
    ) -> Option<i64> {
        let (started, mut found_bytes) = (Instant::now(), 0);
        for (record, status) in records {
            self.tally.records += 1;
            self.tally.bytes += size(record);
            decoder.prepare(record).await;
            let content = Content::new(record, decoder, &search.layout);
            if search.filter.matches(&content) {
                let view = view(&content, *status, search.detail);
                found_bytes += weight(&view);
                self.found.push_back(Found { time: record.timestamp_ms, offset: record.offset, view });
            }
            if self.found.len() >= search.limit
                || found_bytes >= search.partition_bytes
                || started.elapsed() >= search.slice
            {
                return Some(record.offset);
            }
        }
        None
    }

    /// How many offsets the next piece has.
    fn piece(&self, search: &Search) -> i64 {
        if self.tally.offsets == 0 {
            return FIRST_PIECE;
        }
        let fitting = PIECE_BYTES / self.bytes_per_offset();
        // Without a filter every record is found.
        let wanted = if search.filter.is_empty() { search.limit as i64 } else { MAX_PIECE };
        fitting.clamp(1, wanted.max(1))
    }

    fn bytes_per_offset(&self) -> i64 {
        // A record has about 16 bytes besides its key and value.
        ((self.tally.bytes + 16 * self.tally.records) / self.tally.offsets.max(1)).max(1)
    }

    fn request(&self, from: i64, offsets: i64, search: &Search) -> ReadRequest {
        let bytes = self.bytes_per_offset().saturating_mul(offsets).clamp(MIN_BYTES, PIECE_BYTES);
        let max_bytes = i32::try_from(bytes).unwrap_or(i32::MAX);
        ReadRequest { from, max_bytes, max_wait: Duration::ZERO, read_committed: search.read_committed }
    }
}

fn size(record: &ConsumerRecord) -> i64 {
    let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, |bytes| bytes.len() as i64);
    let headers: i64 = record.headers.iter().map(|(name, value)| name.len() as i64 + length(value)).sum();
    length(&record.key) + length(&record.value) + headers
}
