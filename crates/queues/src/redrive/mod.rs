//! Adds dead letters to their queue again, a batch at a time.
//!
//! One transaction writes a batch's jobs and notes the batch in the journal. The batch is then added to the record,
//! before the next transaction replaces the note. All redrives of a queue share a transactional ID, and read the journal
//! after they have taken it over, so each job is added once. Without transactions, a small batch is written and then
//! recorded. In both cases, a redrive that notices another one waits until that one stops making progress.

mod reader;
mod writer;

use std::ops::Range;
use std::time::Duration;

use futures::future::BoxFuture;
use raftsman_client::{Acked, Client, ClientError, Producer};
use raftsman_settings::group;
use raftsman_types::{ErrorCode, TopicPartition};

use crate::journal::Entry;
use crate::{DeadLetters, Queue, QueueError, Selection, existing_topic, value};
use reader::{Batch, Reader};
use writer::{JournalWriter, Outcome, Writer};

const MAX_TRANSACTION_JOBS: usize = 20_000;
/// The size of a batch without a transaction. It is random, so that two redrives that start together store different
/// records, and notice each other.
const PLAIN_BATCH_JOBS: Range<usize> = 50..101;
/// Another redrive has ended if it records nothing for this long. It is random, so that only one redrive continues.
const QUIET_MS: Range<u64> = 1_500..4_000;
/// Failed transactions in a row, while nobody makes progress.
const MAX_FAILURES: usize = 8;
const TRANSACTION_STATE_TOPIC: &str = "__transaction_state";

#[derive(Debug, Default)]
pub struct RedriveOptions {
    /// By default, the dead letters that exist at the start. A job that fails again meanwhile is thus left alone.
    pub selection: Option<Selection>,
    pub max_jobs: Option<usize>,
    pub is_dry_run: bool,
    /// The caller's reason to use no transactions.
    pub without_transactions: Option<String>,
}

#[derive(Debug, Default)]
pub struct Tally {
    pub redriven: usize,
    pub skipped: usize,
    /// Where the last job was written.
    pub last: Option<Acked>,
    /// The caller takes these after each step.
    pub warnings: Vec<String>,
}

pub struct Redrive<'a> {
    client: &'a Client,
    queue: &'a Queue,
    options: RedriveOptions,
    letters: DeadLetters,
    reader: Reader,
    /// `None` until it is needed, and after a failure.
    writer: Option<Writer>,
    transaction_jobs: usize,
    failures: usize,
    is_waiting: bool,
    pub tally: Tally,
}

