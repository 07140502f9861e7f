use std::collections::BTreeSet;
use std::fmt::Write;

use raftsman_protocol::Str;
use raftsman_protocol::messages::join_group::{JoinGroupRequest, JoinGroupResponse, JoinGroupResponseMember};
use raftsman_types::ErrorCode;

use super::footprint::pending_bytes;
use super::member::{AwaitingJoin, owned_protocols};
use super::{Group, GroupState, Member};
use crate::groups::{EventContext, Reply, Timer};
use crate::runtime::Origin;

/// The first version of JoinGroup whose clients handle MEMBER_ID_REQUIRED by rejoining with that id (KIP-394).
const MEMBER_ID_REQUIRED_FROM: i16 = 4;

/// The error of a rejected JoinGroup, and the member id for the response.
pub(super) struct JoinRejection {
    error: ErrorCode,
    member_id: Str,
}

impl Group {
    /// Handles JoinGroup. `random` is used to generate the id of a new member.
    pub(crate) fn join(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        request: &JoinGroupRequest,
        random: u128,
    ) {
        if let Err(rejection) = self.admit(ctx, origin, request, random) {
            ctx.reply(
                origin.request,
                Reply::JoinGroup(rejected_join(origin.version, rejection.error, rejection.member_id)),
            );
        }
    }

    fn admit(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        request: &JoinGroupRequest,
        random: u128,
    ) -> Result<(), JoinRejection> {
        let reject = |error| JoinRejection { error, member_id: request.member_id.clone() };
        if !self.has_space(request, ctx.config.max_size) {
            self.forget_pending(ctx, &request.member_id);
            return Err(JoinRejection { error: ErrorCode::GroupMaxSizeReached, member_id: Str::default() });
        }
        if !self.supports(request) {
            return Err(reject(ErrorCode::InconsistentGroupProtocol));
        }
        if request.member_id.is_empty() {
            return self.admit_new(ctx, origin, request, random);
        }
        if self.pending.contains_key(&request.member_id) {
            if request.group_instance_id.is_some() {
                // The member id was issued with MEMBER_ID_REQUIRED, which only dynamic members receive. A static member
                // (one with a `group.instance.id`) must not use it.
                return Err(reject(ErrorCode::UnknownMemberId));
            }
            self.forget_pending(ctx, &request.member_id);
            self.add_member(ctx, request.member_id.detached(), origin, request);
            return Ok(());
        }
        self.check_member(&request.member_id, request.group_instance_id.as_ref()).map_err(reject)?;
        if self.needs_empty_assignment(origin, &request.member_id) {
            self.await_join(ctx, origin, request);
            self.respond_to_join_early(ctx, &request.member_id, self.interim_generation());
            return Ok(());
        }
        if request.protocols.iter().any(|protocol| self.owns_outdated(&protocol.metadata)) {
            self.await_join(ctx, origin, request);
            self.remove_owner(ctx, &request.member_id);
            self.rebalance_without_member(ctx);
            return Ok(());
        }
        self.join_again(ctx, origin, request).map_err(reject)
    }

    /// Whether `group.max.size` (KIP-389) allows the member to join.
    fn has_space(&self, request: &JoinGroupRequest, max_size: usize) -> bool {
        let predecessor = request.group_instance_id.as_ref().and_then(|instance| self.static_members.get(instance));
        let member = self.members.get(predecessor.unwrap_or(&request.member_id));
        match self.state {
            GroupState::Empty => true,
            GroupState::PreparingRebalance => {
                member.is_some_and(|m| m.awaiting_join.is_some()) || self.joined < max_size
            }
            GroupState::CompletingRebalance | GroupState::Stable => member.is_some() || self.members.len() < max_size,
        }
    }

    /// Whether the joining member has the group's protocol type and offers a protocol that all current members support.
    fn supports(&self, request: &JoinGroupRequest) -> bool {
        if self.members.is_empty() {
            return !request.protocol_type.is_empty() && !request.protocols.is_empty();
        }
        self.protocol_type.as_ref() == Some(&request.protocol_type)
            && request.protocols.iter().any(|p| self.supporters.get(&p.name) == Some(&self.members.len()))
    }

