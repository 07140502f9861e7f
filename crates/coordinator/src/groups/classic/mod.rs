//! A classic group: its members and the current rebalance. The state is kept only in memory, except for the group
//! metadata record that `store` writes for each generation. Each request type has its own file, and `rebalance` runs
//! the join phase that starts a new generation.

mod check;
mod convert;
mod describe;
mod expire;
mod footprint;
mod heartbeat;
mod join;
mod leave;
mod member;
mod outdated;
mod rebalance;
mod static_member;
mod store;
mod sync;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_types::{BudgetCharge, MonotonicTime, Uuid, WallTime};

pub(crate) use describe::{describe_absent, describe_stored, list_stored};
pub(crate) use join::{new_member_id, rejected_join};
pub(crate) use leave::{left, response_to};
use member::Member;
pub(crate) use member::{millis, rebalance_timeout};
use rebalance::JoinPhase;
pub(crate) use store::as_millis;
pub(crate) use sync::rejected_sync;

use crate::groups::consumer_protocol::CONSUMER_PROTOCOL_TYPE;
use crate::groups::known_member::KnownMember;
use crate::runtime::RequestId;

/// The minimum delay of a rescheduled timer. It prevents a busy loop if a client has a timeout of zero.
const MIN_WAIT: Duration = Duration::from_millis(1);

/// Kafka's states of a classic group. There is no `Dead` variant, because a dead group is simply removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum GroupState {
    Empty,
    /// Members are joining.
    PreparingRebalance,
    /// All members have joined, and the leader is computing the assignment.
    CompletingRebalance,
    /// The leader has sent the assignment.
    Stable,
}

impl GroupState {
    pub(crate) fn name(self) -> &'static str {
        match self {
            GroupState::Empty => "Empty",
            GroupState::PreparingRebalance => "PreparingRebalance",
            GroupState::CompletingRebalance => "CompletingRebalance",
            GroupState::Stable => "Stable",
        }
    }
}

#[derive(Debug)]
pub(crate) struct Group {
    id: Str,
    state: GroupState,
    state_since: WallTime,
    protocol_type: Option<Str>,
    protocol: Option<Str>,
    generation: i32,
    leader: Option<Str>,
    members: BTreeMap<Str, Member>,
    /// Member ids by `group.instance.id` (KIP-345).
    static_members: HashMap<Str, Str>,
    /// The deadline of each pending member id. An id is pending from when it is issued with MEMBER_ID_REQUIRED until
    /// the client rejoins with it (KIP-394).
    pending: BTreeMap<Str, MonotonicTime>,
    /// How many members support each protocol.
    supporters: HashMap<Str, usize>,
    /// The number of members that are waiting for a JoinGroup response.
    joined: usize,
    join_phase: Option<JoinPhase>,
    sync_deadline: Option<MonotonicTime>,
    /// The topics that members subscribe to, if known. Offsets of other topics may expire.
    subscribed_topics: Option<BTreeSet<Str>>,
    /// The ids of the subscribed topics at the last assignment.
    topic_ids: Vec<Uuid>,
    /// The subscribed topics that were recreated during this generation.
    outdated: BTreeSet<Str>,
    /// The estimated memory of `members` and `pending`.
    member_bytes: usize,
    charge: Option<BudgetCharge>,
}

impl Group {
    pub(crate) fn new(id: Str, now: WallTime) -> Group {
        Group {
            id,
            state: GroupState::Empty,
            state_since: now,
            protocol_type: None,
            protocol: None,
            generation: 0,
            leader: None,
            members: BTreeMap::new(),
            static_members: HashMap::new(),
            pending: BTreeMap::new(),
            supporters: HashMap::new(),
            joined: 0,
            join_phase: None,
            sync_deadline: None,
            subscribed_topics: None,
            topic_ids: Vec::new(),
            outdated: BTreeSet::new(),
            member_bytes: 0,
            charge: None,
        }
    }

    pub(crate) fn state(&self) -> GroupState {
        self.state
    }

    pub(crate) fn generation(&self) -> i32 {
        self.generation
    }

    pub(in crate::groups) fn known_member(&self, member_id: &str) -> Option<KnownMember> {
        let member = self.members.get(member_id)?;
        let is_awaited = match self.state {
            GroupState::PreparingRebalance => member.awaiting_join.is_none(),
            GroupState::CompletingRebalance => self.is_leader(member_id),
            GroupState::Empty | GroupState::Stable => false,
        };
        let rebalance_timeout = Some(member.rebalance_timeout);
        Some(KnownMember { client: member.client(), rebalance_timeout, is_away: false, is_awaited })
    }

    pub(crate) fn member_ids(&self) -> impl Iterator<Item = &Str> {
        self.members.keys()
    }

    pub(crate) fn static_member(&self, instance_id: &str) -> Option<&Str> {
        self.static_members.get(instance_id)
    }

    pub(crate) fn protocol_type(&self) -> Option<&Str> {
        self.protocol_type.as_ref()
    }

    pub(crate) fn state_since(&self) -> WallTime {
        self.state_since
    }

    pub(crate) fn subscribed_topics(&self) -> Option<&BTreeSet<Str>> {
        self.subscribed_topics.as_ref()
    }

    /// Whether the group has no members and no pending member ids.
    pub(crate) fn is_vacant(&self) -> bool {
        self.state == GroupState::Empty && self.members.is_empty() && self.pending.is_empty()
    }

    /// Whether the group has no members or pending member ids, and is still at generation 0. No write of a metadata
    /// record can be in flight for such a group.
    pub(crate) fn is_untouched(&self) -> bool {
        self.is_vacant() && self.generation == 0
    }

    /// Whether the group has members or is rebalancing.
    pub(crate) fn is_in_use(&self) -> bool {
        self.state != GroupState::Empty
    }

    /// Whether the group's protocol type is `consumer`, which means that its subscriptions can be decoded.
    fn has_consumers(&self) -> bool {
        self.protocol_type.as_ref().is_some_and(|name| *name == *CONSUMER_PROTOCOL_TYPE)
    }

    /// The JoinGroup and SyncGroup requests that are waiting for a response.
    pub(crate) fn waiting(&self) -> impl Iterator<Item = RequestId> {
        let joins = self.members.values().filter_map(|member| member.awaiting_join.map(|awaiting| awaiting.request));
        joins.chain(self.members.values().filter_map(|member| member.awaiting_sync))
    }

    fn enter(&mut self, state: GroupState, now: WallTime) {
        self.state = state;
        self.state_since = now;
    }

    fn is_leader(&self, member_id: &str) -> bool {
        self.leader.as_ref().is_some_and(|leader| *leader == *member_id)
    }
}
