use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_records::{BatchBuilder, Compression};
use raftsman_replica::Acks;
use raftsman_types::{ErrorCode, LeaderEpoch, ProducerEpoch, ProducerId, TopicIdPartition};

use super::connections::{ClientConnections, ConnectionOutcome};
use super::{ClientContext, Keys};
use crate::simulation::environment::event::{
    ClientRequest, ClientResponse, ClientTimer, ConnectionId, EndEvent, Event,
};
use crate::simulation::environment::time::SimTime;
use crate::simulation::history::RecordOutcome;
use crate::simulation::invariants::{Checked, Observer, Violation, is_leaderless_for_good};

const MAX_QUEUE: usize = 10;
const MAX_RECORDS: u64 = 4;
/// How many batches of a producer a broker remembers (KIP-98). A retried batch must be among them.
const REMEMBERED_BATCHES: u64 = 5;

#[derive(Debug, Clone)]
pub(crate) struct ProducerSetup {
    pub id: i32,
    pub brokers: i32,
    pub topic: Arc<str>,
    pub partition: i32,
    pub acks: Acks,
    pub idempotent: bool,
    pub keys: Keys,
    /// Whether it pauses after a rejected batch. Otherwise it retries immediately.
    pub backs_off: bool,
    /// Whether it keeps requesting metadata while it has no connection to the leader, as real clients do. Otherwise
    /// it requests metadata at random times, and so uses stale metadata for longer.
    pub refreshes_when_disconnected: bool,
    pub max_in_flight: usize,
    pub request_timeout: Duration,
    pub delivery_timeout: Duration,
    /// The longest pause between two batches, in milliseconds.
    pub max_pause_ms: u64,
}

/// A producer to one partition that retries like librdkafka: in order, until the batch expires.
#[derive(Debug)]
pub(crate) struct Producer {
    setup: ProducerSetup,
    connections: ClientConnections,
    at: Option<TopicIdPartition>,
    producer_id: Option<i64>,
    /// The broker that batches in flight were sent to.
    sent_to: i32,
    asked_for_id: Option<u64>,
    next_sequence: i32,
    next_value: u64,
    next_number: u64,
    queue: VecDeque<QueuedBatch>,
    last_acked: Option<SimTime>,
    is_backing_off: bool,
}

#[derive(Debug)]
struct QueuedBatch {
    /// The batch's serial number in its producer.
    number: u64,
    sequence: i32,
    first_value: u64,
    count: u64,
    created: SimTime,
    expires: SimTime,
    in_flight: Option<u64>,
    was_sent: bool,
}

impl Producer {
    pub fn new(setup: ProducerSetup) -> Producer {
        Producer {
            connections: ClientConnections::new(setup.id, setup.brokers),
            setup,
            at: None,
            producer_id: None,
            sent_to: -1,
            asked_for_id: None,
            next_sequence: 0,
            next_number: 0,
            next_value: 0,
            queue: VecDeque::new(),
            last_acked: None,
            is_backing_off: false,
        }
    }

    /// When a batch was last acknowledged.
    pub fn last_acked(&self) -> Option<SimTime> {
        self.last_acked
    }

    /// Whether it needs only a leader to write. Without a producer id it would also need a
    /// controller.
    pub fn can_write(&self, observer: &Observer) -> bool {
        let is_known = self.producer_id.is_some() || !self.setup.idempotent;
        is_known && self.setup.acks != Acks::None && !self.can_never_complete(observer)
    }

    /// Whether every batch has a response, or can never get one.
    pub fn is_done(&self, observer: &Observer) -> bool {
        self.queue.is_empty() || self.can_never_complete(observer)
    }

    /// Whether its topic is deleted, or its partition can never have a leader again.
    fn can_never_complete(&self, observer: &Observer) -> bool {
        let image = observer.image();
        let topic = image.topics.values().find(|topic| topic.name == self.setup.topic);
        topic
            .and_then(|topic| topic.partition(self.setup.partition))
            .is_none_or(|state| is_leaderless_for_good(&image, state))
    }

    pub fn timer(&mut self, timer: ClientTimer, context: &mut ClientContext<'_>) {
        match timer {
            ClientTimer::Work => {
                let pause = context.env.millis(1, self.setup.max_pause_ms);
                context.env.after(pause, Event::Client { client: self.setup.id, what: ClientTimer::Work });
                self.is_backing_off = false;
                self.expire(context);
                if !context.faults_over || context.writes_on {
                    self.make_batch(context);
                }
                if self.needs_metadata() || context.env.one_in(8) {
                    self.connections.refresh(context.env);
                }
            }
            ClientTimer::GivenUp(connection, correlation) => {
                let lost = self.connections.given_up(connection, correlation, context.env);
                self.lost(&lost);
            }
        }
        self.send(context);
    }

