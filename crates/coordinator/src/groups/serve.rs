use std::collections::BTreeSet;

use raftsman_protocol::Str;
use raftsman_protocol::messages::heartbeat::HeartbeatRequest;
use raftsman_protocol::messages::join_group::JoinGroupRequest;
use raftsman_protocol::messages::leave_group::LeaveGroupRequest;
use raftsman_protocol::messages::list_groups::ListedGroup;
use raftsman_protocol::messages::offset_delete::OffsetDeleteRequest;
use raftsman_protocol::messages::offset_fetch::{OffsetFetchRequestGroup, OffsetFetchResponseGroup};
use raftsman_protocol::messages::sync_group::SyncGroupRequest;
use raftsman_types::ErrorCode;
use rand::Rng;

use super::classic::{Group, describe_absent, describe_stored, list_stored};
use super::consumer::{Draft, consumer_group, rejected_description};
use super::offsets::{
    Outcome, decide_delete_group, decide_delete_offsets, fetch, fetch_stable, pending_offsets, pending_offsets_of,
    rejected_delete, rejected_fetch,
};
use super::share::share_group;
use super::state::consumer::ConsumerGroup;
use super::streams::streams_group;
use super::{EventContext, Groups, Reply, Request, State, Stored, StreamsGroup, Subject, classic, streams};
use crate::runtime::Late;
use crate::runtime::Origin;

impl Groups {
    pub(super) fn serve(&mut self, ctx: &mut EventContext<'_>, origin: &Origin, request: &Request, rng: &mut dyn Rng) {
        if let Err(error) = request.check(ctx.config) {
            ctx.reply(origin.request, request.rejection(origin.version, error));
            return;
        }
        let Some(group_id) = request.group_id() else { return self.dispatch(ctx, origin, request, rng) };
        if let Some(Err(suspicion)) = origin.connection.map(|connection| self.recent_clients.admit(connection, request))
        {
            return ctx.reply(origin.request, Reply::Late(Late { id: group_id.clone(), suspicion }));
        }
        if request.reads_offsets() {
            ctx.depend_on([Subject::Members(group_id.clone()), Subject::Offsets(group_id.clone())]);
        } else {
            ctx.depend_on([Subject::Members(group_id.clone())]);
        }
        self.report_rebalance_end(ctx, group_id);
        let before = self.before(ctx.state, group_id, request);
        self.dispatch(ctx, origin, request, rng);
        self.report_request(ctx, origin, group_id, request, before);
        self.settle_classic(ctx, group_id);
    }

