mod change;
mod totals;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::Arc;

use raftsman_protocol::Str;
use raftsman_protocol::messages::streams_group_records::{
    StreamsGroupMemberMetadataValue, StreamsGroupMetadataValue, StreamsGroupTopologyValue, Subtopology,
};

pub use self::change::{Change, ChangeKey};
use super::consumer::{LEAVE_GROUP_STATIC_MEMBER_EPOCH, MemberState};
use super::members::{EpochRecord, Membership};

/// Stored in place of the epoch in which a member got a task, once one of the task's input topics has been deleted. The
/// member must revoke such a task, so that the task restarts.
pub(crate) const OUTDATED: i32 = i32::MAX;

/// What a member does with a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// The member processes the task's input.
    Active,
    /// The member maintains a replica of the task's state, for fast failover.
    Standby,
    /// The member restores the task's state, because the active task is about to move to this member.
    Warmup,
}

/// A Kafka Streams task together with its role: active, standby or warm-up. The task processes one partition index
/// across all input topics of its subtopology.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Task {
    pub role: Role,
    pub subtopology: Str,
    pub partition: i32,
}

impl Task {
    /// The task without its role.
    pub(crate) fn id(&self) -> (&Str, i32) {
        (&self.subtopology, self.partition)
    }
}

pub type Tasks = BTreeSet<Task>;

/// Tasks, each with the epoch in which the member got it.
pub type Held = BTreeMap<Task, i32>;

/// The stored state of a streams group: the latest value of each of the group's record keys.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct StreamsGroup {
    pub(crate) topology: Option<Arc<StreamsGroupTopologyValue>>,
    membership: Membership<StreamsGroupMetadataValue, Member>,
}

/// The stored state of a member.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Member {
    /// The member's client and process metadata. The member exists only if this field is set.
    pub(crate) metadata: Option<Arc<StreamsGroupMemberMetadataValue>>,
    /// The member's part of the target assignment.
    pub(crate) target: Option<Arc<Tasks>>,
    /// The member's current assignment.
    pub(crate) current: Option<Arc<Current>>,
    /// Caches [`Current::is_stable`], so that a heartbeat need not scan the member's tasks.
    is_stable: bool,
}

/// A member's current tasks and reconciliation state.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Current {
    pub epoch: i32,
    /// The previous epoch, which the member uses until it receives the response with the new epoch.
    pub previous_epoch: i32,
    pub state: MemberState,
    pub assigned: Held,
    /// Tasks that the member must revoke before it gets others.
    pub revoking: Held,
    /// Whether the record encodes `state` with Kafka's codes, which start at 1. The codes of earlier Raftsman releases
    /// start at 0.
    pub has_kafkas_number: bool,
}

impl EpochRecord for StreamsGroupMetadataValue {
    fn epoch(&self) -> i32 {
        self.epoch
    }

    fn metadata_hash(&self) -> i64 {
        self.metadata_hash
    }
}

impl Deref for StreamsGroup {
    type Target = Membership<StreamsGroupMetadataValue, Member>;

    fn deref(&self) -> &Self::Target {
        &self.membership
    }
}

impl StreamsGroup {
    /// Applies a record. Cannot fail: a tombstone for an unknown key changes nothing.
    pub(crate) fn replay(&mut self, change: &Change) {
        match change {
            Change::Epoch(value) => self.membership.epoch = value.clone(),
            Change::Topology(value) => self.topology = value.clone(),
            Change::AssignmentEpoch(value) => {
                self.membership.assignment =
                    value.as_ref().map(|value| (value.assignment_epoch, value.assignment_timestamp))
            }
            Change::Member(id, value) => self.membership.change(id, |member| member.metadata = value.clone()),
            Change::Target(id, value) => self.membership.change(id, |member| member.target = value.clone()),
            Change::Current(id, value) => self.membership.change(id, |member| {
                member.is_stable = value.as_ref().is_some_and(|current| current.is_stable());
                member.current = value.clone();
            }),
        }
    }

    /// Whether all topics that the topology needs exist, so that tasks can be assigned.
    pub(crate) fn is_ready(&self) -> bool {
        let validated = self.epoch.as_ref().map(|value| value.validated_topology_epoch);
        self.topology.as_ref().is_some_and(|topology| Some(topology.epoch) == validated)
    }

