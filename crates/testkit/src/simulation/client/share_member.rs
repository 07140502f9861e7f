use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use raftsman_coordinator::share_partition::{AcknowledgedBatch, Acknowledgement, DeliveryRules, Limits};
use raftsman_protocol::Str;
use raftsman_records::split_batches;
use raftsman_types::{Offset, TopicIdPartition};

use super::ClientContext;
use super::connections::{ClientConnections, ConnectionOutcome};
use crate::simulation::environment::event::{
    ClientRequest, ClientResponse, ClientTimer, ConnectionId, EndEvent, Event, SharePortion, ShareRequest,
    ShareResponse,
};
use crate::simulation::environment::time::SimTime;
use crate::simulation::invariants::{Checked, Violation, known_by};

const TIMEOUT: Duration = Duration::from_millis(3500);
/// The epochs of requests that begin and end a session.
const FIRST: i32 = 0;
const FINAL: i32 = -1;

#[derive(Debug, Clone)]
pub(crate) struct ShareMemberSetup {
    pub id: i32,
    pub brokers: i32,
    pub group: Str,
    pub topic: Arc<str>,
    pub limits: Limits,
    pub rules: DeliveryRules,
    /// The rules once the faults are over.
    pub final_rules: DeliveryRules,
    /// The longest time that it takes to process a record.
    pub max_works_ms: u64,
    /// The mean number of steps before it leaves, vanishes or hangs.
    pub stays: u32,
}

/// A member of a share group that reads all partitions of one topic, modelled on the Java client.
/// It has a session with each leader, and sends its acknowledgements with the next fetch.
#[derive(Debug)]
pub(crate) struct ShareMember {
    setup: ShareMemberSetup,
    connections: ClientConnections,
    name: Str,
    /// How many member identities this client has had.
    members: u32,
    sessions: BTreeMap<i32, LeaderSession>,
    away_until: SimTime,
}

#[derive(Debug, Default)]
struct LeaderSession {
    /// The session epoch of the next request.
    epoch: i32,
    partitions: BTreeSet<TopicIdPartition>,
    asked: Option<u64>,
    /// For each record that the member holds, when it will have processed it.
    held: BTreeMap<(TopicIdPartition, Offset), SimTime>,
}

impl ShareMember {
    pub fn new(setup: ShareMemberSetup) -> ShareMember {
        let connections = ClientConnections::new(setup.id, setup.brokers);
        let mut member = ShareMember {
            setup,
            connections,
            name: Str::default(),
            members: 0,
            sessions: BTreeMap::new(),
            away_until: SimTime::default(),
        };
        member.become_another();
        member
    }

    fn become_another(&mut self) {
        self.members += 1;
        self.name = Str::from(format!("share-{}-{}", self.setup.id, self.members));
        self.sessions.clear();
    }

    pub fn timer(&mut self, timer: ClientTimer, context: &mut ClientContext<'_>) {
        match timer {
            ClientTimer::Work => {
                let pause = context.env.millis(3, 60);
                context.env.after(pause, Event::Client { client: self.setup.id, what: ClientTimer::Work });
                let unknown = !self.connections.topics().any(|(name, _, _)| *name == self.setup.topic);
                if unknown || context.env.one_in(20) {
                    self.connections.refresh(context.env);
                }
                if !context.faults_over && context.env.now() >= self.away_until && context.env.one_in(self.setup.stays)
                {
                    self.go(context);
                }
                if context.faults_over || context.env.now() >= self.away_until {
                    self.work(context);
                }
            }
            ClientTimer::GivenUp(connection, correlation) => {
                let lost = self.connections.given_up(connection, correlation, context.env);
                self.lost(&lost);
            }
        }
    }

