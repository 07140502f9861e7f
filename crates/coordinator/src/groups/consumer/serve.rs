use std::sync::Arc;
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, TopicPartitions,
};
use raftsman_protocol::messages::consumer_group_records::ConsumerGroupMetadataValue;
use raftsman_protocol::messages::join_group::JoinGroupRequest;
use raftsman_types::{ErrorCode, MonotonicTime, Uuid};
use rand::Rng;

use super::check::check_heartbeat;
use super::classic_members::supports;
use super::draft::{DecisionInputs, Draft};
use super::heartbeat::{MemberHeartbeat, apply_heartbeat, assignment, is_other, wanted_interval};
use super::hints::AssignmentHints;
use super::leave::leave;
use super::timers::{MemberOf, Wait};
use super::{Rejection, upgrade};
use crate::groups::classic::Group;
use crate::groups::state::consumer::{Change, ConsumerGroup, JOIN_GROUP_MEMBER_EPOCH, Member};
use crate::groups::{EventContext, Groups, Record, Reply, State, Subscriber};
use crate::runtime::Origin;
use crate::{Client, GroupEvent, Incident};

/// The delay before retrying the removal of a timed-out member, in case the log rejected the removal's records. Without
/// the retry, the member would keep its partitions forever.
const REMOVAL_RETRY_BACKOFF: Duration = Duration::from_secs(1);

/// Looks up a consumer group. `None` if the group is missing or of another type.
pub(in crate::groups) fn consumer_group<'a>(state: &'a State, group_id: &str) -> Option<&'a ConsumerGroup> {
    state.group(group_id)?.consumer.as_deref().filter(|group| group.exists())
}

pub(in crate::groups) fn rejected_heartbeat(error: ErrorCode, message: Option<Str>) -> ConsumerGroupHeartbeatResponse {
    ConsumerGroupHeartbeatResponse {
        error_code: error.code(),
        error_message: message,
        ..ConsumerGroupHeartbeatResponse::default()
    }
}

impl Groups {
    pub(in crate::groups) fn consumer_heartbeat(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        request: &ConsumerGroupHeartbeatRequest,
        caller: &Subscriber,
        rng: &mut dyn Rng,
    ) {
        let reply = self.handle_consumer_heartbeat(ctx, origin, request, caller, rng);
        let reply =
            reply.unwrap_or_else(|rejection| rejected_heartbeat(rejection.code, Some(rejection.message.into())));
        ctx.reply(origin.request, Reply::ConsumerGroupHeartbeat(Box::new(reply)));
    }

    fn handle_consumer_heartbeat(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        request: &ConsumerGroupHeartbeatRequest,
        caller: &Subscriber,
        rng: &mut dyn Rng,
    ) -> Result<ConsumerGroupHeartbeatResponse, Rejection> {
        let group_id = &request.group_id;
        let image = Arc::clone(&self.image);
        let view = DecisionInputs { now: ctx.now, config: ctx.config, image: &image };
        let stored = consumer_group(ctx.state, group_id);
        check_heartbeat(ctx.config, origin.version, request, stored)?;
        if request.member_epoch < JOIN_GROUP_MEMBER_EPOCH {
            let mut draft = Draft::of(group_id, Some(stored.ok_or_else(|| not_found(group_id))?));
            let reply = leave(&mut draft, request)?;
            self.settle(ctx, draft);
            return Ok(reply);
        }
        let mut draft = match stored {
            Some(group) => Draft::of(group_id, Some(group)),
            None if request.member_epoch == JOIN_GROUP_MEMBER_EPOCH => self.become_consumer_group(view, group_id)?,
            None => return Err(not_found(group_id)),
        };
        let member_id = if request.member_id.is_empty() { new_id(rng) } else { request.member_id.detached() };
        let before = draft.group.member(&member_id).cloned();
        let topics_changed = stored.is_none_or(|group| self.topics_may_differ(group_id, group));
        let heartbeat = MemberHeartbeat {
            request,
            member_id: &member_id,
            client_id: &origin.client_id,
            client_host: &origin.client_host,
            caller,
            topics_changed,
            hints: self.hints(group_id, &member_id),
        };
        let mut reply = apply_heartbeat(&mut draft, view, heartbeat)?;
        self.forget_orphans(&draft);
        if draft.has_checked_topics {
            self.topic_changes.mark_checked(&draft.id);
        }
        let session = ctx.config.consumer.session_timeout(&image, group_id);
        let of = MemberOf(&draft.id, &member_id);
        let now = ctx.now.monotonic;
        self.member_timers.restart(ctx.deadlines, of, Wait::Session, now, session);
        let unacknowledged_since =
            self.unacknowledged_since(&draft, &member_id, request.topic_partitions.as_deref(), &reply, now);
        let wanted = wanted_interval(&draft.group, view);
        let configured = ctx.config.consumer.heartbeat_interval(&image, group_id);
        reply.heartbeat_interval_ms = self.member_timers.next_interval_ms(of, now, wanted, configured);
        self.member_timers.set_unacknowledged_since(of, unacknowledged_since);
        self.time_revocation(ctx, &draft, &member_id, before.as_ref());
        self.write_group(ctx, draft);
        Ok(reply)
    }

