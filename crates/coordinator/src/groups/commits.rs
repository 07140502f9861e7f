//! Who may commit offsets, for all kinds of groups.
//!
//! Most clients name topics, and do not give their ids. After a topic was deleted and created again,
//! a member may therefore commit its position in the earlier topic, and the group would skip that
//! many records of the new one. Such an offset is *outdated*. It is acknowledged and dropped, as if
//! it had been deleted with its topic: after an error, clients would repeat it. In a transaction it
//! is refused, so that the transaction is aborted.

use raftsman_protocol::messages::offset_commit::{OffsetCommitRequest, OffsetCommitRequestTopic, OffsetCommitResponse};
use raftsman_types::ErrorCode;

use super::consumer::{Committer, consumer_group};
use super::offsets::{Outcome, decide_commit, refused_commit};
use super::serve::{has_epochs, only_stores_offsets};
use super::streams::streams_group;
use super::{Groups, Reply, Turn};
use crate::runtime::{Caller, TransactionalProducer};

/// The first version in which a member that commits to an unknown group is told so (KIP-848).
const GROUP_ID_NOT_FOUND_FROM: i16 = 9;

impl Groups {
    pub(super) fn commit(&mut self, turn: &mut Turn<'_>, caller: &Caller, request: &OffsetCommitRequest) {
        let generation_id = request.generation_id_or_member_epoch;
        let allowed = match self.classic.get_mut(&request.group_id) {
            Some(group) => {
                let allowed = group.check_commit(generation_id, &request.member_id, request.group_instance_id.as_ref());
                if matches!(allowed, Ok(()) | Err(ErrorCode::RebalanceInProgress)) {
                    // A member that commits is alive.
                    group.touch(turn, &request.member_id);
                }
                allowed
            }
            None if generation_id < 0 || has_epochs(turn.state, &request.group_id) => Ok(()),
            None if only_stores_offsets(turn.stored, &request.group_id) => Err(ErrorCode::UnknownMemberId),
            None if caller.version >= GROUP_ID_NOT_FOUND_FROM => Err(ErrorCode::GroupIdNotFound),
            None => Err(ErrorCode::IllegalGeneration),
        };
        let decided = allowed.and_then(|()| self.decide_checked_commit(turn, request, caller.version, false));
        let reply = match decided {
            Ok(Outcome { records, reply }) => {
                turn.write(records);
                reply
            }
            Err(error) => refused_commit(request, error),
        };
        turn.reply(caller.request, Reply::OffsetCommit(reply));
    }

    /// A zombie is kept out by member and generation, if the client sends them (KIP-447). Unlike
    /// other commits, these may come while the members wait for a new assignment, and do not renew a
    /// session.
    pub(super) fn commit_in_transaction(
        &mut self,
        turn: &mut Turn<'_>,
        caller: &Caller,
        producer: TransactionalProducer,
        request: &OffsetCommitRequest,
    ) {
        let generation_id = request.generation_id_or_member_epoch;
        let instance_id = request.group_instance_id.as_ref();
        let allowed = match self.classic.get(&request.group_id) {
            Some(group) => group.check_commit_in_transaction(generation_id, &request.member_id, instance_id),
            None if generation_id < 0 || has_epochs(turn.state, &request.group_id) => Ok(()),
            None if only_stores_offsets(turn.stored, &request.group_id) => Err(ErrorCode::UnknownMemberId),
            None => Err(ErrorCode::IllegalGeneration),
        };
        let decided = allowed.and_then(|()| self.decide_checked_commit(turn, request, i16::MAX, true));
        let reply = match decided {
            Ok(Outcome { records, reply }) => {
                turn.write_in_transaction(producer, records);
                reply
            }
            Err(error) => refused_commit(request, error),
        };
        turn.reply(caller.request, Reply::OffsetCommit(reply));
    }

    /// Decides a commit, for groups with epochs after a check of the sender. Classic groups have
    /// checked it before.
    fn decide_checked_commit(
        &mut self,
        turn: &mut Turn<'_>,
        request: &OffsetCommitRequest,
        version: i16,
        is_transactional: bool,
    ) -> Result<Outcome<OffsetCommitResponse>, ErrorCode> {
        let (member_id, epoch) = (&request.member_id, request.generation_id_or_member_epoch);
        let instance_id = request.group_instance_id.as_ref();
        let committer = Committer { member_id, epoch, instance_id, is_transactional, version };
        let (config, now) = (turn.config, turn.now.wall);
        let decide = |check: &dyn Fn(&OffsetCommitRequestTopic, i32) -> Result<bool, ErrorCode>| {
            decide_commit(config, now, request, check)
        };
        let outdated = |error| if is_transactional { Err(error) } else { Ok(false) };
        if let Some(group) = consumer_group(turn.state, &request.group_id) {
            let (behind, sender) = (group.check_commit(committer)?, group.member(member_id));
            let deleted = sender.map(|member| member.held_of_deleted_topics(&self.image)).unwrap_or_default();
            return Ok(decide(&|topic, partition| match sender {
                Some(member) if deleted.contains(&partition) && !member.holds(&topic.topic_id, partition) => {
                    outdated(member.wrong_epoch())
                }
                _ => behind
                    .map_or(Ok(()), |member| member.check_commit_of(epoch, &topic.topic_id, partition))
                    .map(|()| true),
            }));
        }
        if let Some(group) = streams_group(turn.state, &request.group_id) {
            let behind = group.check_commit(committer)?;
            let inputs = group.member(member_id).map(|member| group.outdated_inputs(member)).unwrap_or_default();
            return Ok(decide(&|topic, partition| match behind {
                _ if inputs.contains(&(topic.name.clone(), partition)) => outdated(ErrorCode::StaleMemberEpoch),
                Some(member) => group.check_commit_of(member, epoch, &topic.name, partition).map(|()| true),
                None => Ok(true),
            }));
        }
        let Some(group) = self.classic.get_mut(&request.group_id).filter(|_| epoch >= 0) else {
            return Ok(decide(&|_, _| Ok(true)));
        };
        let outcome = decide(&|topic, _| {
            if group.is_outdated(topic) { outdated(ErrorCode::IllegalGeneration) } else { Ok(true) }
        });
        if request.topics.iter().any(|topic| group.is_outdated(topic)) {
            // Members ask for their offsets again in the next generation.
            group.rebalance(turn);
        }
        Ok(outcome)
    }
}