    /// Stays away for a while, and comes back as another member.
    fn go(&mut self, context: &mut ClientContext<'_>) {
        match context.env.between(0, 3) {
            // Its process dies: others get its records when the brokers see that.
            0 => self.connections.close_all(context.env),
            // It leaves cleanly.
            1 => {
                let sessions: Vec<i32> = self.sessions.iter().filter(|(_, s)| s.epoch > 0).map(|(id, _)| *id).collect();
                for broker in sessions {
                    let request = self.request(FINAL);
                    self.connections.ask(broker, ClientRequest::Share(Box::new(request)), TIMEOUT, context.env);
                }
            }
            // It hangs, so its locks expire.
            _ => {}
        }
        self.become_another();
        self.away_until = context.env.now() + context.env.millis(50, 3000);
    }

    fn request(&self, epoch: i32) -> ShareRequest {
        ShareRequest {
            group: self.setup.group.clone(),
            member: self.name.clone(),
            epoch,
            added: Vec::new(),
            said: Vec::new(),
            renews: false,
            max_records: 0,
            limits: self.setup.limits,
            rules: self.setup.rules,
        }
    }

    fn work(&mut self, context: &mut ClientContext<'_>) {
        let count =
            self.connections.topics().find(|(name, _, _)| **name == self.setup.topic).map_or(0, |(_, _, count)| count);
        let mut led: BTreeMap<i32, BTreeSet<TopicIdPartition>> = BTreeMap::new();
        for partition in 0..count as i32 {
            if let Some((at, Some(leader), _)) = self.connections.find(&self.setup.topic, partition) {
                led.entry(leader.0).or_default().insert(at);
            }
        }
        for (broker, partitions) in led {
            let session = self.sessions.entry(broker).or_default();
            if session.asked.is_some() {
                continue;
            }
            let mut epoch = session.epoch;
            if session.partitions.iter().any(|at| !partitions.contains(at)) {
                // A partition has moved to another broker. Start a new session without it.
                (*session, epoch) = (LeaderSession::default(), FIRST);
            }
            let added = partitions.difference(&session.partitions).copied().collect();
            let said = if epoch == FIRST { Vec::new() } else { session.decide(context) };
            let renews =
                said.iter().flat_map(|(_, batches)| batches).any(|b| b.kinds.contains(&Acknowledgement::Renew));
            let max_records = if context.faults_over { 100 } else { context.env.between(1, 12) as i64 };
            let rules = if context.faults_over { self.setup.final_rules } else { self.setup.rules };
            let request = ShareRequest { added, said, renews, max_records, rules, ..self.request(epoch) };
            let request = ClientRequest::Share(Box::new(request));
            let asked = self.connections.ask(broker, request, TIMEOUT, context.env);
            if let Some(session) = self.sessions.get_mut(&broker).filter(|_| asked.is_some()) {
                (session.asked, session.partitions) = (asked, partitions);
            }
        }
    }

    fn lost(&mut self, correlations: &[u64]) {
        self.sessions.retain(|_, session| session.asked.is_none_or(|asked| !correlations.contains(&asked)));
    }

    pub fn end_event(&mut self, connection: ConnectionId, what: EndEvent, context: &mut ClientContext<'_>) -> Checked {
        match self.connections.end_event(connection, what) {
            ConnectionOutcome::Nothing | ConnectionOutcome::GoOn => Ok(()),
            ConnectionOutcome::Lost(lost) => {
                self.lost(&lost);
                Ok(())
            }
            ConnectionOutcome::Reply { correlation, response } => {
                let of_it = |(_, session): &(&i32, &LeaderSession)| session.asked == Some(correlation);
                let Some(broker) = self.sessions.iter().find(of_it).map(|(broker, _)| *broker) else { return Ok(()) };
                match response {
                    ClientResponse::Share(Ok(reply)) => self.on_response(broker, reply, context),
                    _ => {
                        self.sessions.remove(&broker);
                        self.connections.refresh(context.env);
                        Ok(())
                    }
                }
            }
        }
    }

