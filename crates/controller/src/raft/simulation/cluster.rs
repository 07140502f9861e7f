//! The simulated controllers and their disks.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::task::{JoinHandle, spawn};
use raftsman_env::thread;
use raftsman_env::time::{Instant, sleep};
use raftsman_net::ControllerLimiter;
use raftsman_net::listener::{Acceptor, ListeningSocket, serve_controller};
use raftsman_sim_env::{Process, millis, network, temporary_directory};
use tonic::service::Routes;

use super::history::{self, History};
use crate::raft::kv::MemoryStore;
use crate::raft::membership::formation_tests::config;
use crate::raft::{Quorum, RaftService, Storage};

const PORT: u16 = 9093;

pub(super) type NodeId = u8;

pub(super) fn host(id: NodeId) -> Ipv4Addr {
    Ipv4Addr::new(10, 0, 0, id)
}

pub(super) struct Disk {
    pub store: Arc<MemoryStore>,
    /// Holds the snapshots, which are real files.
    directory: PathBuf,
    pub flush_time: Arc<Mutex<Duration>>,
}

impl Disk {
    pub fn empty() -> Disk {
        let flush_time = Arc::<Mutex<Duration>>::default();
        let whole = flush_time.clone();
        let wait_half_a_flush = move || {
            let began = Instant::now();
            thread::sleep(millis(1..7));
            while began.elapsed() < *whole.lock() / 2 {
                thread::sleep(millis(10..20));
            }
        };
        let store = Arc::new(MemoryStore::with_delay(Arc::new(wait_half_a_flush)));
        Disk { store, directory: temporary_directory(), flush_time }
    }

    /// Takes a volume snapshot.
    pub fn copy(&self) -> Disk {
        let copy = Disk {
            store: Arc::new(self.store.after_power_cut()),
            flush_time: self.flush_time.clone(),
            ..Disk::empty()
        };
        let [from, to] = [self, &copy].map(|disk| disk.directory.join("snapshots"));
        std::fs::create_dir(&to).unwrap();
        for file in std::fs::read_dir(from).unwrap().map(Result::unwrap) {
            std::fs::copy(file.path(), to.join(file.file_name())).unwrap();
        }
        copy
    }
}

pub(super) struct Cluster {
    pub disks: BTreeMap<NodeId, Disk>,
    pub running: BTreeMap<NodeId, Arc<Quorum>>,
    pub processes: BTreeMap<NodeId, Process>,
    history: Arc<Mutex<History>>,
}

impl Cluster {
    pub fn new(voters: NodeId) -> Cluster {
        Cluster {
            disks: (1..=voters).map(|id| (id, Disk::empty())).collect(),
            running: BTreeMap::new(),
            processes: BTreeMap::new(),
            history: Arc::default(),
        }
    }

    pub fn ids(&self) -> Vec<NodeId> {
        self.disks.keys().copied().collect()
    }

    pub async fn start(&mut self, id: NodeId) {
        let mut config = config(id.into(), &vec![PORT; self.disks.len()], &self.disks[&id].directory);
        config.voters.iter_mut().for_each(|voter| voter.host = host(voter.node_id.0 as u8).to_string());
        config.raft.snapshot_after_entries = 40;
        config.raft.entries_kept = 5;
        let process = Process::new(host(id));
        process.substitute(self.disks[&id].store.clone());
        let history = self.history.clone();
        let starting = process.spawn(async move {
            let storage = Storage::open(&config.metadata_dir, config.node_id, config.directory_id, None).unwrap();
            let quorum = Quorum::start(&config, storage).await.unwrap();
            for task in quorum.tasks(&config) {
                spawn(task);
            }
            spawn(history::write(quorum.node.clone(), history.clone()));
            spawn(history::read(quorum.node.clone(), history.clone()));
            spawn(history::compare_images(quorum.node.clone(), history));
            let mut failure = quorum.node.watch_failure();
            spawn(
                async move { assert_eq!(*failure.wait_for(Option::is_some).await.unwrap(), None, "node {id} stops") },
            );
            let acceptor = Acceptor::new("CONTROLLER".into(), ListeningSocket::bind("", PORT).unwrap()).unwrap();
            let limits = config.listener_limits;
            let limiter = Arc::new(ControllerLimiter::new(limits.max_connections, limits.handshake_timeout));
            spawn(serve_controller(acceptor, limiter, Routes::new(RaftService::server(quorum.clone())), None));
            quorum
        });
        self.running.insert(id, starting.await.unwrap());
        self.processes.insert(id, process);
    }

    pub fn kill(&mut self, id: NodeId) {
        // A killed process runs no destructors.
        std::mem::forget(self.running.remove(&id));
        self.processes.remove(&id).into_iter().for_each(Process::kill);
    }

    /// Lets a node run only briefly every 120 ms, until the task that is returned is aborted.
    pub fn starve(&self, id: NodeId) -> JoinHandle<()> {
        let process = self.processes[&id];
        spawn(async move {
            loop {
                process.set_paused(true);
                sleep(millis(110..130)).await;
                process.set_paused(false);
                sleep(millis(3..4)).await;
            }
        })
    }

    /// The node that considers itself the leader in the highest term, as `(term, node)`.
    pub fn leader(&self) -> Option<(u64, NodeId)> {
        self.running.iter().filter_map(|(id, quorum)| Some((quorum.node.state().leads_in_term?, *id))).max()
    }

    pub async fn expect(&self, what: &str, limit: Duration, holds: impl Fn() -> bool) {
        let started = Instant::now();
        while !holds() {
            assert!(started.elapsed() < limit, "expected {what} within {limit:?}:\n{}", self.describe());
            sleep(Duration::from_millis(20)).await;
        }
        tracing::info!("{what} after {:?}", started.elapsed());
    }

    pub async fn expect_write(&self, limit: Duration) {
        let now = Some(Instant::now());
        self.expect("an acknowledged write", limit, || self.history.lock().last_success > now).await;
    }

    /// Waits until every node votes and has all acknowledged writes.
    pub async fn expect_recovery(&self) {
        const LIMIT: Duration = Duration::from_secs(20);
        self.expect_write(LIMIT).await;
        let version = self.history.lock().acknowledged_version;
        let has_recovered = |quorum: &Arc<Quorum>| {
            let members = quorum.node.state().members;
            quorum.verification.why_not_voting().is_none()
                && quorum.node.feed.image().version >= version
                && members.iter().filter(|member| member.is_voter).count() == self.disks.len()
        };
        self.expect("all voters", LIMIT, || self.running.values().all(has_recovered)).await;
        self.running.values().for_each(|quorum| self.history.lock().check_writes(&quorum.node.feed.image()));
    }

    pub fn describe(&self) -> String {
        let describe = |(id, quorum): (_, &Arc<Quorum>)| {
            let metrics = quorum.node.metrics().borrow().clone();
            let voters = metrics.membership_config.membership().get_joint_config();
            let trouble = quorum.verification.why_not_voting().unwrap_or("it votes");
            format!(
                "node {id}: {:?}, vote {}, log end {:?}, voters {voters:?}, {trouble}\n",
                metrics.state, metrics.vote, metrics.last_log_index
            )
        };
        self.running.iter().map(describe).collect()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.ids().into_iter().for_each(|id| self.kill(id));
        network::heal();
    }
}
