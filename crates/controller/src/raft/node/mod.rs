//! This controller's running Raft node: it takes proposals and reports the state of the quorum.
//!
//! `state` tracks the leader. `timeouts` adapts to distant voters, slow disks and a shortage of CPU. `description` and
//! `peer_checks` query the other controllers.

pub(super) mod catch_up;
pub(super) mod description;
pub(super) mod log_report;
pub(super) mod measures;
mod peer_checks;
pub(super) mod state;
pub(super) mod timeouts;

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use openraft::errors::{ClientWriteError, Fatal, ForwardReason, RaftError};
use openraft::storage::{RaftLogReader, RaftLogStorage};
use openraft::{Config, Raft, SnapshotPolicy};
use raftsman_env::task::spawn_blocking;
use raftsman_env::time::timeout;
use raftsman_metadata::{EntryOutcome, MetadataEntry};
use raftsman_net::overload::{extend, sleep};
use raftsman_rpc::metadata::Batch;
use raftsman_types::{BrokerId, Counter};
use tokio::sync::watch;

use self::catch_up::CatchUp;
use self::state::Leaders;
pub(crate) use self::state::QuorumState;
use self::timeouts::Timeouts;
use crate::config::{ControllerConfig, RaftTimings};
use crate::raft::network::Transport;
use crate::raft::network::address_book::AddressBook;
use crate::raft::network::callers::Callers;
use crate::raft::network::contacts::Contacts;
use crate::raft::network::peers::Peers;
use crate::raft::storage::Storage;
use crate::raft::storage::acknowledgements::Acknowledgements;
use crate::raft::storage::feed::MetadataFeed;
use crate::raft::storage::identity::Identity;
use crate::raft::storage::log_store::LogStore;
use crate::raft::storage::restoration::{Restoration, RestoringStore};
use crate::raft::storage::state_machine::StateMachine;
use crate::raft::types::{Applied, EncodedEntry, LogId, Metrics, QuorumNode, TypeConfig, Vote, format_address};

/// How long a proposal may take before its outcome counts as unknown.
const PROPOSAL_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause before a proposal is repeated that the leader cannot accept yet.
const PROPOSAL_RETRY: Duration = Duration::from_millis(2);
/// An active leader's clock runs this much slower, so that it waits as long for its majority as a follower waits for it.
/// Otherwise check-quorum would turn every pause of one lease into an election.
const LEADER_PACE: u32 = 2;

/// The minimum interval between flushes of `Acknowledgements`, the table of each member's last acknowledged entry.
const SAVE_INTERVAL: Duration = Duration::from_millis(250);
/// How often an idle controller checks that its files have not been deleted.
const PRESENCE_INTERVAL: Duration = Duration::from_secs(1);
/// How long shutdown waits for Raft to stop. A timeout is needed because Raft may be blocked on a hung disk.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);

/// The advice in the error message when the metadata store fails while the controller is running.
pub(super) const RESTART: &str = "Check the disk, and start the node again";

/// Raft with its storage and connections. The other parts of the quorum build on it.
pub(crate) struct RaftNode {
    pub(super) raft: Raft<TypeConfig, StateMachine>,
    pub(super) transport: Arc<Transport>,
    pub(super) log: LogStore,
    pub(super) identity: Arc<Identity>,
    pub(super) address_book: Arc<AddressBook>,
    pub(super) peers: Arc<Peers>,
    pub(super) feed: Arc<MetadataFeed>,
    pub(super) contacts: Arc<Contacts>,
    pub(super) callers: Callers,
    pub(super) catch_up: CatchUp,
    pub(super) acknowledgements: Arc<Acknowledgements>,
    pub(super) leaders: Leaders,
    pub timeouts: Arc<Timeouts>,
    pub(crate) limits: raftsman_metadata::NodeLimits,
    /// The number of unclean partition leader elections that this controller has made.
    pub unclean_elections: Counter,
    files: Option<Arc<RestoringStore>>,
    /// The fatal error that stops this controller.
    failure: watch::Sender<Option<String>>,
    /// Whether a flush of the metadata store is stuck.
    stalled: watch::Sender<bool>,
}

