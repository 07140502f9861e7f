//! Clusters of simulated machines.

mod agreement;
mod disk;
mod invariants;
mod node;
pub mod object_store;
pub mod replicas;
pub mod storage;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use raftsman_client::{Client, ClientOptions, NewTopic};
use raftsman_env::task::JoinHandle;
use raftsman_env::time::sleep;
use raftsman_metadata::MetadataImage;
use raftsman_sim_env::{Process, choose, millis, uptime};

pub use self::disk::Mount;
pub use self::node::{BROKER_PORT, CONTROLLER_PORT, Node, NodeId, broker_address, host_of};

/// How long a cluster without faults may take to become fully replicated.
pub const RECOVERY_LIMIT: Duration = Duration::from_secs(60);

pub const LOG_DIRECTORY: &str = "/simulated/data";

#[derive(Debug, Clone, Copy)]
pub enum Layout {
    /// The first nodes are brokers and controllers, and the others only brokers.
    Combined { nodes: i32, controllers: i32 },
    /// Three controllers from ID 101 on have machines of their own.
    Dedicated { brokers: i32 },
    /// Six brokers, two in each of three racks. The first of each rack is also a controller.
    ThreeRacks,
}

impl Layout {
    pub const THREE: Layout = Layout::Combined { nodes: 3, controllers: 3 };
    pub const FIVE: Layout = Layout::Combined { nodes: 5, controllers: 5 };

    pub fn random() -> Layout {
        let larger = choose(&[Layout::Combined { nodes: choose(&[4, 5]), controllers: 3 }, Layout::FIVE]);
        choose(&[Layout::THREE, Layout::THREE, larger, Layout::Dedicated { brokers: 3 }])
    }
}

/// A broker's rack in [`Layout::ThreeRacks`].
pub fn rack_of(id: NodeId) -> String {
    (id % 3).to_string()
}

pub struct Cluster {
    pub nodes: BTreeMap<NodeId, Node>,
    /// Settings that [`Cluster::create_topic`] gives each topic, unless the topic has its own value.
    pub topic_settings: Vec<(&'static str, &'static str)>,
    /// The tasks of faults that come and go.
    pub intermittent_faults: Vec<JoinHandle<()>>,
    clients: u8,
}

