use std::borrow::Cow;
use std::sync::Arc;

use raftsman_protocol::Str;
use raftsman_protocol::messages::share_group_heartbeat::{
    Assignment, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, TopicPartitions,
};
use raftsman_types::{ErrorCode, TopicId};

use super::heartbeat::{Draft, LEAVE_GROUP_MEMBER_EPOCH, check};
use super::rejected_share_description;
use crate::groups::consumer::{MemberOf, Rejection, Wait};
use crate::groups::consumer_protocol::Partitions;
use crate::groups::pace::{calming_interval, settling_interval};
use crate::groups::state::share::ShareGroup;
use crate::groups::{EventContext, Groups, Reply, ShareTopicsChange, State};
use crate::runtime::Origin;
use crate::{Client, GroupEvent, Incident, Missed};

/// Looks up a share group. `None` if the group is missing or of another type.
pub(in crate::groups) fn share_group<'a>(state: &'a State, group_id: &str) -> Option<&'a ShareGroup> {
    state.group(group_id)?.share.as_deref().filter(|group| group.exists())
}

pub(in crate::groups) fn rejected_share_heartbeat(
    error: ErrorCode,
    message: Option<Str>,
) -> ShareGroupHeartbeatResponse {
    ShareGroupHeartbeatResponse {
        error_code: error.code(),
        error_message: message,
        ..ShareGroupHeartbeatResponse::default()
    }
}

impl Groups {
    pub(in crate::groups) fn share_heartbeat(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        request: &ShareGroupHeartbeatRequest,
    ) {
        let reply = self.handle_share_heartbeat(ctx, origin, request);
        let reply =
            reply.unwrap_or_else(|rejection| rejected_share_heartbeat(rejection.code, Some(rejection.message.into())));
        ctx.reply(origin.request, Reply::ShareGroupHeartbeat(Box::new(reply)));
    }

    fn handle_share_heartbeat(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        request: &ShareGroupHeartbeatRequest,
    ) -> Result<ShareGroupHeartbeatResponse, Rejection> {
        check(request)?;
        let group_id = &request.group_id;
        let image = Arc::clone(&self.image);
        let stored = share_group(ctx.state, group_id);
        if stored.is_none() {
            let is_other = self.has_group(ctx.state, group_id);
            if is_other || request.member_epoch != 0 {
                let what = if is_other { "is not a share group" } else { "not found" };
                return Err(Rejection::new(ErrorCode::GroupIdNotFound, format!("Group {group_id} {what}.")));
            }
        }
        let group = stored.map_or_else(|| Cow::Owned(ShareGroup::default()), Cow::Borrowed);
        let mut draft = Draft { id: group_id.detached(), group, records: Vec::new(), image: &image, now: ctx.now.wall };
        let response = ShareGroupHeartbeatResponse {
            member_id: Some(request.member_id.clone()),
            member_epoch: request.member_epoch,
            ..ShareGroupHeartbeatResponse::default()
        };
        let config = &ctx.config.share;
        let assignments = config.assignment_interval(&image, group_id);
        let topics_differ = self.share_topics_differ(&mut draft);
        if request.member_epoch == LEAVE_GROUP_MEMBER_EPOCH {
            draft.remove(&request.member_id, assignments)?;
            ctx.write(draft.records);
            return Ok(response);
        }
        let partitions = draft.apply_heartbeat(request, origin, config.max_size, assignments, topics_differ)?;
        let member_id = request.member_id.detached();
        let of = MemberOf(&draft.id, &member_id);
        let now = ctx.now.monotonic;
        let session = config.session_timeout(&image, group_id);
        self.member_timers.restart(ctx.deadlines, of, Wait::Session, now, session);
        let configured = config.heartbeat_interval(&image, group_id);
        let members = draft.group.size();
        let wanted = match draft.assignment_in(assignments) {
            Some(wait) => wait.max(settling_interval(members)),
            // After a new assignment, return to the configured heartbeat interval only gradually. Another member may
            // leave soon, and the remaining members learn of its partitions only with their next heartbeats.
            None => calming_interval(members, draft.since_assignment()),
        };
        let heartbeat_interval_ms = self.member_timers.next_interval_ms(of, now, wanted, configured);
        let member_epoch = draft.group.member(&request.member_id).map_or(0, |member| member.epoch());
        self.initialize_share_partitions(ctx, &draft.id, &draft.group);
        ctx.write(draft.records);
        Ok(ShareGroupHeartbeatResponse {
            member_epoch,
            heartbeat_interval_ms,
            assignment: partitions.map(assignment),
            ..response
        })
    }

