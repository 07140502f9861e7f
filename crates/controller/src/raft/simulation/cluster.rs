//! The simulated controllers and their disks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tempfile::TempDir;
use tokio::sync::watch;

use super::executor::{self, ProcessId, spawn_on};
use super::history::{self, History};
use super::millis;
use super::network::{Listener, NETWORK};
use crate::config::ControllerConfig;
use crate::raft::env::{Instant, sleep, spawn};
use crate::raft::kv::{GroupCommit, MemoryStore, MetaStore};
use crate::raft::membership::formation_tests::config;
use crate::raft::{Quorum, RaftService, Storage};

pub(super) struct Disk {
    pub store: Arc<MemoryStore>,
    /// Holds the snapshots, which are real files.
    directory: TempDir,
    pub flush_time: Arc<Mutex<Duration>>,
}

impl Disk {
    pub fn empty() -> Disk {
        Disk { store: Arc::default(), directory: tempfile::tempdir().unwrap(), flush_time: Arc::default() }
    }

    /// Takes a volume snapshot.
    pub fn copy(&self) -> Disk {
        let copy = Disk { store: Arc::new(self.store.after_power_cut()), ..Disk::empty() };
        let [from, to] = [self, &copy].map(|disk| disk.directory.path().join("snapshots"));
        std::fs::create_dir(&to).unwrap();
        for file in std::fs::read_dir(from).unwrap().map(Result::unwrap) {
            std::fs::copy(file.path(), to.join(file.file_name())).unwrap();
        }
        copy
    }

    fn open(&self, id: ProcessId, config: &ControllerConfig) -> Storage {
        // The real store makes what it finds durable, too.
        self.store.sync().unwrap();
        let (commit, mut flusher) = GroupCommit::without_thread(self.store.clone());
        let flush_time = self.flush_time.clone();
        spawn_on(id, async move {
            loop {
                let began = Instant::now();
                let is_flushing = flusher.begin();
                sleep(millis(1..15)).await;
                if is_flushing {
                    while began.elapsed() < *flush_time.lock() {
                        sleep(millis(10..20)).await;
                    }
                    flusher.finish();
                }
            }
        });
        Storage::on_store(
            self.store.clone(),
            commit.into(),
            &config.metadata_dir,
            config.node_id,
            config.directory_id,
            None,
        )
        .unwrap()
    }
}

pub(super) struct Cluster {
    pub disks: BTreeMap<ProcessId, Disk>,
    pub running: BTreeMap<ProcessId, Arc<Quorum>>,
    history: Arc<Mutex<History>>,
}

impl Cluster {
    pub fn new(voters: ProcessId) -> Cluster {
        Cluster {
            disks: (1..=voters).map(|id| (id, Disk::empty())).collect(),
            running: BTreeMap::new(),
            history: Arc::default(),
        }
    }

    pub fn ids(&self) -> Vec<ProcessId> {
        self.disks.keys().copied().collect()
    }

    pub async fn start(&mut self, id: ProcessId) {
        let mut config = config(id.into(), &self.ids(), self.disks[&id].directory.path());
        config.raft.snapshot_after_entries = 40;
        config.raft.entries_kept = 5;
        let storage = self.disks[&id].open(id, &config);
        let history = self.history.clone();
        let starting = spawn_on(id, async move {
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
            quorum
        });
        let quorum = starting.await.unwrap();
        let listener = Listener { service: RaftService::server(quorum.clone()), open: watch::Sender::new(()) };
        NETWORK.with_borrow_mut(|it| it.listeners.insert(id, listener));
        self.running.insert(id, quorum);
    }

    pub fn kill(&mut self, id: ProcessId) {
        NETWORK.with_borrow_mut(|it| it.listeners.remove(&id));
        self.running.remove(&id);
        executor::kill(|process| process == id);
    }

    /// The node that considers itself the leader in the highest term, as `(term, node)`.
    pub fn leader(&self) -> Option<(u64, ProcessId)> {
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
        NETWORK.take();
    }
}
