//! Derives a group's events from a request, the group's state before the request, and the request's outcome. This
//! covers all group types.

use raftsman_protocol::Str;
use raftsman_protocol::messages::join_group::JoinGroupRequest;
use raftsman_protocol::messages::leave_group::LeaveGroupRequest;
use raftsman_types::ErrorCode;

use super::classic::GroupState;
use super::consumer::consumer_group;
use super::known_member::KnownMember;
use super::roster::Roster;
use super::share::share_group;
use super::streams::streams_group;
use super::{Change, EventContext, Groups, Record, Reply, Request, ShareChange, State, StreamsChange, Timer};
use crate::runtime::Origin;
use crate::{Client, GroupEvent, Incident};

/// The parts of a group's state that a request may change, captured before the request is handled.
#[derive(Debug, Default)]
pub(super) struct Before {
    /// The generation of a classic group. A missing group is treated as an empty group.
    generation: i32,
    is_joining: bool,
    /// The members that the request names. Only LeaveGroup can name several.
    named: Vec<Option<KnownMember>>,
    /// The member that holds the `group.instance.id` with which the sender joins or leaves.
    holder: Option<KnownMember>,
}

/// The fields that the requests of members have in common.
struct Sender<'a> {
    member: &'a Str,
    instance_id: Option<&'a Str>,
    /// The member epoch of a heartbeat in the newer protocols.
    epoch: Option<i32>,
}

fn sender(request: &Request) -> Option<Sender<'_>> {
    let (member, instance_id, epoch) = match request {
        Request::JoinGroup(it) => (&it.member_id, it.group_instance_id.as_ref(), None),
        Request::SyncGroup(it) => (&it.member_id, it.group_instance_id.as_ref(), None),
        Request::Heartbeat(it) => (&it.member_id, it.group_instance_id.as_ref(), None),
        Request::OffsetCommit(it) | Request::TxnOffsetCommit(_, it) => {
            (&it.member_id, it.group_instance_id.as_ref(), None)
        }
        Request::ConsumerGroupHeartbeat(it, _) => (&it.member_id, it.instance_id.as_ref(), Some(it.member_epoch)),
        Request::StreamsGroupHeartbeat(it, _) => (&it.member_id, it.instance_id.as_ref(), Some(it.member_epoch)),
        Request::ShareGroupHeartbeat(it) => (&it.member_id, None, Some(it.member_epoch)),
        _ => return None,
    };
    Some(Sender { member, instance_id, epoch })
}

fn client(origin: &Origin, member: &Str, instance_id: Option<&Str>) -> Client {
    let connected_at = origin.connection.map(|connection| connection.opened_at);
    Client { connected_at, ..Client::new(member, &origin.client_id, &origin.client_host, instance_id) }
}

impl Groups {
    pub(super) fn before(&self, state: &State, group_id: &str, request: &Request) -> Before {
        let Some(roster) = self.roster(state, group_id) else { return Before::default() };
        let mut before = Before::default();
        if let Roster::Classic(group) = roster {
            before.generation = group.generation();
            before.is_joining = group.state() == GroupState::PreparingRebalance;
        }
        match (request, sender(request)) {
            (Request::LeaveGroup(leave), _) if leave.members.is_empty() => {
                before.named.push(roster.member(&leave.member_id));
            }
            (Request::LeaveGroup(leave), _) => {
                before.named.extend(leave.members.iter().map(|it| match &it.group_instance_id {
                    Some(instance_id) if it.member_id.is_empty() => roster.static_member(instance_id),
                    _ => roster.member(&it.member_id),
                }));
            }
            (Request::JoinGroup(_), Some(sender)) | (_, Some(sender @ Sender { epoch: Some(..=0), .. })) => {
                before.named.push(roster.member(sender.member));
                before.holder = sender.instance_id.and_then(|instance_id| roster.static_member(instance_id));
            }
            (_, Some(Sender { member, epoch: Some(_), .. })) if self.rebalances.contains_key(group_id) => {
                before.named.push(roster.member(member));
            }
            _ => {}
        }
        before
    }

