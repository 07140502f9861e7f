//! Lowers the committed offsets that point into records which the source's log has lost.
//!
//! New records reuse such offsets. A consumer of the source notices that by the offset's leader epoch (KIP-320). A
//! mirror topic has its own leader epochs, so the link has to make that check for the consumer.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftsman_env::time::timeout;
use raftsman_protocol::messages::metadata::MetadataResponse;
use raftsman_types::{LeaderEpoch, Offset, TopicPartition};

use super::{Source, SourceGroup, SourceOffset};
use crate::error::SourceError;

/// Limits how long a leader that does not respond can delay the rest of a round.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

type Position = (TopicPartition, LeaderEpoch);
/// The end offsets of the epochs that have ended, and `None` for the partitions without a leader.
type EpochEnds = BTreeMap<Position, Result<Option<Offset>, SourceError>>;
/// The epochs for one request, which can have only one epoch of each partition.
type Lookup = BTreeMap<TopicPartition, LeaderEpoch>;

impl Source {
    /// Caps each offset at the end of its leader epoch. The offset of a partition without a leader becomes unknown.
    pub(super) async fn truncate_to_logs(&self, groups: &mut [SourceGroup]) -> Result<(), SourceError> {
        let mut positions = positions_of(groups);
        positions.retain(|(at, _)| self.selection.has_topic(&at.topic) && !self.selection.excludes_topic(&at.topic));
        if !positions.is_empty() {
            truncate(groups, &self.epoch_ends(positions).await?);
        }
        Ok(())
    }

