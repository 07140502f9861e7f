//! The share coordinator's state machine, which stores the delivery state of share groups in `__share_group_state`
//! (KIP-932).
//!
//! The leader of a partition keeps a [`SharePartition`](crate::share_partition::SharePartition) for each group that
//! reads the partition, and persists its delivery state here for the next leader. There is one [`Stored`] value for
//! each group and partition. Two epochs fence stale writers: the partition's leader epoch, and the state epoch, which
//! is bumped when an administrator resets the start offset.
//!
//! A partition's log can lose records that a state refers to. Each write therefore has an [`EpochHistory`], which
//! a reader of the state in a later leader epoch compares with the log.
//!
//! Records have Kafka's format. A small state is always written as a ShareSnapshot record. A large state also gets
//! ShareUpdate records between its snapshots. Each update has all changes since the snapshot, because compaction keeps
//! only the last update. Updates that Kafka wrote have only the changes since the previous record. Such updates are
//! also replayed, and [`Action::Rewrite`] replaces them with a snapshot.

mod batch;
mod decide;
mod history;
#[cfg(test)]
mod history_tests;
mod merge;
mod record;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_types::{ErrorCode, Offset, TopicId, Uuid};
use rand::Rng;

use crate::runtime::{self, Budget, Deadlines, Demand, Input, Machine, Origin, Priority, RequestId};
pub(crate) use batch::AVAILABLE;
pub use batch::{ACKNOWLEDGED, ARCHIVED, ARCHIVING, StateBatch};
pub use history::{EpochEnd, EpochHistory, LogComparison};
pub use record::{Record, Update, Value};

/// How long to wait after loading before removing the state of deleted topics. The delay lets this broker's metadata
/// catch up, so that a new topic is not mistaken for a deleted one.
const SWEEP_AFTER: Duration = Duration::from_secs(600);
/// The start offset of a partition that the group has not read yet.
pub const NOT_BEGUN: Offset = -1;

/// Identifies a share partition: a topic partition and a share group. Keys are ordered by topic first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key {
    pub topic: Uuid,
    pub partition: i32,
    pub group: Str,
}

/// The persisted delivery state of a share partition, as in Kafka's ShareSnapshot record.
#[derive(Debug, Clone, PartialEq)]
pub struct Stored {
    /// Incremented with each ShareSnapshot record of this share partition.
    pub snapshot_epoch: i32,
    pub state_epoch: i32,
    pub leader_epoch: i32,
    /// Identifies the log that `start` and `batches` refer to.
    pub history: EpochHistory,
    /// The offset of the first record that is neither acknowledged nor archived, or [`NOT_BEGUN`].
    pub start: Offset,
    /// The number of acknowledged or archived records from `start` on; -1 if unknown.
    pub finished_count: i32,
    pub created_ms: i64,
    pub written_ms: i64,
    /// The number of unfinished offsets that were deleted from the log since the last offset reset.
    pub removed_count: i64,
    /// When `removed_count` last rose.
    pub removed_ms: i64,
    pub batches: Vec<StateBatch>,
    /// The batches that ShareUpdate records have changed since the last snapshot. They are already merged into
    /// `batches`. `None` if there was no update.
    pub updates: Option<Vec<StateBatch>>,
}

impl Stored {
    /// The acknowledged and archived records from `start` on, in order. No two ranges are adjacent.
    pub fn finished_ranges(&self) -> Vec<Range<Offset>> {
        let mut batches = self.batches.clone();
        batches.retain(|batch| matches!(batch.state, ACKNOWLEDGED | ARCHIVED) && batch.last >= self.start);
        let runs = batches.chunk_by(|a, b| a.last == b.first - 1);
        runs.map(|run| run[0].first.max(self.start)..run[run.len() - 1].last.saturating_add(1)).collect()
    }

    /// The state without the offsets from `end` on.
    #[must_use]
    pub fn truncated(&self, end: Offset) -> Stored {
        let kept = self.batches.iter().filter(|batch| batch.first < end);
        let batches = Vec::from_iter(kept.map(|batch| StateBatch { last: batch.last.min(end - 1), ..*batch }));
        let finished_count = if self.start == NOT_BEGUN { -1 } else { merge::finished_count(&batches) };
        Stored { start: self.start.min(end), finished_count, batches, ..self.clone() }
    }

