//! A member of a consumer group, modelled on librdkafka and the Java client. With the classic
//! protocol it joins, leads and syncs (`joining`); with the new one it only sends heartbeats
//! (`heartbeats`). Both kinds read from the committed offsets and commit (`reading`).

mod heartbeats;
mod joining;
mod reading;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::Str;
use raftsman_types::{ErrorCode, LeaderEpoch, Offset};

use super::ClientContext;
use super::connections::{ClientConnections, ConnectionOutcome};
use crate::simulation::environment::event::{
    ClientRequest, ClientResponse, ClientTimer, ConnectionId, EndEvent, Event,
};
use crate::simulation::environment::time::SimTime;
use crate::simulation::invariants::{Checked, LoggedCommit};

const TIMEOUT: Duration = Duration::from_millis(1500);

#[derive(Debug, Clone)]
pub(crate) struct MemberSetup {
    pub id: i32,
    pub brokers: i32,
    pub group: Str,
    pub topic: Arc<str>,
    /// Whether it speaks the new protocol (KIP-848).
    pub has_epochs: bool,
    pub session_timeout: Duration,
    pub rebalance_timeout: Duration,
    pub commit_interval: Duration,
    /// The mean number of steps before it leaves or vanishes.
    pub stays: u32,
}

/// A member of a group that reads one topic.
#[derive(Debug)]
pub(crate) struct Member {
    setup: MemberSetup,
    connections: ClientConnections,
    coordinator: Option<i32>,
    stage: MemberStage,
    member_id: Str,
    /// The generation, or the member's epoch.
    generation: i32,
    /// Whether its next heartbeat has to carry all fields.
    says_all: bool,
    /// How many member identities this client has had.
    members: u32,
    /// If it leads its generation, the number of partitions that it assigned.
    assigned_of: Option<usize>,
    owned: BTreeMap<i32, ReadPosition>,
    asked: BTreeMap<u64, MemberRequest>,
    heartbeat_at: SimTime,
    commit_at: SimTime,
    /// After a failure, it sends the coordinator nothing until this time.
    waits_until: SimTime,
    /// Whether it fetches committed offsets again although it has its positions.
    looks_again: bool,
    /// Whether it rejoins as soon as its commit gets a response.
    rejoins: bool,
    commits: u64,
}

/// A member's progress in joining its group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MemberStage {
    /// It stays out of the group until this time.
    Away(SimTime),
    /// It is about to join, or waits for the response to JoinGroup or SyncGroup.
    Joining,
    Member,
}

/// A member's position in a partition that it owns.
#[derive(Debug, Clone, Copy, Default)]
struct ReadPosition {
    /// The next offset to read, once it is known.
    next: Option<Offset>,
    committed: Option<Offset>,
    /// The newest leader epoch that the group has read in. Older leaders are not asked (KIP-320).
    epoch: i32,
    /// Whether the last fetch was empty. The next one then waits for the member's next step.
    is_at_end: bool,
}

/// A request that has not received a response yet.
#[derive(Debug)]
enum MemberRequest {
    Coordinator,
    Join,
    Sync,
    Heartbeat,
    /// A heartbeat of the new protocol.
    Beat,
    Leave,
    Commit {
        generation: i32,
        text: Str,
        positions: Vec<(i32, Offset)>,
    },
    /// `known` has the newest commit of each partition that any client had seen before this
    /// request.
    Offsets {
        generation: i32,
        known: Vec<(i32, Option<LoggedCommit>)>,
    },
    Fetch {
        partition: i32,
        epoch: LeaderEpoch,
    },
}

impl Member {
    pub fn new(setup: MemberSetup) -> Member {
        Member {
            connections: ClientConnections::new(setup.id, setup.brokers),
            setup,
            coordinator: None,
            stage: MemberStage::Joining,
            member_id: Str::default(),
            generation: -1,
            says_all: false,
            members: 0,
            assigned_of: None,
            owned: BTreeMap::new(),
            asked: BTreeMap::new(),
            heartbeat_at: SimTime::default(),
            commit_at: SimTime::default(),
            waits_until: SimTime::default(),
            looks_again: false,
            rejoins: false,
            commits: 0,
        }
    }

    pub fn timer(&mut self, timer: ClientTimer, context: &mut ClientContext<'_>) {
        match timer {
            ClientTimer::Work => {
                self.looks_again |= context.env.one_in(40);
                self.owned.values_mut().for_each(|position| position.is_at_end = false);
                let pause = context.env.millis(5, 90);
                context.env.after(pause, Event::Client { client: self.setup.id, what: ClientTimer::Work });
                let unknown = !self.connections.topics().any(|(name, _, _)| *name == self.setup.topic);
                if unknown || context.env.one_in(20) {
                    self.connections.refresh(context.env);
                }
                if self.stage == MemberStage::Member {
                    self.look_at_topic();
                }
                if !context.faults_over && self.stage == MemberStage::Member && context.env.one_in(self.setup.stays) {
                    self.go(context);
                }
            }
            ClientTimer::GivenUp(connection, correlation) => {
                let lost = self.connections.given_up(connection, correlation, context.env);
                self.lost(&lost);
            }
        }
        self.work(context);
    }