    async fn epoch_ends(&self, positions: BTreeSet<Position>) -> Result<EpochEnds, SourceError> {
        let names = BTreeSet::from_iter(positions.iter().map(|(at, _)| &at.topic));
        let metadata = self.metadata(Some(names.into_iter().map(|name| name.clone().into()).collect()), false).await?;
        let (mut ends, lookups) = plan_lookups(positions, &metadata);
        let mut has_timed_out = false;
        for lookup in lookups {
            let mut found = match has_timed_out {
                true => None,
                false => timeout(LOOKUP_TIMEOUT, self.client.epoch_ends(&lookup)).await.ok(),
            };
            has_timed_out = found.is_none();
            for (at, epoch) in lookup {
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

fn position_of(offset: &SourceOffset) -> Option<Position> {
    let epoch = offset.leader_epoch?;
    Some((TopicPartition { topic: (&*offset.topic).into(), partition: offset.partition }, epoch))
}

fn positions_of(groups: &[SourceGroup]) -> BTreeSet<Position> {
    groups.iter().flat_map(|group| group.offsets.iter().flatten()).filter_map(position_of).collect()
}

/// Returns the ends that need no lookup, and the lookups for the other epochs that have ended.
fn plan_lookups(positions: BTreeSet<Position>, metadata: &MetadataResponse) -> (EpochEnds, Vec<Lookup>) {
    let mut leaders = BTreeMap::new();
    for topic in &metadata.topics {
        let name = topic.name.as_deref().unwrap_or_default();
        leaders.extend(topic.partitions.iter().map(|it| ((name, it.partition_index), it)));
    }
    let mut ends = EpochEnds::new();
    let mut lookups = Vec::<Lookup>::new();
    for (at, epoch) in positions {
        let Some(leader) = leaders.get(&(&*at.topic, at.partition)).filter(|it| it.leader_epoch > epoch.0) else {
            continue;
        };
        if leader.leader_id < 0 {
            ends.insert((at, epoch), Ok(None));
        } else if let Some(lookup) = lookups.iter_mut().find(|lookup| !lookup.contains_key(&at)) {
            lookup.insert(at, epoch);
        } else {
            lookups.push([(at, epoch)].into());
        }
    }
    (ends, lookups)
}

fn truncate(groups: &mut [SourceGroup], ends: &EpochEnds) {
    for group in groups {
        let truncated = group.offsets.iter_mut().flatten().try_for_each(|offset| {
            match position_of(offset).and_then(|position| ends.get(&position)).cloned().transpose()? {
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
}

#[cfg(test)]
mod tests {
    use raftsman_protocol::messages::metadata::{MetadataResponsePartition, MetadataResponseTopic};
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::*;
    use crate::rules::group_progress::GroupProgress;

    /// A partition of the source. A log is the leader epoch of each record, which with the offset identifies the record.
    #[derive(Default)]
    struct History {
        epoch: i32,
        has_leader: bool,
        log: Vec<i32>,
        /// The records that each group had processed when it last committed.
        processed: [Vec<i32>; 3],
    }

    impl History {
        fn draw(rng: &mut StdRng) -> History {
            let mut it = History { has_leader: rng.random_bool(0.9), ..History::default() };
            for _ in 0..rng.random_range(0..30) {
                match rng.random_range(0..6) {
                    0 | 1 => it.log.extend(vec![it.epoch; rng.random_range(1..5)]),
                    2 | 3 => it.processed[rng.random_range(0..3)] = it.log[..rng.random_range(0..=it.log.len())].into(),
                    4 => it.epoch += 1,
                    _ => {
                        it.log.truncate(it.log.len().saturating_sub(rng.random_range(1..8)));
                        it.epoch += 1;
                    }
                }
            }
            it
        }

        fn committed(&self, group: usize, partition: i32) -> SourceOffset {
            let processed = &self.processed[group];
            let progress = Some(GroupProgress::at(processed.len() as Offset));
            let leader_epoch = processed.last().copied().map(LeaderEpoch);
            SourceOffset { topic: "orders".into(), partition, progress, metadata: None, leader_epoch }
        }
    }

    /// Returns the offsets that a link copies, by group and partition.
    fn copy(histories: &[History]) -> Vec<SourceGroup> {
        let mut groups = Vec::from_iter((0..3).map(|group| SourceGroup {
            id: group.to_string().into(),
            is_share: false,
            has_members: false,
            offsets: Ok(histories.iter().zip(0..).map(|(it, partition)| it.committed(group, partition)).collect()),
            redelivered: 0,
            may_wait: false,
        }));
        let partitions = histories.iter().zip(0..).map(|(it, partition_index)| MetadataResponsePartition {
            partition_index,
            leader_id: if it.has_leader { 1 } else { -1 },
            leader_epoch: it.epoch,
            ..Default::default()
        });
        let topic = MetadataResponseTopic {
            name: Some("orders".into()),
            partitions: partitions.collect(),
            ..Default::default()
        };
        let metadata = MetadataResponse { topics: vec![topic], ..Default::default() };
        let (mut ends, lookups) = plan_lookups(positions_of(&groups), &metadata);
        for (at, epoch) in lookups.into_iter().flatten() {
            let end = histories[at.partition as usize].log.partition_point(|it| *it <= epoch.0);
            ends.insert((at, epoch), Ok(Some(end as Offset)));
        }
        truncate(&mut groups, &ends);
        groups
    }

    #[test]
    fn a_copied_offset_is_that_of_the_first_record_that_the_group_has_not_processed() {
        for seed in 0..300 {
            let mut rng = StdRng::seed_from_u64(seed);
            let histories = [History::draw(&mut rng), History::draw(&mut rng)];
            for (group, copied) in copy(&histories).into_iter().enumerate() {
                for (history, copied) in histories.iter().zip(copied.offsets.unwrap()) {
                    let common = history.log.iter().zip(&history.processed[group]).take_while(|(a, b)| a == b).count();
                    match copied.progress {
                        Some(progress) => assert_eq!(progress.offset, common as Offset, "seed {seed}, group {group}"),
                        None => assert!(!history.has_leader, "seed {seed}, group {group}"),
                    }
                }
            }
        }
    }
}