    fn on_response(&mut self, broker: i32, response: ShareResponse, context: &mut ClientContext<'_>) -> Checked {
        let Some(session) = self.sessions.get_mut(&broker) else { return Ok(()) };
        (session.asked, session.epoch) = (None, session.epoch + 1);
        let acknowledged = response.acknowledged.iter().map(|(_, outcome)| outcome.is_err());
        if acknowledged.chain(response.portions.iter().map(|(_, portion)| portion.is_err())).any(|failed| failed) {
            self.connections.refresh(context.env);
        }
        for (at, portion) in response.portions {
            let Ok(portion) = portion else { continue };
            has_records(at, &portion, context)?;
            for acquired in portion.acquired {
                let done_at = context.env.now() + context.env.millis(0, self.setup.max_works_ms);
                session.held.extend((acquired.first..=acquired.last).map(|offset| ((at, offset), done_at)));
            }
        }
        Ok(())
    }
}

impl LeaderSession {
    /// Chooses the acknowledgements for the records that the member has processed.
    fn decide(&mut self, context: &mut ClientContext<'_>) -> Vec<(TopicIdPartition, Vec<AcknowledgedBatch>)> {
        let now = context.env.now();
        let done = self.held.extract_if(.., |_, done_at| *done_at <= now || context.faults_over);
        let mut together: Vec<((TopicIdPartition, Offset), Offset, SimTime)> = Vec::new();
        for ((at, offset), done_at) in done {
            match together.last_mut() {
                Some(((of, _), last, until)) if (*of, *last + 1, *until) == (at, offset, done_at) => *last = offset,
                _ => together.push(((at, offset), offset, done_at)),
            }
        }
        let mut said: BTreeMap<TopicIdPartition, Vec<AcknowledgedBatch>> = BTreeMap::new();
        for ((at, first), last, _) in together {
            if !context.faults_over && context.env.one_in(25) {
                // These are never acknowledged.
                continue;
            }
            let count = if context.env.one_in(2) { 1 } else { last - first + 1 };
            let kinds: Vec<Acknowledgement> = (0..count).map(|_| kind(context)).collect();
            for offset in first..=last {
                let kind = kinds.get((offset - first) as usize).or(kinds.first());
                if kind == Some(&Acknowledgement::Renew) {
                    self.held.insert((at, offset), now + context.env.millis(0, 300));
                }
            }
            said.entry(at).or_default().push(AcknowledgedBatch { first, last, kinds });
        }
        said.into_iter().collect()
    }
}

fn kind(context: &mut ClientContext<'_>) -> Acknowledgement {
    match context.env.between(0, 30) {
        _ if context.faults_over => Acknowledgement::Accept,
        0 => Acknowledgement::Reject,
        1..4 => Acknowledgement::Release,
        4..6 => Acknowledgement::Renew,
        _ => Acknowledgement::Accept,
    }
}

/// Checks that the response has the acquired records, and that they are committed.
fn has_records(at: TopicIdPartition, portion: &SharePortion, context: &ClientContext<'_>) -> Checked {
    let truth = context.observer.truth.partition(at);
    let mut values = BTreeMap::new();
    for batch in portion.records.iter().flat_map(|chunk| split_batches(chunk.clone(), false)).flatten() {
        for record in batch.records().flatten() {
            values.insert(record.offset, known_by(&record).to_vec());
        }
    }
    for offset in portion.acquired.iter().flat_map(|acquired| acquired.first..=acquired.last) {
        let is_it = match (values.get(&offset), truth.values.get(&offset)) {
            (Some(value), Some(committed)) => value[..] == committed[..],
            // The leader's disk failed in the step that committed this record.
            (Some(_), None) => offset < context.observer.committed_end(at),
            (None, _) => false,
        };
        if !is_it {
            let what = format!("{at}: {offset} is {:?}", values.get(&offset));
            return Err(Violation::new("a member of a share group gets the records that it acquires", what));
        }
    }
    Ok(())
}
