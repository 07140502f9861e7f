//! A member of a consumer group. [`GroupConsumer::poll`] does all the work: it joins, reads
//! the assigned partitions, sends heartbeats, commits offsets, and joins again when the group
//! changes.

mod consumer_protocol;
mod membership;
mod offsets;
mod options;

use std::collections::{BTreeMap, VecDeque};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::runtime::BoxFuture;
use raftsman_env::time::{Instant, timeout};
use raftsman_types::{ErrorCode, TopicPartition};

pub use options::{GroupOptions, GroupProtocol};

use crate::{Client, ClientError, Consumer, ConsumerOptions, ConsumerRecord, GroupMetadata, OffsetReset, StartAt};
pub use membership::Membership;
pub(crate) use membership::decode_assignment;
use offsets::Position;

/// Can withhold a commit, if the processed records may not have reached their destination.
pub trait CommitGuard: std::fmt::Debug + Send + Sync {
    /// Whether all records that were marked as processed may be committed now.
    fn admits_commit(&self) -> BoxFuture<'_, bool>;

    /// Tells that the member gives up its partitions without having committed all processed records.
    fn note_uncommitted(&self);
}

#[derive(Debug)]
pub struct GroupConsumer {
    client: Client,
    options: GroupOptions,
    consumer_options: ConsumerOptions,
    topics: Vec<Arc<str>>,
    membership: Membership,
    /// The consumer for the current assignment; `None` during a rebalance.
    consumer: Option<Consumer>,
    partitions: Vec<TopicPartition>,
    /// The fetched records that exceeded `max_poll_records`.
    fetched: VecDeque<ConsumerRecord>,
    /// For each partition, the offset after the last processed record.
    positions: BTreeMap<TopicPartition, Position>,
    committed: BTreeMap<TopicPartition, i64>,
    commit_at: Instant,
    guard: Option<Arc<dyn CommitGuard>>,
}

impl GroupConsumer {
    /// Creates a member that subscribes to `topics`. It joins with the first
    /// [`poll`](GroupConsumer::poll).
    pub fn new(
        client: Client,
        topics: Vec<Arc<str>>,
        options: GroupOptions,
        consumer: ConsumerOptions,
    ) -> GroupConsumer {
        let membership = Membership::new(client.clone(), options.clone());
        let commit_at = Instant::now() + options.auto_commit_interval;
        GroupConsumer {
            client,
            options,
            consumer_options: consumer,
            topics,
            membership,
            consumer: None,
            partitions: Vec::new(),
            fetched: VecDeque::new(),
            positions: BTreeMap::new(),
            committed: BTreeMap::new(),
            commit_at,
            guard: None,
        }
    }

    /// Asks `guard` before each commit.
    pub fn guard_commits(&mut self, guard: Arc<dyn CommitGuard>) {
        self.guard = Some(guard);
    }

