use std::collections::HashMap;

use bytes::Bytes;
use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupResponse};
use raftsman_types::ErrorCode;

use super::{Group, GroupState};
use crate::Missed;
use crate::groups::{EventContext, Reply, Timer};
use crate::runtime::Origin;

impl Group {
    /// Handles SyncGroup. The response carries the member's assignment, so it is deferred until the leader has sent the
    /// assignments.
    pub(crate) fn sync(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        request: &SyncGroupRequest,
        image: &MetadataImage,
    ) {
        if request.generation_id == self.interim_generation() && self.needs_empty_assignment(origin, &request.member_id)
        {
            return self.assign_nothing(ctx, origin, &request.member_id, image);
        }
        match self.check_sync(origin.version, request) {
            Err(error) => ctx.reply(origin.request, Reply::SyncGroup(rejected_sync(error))),
            Ok(()) => self.await_sync(ctx, origin, request, image),
        }
    }

    fn check_sync(&self, version: i16, request: &SyncGroupRequest) -> Result<(), ErrorCode> {
        if version >= 5 && (request.protocol_type.is_none() || request.protocol_name.is_none()) {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        self.check_member(&request.member_id, request.group_instance_id.as_ref())?;
        self.check_generation(request.generation_id)?;
        // If the request has a protocol type or a protocol name, it must match the group's (KIP-559).
        let differs = |own: &Option<Str>, named: &Option<Str>| named.is_some() && own.is_some() && own != named;
        if differs(&self.protocol_type, &request.protocol_type) || differs(&self.protocol, &request.protocol_name) {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        match self.state {
            GroupState::Empty => Err(ErrorCode::UnknownMemberId),
            GroupState::PreparingRebalance => Err(ErrorCode::RebalanceInProgress),
            GroupState::CompletingRebalance | GroupState::Stable => Ok(()),
        }
    }

    fn await_sync(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        request: &SyncGroupRequest,
        image: &MetadataImage,
    ) {
        let Some(member) = self.members.get_mut(&request.member_id) else { return };
        member.owes_sync = false;
        let earlier = member.awaiting_sync.replace(origin.request);
        if let Some(earlier) = earlier {
            ctx.reply(earlier, Reply::SyncGroup(rejected_sync(ErrorCode::RebalanceInProgress)));
        }
        if self.state == GroupState::CompletingRebalance && self.is_leader(&request.member_id) {
            self.note_topic_ids(image);
            self.assign(ctx, request);
        } else if self.state == GroupState::Stable {
            self.respond_to_sync(ctx, &request.member_id);
        }
    }

    /// Applies the assignments in the leader's SyncGroup request, stores the group, and responds to all waiting
    /// members.
    fn assign(&mut self, ctx: &mut EventContext<'_>, request: &SyncGroupRequest) {
        let given: HashMap<&Str, &Bytes> = request.assignments.iter().map(|a| (&a.member_id, &a.assignment)).collect();
        for member in self.members.values_mut() {
            member.assignment = given.get(&member.id).map(|bytes| Bytes::copy_from_slice(bytes)).unwrap_or_default();
        }
        self.enter(GroupState::Stable, ctx.now.wall);
        if self.store_members(ctx).is_err() {
            self.enter(GroupState::CompletingRebalance, ctx.now.wall);
            self.complete_waiting_syncs(ctx, ErrorCode::UnknownServerError);
            self.rebalance(ctx);
            return;
        }
        let waiting = self.members.values().filter(|member| member.awaiting_sync.is_some());
        let waiting: Vec<Str> = waiting.map(|member| member.id.clone()).collect();
        for member_id in waiting {
            self.respond_to_sync(ctx, &member_id);
        }
    }

    fn respond_to_sync(&mut self, ctx: &mut EventContext<'_>, member_id: &str) {
        let Some(member) = self.members.get_mut(member_id) else { return };
        let Some(request) = member.awaiting_sync.take() else { return };
        let reply = SyncGroupResponse {
            protocol_type: self.protocol_type.clone(),
            protocol_name: self.protocol.clone(),
            assignment: member.assignment.clone(),
            ..SyncGroupResponse::default()
        };
        ctx.reply(request, Reply::SyncGroup(reply));
        self.touch(ctx, member_id);
    }

    /// Completes all pending SyncGroup requests with an error and drops the assignment.
    pub(super) fn complete_waiting_syncs(&mut self, ctx: &mut EventContext<'_>, error: ErrorCode) {
        for member in self.members.values_mut() {
            member.assignment = Bytes::new();
            if let Some(request) = member.awaiting_sync.take() {
                ctx.reply(request, Reply::SyncGroup(rejected_sync(error)));
                member.session_ends = ctx.now.monotonic + member.session_timeout;
            }
        }
    }

    pub(super) fn cancel_sync_timer(&mut self, ctx: &mut EventContext<'_>) {
        if let Some(deadline) = self.sync_deadline.take() {
            ctx.deadlines.cancel(deadline, &self.id, Timer::Sync);
        }
    }

    /// Removes the members that have not sent SyncGroup within the rebalance timeout, and rebalances if there were any.
    pub(crate) fn on_sync_timeout(&mut self, ctx: &mut EventContext<'_>) {
        self.sync_deadline = None;
        let absent = self.members.values().filter(|member| member.owes_sync);
        let absent: Vec<Str> = absent.map(|member| member.id.clone()).collect();
        if absent.is_empty() {
            return;
        }
        for member_id in absent {
            self.expel(ctx, &member_id, Missed::Sync);
        }
        self.rebalance(ctx);
    }
}

pub(crate) fn rejected_sync(error: ErrorCode) -> SyncGroupResponse {
    SyncGroupResponse { error_code: error.code(), ..SyncGroupResponse::default() }
}
