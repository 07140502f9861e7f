//! A member of the new protocol (KIP-848), modelled on the Java client. It learns its partitions
//! from heartbeats, and gives up revoked ones before it reports that.

use raftsman_coordinator::groups::Request;
use raftsman_coordinator::groups::Subscriber;
use raftsman_metadata::Authorizer;
use raftsman_protocol::Str;
use raftsman_protocol::messages::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, TopicPartitions,
};
use raftsman_types::{Caller, ErrorCode, Principal};

use super::{Member, MemberRequest, MemberStage, TIMEOUT};
use crate::simulation::client::ClientContext;
use crate::simulation::invariants::{Checked, Violation};

/// The epoch with which a member leaves.
const LEAVES: i32 = -1;

impl Member {
    /// Sends the next heartbeat if it is due. The first one joins the group.
    pub(super) fn beat_in_epoch(&mut self, context: &mut ClientContext<'_>) {
        let now = context.env.now();
        let joins = self.stage == MemberStage::Joining;
        let waits = self.waits_for(|asked| matches!(asked, MemberRequest::Beat | MemberRequest::Leave));
        if waits || !joins && now < self.heartbeat_at {
            return;
        }
        if joins && self.member_id.is_empty() {
            self.members += 1;
            self.member_id = Str::from(format!("m{}-{}", self.setup.id, self.members));
        }
        let request = self.heartbeat(if joins { 0 } else { self.generation });
        if self.ask_coordinator(request, TIMEOUT, MemberRequest::Beat, context) {
            self.heartbeat_at = now + self.setup.session_timeout / 4;
            self.says_all = false;
        }
    }

    fn heartbeat(&self, member_epoch: i32) -> Request {
        let says_all = member_epoch == 0 || self.says_all;
        let owned = TopicPartitions { topic_id: self.topic_id(), partitions: self.owned.keys().copied().collect() };
        let request = ConsumerGroupHeartbeatRequest {
            group_id: self.setup.group.clone(),
            member_id: self.member_id.clone(),
            member_epoch,
            rebalance_timeout_ms: if says_all { self.setup.rebalance_timeout.as_millis() as i32 } else { -1 },
            subscribed_topic_names: says_all.then(|| vec![Str::copy_from(&self.setup.topic)]),
            topic_partitions: says_all.then(|| if self.owned.is_empty() { Vec::new() } else { vec![owned] }),
            ..ConsumerGroupHeartbeatRequest::default()
        };
        Request::ConsumerGroupHeartbeat(
            request,
            Subscriber { caller: Caller::of(Principal::anonymous()), authorizer: Authorizer::NONE },
        )
    }

    pub(super) fn told_partitions(
        &mut self,
        response: &ConsumerGroupHeartbeatResponse,
        context: &mut ClientContext<'_>,
    ) -> Checked {
        if matches!(self.stage, MemberStage::Away(_)) {
            return Ok(());
        }
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => {}
            ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch | ErrorCode::GroupIdNotFound => {
                self.give_back();
                return Ok(());
            }
            ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable | ErrorCode::CoordinatorLoadInProgress => {
                self.coordinator = None;
                self.says_all = true;
                self.back_off(context);
                return Ok(());
            }
            other => {
                let what = format!("member {} of {}: heartbeat: {other}", self.setup.id, self.setup.group);
                return Err(Violation::new("well-formed members are taken in", what));
            }
        }
        self.stage = MemberStage::Member;
        self.generation = response.member_epoch;
        let interval = std::time::Duration::from_millis(u64::try_from(response.heartbeat_interval_ms).unwrap_or(0));
        self.heartbeat_at = self.heartbeat_at.min(context.env.now() + interval);
        let Some(assignment) = &response.assignment else { return Ok(()) };
        let given: Vec<i32> = assignment.topic_partitions.iter().flat_map(|topic| topic.partitions.clone()).collect();
        let has_changed = self.owned.len() != given.len() || given.iter().any(|index| !self.owned.contains_key(index));
        if has_changed {
            // Some applications commit before they give up partitions.
            if context.env.one_in(2) {
                self.commit(context);
            }
            self.owned.retain(|index, _| given.contains(index));
            for index in &given {
                self.owned.entry(*index).or_default();
            }
            self.says_all = true;
            self.heartbeat_at = context.env.now();
        }
        context.history.groups.owns(&self.setup.group, self.generation, &self.member_id, &given)
    }

    /// Sends the heartbeat with which a member leaves.
    pub(super) fn leave_epoch(&mut self, context: &mut ClientContext<'_>) {
        let request = self.heartbeat(LEAVES);
        self.ask_coordinator(request, TIMEOUT, MemberRequest::Leave, context);
    }
}
