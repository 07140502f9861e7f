use raftsman_coordinator::groups::Request;
use raftsman_protocol::messages::consumer_protocol::ConsumerProtocolSubscription;
use raftsman_protocol::messages::heartbeat::HeartbeatRequest;
use raftsman_protocol::messages::join_group::{JoinGroupRequest, JoinGroupRequestProtocol, JoinGroupResponse};
use raftsman_protocol::messages::leave_group::{LeaveGroupRequest, MemberIdentity};
use raftsman_protocol::messages::sync_group::{SyncGroupRequest, SyncGroupRequestAssignment, SyncGroupResponse};
use raftsman_protocol::{Message, Str, Writer};
use raftsman_types::ErrorCode;

use super::{Member, MemberRequest, MemberStage, TIMEOUT};
use crate::simulation::client::ClientContext;
use crate::simulation::invariants::{Checked, Violation, assigned, assignment};

const PROTOCOL_TYPE: &str = "consumer";
const PROTOCOL: &str = "range";

impl Member {
    /// Sends JoinGroup, unless a join or a sync is under way.
    pub(super) fn join(&mut self, context: &mut ClientContext<'_>) {
        let knows_topic = self.connections.topics().any(|(name, _, _)| *name == self.setup.topic);
        if !knows_topic
            || self.waits_for(|asked| matches!(asked, MemberRequest::Join | MemberRequest::Sync | MemberRequest::Leave))
        {
            return;
        }
        let request = JoinGroupRequest {
            group_id: self.setup.group.clone(),
            session_timeout_ms: self.setup.session_timeout.as_millis() as i32,
            rebalance_timeout_ms: self.setup.rebalance_timeout.as_millis() as i32,
            member_id: self.member_id.clone(),
            group_instance_id: None,
            protocol_type: PROTOCOL_TYPE.into(),
            protocols: vec![JoinGroupRequestProtocol { name: PROTOCOL.into(), metadata: self.subscription() }],
            reason: None,
        };
        // The join phase may take as long as the slowest member.
        let timeout = self.setup.rebalance_timeout + TIMEOUT;
        self.ask_coordinator(Request::JoinGroup(request), timeout, MemberRequest::Join, context);
    }

    fn subscription(&self) -> bytes::Bytes {
        let topics = vec![Str::copy_from(&self.setup.topic)];
        let subscription = ConsumerProtocolSubscription { topics, ..Default::default() };
        let mut writer = Writer::new();
        writer.i16(0);
        // Encoding cannot fail for a name this short.
        subscription.encode(&mut writer, 0).map(|()| writer.into_bytes()).unwrap_or_default()
    }

    pub(super) fn joined(&mut self, joined: &JoinGroupResponse, context: &mut ClientContext<'_>) -> Checked {
        if self.stage != MemberStage::Joining {
            return Ok(());
        }
        match ErrorCode::from_code(joined.error_code) {
            ErrorCode::None => {
                self.member_id = joined.member_id.detached();
                self.generation = joined.generation_id;
                let leads = joined.leader == joined.member_id;
                self.assigned_of = leads.then(|| self.partition_count());
                let assignments = if leads { self.assignments(joined) } else { Vec::new() };
                let request = SyncGroupRequest {
                    group_id: self.setup.group.clone(),
                    generation_id: self.generation,
                    member_id: self.member_id.clone(),
                    group_instance_id: None,
                    protocol_type: Some(PROTOCOL_TYPE.into()),
                    protocol_name: Some(PROTOCOL.into()),
                    assignments,
                };
                let timeout = self.setup.rebalance_timeout + TIMEOUT;
                self.ask_coordinator(Request::SyncGroup(request), timeout, MemberRequest::Sync, context);
                Ok(())
            }
            ErrorCode::MemberIdRequired => {
                self.member_id = joined.member_id.detached();
                Ok(())
            }
            error => self.rejected("join", error, context),
        }
    }

    /// The group leader's assignment: a range of partitions for each member.
    fn assignments(&self, joined: &JoinGroupResponse) -> Vec<SyncGroupRequestAssignment> {
        let count = self.partition_count();
        let members = joined.members.len();
        let run = |index: usize| (index * count / members) as i32..((index + 1) * count / members) as i32;
        let given = joined.members.iter().enumerate();
        given
            .map(|(index, member)| SyncGroupRequestAssignment {
                member_id: member.member_id.clone(),
                assignment: assignment(run(index)),
            })
            .collect()
    }

    /// The topic's number of partitions in the latest metadata. It is 0 if that came from a broker
    /// that does not know the topic yet.
    fn partition_count(&self) -> usize {
        self.connections.topics().find(|(name, _, _)| **name == self.setup.topic).map_or(0, |(_, _, count)| count)
    }

