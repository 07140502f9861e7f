//! One partition's records, from the caller to their outcome. This module decides, and `sender` does the I/O.
//!
//! Batches settle in order. Several are in flight only after the leader has acknowledged one: it then knows the producer,
//! and rejects any batch that would overtake an earlier one. After an error, the queue waits for all responses, and
//! continues with the oldest batch alone.

use std::collections::VecDeque;

use bytes::Bytes;
use raftsman_env::time::Instant;
use raftsman_records::BatchBuilder;
use raftsman_types::{ErrorCode, LeaderEpoch, TopicPartition};
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};

use super::identity::{Identity, TransactionalIdentity};
use super::{Acked, Acks, ProducerOptions};
use crate::retry::Retry;
use crate::{ClientError, ClientOptions, ProducerRecord};

/// A leader recognizes a retry of this many of a producer's latest batches.
pub(super) const MAX_UNSETTLED_BATCHES: usize = 5;

/// A record without an outcome.
#[derive(Debug)]
pub(super) struct Queued {
    pub record: ProducerRecord,
    pub timestamp_ms: i64,
    pub settle: oneshot::Sender<Result<Acked, ClientError>>,
    /// Receives the error if the record fails.
    pub failures: Option<mpsc::Sender<ClientError>>,
    /// Overrides the delivery timeout. A batch uses the latest deadline of its records.
    pub deadline: Option<Instant>,
    pub _space: OwnedSemaphorePermit,
}

/// What all partitions of a producer share.
pub(super) struct Settings {
    pub options: ProducerOptions,
    pub client: ClientOptions,
    pub transactions: Option<TransactionalIdentity>,
}

/// The outcome of one attempt to send a batch.
#[derive(Debug, Clone)]
pub(super) enum Attempt {
    Acked(Option<i64>),
    /// The outcome is unknown, and the error is retriable. `immediately` is set if the cause is gone.
    Again {
        error: ClientError,
        immediately: bool,
    },
    /// The leader has not appended the batch, and the error is not retriable.
    Rejected(ClientError),
    /// The batch is given up, and may have been written.
    Failed(ClientError),
}

/// What a queue needs next.
#[derive(Debug)]
pub(super) enum Need {
    /// It is empty, or waits for a response or a task.
    Nothing,
    /// Call `next` again at this time.
    Linger(Instant),
    /// Call `take_batch` when the leader can take a request.
    Request,
    /// Get a producer ID, and call `resume`. A fresh one must not be shared with other partitions.
    Identity { is_fresh: bool, retry: Retry },
    /// Look for another leader, pause unless there is one, and call `resume`.
    Pause { error: ClientError, retry: Retry },
}

enum State {
    Unsent,
    InFlight { has_predecessor: bool },
    Done(Attempt),
}

struct Batch {
    records: Vec<Queued>,
    /// The producer and the first sequence number.
    number: Option<(Identity, i32)>,
    encoded: Option<Bytes>,
    retry: Retry,
    retries: u32,
    may_be_written: bool,
    state: State,
}

pub(super) struct PartitionQueue {
    pub at: TopicPartition,
    waiting: VecDeque<Queued>,
    waiting_bytes: usize,
    waiting_since: Instant,
    batches: VecDeque<Batch>,
    /// Falls if the leader rejects a batch as too large.
    max_batch_bytes: usize,
    identity: Option<Identity>,
    /// Whether the shared identity's next sequence numbers may be in use.
    needs_fresh_identity: bool,
    /// The identity under which a transactional batch failed. Its later sequence numbers cannot be used.
    failed_identity: Option<Identity>,
    /// The sequence number of the next batch.
    sequence: i32,
    /// Whether the last outcome was an acknowledgement, and the queue has not been empty since.
    may_pipeline: bool,
    is_suspended: bool,
}

impl PartitionQueue {
    pub fn new(at: TopicPartition, settings: &Settings, now: Instant) -> PartitionQueue {
        PartitionQueue {
            at,
            waiting: VecDeque::new(),
            waiting_bytes: 0,
            waiting_since: now,
            batches: VecDeque::new(),
            max_batch_bytes: settings.options.batch_bytes.min(settings.options.max_request_bytes),
            identity: None,
            needs_fresh_identity: false,
            failed_identity: None,
            sequence: 0,
            may_pipeline: false,
            is_suspended: false,
        }
    }

