use std::cmp::min;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_types::{ErrorCode, MonotonicTime};

use super::{Group, GroupState, MIN_WAIT};
use crate::Missed;
use crate::groups::{EventContext, Reply, Timer, consumer_protocol};
use crate::runtime::Deadlines;

/// The join phase of the current rebalance.
#[derive(Debug)]
pub(super) struct JoinPhase {
    ends: MonotonicTime,
    /// Set during the initial rebalance delay, in which a previously empty group waits for more members.
    initial: Option<InitialDelay>,
}

/// The state of the initial rebalance delay (`group.initial.rebalance.delay.ms`, KIP-134). The delay restarts whenever
/// a member joins, but lasts no longer than the rebalance timeout in total.
#[derive(Debug)]
struct InitialDelay {
    at_most_until: MonotonicTime,
    newest_join: MonotonicTime,
}

/// If there is no initial rebalance delay, the first join phase of an empty group waits this long for pending members.
/// A pending member has received MEMBER_ID_REQUIRED (KIP-394) and rejoins immediately. If it missed this join phase, it
/// would have to wait for a whole second rebalance.
const PENDING_MEMBER_WAIT: Duration = Duration::from_secs(1);

impl Group {
    /// Starts a rebalance after members or subscriptions have changed, or completes the current one
    /// if all members have joined.
    pub(crate) fn rebalance(&mut self, ctx: &mut EventContext<'_>) {
        if self.state == GroupState::PreparingRebalance {
            self.complete_join_if_all_joined(ctx);
            return;
        }
        if self.state == GroupState::CompletingRebalance {
            self.complete_waiting_syncs(ctx, ErrorCode::RebalanceInProgress);
        }
        self.cancel_sync_timer(ctx);
        let was_empty = self.state == GroupState::Empty;
        self.enter(GroupState::PreparingRebalance, ctx.now.wall);
        let now = ctx.now.monotonic;
        let timeout = self.rebalance_timeout();
        let delay = min(ctx.config.initial_rebalance_delay, timeout);
        if was_empty && !delay.is_zero() {
            let initial = InitialDelay { at_most_until: now + timeout, newest_join: now };
            return self.set_join_timer(ctx, delay, Some(initial));
        }
        self.set_join_timer(ctx, if was_empty { min(PENDING_MEMBER_WAIT, timeout) } else { timeout }, None);
        self.complete_join_if_all_joined(ctx);
    }

    /// Returns the group's rebalance timeout, which is the maximum of its members' rebalance timeouts.
    fn rebalance_timeout(&self) -> Duration {
        self.members.values().map(|member| member.rebalance_timeout).max().unwrap_or_default()
    }

    fn set_join_timer(&mut self, ctx: &mut EventContext<'_>, after: Duration, initial: Option<InitialDelay>) {
        self.cancel_join_timer(ctx.deadlines);
        let ends = ctx.now.monotonic + after;
        ctx.deadlines.set(ends, &self.id, Timer::Join);
        self.join_phase = Some(JoinPhase { ends, initial });
    }

    /// Cancels the join timer, and removes and returns the state of the join phase, if there is one.
    pub(super) fn cancel_join_timer(&mut self, deadlines: &mut Deadlines<Timer>) -> Option<JoinPhase> {
        let phase = self.join_phase.take()?;
        deadlines.cancel(phase.ends, &self.id, Timer::Join);
        Some(phase)
    }

    /// Restarts the initial delay, if one is running, because a member has joined.
    pub(super) fn extend_initial_delay(&mut self, now: MonotonicTime) {
        if let Some(initial) = self.join_phase.as_mut().and_then(|phase| phase.initial.as_mut()) {
            initial.newest_join = now;
        }
    }

    /// Handles the join timer: completes the join phase, unless the initial delay was extended.
    pub(crate) fn on_join_timeout(&mut self, ctx: &mut EventContext<'_>) {
        let Some(phase) = self.cancel_join_timer(ctx.deadlines) else { return };
        let ends = |initial: &InitialDelay| {
            min(initial.newest_join + ctx.config.initial_rebalance_delay, initial.at_most_until)
        };
        let remaining = phase.initial.as_ref().map(|initial| ends(initial).since(ctx.now.monotonic));
        match remaining.filter(|remaining| !remaining.is_zero()) {
            Some(remaining) => self.set_join_timer(ctx, remaining, phase.initial),
            None => self.complete_join(ctx),
        }
    }

    pub(super) fn complete_join_if_all_joined(&mut self, ctx: &mut EventContext<'_>) {
        let waits = self.join_phase.as_ref().is_some_and(|phase| phase.initial.is_some()) && !self.members.is_empty();
        if self.state == GroupState::PreparingRebalance
            && !waits
            && self.joined == self.members.len()
            && self.pending.is_empty()
        {
            self.complete_join(ctx);
        }
    }