    fn dispatch(&mut self, ctx: &mut EventContext<'_>, origin: &Origin, request: &Request, rng: &mut dyn Rng) {
        let is_share_group = request.group_id().is_some_and(|group_id| share_group(ctx.state, group_id).is_some());
        let streams = request.group_id().and_then(|group_id| streams_group(ctx.state, group_id));
        match request {
            // The next four arms reject requests whose group id belongs to a group of another type.
            Request::JoinGroup(_) if is_share_group || streams.is_some_and(|group| !group.is_empty()) => {
                ctx.reply(origin.request, request.rejection(origin.version, ErrorCode::InconsistentGroupProtocol));
            }
            Request::ConsumerGroupHeartbeat(..) if is_share_group || streams.is_some() => {
                ctx.reply(origin.request, request.rejection(origin.version, ErrorCode::GroupIdNotFound));
            }
            Request::ShareGroupHeartbeat(_) if streams.is_some() => {
                ctx.reply(origin.request, request.rejection(origin.version, ErrorCode::GroupIdNotFound));
            }
            Request::OffsetCommit(_) | Request::TxnOffsetCommit(..) | Request::OffsetDelete(_) if is_share_group => {
                ctx.reply(origin.request, request.rejection(origin.version, ErrorCode::GroupIdNotFound));
            }
            Request::OffsetCommit(_)
            | Request::TxnOffsetCommit(..)
            | Request::OffsetFetch(_)
            | Request::StableOffsetFetch(_)
            | Request::OffsetDelete(_)
                if request.group_id().is_some_and(|group_id| self.offset_updates.is_unwritten(group_id)) =>
            {
                ctx.reply(origin.request, request.rejection(origin.version, ErrorCode::CoordinatorLoadInProgress));
            }
            Request::JoinGroup(join) => self.join(ctx, origin, join, rng),
            Request::SyncGroup(sync) => self.sync(ctx, origin, sync),
            Request::Heartbeat(heartbeat) => self.heartbeat(ctx, origin, heartbeat),
            Request::LeaveGroup(leave) => self.leave(ctx, origin, leave),
            Request::OffsetCommit(commit) => self.commit(ctx, origin, commit),
            Request::TxnOffsetCommit(producer, commit) => self.commit_in_transaction(ctx, origin, *producer, commit),
            Request::OffsetFetch(asked) => {
                fetch_offsets(ctx, origin, asked, |stored| fetch(stored.state(), &self.image, asked))
            }
            Request::StableOffsetFetch(asked) => {
                fetch_offsets(ctx, origin, asked, |stored| fetch_stable(stored, &self.image, asked))
            }
            Request::OffsetDelete(delete) => self.delete_offsets(ctx, origin, delete),
            Request::DescribeGroup(group_id) => self.describe(ctx, origin, group_id),
            Request::ConsumerGroupHeartbeat(heartbeat, caller) => {
                self.consumer_heartbeat(ctx, origin, heartbeat, caller, rng);
            }
            Request::DescribeConsumerGroup(group_id) => self.describe_consumer_group(ctx, origin, group_id),
            Request::ShareGroupHeartbeat(heartbeat) => self.share_heartbeat(ctx, origin, heartbeat),
            Request::DescribeShareGroup(group_id) => self.describe_share_group(ctx, origin, group_id),
            Request::ShareGroupTopics(group_id, forgotten) => {
                self.share_group_topics(ctx, origin, group_id, forgotten);
            }
            Request::StreamsGroupHeartbeat(heartbeat, creator) => {
                self.streams_heartbeat(ctx, origin, heartbeat, creator);
            }
            Request::DescribeStreamsGroup(group_id) => self.describe_streams_group(ctx, origin, group_id),
            Request::DescribeWaits(group_id) => {
                ctx.reply(origin.request, Reply::DescribeWaits(Box::new(self.describe_waits(ctx, group_id))));
            }
            Request::ListGroups => {
                ctx.depend_on_all();
                ctx.reply(origin.request, Reply::ListGroups(Ok(self.list(ctx.stored))));
            }
            Request::DeleteGroup(group_id) => self.delete(ctx, origin, group_id),
        }
    }

    fn join(&mut self, ctx: &mut EventContext<'_>, origin: &Origin, request: &JoinGroupRequest, rng: &mut dyn Rng) {
        let mut random = [0; 16];
        if request.member_id.is_empty() {
            rng.fill_bytes(&mut random);
        }
        let random = u128::from_be_bytes(random);
        let mut is_outdated = false;
        if let Some(group) = consumer_group(ctx.state, &request.group_id) {
            if group.is_empty() && request.member_id.is_empty() {
                let mut draft = Draft::of(&request.group_id, Some(group));
                draft.dissolve();
                draft.records.into_iter().for_each(|record| ctx.write_remembered(record));
            } else if self.maybe_downgrade_on_join(ctx, request, group) {
                is_outdated = !group.can_replace_without_rebalance(request);
            } else {
                return self.join_consumer_group(ctx, origin, request, group, random);
            }
        }
        if request.member_id.is_empty() && streams_group(ctx.state, &request.group_id).is_some() {
            // `dispatch` has checked that the streams group is empty. Delete it, so that a classic group can use its
            // id.
            let stored = ctx.state.group(&request.group_id).and_then(|stored| stored.streams.as_deref());
            let mut draft = streams::Draft::of(&request.group_id, stored);
            draft.dissolve();
            draft.records.into_iter().for_each(|record| ctx.write_remembered(record));
        }
        if !self.classic.contains_key(&request.group_id) {
            if !request.member_id.is_empty() {
                let reply =
                    classic::rejected_join(origin.version, ErrorCode::UnknownMemberId, request.member_id.clone());
                ctx.reply(origin.request, Reply::JoinGroup(reply));
                return;
            }
            let id = request.group_id.detached();
            self.classic.insert(id.clone(), Group::new(id, ctx.now.wall));
        }
        if let Some(group) = self.classic.get_mut(&request.group_id) {
            group.join(ctx, origin, request, random);
            if is_outdated {
                group.rebalance(ctx);
            }
        }
    }

