use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_types::{BrokerId, LeaderEpoch, TopicId, TopicIdPartition};

use crate::simulation::environment::Environment;
use crate::simulation::environment::event::{
    ClientRequest, ClientResponse, ClientTimer, ClusterView, ConnectionId, EndEvent, Endpoint, Event, Frame,
};

/// A client's connections, its open requests, and its metadata.
#[derive(Debug)]
pub(super) struct ClientConnections {
    me: i32,
    brokers: i32,
    connections: BTreeMap<i32, (ConnectionId, bool)>,
    /// Which broker each open request went to.
    asked: BTreeMap<u64, i32>,
    pub view: ClusterView,
    /// The newest leader of each partition that any broker has named.
    leaders: BTreeMap<TopicIdPartition, (LeaderEpoch, Option<BrokerId>)>,
    metadata: Option<u64>,
    /// The broker that got the last request.
    last_used: Option<i32>,
}

/// What an event on a connection means for the client.
#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "only a simulation holds these values")]
pub(super) enum ConnectionOutcome {
    Nothing,
    /// A connection is ready or the metadata is new, so the client can try again.
    GoOn,
    Reply {
        correlation: u64,
        response: ClientResponse,
    },
    /// These requests will get no response.
    Lost(Vec<u64>),
}

impl ClientConnections {
    pub fn new(me: i32, brokers: i32) -> ClientConnections {
        ClientConnections {
            me,
            brokers,
            connections: BTreeMap::new(),
            asked: BTreeMap::new(),
            view: ClusterView::default(),
            leaders: BTreeMap::new(),
            metadata: None,
            last_used: None,
        }
    }

    fn end(&self) -> Endpoint {
        Endpoint::Client(self.me)
    }

    /// Looks up a partition by its topic's name, with its leader and leader epoch.
    pub fn find(&self, topic: &str, partition: i32) -> Option<(TopicIdPartition, Option<BrokerId>, LeaderEpoch)> {
        let (_, topic_id, partitions) = self.view.topics.iter().find(|(name, _, _)| **name == *topic)?;
        let (_, leader, epoch) = partitions.iter().find(|(index, _, _)| *index == partition)?;
        Some((TopicIdPartition { topic_id: *topic_id, partition }, *leader, *epoch))
    }

    pub fn topics(&self) -> impl Iterator<Item = (&Arc<str>, TopicId, usize)> {
        self.view.topics.iter().map(|(name, id, partitions)| (name, *id, partitions.len()))
    }

    /// Sends a request if the connection is established. Otherwise starts to connect, and the
    /// caller tries again after [`ConnectionOutcome::GoOn`].
    pub fn ask(
        &mut self,
        broker: i32,
        request: ClientRequest,
        timeout: Duration,
        env: &mut Environment,
    ) -> Option<u64> {
        let connection = self.connected(broker, env)?;
        self.last_used = Some(broker);
        let correlation = env.next_number();
        let expects_response = !matches!(request, ClientRequest::Produce { acks: raftsman_replica::Acks::None, .. });
        env.send(connection, self.end(), Frame::Request { correlation, request });
        if expects_response {
            self.asked.insert(correlation, broker);
            let what = ClientTimer::GivenUp(connection, correlation);
            env.after(timeout, Event::Client { client: self.me, what });
        }
        Some(correlation)
    }

    pub fn is_connected(&self, broker: i32) -> bool {
        matches!(self.connections.get(&broker), Some((_, true)))
    }

    fn connected(&mut self, broker: i32, env: &mut Environment) -> Option<ConnectionId> {
        match self.connections.get(&broker) {
            Some((connection, true)) => Some(*connection),
            Some(_) => None,
            None => {
                let connection = env.dial(self.end(), 0, Endpoint::Broker(broker));
                self.connections.insert(broker, (connection, false));
                None
            }
        }
    }

    /// Requests metadata, unless such a request is open. Like a real client, stays with one broker while it is connected.
    pub fn refresh(&mut self, env: &mut Environment) {
        if self.metadata.is_some_and(|correlation| self.asked.contains_key(&correlation)) {
            return;
        }
        let standing: Vec<i32> = self.connections.iter().filter(|(_, (_, up))| *up).map(|(id, _)| *id).collect();
        let any = env.between(1, self.brokers as u64 + 1) as i32;
        let last_used = self.last_used.filter(|broker| standing.contains(broker));
        let broker = last_used.or_else(|| env.choose(&standing).copied()).unwrap_or(any);
        self.metadata = self.ask(broker, ClientRequest::Metadata, Duration::from_millis(1000), env);
    }

    pub fn end_event(&mut self, connection: ConnectionId, what: EndEvent) -> ConnectionOutcome {
        let Some(broker) = self.connections.iter().find(|(_, (id, _))| *id == connection).map(|(id, _)| *id) else {
            return ConnectionOutcome::Nothing;
        };
        match what {
            EndEvent::Connected => {
                self.connections.insert(broker, (connection, true));
                ConnectionOutcome::GoOn
            }
            EndEvent::NotConnected { .. } | EndEvent::Closed => ConnectionOutcome::Lost(self.lose(broker)),
            EndEvent::Frame(Frame::Response { correlation, response }) => {
                if self.asked.remove(&correlation).is_none() {
                    return ConnectionOutcome::Nothing;
                }
                if let ClientResponse::Metadata(view) = response {
                    self.take_view(*view);
                    return ConnectionOutcome::GoOn;
                }
                ConnectionOutcome::Reply { correlation, response }
            }
            EndEvent::Frame(_) => ConnectionOutcome::Nothing,
        }
    }

    /// Takes new metadata, but keeps leaders of newer epochs, as librdkafka and Java do (KIP-320).
    /// A lagging broker may still name an old leader, which would respond that the client's offset
    /// is out of range.
    fn take_view(&mut self, mut view: ClusterView) {
        for (_, topic_id, partitions) in &mut view.topics {
            for (partition, leader, epoch) in partitions {
                let at = TopicIdPartition { topic_id: *topic_id, partition: *partition };
                let newest = self.leaders.entry(at).or_insert((*epoch, *leader));
                if *epoch >= newest.0 {
                    *newest = (*epoch, *leader);
                } else {
                    (*epoch, *leader) = *newest;
                }
            }
        }
        self.view = view;
    }

    /// Closes the connection of a request that has timed out, as librdkafka does. Returns the
    /// requests that are lost with it.
    pub fn given_up(&mut self, connection: ConnectionId, correlation: u64, env: &mut Environment) -> Vec<u64> {
        let Some(broker) = self.asked.get(&correlation).copied() else { return Vec::new() };
        env.close(connection, self.end());
        self.lose(broker)
    }

    /// Closes all connections, as when the process dies.
    pub fn close_all(&mut self, env: &mut Environment) {
        for (connection, _) in std::mem::take(&mut self.connections).into_values() {
            env.close(connection, self.end());
        }
        self.asked.clear();
    }

    fn lose(&mut self, broker: i32) -> Vec<u64> {
        self.connections.remove(&broker);
        let lost: Vec<u64> = self.asked.iter().filter(|(_, to)| **to == broker).map(|(id, _)| *id).collect();
        lost.iter().for_each(|correlation| {
            self.asked.remove(correlation);
        });
        lost
    }
}
