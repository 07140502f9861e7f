use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use raftsman_client::{Client, ClientError, Connection, Consumer, ConsumerOptions, Found, Lane, OffsetReset, StartAt};
use raftsman_protocol::Str;
use raftsman_protocol::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use raftsman_protocol::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use raftsman_types::{ErrorCode, TopicPartition};

use super::GroupContext;
use super::membership::{MemberKind, Membership, check, exchange, is_lost};
use crate::chaos::workload::hazards::Pause;
use crate::chaos::workload::{GROUP, TOPIC, is_worth_a_try, short_timeout};

const HEARTBEAT: Duration = Duration::from_millis(500);
const COMMIT_EVERY: Duration = Duration::from_millis(250);
const POLL: Duration = Duration::from_millis(100);
/// The last version with topic names, and the first with member epochs.
const OFFSETS_VERSION: i16 = 9;

/// A member of a group, with the state that its process would lose in a crash.
pub struct GroupMember {
    group: GroupContext,
    kind: MemberKind,
    pause: Pause,
    client: Client,
    coordinator: Option<i32>,
    membership: Membership,
    consumer: Option<Consumer>,
    readings: BTreeMap<i32, PartitionRead>,
    renew_at: Instant,
    commit_at: Instant,
}

/// A member's position in a partition.
struct PartitionRead {
    /// Its number in the history.
    number: usize,
    next: i64,
    committed: i64,
}

impl GroupMember {
    /// Runs a member until the group stops. After an error that would end a real program, it starts
    /// again as a new one.
    pub async fn run(group: GroupContext, pause: Pause) -> Result<(), String> {
        let kind = group.next_kind();
        while !group.is_stopped() {
            let client = group.access.client(short_timeout()).map_err(|error| error.to_string())?;
            let now = Instant::now();
            let mut member = GroupMember {
                group: group.clone(),
                kind,
                pause: pause.clone(),
                client,
                coordinator: None,
                membership: Membership::outside(kind),
                consumer: None,
                readings: BTreeMap::new(),
                renew_at: now,
                commit_at: now,
            };
            match member.take_part().await {
                Err(error) if !is_worth_a_try(&error) => return Err(format!("a member fails: {error}")),
                _ => {}
            }
        }
        Ok(())
    }

    async fn take_part(&mut self) -> Result<(), ClientError> {
        while !self.group.is_stopped() {
            let Err(error) = self.turn().await else { continue };
            self.group.note(&self.membership, &error);
            if is_lost(&error) {
                self.membership.lose(self.kind, &error);
                self.readings.clear();
                self.consumer = None;
            } else if error.is_retriable() {
                self.coordinator = None;
                tokio::time::sleep(POLL).await;
            } else if error.code() != Some(ErrorCode::StaleMemberEpoch) {
                return Err(error);
            }
            self.renew_at = Instant::now();
        }
        Ok(())
    }

    async fn turn(&mut self) -> Result<(), ClientError> {
        if Instant::now() >= self.renew_at {
            self.renew().await?;
        }
        self.pause.take().await;
        self.start_reading().await?;
        self.read().await?;
        // Other members may get the partitions while this one still believes that it owns them.
        self.pause.take().await;
        if Instant::now() >= self.commit_at {
            self.commit().await?;
        }
        Ok(())
    }

    async fn coordinator(&mut self) -> Result<Arc<Connection>, ClientError> {
        let node = match self.coordinator {
            Some(node) => node,
            None => self.client.group_coordinator(GROUP).await?,
        };
        if !self.client.metadata().brokers.contains_key(&node) {
            self.client.refresh(self.client.metadata().version, &[TOPIC]).await?;
        }
        let connection = self.client.connection(node, Lane::Group).await?;
        self.coordinator = Some(node);
        Ok(connection)
    }

    async fn renew(&mut self) -> Result<(), ClientError> {
        let coordinator = self.coordinator().await?;
        let asked = self.group.now();
        let next = self.membership.renew(self.kind, &coordinator).await?;
        self.group.ownership().renewed(&self.membership, &next, asked, self.group.now());
        // The coordinator waits to hear that the member has given up partitions.
        let has_changed = next.partitions != self.membership.partitions;
        self.renew_at = Instant::now() + if has_changed { Duration::ZERO } else { HEARTBEAT };
        self.membership = next;
        if self.readings.keys().any(|partition| !self.membership.partitions.contains(partition)) {
            self.readings.retain(|partition, _| self.membership.partitions.contains(partition));
            self.consumer = None;
        }
        Ok(())
    }

