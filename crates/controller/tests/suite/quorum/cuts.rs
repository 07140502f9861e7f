//! Tests with broken links between controllers. Each controller reaches each other one through a separate proxy.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use raftsman_controller::{ControllerConfig, RaftMeasures, Voter};
use raftsman_env::time::Instant;
use raftsman_rpc::controller as pb;
use raftsman_types::BrokerId;

use crate::quorum::brokers::{register, watch};
use crate::quorum::cluster::{LIMIT, Quorum};
use crate::quorum::distance::{DIRECT, FarAway};

struct Mesh {
    quorum: Quorum,
    /// The port and the running proxy for the connections from one controller to another.
    links: BTreeMap<(usize, usize), (u16, Option<FarAway>)>,
}

impl Mesh {
    /// Starts one controller for each lease.
    async fn start(leases_ms: &[u64]) -> Mesh {
        let count = leases_ms.len();
        let links = (0..count * count).map(|pair| ((pair / count, pair % count), (0, None))).collect();
        let mut mesh = Mesh { quorum: Quorum::of(count as i32), links };
        mesh.connect(|_, _| true).await;
        for (from, lease_ms) in leases_ms.iter().copied().enumerate() {
            // With a shorter heartbeat interval than usual for the lease, a busy machine would multiply the timeouts.
            let timings = &mut mesh.quorum.timings;
            timings.heartbeat_ms = (lease_ms / 4).min(500);
            (timings.election_timeout_min_ms, timings.election_timeout_max_ms) = (lease_ms / 2, lease_ms);
            let nodes = mesh.quorum.nodes.iter().enumerate();
            let voters =
                nodes.map(|(to, it)| Voter { node_id: it.id, host: it.host.clone(), port: mesh.links[&(from, to)].0 });
            let config = ControllerConfig { voters: voters.collect(), ..mesh.quorum.config(from) };
            mesh.quorum.nodes[from].try_start(config).unwrap();
        }
        mesh
    }

    async fn connect(&mut self, is_up: impl Fn(usize, usize) -> bool) {
        for ((from, to), (port, proxy)) in &mut self.links {
            let node = &self.quorum.nodes[*to];
            if !is_up(*from, *to) {
                *proxy = None;
            } else if proxy.is_none() {
                let address = SocketAddr::new(node.host.parse().unwrap(), node.port);
                *port = proxy.insert(FarAway::to(address, *port, DIRECT).await).address.port();
            }
        }
    }

    /// Also closes the address that each controller advertises, because the others would fall back to it.
    async fn cut(&mut self, is_cut: impl Fn(usize, usize) -> bool) {
        self.connect(|a, b| a != b && !is_cut(a, b) && !is_cut(b, a)).await;
    }

    async fn measure(&self, index: usize) -> RaftMeasures {
        let (metrics, began) = (self.quorum.nodes[index].handle.as_ref().unwrap().metrics(), Instant::now());
        loop {
            // The metrics leave Raft out if it does not respond quickly.
            match metrics.measure().await.unwrap().raft {
                Some(measures) => return measures,
                None => assert!(began.elapsed() < LIMIT, "Raft does not respond"),
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_standby_that_loses_its_links_starts_no_election() {
    let mut mesh = Mesh::start(&[2_000; 3]).await;
    let active = mesh.quorum.until_whole().await;
    let (standby, term) = ((active + 1) % 3, mesh.measure(active).await.term);
    for is_isolated in [false, true] {
        mesh.cut(|a, b| a == standby && (is_isolated || b == active)).await;
        mesh.quorum.nodes[standby].until("without a leader", |h| h.active_controller.is_none()).await;
        // The standby's election timeout has expired. Give it time to act.
        raftsman_env::time::sleep(Duration::from_millis(300)).await;
        mesh.connect(|_, _| true).await;
        assert_eq!((mesh.quorum.until_whole().await, mesh.measure(standby).await.term), (active, term));
    }
}

/// The leader reaches one follower, whose vote the others need. Its heartbeats would renew that follower's lease.
/// The followers' leases are longer than the first leader's, as with distant voters or slow disks.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_without_a_majority_lets_the_connected_majority_elect() {
    let mut mesh = Mesh::start(&[800, 2_000, 2_000, 2_000, 2_000]).await;
    let old = mesh.quorum.until_whole().await;
    let (bridge, dead) = ((old + 1) % 5, (old + 2) % 5);
    mesh.cut(|a, b| a == dead || (a == old && b != bridge)).await;
    let nodes = &mesh.quorum.nodes;
    nodes[old].until("inactive", |h| !h.is_active).await;
    let is_new = |id: BrokerId| id != nodes[old].id;
    nodes[bridge].until("led by another", |h| h.active_controller.is_some_and(is_new)).await;
    register(&mut nodes[mesh.quorum.active().await].client().await, 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_leadership_moves_if_the_only_broker_reaches_only_a_standby() {
    let quorum = Quorum::long_timeout(3).all_started().await;
    let old = quorum.active().await;
    let mut standby = quorum.nodes[(old + 1) % 3].client().await;
    let searching = async {
        loop {
            let sender = Some(pb::Sender { cluster_id: String::new(), broker_id: 7, broker_epoch: 1 });
            // Only the attempt matters.
            let _ = standby.allocate_producer_ids(pb::AllocateProducerIdsRequest { sender }).await;
            raftsman_env::time::sleep(Duration::from_millis(200)).await;
        }
    };
    tokio::select! {
        () = searching => {}
        _ = quorum.nodes[old].until("replaced", |h| h.active_controller.is_some_and(|id| id != h.node_id)) => {}
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_outcome_of_a_truncated_proposal_is_unknown() {
    let mut mesh = Mesh::start(&[10_000; 3]).await;
    let old = mesh.quorum.until_whole().await;
    let (old_id, mut client) = (mesh.quorum.nodes[old].id, mesh.quorum.nodes[old].client().await);
    // No other entry may be in flight, or the request would only be queued.
    watch(&mut client, |image| image.controllers.len() == 3).await;
    let broker_epoch = register(&mut client, 1).await;
    mesh.cut(|a, _| a == old).await;
    mesh.quorum.nodes[(old + 1) % 3]
        .until("led by another", |h| h.active_controller.is_some_and(|id| id != old_id))
        .await;
    let sender = Some(pb::Sender { cluster_id: String::new(), broker_id: 1, broker_epoch });
    let (reply, ()) = tokio::join!(client.allocate_producer_ids(pb::AllocateProducerIdsRequest { sender }), async {
        while mesh.measure(old).await.last_index == mesh.measure(old).await.committed_index {
            raftsman_env::time::sleep(Duration::from_millis(10)).await;
        }
        mesh.connect(|_, _| true).await;
    });
    assert_eq!(reply.unwrap_err().code(), tonic::Code::Aborted);
}