    pub fn push(&mut self, queued: Queued, now: Instant) {
        if self.waiting.is_empty() {
            self.waiting_since = now;
        }
        self.waiting_bytes += queued.record.size_in_bytes();
        self.waiting.push_back(queued);
    }

    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty() && self.batches.is_empty()
    }

    pub fn has_batch_in_flight(&self) -> bool {
        self.batches.iter().any(|batch| matches!(batch.state, State::InFlight { .. }))
    }

    /// Settles what can be settled. A closing producer does not linger.
    pub fn next(&mut self, settings: &Settings, now: Instant, is_closing: bool) -> Need {
        if self.is_suspended {
            return Need::Nothing;
        }
        if let Some(pause) = self.settle_oldest(settings) {
            self.is_suspended = true;
            return pause;
        }
        self.reject_unsendable(settings, now);
        let is_idle = !self.has_batch_in_flight();
        let has_error = self.batches.iter().any(|batch| matches!(batch.state, State::Done(_)));
        if self.is_empty() || !(is_idle || (self.may_pipeline && !has_error)) {
            self.may_pipeline &= !self.is_empty();
            return Need::Nothing;
        }
        if self.next_unsent().is_none() {
            let is_full = self.waiting_bytes >= self.max_batch_bytes && !self.waiting.is_empty();
            let full_at = self.waiting_since + settings.options.linger;
            if self.batches.len() >= MAX_UNSETTLED_BATCHES || !(is_idle || is_full) {
                return Need::Nothing;
            } else if !is_full && !is_closing && now < full_at {
                return Need::Linger(full_at);
            }
        }
        if is_idempotent(settings) && settings.transactions.is_none() && self.identity.is_none() {
            let (index, is_fresh) = (self.unsent_or_new(settings, now), self.needs_fresh_identity);
            self.is_suspended = true;
            return Need::Identity { is_fresh, retry: self.batches[index].retry.clone() };
        }
        Need::Request
    }

    /// The size of the batch that `take_batch` would return, at most and before compression.
    pub fn next_batch_bytes(&self) -> usize {
        let size = |records: &[Queued]| records.iter().map(|it| it.record.size_in_bytes()).sum();
        match self.next_unsent() {
            Some(index) => size(&self.batches[index].records),
            None => {
                let first = self.waiting.front().map_or(0, |it| it.record.size_in_bytes());
                self.waiting_bytes.min(self.max_batch_bytes).max(first)
            }
        }
    }

    /// Returns the next batch and its deadline. Call this only right after [`Need::Request`], and then `on_response`.
    pub fn take_batch(&mut self, settings: &Settings, now: Instant) -> (Bytes, Instant) {
        if let Some(current) = settings.transactions.as_ref().map(TransactionalIdentity::current)
            && self.identity.replace(current) != Some(current)
        {
            (self.sequence, self.may_pipeline) = (0, false);
        }
        let index = self.unsent_or_new(settings, now);
        let batch = &mut self.batches[index];
        if batch.number.is_none() {
            batch.number = self.identity.map(|identity| (identity, self.sequence));
            self.sequence = next_sequence(self.sequence, batch.records.len());
        }
        batch.state = State::InFlight { has_predecessor: index > 0 };
        let encoded = batch.encoded.take().unwrap_or_else(|| batch.encode(settings));
        (batch.encoded.insert(encoded).clone(), batch.retry.deadline())
    }

    /// Records the outcome of the oldest batch in flight.
    pub fn on_response(&mut self, attempt: Attempt) {
        let Some(batch) = self.batches.iter_mut().find(|it| matches!(it.state, State::InFlight { .. })) else { return };
        let has_predecessor = matches!(batch.state, State::InFlight { has_predecessor: true });
        batch.may_be_written |= !matches!(attempt, Attempt::Rejected(_));
        batch.state = State::Done(match attempt {
            Attempt::Rejected(error)
                if has_predecessor && error.code() == Some(ErrorCode::OutOfOrderSequenceNumber) =>
            {
                Attempt::Again { error, immediately: true }
            }
            attempt => attempt,
        });
    }

    /// Ends the task that [`Need::Identity`] or [`Need::Pause`] has asked for.
    pub fn resume(&mut self, retry: Retry, outcome: Result<Option<Identity>, ClientError>) {
        self.is_suspended = false;
        let Some(oldest) = self.batches.front_mut() else { return };
        oldest.retry = retry;
        match outcome {
            Ok(identity) => self.identity = identity.or(self.identity),
            Err(error) => oldest.state = State::Done(Attempt::Failed(error)),
        }
    }

    fn next_unsent(&self) -> Option<usize> {
        self.batches.iter().take(MAX_UNSETTLED_BATCHES).position(|batch| matches!(batch.state, State::Unsent))
    }

    fn unsent_or_new(&mut self, settings: &Settings, now: Instant) -> usize {
        if let Some(index) = self.next_unsent() {
            return index;
        }
        let (mut records, mut bytes) = (Vec::new(), 0);
        while let Some(size) = self.waiting.front().map(|next| next.record.size_in_bytes())
            && (records.is_empty() || bytes + size <= self.max_batch_bytes)
        {
            records.extend(self.waiting.pop_front());
            bytes += size;
        }
        self.waiting_bytes -= bytes;
        let deadline = records.iter().filter_map(|queued| queued.deadline).max();
        let left = deadline.map_or(settings.options.delivery_timeout, |it| it.saturating_duration_since(now));
        self.batches.push_back(Batch::new(records, Retry::new(&settings.client, left)));
        self.batches.len() - 1
    }

    /// Fails the next records, as long as they must not be sent.
    fn reject_unsendable(&mut self, settings: &Settings, now: Instant) {
        let has_failed = settings.transactions.as_ref().is_some_and(|it| Some(it.current()) == self.failed_identity);
        let max_bytes = settings.options.max_request_bytes;
        while let Some(next) = self.waiting.front() {
            let size = next.record.size_in_bytes();
            let error = if has_failed {
                ClientError::Closed
            } else if size > max_bytes {
                let message = format!("the record has about {size} bytes, and max.request.size is {max_bytes}");
                ClientError::Server { code: ErrorCode::RecordListTooLarge, message }
            } else if next.deadline.is_some_and(|deadline| deadline <= now) {
                let what = || format!("not sent, because earlier records for {} took too long", self.at);
                ClientError::server(ErrorCode::RequestTimedOut.code(), None, what)
            } else {
                return;
            };
            self.waiting_bytes -= size;
            settle(self.waiting.pop_front(), self.at.partition, &Err(error));
        }
    }

    /// Acts on the outcomes of the oldest batches. Returns a pause if one has to be sent again later.
    fn settle_oldest(&mut self, settings: &Settings) -> Option<Need> {
        while let Some(State::Done(attempt)) = self.batches.front().map(|oldest| &oldest.state) {
            let attempt = attempt.clone();
            self.may_pipeline = matches!(attempt, Attempt::Acked(_)) && is_idempotent(settings);
            if let Attempt::Acked(offset) = attempt {
                settle(self.batches.pop_front()?.records, self.at.partition, &Ok(offset));
                continue;
            } else if self.has_batch_in_flight() {
                return None;
            }
            for batch in self.batches.iter_mut().filter(|it| !matches!(it.state, State::Done(Attempt::Acked(_)))) {
                batch.state = State::Unsent;
            }
            let oldest = self.batches.front_mut()?;
            match attempt {
                Attempt::Again { error, immediately } if oldest.retries < settings.options.retries => {
                    oldest.retries += 1;
                    tracing::debug!(partition = %self.at, %error, "batch sent again");
                    return (!immediately).then(|| Need::Pause { error, retry: oldest.retry.clone() });
                }
                Attempt::Rejected(error) => self.on_rejection(settings, error),
                Attempt::Again { error, .. } | Attempt::Failed(error) => self.fail_oldest(settings, error),
                Attempt::Acked(_) => {}
            }
        }
        None
    }

    fn on_rejection(&mut self, settings: &Settings, error: ClientError) {
        let Some(oldest) = self.batches.front_mut() else { return };
        let is_too_large = matches!(error.code(), Some(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge));
        let is_invalid = matches!(error.code(), Some(ErrorCode::InvalidRecord | ErrorCode::InvalidTimestamp));
        // Records with the same deadline belong together, and are separated only if the batch is too large.
        let split_at = match &oldest.records[..] {
            [_, _, ..] if is_too_large => Some(oldest.records.len() / 2),
            [first, ..] if is_invalid => oldest.records.iter().position(|queued| queued.deadline != first.deadline),
            _ => None,
        };
        if let Some(at) = split_at {
            if is_too_large {
                self.max_batch_bytes = oldest.records.iter().map(|it| it.record.size_in_bytes()).sum::<usize>() / 2;
            }
            // The parts use the sequence numbers of the whole, so later batches keep theirs.
            let number = oldest.number.map(|(identity, sequence)| (identity, next_sequence(sequence, at)));
            let rest = Batch { number, ..Batch::new(oldest.records.split_off(at), oldest.retry.clone()) };
            (oldest.encoded, oldest.may_be_written) = (None, false);
            self.batches.insert(1, rest);
        } else if error.code() == Some(ErrorCode::UnknownProducerId)
            && settings.transactions.is_none()
            && !oldest.may_be_written
            && !oldest.retry.is_over()
        {
            self.give_up_identity(&error);
        } else {
            self.fail_oldest(settings, error);
        }
    }

    fn fail_oldest(&mut self, settings: &Settings, mut error: ClientError) {
        let mut failed = Vec::from_iter(self.batches.pop_front());
        if let Some(transactions) = &settings.transactions {
            error = error.or_fenced(&transactions.transactional_id);
            self.failed_identity = self.identity;
            failed.extend(self.batches.drain(..));
        } else {
            self.give_up_identity(&error);
        }
        failed.into_iter().for_each(|batch| settle(batch.records, self.at.partition, &Err(error.clone())));
    }

    /// The remaining batches get new numbers. Those that may have been written fail instead, or they could be duplicated.
    fn give_up_identity(&mut self, error: &ClientError) {
        self.needs_fresh_identity |= self.identity.take().is_some();
        self.sequence = 0;
        let (partition, batches) = (self.at.partition, std::mem::take(&mut self.batches));
        for batch in batches {
            match batch.state {
                State::Done(Attempt::Acked(offset)) => settle(batch.records, partition, &Ok(offset)),
                _ if batch.may_be_written => settle(batch.records, partition, &Err(error.clone())),
                _ => self.batches.push_back(Batch::new(batch.records, batch.retry)),
            }
        }
    }
}

