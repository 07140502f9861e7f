use std::sync::Arc;
use std::time::Duration;

use raftsman_types::Offset;

use super::ClientContext;
use super::connections::{ClientConnections, ConnectionOutcome};
use crate::simulation::environment::event::{
    ClientRequest, ClientResponse, ClientTimer, ConnectionId, EndEvent, Event,
};
use crate::simulation::scenario::topics::TopicPlan;

const TIMEOUT: Duration = Duration::from_millis(3000);
/// The offset that means the high watermark in DeleteRecords.
const ALL: Offset = -1;

/// Sends DeleteRecords (KIP-107) now and then, to the topics that allow it.
#[derive(Debug)]
pub(crate) struct Deleter {
    id: i32,
    connections: ClientConnections,
    topics: Vec<Arc<str>>,
    asked: Option<u64>,
}

impl Deleter {
    pub fn new(id: i32, brokers: i32, topics: &[TopicPlan]) -> Deleter {
        let topics = topics.iter().filter(|plan| plan.allows_deletion()).map(|plan| Arc::clone(&plan.name));
        Deleter { id, connections: ClientConnections::new(id, brokers), topics: topics.collect(), asked: None }
    }

    pub fn timer(&mut self, timer: ClientTimer, context: &mut ClientContext<'_>) {
        match timer {
            ClientTimer::Work => {
                let pause = context.env.millis(100, 1500);
                context.env.after(pause, Event::Client { client: self.id, what: ClientTimer::Work });
                self.connections.refresh(context.env);
                if self.asked.is_none() && !context.faults_over {
                    self.delete(context);
                }
            }
            ClientTimer::GivenUp(connection, correlation) => {
                let lost = self.connections.given_up(connection, correlation, context.env);
                self.lost(&lost);
            }
        }
    }

    pub fn end_event(&mut self, connection: ConnectionId, what: EndEvent, context: &mut ClientContext<'_>) {
        match self.connections.end_event(connection, what) {
            ConnectionOutcome::Reply { correlation, response } => {
                if let ClientResponse::RecordsDeleted(result) = response {
                    context.env.trace.say(context.env.now(), || format!("deleter {}: {result:?}", self.id));
                }
                self.lost(&[correlation]);
            }
            ConnectionOutcome::Lost(lost) => self.lost(&lost),
            ConnectionOutcome::Nothing | ConnectionOutcome::GoOn => {}
        }
    }

    fn lost(&mut self, correlations: &[u64]) {
        if self.asked.is_some_and(|asked| correlations.contains(&asked)) {
            self.asked = None;
        }
    }

    fn delete(&mut self, context: &mut ClientContext<'_>) {
        let Some(topic) = context.env.choose(&self.topics).cloned() else { return };
        let Some(partitions) =
            self.connections.topics().find(|(name, _, _)| **name == topic).map(|(_, _, count)| count)
        else {
            return;
        };
        let partition = context.env.between(0, partitions as u64) as i32;
        let Some((at, Some(leader), _)) = self.connections.find(&topic, partition) else { return };
        let end = context.observer.truth.partition(at).end();
        let some = context.env.between(0, end as u64 + 3) as Offset;
        let offset = if context.env.one_in(6) { ALL } else { some };
        context.env.trace.say(context.env.now(), || format!("deleter {}: {at} below {offset}", self.id));
        self.asked = self.connections.ask(leader.0, ClientRequest::DeleteRecords { at, offset }, TIMEOUT, context.env);
    }
}
