//! Finds out whether a request has started a rebalance, and why, for all kinds of groups.

use raftsman_protocol::Str;

use super::classic::GroupState;
use super::consumer::consumer_group;
use super::share::share_group;
use super::streams::streams_group;
use super::{Change, EventContext, Groups, Record, Request, ShareChange, State, StreamsChange};
use crate::runtime::Origin;
use crate::{Client, Incident, RebalanceCause};

/// A snapshot of a classic group before a request, used to tell whether the request started a rebalance. A missing
/// group is treated as empty.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ClassicBefore {
    generation: i32,
    is_rebalancing: bool,
    has_sender: bool,
}

impl Groups {
    pub(super) fn classic_before(&self, request: &Request) -> ClassicBefore {
        let group = request.group_id().and_then(|group_id| self.classic.get(group_id));
        group.map_or_else(ClassicBefore::default, |group| ClassicBefore {
            generation: group.generation(),
            is_rebalancing: group.state() == GroupState::PreparingRebalance,
            has_sender: matches!(request, Request::JoinGroup(join) if group.has_member(&join.member_id)),
        })
    }

    /// Reports the rebalance that a request has started, if any.
    pub(super) fn report_rebalance(
        &self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        request: &Request,
        before: ClassicBefore,
    ) {
        let Some(group_id) = request.group_id() else { return };
        let cause = match self.classic.get(group_id) {
            Some(group) => {
                let has_begun =
                    group.state() == GroupState::PreparingRebalance || group.generation() != before.generation;
                if has_begun && !before.is_rebalancing { classic_cause(origin, request, before) } else { None }
            }
            // An administrator's offset change may create a share group, but that is not a rebalance.
            None if matches!(request, Request::ShareGroupTopics(..)) => None,
            None => epoch_cause(ctx, origin, group_id),
        };
        if let Some(cause) = cause {
            ctx.report(Incident::Rebalance { group: group_id.clone(), cause });
        }
    }
}

fn client(origin: &Origin, member: &Str) -> Client {
    Client { member: member.clone(), client_id: origin.client_id.clone(), host: origin.client_host.clone() }
}

fn classic_cause(origin: &Origin, request: &Request, before: ClassicBefore) -> Option<RebalanceCause> {
    Some(match request {
        Request::JoinGroup(join) if before.has_sender => {
            let reason = join.reason.clone().filter(|reason| !reason.is_empty());
            RebalanceCause::Changed(client(origin, &join.member_id), reason)
        }
        Request::JoinGroup(join) => RebalanceCause::Joined(client(origin, &join.member_id)),
        Request::LeaveGroup(leave) => RebalanceCause::Left(client(
            origin,
            leave.members.first().map_or(&leave.member_id, |first| &first.member_id),
        )),
        Request::OffsetCommit(_) | Request::TxnOffsetCommit(..) => RebalanceCause::TopicsChanged,
        _ => return None,
    })
}

/// Returns why the records just written start a rebalance in a consumer, share or streams group, or `None` if they do
/// not start one.
fn epoch_cause(ctx: &EventContext<'_>, origin: &Origin, group_id: &str) -> Option<RebalanceCause> {
    if !ctx.written().iter().any(starts_epoch) || awaits_assignment(ctx.state, group_id) {
        return None;
    }
    Some(match ctx.written().iter().rev().find_map(membership) {
        Some((id, false)) => RebalanceCause::Left(client(origin, id)),
        Some((id, true)) if has_member(ctx.state, group_id, id) => RebalanceCause::Changed(client(origin, id), None),
        Some((id, true)) => RebalanceCause::Joined(client(origin, id)),
        None if streams_group(ctx.state, group_id).is_some() => RebalanceCause::TasksChanged,
        None => RebalanceCause::TopicsChanged,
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

/// If the record adds, changes or removes a member, returns the member id and whether the member exists afterwards.
fn membership(record: &Record) -> Option<(&Str, bool)> {
    match record {
        Record::Consumer { change: Change::Subscription(id, value), .. } => Some((id, value.is_some())),
        Record::Share { change: ShareChange::Subscription(id, value), .. } => Some((id, value.is_some())),
        Record::Streams { change: StreamsChange::Member(id, value), .. } => Some((id, value.is_some())),
        _ => None,
    }
}

fn awaits_assignment(state: &State, group_id: &str) -> bool {
    consumer_group(state, group_id).is_some_and(|group| !group.is_empty() && group.epoch() > group.assignment_epoch())
        || share_group(state, group_id)
            .is_some_and(|group| !group.is_empty() && group.epoch() > group.assignment_epoch())
        || streams_group(state, group_id)
            .is_some_and(|group| !group.is_empty() && group.epoch() > group.assignment_epoch())
}

fn has_member(state: &State, group_id: &str, id: &str) -> bool {
    consumer_group(state, group_id).is_some_and(|group| group.member(id).is_some())
        || share_group(state, group_id).is_some_and(|group| group.member(id).is_some())
        || streams_group(state, group_id).is_some_and(|group| group.member(id).is_some())
}