    /// Returns the time since which the member has had an unacknowledged assignment, or `None` if it has none. A member
    /// acknowledges an assignment by reporting its partitions as owned. `named` holds the partitions that this
    /// heartbeat reports as owned.
    fn unacknowledged_since(
        &self,
        draft: &Draft<'_>,
        member_id: &Str,
        named: Option<&[TopicPartitions]>,
        reply: &ConsumerGroupHeartbeatResponse,
        now: MonotonicTime,
    ) -> Option<MonotonicTime> {
        let current = draft.group.member(member_id).and_then(|member| member.current.clone()).unwrap_or_default();
        if named.is_some() && !is_other(&assignment(&current.assigned), named) {
            return None;
        }
        if reply.assignment.is_some() {
            return Some(now);
        }
        // This response has no new assignment, so an earlier assignment that is still unacknowledged keeps its start
        // time. The member may report other partitions than it was assigned because it missed the last response.
        match self.member_timers.last_response(MemberOf(&draft.id, member_id)) {
            Some(response) => response.unacknowledged_since,
            None => named.map(|_| now),
        }
    }

    /// Returns the [`AssignmentHints`] for an assignment that is computed during a request from `sender`.
    pub(super) fn hints<'a>(&'a self, group_id: &str, sender: &'a Str) -> AssignmentHints<'a> {
        AssignmentHints { sender, timers: &self.member_timers, has_orphans: self.orphaned.contains(group_id) }
    }

    /// Removes the group from `orphaned` if its target assignment is up to date. `orphaned` lists the groups in which
    /// departed members have left partitions without an owner, and a new target assignment reassigns those partitions.
    pub(super) fn forget_orphans(&mut self, draft: &Draft<'_>) {
        if draft.group.epoch() == draft.group.assignment_epoch() {
            self.orphaned.remove(&draft.id);
        }
    }

    /// Whether the metadata of the group's subscribed topics may have changed since the group last checked it.
    pub(super) fn topics_may_differ(&mut self, group_id: &str, group: &ConsumerGroup) -> bool {
        self.topic_changes.needs_check(group_id, |names| group.reads_any(names))
    }

    /// Starts a member's rebalance timeout when it begins to revoke partitions. Cancels the timeout if the member has
    /// nothing to revoke.
    fn time_revocation(
        &mut self,
        ctx: &mut EventContext<'_>,
        draft: &Draft<'_>,
        member_id: &Str,
        before: Option<&Member>,
    ) {
        let of = MemberOf(&draft.id, member_id);
        let member = draft.group.member(member_id).filter(|member| member.is_revoking());
        let Some(member) = member else {
            self.member_timers.cancel(ctx.deadlines, of, Wait::Revocation);
            return;
        };
        let goes_on = before.is_some_and(|before| before.is_revoking() && before.epoch() == member.epoch());
        if !goes_on || !self.member_timers.is_set(of, Wait::Revocation) {
            let lasts = member.rebalance_timeout();
            self.member_timers.restart(ctx.deadlines, of, Wait::Revocation, ctx.now.monotonic, lasts);
        }
    }