    /// Returns whether the metadata of the group's subscribed topics has changed. Skips the check if no metadata change
    /// has affected these topics. `draft` must have no records yet.
    fn share_topics_differ(&mut self, draft: &mut Draft<'_>) -> bool {
        if !draft.group.exists() || !self.topic_changes.needs_check(&draft.id, |names| draft.group.reads_any(names)) {
            return false;
        }
        let differ = draft.check_topics();
        if !differ {
            self.topic_changes.mark_checked(&draft.id);
        }
        differ
    }

    /// Starts the timers of all members of a share group, with their full timeouts.
    pub(in crate::groups) fn start_share_timers(
        &mut self,
        ctx: &mut EventContext<'_>,
        group_id: &Str,
        group: &ShareGroup,
    ) {
        let session = ctx.config.share.session_timeout(&self.image, group_id);
        for (member_id, _) in group.members() {
            let of = MemberOf(group_id, member_id);
            self.member_timers.restart(ctx.deadlines, of, Wait::Session, ctx.now.monotonic, session);
        }
    }

    /// Removes a member whose session has ended.
    pub(in crate::groups) fn expire_share_member(
        &mut self,
        ctx: &mut EventContext<'_>,
        group_id: &Str,
        member_id: &Str,
    ) {
        let Some(group) = share_group(ctx.state, group_id) else { return };
        let Some(known) = group.member(member_id).and_then(|member| member.subscription.as_ref()) else { return };
        let client = Client::new(member_id, &known.client_id, &known.client_host, None);
        let image = Arc::clone(&self.image);
        let group = Cow::Borrowed(group);
        let now = ctx.now.wall;
        let mut draft = Draft { id: group_id.clone(), group, records: Vec::new(), image: &image, now };
        self.share_topics_differ(&mut draft);
        if draft.remove(member_id, ctx.config.share.assignment_interval(&image, group_id)).is_ok() {
            let timeout = ctx.config.share.session_timeout(&image, group_id);
            ctx.report(Incident::group(group_id, GroupEvent::Expelled { client, missed: Missed::Heartbeat, timeout }));
            ctx.write(draft.records);
            self.check_again(ctx, MemberOf(group_id, member_id), Wait::Session);
        }
    }

    pub(in crate::groups) fn describe_share_group(&self, ctx: &mut EventContext<'_>, origin: &Origin, group_id: &Str) {
        let described = match share_group(ctx.state, group_id) {
            Some(group) => group.describe(group_id, &self.image),
            None => {
                let is_other = self.has_group(ctx.state, group_id);
                let what = if is_other { "is not a share group" } else { "not found" };
                let message = Str::from(format!("Group {group_id} {what}."));
                rejected_share_description(group_id, ErrorCode::GroupIdNotFound, Some(message))
            }
        };
        ctx.reply(origin.request, Reply::DescribeShareGroup(Box::new(described)));
    }

    /// Applies `change` to the group's list of topics, and responds with that list. The list has every topic in which
    /// the group may have stored share-partition state. Adding a topic creates the group if it is missing, so that the
    /// group's offsets can be set before its first member starts.
    pub(in crate::groups) fn share_group_topics(
        &self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        group_id: &Str,
        change: &ShareTopicsChange,
    ) {
        let response = match share_group(ctx.state, group_id) {
            None if change.added.is_empty() || self.has_group(ctx.state, group_id) => Err(ErrorCode::GroupIdNotFound),
            Some(group) if *change != ShareTopicsChange::default() && !group.is_empty() => {
                Err(ErrorCode::NonEmptyGroup)
            }
            stored => {
                let image = Arc::clone(&self.image);
                let group = stored.map(Cow::Borrowed).unwrap_or_default();
                let now = ctx.now.wall;
                let mut draft = Draft { id: group_id.detached(), group, records: Vec::new(), image: &image, now };
                if stored.is_none() {
                    draft.start_epoch();
                }
                draft.change_topics(change);
                // A stored topic may be deleted, or undeleted under another name.
                let topics = draft.group.stored_topics().filter_map(|(id, _, partitions)| {
                    Some((id, Str::copy_from(&image.topic(TopicId(id))?.name), partitions.to_vec()))
                });
                let reply = (draft.group.is_empty(), draft.group.epoch(), topics.collect());
                ctx.write(draft.records);
                Ok(reply)
            }
        };
        ctx.reply(origin.request, Reply::ShareGroupTopics(response));
    }
}

fn assignment(partitions: Partitions) -> Assignment {
    let topics = partitions
        .into_iter()
        .map(|(topic_id, partitions)| TopicPartitions { topic_id, partitions: partitions.into_iter().collect() });
    Assignment { topic_partitions: topics.collect() }
}
