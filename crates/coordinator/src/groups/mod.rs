//! Groups and the offsets committed for them: the state machine behind `__consumer_offsets`.
//!
//! Members of a [`classic`] group divide the partitions themselves. Only the resulting generation is stored; sessions
//! and the current rebalance are in memory. For [`consumer`] groups (KIP-848), [`share`] groups (KIP-932) and
//! [`streams`] groups (KIP-1071), all members and assignments are stored, but timers are not. Functions in `offsets`
//! read the state and return the records to write; they never modify the state.
//!
//! The modules for the group types depend on `config`, `state` and `request`, never the reverse.
//!
//! Reading order: [`Request`], [`State`], `serve`, `classic`, `consumer`, `offsets`.

mod classic;
mod commits;
mod config;
mod connections;
mod consumer;
mod consumer_protocol;
mod deleted_topics;
mod demand;
mod expiry;
mod known_member;
mod offset_updates;
mod offsets;
mod pace;
mod rebalances;
mod recreated_topics;
mod rejection;
mod report;
mod request;
mod roster;
mod serve;
mod share;
mod state;
mod streams;
mod topic_changes;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_settings::node::OFFSETS_RETENTION_MINUTES;
use raftsman_types::{ErrorCode, MonotonicTime, Uuid};
use rand::Rng;

use crate::CoordinatorMetrics;
use crate::runtime::{self, Budget, Deadlines, Demand, ExpirySchedule, Input, Machine, Origin, Record as _, RequestId};
use classic::Group;
pub use config::{Assignor, Bounded, ConsumerGroupConfig, CoordinatorConfig, ShareGroupConfig, StreamsGroupConfig};
use connections::{OffsetWriters, RecentClients};
pub use consumer::Wait;
use consumer::{MemberOf, MemberTimers};
use deleted_topics::DeletedTopics;
use offset_updates::{OffsetUpdates, changed_topics};
use rebalances::Rebalances;
pub use request::{Reply, Request, ShareGroupTopics, ShareTopicsChange, Subscriber};
pub use share::NewSharePartitions;
use share::WatchedGroups;
pub use state::consumer::{Change, ConsumerGroup, Current};
pub use state::share::{ShareChange, ShareGroup, ShareMember};
pub use state::streams::{Change as StreamsChange, Role, StreamsGroup, Task, Tasks};
pub use state::{Record, RecordKey, State, StoredGroup, Subject};
use streams::SoftState;
pub use streams::TopicsToCreate;
use topic_changes::TopicChanges;

/// The in-memory state of one partition's groups.
#[derive(Debug, Default)]
pub struct Groups {
    classic: HashMap<Str, Group>,
    member_timers: MemberTimers,
    offset_writers: OffsetWriters,
    recent_clients: RecentClients,
    rebalances: Rebalances,
    expiry: ExpirySchedule,
    /// The latest cluster metadata, used to look up topics and per-group settings.
    image: Arc<MetadataImage>,
    /// Whether a metadata image has arrived since this partition was loaded.
    has_image: bool,
    topic_changes: TopicChanges,
    deleted_topics: DeletedTopics,
    offset_updates: OffsetUpdates,
    /// Consumer groups in which a departed member's partitions are still unassigned.
    orphaned: HashSet<Str>,
    streams: HashMap<Str, SoftState>,
    /// For each share group with a [`Call::InitializeSharePartitions`] in flight, the time at which the call times out.
    share_initializations: HashMap<Str, MonotonicTime>,
    share_groups: WatchedGroups,
}

type EventContext<'a> = runtime::EventContext<'a, Groups>;
/// The result of replaying the partition's log.
type Stored = runtime::Stored<Groups>;

