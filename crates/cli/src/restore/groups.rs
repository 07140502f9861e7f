//! Reads the groups' offsets from the backup's coordinator topics, and commits them in the cluster.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use futures::{StreamExt, stream};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{count, say};
use raftsman_client::{Client, ClientError, OffsetAt, Offsets, SharePosition};
use raftsman_coordinator::runtime::{Machine, Record as _};
use raftsman_coordinator::share_state::{self, EpochEnd, EpochHistory, ShareState, Stored};
use raftsman_metadata::MetadataImage;
use raftsman_protocol::messages::alter_share_group_offsets::FinishedRange;
use raftsman_protocol::messages::offset_commit_record::{OffsetCommitKey, OffsetCommitValue};
use raftsman_protocol::{DecodeError, Message, Reader};
use raftsman_records::Record;
use raftsman_types::{ErrorCode, LeaderEpoch, Offset, TopicId, TopicPartition};

use super::Restore;
use super::plan::Plan;

const GROUPS_AT_ONCE: usize = 16;

#[derive(Debug, Clone, Copy)]
enum Kind {
    /// Also the groups of Kafka Streams.
    Consumer,
    Share,
}

/// A group, the old id of a topic, and a partition.
type Position = (String, TopicId, i32);

type GroupProgress = BTreeMap<TopicPartition, Progress>;

/// How far a group has consumed a partition.
struct Progress {
    offset: Offset,
    /// The records after `offset` that a share group has finished.
    finished: Vec<FinishedRange>,
    /// Identifies the log that the offsets refer to.
    history: EpochHistory,
}

impl Progress {
    fn of_consumer_group(committed: &OffsetCommitValue) -> Progress {
        let history = EpochHistory::of_epoch(LeaderEpoch(committed.leader_epoch));
        Progress { offset: committed.offset, finished: Vec::new(), history }
    }

    fn of_share_group(stored: &Stored) -> Progress {
        let ranges = stored.finished_ranges().into_iter();
        let finished = ranges.map(|range| FinishedRange { first_offset: range.start, last_offset: range.end - 1 });
        Progress { offset: stored.start, finished: finished.collect(), history: stored.history.clone() }
    }

    /// Drops the progress from `end` on, because new records will get those offsets.
    fn truncate(&mut self, end: Offset) {
        self.offset = self.offset.min(end);
        self.finished.retain(|range| range.first_offset < end);
        if let Some(last) = self.finished.last_mut() {
            last.last_offset = last.last_offset.min(end - 1);
        }
    }

    /// Drops the group's progress in records that the log had lost before the backup. The restored records keep their
    /// leader epochs, and `epoch` is higher than all of those epochs.
    async fn truncate_to_log(
        &mut self,
        epoch: LeaderEpoch,
        mut end_of: impl AsyncFnMut(LeaderEpoch) -> Result<EpochEnd, ClientError>,
    ) -> Result<(), ClientError> {
        let mut comparison = self.history.compare(epoch);
        while let Some(epoch) = comparison.next_epoch() {
            comparison.observe(end_of(epoch).await?);
        }
        self.truncate(comparison.common_end().unwrap_or(Offset::MAX));
        self.history = EpochHistory::of_epoch(epoch);
        Ok(())
    }
}

pub(super) async fn restore_groups(restore: &Restore<'_>, restored: &[Plan]) {
    for (kind, what) in [(Kind::Consumer, "consumer group"), (Kind::Share, "share group")] {
        let groups = match offsets_in_backup(restore, restored, kind).await {
            Ok(groups) => groups,
            Err(error) => {
                restore.problem(format_args!("The offsets of {what}s were not restored: {error}"));
                continue;
            }
        };
        let commits = stream::iter(groups).map(|(group, offsets)| async move {
            let error = match commit(&restore.client, kind, &group, offsets).await {
                Ok(is_changed) => return is_changed,
                Err(error) => error,
            };
            match error.code() {
                // The group's members are consuming the topic under its old name.
                Some(ErrorCode::UnknownMemberId | ErrorCode::NonEmptyGroup) if restore.arguments.new_name.is_some() => {
                    say!("The {what} {group} has members, so it gets no offsets for the new name");
                }
                Some(ErrorCode::UnknownMemberId | ErrorCode::NonEmptyGroup) => restore.problem(format_args!(
                    "The {what} {group} has members, so its offsets were not restored: stop them, and run this again"
                )),
                _ => restore.problem(format_args!("The offsets of the {what} {group} were not restored: {error}")),
            }
            false
        });
        let changed = commits.buffer_unordered(GROUPS_AT_ONCE).collect::<Vec<bool>>().await;
        if !changed.is_empty() {
            let restored = changed.iter().filter(|is_changed| **is_changed).count();
            say!("Offsets of {restored} of {} restored; those that the cluster has stay", count(changed.len(), what));
        }
    }
}