impl<'a> Redrive<'a> {
    /// Changes nothing yet.
    pub async fn new(
        client: &'a Client,
        queue: &'a Queue,
        mut options: RedriveOptions,
    ) -> Result<Redrive<'a>, QueueError> {
        if queue.topics().is_empty() {
            return Err(QueueError::Message(format!(
                "queue {} reads no topic; see `raftsman queues describe`",
                queue.name
            )));
        }
        let letters = DeadLetters::load(client, queue).await?;
        options.selection.get_or_insert_with(|| letters.all());
        let isolation = group::SHARE_ISOLATION_LEVEL.name();
        if !value(&queue.settings, isolation).is_some_and(|level| level.eq_ignore_ascii_case("read_committed")) {
            options.without_transactions = Some(format!("the group's {isolation} is not read_committed"));
        } else if !letters.may_read_journal {
            options.without_transactions = Some(missing_permissions(queue));
        }
        Ok(Redrive {
            client,
            queue,
            writer: options.is_dry_run.then_some(Writer::DryRun),
            options,
            letters,
            reader: Reader::default(),
            transaction_jobs: MAX_TRANSACTION_JOBS,
            failures: 0,
            is_waiting: false,
            tally: Tally::default(),
        })
    }

    pub fn selection(&self) -> Option<&Selection> {
        self.options.selection.as_ref()
    }

    /// The selected dead letters that are not handled yet.
    pub fn remaining(&self) -> i64 {
        self.letters.count(self.selection())
    }

    /// Whether another redrive seems to be running.
    pub fn is_waiting(&self) -> bool {
        self.is_waiting
    }

    /// Writes at most one batch. Returns `false` if nothing is left to do. The caller may stop after any step, and
    /// then calls [`finish`](Self::finish).
    pub fn step(&mut self) -> BoxFuture<'_, Result<bool, QueueError>> {
        Box::pin(async move {
            let allowed = self.options.max_jobs.unwrap_or(usize::MAX) - self.tally.redriven;
            let next = self.letters.pending(self.selection()).into_iter().next();
            let Some((at, offsets)) = next.filter(|_| allowed > 0) else { return Ok(false) };
            if self.is_waiting {
                self.wait().await?;
            } else if self.writer.is_none() {
                self.open().await?;
            } else {
                self.copy_batch(at, offsets, allowed).await?;
            }
            Ok(true)
        })
    }

    /// Removes the last batches from the journal, including those of a redrive that was killed at its very end.
    pub fn finish(&mut self) -> BoxFuture<'_, Result<(), QueueError>> {
        Box::pin(async move {
            if self.writer.is_none() && !self.is_waiting && self.letters.partitions.values().any(|it| it.is_journaled) {
                self.open().await?;
            }
            let Some(Writer::Transactional(writer)) = &mut self.writer else { return Ok(()) };
            for (at, partition) in &self.letters.partitions {
                if partition.is_journaled {
                    let entry = Entry { batch: 0..0, copy: partition.handled.ranges().to_vec() };
                    match writer.commit(&self.letters, at, entry, Vec::new()).await {
                        // The record is complete, and the next redrive empties the journal.
                        Err(error) if is_interruption(&error) || is_denial(&error) => break,
                        committed => committed?,
                    };
                }
            }
            Ok(())
        })
    }

    async fn wait(&mut self) -> Result<(), QueueError> {
        let before = DeadLetters::load(self.client, self.queue).await?;
        tokio::time::sleep(Duration::from_millis(rand::random_range(QUIET_MS))).await;
        self.letters = DeadLetters::load(self.client, self.queue).await?;
        self.is_waiting = self.letters.count(Some(&before.all())) < before.count(None);
        if self.is_waiting {
            self.failures = 0;
        }
        Ok(())
    }

    async fn open(&mut self) -> Result<(), QueueError> {
        let writer = if let Some(why) = &self.options.without_transactions {
            let most = PLAIN_BATCH_JOBS.end - 1;
            self.tally.warnings.push(format!(
                "without transactions, a killed or concurrent redrive can repeat up to {most} jobs: {why}"
            ));
            Writer::Plain(Box::new(Producer::new(self.client.clone(), writer::producer_options(self.client))))
        } else {
            match JournalWriter::start(self.client, self.queue).await {
                Ok(writer) => Writer::Transactional(Box::new(writer)),
                Err(error) => {
                    if !is_denial(&error)
                        && matches!(existing_topic(self.client, TRANSACTION_STATE_TOPIC).await, Ok(None))
                    {
                        self.options.without_transactions =
                            Some(format!("the cluster cannot create {TRANSACTION_STATE_TOPIC}"));
                        return Ok(());
                    }
                    let remedy = "`raftsman queues redrive --no-transactions` needs none";
                    let failed = |why| QueueError::Message(format!("cannot start a transaction: {why}; {remedy}"));
                    return self.recover(error, 0).map_err(failed);
                }
            }
        };
        self.letters = DeadLetters::read(self.client, self.queue, true).await?;
        // This completes a killed redrive's record, and shows a missing permission before a job is written.
        self.letters.store_all(self.client).await?;
        self.writer = Some(writer);
        Ok(())
    }

    async fn copy_batch(&mut self, at: TopicPartition, offsets: Range<i64>, allowed: usize) -> Result<(), QueueError> {
        let size = match self.writer {
            Some(Writer::Plain(_)) => rand::random_range(PLAIN_BATCH_JOBS),
            _ => self.transaction_jobs,
        };
        let Batch { at, offsets, jobs, skipped } =
            self.reader.read(self.client, self.queue, at, offsets, size.min(allowed)).await?;
        if self.is_overtaken().await? {
            self.give_way();
            return Ok(());
        }
        let count = jobs.len();
        let mut failed = Vec::new();
        match &mut self.writer {
            Some(Writer::Transactional(writer)) => {
                let first = jobs.first().map_or(offsets.start, |(offset, _)| *offset);
                let entry =
                    Entry { batch: offsets.clone(), copy: self.letters.partition(&at).handled.ranges().to_vec() };
                match writer.commit(&self.letters, &at, entry, jobs).await {
                    Ok(Outcome::Committed(last)) => self.tally.last = last.or(self.tally.last),
                    Ok(Outcome::Overtaken) => {
                        self.give_way();
                        return Ok(());
                    }
                    Err(error) => return self.recover(error, count).map_err(|why| stopped(&at, first, why)),
                }
                self.letters.partition(&at).is_journaled = true;
            }
            Some(Writer::Plain(producer)) => {
                for (offset, outcome) in writer::send(producer, jobs).await {
                    match outcome {
                        Ok(acked) => self.tally.last = Some(acked),
                        Err(error) => failed.push((offset, error)),
                    }
                }
            }
            Some(Writer::DryRun) | None => {}
        }
        self.failures = 0;
        self.tally.redriven += count - failed.len();
        self.tally.skipped += skipped.len();
        self.tally.warnings.extend(skipped);
        // Two redrives could overtake each other in turns, and each find only its own batch at the end of the record.
        let is_overtaken = match self.writer {
            Some(Writer::Plain(_)) => self.letters.is_outdated(self.client).await,
            _ => Ok(false),
        };
        let mut start = offsets.start;
        for end in failed.iter().map(|(offset, _)| *offset).chain([offsets.end]) {
            self.letters.partition(&at).handled.insert(start..end);
            start = end + 1;
        }
        if !self.options.is_dry_run {
            self.letters.store(self.client, &at).await?;
        }
        if is_overtaken? {
            self.give_way();
        }
        failed.into_iter().next().map_or(Ok(()), |(offset, why)| Err(stopped(&at, offset, why)))
    }

    async fn is_overtaken(&self) -> Result<bool, ClientError> {
        let is_plain = matches!(self.writer, Some(Writer::Plain(_)));
        Ok(is_plain && self.letters.is_behind_journal(self.client, self.queue).await?
            || !self.options.is_dry_run && self.letters.is_outdated(self.client).await?)
    }

    fn give_way(&mut self) {
        self.writer = None;
        self.is_waiting = true;
    }

    /// Prepares another attempt after a transaction with this many jobs has failed, or returns the error.
    fn recover(&mut self, error: ClientError, jobs: usize) -> Result<(), ClientError> {
        self.writer = None;
        if is_denial(&error) {
            self.options.without_transactions = Some(missing_permissions(self.queue));
        } else if error.code() == Some(ErrorCode::InvalidTransactionTimeout) {
            self.options.without_transactions = Some(error.to_string());
        } else if is_invalid_job(&error) && jobs > 1 {
            self.transaction_jobs = jobs / 2;
        } else if is_interruption(&error) && self.failures < MAX_FAILURES {
            // A transaction that keeps timing out is too large for the user's quota or network.
            if self.failures > 0 && jobs > 0 {
                self.transaction_jobs = jobs.div_ceil(4);
            }
            self.failures += 1;
            self.give_way();
        } else {
            return Err(error);
        }
        Ok(())
    }
}

