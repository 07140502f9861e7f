//! Turns dead letters into batches of jobs.

use std::collections::{HashMap, VecDeque};
use std::hash::{BuildHasher, RandomState};
use std::ops::Range;
use std::time::{Duration, Instant};

use raftsman_client::dead_letter::Origin;
use raftsman_client::scan::{ScanOptions, Status, read_piece};
use raftsman_client::{Client, ClientError, ConsumerRecord, ProducerRecord, ReadRequest};
use raftsman_types::{ErrorCode, TopicPartition};

use crate::{Queue, QueueError};

/// Bounds the memory for recognizing dead letters that a failover has duplicated.
const MAX_REMEMBERED: usize = 100_000;
const MAX_BATCH_BYTES: usize = 4 << 20;
/// Keeps the progress visible, to the user and to other redrives.
const MAX_READ_TIME: Duration = Duration::from_millis(500);
const LETTER_READ_BYTES: i32 = 1 << 20;
const ORIGINAL_READ_BYTES: i32 = 64 << 10;

/// Consecutive dead letters.
pub(super) struct Batch {
    pub at: TopicPartition,
    pub offsets: Range<i64>,
    /// Each job has the offset of its dead letter.
    pub jobs: Vec<(i64, ProducerRecord)>,
    /// Why dead letters of the queue have no job.
    pub skipped: Vec<String>,
}

#[derive(Default)]
pub(super) struct Reader {
    letters: Buffer,
    originals: Buffer,
    /// The first dead letter for each original position and content. A recreated topic reuses offsets.
    seen: HashMap<(i32, Option<i64>, u64), (i32, i64)>,
    hasher: RandomState,
}

/// The rest of the last fetch.
#[derive(Default)]
struct Buffer {
    at: Option<TopicPartition>,
    offsets: Range<i64>,
    records: VecDeque<(ConsumerRecord, Status)>,
}

impl Buffer {
    /// Returns the committed record at an offset, if there is one, and the next offset that may have one. That is the
    /// same offset behind an open transaction.
    async fn take(
        &mut self,
        client: &Client,
        at: &TopicPartition,
        from: i64,
        max_bytes: i32,
    ) -> Result<(Option<ConsumerRecord>, i64), ClientError> {
        if self.at.as_ref() != Some(at) || !self.offsets.contains(&from) {
            let request = ReadRequest { from, max_bytes, max_wait: Duration::ZERO, read_committed: true };
            let piece = read_piece(client, at, request, ScanOptions::default().max_loading).await?;
            *self = Buffer { at: Some(at.clone()), offsets: from..piece.next, records: piece.records.into() };
        }
        let mut found = None;
        while self.records.front().is_some_and(|(record, _)| record.offset <= from) {
            found = self.records.pop_front().map(|(record, _)| record).filter(|record| record.offset == from);
        }
        self.offsets.start = from.saturating_add(1);
        Ok((found, self.records.front().map_or(self.offsets.end, |(record, _)| record.offset)))
    }
}

impl Reader {
    /// Reads a batch from the start of `offsets`.
    pub async fn read(
        &mut self,
        client: &Client,
        queue: &Queue,
        at: TopicPartition,
        offsets: Range<i64>,
        max_jobs: usize,
    ) -> Result<Batch, QueueError> {
        let started = Instant::now();
        let mut batch = Batch { at, offsets: offsets.start..offsets.start, jobs: Vec::new(), skipped: Vec::new() };
        let mut bytes = 0;
        while batch.offsets.end < offsets.end && batch.jobs.len() < max_jobs && bytes < MAX_BATCH_BYTES {
            let offset = batch.offsets.end;
            let (letter, next) = self.letters.take(client, &batch.at, offset, LETTER_READ_BYTES).await?;
            if let Some(letter) = letter
                && let Some(job) = self.job_of(client, queue, letter, &mut batch.skipped).await?
            {
                bytes += job.size_in_bytes();
                batch.jobs.push((offset, job));
            }
            batch.offsets.end = next.min(offsets.end);
            if next == offset || started.elapsed() >= MAX_READ_TIME {
                break;
            }
        }
        if batch.offsets.is_empty() {
            return Err(QueueError::Message(format!("an open transaction holds back the rest of {}", batch.at)));
        }
        Ok(batch)
    }

    async fn job_of(
        &mut self,
        client: &Client,
        queue: &Queue,
        letter: ConsumerRecord,
        skipped: &mut Vec<String>,
    ) -> Result<Option<ProducerRecord>, ClientError> {
        let is_own = |origin: &Origin| origin.share_group.as_ref() == Some(&queue.name);
        let Some(origin) = Origin::of(&letter).filter(is_own) else { return Ok(None) };
        if self.seen.len() >= MAX_REMEMBERED {
            self.seen.clear();
        }
        let content = self.hasher.hash_one((&origin.topic, &letter.key, &letter.value));
        let place = (letter.partition, letter.offset);
        if *self.seen.entry((origin.partition, origin.offset, content)).or_insert(place) != place {
            return Ok(None);
        }
        let at = TopicPartition { topic: origin.topic.as_str().into(), partition: origin.partition };
        let is_read = queue.group.as_ref().is_some_and(|group| group.committed.contains_key(&at))
            || queue.lacks_offsets && origin.topic == queue.name;
        let why = if !is_read {
            format!("the queue does not read {at}")
        } else if !origin.is_reference {
            return Ok(Some(origin.retry(letter)));
        } else if let Some(offset) = origin.offset
            && let Some(record) = self.original(client, &at, offset).await?
            && Origin::may_have_failed(&record, Status::Committed, letter.timestamp_ms)
        {
            return Ok(Some(origin.retry(record)));
        } else {
            format!("it has no copy of the job, which is no longer in {at}")
        };
        skipped.push(format!("skipped offset {} of {}-{}: {why}", letter.offset, letter.topic, letter.partition));
        Ok(None)
    }

    async fn original(
        &mut self,
        client: &Client,
        at: &TopicPartition,
        offset: i64,
    ) -> Result<Option<ConsumerRecord>, ClientError> {
        match self.originals.take(client, at, offset, ORIGINAL_READ_BYTES).await {
            Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => Ok(None),
            taken => Ok(taken?.0),
        }
    }
}
