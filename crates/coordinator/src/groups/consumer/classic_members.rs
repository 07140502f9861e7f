//! Serves the members of a consumer group (KIP-848) that still use the classic protocol during a migration. These
//! members send JoinGroup, Heartbeat and SyncGroup, but have no group leader: the coordinator assigns partitions.

use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_heartbeat::TopicPartitions;
use raftsman_protocol::messages::consumer_group_records::{
    ClassicMemberMetadata, ClassicProtocol, ConsumerGroupMemberMetadataValue,
};
use raftsman_protocol::messages::heartbeat::HeartbeatRequest;
use raftsman_protocol::messages::join_group::{JoinGroupRequest, JoinGroupResponse};
use raftsman_protocol::messages::leave_group::{LeaveGroupRequest, MemberIdentity};
use raftsman_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupResponse};
use raftsman_types::ErrorCode;

use super::draft::{DecisionInputs, Draft};
use super::heartbeat::{check_group_size, empty_member_metadata, follow, is_assignment_due, note, replace};
use super::timers::{MemberOf, Wait};
use crate::groups::classic::{
    as_millis, left, millis, new_member_id, rebalance_timeout, rejected_join, rejected_sync, response_to,
};
use crate::groups::consumer_protocol::CONSUMER_PROTOCOL_TYPE;
use crate::groups::state::consumer::{ConsumerGroup, Member, MemberState, partitions_of};
use crate::groups::{EventContext, Groups, Reply, consumer_protocol};
use crate::runtime::Origin;

/// From this JoinGroup version on, a client handles MEMBER_ID_REQUIRED by rejoining with the member id from the error
/// response (KIP-394).
const MEMBER_ID_REQUIRED_FROM: i16 = 4;
/// The first LeaveGroup version that has a list of members (KIP-345).
const SEVERAL_MEMBERS_FROM: i16 = 3;
/// The first SyncGroup version in which the protocol type and protocol name are required (KIP-559).
const PROTOCOL_NAMED_FROM: i16 = 5;

impl Groups {
    /// Handles a classic member's JoinGroup. `random` is used to generate the id of a new member.
    pub(in crate::groups) fn join_consumer_group(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        request: &JoinGroupRequest,
        group: &ConsumerGroup,
        random: u128,
    ) {
        let joined = self.admit_classic_member(ctx, origin, request, group, random);
        let reply = joined.unwrap_or_else(|(error, member_id)| rejected_join(origin.version, error, member_id));
        ctx.reply(origin.request, Reply::JoinGroup(reply));
    }

    fn admit_classic_member(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        request: &JoinGroupRequest,
        group: &ConsumerGroup,
        random: u128,
    ) -> Result<JoinGroupResponse, (ErrorCode, Str)> {
        // As in Kafka, an error response has an empty member id, except for MEMBER_ID_REQUIRED.
        let reject = |error| (error, Str::default());
        let may_mix = ctx.config.consumer.allows_upgrade || ctx.config.consumer.allows_downgrade;
        let Some(first) = request.protocols.first().filter(|_| may_mix && supports(group, request)) else {
            return Err(reject(ErrorCode::InconsistentGroupProtocol));
        };
        let has_id = !request.member_id.is_empty();
        let instance = request.group_instance_id.as_ref();
        let id = if has_id {
            request.member_id.detached()
        } else {
            new_member_id(instance.unwrap_or(&origin.client_id), random)
        };
        if !has_id && instance.is_none() && origin.version >= MEMBER_ID_REQUIRED_FROM {
            return Err((ErrorCode::MemberIdRequired, id));
        }
        let subscription = consumer_protocol::subscription(first.metadata.clone())
            .ok_or_else(|| reject(ErrorCode::InconsistentGroupProtocol))?;
        let image = Arc::clone(&self.image);
        let view = DecisionInputs { now: ctx.now, config: ctx.config, image: &image };
        let mut draft = Draft::of(&request.group_id, Some(group));
        match instance.map(|instance| group.static_member(instance)) {
            Some(Some((holder, _))) if !has_id => replace(&mut draft, holder, &id),
            Some(Some((holder, _))) if *holder != id => return Err(reject(ErrorCode::FencedInstanceId)),
            Some(None) if has_id => return Err(reject(ErrorCode::UnknownMemberId)),
            _ if group.member(&id).is_none() => {
                check_group_size(&draft, view).map_err(|rejection| reject(rejection.code))?;
            }
            _ => {}
        }
        let before = draft.group.member(&id).and_then(|member| member.subscription.clone());
        let mut names: Vec<Str> = subscription.topics.iter().map(Str::detached).collect();
        names.sort();
        let after = ConsumerGroupMemberMetadataValue {
            rack_id: subscription.rack_id.as_ref().map(Str::detached),
            subscribed_topic_names: names,
            ..subscription_of(origin, request)
        };
        let has_changed = note(&mut draft, &id, before.as_deref(), after);
        let may_differ = self.topics_may_differ(&request.group_id, group);
        follow(&mut draft, view, self.hints(&request.group_id, &id), None, has_changed, may_differ);
        self.forget_orphans(&draft);
        let owned = consumer_protocol::by_id(&subscription.owned_partitions, &image).into_iter();
        let owned = owned
            .map(|(topic_id, partitions)| TopicPartitions { topic_id, partitions: partitions.into_iter().collect() });
        draft.reconcile(&id, Some(&owned.collect::<Vec<_>>()));
        let of = MemberOf(&draft.id, &id);
        let now = ctx.now.monotonic;
        self.member_timers.cancel(ctx.deadlines, of, Wait::Join);
        self.member_timers.restart(ctx.deadlines, of, Wait::Session, now, millis(request.session_timeout_ms));
        self.member_timers.restart(ctx.deadlines, of, Wait::Sync, now, rebalance_timeout(request));
        let generation_id = draft.group.member(&id).map_or(0, Member::epoch);
        ctx.write(draft.records);
        Ok(JoinGroupResponse {
            generation_id,
            protocol_type: Some(CONSUMER_PROTOCOL_TYPE.into()),
            protocol_name: Some(first.name.clone()),
            member_id: id,
            ..JoinGroupResponse::default()
        })
    }

