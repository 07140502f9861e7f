use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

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

/// A consumer with `isolation.level=read_committed`.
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
                        let (position, start) =
                            (self.positions.entry(at).or_insert(0), context.observer.furthest_start(at));
                        if *position >= start {
                            let what = format!("{at}: consumer {} at {position} is out of range", self.id);
                            return Err(Violation::new("ConsistentRead", what));
                        }
                        *position = start;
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
        let read = committed(data, *position);
        context.observer.check_committed_read(format_args!("consumer {}", self.id), at, *position, &read)?;
        for record in &read.records {
            context.history.read(self.id, at, record.offset);
        }
        *position = read.next;
        Ok(())
    }
}