fn missing_permissions(queue: &Queue) -> String {
    format!(
        "they need Write on the transactional ID {} and Read on the group {}",
        queue.redrive_group(),
        queue.journal_group()
    )
}

fn is_denial(error: &ClientError) -> bool {
    matches!(error.code(), Some(ErrorCode::TransactionalIdAuthorizationFailed | ErrorCode::GroupAuthorizationFailed))
}

fn is_invalid_job(error: &ClientError) -> bool {
    matches!(error.code(), Some(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge | ErrorCode::InvalidRecord))
}

/// Whether another redrive or a timeout has ended the transaction.
fn is_interruption(error: &ClientError) -> bool {
    use ErrorCode::{InvalidProducerIdMapping, InvalidTxnState, TransactionAbortable};
    error.is_fenced() || matches!(error.code(), Some(InvalidProducerIdMapping | InvalidTxnState | TransactionAbortable))
}

fn stopped(at: &TopicPartition, offset: i64, why: ClientError) -> QueueError {
    let remedy = match is_invalid_job(&why) {
        true => {
            format!("`raftsman queues purge QUEUE --dead-letters --job {}:{offset}` discards this job", at.partition)
        }
        false => "another redrive continues there".to_owned(),
    };
    let message = format!("stopped at offset {offset} of {at}: {why}; {remedy}");
    match why.code() {
        Some(code) => ClientError::Server { code, message }.into(),
        None => QueueError::Message(message),
    }
}
