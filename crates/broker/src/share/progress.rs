//! A partition leader learns of a share group only when a member fetches. So that it can measure the backlog of groups
//! without members, each share coordinator regularly sends it a summary of their stored states.
//! Mirror topics are left out, because their jobs run in the source cluster.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use raftsman_conditions::Subject;
use raftsman_coordinator::share_state::{ACKNOWLEDGED, ARCHIVED, ARCHIVING, Key, NOT_BEGUN, Stored};
use raftsman_metadata::{MetadataImage, StaticSettings, features};
use raftsman_protocol::messages::report_share_progress::{FinishedOffsets, ReportShareProgressRequest, ShareProgress};
use raftsman_types::{BrokerId, ErrorCode, TopicId, TopicIdPartition};
use rand::seq::SliceRandom;

use super::ShareService;
use crate::conditions::operations::REPORT_SHARE_PROGRESS;

pub(super) const INTERVAL: Duration = Duration::from_secs(5);
const TIMEOUT: Duration = Duration::from_secs(10);
/// The approximate size limit of a request.
const MAX_REQUEST_BYTES: usize = 512 * 1024;

impl ShareService {
    /// Runs the periodic measurements.
    pub(crate) async fn monitor(self, own_id: BrokerId, file: StaticSettings) {
        tokio::join!(self.report_progress_periodically(own_id), self.measure_dead_letters_periodically(own_id, &file));
    }

    async fn report_progress_periodically(&self, own_id: BrokerId) {
        loop {
            raftsman_net::tick::sleep_until_tick(INTERVAL).await;
            self.report_progress(own_id).await;
        }
    }

    pub(crate) async fn report_progress(&self, own_id: BrokerId) {
        self.report_states(own_id, self.0.shared.states.all_stored()).await;
    }

    /// Returns when the leaders have measured the backlogs of these states, or have failed to.
    pub(crate) async fn report_states(&self, own_id: BrokerId, mut all: Vec<(Key, Arc<Stored>)>) {
        let image = self.0.shared.image();
        // A leader that runs out of time must not always skip the same partitions.
        all.shuffle(&mut raftsman_env::random::rng());
        let mut by_leader = BTreeMap::<BrokerId, Vec<_>>::new();
        for (key, stored) in all.into_iter().filter(|(_, stored)| stored.start > NOT_BEGUN) {
            let at = TopicIdPartition { topic_id: TopicId(key.topic), partition: key.partition };
            if let Some(leader) = recipient(&image, at) {
                by_leader.entry(leader).or_default().push((key, stored));
            }
        }
        join_all(by_leader.into_iter().map(|(leader, states)| self.report_to(leader, own_id, states))).await;
    }

    async fn report_to(&self, leader: BrokerId, own_id: BrokerId, mut states: Vec<(Key, Arc<Stored>)>) {
        while !states.is_empty() {
            let request = next_request(&mut states);
            if leader == own_id {
                self.measure_backlogs(&request.partitions).await;
                continue;
            }
            // `Peers` logs an unreachable leader.
            let Ok(response) = self.0.shared.dead_letters.peers.ask(leader, &request, 0, TIMEOUT).await else { return };
            let error = ErrorCode::from_code(response.error_code);
            if error != ErrorCode::None {
                self.0.shared.conditions.failed(
                    &REPORT_SHARE_PROGRESS,
                    Subject::Name(format!("broker {leader}")),
                    &error,
                );
            }
        }
    }
}

/// The leader that gets the reports about a partition, if any.
pub(super) fn recipient(image: &MetadataImage, at: TopicIdPartition) -> Option<BrokerId> {
    let leader = image.partition(at)?.leader?;
    let is_measured = features::measures_share_backlog(image.broker(leader)?);
    (is_measured && image.read_only_mirror(at.topic_id).is_none()).then_some(leader)
}

fn next_request(states: &mut Vec<(Key, Arc<Stored>)>) -> ReportShareProgressRequest {
    let mut partitions = Vec::new();
    let mut bytes = 0;
    while bytes < MAX_REQUEST_BYTES
        && let Some((key, stored)) = states.pop()
    {
        let progress = summarize(key, &stored);
        bytes += size_of::<ShareProgress>() + progress.group_id.len() + size_of_val(&progress.finished[..]);
        partitions.push(progress);
    }
    ReportShareProgressRequest { partitions }
}

pub(super) fn pending_dead_letters(stored: &Stored) -> i64 {
    let failed = stored.batches.iter().filter(|batch| batch.state == ARCHIVING);
    failed.map(|batch| batch.last - batch.first + 1).sum()
}

fn summarize(key: Key, stored: &Stored) -> ShareProgress {
    let finished = stored.batches.iter().filter(|batch| matches!(batch.state, ACKNOWLEDGED | ARCHIVED));
    let finished =
        finished.map(|batch| FinishedOffsets { start_offset: batch.first, end_offset: batch.last.saturating_add(1) });
    ShareProgress {
        group_id: key.group,
        topic_id: key.topic,
        partition: key.partition,
        state_epoch: stored.state_epoch,
        start_offset: stored.start,
        pending_dead_letters: pending_dead_letters(stored),
        finished: finished.collect(),
        epoch_history: stored.history.to_pairs(),
    }
}
