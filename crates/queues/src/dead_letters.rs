//! Which of a queue's dead letters are *handled*: redriven, skipped or purged.
//!
//! The *record* is the state of the share group `QUEUE.redrive`. It lacks at most the last batch of a redrive, which
//! is in the `journal`. Both have the leader epoch in which their offsets were read, because new dead letters reuse the
//! offsets that the topic loses in a power loss or an unclean election.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use futures::future::BoxFuture;
use raftsman_client::dead_letter::Origin;
use raftsman_client::scan::{ScanOptions, read_piece};
use raftsman_client::{Client, ClientError, ReadRequest, SharePosition};
use raftsman_protocol::messages::alter_share_group_offsets::FinishedRange;
use raftsman_types::{ErrorCode, LeaderEpoch, TopicPartition};

use crate::journal::Entry;
use crate::offset_set::OffsetSet;
use crate::{Queue, QueueError, log_ranges, unless};

const COUNT_READ_BYTES: i32 = 256 << 10;

/// Offsets in the partitions of a dead-letter topic.
pub type Selection = BTreeMap<i32, Range<i64>>;

#[derive(Debug)]
pub struct DeadLetters {
    group: String,
    pub(crate) partitions: BTreeMap<TopicPartition, Partition>,
    pub(crate) may_read_journal: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Partition {
    end: i64,
    /// The leader epoch in which `end` was read.
    pub epoch: Option<i32>,
    /// Includes the offsets below the log start.
    pub handled: OffsetSet,
    /// Whether the journal has a batch.
    pub is_journaled: bool,
    /// Whether the record has offsets beyond the log end, which later dead letters will get.
    is_ahead: bool,
}

/// A partition in the record.
#[derive(Default)]
struct Recorded {
    offsets: OffsetSet,
    epoch: Option<i32>,
}

impl DeadLetters {
    pub fn load<'a>(client: &'a Client, queue: &'a Queue) -> BoxFuture<'a, Result<DeadLetters, QueueError>> {
        Box::pin(DeadLetters::read(client, queue, false))
    }

    /// Reads the journal, the record and the log in this order, so that a running redrive hides nothing.
    pub(crate) async fn read(client: &Client, queue: &Queue, require_stable: bool) -> Result<DeadLetters, QueueError> {
        let missing = || QueueError::Message(format!("queue {} has no dead-letter topic", queue.name));
        let topic = queue.dead_letter_topic().ok_or_else(missing)?;
        let group = queue.redrive_group();
        let journal = client.offsets_with_metadata(&queue.journal_group(), require_stable).await;
        let journal = unless(ErrorCode::GroupAuthorizationFailed, journal)?;
        let mut record = read_record(client, &group).await?;
        let is_deleted = record.is_empty()
            && journal.as_ref().is_some_and(|entries| !entries.is_empty())
            && unless(ErrorCode::GroupIdNotFound, client.describe_share_group(&group).await)?.is_none();
        let mut partitions = BTreeMap::new();
        for (at, log) in log_ranges(client, topic).await? {
            let noted = journal.as_ref().and_then(|entries| entries.get(&at));
            let entry = noted.and_then(|(_, text)| Entry::decode(text)).unwrap_or_default();
            let is_journaled = !entry.batch.is_empty();
            let Recorded { offsets: mut handled, epoch } = record.remove(&at).unwrap_or_default();
            handled.truncate(lost_from(client, &at, epoch, log.epoch).await?);
            let is_ahead = handled.truncate(log.end);
            let epoch = noted.filter(|_| is_journaled || is_deleted).and_then(|(offset, _)| offset.leader_epoch);
            let end = lost_from(client, &at, epoch, log.epoch).await?.min(log.end);
            for range in entry.copy.into_iter().filter(|_| is_deleted).chain([entry.batch]) {
                handled.insert(range.start..range.end.min(end));
            }
            handled.insert(0..log.start);
            partitions.insert(at, Partition { end: log.end, epoch: log.epoch, handled, is_journaled, is_ahead });
        }
        Ok(DeadLetters { group, partitions, may_read_journal: journal.is_some() })
    }

    /// Selects the dead letters that exist now.
    pub fn all(&self) -> Selection {
        self.partitions.iter().map(|(at, partition)| (at.partition, 0..partition.end)).collect()
    }

    /// The dead letters that are not handled, in order.
    pub fn pending(&self, selection: Option<&Selection>) -> Vec<(TopicPartition, Range<i64>)> {
        let mut pending = Vec::new();
        for (at, partition) in &self.partitions {
            let wanted = selection.map_or(0..i64::MAX, |all| all.get(&at.partition).cloned().unwrap_or_default());
            let gaps = partition.handled.gaps(wanted.start.max(0)..wanted.end.min(partition.end));
            pending.extend(gaps.map(|offsets| (at.clone(), offsets)));
        }
        pending
    }

    pub fn count(&self, selection: Option<&Selection>) -> i64 {
        self.pending(selection).iter().map(|(_, offsets)| offsets.end - offsets.start).sum()
    }