    /// Ends the join phase: removes the dynamic members that did not rejoin, and starts a new generation with the
    /// remaining members.
    fn complete_join(&mut self, ctx: &mut EventContext<'_>) {
        self.cancel_join_timer(ctx.deadlines);
        let late = self.members.values().filter(|m| m.awaiting_join.is_none() && m.instance_id.is_none());
        let late: Vec<Str> = late.map(|member| member.id.clone()).collect();
        for member_id in late {
            self.expel(ctx, &member_id, Missed::Join);
        }
        if !self.members.is_empty() && !self.elect_leader() {
            // Only static members are left, and none has rejoined. Keep waiting until one rejoins or their sessions
            // expire.
            let timeout = self.rebalance_timeout().max(MIN_WAIT);
            self.set_join_timer(ctx, timeout, None);
            return;
        }
        self.generation = self.generation.wrapping_add(1).max(1);
        self.outdated.clear();
        if self.members.is_empty() {
            self.become_empty(ctx);
        } else {
            self.start_generation(ctx);
        }
    }

    /// Keeps the current leader if it has rejoined, and otherwise elects a member that has rejoined. Returns false if
    /// no member has rejoined.
    fn elect_leader(&mut self) -> bool {
        let joined = |id: &Str| self.members.get(id).is_some_and(|member| member.awaiting_join.is_some());
        if self.leader.as_ref().is_some_and(joined) {
            return true;
        }
        match self.members.keys().find(|id| joined(id)).cloned() {
            Some(next) => {
                self.leader = Some(next);
                true
            }
            None => false,
        }
    }

    fn become_empty(&mut self, ctx: &mut EventContext<'_>) {
        self.protocol = None;
        self.leader = None;
        self.topic_ids.clear();
        self.subscribed_topics = self.read_subscriptions();
        self.enter(GroupState::Empty, ctx.now.wall);
        self.store_empty(ctx);
    }

    fn start_generation(&mut self, ctx: &mut EventContext<'_>) {
        self.protocol = self.select_protocol();
        self.subscribed_topics = self.read_subscriptions();
        self.enter(GroupState::CompletingRebalance, ctx.now.wall);
        let deadline = ctx.now.monotonic + self.rebalance_timeout();
        ctx.deadlines.set(deadline, &self.id, Timer::Sync);
        self.sync_deadline = Some(deadline);
        self.joined = 0;
        let ids: Vec<Str> = self.members.keys().cloned().collect();
        for id in ids {
            let Some(member) = self.members.get_mut(&id) else { continue };
            member.is_new = false;
            member.is_emptied = false;
            member.owes_sync = true;
            if let Some(awaiting) = member.awaiting_join.take() {
                self.touch(ctx, &id);
                ctx.reply(awaiting.request, Reply::JoinGroup(self.joined_reply(&id, awaiting.version)));
            }
        }
    }

    /// Selects, among the protocols that all members support, the one that most members prefer. The leader's preference
    /// breaks a tie.
    pub(super) fn select_protocol(&self) -> Option<Str> {
        let is_candidate = |name: &Str| self.supporters.get(name) == Some(&self.members.len());
        let mut votes: BTreeMap<&Str, usize> = BTreeMap::new();
        for member in self.members.values() {
            if let Some((name, _)) = member.protocols.iter().find(|(name, _)| is_candidate(name)) {
                *votes.entry(name).or_default() += 1;
            }
        }
        let most = votes.values().max()?;
        let elected = |name: &&Str| votes.get(*name) == Some(most);
        let leader = self.leader.as_ref().and_then(|id| self.members.get(id));
        let preferred = leader.and_then(|leader| leader.protocols.iter().map(|(name, _)| name).find(elected));
        preferred.or_else(|| votes.keys().copied().find(elected)).cloned()
    }

    /// The topics that the members subscribe to. `None` if the members are not consumers, or if a subscription cannot
    /// be decoded.
    pub(super) fn read_subscriptions(&self) -> Option<BTreeSet<Str>> {
        if !self.has_consumers() {
            return None;
        }
        if self.members.is_empty() {
            return Some(BTreeSet::new());
        }
        self.protocol.as_ref()?;
        let mut topics = BTreeSet::new();
        for member in self.members.values() {
            let subscribed = consumer_protocol::subscribed_topics(member.subscription(self.protocol.as_ref()))?;
            topics.extend(subscribed.iter().map(Str::detached));
        }
        Some(topics)
    }
}