    /// Makes the group's leader rejoin if the number of partitions has changed since it assigned
    /// them.
    pub(super) fn look_at_topic(&mut self) {
        if self.setup.has_epochs {
            return;
        }
        let count = self.partition_count();
        self.rejoins |= count > 0 && self.assigned_of.is_some_and(|assigned_of| assigned_of != count);
    }

    pub(super) fn synced(&mut self, synced: &SyncGroupResponse, context: &mut ClientContext<'_>) -> Checked {
        if self.stage != MemberStage::Joining {
            return Ok(());
        }
        match ErrorCode::from_code(synced.error_code) {
            ErrorCode::None => {
                let partitions = assigned(&synced.assignment);
                self.stage = MemberStage::Member;
                self.owned = partitions.iter().map(|partition| (*partition, Default::default())).collect();
                self.heartbeat_at = context.env.now() + self.setup.session_timeout / 4;
                self.commit_at = context.env.now() + self.setup.commit_interval;
                self.rejoins = false;
                context.history.groups.owns(&self.setup.group, self.generation, &self.member_id, &partitions)
            }
            error => self.rejected("sync", error, context),
        }
    }

    /// Handles a rejected JoinGroup or SyncGroup. Retries, unless the error is one that this kind of
    /// member must never get.
    fn rejected(&mut self, what: &str, error: ErrorCode, context: &mut ClientContext<'_>) -> Checked {
        self.back_off(context);
        match error {
            ErrorCode::UnknownMemberId => self.member_id = Str::default(),
            ErrorCode::RebalanceInProgress | ErrorCode::IllegalGeneration => {}
            ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable | ErrorCode::CoordinatorLoadInProgress => {
                self.coordinator = None;
            }
            other => {
                let what = format!("member {} of {}: {what}: {other}", self.setup.id, self.setup.group);
                return Err(Violation::new("well-formed members are taken in", what));
            }
        }
        Ok(())
    }

    /// Sends a heartbeat if one is due.
    pub(super) fn beat(&mut self, context: &mut ClientContext<'_>) {
        let now = context.env.now();
        if now < self.heartbeat_at || self.waits_for(|asked| matches!(asked, MemberRequest::Heartbeat)) {
            return;
        }
        let request = HeartbeatRequest {
            group_id: self.setup.group.clone(),
            generation_id: self.generation,
            member_id: self.member_id.clone(),
            group_instance_id: None,
        };
        if self.ask_coordinator(Request::Heartbeat(request), TIMEOUT, MemberRequest::Heartbeat, context) {
            self.heartbeat_at = now + self.setup.session_timeout / 4;
        }
    }

    /// Handles the error code of a heartbeat or a commit.
    pub(super) fn handle_group_error(&mut self, error: ErrorCode, context: &mut ClientContext<'_>) {
        if self.stage != MemberStage::Member {
            return;
        }
        match error {
            ErrorCode::RebalanceInProgress => {
                // Some applications commit before they give up partitions.
                if context.env.one_in(2) {
                    self.commit(context);
                }
                self.rejoins = true;
            }
            ErrorCode::UnknownMemberId | ErrorCode::GroupIdNotFound => {
                self.member_id = Str::default();
                self.give_back();
            }
            ErrorCode::IllegalGeneration => self.give_back(),
            ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable | ErrorCode::CoordinatorLoadInProgress => {
                self.coordinator = None;
                self.back_off(context);
            }
            _ => {}
        }
    }

    /// Gives up all partitions and starts to rejoin.
    pub(super) fn give_back(&mut self) {
        self.owned.clear();
        // Fetches in flight belong to the old generation, but commits may still be acknowledged.
        self.asked.retain(|_, asked| {
            !matches!(asked, MemberRequest::Fetch { .. } | MemberRequest::Heartbeat | MemberRequest::Beat)
        });
        self.rejoins = false;
        self.stage = MemberStage::Joining;
    }

    /// Leaves the group, with or without telling the coordinator.
    pub(super) fn go(&mut self, context: &mut ClientContext<'_>) {
        let says_so = context.env.one_in(2);
        if says_so && self.setup.has_epochs {
            self.leave_epoch(context);
        } else if says_so {
            let request = LeaveGroupRequest {
                group_id: self.setup.group.clone(),
                members: vec![MemberIdentity { member_id: self.member_id.clone(), ..MemberIdentity::default() }],
                ..LeaveGroupRequest::default()
            };
            self.ask_coordinator(Request::LeaveGroup(request), TIMEOUT, MemberRequest::Leave, context);
        }
        self.give_back();
        self.member_id = Str::default();
        let away = context.env.millis(10, 2500);
        self.stage = MemberStage::Away(context.env.now() + away);
    }
}