    /// Reports what a request has done to the group.
    pub(super) fn report_request(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        group_id: &Str,
        request: &Request,
        mut before: Before,
    ) {
        let mut starts_rebalance = self.starts_rebalance(ctx, group_id, request, &before);
        let reply = ctx.reply_to(origin.request);
        let error = reply.map_or(ErrorCode::None, first_error);
        let (mut events, mut arrived) = (Vec::new(), None);
        match (request, sender(request)) {
            (Request::LeaveGroup(leave), _) => {
                for (index, member) in std::mem::take(&mut before.named).into_iter().enumerate() {
                    let Some(member) = member.filter(|_| has_left(reply, index)) else { continue };
                    arrived = member.is_awaited.then(|| member.client.clone()).or(arrived);
                    events.push(departure(origin, leave, index, member));
                }
            }
            (Request::DeleteGroup(_), _) if error == ErrorCode::None => events.push(GroupEvent::Deleted),
            (_, Some(sender)) if error != ErrorCode::None => {
                events.extend(self.rejection(ctx.state, origin, request, &sender, error));
            }
            (_, Some(sender)) => {
                let has_acted = sender.epoch.is_none() || !ctx.written().is_empty();
                let awaited = before.named.iter().flatten().find(|member| member.is_awaited && has_acted);
                arrived = awaited.map(|member| member.client.clone());
                events.extend(success(ctx, origin, request, &sender, before, starts_rebalance));
            }
            _ => {}
        }
        for event in events {
            let starts_rebalance = std::mem::take(&mut starts_rebalance);
            ctx.report(Incident::Group { group: group_id.clone(), event, starts_rebalance });
        }
        self.follow_rebalance(ctx, group_id, arrived);
    }

    /// Runs a member's or a classic group's timer, and notes whether the rebalance has waited for an expelled member.
    pub(super) fn on_group_timer(&mut self, ctx: &mut EventContext<'_>, group_id: &Str, timer: &Timer) {
        self.report_rebalance_end(ctx, group_id);
        let is_awaited = match timer {
            Timer::Session(id) | Timer::Member(id, _) => {
                self.roster(ctx.state, group_id).and_then(|it| it.member(id)).is_some_and(|it| it.is_awaited)
            }
            _ => true,
        };
        match timer {
            Timer::Member(id, wait) => self.on_member_timer(ctx, group_id, id, *wait),
            _ => self.on_classic_timer(ctx, group_id, timer),
        }
        let expelled = ctx.reported().iter().rev().find_map(|incident| match incident {
            Incident::Group { event: GroupEvent::Expelled { client, .. }, .. } if is_awaited => Some(client.clone()),
            _ => None,
        });
        self.follow_rebalance(ctx, group_id, expelled);
    }

    /// Whether the request has started a rebalance. Further changes before the next assignment do not count.
    fn starts_rebalance(&self, ctx: &EventContext<'_>, group_id: &str, request: &Request, before: &Before) -> bool {
        match self.classic.get(group_id) {
            Some(group) => {
                let is_joining = group.state() == GroupState::PreparingRebalance;
                !before.is_joining && (is_joining || group.generation() != before.generation)
            }
            // An administrator's offset change may create a share group, but that is not a rebalance.
            None if matches!(request, Request::ShareGroupTopics(..)) => false,
            None => ctx.written().iter().any(starts_epoch) && !awaits_assignment(ctx.state, group_id),
        }
    }

    fn rejection(
        &self,
        state: &State,
        origin: &Origin,
        request: &Request,
        sender: &Sender<'_>,
        error: ErrorCode,
    ) -> Option<GroupEvent> {
        use ErrorCode::*;
        let roster = self.roster(state, request.group_id()?)?;
        let client = || client(origin, sender.member, sender.instance_id);
        let is_commit = matches!(request, Request::OffsetCommit(_) | Request::TxnOffsetCommit(..));
        Some(match error {
            FencedInstanceId | UnreleasedInstanceId => {
                let holder = roster.static_member(sender.instance_id?)?.client;
                GroupEvent::InstanceConflict { client: client(), holder, error }
            }
            UnknownMemberId | IllegalGeneration | RebalanceInProgress | FencedMemberEpoch if is_commit => {
                GroupEvent::CommitRejected { client: client(), error }
            }
            InconsistentGroupProtocol | GroupMaxSizeReached | UnsupportedAssignor if request.may_join() => {
                GroupEvent::JoinRejected { client: client(), error }
            }
            _ => return Option::None,
        })
    }
}

