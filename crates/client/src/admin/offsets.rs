//! Looks up partition offsets by timestamp (ListOffsets) or by leader epoch (OffsetForLeaderEpoch).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::task::JoinSet;
use raftsman_env::time::{sleep, timeout};
use raftsman_protocol::Str;
use raftsman_protocol::messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use raftsman_protocol::messages::offset_for_leader_epoch::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use raftsman_types::{ErrorCode, LeaderEpoch, TopicPartition};

use super::{ByPartition, at, by_topic};
use crate::connection::check;
use crate::{Client, ClientError, Connection, Offsets};

const LIST_OFFSETS_VERSION: i16 = 11;
const EPOCH_END_VERSION: i16 = 4;

/// The offset to look up in a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OffsetAt {
    /// The offset after the last record.
    Latest,
    /// The first record.
    Earliest,
    /// The record with the highest timestamp.
    MaxTimestamp,
    /// The first record on the broker's own disk.
    EarliestLocal,
    /// The offset after the last record in tiered storage.
    LatestTiered,
    /// The first record that is not in tiered storage yet.
    EarliestPendingUpload,
    /// The first record at or after this time, in milliseconds since the Unix epoch.
    Time(i64),
}

impl OffsetAt {
    /// The `timestamp` field of a ListOffsets request.
    pub fn timestamp(self) -> i64 {
        match self {
            OffsetAt::Latest => -1,
            OffsetAt::Earliest => -2,
            OffsetAt::MaxTimestamp => -3,
            OffsetAt::EarliestLocal => -4,
            OffsetAt::LatestTiered => -5,
            OffsetAt::EarliestPendingUpload => -6,
            OffsetAt::Time(ms) => ms,
        }
    }