    /// The next records; empty if none arrive within `timeout`. Joining the group may take longer.
    /// Call it at least once per session timeout, because it sends the heartbeats.
    ///
    /// # Errors
    /// A non-retriable error occurred.
    pub fn poll(&mut self, timeout: Duration) -> BoxFuture<'_, Result<Vec<ConsumerRecord>, ClientError>> {
        Box::pin(async move {
            let until = Instant::now() + timeout;
            loop {
                self.maintain_membership().await?;
                let Some(consumer) = self.consumer.as_mut() else { continue };
                let left = until.saturating_duration_since(Instant::now());
                if self.fetched.is_empty() {
                    self.fetched = consumer.poll(left.min(self.options.heartbeat_interval)).await?.into();
                }
                if self.fetched.len() > self.options.max_poll_records {
                    return Ok(self.fetched.drain(..self.options.max_poll_records).collect());
                } else if !self.fetched.is_empty() || Instant::now() >= until {
                    return Ok(std::mem::take(&mut self.fetched).into());
                }
            }
        })
    }

    /// The member ID and generation that the last records belong to. They change with each new assignment.
    pub fn place(&self) -> (&str, i32) {
        (&self.membership.member_id, self.membership.generation_id)
    }

    /// The member's identity, for committing offsets in a transaction.
    pub fn group_metadata(&self) -> GroupMetadata {
        GroupMetadata {
            group_id: self.options.group_id.clone(),
            generation_id: self.membership.generation_id,
            member_id: self.membership.member_id.clone(),
            instance_id: self.options.instance_id.clone(),
        }
    }

    /// The partitions that are assigned to this member.
    pub fn partitions(&self) -> &[TopicPartition] {
        &self.partitions
    }

    /// Committed offsets of the assigned partitions: those found when joining, or those committed
    /// since.
    pub fn committed(&self) -> &BTreeMap<TopicPartition, i64> {
        &self.committed
    }

    /// Marks a record as processed, so that its offset can be committed.
    pub fn processed(&mut self, record: &ConsumerRecord) {
        let position = Position { offset: record.offset + 1, leader_epoch: record.leader_epoch };
        self.positions.insert(crate::consumer::at(&record.topic, record.partition), position);
    }

    /// Sends heartbeats while `work` runs, like the heartbeat thread of Kafka's consumer. A rebalance waits for the
    /// work. The member leaves the group if the work takes longer than the rebalance timeout.
    ///
    /// # Errors
    /// A non-retriable error occurred.
    pub async fn keep_alive<T>(&mut self, work: impl Future<Output = T>) -> Result<T, ClientError> {
        let (mut work, began) = (pin!(work), Instant::now());
        while self.membership.generation_id >= 0 {
            if let Ok(output) = timeout(self.membership.until_heartbeat(), &mut work).await {
                return Ok(output);
            }
            if began.elapsed() >= self.options.rebalance_timeout {
                self.membership.leave().await;
                break;
            }
            self.membership.keep_session(&self.topics).await?;
        }
        Ok(work.await)
    }

    /// Commits if due, and then joins or sends a heartbeat.
    async fn maintain_membership(&mut self) -> Result<(), ClientError> {
        if self.consumer.is_some() && Instant::now() >= self.commit_at && self.options.auto_commit {
            self.commit().await?;
        }
        if self.consumer.is_none() {
            return self.join().await;
        }
        if self.membership.heartbeat(&self.topics).await? {
            return Ok(());
        }
        self.stop_reading().await
    }

    /// Changes the topics. The next [`poll`](GroupConsumer::poll) joins again.
    ///
    /// # Errors
    /// The processed records could not be committed.
    pub async fn subscribe(&mut self, topics: Vec<Arc<str>>) -> Result<(), ClientError> {
        self.topics = topics;
        self.stop_reading().await
    }

    /// Commits the processed records before other members get the partitions.
    async fn stop_reading(&mut self) -> Result<(), ClientError> {
        if self.options.auto_commit {
            self.commit().await?;
            self.guard.iter().filter(|_| !self.uncommitted().is_empty()).for_each(|guard| guard.note_uncommitted());
        }
        self.consumer = None;
        Ok(())
    }

    async fn join(&mut self) -> Result<(), ClientError> {
        // Only a new member waits for its topics, because one of them may be deleted later.
        for topic in &self.topics {
            if self.membership.member_id.is_empty() && self.client.metadata().partition_count(topic) == 0 {
                self.client.topic(topic).await?;
            }
        }
        let partitions = self.membership.join(&self.topics).await?;
        tracing::debug!(group = %self.options.group_id, partitions = partitions.len(), "joined");
        self.read_from_committed(partitions).await
    }

    /// Returns to the committed offsets, for example after the transaction with the last records
    /// was aborted.
    ///
    /// # Errors
    /// A non-retriable error occurred.
    pub async fn rewind(&mut self) -> Result<(), ClientError> {
        match &self.consumer {
            Some(_) => self.read_from_committed(self.partitions.clone()).await,
            // The next poll joins again and starts at the committed offsets.
            None => Ok(()),
        }
    }

    async fn read_from_committed(&mut self, partitions: Vec<TopicPartition>) -> Result<(), ClientError> {
        let committed = self.membership.fetch_offsets(&partitions).await?;
        let reset = self.consumer_options.offset_reset.start();
        let start = |at: &TopicPartition| {
            committed.get(at).map(|offset| StartAt::Offset(*offset)).or(reset).ok_or_else(|| ClientError::Server {
                code: ErrorCode::OffsetOutOfRange,
                message: format!("group {} has no committed offset for {at}", self.options.group_id),
            })
        };
        let mut assignment = Vec::with_capacity(partitions.len());
        for at in &partitions {
            assignment.push((at.clone(), start(at)?));
        }
        let consumer = Consumer::new(self.client.clone(), self.consumer_options.clone());
        consumer.assign(assignment).await?;
        self.consumer = Some(consumer);
        self.partitions = partitions;
        self.fetched.clear();
        self.positions.clear();
        self.committed = committed;
        Ok(())
    }

    /// Commits the processed records. If the group has changed meanwhile, the commit is dropped,
    /// and the next owner of the partition reads the records again.
    ///
    /// # Errors
    /// A non-retriable error occurred.
    pub fn commit(&mut self) -> BoxFuture<'_, Result<(), ClientError>> {
        Box::pin(async move {
            self.commit_at = Instant::now() + self.options.auto_commit_interval;
            // Start offsets are committed too. The log's end moves, so without them a partition's next
            // owner would skip the records written since.
            if self.options.auto_commit && self.consumer_options.offset_reset != OffsetReset::Earliest {
                for (at, start) in self.consumer.iter().flat_map(Consumer::starts) {
                    self.positions.entry(at).or_insert(start.into());
                }
            }
            let changed = self.uncommitted();
            if changed.is_empty() {
                return Ok(());
            }
            if let Some(guard) = self.guard.clone()
                && !self.keep_alive(guard.admits_commit()).await?
            {
                return Ok(());
            }
            // An empty group would accept the commit of a removed member, although others may have moved its offsets.
            if self.membership.generation_id >= 0 && self.membership.commit_offsets(&changed).await? {
                self.committed.extend(changed.into_iter().map(|(at, position)| (at, position.offset)));
            }
            Ok(())
        })
    }

    fn uncommitted(&self) -> BTreeMap<TopicPartition, Position> {
        let mut changed = self.positions.clone();
        changed.retain(|at, position| self.committed.get(at) != Some(&position.offset));
        changed
    }

    /// Commits and leaves the group, so that the other members get the partitions immediately.
    ///
    /// # Errors
    /// The commit failed. The group then removes the member after the session timeout.
    pub fn close(mut self) -> BoxFuture<'static, Result<(), ClientError>> {
        Box::pin(async move {
            self.stop_reading().await?;
            self.membership.leave().await;
            Ok(())
        })
    }
}
