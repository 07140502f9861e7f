use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_coordinator::runtime::TransactionEnd;
use raftsman_records::split_batches;
use raftsman_types::{ErrorCode, Offset, TopicIdPartition};

use super::ClientContext;
use super::connections::{ClientConnections, ConnectionOutcome};
use super::isolation::committed;
use super::rewinds::Rewinds;
use crate::simulation::environment::event::{
    ClientRequest, ClientResponse, ClientTimer, ConnectionId, EndEvent, Event, FetchedData,
};
use crate::simulation::invariants::{Checked, Observer, Violation};

const TIMEOUT: Duration = Duration::from_millis(1500);

/// A consumer with `isolation.level=read_committed` of a topic that only transactions write to.
#[derive(Debug)]
pub(crate) struct CommittedConsumer {
    id: i32,
    topic: Arc<str>,
    connections: ClientConnections,
    positions: BTreeMap<TopicIdPartition, Offset>,
    asked: BTreeMap<u64, TopicIdPartition>,
    rewinds: Option<Rewinds>,
}

impl CommittedConsumer {
    pub fn new(id: i32, brokers: i32, topic: Arc<str>) -> CommittedConsumer {
        let connections = ClientConnections::new(id, brokers);
        CommittedConsumer { id, topic, connections, positions: BTreeMap::new(), asked: BTreeMap::new(), rewinds: None }
    }

    pub fn rewinding(self) -> CommittedConsumer {
        CommittedConsumer { rewinds: Some(Rewinds::default()), ..self }
    }

    /// Whether it has read every committed record.
    pub fn is_done(&self, observer: &Observer) -> bool {
        let Some(topic) = observer.newest_image().and_then(|image| image.topic_by_name(&self.topic)) else {
            return true;
        };
        topic.partitions.keys().all(|partition| {
            let at = TopicIdPartition { topic_id: topic.id, partition: *partition };
            self.positions.get(&at).copied().unwrap_or(0) >= observer.truth.partition(at).end()
                && self.rewinds.as_ref().is_none_or(|rewinds| rewinds.is_over(at))
        })
    }

    pub fn timer(&mut self, timer: ClientTimer, context: &mut ClientContext<'_>) {
        match timer {
            ClientTimer::Work => {
                let pause = context.env.millis(2, 80);
                context.env.after(pause, Event::Client { client: self.id, what: ClientTimer::Work });
                let unknown = !self.connections.topics().any(|(name, _, _)| *name == self.topic);
                if unknown || context.env.one_in(12) {
                    self.connections.refresh(context.env);
                }
                self.fetch(context);
            }
            ClientTimer::GivenUp(connection, correlation) => {
                let lost = self.connections.given_up(connection, correlation, context.env);
                self.asked.retain(|correlation, _| !lost.contains(correlation));
            }
        }
    }

    pub fn end_event(&mut self, connection: ConnectionId, what: EndEvent, context: &mut ClientContext<'_>) -> Checked {
        match self.connections.end_event(connection, what) {
            ConnectionOutcome::Nothing | ConnectionOutcome::GoOn => {}
            ConnectionOutcome::Lost(lost) => self.asked.retain(|correlation, _| !lost.contains(correlation)),
            ConnectionOutcome::Reply { correlation, response } => {
                let Some(at) = self.asked.remove(&correlation) else { return Ok(()) };
                match response {
                    ClientResponse::Fetched(Ok(data)) => self.read(at, &data, context)?,
                    ClientResponse::Fetched(Err(ErrorCode::OffsetOutOfRange)) if self.rewinds.is_some() => {
                        let what =
                            format!("{at}: consumer {} at {:?} is out of range", self.id, self.positions.get(&at));
                        return Err(Violation::new("ConsistentRead", what));
                    }
                    _ => self.connections.refresh(context.env),
                }
            }
        }
        Ok(())
    }

    fn fetch(&mut self, context: &mut ClientContext<'_>) {
        let topic = Arc::clone(&self.topic);
        let count = self.connections.topics().find(|(name, _, _)| **name == topic).map_or(0, |(_, _, count)| count);
        for partition in 0..count as i32 {
            let Some((at, Some(leader), epoch)) = self.connections.find(&topic, partition) else { continue };
            if self.asked.values().any(|asked| *asked == at) {
                continue;
            }
            if let Some(rewinds) = &mut self.rewinds {
                rewinds.rewind(at, self.positions.entry(at).or_insert(0), context);
            }
            let offset = self.positions.get(&at).copied().unwrap_or(0);
            let leader_epoch = context.env.one_in(2).then_some(epoch);
            let request = ClientRequest::Fetch { at, offset, leader_epoch, committed_only: true };
            if let Some(correlation) = self.connections.ask(leader.0, request, TIMEOUT, context.env) {
                self.asked.insert(correlation, at);
            }
        }
    }

    /// Checks that the fetch has all records of committed transactions, and no others.
    fn read(&mut self, at: TopicIdPartition, data: &FetchedData, context: &mut ClientContext<'_>) -> Checked {
        let position = self.positions.entry(at).or_insert(0);
        let first = data.chunks.iter().flat_map(|chunk| split_batches(chunk.clone(), false)).flatten().next();
        if let Some(base) = first.map(|batch| batch.base_offset()).filter(|base| base > position) {
            let what = format!("{at}: consumer {} gets {base} after {position} is due", self.id);
            return Err(Violation::new("ConsistentRead", what));
        }
        let read = committed(data, *position);
        let seen = read.records.iter().map(|record| (record.offset, TransactionEnd::Committed));
        let left_out = read.left_out.iter().map(|offset| (*offset, TransactionEnd::Aborted));
        for (offset, taken_for) in seen.chain(left_out) {
            let end = context.observer.transactions.end_of(at, offset);
            if end != Some(taken_for) && context.observer.is_read(at) {
                let what = format!("{at}: consumer {} takes {offset} for {taken_for:?}, it is {end:?}", self.id);
                return Err(Violation::new("read_committed shows committed transactions", what));
            }
        }
        for record in &read.records {
            context.history.read(self.id, at, record.offset);
        }
        *position = read.next;
        Ok(())
    }
}
