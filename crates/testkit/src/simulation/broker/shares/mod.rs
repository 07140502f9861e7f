//! Share groups at partition leaders. This does the work of the product's handlers, drivers and
//! tasks, with the same state machines (`leading`) and sessions.

mod leading;

use std::collections::{BTreeMap, BTreeSet};

use raftsman_broker::sim::{FINAL, FIRST, Member, Sessions};
use raftsman_coordinator::share_partition::SessionEnd;
use raftsman_protocol::Str;
use raftsman_types::{ErrorCode, Principal, TopicIdPartition};

use self::leading::LedPartition;
use super::BrokerProcess;
use crate::simulation::environment::Environment;
use crate::simulation::environment::event::{
    ClientResponse, ConnectionId, Frame, SharePortion, ShareRequest, ShareResponse,
};
use crate::simulation::history::shares::ShareEvent;

/// `group.share.max.share.sessions`
const MAX_SESSIONS: usize = 1000;

/// The state of share groups in the partitions that this broker leads.
pub(super) struct Shares {
    sessions: Sessions<Vec<TopicIdPartition>>,
    /// The sessions that use a connection. They end with it.
    connections: BTreeMap<ConnectionId, Vec<(Member, u64)>>,
    /// The state machines by number. Replaced ones stay until their changes are stored.
    led: BTreeMap<u64, LedPartition>,
    current: BTreeMap<(Str, TopicIdPartition), u64>,
    requests: Vec<PendingRequest>,
    news: Vec<ShareEvent>,
}

struct PendingRequest {
    connection: ConnectionId,
    correlation: u64,
    request: ShareRequest,
    /// The session's partitions in the order in which they are read.
    partitions: Vec<TopicIdPartition>,
    stage: ShareRequestStage,
}

enum ShareRequestStage {
    /// The request's partitions are being loaded.
    Loads,
    /// The member's acknowledgements are being stored.
    Stores {
        noted: Vec<(TopicIdPartition, AppliedChange)>,
        portions: Vec<(TopicIdPartition, Result<SharePortion, ErrorCode>)>,
    },
}

/// The number of the state machine that applied a member's acknowledgements, and that of the
/// change.
type AppliedChange = Result<(u64, u64), ErrorCode>;

impl Default for Shares {
    fn default() -> Shares {
        Shares {
            sessions: Sessions::new(MAX_SESSIONS),
            connections: BTreeMap::new(),
            led: BTreeMap::new(),
            current: BTreeMap::new(),
            requests: Vec::new(),
            news: Vec::new(),
        }
    }
}

impl BrokerProcess {
    /// Returns the events since the last call.
    pub fn take_share_events(&mut self) -> Vec<ShareEvent> {
        std::mem::take(&mut self.shares.news)
    }

    /// Handles ShareFetch and ShareAcknowledge.
    pub(super) fn share_asks(
        &mut self,
        connection: ConnectionId,
        correlation: u64,
        request: ShareRequest,
        env: &mut Environment,
    ) {
        let member = Member { group: request.group.clone(), member: request.member.clone() };
        if request.epoch == FIRST {
            self.end_share_session(&member, None, env);
            self.forget_idle(&member.group);
        }
        let in_turn = |partitions: &mut Vec<TopicIdPartition>| {
            let new: Vec<_> = request.added.iter().filter(|at| !partitions.contains(at)).collect();
            partitions.extend(new);
            let first = partitions.len().min(1);
            partitions.rotate_left(first);
            partitions.clone()
        };
        match self.shares.sessions.advance(&member, &Principal::anonymous(), request.epoch, in_turn) {
            Err(error) => self.respond_to_share(connection, correlation, Err(error), env),
            Ok((id, partitions)) => {
                let sessions = self.shares.connections.entry(connection).or_default();
                sessions.retain(|(known, _)| *known != member);
                sessions.push((member, id));
                let said = request.said.iter().map(|(at, _)| *at);
                let needed: BTreeSet<TopicIdPartition> = partitions.iter().copied().chain(said).collect();
                for at in needed {
                    self.lead(&request.group, at, request.limits, env);
                }
                let pending =
                    PendingRequest { connection, correlation, request, partitions, stage: ShareRequestStage::Loads };
                self.shares.requests.push(pending);
            }
        }
    }

    fn respond_to_share(
        &self,
        connection: ConnectionId,
        correlation: u64,
        reply: Result<ShareResponse, ErrorCode>,
        env: &mut Environment,
    ) {
        let response = ClientResponse::Share(reply);
        env.send(connection, self.me(), Frame::Response { correlation, response });
    }

    /// Releases the records of the members on a closed connection.
    pub(super) fn share_connection_closed(&mut self, connection: ConnectionId, env: &mut Environment) {
        self.shares.requests.retain(|pending| pending.connection != connection);
        for (member, id) in self.shares.connections.remove(&connection).unwrap_or_default() {
            self.end_share_session(&member, Some(id), env);
        }
    }

