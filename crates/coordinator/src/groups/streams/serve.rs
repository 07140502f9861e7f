use std::sync::Arc;
use std::time::Duration;

use raftsman_metadata::{MetadataImage, Operation, Resource};
use raftsman_protocol::Str;
use raftsman_protocol::messages::create_topics::CreatableTopic;
use raftsman_protocol::messages::streams_group_heartbeat::{
    StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
};
use raftsman_types::ErrorCode;

use super::check::check_heartbeat;
use super::heartbeat::{MemberHeartbeat, apply_heartbeat, leave, report_forbidden, shutdown_status};
use super::{Draft, TopicsToCreate, rejected_description};
use crate::groups::consumer::{DecisionInputs, MemberOf, Rejection, Wait, consumer_group};
use crate::groups::state::consumer::JOIN_GROUP_MEMBER_EPOCH;
use crate::groups::state::streams::{Member, StreamsGroup};
use crate::groups::{Call, EventContext, Groups, Record, Reply, State, Subscriber};
use crate::runtime::Origin;
use crate::{Client, GroupEvent, Incident};

/// Looks up a streams group. `None` if the group is missing or of another type.
pub(in crate::groups) fn streams_group<'a>(state: &'a State, group_id: &str) -> Option<&'a StreamsGroup> {
    state.group(group_id)?.streams.as_deref().filter(|group| group.exists())
}

pub(in crate::groups) fn rejected_heartbeat(error: ErrorCode, message: Option<Str>) -> StreamsGroupHeartbeatResponse {
    StreamsGroupHeartbeatResponse {
        error_code: error.code(),
        error_message: message,
        status: Some(Vec::new()),
        ..StreamsGroupHeartbeatResponse::default()
    }
}

/// Returns those of the missing internal topics that the member is not authorized to create. As in Kafka, a single such
/// topic prevents the creation of all missing topics.
fn not_creatable<'a>(image: &MetadataImage, member: &Subscriber, missing: &'a [CreatableTopic]) -> Vec<&'a Str> {
    let may_create = |name: &Str| {
        let any = (Operation::Create, Resource::Cluster);
        let this = (Operation::Create, Resource::Topic(name));
        member.authorizer.is_authorized_by_either(image, &member.caller, any, this)
    };
    missing.iter().map(|topic| &topic.name).filter(|name| !may_create(name)).collect()
}

impl Groups {
    pub(in crate::groups) fn streams_heartbeat(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        request: &StreamsGroupHeartbeatRequest,
        creator: &Subscriber,
    ) {
        let outcome = match check_heartbeat(request) {
            Ok(()) if request.member_epoch < JOIN_GROUP_MEMBER_EPOCH => self.leave_streams_group(ctx, request),
            Ok(()) => self.handle_streams_heartbeat(ctx, origin, request, creator),
            Err(rejection) => Err(rejection),
        };
        let reply =
            outcome.unwrap_or_else(|rejection| rejected_heartbeat(rejection.code, Some(rejection.message.into())));
        ctx.reply(origin.request, Reply::StreamsGroupHeartbeat(Box::new(reply)));
    }

