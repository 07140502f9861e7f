use std::collections::BTreeSet;

use bytes::Bytes;
use raftsman_coordinator::transactions::Partition;
use raftsman_protocol::Str;
use raftsman_records::{BatchBuilder, Compression};
use raftsman_replica::Acks;
use raftsman_types::{ErrorCode, LeaderEpoch, Offset};

use super::{PlannedEnd, TransactionStage, Transactional, TransactionalRequest};
use crate::simulation::client::ClientContext;
use crate::simulation::environment::event::{ClientRequest, TransactionalClient};
use crate::simulation::environment::time::SimTime;
use crate::simulation::history::value;
use crate::simulation::invariants::{Checked, Violation};

const MAX_BATCHES: u64 = 5;
const MAX_RECORDS: u64 = 4;

/// A batch of the transaction.
#[derive(Debug)]
pub(super) struct TransactionBatch {
    partition: i32,
    sequence: i32,
    first_value: u64,
    count: u64,
    created: SimTime,
    /// Partition and offset of the records that these are copies of.
    copies: Vec<(i32, Offset)>,
    in_flight: Option<u64>,
    was_sent: bool,
    pub is_acked: bool,
}

impl Transactional {
    /// Begins a transaction with a few batches for some of the partitions. They hold `copies`, or
    /// new records if there are none.
    pub(super) fn begin(&mut self, mut copies: Vec<(i32, Offset)>, context: &mut ClientContext<'_>) {
        let topic = self.connections.topics().find(|(name, _, _)| **name == self.setup.topic);
        let Some(count) = topic.map(|(_, _, count)| count as u64) else { return };
        self.number += 1;
        self.plan = match context.env.between(0, 20) {
            0..=3 => PlannedEnd::Abort,
            4 => PlannedEnd::AbortEarly,
            5 => PlannedEnd::Crash,
            _ => PlannedEnd::Commit,
        };
        let is_copying = !copies.is_empty();
        let mut left = 1 + context.env.between(0, MAX_BATCHES);
        while if is_copying { !copies.is_empty() } else { left > 0 } {
            left = left.saturating_sub(1);
            let partition = context.env.between(0, count) as i32;
            let records = 1 + context.env.between(0, MAX_RECORDS);
            let copied: Vec<(i32, Offset)> = copies.drain(..copies.len().min(records as usize)).collect();
            let records = if is_copying { copied.len() as u64 } else { records };
            let sequence = self.sequences.entry(partition).or_default();
            self.batches.push(TransactionBatch {
                partition,
                sequence: *sequence,
                first_value: self.next_value,
                count: records,
                created: context.env.now(),
                copies: copied,
                in_flight: None,
                was_sent: false,
                is_acked: false,
            });
            *sequence += records as i32;
            self.next_value += records;
        }
        self.needs_epoch = false;
        self.stage = TransactionStage::Writing;
    }

    /// Sends the batches that can be sent, and ends the transaction once all are acknowledged.
    pub(super) fn write(&mut self, keeps_waiting: bool, context: &mut ClientContext<'_>) {
        if !self.setup.bumps_epoch && !self.add_partitions(keeps_waiting, context) {
            return;
        }
        let mut blocked = BTreeSet::new();
        for index in 0..self.batches.len() {
            let batch = &self.batches[index];
            if batch.is_acked || !blocked.insert(batch.partition) || batch.in_flight.is_some() {
                continue;
            }
            self.send(index, context);
        }
        let any_sent = self.batches.iter().any(|batch| batch.was_sent);
        match self.plan {
            PlannedEnd::Crash if any_sent && context.env.one_in(3) => self.die(context),
            PlannedEnd::AbortEarly if any_sent => self.stage = TransactionStage::Ending { commits: false },
            _ if !self.batches.iter().all(|batch| batch.is_acked) => {}
            PlannedEnd::Commit if self.source.as_ref().is_some_and(|source| !source.is_stored) => {
                self.store_offsets(keeps_waiting, context);
            }
            _ => {
                self.stage = TransactionStage::Ending { commits: self.plan == PlannedEnd::Commit };
            }
        }
    }

    /// The partitions of this transaction.
    pub(super) fn partitions(&self) -> BTreeSet<Partition> {
        let topic = Str::copy_from(&self.setup.topic);
        self.batches.iter().map(|batch| (topic.clone(), batch.partition)).chain(self.group_partition()).collect()
    }

    fn send(&mut self, index: usize, context: &mut ClientContext<'_>) {
        let partition = self.batches[index].partition;
        let Some((at, Some(leader), _)) = self.connections.find(&self.setup.topic, partition) else { return };
        let Some(bytes) = self.encode(&self.batches[index]) else { return };
        let client =
            TransactionalClient { id: self.setup.transactional_id.clone(), bumps_epoch: self.setup.bumps_epoch };
        let request = ClientRequest::Produce { at, acks: Acks::All, batch: bytes, transaction: Some(client) };
        let Some(correlation) = self.ask(leader.0, request, TransactionalRequest::Produce, context) else { return };
        let (id, number) = (self.setup.id, self.number);
        let batch = &mut self.batches[index];
        batch.in_flight = Some(correlation);
        if !std::mem::replace(&mut batch.was_sent, true) {
            for value in batch.first_value..batch.first_value + batch.count {
                context.history.transactions.sent(id, number, at, value);
            }
        }
    }

    fn encode(&self, batch: &TransactionBatch) -> Option<Bytes> {
        let producer = self.producer?;
        let builder = BatchBuilder::new(Compression::None);
        let mut builder = builder.producer(producer.id, producer.epoch, batch.sequence).transactional(true);
        for number in batch.first_value..batch.first_value + batch.count {
            let mut bytes = value(self.setup.id, number);
            if let Some((partition, offset)) = batch.copies.get((number - batch.first_value) as usize) {
                bytes.extend_from_slice(&partition.to_le_bytes());
                bytes.extend_from_slice(&offset.to_le_bytes());
            }
            self.setup.keys.append(&mut builder, (number, batch.created), bytes, 0);
        }
        Some(builder.build(0, LeaderEpoch(0)))
    }

    pub(super) fn batch_lost(&mut self, correlation: u64) {
        if let Some(batch) = self.batches.iter_mut().find(|batch| batch.in_flight == Some(correlation)) {
            batch.in_flight = None;
        }
    }

    pub(super) fn produced(
        &mut self,
        correlation: u64,
        result: Result<(), ErrorCode>,
        context: &mut ClientContext<'_>,
    ) -> Checked {
        let Some(batch) = self.batches.iter_mut().find(|batch| batch.in_flight == Some(correlation)) else {
            return Ok(());
        };
        batch.in_flight = None;
        let Err(error) = result else {
            batch.is_acked = true;
            return Ok(());
        };
        match error {
            ErrorCode::NotLeaderOrFollower
            | ErrorCode::NotEnoughReplicas
            | ErrorCode::NotEnoughReplicasAfterAppend
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::KafkaStorageError
            | ErrorCode::RequestTimedOut => self.connections.refresh(context.env),
            // The transaction has timed out, or this client was fenced. The coordinator's response
            // tells which.
            ErrorCode::InvalidProducerEpoch
            | ErrorCode::InvalidProducerIdMapping
            | ErrorCode::InvalidTxnState
            | ErrorCode::TransactionAbortable
            | ErrorCode::OutOfOrderSequenceNumber
            | ErrorCode::UnknownProducerId => self.abort(),
            other => {
                let what = format!("client {}: {other} for {batch:?}", self.setup.id);
                return Err(Violation::new("well-formed transactional batches are taken", what));
            }
        }
        Ok(())
    }
}