    /// The number of unfinished offsets below `end`.
    pub fn unfinished_below(&self, end: Offset) -> i64 {
        if self.start <= NOT_BEGUN || end <= self.start {
            return 0;
        }
        let finished = self.finished_ranges().into_iter().map(|range| range.end.min(end) - range.start.min(end));
        end - self.start - finished.sum::<i64>()
    }
}

/// The state before the first write.
impl Default for Stored {
    fn default() -> Stored {
        Stored {
            snapshot_epoch: 0,
            state_epoch: 0,
            leader_epoch: 0,
            history: EpochHistory::default(),
            start: NOT_BEGUN,
            finished_count: -1,
            created_ms: 0,
            written_ms: 0,
            removed_count: 0,
            removed_ms: 0,
            batches: Vec::new(),
            updates: None,
        }
    }
}

/// The share states in one partition of `__share_group_state`.
pub type State = BTreeMap<Key, Arc<Stored>>;

/// A request about one partition of one group.
#[derive(Debug, Clone, PartialEq)]
pub struct Request {
    pub key: Key,
    pub action: Action,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Action {
    /// Resets the state to the given start offset.
    Initialize { state_epoch: i32, start: Offset, history: EpochHistory },
    /// Reads the whole state for a new leader, and fences earlier leaders.
    Read { leader_epoch: i32 },
    /// Persists a change that the partition leader has made.
    Write(Change),
    /// Deletes the share partition's state.
    Delete,
    /// Reads the state without fencing any leader, for callers that need only a summary such as the start offset.
    Summarize,
    /// Writes the current state, if any, as a new snapshot, so that the share partition's earlier records can be
    /// deleted. Only the coordinator's own broker sends this request.
    Rewrite,
}

/// An update of a share partition's state, sent by the partition leader.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Change {
    pub state_epoch: i32,
    pub leader_epoch: i32,
    /// Identifies the log that the change refers to.
    pub history: EpochHistory,
    /// The first offset that the log has lost. If the stored state has an earlier leader epoch than `history`, its
    /// offsets from this one on are dropped before the change is merged. Because of that condition, a repeated or late
    /// request drops nothing.
    pub lost_from: Option<Offset>,
    /// The new start offset, or -1 if unchanged.
    pub start: Offset,
    /// The number of acknowledged or archived records. The value -1 together with a non-negative `start` has a special
    /// meaning: replace the stored state instead of merging into it. A partition leader sends that if the stored state
    /// refers to records that its log has lost. `lost_from` takes precedence, but releases before 0.6.0 ignore it.
    pub finished_count: i32,
    /// The log start offset if it has passed unfinished records, and otherwise 0.
    pub log_start: Offset,
    /// The batches to merge into the stored state. Each record keeps its most advanced state.
    pub batches: Vec<StateBatch>,
}

impl Change {
    fn replaces_all(&self) -> bool {
        self.finished_count < 0 && self.start >= 0 && self.lost_from.is_none()
    }
}

/// The share partition's state after the request, or `None` if the state was deleted or does not exist.
pub type Reply = Result<Option<Arc<Stored>>, ErrorCode>;

/// The share coordinator's state machine. Its only in-memory state is the cluster metadata.
#[derive(Debug, Default)]
pub struct ShareState {
    image: Arc<MetadataImage>,
}

type EventContext<'a> = runtime::EventContext<'a, ShareState>;

/// The timer that removes the share state of deleted topics. It fires once, `SWEEP_AFTER` after loading.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Sweep;

/// The type of calls to other brokers. It has no variants, because the share coordinator makes no such calls.
#[derive(Debug)]
pub enum NoCall {}

impl Machine for ShareState {
    const TOPIC: &'static str = "__share_group_state";

    type Config = ();
    type Record = Record;
    type State = State;
    type Request = Request;
    type Reply = Reply;
    type Call = NoCall;
    type CallResult = NoCall;
    type Timer = Sweep;

    fn replay(state: &mut State, record: &Record) {
        match &record.value {
            Value::Snapshot(stored) => drop(state.insert(record.key.clone(), Arc::clone(stored))),
            Value::Update(update) => {
                // Ignore an update whose snapshot is no longer in the log. Nothing is lost: a snapshot is removed from
                // the log only if the state was deleted, or if a newer snapshot follows.
                let stored = state.get_mut(&record.key);
                if let Some(stored) = stored.filter(|stored| update.snapshot_epoch >= stored.snapshot_epoch) {
                    *stored = Arc::new(merge::updated(stored, update));
                }
            }
            Value::Tombstone => drop(state.remove(&record.key)),
        }
    }