    /// Kafka's name of the group's state.
    pub fn state_name(&self) -> &'static str {
        if self.is_empty() {
            "Empty"
        } else if !self.is_ready() {
            "NotReady"
        } else if self.epoch() > self.assignment_epoch() {
            "Assigning"
        } else if self.totals().settled.count(&self.assignment_epoch()) == self.size() {
            "Stable"
        } else {
            "Reconciling"
        }
    }

    /// Whether every member is reconciled to the group epoch, except static members that have left temporarily.
    pub(crate) fn is_settled(&self) -> bool {
        let epoch = self.assignment_epoch();
        let settled = &self.totals().settled;
        self.epoch() == epoch && settled.count(&epoch) + settled.count(&LEAVE_GROUP_STATIC_MEMBER_EPOCH) == self.size()
    }

    pub(crate) fn subtopologies(&self) -> &[Subtopology] {
        self.topology.as_ref().map(|topology| topology.subtopologies.as_slice()).unwrap_or_default()
    }

    /// The application's source and repartition topics.
    pub fn input_topics(&self) -> BTreeSet<Str> {
        self.subtopologies().iter().flat_map(inputs).cloned().collect()
    }

    /// The application's source, repartition and changelog topics.
    pub(crate) fn needed_topics(&self) -> BTreeSet<Str> {
        let changelogs = self.subtopologies().iter().flat_map(|subtopology| &subtopology.state_changelog_topics);
        let mut topics = self.input_topics();
        topics.extend(changelogs.map(|topic| topic.name.clone()));
        topics
    }
}

/// The topics that a subtopology reads.
pub(crate) fn inputs(subtopology: &Subtopology) -> impl Iterator<Item = &Str> {
    let repartitioned = subtopology.repartition_source_topics.iter().map(|topic| &topic.name);
    subtopology.source_topics.iter().chain(repartitioned)
}

impl Member {
    pub fn epoch(&self) -> i32 {
        self.current.as_ref().map_or(0, |current| current.epoch)
    }

    /// The id of the Kafka Streams process in which the member runs as a thread. The threads of a process share their
    /// state directory.
    pub(crate) fn process_id(&self) -> &str {
        self.metadata.as_ref().map_or("", |metadata| metadata.process_id.as_str())
    }

    /// The tasks that the member owns or is still revoking.
    pub fn held(&self) -> impl Iterator<Item = &Task> {
        self.current.iter().flat_map(|current| current.assigned.keys().chain(current.revoking.keys()))
    }

    /// The warm-up tasks in the member's target.
    pub(crate) fn warmups(&self) -> impl Iterator<Item = &Task> {
        // Tasks are sorted by role and `Warmup` sorts last, so this range holds exactly the warm-up tasks.
        let first = || Task { role: Role::Warmup, subtopology: Str::default(), partition: i32::MIN };
        self.target.iter().flat_map(move |target| target.range(first()..))
    }

    pub(crate) fn is_reconciled_to(&self, epoch: i32) -> bool {
        self.is_stable && self.epoch() == epoch
    }

    pub(crate) fn is_revoking(&self) -> bool {
        self.current.as_ref().is_some_and(|current| current.state == MemberState::Unrevoked)
    }
}

impl Current {
    /// Whether the member has no task to revoke or to wait for. A task whose input topic was deleted is marked
    /// `OUTDATED`, and must be revoked. Earlier releases do not know that marker and may have stored `Stable` anyway,
    /// so checking `state` is not enough.
    pub(crate) fn is_stable(&self) -> bool {
        self.state == MemberState::Stable && self.assigned.values().all(|since| *since != OUTDATED)
    }
}

/// The tasks of one role, by subtopology.
pub(crate) fn of_role<'a>(tasks: impl IntoIterator<Item = &'a Task>, role: Role) -> BTreeMap<Str, Vec<i32>> {
    let mut grouped: BTreeMap<Str, Vec<i32>> = BTreeMap::new();
    for task in tasks.into_iter().filter(|task| task.role == role) {
        grouped.entry(task.subtopology.clone()).or_default().push(task.partition);
    }
    grouped
}
