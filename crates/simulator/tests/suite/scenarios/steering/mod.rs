//! How brokers steer the clients of other libraries: whom they list, delay and disconnect.

mod failed_brokers;
mod without_controller;

use std::rc::Rc;
use std::time::Duration;

use raftsman_client::NewTopic;
use raftsman_sim_env::choose;

use crate::cluster::{Cluster, Layout, NodeId};
use crate::workloads::{EmulatedClient, Library, LibraryConnection, Progress, Role};

const TOPIC: &str = "events";
/// The longest stall of a client that nothing disturbs.
const USUAL_LIMIT: Duration = Duration::from_millis(1500);

async fn start_three_brokers(settings: &[(&str, &str)]) -> Cluster {
    let cluster = Cluster::start(choose(&[Layout::THREE, Layout::Dedicated { brokers: 3 }]), settings).await;
    create_assigned(&cluster, TOPIC, &[&[1, 2, 3], &[2, 3, 1], &[3, 1, 2]]).await;
    cluster
}

async fn create_assigned(cluster: &Cluster, name: &str, replicas: &[&[NodeId]]) {
    let assignments = replicas.iter().map(|it| it.to_vec()).collect();
    let topic = NewTopic {
        name: name.to_owned(),
        partitions: None,
        replication_factor: None,
        assignments,
        configs: Default::default(),
    };
    cluster.admin().create_topic(&topic, false).await.unwrap();
}

/// Starts an idempotent producer and a consumer of each library.
fn start_clients(
    cluster: &mut Cluster,
    progress: &Progress,
    libraries: &[Library],
    bootstrap: NodeId,
) -> Vec<Rc<EmulatedClient>> {
    let kinds = libraries.iter().flat_map(|library| [(*library, Role::IdempotentProducer), (*library, Role::Consumer)]);
    kinds.map(|kind| EmulatedClient::start(cluster, progress, kind, TOPIC, bootstrap)).collect()
}

async fn connect(library: Library, broker: NodeId) -> LibraryConnection {
    LibraryConnection::open(library, broker).await.expect("the broker accepts connections")
}