    /// Starts reading newly assigned partitions from their committed offsets.
    async fn start_reading(&mut self) -> Result<(), ClientError> {
        let is_new = |partition: &i32| !self.readings.contains_key(partition);
        let new: Vec<i32> = self.membership.partitions.iter().copied().filter(is_new).collect();
        if !new.is_empty() {
            let floor = self.group.written.history().reads().floor();
            let asked = self.group.now();
            let committed = self.committed_offsets(&new).await?;
            let responded = self.group.now();
            let number = self.group.written.history().reads().begin(floor);
            for partition in new {
                let next = committed.get(&partition).copied().unwrap_or(0);
                self.group.ownership().found(partition, next, asked, responded);
                self.readings.insert(partition, PartitionRead { number, next, committed: next });
            }
            self.consumer = None;
        }
        if self.consumer.is_none() && !self.readings.is_empty() {
            let options = ConsumerOptions { offset_reset: OffsetReset::Earliest, ..ConsumerOptions::default() };
            let consumer = Consumer::new(self.client.clone(), options);
            let start = |(partition, reading): (&i32, &PartitionRead)| {
                (TopicPartition { topic: TOPIC.into(), partition: *partition }, StartAt::Offset(reading.next))
            };
            consumer.assign(self.readings.iter().map(start).collect()).await?;
            self.consumer = Some(consumer);
        }
        Ok(())
    }

    async fn read(&mut self) -> Result<(), ClientError> {
        let Some(consumer) = &mut self.consumer else {
            tokio::time::sleep(POLL).await;
            return Ok(());
        };
        for record in consumer.poll(POLL).await? {
            let Some(reading) = self.readings.get_mut(&record.partition) else { continue };
            let name = String::from_utf8_lossy(record.value.as_deref().unwrap_or_default()).into_owned();
            if let Some(begun) = self.group.written.begun(&name) {
                self.group.waits.done(record.partition as usize, begun);
            }
            let found = Found { partition: record.partition, offset: record.offset, name };
            self.group.written.history().reads().give(reading.number, found);
            reading.next = record.offset + 1;
        }
        Ok(())
    }

    async fn committed_offsets(&mut self, partitions: &[i32]) -> Result<BTreeMap<i32, i64>, ClientError> {
        let has_epochs = self.kind != MemberKind::Classic;
        let topic = OffsetFetchRequestTopics {
            name: TOPIC.into(),
            partition_indexes: partitions.to_vec(),
            ..OffsetFetchRequestTopics::default()
        };
        let group = OffsetFetchRequestGroup {
            group_id: GROUP.into(),
            member_id: has_epochs.then(|| Str::copy_from(&self.membership.member_id)),
            member_epoch: if has_epochs { self.membership.epoch } else { -1 },
            topics: Some(vec![topic]),
        };
        let request = OffsetFetchRequest { groups: vec![group], require_stable: true, ..Default::default() };
        let coordinator = self.coordinator().await?;
        let response = exchange(&coordinator, &request, OFFSETS_VERSION).await?;
        let mut committed = BTreeMap::new();
        for group in response.groups {
            check(group.error_code)?;
            for partition in group.topics.into_iter().flat_map(|topic| topic.partitions) {
                check(partition.error_code)?;
                committed.insert(partition.partition_index, partition.committed_offset.max(0));
            }
        }
        Ok(committed)
    }

    async fn commit(&mut self) -> Result<(), ClientError> {
        let news = self.readings.iter().filter(|(_, reading)| reading.next > reading.committed);
        let partitions: Vec<OffsetCommitRequestPartition> = news
            .map(|(partition, reading)| OffsetCommitRequestPartition {
                partition_index: *partition,
                committed_offset: reading.next,
                ..OffsetCommitRequestPartition::default()
            })
            .collect();
        if partitions.is_empty() {
            return Ok(());
        }
        let offsets: BTreeMap<i32, i64> = partitions.iter().map(|p| (p.partition_index, p.committed_offset)).collect();
        let request = OffsetCommitRequest {
            group_id: GROUP.into(),
            generation_id_or_member_epoch: self.membership.epoch,
            member_id: Str::copy_from(&self.membership.member_id),
            topics: vec![OffsetCommitRequestTopic { name: TOPIC.into(), partitions, ..Default::default() }],
            ..OffsetCommitRequest::default()
        };
        let coordinator = self.coordinator().await?;
        let asked = self.group.now();
        let response = exchange(&coordinator, &request, OFFSETS_VERSION).await?;
        let responded = self.group.now();
        self.commit_at = Instant::now() + COMMIT_EVERY;
        let mut result = Ok(());
        for partition in response.topics.into_iter().flat_map(|topic| topic.partitions) {
            let index = partition.partition_index;
            match (check(partition.error_code), offsets.get(&index), self.readings.get_mut(&index)) {
                (Ok(()), Some(offset), Some(reading)) => {
                    reading.committed = *offset;
                    self.group.written.history().reads().commit(index, *offset);
                    self.group.ownership().stored(index, *offset, asked, responded);
                }
                (Ok(()), ..) => {}
                (Err(error), ..) => result = Err(error),
            }
        }
        result
    }
}