    pub fn end_event(&mut self, connection: ConnectionId, what: EndEvent, context: &mut ClientContext<'_>) -> Checked {
        let checked = match self.connections.end_event(connection, what) {
            ConnectionOutcome::Nothing | ConnectionOutcome::GoOn => Ok(()),
            ConnectionOutcome::Lost(lost) => {
                self.lost(&lost);
                Ok(())
            }
            ConnectionOutcome::Reply { correlation, response } => self.on_response(correlation, response, context),
        };
        self.send(context);
        checked
    }

    fn needs_metadata(&self) -> bool {
        let Some((_, leader, _)) = self.connections.find(&self.setup.topic, self.setup.partition) else { return true };
        self.setup.refreshes_when_disconnected && !leader.is_some_and(|leader| self.connections.is_connected(leader.0))
    }

    fn make_batch(&mut self, context: &mut ClientContext<'_>) {
        if self.queue.len() >= MAX_QUEUE {
            return;
        }
        let count = 1 + context.env.between(0, MAX_RECORDS);
        let expires = context.env.now() + self.setup.delivery_timeout;
        let (number, sequence, first_value) = (self.next_number, self.next_sequence, self.next_value);
        self.next_number += 1;
        self.next_sequence += count as i32;
        self.next_value += count;
        self.queue.push_back(QueuedBatch {
            number,
            sequence,
            first_value,
            count,
            created: context.env.now(),
            expires,
            in_flight: None,
            was_sent: false,
        });
    }

    /// Gives up expired batches, and with them all others that were sent, whose outcome is then
    /// unknown. Once the faults are over nothing expires, because every batch must get a response.
    fn expire(&mut self, context: &mut ClientContext<'_>) {
        let now = context.env.now();
        if context.faults_over && !self.can_never_complete(context.observer) {
            return;
        }
        if self.queue.front().is_some_and(|batch| now >= batch.expires) {
            self.give_up_sent(context, |batch| now >= batch.expires);
        }
    }

    fn give_up_sent(&mut self, context: &mut ClientContext<'_>, also: impl Fn(&QueuedBatch) -> bool) {
        let first_sequence = self.queue.front().map_or(self.next_sequence, |batch| batch.sequence);
        let (kept, ended): (VecDeque<QueuedBatch>, VecDeque<QueuedBatch>) =
            self.queue.drain(..).partition(|batch| !batch.was_sent && !also(batch));
        let any_sent = ended.iter().any(|batch| batch.was_sent);
        for batch in ended {
            let outcome = if batch.was_sent { RecordOutcome::Unknown } else { RecordOutcome::NotSent };
            self.note(&batch, outcome, context);
        }
        self.queue = kept;
        if any_sent && self.setup.idempotent {
            self.producer_id = None;
        }
        // None of the remaining batches was sent. Renumber them so that their sequences leave no
        // gap.
        self.next_sequence = if self.producer_id.is_none() { 0 } else { first_sequence };
        for batch in &mut self.queue {
            batch.sequence = self.next_sequence;
            self.next_sequence += batch.count as i32;
        }
    }

    fn note(&self, batch: &QueuedBatch, outcome: RecordOutcome, context: &mut ClientContext<'_>) {
        let Some(at) = self.at else { return };
        for value in batch.first_value..batch.first_value + batch.count {
            context.history.ended(self.setup.id, at, value, outcome);
        }
    }

    fn lost(&mut self, correlations: &[u64]) {
        for batch in &mut self.queue {
            if batch.in_flight.is_some_and(|correlation| correlations.contains(&correlation)) {
                batch.in_flight = None;
            }
        }
        if self.asked_for_id.is_some_and(|correlation| correlations.contains(&correlation)) {
            self.asked_for_id = None;
        }
    }

    /// Sends batches in order. After an error or a change of leader, it first waits until none is
    /// in flight.
    fn send(&mut self, context: &mut ClientContext<'_>) {
        let Some((at, leader, _)) = self.connections.find(&self.setup.topic, self.setup.partition) else {
            return;
        };
        if self.at.is_some_and(|known| known != at) {
            // The topic was recreated, so the batches that were sent to the old one are given up.
            self.give_up_sent(context, |_| false);
        }
        self.at = Some(at);
        let Some(leader) = leader.filter(|_| !self.is_backing_off) else { return };
        if self.setup.idempotent && self.producer_id.is_none() {
            return self.ask_for_id(leader.0, context);
        }
        let in_flight = self.queue.iter().filter(|batch| batch.in_flight.is_some()).count();
        let retries = self.queue.iter().any(|batch| batch.in_flight.is_none() && batch.was_sent);
        let leader_moved = self.setup.idempotent && self.sent_to != leader.0;
        if (retries || leader_moved) && in_flight > 0 {
            return;
        }
        self.sent_to = leader.0;
        let unresolved = self.queue.front().map_or(0, |batch| batch.number);
        for index in 0..self.queue.len() {
            if self.setup.idempotent && self.queue[index].number >= unresolved + REMEMBERED_BATCHES {
                break;
            }
            let in_flight = self.queue.iter().filter(|batch| batch.in_flight.is_some()).count();
            if self.queue[index].in_flight.is_some() {
                continue;
            }
            if in_flight >= self.setup.max_in_flight || !self.send_batch(index, at, leader.0, context) {
                break;
            }
        }
        if self.setup.acks == Acks::None {
            let (sent, kept) = self.queue.drain(..).partition(|batch| batch.was_sent);
            self.queue = kept;
            let sent: VecDeque<QueuedBatch> = sent;
            sent.iter().for_each(|batch| self.note(batch, RecordOutcome::Unknown, context));
        }
    }