/// The timers of the group coordinator.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// The rebalance's join phase ends.
    Join,
    /// The deadline for the members of a classic group to send SyncGroup.
    Sync,
    /// A classic member's session ends.
    Session(Str),
    /// A member id that was handed out in a MEMBER_ID_REQUIRED response expires, because no client has joined with it.
    Pending(Str),
    /// A deadline of a member of a consumer, share or streams group.
    Member(Str, Wait),
    /// Scans for expired offsets. Every timer is set under a group id, and this timer's group id is where the scan
    /// starts.
    Expiry,
    /// Retries a group's cleanup after a topic deletion, because the log rejected the cleanup's records.
    DeletedTopics,
    /// Retries the update of a group's offsets after its topics have changed, because the log rejected the records.
    OffsetUpdate,
    /// Stores the start offsets of partitions that were added to a queue's topics.
    AddedPartitions,
}

/// Requests that groups send to other nodes.
#[derive(Debug, Clone, PartialEq)]
pub enum Call {
    /// Create the internal topics of a streams group.
    CreateTopics(TopicsToCreate),
    /// Asks the share coordinator to set a share group's start offset to the beginning of each new partition.
    InitializeSharePartitions(NewSharePartitions),
}

/// The results of [`Call`]s.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CallResult {
    /// The result of creating a streams group's internal topics. `failure` holds the reason if the creation failed.
    TopicsCreated { group_id: Str, failure: Option<String> },
    /// The share partitions whose start offsets were stored. Partitions that failed to initialize are omitted.
    SharePartitionsInitialized(NewSharePartitions),
}

impl Machine for Groups {
    const TOPIC: &'static str = "__consumer_offsets";

    type Config = CoordinatorConfig;
    type Record = Record;
    type State = State;
    type Request = Request;
    type Reply = Reply;
    type Call = Call;
    type CallResult = CallResult;
    type Timer = Timer;

    fn replay(state: &mut State, record: &Record) {
        state.replay(record);
    }

    fn footprint(state: &State, record: &Record) -> Option<(Budget, usize)> {
        let (budget, group) = match record.subject() {
            Subject::Members(group) => (Budget::Groups, group),
            Subject::Offsets(group) => (Budget::Offsets, group),
        };
        Some((budget, state.bytes(&group, budget)))
    }

    fn demand(&self, state: &State, origin: &Origin, request: &Request) -> Option<Demand> {
        self.demand_of(state, origin, request)
    }

    fn expected_demand(&self, state: &State, request: &Request) -> Option<Demand> {
        self.first_offset_demand(state, request)
    }

    /// Builds the in-memory state of all stored groups. Each member's session timeout starts now.
    fn load(ctx: &mut EventContext<'_>) -> Groups {
        let mut groups = Groups::default();
        for (id, stored) in ctx.state.groups() {
            groups.load_group(ctx, id, stored);
        }
        groups.schedule_expiry(ctx, None);
        groups
    }

    fn step(&mut self, ctx: &mut EventContext<'_>, input: Input<'_, Groups>, rng: &mut dyn Rng) {
        self.deleted_topics.start_turn();
        self.offset_updates.start_turn();
        self.offset_writers.prune(ctx.stored);
        match input {
            Input::Request(origin, request) => self.serve(ctx, origin, request, rng),
            Input::Timer(first, Timer::Expiry) => self.expire_offsets(ctx, &first),
            Input::Timer(group_id, Timer::DeletedTopics) => self.deleted_topics.retry(ctx, &self.image, &group_id),
            Input::Timer(group_id, Timer::OffsetUpdate) => self.offset_updates.retry(ctx, &self.image, &group_id),
            Input::Timer(group_id, Timer::AddedPartitions) => self.start_added_partitions(ctx, &group_id),
            Input::Timer(group_id, timer) => self.on_group_timer(ctx, &group_id, &timer),
            Input::TopicsDeleted(topics) => self.deleted_topics.note(ctx, &self.image, topics),
            Input::TopicsChanged(image) => self.on_topics_changed(ctx, image),
            Input::CallResult(CallResult::TopicsCreated { group_id, failure }) => {
                self.on_topics_created(ctx, &group_id, failure)
            }
            Input::CallResult(CallResult::SharePartitionsInitialized(done)) => {
                self.on_share_partitions_initialized(ctx, done)
            }
        }
    }