    pub fn end_event(&mut self, connection: ConnectionId, what: EndEvent, context: &mut ClientContext<'_>) -> Checked {
        let checked = match self.connections.end_event(connection, what) {
            ConnectionOutcome::Nothing | ConnectionOutcome::GoOn => Ok(()),
            ConnectionOutcome::Lost(lost) => {
                self.lost(&lost);
                Ok(())
            }
            ConnectionOutcome::Reply { correlation, response } => match self.asked.remove(&correlation) {
                Some(asked) => self.on_response(asked, response, context),
                None => Ok(()),
            },
        };
        self.work(context);
        checked
    }

    fn work(&mut self, context: &mut ClientContext<'_>) {
        match self.stage {
            MemberStage::Away(until) if context.env.now() < until && !context.faults_over => return,
            MemberStage::Away(_) => self.stage = MemberStage::Joining,
            MemberStage::Joining | MemberStage::Member => {}
        }
        let keeps_waiting = context.env.now() < self.waits_until;
        if self.coordinator.is_none()
            && !keeps_waiting
            && !self.waits_for(|asked| matches!(asked, MemberRequest::Coordinator))
        {
            let broker = context.env.between(1, self.setup.brokers as u64 + 1) as i32;
            let request = ClientRequest::FindCoordinator(self.setup.group.clone());
            self.ask(broker, request, TIMEOUT, MemberRequest::Coordinator, context);
        }
        match self.stage {
            MemberStage::Away(_) => {}
            MemberStage::Joining if keeps_waiting => {}
            MemberStage::Joining if self.setup.has_epochs => self.beat_in_epoch(context),
            MemberStage::Joining => self.join(context),
            MemberStage::Member => self.stay(context),
        }
    }

    fn waits_for(&self, is_it: impl Fn(&MemberRequest) -> bool) -> bool {
        self.asked.values().any(is_it)
    }

    fn ask(
        &mut self,
        broker: i32,
        request: ClientRequest,
        timeout: Duration,
        asked: MemberRequest,
        context: &mut ClientContext<'_>,
    ) -> bool {
        let correlation = self.connections.ask(broker, request, timeout, context.env);
        correlation.map(|correlation| self.asked.insert(correlation, asked)).is_some()
    }

    /// Asks the coordinator, if it is known.
    fn ask_coordinator(
        &mut self,
        request: Request,
        timeout: Duration,
        asked: MemberRequest,
        context: &mut ClientContext<'_>,
    ) -> bool {
        let Some(coordinator) = self.coordinator else { return false };
        self.ask(coordinator, ClientRequest::Group(Box::new(request)), timeout, asked, context)
    }

    fn lost(&mut self, correlations: &[u64]) {
        for correlation in correlations {
            match self.asked.remove(correlation) {
                None | Some(MemberRequest::Coordinator | MemberRequest::Fetch { .. }) => {}
                Some(_) => {
                    self.coordinator = None;
                    self.says_all = true;
                }
            }
        }
    }

    fn back_off(&mut self, context: &mut ClientContext<'_>) {
        self.waits_until = context.env.now() + context.env.millis(20, 150);
    }

    fn on_response(
        &mut self,
        asked: MemberRequest,
        response: ClientResponse,
        context: &mut ClientContext<'_>,
    ) -> Checked {
        let id = self.setup.id;
        match response {
            ClientResponse::Coordinator(coordinator) => {
                self.coordinator = coordinator;
                if coordinator.is_none() {
                    self.back_off(context);
                }
                Ok(())
            }
            ClientResponse::Fetched(result) => {
                if let MemberRequest::Fetch { partition, epoch } = asked {
                    self.fetched(partition, epoch, result, context);
                }
                Ok(())
            }
            ClientResponse::Group(reply) => {
                context.env.trace.say(context.env.now(), || format!("member {id}: {asked:?} got {reply:?}"));
                self.coordinator_says(asked, *reply, context)
            }
            _ => Ok(()),
        }
    }

    fn coordinator_says(&mut self, asked: MemberRequest, reply: Reply, context: &mut ClientContext<'_>) -> Checked {
        match (asked, reply) {
            (MemberRequest::Join, Reply::JoinGroup(joined)) => self.joined(&joined, context),
            (MemberRequest::Sync, Reply::SyncGroup(synced)) => self.synced(&synced, context),
            (MemberRequest::Heartbeat, Reply::Heartbeat(response)) => {
                self.handle_group_error(ErrorCode::from_code(response.error_code), context);
                Ok(())
            }
            (MemberRequest::Beat, Reply::ConsumerGroupHeartbeat(response)) => self.told_partitions(&response, context),
            (MemberRequest::Commit { generation, text, positions }, Reply::OffsetCommit(response)) => {
                self.committed(generation, &text, &positions, &response, context)
            }
            (MemberRequest::Offsets { generation, known }, Reply::OffsetFetch(response)) => {
                self.told_offsets(generation, &known, &response, context)
            }
            _ => Ok(()),
        }
    }
}