    /// The inverse of [`OffsetAt::timestamp`].
    pub fn from_timestamp(timestamp: i64) -> OffsetAt {
        match timestamp {
            -1 => OffsetAt::Latest,
            -2 => OffsetAt::Earliest,
            -3 => OffsetAt::MaxTimestamp,
            -4 => OffsetAt::EarliestLocal,
            -5 => OffsetAt::LatestTiered,
            -6 => OffsetAt::EarliestPendingUpload,
            ms => OffsetAt::Time(ms),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ListedOffset {
    pub offset: i64,
    /// The record's timestamp, if the lookup was by timestamp.
    pub timestamp_ms: Option<i64>,
    /// The record's leader epoch. For [`OffsetAt::Latest`], the current leader epoch.
    pub leader_epoch: Option<i32>,
}

impl Client {
    /// Looks up an offset in each partition. `None` means that no record matches.
    pub async fn list_offsets(
        &self,
        partitions: impl IntoIterator<Item = TopicPartition>,
        wanted: OffsetAt,
    ) -> ByPartition<Option<ListedOffset>> {
        self.send_to_leaders(partitions, async |connection: Arc<Connection>, partitions: Vec<TopicPartition>| {
            self.request_offsets(&connection, &partitions, wanted, false).await
        })
        .await
    }

    /// Returns the largest leader epoch in a partition's log that is at most `epoch`, and its end offset (KIP-320).
    ///
    /// # Errors
    /// The leader rejected the request, or did not respond.
    pub async fn epoch_end(
        &self,
        at: &TopicPartition,
        epoch: LeaderEpoch,
    ) -> Result<Option<(LeaderEpoch, i64)>, ClientError> {
        let result = self.epoch_ends(&[(at.clone(), epoch)].into()).await.remove(at);
        result.unwrap_or_else(|| Err(self.empty_response("OffsetForLeaderEpoch")))
    }

    /// Like [`epoch_end`](Self::epoch_end), with one request to each leader.
    pub async fn epoch_ends(
        &self,
        epochs: &BTreeMap<TopicPartition, LeaderEpoch>,
    ) -> ByPartition<Option<(LeaderEpoch, i64)>> {
        let ask = |connection: Arc<Connection>, partitions: Vec<TopicPartition>| async move {
            let topics = by_topic(&partitions).into_iter().map(|(topic, indexes)| {
                let partitions = indexes.into_iter().map(|partition| {
                    let leader_epoch = epochs[&TopicPartition { topic: topic.clone(), partition }].0;
                    OffsetForLeaderPartition { partition, leader_epoch, ..Default::default() }
                });
                OffsetForLeaderTopic { topic: Str::from(topic.clone()), partitions: partitions.collect() }
            });
            let request = OffsetForLeaderEpochRequest { replica_id: -1, topics: topics.collect() };
            let mut results = ByPartition::new();
            for topic in connection.request(&request, EPOCH_END_VERSION).await?.topics {
                for found in &topic.partitions {
                    let at = at(&topic.topic, found.partition);
                    let end = (found.end_offset >= 0).then_some((LeaderEpoch(found.leader_epoch), found.end_offset));
                    let result = check(found.error_code, None, || format!("leader epochs of {at}")).map(|()| end);
                    results.insert(at, result);
                }
            }
            Ok(results)
        };
        self.send_to_leaders(Vec::from_iter(epochs.keys().cloned()), ask).await
    }

    /// The first offset of the oldest open transaction in each of these partitions that has one before its end in `ends`.
    /// Leaves out the partitions whose leaders do not respond.
    pub async fn open_transaction_offsets(&self, partitions: Vec<TopicPartition>, ends: &Offsets) -> Offsets {
        let ask = async |connection: Arc<Connection>, partitions: Vec<TopicPartition>| {
            self.request_offsets(&connection, &partitions, OffsetAt::Latest, true).await
        };
        let listed = self.send_to_leaders(partitions, ask).await;
        let stable = listed.into_iter().filter_map(|(at, listed)| Some((at, listed.ok()??.offset)));
        stable.filter(|(at, offset)| ends.get(at).is_some_and(|end| offset < end)).collect()
    }

    /// Returns the partitions that no leader serves within `max_wait`, each with its last error. Metadata cannot
    /// show this, because it also names leaders that reject every request. Nonexistent partitions are omitted.
    pub async fn unserved_partitions(
        &self,
        partitions: impl IntoIterator<Item = TopicPartition>,
        max_wait: Duration,
    ) -> BTreeMap<TopicPartition, ClientError> {
        self.unserved_partitions_of(self, partitions, max_wait).await
    }

    /// Like [`unserved_partitions`](Client::unserved_partitions), with the leaders that `server` names. If that client
    /// uses a broker that is known to work, a broker that hangs cannot delay the lookup of the others' partitions.
    pub async fn unserved_partitions_of(
        &self,
        server: &Client,
        partitions: impl IntoIterator<Item = TopicPartition>,
        max_wait: Duration,
    ) -> BTreeMap<TopicPartition, ClientError> {
        let silent =
            ClientError::TimedOut { ms: max_wait.as_millis(), what: "the leader is not responding".to_owned() };
        let mut unserved: BTreeMap<_, _> = partitions.into_iter().map(|at| (at, silent.clone())).collect();
        let asking = async {
            while !unserved.is_empty() {
                self.probe_leaders(server, &mut unserved).await;
                if !unserved.is_empty() {
                    sleep(self.options().max_retry_backoff).await;
                }
            }
        };
        // On timeout, the remaining partitions are the result.
        let _ = timeout(max_wait, asking).await;
        unserved
    }

    /// Queries all leaders concurrently. Removes the served partitions, and records the errors of the others.
    async fn probe_leaders(&self, server: &Client, unserved: &mut BTreeMap<TopicPartition, ClientError>) {
        let left: BTreeSet<TopicPartition> = unserved.keys().cloned().collect();
        let (by_leader, without_leader) = server.leaders_of(&left).await;
        for (at, error) in without_leader {
            match error.code() {
                Some(ErrorCode::UnknownTopicOrPartition) => unserved.remove(&at),
                _ => unserved.insert(at, error),
            };
        }
        let mut asking = JoinSet::new();
        for (leader, partitions) in by_leader {
            let client = self.clone();
            asking.spawn(async move {
                let response = match client.broker(leader).await {
                    Ok(connection) => client.request_offsets(&connection, &partitions, OffsetAt::Earliest, false).await,
                    Err(error) => Err(error),
                };
                response.unwrap_or_else(|error| partitions.into_iter().map(|at| (at, Err(error.clone()))).collect())
            });
        }
        while let Some(Ok(response)) = asking.join_next().await {
            for (at, result) in response {
                match result {
                    Ok(_) => unserved.remove(&at),
                    Err(error) => unserved.insert(at, error),
                };
            }
        }
    }

    async fn request_offsets(
        &self,
        connection: &Connection,
        partitions: &[TopicPartition],
        wanted: OffsetAt,
        read_committed: bool,
    ) -> Result<ByPartition<Option<ListedOffset>>, ClientError> {
        let topics = by_topic(partitions).into_iter().map(|(topic, partitions)| ListOffsetsTopic {
            name: Str::from(topic.clone()),
            partitions: partitions
                .into_iter()
                .map(|partition_index| ListOffsetsPartition {
                    partition_index,
                    timestamp: wanted.timestamp(),
                    ..ListOffsetsPartition::default()
                })
                .collect(),
        });
        let request = ListOffsetsRequest {
            replica_id: -1,
            isolation_level: i8::from(read_committed),
            topics: topics.collect(),
            timeout_ms: self.timeout_ms(),
        };
        let response = connection.request(&request, LIST_OFFSETS_VERSION).await?;
        let mut results = BTreeMap::new();
        for topic in &response.topics {
            for found in &topic.partitions {
                let at = at(&topic.name, found.partition_index);
                let listed = ListedOffset {
                    offset: found.offset,
                    timestamp_ms: (found.timestamp >= 0).then_some(found.timestamp),
                    leader_epoch: (found.leader_epoch >= 0).then_some(found.leader_epoch),
                };
                let result = check(found.error_code, None, || format!("offset of {at}"))
                    .map(|()| (found.offset >= 0).then_some(listed));
                results.insert(at, result);
            }
        }
        Ok(results)
    }
}