    /// Starts the timers of all members of a consumer group, with their full timeouts.
    pub(in crate::groups) fn start_consumer_timers(
        &mut self,
        ctx: &mut EventContext<'_>,
        group_id: &Str,
        group: &ConsumerGroup,
    ) {
        let default = ctx.config.consumer.session_timeout(&self.image, group_id);
        for (member_id, member) in group.members() {
            let of = MemberOf(group_id, member_id);
            let now = ctx.now.monotonic;
            let session = member.classic_session_timeout().unwrap_or(default);
            self.member_timers.restart(ctx.deadlines, of, Wait::Session, now, session);
            if member.is_revoking() && !member.is_classic() {
                self.member_timers.restart(ctx.deadlines, of, Wait::Revocation, now, member.rebalance_timeout());
            }
        }
    }

    /// Removes a member that has missed a deadline.
    pub(in crate::groups) fn expire_consumer_member(
        &mut self,
        ctx: &mut EventContext<'_>,
        group_id: &Str,
        member_id: &Str,
        wait: Wait,
    ) {
        let Some(group) = consumer_group(ctx.state, group_id) else { return };
        let Some(member) = group.member(member_id) else { return };
        let Some(known) = &member.subscription else { return };
        let session = ctx.config.consumer.session_timeout(&self.image, group_id);
        let timeout = match wait {
            Wait::Session => member.classic_session_timeout().unwrap_or(session),
            Wait::Revocation | Wait::Join | Wait::Sync => member.rebalance_timeout(),
        };
        let client = Client::new(member_id, &known.client_id, &known.client_host, known.instance_id.as_ref());
        ctx.report(Incident::group(group_id, GroupEvent::Expelled { client, missed: wait.into(), timeout }));
        let mut draft = Draft::of(group_id, Some(group));
        draft.remove(std::slice::from_ref(member_id));
        self.settle(ctx, draft);
        self.check_again(ctx, MemberOf(group_id, member_id), wait);
    }

    /// Sets a timer to remove the member again later, in case the records of the current removal cannot be written.
    pub(in crate::groups) fn check_again(&mut self, ctx: &mut EventContext<'_>, of: MemberOf<'_>, wait: Wait) {
        self.member_timers.restart(ctx.deadlines, of, wait, ctx.now.monotonic, REMOVAL_RETRY_BACKOFF);
    }

