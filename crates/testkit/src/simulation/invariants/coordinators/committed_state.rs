use std::collections::BTreeMap;

use bytes::Bytes;
use raftsman_broker::sim::SteppedCoordinator;
use raftsman_coordinator::runtime::{Machine, Record as _};
use raftsman_metadata::MetadataImage;
use raftsman_records::split_batches;
use raftsman_types::{LeaderEpoch, Offset, TopicIdPartition};

use crate::simulation::invariants::violation::{Checked, Violation};

/// The state that the product's replay builds from all committed records in one coordinator topic.
#[derive(Debug)]
pub(crate) struct CommittedState<M: Machine> {
    states: BTreeMap<TopicIdPartition, M::State>,
    /// Epoch and incarnation of the shards that have been checked.
    seen: BTreeMap<(i32, TopicIdPartition), (LeaderEpoch, u64)>,
}

impl<M: Machine> Default for CommittedState<M> {
    fn default() -> CommittedState<M> {
        CommittedState { states: BTreeMap::new(), seen: BTreeMap::new() }
    }
}

impl<M: Machine> CommittedState<M> {
    /// The committed state of a partition.
    pub fn of(&self, at: TopicIdPartition) -> Option<&M::State> {
        self.states.get(&at)
    }

    pub fn all(&self) -> impl Iterator<Item = &M::State> {
        self.states.values()
    }

    /// Forgets a node's shards, so that those of its next process are checked again.
    pub fn process_ended(&mut self, node: i32) {
        self.seen.retain(|(of, _), _| *of != node);
    }

    /// Replays the newly committed offsets `from..upto` of a partition, and passes each record to
    /// `note`.
    pub fn committed(
        &mut self,
        at: TopicIdPartition,
        (from, upto): (Offset, Offset),
        chunks: &[Bytes],
        mut note: impl FnMut(&M::Record),
    ) -> Checked {
        let unreadable =
            |why: String| Violation::new("coordinators' topics are readable", format!("{} {at}: {why}", M::TOPIC));
        for batch in chunks.iter().flat_map(|chunk| split_batches(chunk.clone(), false)) {
            let batch = batch.map_err(|error| unreadable(error.to_string()))?;
            if batch.base_offset() < from || batch.last_offset() >= upto {
                continue;
            }
            for record in batch.records() {
                let record = record.map_err(|error| unreadable(error.to_string()))?;
                let decoded = M::Record::decode(record.key.unwrap_or_default(), record.value);
                let decoded = decoded.map_err(|error| unreadable(error.to_string()))?;
                let decoded = decoded.ok_or_else(|| unreadable(format!("{} is of no known kind", record.offset)))?;
                note(&decoded);
                M::replay(self.states.entry(at).or_default(), &decoded);
            }
        }
        Ok(())
    }

    /// Checks that each shard that a coordinator has just loaded equals the committed state.
    /// `is_read` tells whether the observer has read all committed records of a partition.
    pub fn coordinator_stepped(
        &mut self,
        node: i32,
        coordinator: &SteppedCoordinator<M>,
        image: &MetadataImage,
        is_read: impl Fn(TopicIdPartition) -> bool,
    ) -> Checked {
        let (mut checked, nothing) = (Ok(()), M::State::default());
        coordinator.inspect(|at, epoch, incarnation, loaded| {
            let mark = (epoch, incarnation);
            if checked.is_err() || self.seen.insert((node, at), mark) == Some(mark) {
                return;
            }
            let is_newest = image.partition(at).is_some_and(|partition| partition.leader_epoch == epoch);
            let committed = self.states.get(&at).unwrap_or(&nothing);
            if is_newest && is_read(at) && loaded != committed {
                let what = format!("{} {at}: broker {node}: loaded {loaded:?}, committed {committed:?}", M::TOPIC);
                checked = Err(Violation::new("a new coordinator loads what was committed", what));
            }
        });
        checked
    }
}