impl Cluster {
    /// Starts the nodes with default settings apart from `settings`, and waits until they are ready.
    pub async fn start(layout: Layout, settings: &[(&str, &str)]) -> Cluster {
        tracing::info!("{layout:?} with {settings:?}");
        let (brokers, controllers) = match layout {
            Layout::Combined { nodes, controllers } => (1..=nodes, 1..=controllers),
            Layout::Dedicated { brokers } => (1..=brokers, 101..=103),
            Layout::ThreeRacks => (1..=6, 1..=3),
        };
        let voters = Vec::from_iter(controllers.clone().map(|id| format!("{id}@{}:{CONTROLLER_PORT}", host_of(id))));
        let node = |id| {
            let (is_broker, is_controller) = (brokers.contains(&id), controllers.contains(&id));
            let mut all = identity(id, is_broker, is_controller, voters.join(","));
            all.extend(matches!(layout, Layout::ThreeRacks).then(|| ("broker.rack".to_owned(), rack_of(id))));
            all.extend(settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())));
            (id, Node::new(id, is_broker, is_controller, all))
        };
        let nodes = brokers.clone().chain(controllers.clone()).map(node).collect();
        let mut cluster = Cluster { nodes, topic_settings: Vec::new(), intermittent_faults: Vec::new(), clients: 0 };
        cluster.start_all().await;
        cluster.expect_recovery().await;
        assert!(!std::path::Path::new(LOG_DIRECTORY).exists(), "a node has used the real disk");
        cluster
    }

    /// Starts a new broker with the settings of the first one, and one log directory.
    pub fn add_broker(&mut self) {
        let (id, mut settings) = (self.brokers().len() as NodeId + 1, self.nodes[&1].settings.clone());
        let voters = settings.iter().find(|(key, _)| key == "controller.quorum.voters").unwrap().1.clone();
        settings.extend(identity(id, true, false, voters));
        self.nodes.insert(id, Node::new(id, true, false, settings));
        self.node(id).start();
    }

    /// Kills a node, and leaves it out of all faults and repairs until the caller puts it back into `nodes`.
    pub fn lose(&mut self, id: NodeId) -> Node {
        tracing::info!("node {id} is lost");
        let mut node = self.nodes.remove(&id).unwrap();
        node.lose_power();
        node
    }

    pub fn node(&mut self, id: NodeId) -> &mut Node {
        self.nodes.get_mut(&id).unwrap()
    }

    pub fn ids(&self) -> Vec<NodeId> {
        self.nodes.keys().copied().collect()
    }

    pub fn brokers(&self) -> Vec<NodeId> {
        self.nodes.values().filter(|node| node.is_broker).map(|node| node.id).collect()
    }

    /// The newest metadata that any broker has had since its last start.
    pub fn image(&self) -> Arc<MetadataImage> {
        let images = self.nodes.values().filter_map(|node| Some(node.metadata.borrow().as_ref()?.borrow().clone()));
        images.max_by_key(|image| image.version).unwrap()
    }

    pub fn bootstrap(&self) -> String {
        Vec::from_iter(self.brokers().into_iter().map(|id| broker_address(id).to_string())).join(",")
    }

    /// A client for the scenario itself, whose host no fault affects.
    pub fn admin(&self) -> Client {
        Client::unconnected(&self.bootstrap(), ClientOptions::default()).unwrap()
    }

    /// A process on a new machine, for an application.
    pub fn client_process(&mut self) -> Process {
        self.clients += 1;
        Process::new(Ipv4Addr::new(10, 0, 1, self.clients))
    }

    /// Creates a topic with three replicas.
    pub async fn create_topic(&self, name: &str, partitions: i32, settings: &[(&str, &str)]) {
        tracing::info!("creating {name} with {partitions} partitions and {settings:?}");
        self.admin().create_topic(&self.new_topic(name, partitions, settings), false).await.unwrap();
    }

    /// Describes a topic with three replicas, which it gets either explicitly or by default.
    pub fn new_topic(&self, name: &str, partitions: i32, settings: &[(&str, &str)]) -> NewTopic {
        let settings = BTreeMap::from_iter(self.topic_settings.iter().chain(settings).copied());
        NewTopic {
            name: name.to_owned(),
            partitions: Some(partitions),
            replication_factor: choose(&[None, Some(3)]),
            assignments: Vec::new(),
            configs: settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect(),
        }
    }

    /// Waits until the metadata of every running broker meets a condition.
    pub async fn await_metadata(&self, is_met: impl Fn(&MetadataImage) -> bool) {
        let started = uptime();
        let is_behind = |node: &Node| {
            node.process().is_some() && node.metadata.borrow().as_ref().is_some_and(|image| !is_met(&image.borrow()))
        };
        while let Some(node) = self.nodes.values().find(|node| is_behind(node)) {
            assert!(uptime() - started < RECOVERY_LIMIT, "the metadata of node {} lags", node.id);
            sleep(Duration::from_millis(5)).await;
        }
    }

    /// Waits until every leader is in the best rack that has one of its replicas, and checks that the leaders then stay.
    pub async fn expect_preferred_leaders(&self) {
        let is_settled = |image: &MetadataImage| {
            image.topics.values().all(|topic| {
                let racks = image.preferred_racks(&topic.name);
                topic.partitions.values().all(|it| {
                    let is_sorted = it.replicas.is_sorted_by_key(|id| image.rack_rank(&racks, *id));
                    is_sorted && !it.is_moving() && it.leader == it.preferred_replica()
                })
            })
        };
        // A demotion may outlast its fault by minutes.
        let started = uptime();
        while !self.image().demotions.is_empty() {
            assert!(uptime() - started < 20 * RECOVERY_LIMIT, "a demotion does not end");
            sleep(Duration::from_secs(1)).await;
        }
        self.await_metadata(is_settled).await;
        let epochs = || {
            let image = self.image();
            Vec::from_iter(image.topics.values().flat_map(|topic| topic.partitions.values().map(|it| it.leader_epoch)))
        };
        let before = epochs();
        sleep(Duration::from_secs(12)).await;
        assert_eq!(before, epochs(), "leaders keep changing");
    }

    /// Starts the nodes that are down, in a random order.
    pub async fn start_all(&mut self) {
        loop {
            let down = Vec::from_iter(self.nodes.values().filter(|it| it.process().is_none()).map(|it| it.id));
            if down.is_empty() {
                return;
            }
            self.node(choose(&down)).start();
            sleep(millis(0..500)).await;
        }
    }

    /// Waits until all nodes are ready and all replicas are in sync. Restarts the nodes that end meanwhile.
    pub async fn expect_recovery(&mut self) {
        let (started, admin) = (uptime(), self.admin());
        while let Some(problem) = self.problem(&admin).await {
            assert!(uptime() - started < RECOVERY_LIMIT, "the cluster has not recovered: {problem}");
            self.start_all().await;
            sleep(Duration::from_millis(250)).await;
        }
        tracing::info!("recovered after {:?}", uptime() - started);
    }

    async fn problem(&self, admin: &Client) -> Option<String> {
        if let Some(node) = self.nodes.values().find(|node| !node.is_ready()) {
            return Some(format!("node {} is not ready", node.id));
        }
        let metadata = match admin.describe_topics(None).await {
            Ok(metadata) => metadata,
            Err(error) => return Some(error.to_string()),
        };
        if metadata.brokers.len() < self.brokers().len() {
            return Some(format!("the only brokers are {:?}", metadata.brokers));
        }
        metadata.topics.iter().find_map(|(name, topic)| {
            let degraded = topic.partitions.iter().find(|it| it.leader.is_none() || it.isr.len() < it.replicas.len());
            degraded.map(|partition| format!("{name} has {partition:?}"))
        })
    }
}

fn identity(id: NodeId, is_broker: bool, is_controller: bool, voters: String) -> Vec<(String, String)> {
    let host = host_of(id);
    let join = |broker: &str, controller: &str| {
        Vec::from_iter(is_broker.then_some(broker).into_iter().chain(is_controller.then_some(controller))).join(",")
    };
    let listeners =
        join(&format!("PLAINTEXT://{host}:{BROKER_PORT}"), &format!("CONTROLLER://{host}:{CONTROLLER_PORT}"));
    let settings = [
        ("node.id", id.to_string()),
        ("process.roles", join("broker", "controller")),
        ("listeners", listeners),
        ("controller.listener.names", "CONTROLLER".to_owned()),
        ("controller.quorum.voters", voters),
        ("log.dirs", LOG_DIRECTORY.to_owned()),
        // The HTTP listeners are not simulated.
        ("console.listener", String::new()),
    ];
    settings.into_iter().map(|(key, value)| (key.to_owned(), value)).collect()
}