    // tidy: long because the steps of a heartbeat share one draft and read best in order
    fn handle_streams_heartbeat(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        request: &StreamsGroupHeartbeatRequest,
        creator: &Subscriber,
    ) -> Result<StreamsGroupHeartbeatResponse, Rejection> {
        let group_id = &request.group_id;
        let now = ctx.now.monotonic;
        let image = Arc::clone(&self.image);
        let view = DecisionInputs { now: ctx.now, config: ctx.config, image: &image };
        let stored = streams_group(ctx.state, group_id);
        if stored.is_none() {
            self.check_name_is_free(ctx.state, request)?;
        }
        let mut draft = Draft::of(group_id, stored).in_cluster(&image);
        let member_id = request.member_id.detached();
        let before = draft.group.member(&member_id).cloned();
        let delay = ctx.config.streams.initial_rebalance_delay(&image, group_id);
        let soft = self.streams.get(group_id);
        let first_assignment = match soft {
            _ if draft.group.is_empty() => now + delay,
            Some(soft) => soft.first_assignment,
            None => now,
        };
        let mut progress = soft.and_then(|soft| soft.progress.get(&member_id)).cloned().unwrap_or_default();
        progress.update(request, before.as_ref(), now);
        let survey = soft.and_then(|soft| soft.survey.as_ref());
        let survey = survey.filter(|survey| !self.topic_changes.needs_check(group_id, |names| survey.needs_any(names)));
        let heartbeat = MemberHeartbeat {
            request,
            client_id: &origin.client_id,
            client_host: &origin.client_host,
            first_assignment_in: first_assignment.since(now),
            failure: soft.and_then(|soft| soft.failure.as_deref()),
            progress: &progress,
            others: soft.map(|soft| &soft.progress),
            survey,
        };
        let outcome = apply_heartbeat(&mut draft, view, heartbeat)?;
        let mut response = outcome.response;
        if origin.version == 0 {
            // As in Kafka, version 0 clients get no task offset interval.
            response.task_offset_interval_ms = 0;
        }
        let soft = self.streams.entry(draft.id.clone()).or_default();
        soft.first_assignment = first_assignment;
        soft.survey = Some(outcome.survey);
        self.topic_changes.mark_checked(&draft.id);
        soft.set_progress(&member_id, progress, ctx.budgets);
        if let Some(asked_by) = soft.shutdown_asked_by(request.shutdown_application.then_some(&member_id)) {
            response.status.get_or_insert_default().push(shutdown_status(asked_by));
        }
        let forbidden = not_creatable(&image, creator, &outcome.missing);
        report_forbidden(&mut response, &forbidden);
        if outcome.missing.is_empty() || !forbidden.is_empty() {
            soft.failure = None;
        } else if soft.may_create(now) {
            let group_id = draft.id.clone();
            let creator = creator.caller.clone();
            ctx.call_if_written(Call::CreateTopics(TopicsToCreate { group_id, topics: outcome.missing, creator }));
        }
        let session = ctx.config.streams.session_timeout(&image, group_id);
        let of = MemberOf(&draft.id, &member_id);
        let configured = ctx.config.streams.heartbeat_interval(&image, group_id);
        self.member_timers.restart(ctx.deadlines, of, Wait::Session, now, session);
        response.heartbeat_interval_ms =
            self.member_timers.next_interval_ms(of, now, outcome.wanted_interval, configured);
        self.time_task_revocation(ctx, &draft, &member_id, before.as_ref());
        self.write_streams_group(ctx, draft);
        Ok(response)
    }

    /// Checks that a new streams group may use the group id. Committed offsets or an empty classic group with that id
    /// do not prevent its use.
    fn check_name_is_free(&self, state: &State, request: &StreamsGroupHeartbeatRequest) -> Result<(), Rejection> {
        let group_id = &request.group_id;
        let stored = state.group(group_id);
        let is_taken = self.classic.get(group_id).is_some_and(|classic| classic.is_in_use())
            || consumer_group(state, group_id).is_some()
            || stored.is_some_and(|stored| stored.share.is_some());
        if is_taken {
            return Err(Rejection::new(
                ErrorCode::GroupIdNotFound,
                format!("Group {group_id} is not a streams group."),
            ));
        }
        if request.member_epoch == JOIN_GROUP_MEMBER_EPOCH { Ok(()) } else { Err(not_found(group_id)) }
    }

    fn leave_streams_group(
        &mut self,
        ctx: &mut EventContext<'_>,
        request: &StreamsGroupHeartbeatRequest,
    ) -> Result<StreamsGroupHeartbeatResponse, Rejection> {
        let group_id = &request.group_id;
        let group = streams_group(ctx.state, group_id).ok_or_else(|| not_found(group_id))?;
        let mut draft = Draft::of(group_id, Some(group)).in_cluster(&self.image);
        let response = leave(&mut draft, request)?;
        if request.shutdown_application {
            self.streams.entry(draft.id.clone()).or_default().shutdown_asked_by(Some(&request.member_id));
        }
        self.forget_streams_member(&draft, &request.member_id);
        ctx.write(draft.records);
        Ok(response)
    }

    /// Forgets the in-memory state of a member, or of the whole group if it is empty now.
    fn forget_streams_member(&mut self, draft: &Draft<'_>, member_id: &Str) {
        if draft.group.is_empty() {
            self.streams.remove(&draft.id);
        } else if let Some(soft) = self.streams.get_mut(&draft.id) {
            soft.forget_progress(member_id);
        }
    }