    /// Creates a consumer group. A classic group of the same name is upgraded with its members (KIP-848).
    fn become_consumer_group(&self, view: DecisionInputs<'_>, group_id: &Str) -> Result<Draft<'static>, Rejection> {
        let mut draft = Draft::of(group_id, None);
        let Some(classic) = self.classic.get(group_id).filter(|classic| classic.is_in_use()) else { return Ok(draft) };
        let reject = |why: &str| {
            let message = format!("Cannot upgrade classic group {group_id} to consumer group because {why}.");
            Rejection::new(ErrorCode::GroupIdNotFound, message)
        };
        if !view.config.consumer.allows_upgrade {
            return Err(reject("online upgrade is disabled"));
        }
        let changes = upgrade::changes_from(classic, view.image).map_err(reject)?;
        changes.into_iter().for_each(|change| draft.write(change));
        let epoch = draft.group.assignment_epoch();
        let metadata_hash = draft.hash(view);
        draft.write(Change::Epoch(Some(ConsumerGroupMetadataValue { epoch, metadata_hash })));
        if draft.group.size() > view.config.consumer.max_size {
            return Err(reject("the group size exceeds the consumer group maximum size"));
        }
        Ok(draft)
    }

    /// Writes a consumer group's records, and removes any classic group with the same group id.
    fn write_group(&mut self, ctx: &mut EventContext<'_>, draft: Draft<'_>) {
        let Some(mut classic) = self.classic.remove(&draft.id) else { return ctx.write(draft.records) };
        if classic.is_in_use() {
            ctx.report(Incident::ProtocolChanged { group: draft.id.clone(), is_classic: false });
            self.start_consumer_timers(ctx, &draft.id, &draft.group);
        }
        classic.fail_pending_requests(ctx);
        classic.cancel_timers(ctx.deadlines);
        if ctx.state.group(&draft.id).is_some_and(|stored| stored.metadata.is_some()) {
            ctx.write_remembered(Record::Group { group: draft.id.clone(), value: None });
        }
        draft.records.into_iter().for_each(|record| ctx.write_remembered(record));
    }

    /// Writes a group's records after members have left. If all remaining members use the classic protocol, the group
    /// is downgraded to a classic group where possible.
    pub(in crate::groups) fn settle(&mut self, ctx: &mut EventContext<'_>, draft: Draft<'_>) {
        if draft.has_orphans {
            self.orphaned.insert(draft.id.clone());
        }
        let is_classic = !draft.group.is_empty() && draft.group.totals().classic == draft.group.size();
        if !is_classic {
            return ctx.write(draft.records);
        }
        self.downgrade_to_classic_group(ctx, draft, None);
    }

    /// Called before a JoinGroup for a consumer group is handled. The sender may be a static member that is switching
    /// from the consumer protocol to the classic protocol. If all other members are classic already, the group is
    /// downgraded to a classic group. Returns whether the group is now classic.
    pub(in crate::groups) fn maybe_downgrade_on_join(
        &mut self,
        ctx: &mut EventContext<'_>,
        request: &JoinGroupRequest,
        group: &ConsumerGroup,
    ) -> bool {
        let instance = request.group_instance_id.as_ref().filter(|_| request.member_id.is_empty());
        let Some((_, member)) = instance.and_then(|instance| group.static_member(instance)) else { return false };
        let are_others_classic = group.totals().classic + 1 == group.size();
        if !member.is_classic() && are_others_classic && supports(group, request) {
            self.downgrade_to_classic_group(ctx, Draft::of(&request.group_id, Some(group)), Some(request));
        }
        self.classic.contains_key(&request.group_id)
    }

    /// Converts a consumer group to a classic group, unless the migration policy or the maximum group size forbids it.
    /// `joining` is the JoinGroup of the static member that causes the downgrade, if any. Without it, a rebalance
    /// starts here. With it, none starts, because the caller must handle that JoinGroup first.
    fn downgrade_to_classic_group(
        &mut self,
        ctx: &mut EventContext<'_>,
        mut draft: Draft<'_>,
        joining: Option<&JoinGroupRequest>,
    ) {
        let image = Arc::clone(&self.image);
        let view = DecisionInputs { now: ctx.now, config: ctx.config, image: &image };
        let fits = draft.group.size() <= ctx.config.max_size;
        let value = draft.to_classic_group(view, joining).filter(|_| ctx.config.consumer.allows_downgrade && fits);
        let Some(value) = value else { return ctx.write(draft.records) };
        let mut classic = Group::restore(draft.id.clone(), &value, ctx);
        let Ok(record) = classic.record(ctx) else {
            classic.cancel_timers(ctx.deadlines);
            return ctx.write(draft.records);
        };
        // Write the consumer group's tombstones first. Kafka fails to load a log in which a consumer group's records
        // follow the classic group's record.
        draft.dissolve();
        draft.records.into_iter().chain([record]).for_each(|record| ctx.write_remembered(record));
        ctx.report(Incident::ProtocolChanged { group: draft.id.clone(), is_classic: true });
        if joining.is_none() {
            classic.rebalance(ctx);
        }
        self.classic.insert(draft.id, classic);
    }
}

fn not_found(group_id: &str) -> Rejection {
    Rejection::new(ErrorCode::GroupIdNotFound, format!("Consumer group {group_id} not found."))
}

/// Generates a member id for a client that does not generate its own.
fn new_id(rng: &mut dyn Rng) -> Str {
    let mut random = [0; 16];
    rng.fill_bytes(&mut random);
    Str::from(Uuid::from_random(random).to_string())
}