    fn sync(&mut self, ctx: &mut EventContext<'_>, origin: &Origin, request: &SyncGroupRequest) {
        if let Some(group) = consumer_group(ctx.state, &request.group_id) {
            return self.sync_consumer_group(ctx, origin, request, group);
        }
        match self.classic.get_mut(&request.group_id) {
            Some(group) => group.sync(ctx, origin, request, &self.image),
            None => ctx.reply(origin.request, Reply::SyncGroup(classic::rejected_sync(ErrorCode::UnknownMemberId))),
        }
    }

    fn heartbeat(&mut self, ctx: &mut EventContext<'_>, origin: &Origin, request: &HeartbeatRequest) {
        if let Some(group) = consumer_group(ctx.state, &request.group_id) {
            let error = self.heartbeat_in_consumer_group(ctx, request, group);
            ctx.reply(origin.request, Request::Heartbeat(request.clone()).rejection(origin.version, error));
            return;
        }
        match self.classic.get_mut(&request.group_id) {
            Some(group) => group.heartbeat(ctx, origin, request),
            None => {
                let rejection =
                    Request::Heartbeat(request.clone()).rejection(origin.version, ErrorCode::UnknownMemberId);
                ctx.reply(origin.request, rejection);
            }
        }
    }

    fn leave(&mut self, ctx: &mut EventContext<'_>, origin: &Origin, request: &LeaveGroupRequest) {
        if let Some(group) = consumer_group(ctx.state, &request.group_id) {
            return self.leave_consumer_group(ctx, origin, request, group);
        }
        let unknown = ErrorCode::UnknownMemberId;
        match self.classic.get_mut(&request.group_id) {
            Some(group) => group.leave(ctx, origin, request),
            // The group does not exist. Report UNKNOWN_MEMBER_ID at the top level if the request has no member list
            // (before version 3), and otherwise for each member.
            None if request.members.is_empty() => {
                ctx.reply(origin.request, Reply::LeaveGroup(classic::left(unknown, Vec::new())));
            }
            None => {
                let members = request.members.iter().map(|member| classic::response_to(member, unknown)).collect();
                ctx.reply(origin.request, Reply::LeaveGroup(classic::left(ErrorCode::None, members)));
            }
        }
    }

    fn delete_offsets(&mut self, ctx: &mut EventContext<'_>, origin: &Origin, request: &OffsetDeleteRequest) {
        let group = self.classic.get(&request.group_id);
        let of_consumers = consumer_group(ctx.state, &request.group_id).map(ConsumerGroup::subscribed_topics);
        let of_streams = streams_group(ctx.state, &request.group_id).filter(|group| !group.is_empty());
        let of_members = of_consumers.or(of_streams.map(StreamsGroup::input_topics));
        let allowed = match group {
            Some(group) => group.check_delete_offsets(),
            None if has_stored_records(ctx.stored, &request.group_id) => Ok(()),
            None => Err(ErrorCode::GroupIdNotFound),
        };
        let reply = match allowed {
            Ok(()) => {
                let is_subscribed = |topic: &Str| {
                    group.is_some_and(|group| group.is_subscribed_to(topic))
                        || of_members.as_ref().is_some_and(|topics| topics.contains(topic))
                };
                let Outcome { records, reply } = decide_delete_offsets(ctx.stored, request, is_subscribed);
                ctx.write(records);
                reply
            }
            Err(error) => rejected_delete(error),
        };
        ctx.reply(origin.request, Reply::OffsetDelete(reply));
    }

    fn describe(&self, ctx: &mut EventContext<'_>, origin: &Origin, group_id: &Str) {
        let described = match self.classic.get(group_id) {
            Some(group) => group.describe(),
            None if has_epochs(ctx.state, group_id) || share_group(ctx.state, group_id).is_some() => {
                describe_absent(group_id, origin.version, "is not a classic group")
            }
            None if has_stored_records(ctx.stored, group_id) => describe_stored(group_id),
            None => describe_absent(group_id, origin.version, "not found"),
        };
        ctx.reply(origin.request, Reply::DescribeGroup(Box::new(described)));
    }