/// The outcome of a proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Proposal {
    /// The entry was committed and applied.
    Applied {
        outcome: EntryOutcome,
        /// The image version after the entry.
        version: u64,
    },
    /// The entry is not in the log and never will be.
    Rejected,
    /// The entry may or may not be committed.
    Unknown,
}

fn raft_config(timings: &RaftTimings) -> Result<Config, String> {
    let config = Config {
        cluster_name: "raftsman".to_owned(),
        heartbeat_interval: timings.heartbeat_ms * 3 / 2 / u64::from(LEADER_PACE),
        enable_pre_vote: Some(true),
        quorum_loss_probe_interval: Some(2 * timings.election_timeout_max_ms),
        enable_leader_restore: Some(false),
        // Elections start disabled, except on a new controller. The `verification` module enables them once it has
        // checked that this controller's metadata directory is neither outdated nor a copy.
        enable_elect: false,
        election_timeout_min: timings.election_timeout_min_ms,
        election_timeout_max: timings.election_timeout_max_ms,
        // The network limits the time for each chunk instead.
        install_snapshot_timeout: 3_600_000,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(timings.snapshot_after_entries),
        max_in_snapshot_log_to_keep: timings.entries_kept,
        replication_lag_threshold: timings.snapshot_after_entries,
        ..Config::default()
    };
    config.validate().map_err(|e| format!("Raft's timeouts are inconsistent: {e}"))
}

impl RaftNode {
    /// Starts Raft on the caller's runtime.
    ///
    /// # Errors
    /// The timeouts are inconsistent, or the store cannot be read.
    pub async fn start(config: &ControllerConfig, storage: Storage) -> Result<Arc<RaftNode>, String> {
        let raft_config = raft_config(&config.raft)?;
        let files = config.reclaim.clone().and_then(|reclaim| storage.restore_if_deleted(reclaim));
        let identity = Arc::new(storage.identity);
        let address_book = Arc::new(AddressBook::new(config));
        let contacts = Arc::<Contacts>::default();
        let peers = Arc::new(Peers::new(config.controller_security.clone()));
        let acknowledgements = Arc::new(storage.acknowledgements);
        let transport = Arc::new(Transport {
            log: storage.log.clone(),
            acknowledgements: acknowledgements.clone(),
            identity: identity.clone(),
            address_book: address_book.clone(),
            contacts: contacts.clone(),
            timeouts: Arc::new(Timeouts::new(&config.raft)),
            peers: peers.clone(),
            bulk_peers: Peers::new(config.controller_security.clone()),
        });
        let mut log = storage.log.clone();
        let vote = log.read_vote().await.map_err(|e| format!("Raft cannot start: {e}"))?;
        if let Some(vote) = vote.filter(|vote| vote.committed) {
            // Start without a known leader. After a restart of all voters, each would otherwise send the brokers to the
            // former leader, and reject candidates until that leader's lease expires.
            log.save_vote(&Vote { committed: false, ..vote }).await.map_err(|e| format!("Raft cannot start: {e}"))?;
        }
        let is_new = identity.binding().is_none();
        let network = transport.clone();
        let raft = Raft::new(identity.raft_id(), Arc::new(raft_config), network, storage.log, storage.state_machine)
            .await
            .map_err(|e| format!("Raft cannot start: {e}"))?;
        // Make one call to the Raft task, to ensure that the task has published its first metrics.
        raft.is_initialized().await.map_err(|e| format!("Raft cannot start: {e}"))?;
        raft.runtime_config().elect(is_new);
        Ok(Arc::new(RaftNode {
            raft,
            timeouts: transport.timeouts.clone(),
            transport,
            log,
            identity,
            address_book,
            peers,
            feed: storage.feed,
            contacts,
            callers: Callers::default(),
            catch_up: CatchUp::new(),
            acknowledgements,
            leaders: Leaders::default(),
            limits: config.defaults.limits,
            unclean_elections: Counter::default(),
            files,
            failure: watch::Sender::new(None),
            stalled: watch::Sender::new(false),
        }))
    }

    pub fn identity(&self) -> &Arc<Identity> {
        &self.identity
    }

    pub fn node_id(&self) -> BrokerId {
        self.address_book.own().node_id
    }