    pub(in crate::groups) fn sync_consumer_group(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        request: &SyncGroupRequest,
        group: &ConsumerGroup,
    ) {
        let reply = self.assignment_of(ctx, origin.version, request, group).unwrap_or_else(rejected_sync);
        ctx.reply(origin.request, Reply::SyncGroup(reply));
    }

    fn assignment_of(
        &mut self,
        ctx: &mut EventContext<'_>,
        version: i16,
        request: &SyncGroupRequest,
        group: &ConsumerGroup,
    ) -> Result<SyncGroupResponse, ErrorCode> {
        let member_type = &request.protocol_type;
        let protocol = &request.protocol_name;
        if version >= PROTOCOL_NAMED_FROM && (member_type.is_none() || protocol.is_none()) {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        let member =
            check_member(group, &request.member_id, request.group_instance_id.as_ref(), request.generation_id)?;
        let chosen = member.classic_protocols().and_then(|protocols| protocols.first()).map(|protocol| &protocol.name);
        if member_type.as_ref().is_some_and(|name| *name != *CONSUMER_PROTOCOL_TYPE)
            || protocol.as_ref().is_some_and(|name| Some(name) != chosen)
        {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        let of = MemberOf(&request.group_id, &request.member_id);
        let now = ctx.now.monotonic;
        if group.assignment_epoch() > member.epoch() && !member.is_revoking() {
            self.expect_join(ctx, of, member);
            return Err(ErrorCode::RebalanceInProgress);
        }
        self.member_timers.cancel(ctx.deadlines, of, Wait::Sync);
        let session = member.classic_session_timeout().unwrap_or_default();
        self.member_timers.restart(ctx.deadlines, of, Wait::Session, now, session);
        let partitions = member.current.as_ref().map(|current| partitions_of(&current.assigned)).unwrap_or_default();
        let subscription = member.classic_subscription().unwrap_or_default();
        let assignment = consumer_protocol::assignment_bytes(&partitions, subscription, &self.image);
        Ok(SyncGroupResponse {
            protocol_type: member_type.clone(),
            protocol_name: protocol.clone(),
            assignment: assignment.ok_or(ErrorCode::UnknownServerError)?,
            ..SyncGroupResponse::default()
        })
    }

    /// Renews a classic member's session. Returns REBALANCE_IN_PROGRESS, which makes the member rejoin, if a new target
    /// assignment exists or is due, or if the member can advance towards its target assignment.
    pub(in crate::groups) fn heartbeat_in_consumer_group(
        &mut self,
        ctx: &mut EventContext<'_>,
        request: &HeartbeatRequest,
        group: &ConsumerGroup,
    ) -> ErrorCode {
        let instance = request.group_instance_id.as_ref();
        let member = match check_member(group, &request.member_id, instance, request.generation_id) {
            Ok(member) => member,
            Err(error) => return error,
        };
        let of = MemberOf(&request.group_id, &request.member_id);
        let session = member.classic_session_timeout().unwrap_or_default();
        self.member_timers.restart(ctx.deadlines, of, Wait::Session, ctx.now.monotonic, session);
        let may_differ = self.topics_may_differ(&request.group_id, group);
        let view = DecisionInputs { now: ctx.now, config: ctx.config, image: &self.image };
        let is_due = is_assignment_due(group, &request.group_id, view, self.orphaned.contains(&request.group_id));
        // Check for topic changes here, because a group with only classic members gets no ConsumerGroupHeartbeat that
        // would run the check.
        let topics_differ = may_differ
            && group.epoch() == group.assignment_epoch()
            && Draft::of(&request.group_id, Some(group)).hash(view) != group.metadata_hash();
        let is_current = member.epoch() == group.assignment_epoch() && !is_due && !topics_differ;
        if is_current && !can_reconcile(group, member) {
            return ErrorCode::None;
        }
        self.expect_join(ctx, of, member);
        ErrorCode::RebalanceInProgress
    }

    fn expect_join(&mut self, ctx: &mut EventContext<'_>, of: MemberOf<'_>, member: &Member) {
        if !self.member_timers.is_set(of, Wait::Join) {
            let lasts = member.rebalance_timeout();
            self.member_timers.restart(ctx.deadlines, of, Wait::Join, ctx.now.monotonic, lasts);
        }
    }

    pub(in crate::groups) fn leave_consumer_group(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        request: &LeaveGroupRequest,
        group: &ConsumerGroup,
    ) {
        let sole = [MemberIdentity { member_id: request.member_id.clone(), ..MemberIdentity::default() }];
        let names_several = origin.version >= SEVERAL_MEMBERS_FROM;
        let named = if names_several { request.members.as_slice() } else { &sole[..] };
        let found: Vec<Result<Str, ErrorCode>> = named.iter().map(|member| find_leaving(group, member)).collect();
        let leaving: BTreeSet<Str> = found.iter().flatten().cloned().collect();
        if !leaving.is_empty() {
            let mut draft = Draft::of(&request.group_id, Some(group));
            let leaving: Vec<Str> = leaving.into_iter().collect();
            draft.remove(&leaving);
            self.settle(ctx, draft);
        }
        let errors = found.into_iter().map(|found| found.err().unwrap_or(ErrorCode::None));
        let mut responses = named.iter().zip(errors).map(|(member, error)| response_to(member, error));
        let reply = match names_several {
            true => left(ErrorCode::None, responses.collect()),
            false => left(responses.next().map_or(ErrorCode::None, |a| ErrorCode::from_code(a.error_code)), Vec::new()),
        };
        ctx.reply(origin.request, Reply::LeaveGroup(reply));
    }
}

fn subscription_of(origin: &Origin, request: &JoinGroupRequest) -> ConsumerGroupMemberMetadataValue {
    let protocols = request.protocols.iter().map(|protocol| ClassicProtocol {
        name: protocol.name.detached(),
        metadata: bytes::Bytes::copy_from_slice(&protocol.metadata),
    });
    ConsumerGroupMemberMetadataValue {
        instance_id: request.group_instance_id.as_ref().map(Str::detached),
        client_id: origin.client_id.detached(),
        client_host: origin.client_host.detached(),
        rebalance_timeout_ms: as_millis(rebalance_timeout(request)),
        classic_member_metadata: Some(ClassicMemberMetadata {
            session_timeout_ms: request.session_timeout_ms,
            supported_protocols: protocols.collect(),
        }),
        ..empty_member_metadata()
    }
}

/// Whether the JoinGroup has protocol type `consumer`, and lists a protocol that all classic members support.
pub(super) fn supports(group: &ConsumerGroup, request: &JoinGroupRequest) -> bool {
    let is_common = |name: &Str| group.totals().classic_protocols.count::<Str>(name) == group.totals().classic;
    request.protocol_type == *CONSUMER_PROTOCOL_TYPE
        && request.protocols.iter().any(|protocol| is_common(&protocol.name))
}

fn check_member<'a>(
    group: &'a ConsumerGroup,
    member_id: &Str,
    instance_id: Option<&Str>,
    generation_id: i32,
) -> Result<&'a Member, ErrorCode> {
    let member = match instance_id {
        None => group.member(member_id).ok_or(ErrorCode::UnknownMemberId)?,
        Some(instance) => match group.static_member(instance).ok_or(ErrorCode::UnknownMemberId)? {
            (holder, _) if holder != member_id => return Err(ErrorCode::FencedInstanceId),
            (_, member) => member,
        },
    };
    if !member.is_classic() {
        return Err(ErrorCode::UnknownMemberId);
    }
    if member.epoch() == generation_id { Ok(member) } else { Err(ErrorCode::IllegalGeneration) }
}

/// Whether rejoining would move the member towards its target assignment. That is the case if the member has to report
/// revoked partitions, or if the partitions that it waits for have been released.
fn can_reconcile(group: &ConsumerGroup, member: &Member) -> bool {
    let Some(current) = &member.current else { return true };
    if current.state != MemberState::Unreleased {
        return current.state == MemberState::Unrevoked;
    }
    group.taken_from(member).next().is_none()
}

/// Returns the member id for one entry of a LeaveGroup request. An administrator identifies a static member by its
/// instance id alone, and may remove both classic and consumer protocol members.
fn find_leaving(group: &ConsumerGroup, named: &MemberIdentity) -> Result<Str, ErrorCode> {
    let Some(instance) = &named.group_instance_id else {
        return group.member(&named.member_id).map(|_| named.member_id.clone()).ok_or(ErrorCode::UnknownMemberId);
    };
    let (holder, _) = group.static_member(instance).ok_or(ErrorCode::UnknownMemberId)?;
    if !named.member_id.is_empty() && *holder != named.member_id {
        return Err(ErrorCode::FencedInstanceId);
    }
    Ok(holder.clone())
}
