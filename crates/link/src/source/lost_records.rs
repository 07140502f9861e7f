//! Lowers the committed offsets that point into records which the source's log has lost.
//!
//! New records reuse such offsets. A consumer of the source notices that by the offset's leader epoch (KIP-320). A
//! mirror topic has its own leader epochs, so the link has to make that check for the consumer.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftsman_env::time::timeout;
use raftsman_types::{LeaderEpoch, Offset, TopicPartition};

use super::{Source, SourceGroup, SourceOffset};
use crate::error::SourceError;

/// Limits how long a leader that does not respond can delay the rest of a round.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

type Position = (TopicPartition, LeaderEpoch);

impl Source {
    /// Caps each offset at the end of its leader epoch. The offset of a partition without a leader becomes unknown.
    pub(super) async fn truncate_to_logs(&self, groups: &mut [SourceGroup]) -> Result<(), SourceError> {
        let position = |offset: &SourceOffset| {
            let is_copied = self.selection.has_topic(&offset.topic) && !self.selection.excludes_topic(&offset.topic);
            let at = TopicPartition { topic: (&*offset.topic).into(), partition: offset.partition };
            offset.leader_epoch.filter(|_| is_copied).map(|epoch| (at, epoch))
        };
        let offsets = groups.iter().flat_map(|group| group.offsets.iter().flatten());
        let positions = BTreeSet::from_iter(offsets.filter_map(position));
        if positions.is_empty() {
            return Ok(());
        }
        let ends = self.epoch_ends(positions).await?;
        for group in groups {
            let truncated = group.offsets.iter_mut().flatten().try_for_each(|offset| {
                match position(offset).and_then(|position| ends.get(&position)).cloned().transpose()? {
                    Some(Some(end)) => offset.progress.iter_mut().for_each(|it| it.offset = it.offset.min(end)),
                    Some(None) => offset.progress = None,
                    None => {}
                }
                Ok(())
            });
            if let Err(error) = truncated {
                group.offsets = Err(error);
            }
        }
        Ok(())
    }

    /// Returns the end offsets of the epochs that have ended, and `None` for the partitions without a leader.
    async fn epoch_ends(
        &self,
        positions: BTreeSet<Position>,
    ) -> Result<BTreeMap<Position, Result<Option<Offset>, SourceError>>, SourceError> {
        let names = BTreeSet::from_iter(positions.iter().map(|(at, _)| &at.topic));
        let metadata = self.metadata(Some(names.into_iter().map(|name| name.clone().into()).collect()), false).await?;
        let mut leaders = BTreeMap::new();
        for topic in &metadata.topics {
            let name = topic.name.as_deref().unwrap_or_default();
            leaders.extend(topic.partitions.iter().map(|it| ((name, it.partition_index), it)));
        }
        let mut ends = BTreeMap::new();
        // A request can have only one epoch of each partition.
        let mut batches = Vec::<BTreeMap<TopicPartition, LeaderEpoch>>::new();
        for (at, epoch) in positions {
            let Some(leader) = leaders.get(&(&*at.topic, at.partition)).filter(|it| it.leader_epoch > epoch.0) else {
                continue;
            };
            if leader.leader_id < 0 {
                ends.insert((at, epoch), Ok(None));
            } else if let Some(batch) = batches.iter_mut().find(|batch| !batch.contains_key(&at)) {
                batch.insert(at, epoch);
            } else {
                batches.push([(at, epoch)].into());
            }
        }
        let mut has_timed_out = false;
        for batch in batches {
            let mut found = match has_timed_out {
                true => None,
                false => timeout(LOOKUP_TIMEOUT, self.client.epoch_ends(&batch)).await.ok(),
            };
            has_timed_out = found.is_none();
            for (at, epoch) in batch {
                let end = match found.as_mut().and_then(|found| found.remove(&at)) {
                    Some(Ok(end)) => Ok(Some(end.map_or(Offset::MAX, |(_, end)| end))),
                    Some(Err(error)) => Err(error.into()),
                    None => Err(SourceError::MissingOffsets(at.clone())),
                };
                ends.insert((at, epoch), end);
            }
        }
        Ok(ends)
    }
}