    fn end_share_session(&mut self, member: &Member, id: Option<u64>, env: &mut Environment) {
        if !self.shares.sessions.remove(member, id) {
            return;
        }
        for number in self.shares.numbers_of(&member.group) {
            let Some(&LedPartition { limits, .. }) = self.shares.led.get(&number) else { continue };
            self.release(number, &member.member, &limits, SessionEnd::Lost, env);
        }
    }

    /// Drops the idle state machines of a group without sessions, so that they are loaded again
    /// when the group next reads.
    fn forget_idle(&mut self, group: &Str) {
        if self.shares.sessions.has(group) {
            return;
        }
        let Shares { led, current, .. } = &mut self.shares;
        current.retain(|(of, _), number| of != group || led.get(number).is_some_and(LedPartition::is_busy));
    }

    /// Advances the pending requests of members.
    pub(super) fn tend_shares(&mut self, env: &mut Environment) {
        let mut waiting = Vec::new();
        for mut pending in std::mem::take(&mut self.shares.requests) {
            if matches!(pending.stage, ShareRequestStage::Loads) && !self.is_loading(&pending) {
                pending.stage = self.serve(&pending, env);
            }
            match self.outcome(&pending) {
                None => waiting.push(pending),
                Some(response) => self.respond_to_share(pending.connection, pending.correlation, Ok(response), env),
            }
        }
        self.shares.requests.append(&mut waiting);
        let is_used = |number: &u64| {
            let noted = self.shares.requests.iter().flat_map(|pending| match &pending.stage {
                ShareRequestStage::Loads => &[][..],
                ShareRequestStage::Stores { noted, .. } => &noted[..],
            });
            self.shares.current.values().any(|current| current == number)
                || noted.into_iter().any(|(_, noted)| matches!(noted, Ok((by, _)) if by == number))
        };
        let done: Vec<u64> =
            self.shares.led.iter().filter(|(n, led)| !led.is_writing() && !is_used(n)).map(|(n, _)| *n).collect();
        done.iter().for_each(|number| drop(self.shares.led.remove(number)));
    }

    fn is_loading(&self, pending: &PendingRequest) -> bool {
        let said = pending.request.said.iter().map(|(at, _)| at);
        let mut needed = pending.partitions.iter().chain(said);
        needed.any(|at| self.shares.led_now(&pending.request.group, *at).is_some_and(|(_, led)| led.is_loading()))
    }

    /// Applies a member's acknowledgements, and acquires records for it.
    fn serve(&mut self, pending: &PendingRequest, env: &mut Environment) -> ShareRequestStage {
        let ShareRequest { group, member, epoch, said, renews, limits, .. } = &pending.request;
        let mut noted = Vec::new();
        for (at, batches) in said {
            let outcome = match self.shares.led_now(group, *at).map(|(number, _)| number) {
                Some(number) => self.note(number, member, limits, batches, env).map(|change| (number, change)),
                None => Err(ErrorCode::NotLeaderOrFollower),
            };
            noted.push((*at, outcome));
        }
        let mut portions = Vec::new();
        if *epoch == FINAL {
            for number in self.shares.numbers_of(group) {
                self.release(number, member, limits, SessionEnd::Closed, env);
            }
            self.shares.sessions.remove(&Member { group: group.clone(), member: member.clone() }, None);
        } else if !renews {
            for at in &pending.partitions {
                let portion = match self.shares.led_now(group, *at).map(|(number, _)| number) {
                    Some(number) => self.acquire(number, &pending.request, env),
                    None => Err(ErrorCode::NotLeaderOrFollower),
                };
                portions.push((*at, portion));
            }
        }
        ShareRequestStage::Stores { noted, portions }
    }

    /// The response, once everything is stored or rejected.
    fn outcome(&mut self, pending: &PendingRequest) -> Option<ShareResponse> {
        let ShareRequestStage::Stores { noted, portions } = &pending.stage else { return None };
        let mut acknowledged = Vec::new();
        for (at, noted) in noted {
            let outcome = match noted {
                Ok((number, change)) => self.shares.led.get(number)?.stored(*change)?,
                Err(error) => Err(*error),
            };
            acknowledged.push((*at, outcome));
        }
        for ((at, batches), (_, outcome)) in pending.request.said.iter().zip(&acknowledged) {
            let by = noted.iter().find(|(of, _)| of == at).and_then(|(_, noted)| noted.ok());
            if let (Ok(()), Some(led)) = (outcome, by.and_then(|(number, _)| self.shares.led.get(&number))) {
                self.shares.news.push(ShareEvent::Told { by: led.origin(), batches: batches.clone() });
            }
        }
        Some(ShareResponse { acknowledged, portions: portions.clone() })
    }
}

impl Shares {
    fn led_now(&self, group: &Str, at: TopicIdPartition) -> Option<(u64, &LedPartition)> {
        let number = self.current.get(&(group.clone(), at))?;
        self.led.get(number).map(|led| (*number, led))
    }

    fn numbers_of(&self, group: &Str) -> Vec<u64> {
        self.current.iter().filter(|((of, _), _)| of == group).map(|(_, number)| *number).collect()
    }
}