    fn only_reads(request: &Request) -> bool {
        matches!(
            request,
            Request::OffsetFetch(_)
                | Request::StableOffsetFetch(_)
                | Request::DescribeGroup(_)
                | Request::DescribeConsumerGroup(_)
                | Request::DescribeShareGroup(_)
                | Request::DescribeStreamsGroup(_)
                | Request::ListGroups
        )
    }

    fn replayed(&mut self, record: &Record, deadlines: &mut Deadlines<Timer>) {
        match record {
            Record::Group { group, value: None } => {
                if let Some(mut group) = self.classic.remove(group) {
                    group.cancel_timers(deadlines);
                }
            }
            Record::Consumer { group, change: Change::Subscription(member, None) } => {
                self.member_timers.forget(deadlines, MemberOf(group, member));
            }
            Record::Share { group, change: ShareChange::Subscription(member, None) } => {
                self.member_timers.forget(deadlines, MemberOf(group, member));
            }
            Record::Share { group, change: ShareChange::Topics(Some(_)) } => self.share_groups.insert(group),
            Record::Streams { group, change: StreamsChange::Member(member, None) } => {
                self.member_timers.forget(deadlines, MemberOf(group, member));
            }
            Record::Consumer { group, change: Change::Epoch(None) }
            | Record::Share { group, change: ShareChange::Epoch(None) }
            | Record::Streams { group, change: StreamsChange::Epoch(None) } => {
                self.topic_changes.forget(group);
                self.orphaned.remove(group);
                self.rebalances.remove(group);
                self.streams.remove(group);
                self.share_initializations.remove(group);
                self.share_groups.remove(group);
            }
            _ => {}
        }
    }

    /// Handles a write that the log rejected. If the write followed a change of topics, schedules a retry.
    /// Otherwise reloads the group from the stored state, to undo changes that were made in memory before the write.
    /// Only classic groups and conversions between group protocols make such changes.
    fn rejected(&mut self, ctx: &mut EventContext<'_>, subject: &Subject) -> Vec<RequestId> {
        if self.deleted_topics.retry_later(ctx, subject) {
            return Vec::new();
        }
        let id = match subject {
            Subject::Members(id) => id,
            Subject::Offsets(id) => {
                self.offset_updates.retry_later(ctx, id);
                return Vec::new();
            }
        };
        let mut waiting = Vec::new();
        if let Some(mut group) = self.classic.remove(id) {
            group.cancel_timers(ctx.deadlines);
            waiting.extend(group.waiting());
        }
        if let Some(stored) = ctx.state.group(id) {
            self.load_group(ctx, id, stored);
        }
        waiting
    }

    fn topics(state: &State) -> BTreeSet<(Str, Uuid)> {
        state.topics()
    }

    fn too_large(records: &[Record]) -> ErrorCode {
        let are_offsets = records.iter().all(|record| matches!(record, Record::Offset { .. }));
        if are_offsets { ErrorCode::InvalidCommitOffsetSize } else { ErrorCode::UnknownServerError }
    }

    fn count(records: &[Record], metrics: &CoordinatorMetrics) {
        for record in records {
            match record {
                Record::Offset { value: Some(_), .. } => metrics.offset_commits.add(1),
                Record::Group { value: Some(group), .. } if !group.members.is_empty() => metrics.rebalances.add(1),
                _ if report::starts_epoch(record) => metrics.rebalances.add(1),
                _ => {}
            }
        }
    }

    fn abandon(&mut self) -> Vec<RequestId> {
        self.member_timers.clear();
        self.streams.clear();
        self.classic.drain().flat_map(|(_, group)| Vec::from_iter(group.waiting())).collect()
    }
}