    /// Starts a member's rebalance timeout when it begins to revoke tasks. Cancels the timeout if the member has
    /// nothing to revoke.
    fn time_task_revocation(
        &mut self,
        ctx: &mut EventContext<'_>,
        draft: &Draft<'_>,
        member_id: &Str,
        before: Option<&Member>,
    ) {
        let of = MemberOf(&draft.id, member_id);
        let Some(member) = draft.group.member(member_id).filter(|member| member.is_revoking()) else {
            self.member_timers.cancel(ctx.deadlines, of, Wait::Revocation);
            return;
        };
        let goes_on = before.is_some_and(|before| before.is_revoking() && before.epoch() == member.epoch());
        if !goes_on || !self.member_timers.is_set(of, Wait::Revocation) {
            let lasts = member.rebalance_timeout();
            self.member_timers.restart(ctx.deadlines, of, Wait::Revocation, ctx.now.monotonic, lasts);
        }
    }

    /// Starts the timers of all members of a streams group, with their full timeouts.
    pub(in crate::groups) fn start_streams_timers(
        &mut self,
        ctx: &mut EventContext<'_>,
        group_id: &Str,
        group: &StreamsGroup,
    ) {
        let session = ctx.config.streams.session_timeout(&self.image, group_id);
        let now = ctx.now.monotonic;
        for (member_id, member) in group.members() {
            let of = MemberOf(group_id, member_id);
            self.member_timers.restart(ctx.deadlines, of, Wait::Session, now, session);
            if member.is_revoking() {
                self.member_timers.restart(ctx.deadlines, of, Wait::Revocation, now, member.rebalance_timeout());
            }
        }
    }

    /// Removes a member that has missed a deadline.
    pub(in crate::groups) fn expire_streams_member(
        &mut self,
        ctx: &mut EventContext<'_>,
        group_id: &Str,
        member_id: &Str,
        wait: Wait,
    ) {
        let Some(group) = streams_group(ctx.state, group_id) else { return };
        let Some(member) = group.member(member_id) else { return };
        let Some(known) = &member.metadata else { return };
        let session = ctx.config.streams.session_timeout(&self.image, group_id);
        let timeout = if wait == Wait::Session { session } else { member.rebalance_timeout() };
        let client = Client::new(member_id, &known.client_id, &known.client_host, known.instance_id.as_ref());
        ctx.report(Incident::group(group_id, GroupEvent::Expelled { client, missed: wait.into(), timeout }));
        let mut draft = Draft::of(group_id, Some(group));
        draft.remove(member_id);
        self.forget_streams_member(&draft, member_id);
        ctx.write(draft.records);
        self.check_again(ctx, MemberOf(group_id, member_id), wait);
    }

    /// Writes a streams group's records, and removes any empty classic group with the same group id.
    fn write_streams_group(&mut self, ctx: &mut EventContext<'_>, draft: Draft<'_>) {
        let Some(mut classic) = self.classic.remove(&draft.id) else { return ctx.write(draft.records) };
        classic.cancel_timers(ctx.deadlines);
        if ctx.state.group(&draft.id).is_some_and(|stored| stored.metadata.is_some()) {
            ctx.write_remembered(Record::Group { group: draft.id.clone(), value: None });
        }
        draft.records.into_iter().for_each(|record| ctx.write_remembered(record));
    }

    pub(in crate::groups) fn describe_streams_group(
        &self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        group_id: &Str,
    ) {
        let nothing = std::collections::HashMap::new();
        let described = match streams_group(ctx.state, group_id) {
            Some(group) => group.describe(group_id, self.streams.get(group_id).map_or(&nothing, |soft| &soft.progress)),
            None => {
                let exists = self.has_group(ctx.state, group_id);
                let what = if exists { "is not a streams group" } else { "not found" };
                let message = Str::from(format!("Group {group_id} {what}."));
                rejected_description(group_id, ErrorCode::GroupIdNotFound, Some(message))
            }
        };
        ctx.reply(origin.request, Reply::DescribeStreamsGroup(Box::new(described)));
    }

    /// Records whether internal topics were created. Members learn of a failure with their next heartbeats.
    pub(in crate::groups) fn on_topics_created(
        &mut self,
        ctx: &EventContext<'_>,
        group_id: &Str,
        failure: Option<String>,
    ) {
        if let Some(soft) = self.streams.get_mut(group_id) {
            soft.on_creation_result(ctx.now.monotonic, failure);
        }
    }
}

impl Member {
    fn rebalance_timeout(&self) -> Duration {
        let ms = self.metadata.as_ref().map_or(0, |metadata| metadata.rebalance_timeout_ms);
        Duration::from_millis(u64::try_from(ms).unwrap_or(0))
    }
}

fn not_found(group_id: &str) -> Rejection {
    Rejection::new(ErrorCode::GroupIdNotFound, format!("Streams group {group_id} not found."))
}
