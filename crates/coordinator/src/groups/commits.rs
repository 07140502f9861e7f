//! Validates offset commits for all group types.
//!
//! Most clients commit offsets by topic name, without the topic id. After a topic is deleted and recreated, a member
//! may therefore commit its position in the deleted topic, and the group would skip that many records of the new topic.
//! Such an offset is called *outdated*.
//!
//! An outdated offset is not stored. The commit still succeeds, because clients would retry it after an error. If the
//! group has no offset for the new topic, offset 0 is stored instead. The member may be reading the new topic already,
//! and without a stored offset, `auto.offset.reset=latest` would skip the remaining records when the partition is
//! reassigned. In a transaction, an outdated offset is rejected, so that the transaction is aborted.
//!
//! In a classic group, all commits for a recreated topic are outdated until the next generation.

use raftsman_protocol::messages::offset_commit::{OffsetCommitRequest, OffsetCommitRequestTopic, OffsetCommitResponse};
use raftsman_types::ErrorCode;

use super::connections::Sender;
use super::consumer::{Committer, consumer_group};
use super::offsets::{Keep, Outcome, decide_commit, pending_offsets_of, rejected_commit};
use super::serve::{has_epochs, has_stored_records};
use super::streams::streams_group;
use super::{EventContext, Groups, Reply, State};
use crate::runtime::{Origin, TransactionalProducer};

/// The first version of OffsetCommit that returns GROUP_ID_NOT_FOUND for an unknown group (KIP-848).
const GROUP_ID_NOT_FOUND_FROM: i16 = 9;

impl Groups {
    pub(super) fn commit(&mut self, ctx: &mut EventContext<'_>, origin: &Origin, request: &OffsetCommitRequest) {
        let generation_id = request.generation_id_or_member_epoch;
        let allowed = match self.classic.get_mut(&request.group_id) {
            Some(group) => {
                let allowed = group.check_commit(generation_id, &request.member_id, request.group_instance_id.as_ref());
                if matches!(allowed, Ok(()) | Err(ErrorCode::RebalanceInProgress)) {
                    // A commit also renews the member's session.
                    group.touch(ctx, &request.member_id);
                }
                allowed
            }
            None if generation_id < 0 || has_epochs(ctx.state, &request.group_id) => Ok(()),
            None if has_stored_records(ctx.stored, &request.group_id) => Err(ErrorCode::UnknownMemberId),
            None if origin.version >= GROUP_ID_NOT_FOUND_FROM => Err(ErrorCode::GroupIdNotFound),
            None => Err(ErrorCode::IllegalGeneration),
        };
        let decided = allowed.and_then(|()| self.decide_checked_commit(ctx, request, origin.version, false));
        self.finish_commit(ctx, origin, None, request, decided);
    }

    /// Handles TxnOffsetCommit. If the client sends a member id and a generation, they are used to fence zombie
    /// producers (KIP-447). Unlike OffsetCommit, the request is accepted while the members wait for a new assignment,
    /// and does not renew the member's session.
    pub(super) fn commit_in_transaction(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        producer: TransactionalProducer,
        request: &OffsetCommitRequest,
    ) {
        let generation_id = request.generation_id_or_member_epoch;
        let instance_id = request.group_instance_id.as_ref();
        let allowed = match self.classic.get(&request.group_id) {
            Some(group) => group.check_commit_in_transaction(generation_id, &request.member_id, instance_id),
            None if generation_id < 0 || has_epochs(ctx.state, &request.group_id) => Ok(()),
            None if has_stored_records(ctx.stored, &request.group_id) => Err(ErrorCode::UnknownMemberId),
            None => Err(ErrorCode::IllegalGeneration),
        };
        let decided = allowed.and_then(|()| self.decide_checked_commit(ctx, request, i16::MAX, true));
        self.finish_commit(ctx, origin, Some(producer), request, decided);
    }

    /// Writes the offsets and responds, unless the commit is [late](super::connections).
    fn finish_commit(
        &mut self,
        ctx: &mut EventContext<'_>,
        origin: &Origin,
        producer: Option<TransactionalProducer>,
        request: &OffsetCommitRequest,
        decided: Result<Outcome<OffsetCommitResponse>, ErrorCode>,
    ) {
        let Outcome { records, reply } = match decided {
            Ok(outcome) => outcome,
            Err(error) => return ctx.reply(origin.request, Reply::OffsetCommit(rejected_commit(request, error))),
        };
        if let Some(connection) = origin.connection {
            let sender = Sender { connection, member_id: &request.member_id, is_transactional: producer.is_some() };
            if let Err(late) = self.offset_writers.admit(ctx, sender, &records) {
                // Reply at once: the rejection reveals no state, and the connection's later commits wait for it.
                ctx.depend_on([]);
                return ctx.reply(origin.request, Reply::Late(late));
            }
        }
        match producer {
            Some(producer) => ctx.write_in_transaction(producer, records),
            None => ctx.write(records),
        }
        ctx.reply(origin.request, Reply::OffsetCommit(reply));
    }