/// The event of a member's request that was accepted.
fn success(
    ctx: &EventContext<'_>,
    origin: &Origin,
    request: &Request,
    sender: &Sender<'_>,
    mut before: Before,
    starts_rebalance: bool,
) -> Option<GroupEvent> {
    let known = before.named.pop().flatten();
    let client = || {
        let known_instance = known.as_ref().and_then(|known| known.client.instance_id.as_ref());
        client(origin, sender.member, sender.instance_id.or(known_instance))
    };
    let reason = match request {
        Request::JoinGroup(JoinGroupRequest { reason, .. }) => given(reason.as_ref()),
        _ => None,
    };
    let is_join = matches!(request, Request::JoinGroup(_)) || sender.epoch == Some(0);
    if sender.epoch.is_some_and(|epoch| epoch < 0) {
        let rebalance_timeout = known.as_ref().filter(|known| !known.is_away)?.rebalance_timeout;
        Some(GroupEvent::Left { client: client(), reason, rebalance_timeout })
    } else if is_join && known.as_ref().is_none_or(|known| known.is_away) {
        Some(match before.holder.filter(|holder| !holder.is_away) {
            Some(old) => GroupEvent::Replaced { client: client(), old: old.client },
            None => GroupEvent::Joined { client: client(), reason },
        })
    } else if !starts_rebalance {
        None
    } else if ctx.written().iter().any(changes_member) || is_join && !ctx.written().iter().any(starts_epoch) {
        Some(GroupEvent::Rejoined { client: client(), reason })
    } else if streams_group(ctx.state, request.group_id()?).is_some() {
        Some(GroupEvent::TasksChanged)
    } else {
        Some(GroupEvent::TopicsChanged)
    }
}

fn given(reason: Option<&Str>) -> Option<Str> {
    reason.filter(|reason| !reason.is_empty()).cloned()
}

fn has_left(reply: Option<&Reply>, index: usize) -> bool {
    let Some(Reply::LeaveGroup(reply)) = reply else { return false };
    reply.members.get(index).map_or(reply.error_code, |member| member.error_code) == ErrorCode::None.code()
}

fn departure(origin: &Origin, request: &LeaveGroupRequest, index: usize, member: KnownMember) -> GroupEvent {
    let reason = given(request.members.get(index).and_then(|named| named.reason.as_ref()));
    let by = client(origin, &member.client.member, member.client.instance_id.as_ref());
    match by.client_id == member.client.client_id {
        true => GroupEvent::Left { client: by, reason, rebalance_timeout: member.rebalance_timeout },
        false => GroupEvent::Removed { client: member.client, by, reason },
    }
}

fn first_error(reply: &Reply) -> ErrorCode {
    ErrorCode::from_code(match reply {
        Reply::JoinGroup(it) => it.error_code,
        Reply::SyncGroup(it) => it.error_code,
        Reply::Heartbeat(it) => it.error_code,
        Reply::ConsumerGroupHeartbeat(it) => it.error_code,
        Reply::ShareGroupHeartbeat(it) => it.error_code,
        Reply::StreamsGroupHeartbeat(it) => it.error_code,
        Reply::OffsetCommit(it) => it.topics.iter().flat_map(|it| &it.partitions).next().map_or(0, |it| it.error_code),
        Reply::DeleteGroup(error) => error.code(),
        _ => 0,
    })
}

pub(super) fn starts_epoch(record: &Record) -> bool {
    matches!(
        record,
        Record::Consumer { change: Change::Epoch(Some(_)), .. }
            | Record::Share { change: ShareChange::Epoch(Some(_)), .. }
            | Record::Streams { change: StreamsChange::Epoch(Some(_)), .. }
    )
}

fn changes_member(record: &Record) -> bool {
    matches!(
        record,
        Record::Consumer { change: Change::Subscription(..), .. }
            | Record::Share { change: ShareChange::Subscription(..), .. }
            | Record::Streams { change: StreamsChange::Member(..), .. }
    )
}

fn awaits_assignment(state: &State, group_id: &str) -> bool {
    consumer_group(state, group_id).is_some_and(|group| !group.is_empty() && group.epoch() > group.assignment_epoch())
        || share_group(state, group_id)
            .is_some_and(|group| !group.is_empty() && group.epoch() > group.assignment_epoch())
        || streams_group(state, group_id)
            .is_some_and(|group| !group.is_empty() && group.epoch() > group.assignment_epoch())
}
