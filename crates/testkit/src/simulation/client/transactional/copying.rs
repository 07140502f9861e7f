//! Read, process, write: copies the records of one topic to another, in transactions that also
//! commit the read offsets. Each copy names the offset of its original.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_coordinator::groups::{Reply, Request};
use raftsman_coordinator::runtime::partition_for;
use raftsman_coordinator::transactions::Partition;
use raftsman_protocol::Str;
use raftsman_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use raftsman_protocol::messages::offset_fetch::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopics, OffsetFetchResponseGroup,
};
use raftsman_types::{ErrorCode, Offset, TopicIdPartition};

use super::{TransactionStage, Transactional, TransactionalRequest};
use crate::simulation::client::ClientContext;
use crate::simulation::client::isolation::committed;
use crate::simulation::environment::event::{ClientRequest, FetchedData, TransactionalClient};
use crate::simulation::invariants::{Checked, OFFSETS_TOPIC, Observer, Violation};

/// How many records one transaction copies at most.
const MAX_COPIES: usize = 12;

/// The topic that a client copies, and its progress.
#[derive(Debug)]
pub(super) struct CopySource {
    topic: Arc<str>,
    group: Str,
    group_coordinator: Option<i32>,
    /// The next offsets to read; `None` until they are fetched from the group.
    positions: Option<BTreeMap<i32, Offset>>,
    /// The partition that this transaction copies from, and the next offset to read after it.
    copied: Option<(i32, Offset)>,
    /// Whether that offset has been sent with TxnOffsetCommit and accepted.
    pub is_stored: bool,
}

impl CopySource {
    pub fn new(topic: Arc<str>, group: Str) -> CopySource {
        CopySource { topic, group, group_coordinator: None, positions: None, copied: None, is_stored: false }
    }

    /// Makes the client fetch its positions from the group again.
    pub fn forget_positions(&mut self) {
        (self.positions, self.copied, self.is_stored) = (None, None, false);
    }

    pub fn transaction_ended(&mut self, committed: bool) {
        let copied = self.copied.take().filter(|_| committed && self.is_stored);
        match (copied, &mut self.positions) {
            (Some((partition, next)), Some(positions)) => drop(positions.insert(partition, next)),
            _ => self.forget_positions(),
        }
        self.is_stored = false;
    }

    /// Whether everything was copied.
    pub fn is_done(&self, observer: &Observer) -> bool {
        let Some(topic) = observer.newest_image().and_then(|image| image.topic_by_name(&self.topic)) else {
            return true;
        };
        let Some(positions) = &self.positions else { return false };
        topic.partitions.keys().all(|partition| {
            let at = TopicIdPartition { topic_id: topic.id, partition: *partition };
            positions.get(partition).copied().unwrap_or(0) >= observer.truth.partition(at).end()
        })
    }
}

impl Transactional {
    fn partition_count(&self, topic: &str) -> i32 {
        self.connections.topics().find(|(name, _, _)| ***name == *topic).map_or(0, |(_, _, count)| count as i32)
    }

    /// The partition that keeps the group's offsets.
    pub(super) fn group_partition(&self) -> Option<Partition> {
        let source = self.source.as_ref()?;
        let count = self.partition_count(OFFSETS_TOPIC);
        (count > 0).then(|| (OFFSETS_TOPIC.into(), partition_for(&source.group, count)))
    }

    /// Runs between two transactions: fetches the group's offsets if necessary, then the next
    /// records.
    pub(super) fn read_source(&mut self, context: &mut ClientContext<'_>) {
        if context.env.now() < self.waits_until
            || self.waits_for(|asked| !matches!(asked, TransactionalRequest::Coordinator))
        {
            return;
        }
        let Some(CopySource { topic, group, group_coordinator, positions, .. }) = &self.source else { return };
        let (topic, group) = (Arc::clone(topic), group.clone());
        let count = self.partition_count(&topic);
        if count == 0 {
            return;
        }
        match (*group_coordinator, positions) {
            (None, _) => {
                let broker = context.env.between(1, self.setup.brokers as u64 + 1) as i32;
                self.ask(
                    broker,
                    ClientRequest::FindCoordinator(group),
                    TransactionalRequest::GroupCoordinator,
                    context,
                );
            }
            (Some(coordinator), None) => {
                let request = OffsetFetchRequestGroup {
                    group_id: group,
                    topics: Some(vec![OffsetFetchRequestTopics {
                        name: Str::copy_from(&topic),
                        partition_indexes: (0..count).collect(),
                        ..OffsetFetchRequestTopics::default()
                    }]),
                    ..OffsetFetchRequestGroup::default()
                };
                let request = ClientRequest::Group(Box::new(Request::StableOffsetFetch(request)));
                self.ask(coordinator, request, TransactionalRequest::Offsets, context);
            }
            (Some(_), Some(positions)) => {
                let partition = context.env.between(0, count as u64) as i32;
                let offset = positions.get(&partition).copied().unwrap_or(0);
                let Some((at, Some(leader), _)) = self.connections.find(&topic, partition) else { return };
                let request = ClientRequest::Fetch { at, offset, leader_epoch: None, committed_only: true };
                self.ask(leader.0, request, TransactionalRequest::Source { partition, offset }, context);
            }
        }
    }

