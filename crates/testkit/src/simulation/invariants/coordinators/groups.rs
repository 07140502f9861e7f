use std::collections::BTreeMap;

use bytes::Bytes;
use raftsman_broker::sim::SteppedGroups;
use raftsman_coordinator::groups::{Groups, Record, State};
use raftsman_coordinator::runtime::{Record as _, Stored, partition_for};
use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_records::split_batches;
use raftsman_types::{LeaderEpoch, Offset, ProducerId, TopicIdPartition};

use super::{commit_order, generation_fence, group_rebuilt, sole_assignment};
use crate::simulation::invariants::logs::marker::LoggedMarker;
use crate::simulation::invariants::violation::{Checked, Violation};

pub(crate) const OFFSETS_TOPIC: &str = "__consumer_offsets";

/// An offset commit in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LoggedCommit {
    /// The offset of its record in the offsets topic.
    pub place: Offset,
    /// The offset that was committed.
    pub offset: Offset,
}

/// The state that the product's replay builds from all committed records about groups. Coordinators
/// are checked against it.
#[derive(Debug, Default)]
pub(crate) struct GroupTruth {
    states: BTreeMap<TopicIdPartition, Stored<Groups>>,
    /// All commits by group and partition, and then by their unique metadata string.
    commits: BTreeMap<(Str, i32), BTreeMap<Str, LoggedCommit>>,
    /// The metadata string of the commit that took effect last, by group and partition.
    latest: BTreeMap<(Str, i32), Str>,
    /// Epoch and incarnation of the shards that have been checked.
    seen: BTreeMap<(i32, TopicIdPartition), (LeaderEpoch, u64)>,
}

impl GroupTruth {
    /// The committed state of a partition of the offsets topic.
    pub fn state(&self, at: TopicIdPartition) -> Option<&State> {
        self.states.get(&at).map(Stored::state)
    }

    /// The offset that a group has stored for a partition of a topic.
    pub fn stored_offset(&self, image: &MetadataImage, group: &Str, topic: &str, partition: i32) -> Option<Offset> {
        let offsets = image.topic_by_name(OFFSETS_TOPIC)?;
        let home = partition_for(group, offsets.partitions.len() as i32);
        let state = self.state(TopicIdPartition { topic_id: offsets.id, partition: home })?;
        let value = state.group(group)?.offsets.get(&Str::copy_from(topic))?.get(&partition)?;
        Some(value.offset)
    }

    /// Looks up a commit by its metadata string.
    pub fn commit(&self, group: &Str, partition: i32, text: &Str) -> Option<LoggedCommit> {
        self.commits.get(&(group.clone(), partition))?.get(text).copied()
    }

    /// Forgets a node's shards, so that those of its next process are checked again.
    pub fn process_ended(&mut self, node: i32) {
        self.seen.retain(|(of, _), _| *of != node);
    }

    /// Checks and replays the newly committed offsets `from..upto` of a partition of the offsets
    /// topic.
    pub fn committed(&mut self, at: TopicIdPartition, (from, upto): (Offset, Offset), chunks: &[Bytes]) -> Checked {
        let unreadable = |why: String| Violation::new("the offsets topic is readable", format!("{at}: {why}"));
        for batch in chunks.iter().flat_map(|chunk| split_batches(chunk.clone(), false)) {
            let batch = batch.map_err(|error| unreadable(error.to_string()))?;
            if batch.base_offset() < from || batch.last_offset() >= upto {
                continue;
            }
            if let Some(marker) = LoggedMarker::of(at, &batch)? {
                let stored = self.states.entry(at).or_default();
                for record in stored.end_transaction(marker.producer.id, marker.end) {
                    self.note(marker.offset, &record)?;
                }
                continue;
            }
            let transaction = batch.is_transactional().then(|| batch.header().producer_id);
            for record in batch.records() {
                let record = record.map_err(|error| unreadable(error.to_string()))?;
                let decoded = Record::decode(record.key.unwrap_or_default(), record.value);
                let decoded = decoded.map_err(|error| unreadable(error.to_string()))?;
                let decoded = decoded.ok_or_else(|| unreadable(format!("{} is of no known kind", record.offset)))?;
                self.replay(at, record.offset, &decoded, transaction)?;
            }
        }
        Ok(())
    }

    fn replay(
        &mut self,
        at: TopicIdPartition,
        place: Offset,
        record: &Record,
        transaction: Option<ProducerId>,
    ) -> Checked {
        let stored = self.states.entry(at).or_default();
        generation_fence::check(stored.state(), place, record)?;
        sole_assignment::check(stored.state(), place, record)?;
        if stored.replay(record, transaction) {
            self.note(place, record)?;
        }
        Ok(())
    }

    /// Registers and checks a record that takes effect now.
    fn note(&mut self, place: Offset, record: &Record) -> Checked {
        let Record::Offset { group, partition, value: Some(value), .. } = record else { return Ok(()) };
        let commit = LoggedCommit { place, offset: value.offset };
        let commits = self.commits.entry((group.clone(), *partition)).or_default();
        if let Some(text) = self.latest.insert((group.clone(), *partition), value.metadata.clone()) {
            commit_order::check(group, (&text, commits[&text]), (&value.metadata, commit))?;
        }
        commits.insert(value.metadata.clone(), commit);
        Ok(())
    }

    /// Checks the shards that a coordinator has just loaded. `is_read` tells whether the observer
    /// has read all committed records of a partition.
    pub fn coordinator_stepped(
        &mut self,
        node: i32,
        coordinator: &SteppedGroups,
        image: &MetadataImage,
        is_read: impl Fn(TopicIdPartition) -> bool,
    ) -> Checked {
        let mut checked = Ok(());
        coordinator.inspect(|at, epoch, incarnation, state| {
            let mark = (epoch, incarnation);
            if checked.is_err() || self.seen.insert((node, at), mark) == Some(mark) {
                return;
            }
            let is_newest = image.partition(at).is_some_and(|partition| partition.leader_epoch == epoch);
            if is_newest && is_read(at) {
                checked = group_rebuilt::check(node, at, state, self.states.get(&at).map(Stored::state));
            }
        });
        checked
    }
}
