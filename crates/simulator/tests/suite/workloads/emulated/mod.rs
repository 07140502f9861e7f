//! A client that finds leaders as librdkafka or the Java client does. Brokers do not steer Raftsman's own client.
//!
//! - It has no periodic refresh, and waits 30 or 60 s for a response.
//! - It refreshes its metadata after an error and when a connection closes, at the same broker as long as it can.
//! - It connects to a broker only if it has a request for it. When all brokers are down, it bootstraps again.
//! - librdkafka abandons a broker that the metadata omits, and pauses for a second after a refresh without news.

mod connection;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use raftsman_env::task::spawn_local;
use raftsman_env::time::sleep;
use raftsman_protocol::messages::init_producer_id::InitProducerIdRequest;
use raftsman_protocol::messages::metadata::MetadataResponse;
use raftsman_sim_env::{choose, millis};
use raftsman_types::{ErrorCode, ProducerId};

pub use self::connection::{Library, LibraryConnection};
use super::Progress;
use crate::cluster::{Cluster, NodeId};

const TICK: Duration = Duration::from_millis(10);
const BACKOFF: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    IdempotentProducer,
    PlainProducer,
    Consumer,
}

/// Uses every partition of one topic.
pub struct EmulatedClient {
    name: String,
    library: Library,
    topic: &'static str,
    bootstrap: NodeId,
    progress: Progress,
    /// While it is set, the application neither writes nor reads.
    pub is_quiet: Cell<bool>,
    brokers: RefCell<BTreeMap<NodeId, Link>>,
    /// The epoch and the leader of each partition.
    leaders: RefCell<BTreeMap<i32, (i32, NodeId)>>,
    metadata_broker: Cell<NodeId>,
    needs_refresh: Cell<bool>,
    disconnects: RefCell<Vec<NodeId>>,
    outages: Cell<usize>,
}

#[derive(Clone)]
enum Link {
    Unused,
    Connecting { was_down: bool },
    Open(Rc<LibraryConnection>),
    Down,
}

impl EmulatedClient {
    pub fn start(
        cluster: &mut Cluster,
        progress: &Progress,
        (library, role): (Library, Role),
        topic: &'static str,
        bootstrap: NodeId,
    ) -> Rc<EmulatedClient> {
        let process = cluster.client_process();
        let client = Rc::new(EmulatedClient {
            name: format!("{library:?} {role:?} at {}", process.host()),
            library,
            topic,
            bootstrap,
            progress: progress.clone(),
            is_quiet: Cell::new(false),
            brokers: RefCell::new(BTreeMap::from([(bootstrap, Link::Unused)])),
            leaders: RefCell::default(),
            metadata_broker: Cell::new(bootstrap),
            needs_refresh: Cell::new(true),
            disconnects: RefCell::default(),
            outages: Cell::new(0),
        });
        progress.record(&client.activity(0));
        process.spawn(client.clone().run(role));
        client
    }

    /// Checks that the client has never found all brokers down, and that brokers other than the `failed` ones have
    /// closed at most `limit` of its connections.
    pub fn expect_disconnects(&self, limit: usize, failed: &[NodeId]) {
        assert_eq!(self.outages.get(), 0, "{} has found all brokers down", self.name);
        let closers = Vec::from_iter(self.disconnects.take().into_iter().filter(|id| !failed.contains(id)));
        assert!(closers.len() <= limit, "{} was disconnected by the brokers {closers:?}", self.name);
    }

    fn activity(&self, partition: i32) -> String {
        format!("{} on {}-{partition}", self.name, self.topic)
    }

    async fn run(self: Rc<Self>, role: Role) {
        spawn_local(self.clone().watch_connections());
        spawn_local(self.clone().refresh_metadata());
        let mut producer_id = None;
        while self.leaders.borrow().is_empty() || (role == Role::IdempotentProducer && producer_id.is_none()) {
            sleep(BACKOFF).await;
            if let Some(connection) = self.any_connection().filter(|_| role == Role::IdempotentProducer) {
                let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
                let response = connection.ask(&request, 4).await.filter(|it| it.error_code == 0);
                producer_id = response.map(|it| ProducerId(it.producer_id));
            }
        }
        let partitions = Vec::from_iter(self.leaders.borrow().keys().copied());
        futures::future::join_all(partitions.into_iter().map(|it| self.use_partition(it, role, producer_id))).await;
    }