    fn footprint(state: &State, record: &Record) -> Option<(Budget, usize)> {
        let stored = state.get(&record.key)?;
        let batches = stored.batches.len() + stored.updates.as_ref().map_or(0, Vec::len);
        Some((Budget::Offsets, record.key.bytes() + batches * size_of::<StateBatch>()))
    }

    /// New share partitions may use the reserve, because the group coordinator has already admitted their group.
    /// Writes are always admitted, because the partition leader limits the records in flight.
    fn demand(&self, state: &State, _origin: &Origin, request: &Request) -> Option<Demand> {
        let creates = matches!(request.action, Action::Initialize { .. } | Action::Read { .. });
        (creates && !state.contains_key(&request.key)).then(|| Demand {
            budget: Budget::Offsets,
            priority: Priority::Admitted,
            bytes: request.key.bytes(),
            held: 0,
            error: ErrorCode::ThrottlingQuotaExceeded,
        })
    }

    fn load(ctx: &mut EventContext<'_>) -> ShareState {
        ctx.deadlines.set(ctx.now.monotonic + SWEEP_AFTER, &Str::default(), Sweep);
        ShareState::default()
    }

    fn step(&mut self, ctx: &mut EventContext<'_>, input: Input<'_, ShareState>, _rng: &mut dyn Rng) {
        match input {
            Input::Request(origin, request) => {
                ctx.depend_on([request.key.clone()]);
                let (records, reply) = decide::decide(ctx.state, ctx.now.wall, request);
                ctx.write(records);
                ctx.reply(origin.request, reply);
            }
            Input::TopicsDeleted(topics) => {
                self.forget_topics(ctx, topics.iter().map(|topic| topic.id));
            }
            Input::TopicsChanged(image) => {
                let before = std::mem::replace(&mut self.image, Arc::clone(image));
                if !ctx.state.is_empty() {
                    self.forget_topics(ctx, before.deleted_topics.keys().map(|id| id.0));
                }
            }
            Input::Timer(_, Sweep) => {
                let all = ctx.state.keys();
                forget(ctx, all.filter(|key| self.is_gone(key.topic)));
            }
            Input::CallResult(response) => match response {},
        }
    }

    fn replayed(&mut self, _record: &Record, _deadlines: &mut Deadlines<Sweep>) {}

    fn abandon(&mut self) -> Vec<RequestId> {
        Vec::new()
    }
}

impl ShareState {
    /// Whether a topic neither exists nor can be undeleted.
    fn is_gone(&self, topic: Uuid) -> bool {
        self.image.topic(TopicId(topic)).is_none() && !self.image.deleted_topics.contains_key(&TopicId(topic))
    }

    /// Removes the share state of those of `topics` that are gone.
    fn forget_topics(&self, ctx: &mut EventContext<'_>, topics: impl Iterator<Item = Uuid>) {
        let state = ctx.state;
        let gone: BTreeSet<Uuid> = topics.filter(|topic| self.is_gone(*topic)).collect();
        forget(ctx, gone.into_iter().flat_map(|topic| keys_of(state, topic)));
    }
}

impl Key {
    /// Estimates the memory of a share partition without batches, here and on the partition leader.
    fn bytes(&self) -> usize {
        1_536 + 2 * self.group.len()
    }

    /// The coordinator key in Kafka's format, which selects the partition of `__share_group_state`.
    pub fn name(&self) -> String {
        format!("{}:{}:{}", self.group, self.topic, self.partition)
    }
}

fn keys_of(state: &State, topic: Uuid) -> impl Iterator<Item = &Key> {
    let first = Key { topic, partition: i32::MIN, group: Str::default() };
    state.range(first..).map(|(key, _)| key).take_while(move |key| key.topic == topic)
}

fn forget<'a>(ctx: &mut EventContext<'_>, keys: impl Iterator<Item = &'a Key>) {
    let state = ctx.state;
    ctx.write(keys.flat_map(|key| decide::replace(state, key, Value::Tombstone)).collect());
}