    fn describe_consumer_group(&self, ctx: &mut EventContext<'_>, origin: &Origin, group_id: &Str) {
        let reject = |what: &str| {
            let message = Str::from(format!("Group {group_id} {what}."));
            rejected_description(group_id, ErrorCode::GroupIdNotFound, Some(message))
        };
        let described = match consumer_group(ctx.state, group_id) {
            Some(group) => group.describe(group_id, ctx.config, &self.image),
            None if self.classic.contains_key(group_id) || has_stored_records(ctx.stored, group_id) => {
                reject("is not a consumer group")
            }
            None => reject("not found"),
        };
        ctx.reply(origin.request, Reply::DescribeConsumerGroup(Box::new(described)));
    }

    fn list(&self, stored: &Stored) -> Vec<ListedGroup> {
        let pending = pending_offsets(stored).map(|(id, ..)| id);
        let groups: BTreeSet<&Str> = stored.state().groups().map(|(id, _)| id).chain(pending).collect();
        let others = groups.into_iter().filter(|id| !self.classic.contains_key(*id));
        let others = others.map(|id| match (consumer_group(stored.state(), id), share_group(stored.state(), id)) {
            (Some(group), _) => group.list(id),
            (None, Some(group)) => group.list(id),
            (None, None) => streams_group(stored.state(), id).map_or_else(|| list_stored(id), |group| group.list(id)),
        });
        self.classic.values().map(Group::list).chain(others).collect()
    }

    fn delete(&mut self, ctx: &mut EventContext<'_>, origin: &Origin, group_id: &Str) {
        let stored = ctx.state.group(group_id);
        let group = self.classic.get_mut(group_id);
        let has_hidden_offsets = ctx.state.hidden_offsets().of(group_id).next().is_some();
        let response = match group {
            None if !has_stored_records(ctx.stored, group_id) && !has_hidden_offsets => ErrorCode::GroupIdNotFound,
            Some(group) if group.is_in_use() => ErrorCode::NonEmptyGroup,
            None if consumer_group(ctx.state, group_id).is_some_and(|group| !group.is_empty()) => {
                ErrorCode::NonEmptyGroup
            }
            None if share_group(ctx.state, group_id).is_some_and(|group| !group.is_empty()) => ErrorCode::NonEmptyGroup,
            None if streams_group(ctx.state, group_id).is_some_and(|group| !group.is_empty()) => {
                ErrorCode::NonEmptyGroup
            }
            group => {
                ctx.write(decide_delete_group(ctx.stored, group_id));
                // A deleted classic group is normally removed from `self.classic` when its tombstone is replayed. A
                // group that never stored a metadata record gets no tombstone, so remove it here, together with its
                // pending member ids.
                if stored.is_none_or(|stored| stored.metadata.is_none())
                    && let Some(group) = group
                {
                    group.cancel_timers(ctx.deadlines);
                    self.classic.remove(group_id);
                }
                ErrorCode::None
            }
        };
        ctx.reply(origin.request, Reply::DeleteGroup(response));
    }
}

/// Validates the member id and epoch of an OffsetFetch, and responds with the result of `read`.
fn fetch_offsets(
    ctx: &mut EventContext<'_>,
    origin: &Origin,
    asked: &OffsetFetchRequestGroup,
    read: impl FnOnce(&Stored) -> OffsetFetchResponseGroup,
) {
    let member_id = asked.member_id.as_ref();
    let epoch = asked.member_epoch;
    let allowed = match consumer_group(ctx.state, &asked.group_id) {
        Some(group) => group.check_fetch(member_id, epoch),
        None => streams_group(ctx.state, &asked.group_id).map_or(Ok(()), |group| group.check_fetch(member_id, epoch)),
    };
    let fetched = allowed.map_or_else(|error| rejected_fetch(&asked.group_id, error), |()| read(ctx.stored));
    ctx.reply(origin.request, Reply::OffsetFetch(fetched));
}

/// Whether the group is a consumer or streams group, which has member epochs instead of a generation.
pub(super) fn has_epochs(state: &State, group_id: &str) -> bool {
    consumer_group(state, group_id).is_some() || streams_group(state, group_id).is_some()
}

/// Whether the group has stored records, or pending offsets in an open transaction.
pub(super) fn has_stored_records(stored: &Stored, group_id: &Str) -> bool {
    stored.state().group(group_id).is_some() || pending_offsets_of(stored, group_id).next().is_some()
}