    /// Like [`count`](Self::count), without the dead letters of other queues. Those that it cannot read with
    /// `max_reads` requests, or may not read, count as the queue's.
    pub async fn count_own(
        &self,
        client: &Client,
        queue: &Queue,
        selection: Option<&Selection>,
        max_reads: usize,
    ) -> Result<i64, ClientError> {
        let mut count = self.count(selection);
        let mut reads = 0..max_reads;
        for (at, mut offsets) in self.pending(selection) {
            while !offsets.is_empty() && reads.next().is_some() {
                let from = offsets.start;
                let request =
                    ReadRequest { from, max_bytes: COUNT_READ_BYTES, max_wait: Duration::ZERO, read_committed: true };
                let piece = match read_piece(client, &at, request, ScanOptions::default().max_loading).await {
                    Err(error)
                        if matches!(
                            error.code(),
                            Some(ErrorCode::TopicAuthorizationFailed | ErrorCode::OffsetOutOfRange)
                        ) =>
                    {
                        return Ok(count);
                    }
                    Ok(piece) if piece.next <= from => break,
                    piece => piece?,
                };
                let letters = piece.records.iter().filter(|(letter, _)| offsets.contains(&letter.offset));
                let groups = letters.filter_map(|(letter, _)| Origin::of(letter)?.share_group);
                let own = groups.filter(|group| *group == queue.name).count();
                offsets.start = piece.next.min(offsets.end);
                count -= offsets.start - from - own as i64;
            }
        }
        Ok(count)
    }

    /// Records dead letters as handled without redriving them.
    pub async fn purge(&mut self, client: &Client, selection: Option<&Selection>) -> Result<(), ClientError> {
        for (at, offsets) in self.pending(selection) {
            self.partition(&at).handled.insert(offsets);
        }
        self.store_all(client).await
    }

    pub(crate) fn partition(&mut self, at: &TopicPartition) -> &mut Partition {
        self.partitions.entry(at.clone()).or_default()
    }

    /// Whether somebody else has added to the record.
    pub(crate) async fn is_outdated(&self, client: &Client) -> Result<bool, ClientError> {
        Ok(read_record(client, &self.group).await?.iter().any(|(at, stored)| {
            let lacks = |own: &Partition| {
                stored.offsets.ranges().iter().any(|it| own.handled.gaps(it.clone()).next().is_some())
            };
            self.partitions.get(at).is_some_and(lacks)
        }))
    }

    /// Whether somebody else has committed a batch, which the record may still lack. Waits for an open transaction.
    pub(crate) async fn is_behind_journal(&self, client: &Client, queue: &Queue) -> Result<bool, ClientError> {
        if !self.may_read_journal {
            return Ok(false);
        }
        for (at, (offset, text)) in client.offsets_with_metadata(&queue.journal_group(), true).await? {
            let Range { start, end } = Entry::decode(&text).unwrap_or_default().batch;
            let Some(own) = self.partitions.get(&at) else { continue };
            if let Some(lacking) = own.handled.gaps(start..end.min(own.end)).next()
                && lacking.start < lost_from(client, &at, offset.leader_epoch, own.epoch).await?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub(crate) async fn store_all(&mut self, client: &Client) -> Result<(), ClientError> {
        for at in Vec::from_iter(self.partitions.keys().cloned()) {
            // Brokers create the group only for a topic that the user may read.
            if unless(ErrorCode::GroupIdNotFound, self.store(client, &at).await)?.is_none() {
                let message =
                    format!("cannot create the group {}, which needs Read on the topic {}", self.group, at.topic);
                return Err(ClientError::Server { code: ErrorCode::TopicAuthorizationFailed, message });
            }
        }
        Ok(())
    }

    /// Sends all of the partition's ranges, because brokers before 0.5 replace the record instead of adding to it.
    pub(crate) async fn store(&mut self, client: &Client, at: &TopicPartition) -> Result<(), ClientError> {
        let partition = self.partitions.entry(at.clone()).or_default();
        let (start, later) = match partition.handled.ranges() {
            [Range { start: 0, end }, later @ ..] => (*end, later),
            all => (0, all),
        };
        let finished =
            Vec::from_iter(later.iter().map(|it| FinishedRange { first_offset: it.start, last_offset: it.end - 1 }));
        let position = SharePosition { start, finished, log_epoch: partition.epoch };
        client.write_share_offsets(&self.group, [(at.clone(), position)].into(), !partition.is_ahead).await?;
        partition.is_ahead = false;
        Ok(())
    }
}

/// The offset from which the log in the leader epoch `current` has other records than it had in `epoch`.
async fn lost_from(
    client: &Client,
    at: &TopicPartition,
    epoch: Option<i32>,
    current: Option<i32>,
) -> Result<i64, ClientError> {
    let Some(epoch) = epoch.filter(|_| epoch < current) else { return Ok(i64::MAX) };
    Ok(client.epoch_end(at, LeaderEpoch(epoch)).await?.map_or(i64::MAX, |(_, end)| end))
}

async fn read_record(client: &Client, group: &str) -> Result<BTreeMap<TopicPartition, Recorded>, ClientError> {
    let partitions = unless(ErrorCode::GroupIdNotFound, client.share_partitions(group, true).await)?;
    let mut record = BTreeMap::new();
    for (at, stored) in partitions.unwrap_or_default() {
        let mut offsets = OffsetSet::default();
        offsets.insert(0..stored.start_offset);
        for [start, end] in stored.finished_bounds.unwrap_or_default().as_chunks().0 {
            offsets.insert(*start..*end);
        }
        record.insert(at, Recorded { offsets, epoch: (stored.log_epoch >= 0).then_some(stored.log_epoch) });
    }
    Ok(record)
}