    fn send_batch(&mut self, index: usize, at: TopicIdPartition, leader: i32, context: &mut ClientContext<'_>) -> bool {
        let bytes = self.encode(&self.queue[index]);
        let request = ClientRequest::Produce { at, acks: self.setup.acks, batch: bytes, transaction: None };
        let sent = self.connections.ask(leader, request, self.setup.request_timeout, context.env);
        let Some(correlation) = sent else { return false };
        let batch = &mut self.queue[index];
        batch.in_flight = Some(correlation);
        if !std::mem::replace(&mut batch.was_sent, true) {
            for value in batch.first_value..batch.first_value + batch.count {
                context.history.sent(self.setup.id, at, value);
            }
        }
        true
    }

    fn encode(&self, batch: &QueuedBatch) -> Bytes {
        let builder = BatchBuilder::new(Compression::None);
        let mut builder = match self.producer_id {
            Some(id) => builder.producer(ProducerId(id), ProducerEpoch(0), batch.sequence),
            None => builder,
        };
        // A retry must have the same bytes.
        let padding = (batch.first_value % 7) as usize * 12;
        for value in batch.first_value..batch.first_value + batch.count {
            let id = crate::simulation::history::value(self.setup.id, value);
            self.setup.keys.append(&mut builder, (value, batch.created), id, padding);
        }
        builder.build(0, LeaderEpoch(0))
    }

    fn ask_for_id(&mut self, broker: i32, context: &mut ClientContext<'_>) {
        if self.asked_for_id.is_none() {
            let timeout = self.setup.request_timeout * 2;
            self.asked_for_id = self.connections.ask(broker, ClientRequest::InitProducerId, timeout, context.env);
        }
    }

    fn on_response(&mut self, correlation: u64, response: ClientResponse, context: &mut ClientContext<'_>) -> Checked {
        if self.asked_for_id == Some(correlation) {
            self.asked_for_id = None;
            if let ClientResponse::ProducerId(Ok(id)) = response {
                self.give_up_sent(context, |_| false);
                self.producer_id = Some(id);
            }
            return Ok(());
        }
        let ClientResponse::Produced(result) = response else { return Ok(()) };
        let id = self.setup.id;
        context.env.trace.say(context.env.now(), || format!("producer {id}: {correlation} is answered {result:?}"));
        let Some(index) = self.queue.iter().position(|batch| batch.in_flight == Some(correlation)) else {
            return Ok(());
        };
        match result {
            Ok((base_offset, last_offset)) => {
                self.last_acked = Some(context.env.now());
                let Some(batch) = self.queue.remove(index) else { return Ok(()) };
                let Some(at) = self.at else { return Ok(()) };
                self.note(&batch, RecordOutcome::Acked { all: self.setup.acks == Acks::All }, context);
                if self.setup.acks == Acks::All && context.observer.committed_end(at) <= last_offset {
                    let what = format!("{at}: {base_offset}..={last_offset} of producer {}", self.setup.id);
                    return Err(Violation::new("acks=all is answered after the commit", what));
                }
                Ok(())
            }
            Err(error) => self.rejected(index, error, context),
        }
    }

    fn rejected(&mut self, index: usize, error: ErrorCode, context: &mut ClientContext<'_>) -> Checked {
        self.queue[index].in_flight = None;
        self.is_backing_off = self.setup.backs_off;
        match error {
            ErrorCode::OutOfOrderSequenceNumber | ErrorCode::UnknownProducerId => {
                let lost = self.setup.acks == Acks::All;
                let what = format!("producer {}: {error} for {:?}", self.setup.id, self.queue[index]);
                // A new sequence begins. Give up the sent batches: those already in the log would
                // be written twice.
                self.give_up_sent(context, |_| false);
                if lost {
                    return Err(Violation::new("an idempotent producer meets no gap", what));
                }
            }
            ErrorCode::NotLeaderOrFollower
            | ErrorCode::NotEnoughReplicas
            | ErrorCode::NotEnoughReplicasAfterAppend
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::KafkaStorageError
            | ErrorCode::RequestTimedOut => self.connections.refresh(context.env),
            other => {
                let what = format!("producer {}: {other} for {:?}", self.setup.id, self.queue[index]);
                return Err(Violation::new("well-formed batches are taken", what));
            }
        }
        Ok(())
    }
}
