//! Searches one partition, a piece at a time.

use std::collections::VecDeque;
use std::time::Duration;

use raftsman_client::ConsumerRecord;
use raftsman_client::scan::{Cursor, Direction, Read, ScanOptions, Status, size};
use raftsman_env::time::Instant;
use raftsman_http::schemas::Decoder;
use raftsman_types::TopicPartition;
use serde_json::Value;

use super::content::{Content, Layout};
use super::filter::Filter;
use super::view::{Detail, view, weight};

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
    /// Counts the records that match instead of returning them.
    pub only_counts: bool,
    pub read_committed: bool,
    /// How long one piece is examined before its rest is left for later. A small record can take
    /// long to decode, and the console has one thread.
    pub slice: Duration,
}

impl Search {
    fn options(&self) -> ScanOptions {
        let defaults = ScanOptions::default();
        // Without a filter every record is found.
        let piece_offsets = if self.filter.is_empty() { self.limit as i64 } else { defaults.piece_offsets };
        ScanOptions { direction: self.direction, read_committed: self.read_committed, piece_offsets, ..defaults }
    }
}

/// A record that was found.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Found {
    pub time: i64,
    pub offset: i64,
    pub view: Value,
    /// What the scan had examined before it.
    earlier: Examined,
}

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) struct Examined {
    pub records: i64,
    pub bytes: i64,
    pub matches: i64,
}

/// The search in one partition.
#[derive(Debug)]
pub(super) struct Scan {
    pub cursor: Cursor,
    /// Found and not yet returned, the next one first.
    pub found: VecDeque<Found>,
    /// Why the partition cannot be read.
    pub failure: Option<String>,
    /// The offsets that a live view has passed over.
    pub skipped: i64,
    examined: Examined,
}

impl Scan {
    pub fn new(at: TopicPartition, position: i64, last: i64) -> Scan {
        Scan {
            cursor: Cursor::new(at, position, last),
            found: VecDeque::new(),
            failure: None,
            skipped: 0,
            examined: Examined::default(),
        }
    }

    /// What was examined before [`resume_at`](Self::resume_at), so that the parts of a search add up.
    pub fn examined(&self) -> Examined {
        self.found.front().map_or(self.examined, |next| next.earlier)
    }

    /// Where to go on. Found records that were not returned are found again.
    pub fn resume_at(&self, direction: Direction) -> i64 {
        match (self.found.front(), direction) {
            (Some(next), Direction::Back) => next.offset + 1,
            (Some(next), Direction::Forward) => next.offset,
            (None, _) => self.cursor.position,
        }
    }

    /// Searches the next piece.
    pub async fn advance(&mut self, search: &Search, read: &impl Read, decoder: &Decoder<'_>) {
        let piece = self.cursor.peek(&search.options(), read).await;
        self.failure = piece.as_ref().err().map(ToString::to_string);
        if let Ok(piece) = piece {
            let examined = self.examine(&piece.records, search, decoder).await;
            self.cursor.advance(&piece, examined, search.direction);
        }
    }

    /// Notes the records that match, and returns how many it has examined.
    async fn examine(&mut self, records: &[(ConsumerRecord, Status)], search: &Search, decoder: &Decoder<'_>) -> usize {
        let (started, mut found_bytes) = (Instant::now(), 0);
        for (index, (record, status)) in records.iter().enumerate() {
            decoder.prepare(record).await;
            let content = Content::new(record, decoder, &search.layout);
            let (earlier, matches) = (self.examined, search.filter.matches(&content));
            self.examined.records += 1;
            self.examined.bytes += size(record);
            self.examined.matches += i64::from(matches);
            if matches && !search.only_counts {
                let view = view(&content, *status, search.detail);
                found_bytes += weight(&view);
                self.found.push_back(Found { time: record.timestamp_ms, offset: record.offset, view, earlier });
            }
            if self.found.len() >= search.limit
                || found_bytes >= search.partition_bytes
                || started.elapsed() >= search.slice
            {
                return index + 1;
            }
        }
        records.len()
    }
}
