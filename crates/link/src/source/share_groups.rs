//! Determines the offsets at which a share group resumes.
//!
//! The start offset that Kafka stores lags behind the last acknowledgement. The reported lag is current (KIP-1226), but
//! gives only the number of acknowledged records. The share coordinator knows which records they are. Raftsman reports
//! these records together with the start offset.

use std::time::Duration;

use raftsman_client::{Lane, OffsetAt};
use raftsman_env::time::timeout;
use raftsman_protocol::Str;
use raftsman_protocol::messages::find_coordinator::FindCoordinatorRequest;
use raftsman_protocol::messages::read_share_group_state::{
    PartitionData, PartitionResult, ReadShareGroupStateRequest, ReadStateData,
};
use raftsman_types::{ErrorCode, Offset, TopicPartition};

use super::{Source, SourceGroup, SourceOffset};
use crate::error::SourceError;
use crate::rules::group_progress::GroupProgress;

const FIND_COORDINATOR_VERSION: i16 = 6;
const SHARE_KEY_TYPE: i8 = 2;

/// The delivery states `Acknowledged` and `Archived`.
const FINISHED_STATES: [i8; 2] = [2, 4];

/// Limits how long a partition without a leader can delay the rest of a round.
const LIST_OFFSETS_TIMEOUT: Duration = Duration::from_secs(10);

impl Source {
    /// Returns the group's start offsets, and fills in its `redelivered` and `may_wait`.
    pub(super) async fn start_offsets(&self, source: &mut SourceGroup) -> Result<Vec<SourceOffset>, SourceError> {
        let group = &source.id;
        let mut stored = self.client.share_partitions(group, self.copies_queues).await?;
        stored.retain(|_, it| it.start_offset >= 0);
        if stored.values().all(|it| it.finished_bounds.is_some()) {
            let offsets = stored.into_iter().map(|(at, it)| {
                let progress = Some(GroupProgress { offset: it.start_offset, finished_bounds: it.finished_bounds });
                SourceOffset {
                    topic: at.topic.into(),
                    partition: at.partition,
                    progress,
                    metadata: None,
                    leader_epoch: None,
                }
            });
            return Ok(offsets.collect());
        }
        let is_copied = |topic: &str| self.selection.has_topic(topic) && !self.selection.excludes_topic(topic);
        stored.retain(|at, it| it.lag >= 0 && is_copied(&at.topic));
        source.may_wait = stored.values().any(|it| it.may_wait);
        // The end offsets are read first, because a lag of 0 applies only to an end offset that was read before the
        // lag.
        let ends = timeout(LIST_OFFSETS_TIMEOUT, self.offsets(stored.into_keys().collect(), OffsetAt::Latest)).await;
        let ends = ends.map_err(|_| SourceError::MissingGroupEndOffsets)??;
        let (mut offsets, mut redelivered) = (Vec::new(), 0);
        for (at, stored) in self.client.share_offsets(group).await? {
            let Some(mut start) = stored.start else { continue };
            if let Some((lag, end)) = stored.lag.zip(ends.get(&at).copied()).filter(|(lag, end)| start + lag < *end) {
                if lag == 0 {
                    start = end;
                } else if let Some(epoch) = stored.leader_epoch.filter(|_| !source.has_members) {
                    start = self.share_state(group, &at, epoch).await?.map_or(start, first_unfinished);
                }
                redelivered += (end - start - lag).max(0);
            }
            let (topic, partition) = (at.topic.into(), at.partition);
            offsets.push(SourceOffset {
                topic,
                partition,
                progress: Some(GroupProgress::at(start)),
                metadata: None,
                leader_epoch: None,
            });
        }
        source.redelivered = redelivered;
        Ok(offsets)
    }

    /// Reads a partition's state from the share coordinator. `None` unless the link's user has ClusterAction. The
    /// request has no side effects if `leader_epoch` is the stored epoch.
    async fn share_state(
        &self,
        group: &Str,
        at: &TopicPartition,
        leader_epoch: i32,
    ) -> Result<Option<PartitionResult>, SourceError> {
        let metadata = self.metadata(Some(vec![Str::copy_from(&at.topic)]), false).await?;
        let Some(topic_id) = metadata.topics.first().map(|topic| topic.topic_id) else { return Ok(None) };
        let coordinator_keys = vec![format!("{group}:{topic_id}:{}", at.partition).into()];
        let request = FindCoordinatorRequest { key_type: SHARE_KEY_TYPE, coordinator_keys, ..Default::default() };
        let connection = self.client.any_connection().await?;
        let found = connection.request(&request, FIND_COORDINATOR_VERSION).await?.coordinators.pop();
        // Raftsman rejects this lookup as invalid. The start offset that it stores is already exact.
        let unavailable = [ErrorCode::ClusterAuthorizationFailed, ErrorCode::InvalidRequest].map(ErrorCode::code);
        let Some(coordinator) = found.filter(|it| !unavailable.contains(&it.error_code)) else {
            return Ok(None);
        };
        if coordinator.error_code != 0 {
            return Err(SourceError::from_code(coordinator.error_code));
        }
        let partitions = vec![PartitionData { partition: at.partition, leader_epoch }];
        let request = ReadShareGroupStateRequest {
            group_id: group.clone(),
            topics: vec![ReadStateData { topic_id, partitions }],
        };
        let connection = self.client.connection(coordinator.node_id, Lane::Ordinary).await?;
        let results = connection.request(&request, 0).await?.results;
        // The stored start offset is a safe substitute, and a note reports the difference.
        Ok(results.into_iter().flat_map(|topic| topic.partitions).find(|it| it.error_code == 0 && it.start_offset >= 0))
    }
}

fn first_unfinished(mut state: PartitionResult) -> Offset {
    state.state_batches.sort_by_key(|batch| batch.first_offset);
    let finished = state.state_batches.iter().filter(|batch| FINISHED_STATES.contains(&batch.delivery_state));
    finished.fold(
        state.start_offset,
        |start, it| if it.first_offset <= start { start.max(it.last_offset + 1) } else { start },
    )
}