impl Batch {
    fn new(records: Vec<Queued>, retry: Retry) -> Batch {
        Batch { records, number: None, encoded: None, retry, retries: 0, may_be_written: false, state: State::Unsent }
    }

    fn encode(&self, settings: &Settings) -> Bytes {
        let mut builder = BatchBuilder::new(settings.options.compression);
        if let Some((identity, sequence)) = self.number {
            builder =
                builder.producer(identity.id, identity.epoch, sequence).transactional(settings.transactions.is_some());
        }
        let mut headers = Vec::new();
        for Queued { record, timestamp_ms, .. } in &self.records {
            headers.clear();
            headers.extend(record.headers.iter().map(|(name, value)| (name.as_str(), value.as_deref())));
            builder.append(*timestamp_ms, record.key.as_deref(), record.value.as_deref(), &headers);
        }
        builder.build(0, LeaderEpoch::NONE)
    }
}

fn is_idempotent(settings: &Settings) -> bool {
    settings.options.is_idempotent && settings.options.acks == Acks::All
}

/// `outcome` has the offset of the first record.
fn settle(records: impl IntoIterator<Item = Queued>, partition: i32, outcome: &Result<Option<i64>, ClientError>) {
    for (queued, index) in records.into_iter().zip(0..) {
        if let (Err(error), Some(failures)) = (outcome, queued.failures) {
            // One failure is enough to end a transaction.
            let _ = failures.try_send(error.clone());
        }
        // The caller may have dropped the `Delivery`.
        let _ = queued.settle.send(outcome.clone().map(|base| Acked { partition, offset: base.map(|it| it + index) }));
    }
}

/// Sequence numbers wrap from `i32::MAX` to 0 (KIP-98).
fn next_sequence(sequence: i32, records: usize) -> i32 {
    ((i64::from(sequence) + records as i64) % (i64::from(i32::MAX) + 1)) as i32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sequences_wrap_to_zero() {
        assert_eq!(next_sequence(0, 3), 3);
        assert_eq!(next_sequence(i32::MAX, 1), 0);
        assert_eq!(next_sequence(i32::MAX - 1, 3), 1);
    }
}