    /// Returns the hosts of all controllers and brokers, collected from the configuration, the Raft membership and the
    /// broker registrations.
    pub fn hosts(&self) -> BTreeSet<String> {
        let mut hosts = self.address_book.hosts();
        let members = self.metrics().borrow().membership_config.membership().clone();
        hosts.extend(members.nodes().map(|(_, node)| node.host.clone()));
        let brokers = self.feed.image().brokers;
        hosts.extend(brokers.values().filter_map(|broker| Some(broker.inter_broker()?.host.to_string())));
        hosts
    }

    /// The controllers in the Raft membership, with the addresses that they have reported.
    pub fn members(&self) -> Vec<crate::raft::QuorumNode> {
        self.metrics().borrow().membership_config.membership().nodes().map(|(_, node)| node.clone()).collect()
    }

    pub fn feed(&self) -> &Arc<MetadataFeed> {
        &self.feed
    }

    /// Subscribes to the fatal error that stops this controller. The value is `None` until such an error occurs.
    pub fn watch_failure(&self) -> watch::Receiver<Option<String>> {
        self.failure.subscribe()
    }

    /// Stops this controller with a fatal error. The first reason is kept.
    pub fn fail(&self, reason: String) {
        self.failure.send_if_modified(|failure| {
            let first = failure.is_none();
            if first {
                tracing::error!("{reason}");
                *failure = Some(reason);
            }
            first
        });
    }

    pub(super) fn metrics(&self) -> watch::Receiver<Metrics> {
        self.raft.metrics()
    }

    /// Proposes an entry to Raft, and waits until this controller has applied it.
    pub async fn propose(&self, entry: &MetadataEntry) -> Proposal {
        let encoded = EncodedEntry(Batch::from(entry).to_bytes());
        let proposal = tokio::select! {
            biased;
            written = timeout(extend(PROPOSAL_TIMEOUT), self.write(encoded)) => written.unwrap_or(Proposal::Unknown),
            // The local store has stalled, but the other controllers may have the entry and may still commit it.
            () = self.wait_for_stall() => Proposal::Unknown,
        };
        if let Proposal::Applied { outcome: EntryOutcome::Applied, .. } = proposal {
            self.unclean_elections.add(measures::unclean_elections(entry));
        }
        proposal
    }

    async fn write(&self, entry: EncodedEntry) -> Proposal {
        loop {
            match self.raft.client_write(entry.clone()).await.map(|written| written.data) {
                Ok(Applied::Entry { outcome, version }) => return Proposal::Applied { outcome, version },
                // Raft stops during an ordinary shutdown, which deserves no warning.
                Ok(Applied::Nothing) | Err(RaftError::Fatal(Fatal::Stopped)) => return Proposal::Unknown,
                Err(RaftError::APIError(ClientWriteError::ForwardToLeader(rejection))) => {
                    if rejection.reason == ForwardReason::NotLeader || self.leader().is_none() {
                        return Proposal::Rejected;
                    }
                    // The leader is waiting for its first acknowledgement, or for the end of a transfer.
                    sleep(extend(PROPOSAL_RETRY)).await;
                }
                // This includes an entry that was truncated here. Another voter may still have it, and commit it.
                Err(error) => {
                    tracing::warn!(%error, "a metadata entry's outcome is unknown");
                    return Proposal::Unknown;
                }
            }
        }
    }

    /// Detects a stalled metadata store: a flush that lasts longer than two leases.
    pub(super) fn check_store(&self) {
        let waited = self.log.flush_duration();
        let stalled = waited > self.timeouts.stall_limit();
        if self.stalled.send_if_modified(|before| std::mem::replace(before, stalled) != stalled) {
            match stalled {
                true => tracing::warn!(
                    "the metadata store's disk has not responded for {waited:?}: this controller withdraws from the \
                     quorum until it does"
                ),
                false => tracing::info!("the metadata store's disk responds again"),
            }
        }
    }

    pub fn flush_duration(&self) -> Duration {
        self.log.flush_duration()
    }

    pub fn snapshot_failure(&self) -> Option<String> {
        self.log.snapshot_failure()
    }

    pub fn last_restoration(&self) -> Option<Restoration> {
        self.files.as_ref()?.last_restoration()
    }