impl Groups {
    /// Builds a group's in-memory state from what is stored. Each member's session timeout starts now.
    fn load_group(&mut self, ctx: &mut EventContext<'_>, id: &Str, stored: &StoredGroup) {
        if let Some(group) = stored.consumer.as_ref().filter(|group| group.exists()) {
            self.start_consumer_timers(ctx, id, group);
        } else if let Some(group) = stored.share.as_ref().filter(|group| group.exists()) {
            self.start_share_timers(ctx, id, group);
            self.share_groups.insert(id);
        } else if let Some(group) = stored.streams.as_ref().filter(|group| group.exists()) {
            self.start_streams_timers(ctx, id, group);
        } else if let Some(metadata) = &stored.metadata {
            let group = self.classic.entry(id.clone()).or_insert_with(|| Group::restore(id.clone(), metadata, ctx));
            group.update_charge(ctx.budgets);
            self.check_restored_group(ctx, id);
        }
    }

    /// Installs a new metadata image. Members see its effects with their next heartbeats. The first image after loading
    /// also restarts all session timers, because they were set before the groups' own session timeouts were known.
    fn on_topics_changed(&mut self, ctx: &mut EventContext<'_>, image: &Arc<MetadataImage>) {
        self.topic_changes.note(&self.image, image);
        let before = std::mem::replace(&mut self.image, Arc::clone(image));
        if std::mem::replace(&mut self.has_image, true) {
            let changed = changed_topics(&before, image);
            self.offset_updates.check_changed(ctx, &before, image, &changed);
            self.restart_classic_readers(ctx, &changed);
        } else {
            for (id, stored) in ctx.state.groups() {
                self.load_group(ctx, id, stored);
            }
            self.offset_updates.check_all(ctx, image);
        }
        self.share_groups.schedule(ctx, image);
        let retention_ms = image.cluster_setting(OFFSETS_RETENTION_MINUTES).map(|minutes| i64::from(minutes) * 60_000);
        self.expiry.set_dynamic_retention(ctx.deadlines, Timer::Expiry, ctx.now.monotonic, retention_ms);
    }

    fn on_member_timer(&mut self, ctx: &mut EventContext<'_>, group_id: &Str, member_id: &Str, wait: Wait) {
        ctx.depend_on([Subject::Members(group_id.clone())]);
        self.member_timers.cancel(ctx.deadlines, MemberOf(group_id, member_id), wait);
        if streams::streams_group(ctx.state, group_id).is_some() {
            self.expire_streams_member(ctx, group_id, member_id, wait);
        } else if consumer::consumer_group(ctx.state, group_id).is_some() {
            self.expire_consumer_member(ctx, group_id, member_id, wait);
        } else {
            self.expire_share_member(ctx, group_id, member_id);
        }
    }

    fn on_classic_timer(&mut self, ctx: &mut EventContext<'_>, group_id: &Str, timer: &Timer) {
        ctx.depend_on([Subject::Members(group_id.clone())]);
        let Some(group) = self.classic.get_mut(group_id) else { return };
        match timer {
            Timer::Join => group.on_join_timeout(ctx),
            Timer::Sync => group.on_sync_timeout(ctx),
            Timer::Session(member_id) => group.on_session_timeout(ctx, member_id),
            Timer::Pending(member_id) => group.on_pending_timeout(ctx, member_id),
            Timer::Member(..) | Timer::Expiry | Timer::DeletedTopics | Timer::OffsetUpdate | Timer::AddedPartitions => {
            }
        }
        self.settle_classic(ctx, group_id);
    }

    /// Whether a group of any type has this group id.
    fn has_group(&self, state: &State, group_id: &str) -> bool {
        self.classic.contains_key(group_id) || state.group(group_id).is_some()
    }

    /// Drops a classic group that has neither members nor a stored record. Otherwise updates its charge to the budget.
    fn settle_classic(&mut self, ctx: &EventContext<'_>, group_id: &Str) {
        let Some(group) = self.classic.get_mut(group_id) else { return };
        group.update_charge(ctx.budgets);
        let has_record = ctx.state.group(group_id).is_some_and(|stored| stored.metadata.is_some());
        // A group whose generation is above 0 (`is_untouched` is false) is kept even without a stored record, because
        // the write of its first record may still be in flight.
        if !has_record && group.is_untouched() {
            self.rebalances.remove(group_id);
            self.classic.remove(group_id);
        }
    }
}