/// The offsets in the backup by group. They use the topics' new names, and are capped at the end of the restored
/// records.
async fn offsets_in_backup(
    restore: &Restore<'_>,
    restored: &[Plan],
    kind: Kind,
) -> Result<BTreeMap<String, GroupProgress>, Failure> {
    let plans: BTreeMap<TopicId, &Plan> = restored.iter().map(|plan| (plan.old_id, plan)).collect();
    let mut groups: BTreeMap<String, GroupProgress> = BTreeMap::new();
    for ((group, topic_id, partition), mut progress) in replay_backup(restore, &plans, kind).await? {
        let plan = plans[&topic_id];
        let Some(restored) = usize::try_from(partition).ok().and_then(|index| plan.partitions.get(index)) else {
            continue;
        };
        progress.truncate(restored.log.as_ref().map_or(0, |log| log.next_offset()));
        let at = TopicPartition { topic: plan.name.as_str().into(), partition };
        groups.entry(group).or_default().insert(at, progress);
    }
    // An earlier run may have restored the topic from an earlier backup.
    let partitions: BTreeSet<TopicPartition> = groups.values().flat_map(|offsets| offsets.keys().cloned()).collect();
    let mut ends = BTreeMap::new();
    for (at, end) in restore.client.list_offsets(partitions, OffsetAt::Latest).await {
        ends.extend(end?.map(|end| (at, end)));
    }
    // The groups share the lookups.
    let mut epoch_ends = BTreeMap::<(TopicPartition, LeaderEpoch), EpochEnd>::new();
    for (at, progress) in groups.values_mut().flatten() {
        if let Some(end) = ends.get(at) {
            progress.truncate(end.offset);
            let epoch = LeaderEpoch(end.leader_epoch.unwrap_or(-1));
            let end_of = async |epoch| match epoch_ends.entry((at.clone(), epoch)) {
                Entry::Occupied(entry) => Ok(*entry.get()),
                Entry::Vacant(entry) => Ok(*entry.insert(restore.client.epoch_end(at, epoch).await?)),
            };
            progress.truncate_to_log(epoch, end_of).await?;
        }
    }
    Ok(groups)
}

/// Replays the coordinator's topic for the topics in `plans`.
async fn replay_backup(
    restore: &Restore<'_>,
    plans: &BTreeMap<TopicId, &Plan>,
    kind: Kind,
) -> Result<BTreeMap<Position, Progress>, Failure> {
    let mut positions = BTreeMap::new();
    let mut share_states = share_state::State::new();
    let replay = |record: Record| {
        match kind {
            Kind::Consumer => {
                let change = committed_offset(&restore.backup.image, record).map_err(|error| error.to_string())?;
                match change.filter(|((_, id, _), _)| plans.contains_key(id)) {
                    Some((position, Some(progress))) => positions.insert(position, progress),
                    Some((position, None)) => positions.remove(&position),
                    None => None,
                };
            }
            Kind::Share => {
                let change = share_state::Record::decode(record.key.unwrap_or_default(), record.value);
                let change = change.map_err(|error| error.to_string())?;
                if let Some(change) = change.filter(|change| plans.contains_key(&TopicId(change.key.topic))) {
                    ShareState::replay(&mut share_states, &change);
                }
            }
        }
        Ok(())
    };
    let topic = match kind {
        Kind::Consumer => "__consumer_offsets",
        Kind::Share => ShareState::TOPIC,
    };
    if let Some(Err(why)) = restore.backup.image.topic_ids.get(topic).map(|id| restore.backup.check_complete(*id)) {
        restore.problem(format_args!("{topic}: {why}"));
    }
    restore.backup.read(topic, replay).await?;
    for (key, stored) in share_states {
        positions.insert((key.group.to_string(), TopicId(key.topic), key.partition), Progress::of_share_group(&stored));
    }
    positions.retain(|_, progress| progress.offset >= 0);
    Ok(positions)
}