    async fn use_partition(self: &Rc<Self>, partition: i32, role: Role, producer_id: Option<ProducerId>) {
        let (at, activity) = ((self.topic, partition), self.activity(partition));
        self.progress.record(&activity);
        // A producer's sequence number, or a consumer's offset.
        let mut position = 0;
        loop {
            sleep(millis(50..200)).await;
            if self.is_quiet.get() {
                continue;
            }
            let leader = self.leaders.borrow()[&partition].1;
            let Some(connection) = self.connection_to(leader) else {
                self.needs_refresh.set(self.needs_refresh.get() || !self.brokers.borrow().contains_key(&leader));
                continue;
            };
            let outcome = if role == Role::Consumer {
                connection.fetch(at, position).await
            } else {
                let error = connection.produce(at, -1, producer_id.map(|id| (id, position as i32))).await;
                error.map(|error| (error, position + 1))
            };
            match outcome {
                Some((ErrorCode::None, next)) if next > position => {
                    position = next;
                    self.progress.record(&activity);
                }
                Some((ErrorCode::None, _)) | None => {}
                Some((error, _)) => {
                    tracing::debug!("{activity}: {error:?} from broker {leader}");
                    assert!(error.is_retriable(), "{activity} has failed with {error:?}");
                    self.needs_refresh.set(true);
                }
            }
        }
    }

    /// Returns the open connection, or begins to connect.
    fn connection_to(self: &Rc<Self>, broker: NodeId) -> Option<Rc<LibraryConnection>> {
        let link = self.brokers.borrow().get(&broker)?.clone();
        let was_down = match link {
            Link::Open(connection) => return Some(connection).filter(|it| !it.is_closed()),
            Link::Connecting { .. } => return None,
            Link::Unused => false,
            Link::Down => true,
        };
        self.brokers.borrow_mut().insert(broker, Link::Connecting { was_down });
        let client = self.clone();
        spawn_local(async move {
            sleep(if was_down { BACKOFF } else { Duration::ZERO }).await;
            let connection = LibraryConnection::open(client.library, broker).await;
            client.needs_refresh.set(client.needs_refresh.get() || connection.is_none());
            if let Some(link @ Link::Connecting { .. }) = client.brokers.borrow_mut().get_mut(&broker) {
                *link = connection.map_or(Link::Down, |it| Link::Open(Rc::new(it)));
            }
        });
        None
    }

    /// Prefers the broker that it has returned before, and then the one that has responded last.
    fn any_connection(self: &Rc<Self>) -> Option<Rc<LibraryConnection>> {
        let brokers = self.brokers.borrow().clone();
        let open = brokers.iter().filter_map(|(id, link)| match link {
            Link::Open(connection) if !connection.is_closed() => Some((*id, connection.clone())),
            _ => None,
        });
        let Some((id, connection)) =
            open.max_by_key(|(id, it)| (*id == self.metadata_broker.get(), it.responded_at.get()))
        else {
            return self.connection_to(choose(&Vec::from_iter(brokers.into_keys())));
        };
        self.metadata_broker.set(id);
        Some(connection)
    }

    async fn watch_connections(self: Rc<Self>) {
        loop {
            sleep(TICK).await;
            let mut brokers = self.brokers.borrow_mut();
            for (id, link) in brokers.iter_mut().filter(|(_, link)| matches!(link, Link::Open(it) if it.is_closed())) {
                tracing::info!("{} is disconnected from broker {id}", self.name);
                *link = Link::Down;
                self.disconnects.borrow_mut().push(*id);
                self.needs_refresh.set(true);
            }
            if brokers.values().all(|link| matches!(link, Link::Down | Link::Connecting { was_down: true })) {
                self.outages.update(|outages| outages + 1);
                *brokers = BTreeMap::from([(self.bootstrap, Link::Unused)]);
            }
        }
    }

    async fn refresh_metadata(self: Rc<Self>) {
        loop {
            sleep(TICK).await;
            if !self.needs_refresh.get() {
                continue;
            }
            let Some(connection) = self.any_connection() else {
                sleep(BACKOFF).await;
                continue;
            };
            let Some(response) = connection.metadata(&[self.topic]).await else { continue };
            self.needs_refresh.set(false);
            let before = self.leaders.borrow().clone();
            self.learn(&response);
            let is_settled = before == *self.leaders.borrow() && before.values().all(|(_, leader)| *leader >= 0);
            sleep(if is_settled && self.library == Library::Librdkafka { 10 * BACKOFF } else { BACKOFF }).await;
        }
    }

    fn learn(&self, response: &MetadataResponse) {
        let (mut brokers, mut leaders) = (self.brokers.borrow_mut(), self.leaders.borrow_mut());
        for partition in response.topics.iter().flat_map(|topic| &topic.partitions) {
            let known = leaders.entry(partition.partition_index).or_insert((-1, -1));
            if partition.leader_epoch >= known.0 {
                *known = (partition.leader_epoch, partition.leader_id);
            }
        }
        self.needs_refresh.set(leaders.is_empty());
        let listed = Vec::from_iter(response.brokers.iter().map(|broker| broker.node_id));
        tracing::debug!("{} hears of {listed:?} and {leaders:?} from {}", self.name, self.metadata_broker.get());
        for id in &listed {
            brokers.entry(*id).or_insert(Link::Unused);
        }
        if self.library == Library::Librdkafka {
            assert!(!listed.is_empty(), "{} has discarded all brokers", self.name);
            for (_, link) in brokers.extract_if(.., |id, _| !listed.contains(id)) {
                if let Link::Open(connection) = link {
                    connection.abandoned.notify_waiters();
                }
            }
        }
    }
}