    /// Returns the records and the response for an offset commit. Validates the sender if the group is a consumer or
    /// streams group. For a classic group, the caller must already have validated the sender.
    fn decide_checked_commit(
        &self,
        ctx: &EventContext<'_>,
        request: &OffsetCommitRequest,
        version: i16,
        is_transactional: bool,
    ) -> Result<Outcome<OffsetCommitResponse>, ErrorCode> {
        let member_id = &request.member_id;
        let epoch = request.generation_id_or_member_epoch;
        let instance_id = request.group_instance_id.as_ref();
        let committer = Committer { member_id, epoch, instance_id, is_transactional, version };
        let decide = |check: &dyn Fn(&OffsetCommitRequestTopic, i32) -> Result<Keep, ErrorCode>| {
            decide_commit(ctx.config, ctx.now.wall, request, &self.image, check)
        };
        let stored =
            |topic: &OffsetCommitRequestTopic, partition| stored_offset(ctx.state, &request.group_id, topic, partition);
        let outdated = |topic: &OffsetCommitRequestTopic, partition: i32, error: ErrorCode| {
            if is_transactional {
                return Err(error);
            }
            let mut pending = pending_offsets_of(ctx.stored, &request.group_id);
            let is_pending = pending.any(|(_, name, index, _)| *name == topic.name && index == partition);
            Ok(if is_pending || stored(topic, partition).is_some() { Keep::Nothing } else { Keep::Start })
        };
        if let Some(group) = consumer_group(ctx.state, &request.group_id) {
            let behind = group.check_commit(committer)?;
            let sender = group.member(member_id);
            let deleted = sender.map(|member| self.deleted_topics.held_by(member, &self.image));
            let deleted = deleted.unwrap_or_default();
            return Ok(decide(&|topic, partition| {
                if let Some(member) = sender
                    && deleted.contains(&(topic.name.clone(), partition))
                    && !member.holds(&topic.topic_id, partition)
                {
                    return outdated(topic, partition, member.wrong_epoch());
                }
                if let Some(member) = behind {
                    member.check_commit_of(epoch, &topic.topic_id, partition)?;
                }
                Ok(Keep::Offset)
            }));
        }
        if let Some(group) = streams_group(ctx.state, &request.group_id) {
            let behind = group.check_commit(committer)?;
            let sender = group.member(member_id);
            let inputs = sender.map(|member| self.deleted_topics.outdated_inputs(group, member)).unwrap_or_default();
            let is_outdated = |topic: &OffsetCommitRequestTopic, partition: i32| {
                // `inputs` holds the input partitions of tasks that may have read a deleted topic. A commit for such a
                // partition is outdated unless the group has a stored offset above 0. Deleting a topic removes its
                // offsets, so that offset must belong to the new topic. While that removal still awaits a retry, every
                // commit by a member for the topic is outdated.
                inputs.contains(&(topic.name.clone(), partition)) && stored(topic, partition).unwrap_or(0) == 0
                    || sender.is_some() && self.deleted_topics.is_unwritten(&request.group_id, &topic.name)
            };
            return Ok(decide(&|topic, partition| {
                if is_outdated(topic, partition) {
                    return outdated(topic, partition, ErrorCode::StaleMemberEpoch);
                }
                if let Some(member) = behind {
                    group.check_commit_of(member, epoch, &topic.name, partition)?;
                }
                Ok(Keep::Offset)
            }));
        }
        let classic = self.classic.get(&request.group_id);
        Ok(decide(&|topic, partition| match classic {
            Some(group) if group.is_outdated(&topic.name) => outdated(topic, partition, ErrorCode::IllegalGeneration),
            _ => Ok(Keep::Offset),
        }))
    }
}

/// Returns the group's committed offset for a partition. Returns `None` if there is no offset, or if it belongs to a
/// deleted topic of the same name.
fn stored_offset(state: &State, group_id: &str, topic: &OffsetCommitRequestTopic, partition: i32) -> Option<i64> {
    let value = state.group(group_id)?.offsets.get(&topic.name)?.get(&partition)?;
    (value.topic_id.is_zero() || value.topic_id == topic.topic_id).then_some(value.offset)
}