    fn admit_new(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        request: &JoinGroupRequest,
        random: u128,
    ) -> Result<(), JoinRejection> {
        if let Some(instance) = &request.group_instance_id {
            let member_id = new_member_id(instance, random);
            match self.static_members.get(instance).cloned() {
                Some(old_id) => self.replace_static_member(ctx, origin, request, &old_id, member_id),
                None => self.add_member(ctx, member_id, origin, request),
            }
            return Ok(());
        }
        let member_id = new_member_id(&origin.client_id, random);
        if origin.version < MEMBER_ID_REQUIRED_FROM {
            self.add_member(ctx, member_id, origin, request);
            return Ok(());
        }
        let until = ctx.now.monotonic + super::member::millis(request.session_timeout_ms);
        ctx.deadlines.set(until, &self.id, Timer::Pending(member_id.clone()));
        self.member_bytes += pending_bytes(&member_id);
        self.pending.insert(member_id.clone(), until);
        Err(JoinRejection { error: ErrorCode::MemberIdRequired, member_id })
    }

    fn join_again(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        request: &JoinGroupRequest,
    ) -> Result<(), ErrorCode> {
        let Some(member) = self.members.get(&request.member_id) else { return Err(ErrorCode::UnknownMemberId) };
        let unchanged = member.matches(&request.protocols);
        let starts_rebalance = match self.state {
            GroupState::Empty => return Err(ErrorCode::UnknownMemberId),
            GroupState::PreparingRebalance => true,
            // A member that rejoins with unchanged protocols has only missed the response, and needs no rebalance.
            GroupState::CompletingRebalance => !unchanged,
            // The leader rejoins in order to compute a new assignment, so its JoinGroup always starts a rebalance.
            GroupState::Stable => !unchanged || self.is_leader(&request.member_id),
        };
        if starts_rebalance {
            self.await_join(ctx, origin, request);
            self.rebalance(ctx);
        } else {
            self.touch(ctx, &request.member_id);
            let reply = self.joined_reply(&request.member_id, origin.version);
            ctx.reply(origin.request, Reply::JoinGroup(reply));
        }
        Ok(())
    }

    fn add_member(&mut self, ctx: &mut EventContext<'_>, id: Str, origin: &Origin, request: &JoinGroupRequest) {
        let mut member = Member::joining(id.clone(), origin, request, ctx.now.monotonic);
        member.awaiting_join = Some(AwaitingJoin::first(origin));
        if self.members.is_empty() {
            self.protocol_type = Some(request.protocol_type.detached());
        }
        if self.leader.is_none() {
            self.leader = Some(id.clone());
        }
        self.insert_member(member);
        self.touch(ctx, &id);
        self.extend_initial_delay(ctx.now.monotonic);
        self.rebalance(ctx);
    }

    /// Inserts a member, and updates the static member map, the protocol counts and the count of joined members.
    pub(super) fn insert_member(&mut self, member: Member) {
        if let Some(instance) = &member.instance_id {
            self.static_members.insert(instance.clone(), member.id.clone());
        }
        self.count_protocols(&member.protocols, true);
        self.joined += usize::from(member.awaiting_join.is_some());
        self.member_bytes += member.bytes();
        self.members.insert(member.id.clone(), member);
    }

    /// Removes a member from the member map and the protocol counts.
    pub(super) fn take_member(&mut self, member_id: &str) -> Option<Member> {
        let member = self.members.remove(member_id)?;
        self.count_protocols(&member.protocols, false);
        self.member_bytes -= member.bytes();
        Some(member)
    }

    /// Increments the number of members that support each of `protocols`, or decrements it if `supports` is false. A
    /// protocol that is listed twice is counted once.
    fn count_protocols(&mut self, protocols: &[(Str, bytes::Bytes)], supports: bool) {
        for name in protocols.iter().map(|(name, _)| name).collect::<BTreeSet<&Str>>() {
            let count = self.supporters.entry(name.clone()).or_default();
            *count = if supports { *count + 1 } else { count.saturating_sub(1) };
            if *count == 0 {
                self.supporters.remove(name);
            }
        }
    }