/// What a record changes: nothing, or an offset, which it may remove.
type Change = Result<Option<(Position, Option<Progress>)>, DecodeError>;

fn committed_offset(image: &MetadataImage, record: Record) -> Change {
    let mut key = Reader::new(record.key.unwrap_or_default());
    let version @ 0..=1 = key.i16()? else { return Ok(None) };
    let key = OffsetCommitKey::decode(&mut key, version)?;
    let Some(&topic_id) = image.topic_ids.get(&*key.topic) else { return Ok(None) };
    let value = record.value.map(versioned::<OffsetCommitValue>).transpose()?;
    // An offset with another id is that of an earlier topic of the same name.
    let value = value.filter(|value| value.topic_id.is_zero() || value.topic_id == topic_id.0);
    Ok(Some(((key.group.to_string(), topic_id, key.partition), value.as_ref().map(Progress::of_consumer_group))))
}

fn versioned<M: Message>(bytes: Bytes) -> Result<M, DecodeError> {
    let mut reader = Reader::new(bytes);
    let version = reader.i16()?;
    M::decode(&mut reader, version)
}

/// Leaves out the partitions for which the group has an offset, so that a second run never moves
/// it back. Returns whether any were left.
async fn commit(client: &Client, kind: Kind, group: &str, mut progress: GroupProgress) -> Result<bool, ClientError> {
    let present: Result<Vec<TopicPartition>, ClientError> = match kind {
        Kind::Consumer => client.committed_offsets(group).await.map(|present| present.into_keys().collect()),
        Kind::Share => client
            .share_offsets(group)
            .await
            .map(|present| present.into_iter().filter_map(|(at, offset)| offset.start.map(|_| at)).collect()),
    };
    match present {
        Ok(present) => present.iter().for_each(|at| _ = progress.remove(at)),
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {}
        Err(error) => return Err(error),
    }
    let offsets: Offsets = progress.iter().map(|(at, progress)| (at.clone(), progress.offset)).collect();
    let positions = progress.into_iter().map(|(at, Progress { offset, finished, history })| {
        (at, SharePosition { start: offset, finished, log_epoch: history.epoch().map(|epoch| epoch.0) })
    });
    match kind {
        _ if offsets.is_empty() => return Ok(false),
        Kind::Consumer => client.alter_offsets(group, &offsets).await?,
        Kind::Share => client.write_share_offsets(group, positions.collect(), false).await?,
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    /// A log is the leader epoch of each record, which with the offset identifies the record.
    #[test]
    fn a_restored_offset_is_that_of_the_first_record_that_the_group_has_not_processed() {
        for seed in 0..500 {
            let mut rng = StdRng::seed_from_u64(seed);
            let mut epoch = 0;
            let mut log = Vec::<i32>::new();
            let mut processed = Vec::new();
            for _ in 0..rng.random_range(0..30) {
                match rng.random_range(0..5) {
                    0 | 1 => log.extend(vec![epoch; rng.random_range(1..5)]),
                    2 => processed = log[..rng.random_range(0..=log.len())].to_vec(),
                    3 => epoch += 1,
                    _ => {
                        log.truncate(log.len().saturating_sub(rng.random_range(1..8)));
                        epoch += 1;
                    }
                }
            }
            // The backup may lack the newest records.
            log.truncate(log.len().saturating_sub(rng.random_range(0..3)));
            let mut progress = Progress::of_consumer_group(&OffsetCommitValue {
                offset: processed.len() as Offset,
                leader_epoch: processed.last().copied().unwrap_or(-1),
                ..Default::default()
            });
            let end_of = async |wanted: LeaderEpoch| {
                let end = log.partition_point(|epoch| *epoch <= wanted.0);
                Ok(Some((log[..end].last().copied().map_or(wanted, LeaderEpoch), end as Offset)))
            };
            progress.truncate_to_log(LeaderEpoch(epoch + 1), end_of).now_or_never().unwrap().unwrap();
            let common = log.iter().zip(&processed).take_while(|(kept, processed)| kept == processed).count();
            assert_eq!(progress.offset, common as Offset, "seed {seed}: {processed:?} of {log:?}");
        }
    }
}