    /// Flushes the store whenever its files have been deleted, which writes them again.
    pub async fn keep_files(self: Arc<RaftNode>) {
        while let Some(files) = self.files.clone() {
            sleep(PRESENCE_INTERVAL).await;
            if spawn_blocking(move || files.is_in_place()).await.is_ok_and(|is_in_place| !is_in_place)
                && let Err(error) = self.log.wait_for_flush().await
            {
                return self.fail(format!("the metadata quorum stopped on this node: {error}. {RESTART}"));
            }
        }
    }

    pub(super) fn is_stalled(&self) -> bool {
        *self.stalled.borrow()
    }

    pub fn watch_stalls(&self) -> watch::Receiver<bool> {
        self.stalled.subscribe()
    }

    /// Waits until a flush of the metadata store is stuck.
    async fn wait_for_stall(&self) {
        // The wait cannot fail, because `self` owns the channel's sender.
        let _ = self.watch_stalls().wait_for(|stalled| *stalled).await;
    }

    pub(super) fn last_log_id(&self) -> Option<LogId> {
        self.log.last_log_id().unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot determine the end of the log");
            None
        })
    }

    pub(super) fn is_pristine(&self) -> io::Result<bool> {
        self.log.is_pristine()
    }

    /// Triggers a snapshot whenever the entries since the last snapshot reach `limit_bytes`. openraft's own snapshot
    /// policy considers only the number of entries.
    pub async fn snapshot_by_size(self: Arc<RaftNode>, limit_bytes: u64) {
        let mut versions = self.feed.watch_version();
        while versions.changed().await.is_ok() {
            if self.feed.take_log_bytes(limit_bytes)
                && let Err(error) = self.raft.trigger().snapshot().await
            {
                tracing::warn!(%error, "cannot make a snapshot of the metadata");
            }
        }
    }

    /// Takes a snapshot before shutdown if this controller is the only voter. If its store later turns out to be
    /// corrupt, there is no other voter to recover the metadata from.
    pub async fn snapshot_if_alone(&self) {
        let mut metrics = self.metrics();
        let now = metrics.borrow().clone();
        let is_alone = now.membership_config.membership().voter_ids().eq([now.id]);
        if is_alone && now.snapshot < now.last_applied && self.raft.trigger().snapshot().await.is_ok() {
            let written = metrics.wait_for(|later| later.snapshot >= now.last_applied);
            if timeout(STOP_TIMEOUT, written).await.is_err() {
                tracing::info!("stopping before the last snapshot of the metadata is written");
            }
        }
    }

    /// Stores the table of each member's last acknowledged entry whenever the table changes.
    pub async fn keep_acknowledgements(self: Arc<RaftNode>) {
        loop {
            self.acknowledgements.changed().await;
            sleep(SAVE_INTERVAL).await;
            if let Err(error) = self.save_acknowledgements().await {
                return self.fail(format!(
                    "the metadata quorum stopped on this node: its store cannot be written: {error}. {RESTART}"
                ));
            }
        }
    }

    async fn save_acknowledgements(&self) -> io::Result<()> {
        let stored = self.metrics().borrow().membership_config.clone();
        let is_member = |id| id == self.identity.raft_id() || stored.membership().get_node(&id).is_some();
        self.acknowledgements.save(is_member).await
    }

    /// Returns the id of the last entry, whether it is still in the log or only in the snapshot.
    pub(super) fn log_end(&self) -> Option<LogId> {
        self.last_log_id().max(self.metrics().borrow().last_applied)
    }

    pub(super) fn all_addresses_of<'a>(&self, nodes: impl IntoIterator<Item = &'a QuorumNode>) -> BTreeSet<String> {
        let of =
            |node| self.address_book.addresses_of(node).into_iter().map(|(host, port)| format_address(&host, port));
        nodes.into_iter().flat_map(of).collect()
    }

    /// Stops Raft. The log needs no final flush, because entries are flushed before they are acknowledged.
    pub async fn stop(&self) {
        let stopping = async {
            let stopped = self.raft.shutdown().await;
            if let Err(error) = self.save_acknowledgements().await {
                tracing::warn!(%error, "cannot store how far the other controllers' logs have reached");
            }
            stopped
        };
        match timeout(STOP_TIMEOUT, stopping).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!(%error, "Raft did not shut down cleanly"),
            Err(_) => tracing::warn!("Raft did not stop in time"),
        }
    }
}