    /// Updates an existing member from its JoinGroup request. The response is deferred until the end of the join phase.
    pub(super) fn await_join(&mut self, ctx: &mut EventContext<'_>, origin: &Origin, request: &JoinGroupRequest) {
        let Some(mut member) = self.take_member(&request.member_id) else { return };
        member.take_timeouts(request);
        member.protocols = owned_protocols(&request.protocols);
        let awaiting = AwaitingJoin { has_positions: member.has_positions(origin), ..AwaitingJoin::first(origin) };
        if let Some(earlier) = member.awaiting_join.replace(awaiting) {
            // The member has rejoined on another connection. The earlier request gets a retriable error.
            self.joined -= 1;
            let reply = rejected_join(earlier.version, ErrorCode::RebalanceInProgress, member.id.clone());
            ctx.reply(earlier.request, Reply::JoinGroup(reply));
        }
        self.insert_member(member);
        self.touch(ctx, &request.member_id);
    }

    /// Removes a pending member id, which was issued with MEMBER_ID_REQUIRED. Returns whether the id was pending.
    pub(super) fn forget_pending(&mut self, ctx: &mut EventContext<'_>, member_id: &str) -> bool {
        let Some((member_id, until)) = self.pending.remove_entry(member_id) else { return false };
        self.member_bytes -= pending_bytes(&member_id);
        ctx.deadlines.cancel(until, &self.id, Timer::Pending(member_id));
        true
    }

    /// Builds the JoinGroup response for the current generation. Only the leader gets all members' subscriptions.
    pub(super) fn joined_reply(&self, member_id: &str, version: i16) -> JoinGroupResponse {
        let leads = self.is_leader(member_id) && self.state == GroupState::CompletingRebalance;
        JoinGroupResponse {
            generation_id: self.generation,
            protocol_type: self.protocol_type.clone(),
            protocol_name: self.protocol.clone().or_else(|| absent_name(version)),
            leader: self.leader.clone().unwrap_or_default(),
            member_id: Str::copy_from(member_id),
            members: if leads { self.joined_members() } else { Vec::new() },
            ..JoinGroupResponse::default()
        }
    }

    pub(super) fn joined_members(&self) -> Vec<JoinGroupResponseMember> {
        let as_joined = |member: &Member| JoinGroupResponseMember {
            member_id: member.id.clone(),
            group_instance_id: member.instance_id.clone(),
            metadata: member.subscription(self.protocol.as_ref()),
        };
        self.members.values().map(as_joined).collect()
    }
}

pub(crate) fn rejected_join(version: i16, error: ErrorCode, member_id: Str) -> JoinGroupResponse {
    JoinGroupResponse {
        error_code: error.code(),
        protocol_name: absent_name(version),
        member_id,
        ..JoinGroupResponse::default()
    }
}

/// Returns the protocol name for a JoinGroup response without a protocol: null from version 7, and empty before.
fn absent_name(version: i16) -> Option<Str> {
    if version >= 7 { None } else { Some(Str::default()) }
}

/// Generates a member id in Kafka's format: `prefix` (the client id or instance id), a dash, and a random UUID.
pub(crate) fn new_member_id(prefix: &str, random: u128) -> Str {
    // Set the version and variant bits that mark a random UUID (RFC 9562).
    let bits = (random & !(0xf000 << 64) & !(0xc000 << 48)) | (0x4000 << 64) | (0x8000 << 48);
    let hex = format!("{bits:032x}");
    let mut id = String::with_capacity(prefix.len() + 37);
    id.push_str(prefix);
    for (from, to) in [(0, 8), (8, 12), (12, 16), (16, 20), (20, 32)] {
        write!(id, "-{}", &hex[from..to]).expect("a String takes everything");
    }
    Str::from(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_id_ends_in_a_random_uuid() {
        assert_eq!(new_member_id("c", u128::MAX).as_str(), "c-ffffffff-ffff-4fff-bfff-ffffffffffff");
        assert_eq!(new_member_id("", 1).as_str(), "-00000000-0000-4000-8000-000000000001");
    }
}