    pub(super) fn forget_group_coordinator(&mut self) {
        if let Some(source) = &mut self.source {
            source.group_coordinator = None;
        }
    }

    pub(super) fn told_group_coordinator(&mut self, coordinator: Option<i32>, context: &mut ClientContext<'_>) {
        if let Some(source) = &mut self.source {
            source.group_coordinator = coordinator;
        }
        if coordinator.is_none() {
            self.back_off(context);
        }
    }

    pub(super) fn source_read(
        &mut self,
        (partition, offset): (i32, Offset),
        result: Result<FetchedData, ErrorCode>,
        context: &mut ClientContext<'_>,
    ) {
        let Ok(data) = result else { return self.connections.refresh(context.env) };
        let mut read = committed(&data, offset);
        if read.records.len() > MAX_COPIES {
            read.records.truncate(MAX_COPIES);
            read.next = read.records.last().map_or(offset, |record| record.offset + 1);
        }
        let copies: Vec<(i32, Offset)> = read.records.iter().map(|record| (partition, record.offset)).collect();
        let Some(source) = self.source.as_mut().filter(|_| self.stage == TransactionStage::Idle) else { return };
        if copies.is_empty() {
            if let Some(positions) = &mut source.positions {
                positions.insert(partition, read.next);
            }
            return;
        }
        (source.copied, source.is_stored) = (Some((partition, read.next)), false);
        self.begin(copies, context);
    }

    /// Adds the read offset to the transaction, once its copies are acknowledged.
    pub(super) fn store_offsets(&mut self, keeps_waiting: bool, context: &mut ClientContext<'_>) {
        if keeps_waiting
            || self.waits_for(|asked| {
                matches!(asked, TransactionalRequest::StoreOffsets | TransactionalRequest::GroupCoordinator)
            })
        {
            return;
        }
        let (Some(producer), Some(source)) = (self.producer, &self.source) else { return };
        let Some(coordinator) = source.group_coordinator else {
            let broker = context.env.between(1, self.setup.brokers as u64 + 1) as i32;
            let request = ClientRequest::FindCoordinator(source.group.clone());
            self.ask(broker, request, TransactionalRequest::GroupCoordinator, context);
            return;
        };
        let Some((partition_index, committed_offset)) = source.copied else { return };
        let offsets = OffsetCommitRequest {
            group_id: source.group.clone(),
            generation_id_or_member_epoch: -1,
            topics: vec![OffsetCommitRequestTopic {
                name: Str::copy_from(&source.topic),
                partitions: vec![OffsetCommitRequestPartition {
                    partition_index,
                    committed_offset,
                    committed_metadata: Some(Str::from(format!("copied by {}, {}", self.setup.id, self.number))),
                    ..OffsetCommitRequestPartition::default()
                }],
                ..OffsetCommitRequestTopic::default()
            }],
            ..OffsetCommitRequest::default()
        };
        let client =
            TransactionalClient { id: self.setup.transactional_id.clone(), bumps_epoch: self.setup.bumps_epoch };
        let request = ClientRequest::TxnOffsetCommit { client, producer, offsets };
        self.ask(coordinator, request, TransactionalRequest::StoreOffsets, context);
    }

    pub(super) fn group_says(&mut self, reply: Reply, context: &mut ClientContext<'_>) -> Checked {
        let error = match &reply {
            Reply::OffsetFetch(response) if response.error_code != 0 => response.error_code,
            Reply::OffsetFetch(response) => {
                let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
                partitions.map(|partition| partition.error_code).find(|error| *error != 0).unwrap_or_default()
            }
            Reply::OffsetCommit(response) => {
                let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
                partitions.map(|partition| partition.error_code).find(|error| *error != 0).unwrap_or_default()
            }
            _ => return Ok(()),
        };
        match (ErrorCode::from_code(error), reply) {
            (ErrorCode::None, Reply::OffsetFetch(response)) => self.told_positions(&response),
            (ErrorCode::None, _) => {
                if let Some(source) = &mut self.source {
                    source.is_stored = true;
                }
            }
            (error, _) => self.group_rejected(error, context)?,
        }
        Ok(())
    }

    fn told_positions(&mut self, response: &OffsetFetchResponseGroup) {
        let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
        let positions = partitions.map(|told| (told.partition_index, told.committed_offset.max(0))).collect();
        if let Some(source) = self.source.as_mut().filter(|_| self.stage == TransactionStage::Idle) {
            source.positions = Some(positions);
        }
    }

    fn group_rejected(&mut self, error: ErrorCode, context: &mut ClientContext<'_>) -> Checked {
        self.back_off(context);
        match error {
            ErrorCode::UnstableOffsetCommit
            | ErrorCode::ConcurrentTransactions
            | ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::UnknownTopicOrPartition => {}
            ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable => self.forget_group_coordinator(),
            ErrorCode::InvalidProducerEpoch
            | ErrorCode::ProducerFenced
            | ErrorCode::InvalidProducerIdMapping
            | ErrorCode::InvalidTxnState
            | ErrorCode::TransactionAbortable => self.abort(),
            other => {
                let what = format!("client {}: {other} in {:?}", self.setup.id, self.stage);
                return Err(Violation::new("well-formed commits of offsets are taken", what));
            }
        }
        Ok(())
    }
}
