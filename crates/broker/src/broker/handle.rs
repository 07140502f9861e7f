use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use raftsman_env::task::spawn_blocking;
use raftsman_env::thread;
use raftsman_env::time::{Instant, sleep, timeout};
use raftsman_net::{NetworkMetrics, NetworkThreads};
use raftsman_types::{BrokerEpoch, BrokerId};
use tokio::sync::watch;

use super::parts::Parts;
use crate::api::BrokerState;
use crate::config::NetworkConfig;
use crate::steering::PeerTable;

/// The longest time that a controlled shutdown waits for leaderships to move to other brokers, as in Kafka.
const CONTROLLED_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5 * 60);
const GENERATION_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a controlled shutdown waits after losing contact with the controllers, before the broker stops anyway. The
/// wait is short because the whole cluster may be shutting down.
const WITHOUT_CONTROLLER: Duration = Duration::from_secs(2);
/// How long a controlled shutdown waits for records that were acknowledged with acks=1 to be committed.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a broker keeps running after all its log directories have failed, so that a heartbeat can report the
/// failure.
const FAILURE_REPORT_TIME: Duration = Duration::from_secs(1);
/// How long clients get to reconnect to a restarted broker, before the next broker closes their connections. Otherwise
/// librdkafka finds all brokers down in a fast rolling restart, which its transactions may not survive.
const RECONNECT_TIME: Duration = Duration::from_secs(2);
const DISK_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The state of a broker, for health checks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Health {
    pub node_id: BrokerId,
    pub cluster_id: Option<Arc<str>>,
    /// The epoch of the broker's registration, or `BrokerEpoch::NONE` until the broker has registered.
    pub broker_epoch: BrokerEpoch,
    pub unfenced: bool,
    /// Whether the active controller responded within the session timeout.
    pub in_contact: bool,
    pub metadata_version: u64,
    /// The fatal error that keeps the broker out of the cluster, if any. The process should report it and exit.
    pub failure: Option<String>,
}

/// A running broker. If it is dropped, it stops without informing the controller.
pub struct BrokerHandle {
    parts: Option<Parts>,
    state: Arc<BrokerState>,
    addresses: Vec<(Arc<str>, SocketAddr)>,
    ready: watch::Receiver<bool>,
    wants_shutdown: watch::Sender<bool>,
}

impl BrokerHandle {
    pub(super) fn new(
        parts: Parts,
        addresses: Vec<(Arc<str>, SocketAddr)>,
        ready: watch::Receiver<bool>,
        wants_shutdown: watch::Sender<bool>,
    ) -> BrokerHandle {
        let state = parts.state.clone();
        BrokerHandle { parts: Some(parts), state, addresses, ready, wants_shutdown }
    }

    pub fn address(&self, listener: &str) -> Option<SocketAddr> {
        self.addresses.iter().find(|(name, _)| &**name == listener).map(|(_, address)| *address)
    }

    pub fn state(&self) -> &Arc<BrokerState> {
        &self.state
    }

    pub fn view(&self) -> crate::BrokerView {
        crate::BrokerView::of(&self.state)
    }

    /// The metrics of the broker's connections; `None` after shutdown.
    pub fn network(&self) -> Option<Arc<NetworkMetrics>> {
        self.parts.as_ref().map(|parts| parts.threads.metrics().clone())
    }

    /// `None` after shutdown.
    pub fn network_threads(&self) -> Option<&Arc<NetworkThreads>> {
        self.parts.as_ref().map(|parts| &parts.threads)
    }

    /// Waits until the broker is unfenced and accepts connections.
    ///
    /// # Errors
    /// The broker failed or was stopped before it became ready.
    pub async fn wait_ready(&self) -> Result<(), String> {
        let mut ready = self.ready.clone();
        let mut statuses = self.state.broker_status.status_changes();
        tokio::select! {
            opened = ready.wait_for(|ready| *ready) => {
                opened.map(|_| ()).map_err(|_| "the broker was stopped".to_owned())
            }
            failed = statuses.wait_for(|status| status.failure.is_some()) => Err(match failed {
                Ok(status) => status.failure.clone().unwrap_or_default(),
                Err(_) => "the broker was stopped".to_owned(),
            }),
        }
    }

    /// Waits until the broker has a fatal error, and returns the error message.
    pub async fn wait_failed(&self) -> String {
        let mut statuses = self.state.broker_status.status_changes();
        tokio::select! {
            failed = statuses.wait_for(|status| status.failure.is_some()) => match failed {
                Ok(status) => status.failure.clone().unwrap_or_default(),
                Err(_) => "the broker was stopped".to_owned(),
            },
            failure = self.all_directories_failed() => failure,
        }
    }

    /// Waits until all log directories have failed, and returns the error message. As in Kafka, the broker then shuts
    /// down (KIP-112).
    async fn all_directories_failed(&self) -> String {
        let mut changes = self.state.broker_status.offline_directory_changes();
        let is_any_online = || self.state.replicas.directory_states().iter().any(|directory| !directory.is_offline);
        // `changed` cannot fail, because `self.state` owns the channel's sender.
        while is_any_online() && changes.changed().await.is_ok() {}
        sleep(FAILURE_REPORT_TIME).await;
        "shutting down, because all log directories have failed: the log lines above say why. Correct the \
         cause, and start the node again"
            .to_owned()
    }

    pub fn health(&self) -> Health {
        let broker_status = &self.state.broker_status;
        let status = broker_status.snapshot();
        Health {
            node_id: broker_status.node_id,
            cluster_id: broker_status.cluster_id(),
            broker_epoch: status.epoch,
            unfenced: status.unfenced,
            in_contact: status.epoch != BrokerEpoch::NONE && self.state.replicas.is_in_contact(),
            metadata_version: self.state.metadata.load().version,
            failure: status.failure,
        }
    }

    /// Applies new connection limits and a new number of network threads to future connections.
    ///
    /// # Errors
    /// A thread cannot be spawned.
    pub fn reconfigure(&self, network: &NetworkConfig) -> io::Result<()> {
        self.parts.as_ref().map_or(Ok(()), |parts| parts.threads.reconfigure(network))
    }

    /// Stops the broker. Returns whether its logs were closed cleanly. In a controlled shutdown the controller first
    /// moves the broker's leaderships away, while the broker keeps serving requests.
    pub async fn shutdown(mut self, controlled: bool) -> bool {
        self.state.broker_status.set_stopping();
        if controlled && self.state.config.controlled_shutdown {
            self.run_controlled_shutdown().await;
            if let Some(returned_at) = self.state.metadata.peers().read(PeerTable::last_return) {
                sleep(RECONNECT_TIME.saturating_sub(returned_at.elapsed())).await;
            }
        }
        let Some(parts) = self.parts.take() else { return false };
        let mut stopping = spawn_blocking(move || parts.stop());
        let stopped = loop {
            if let Ok(stopped) = timeout(DISK_CHECK_INTERVAL, &mut stopping).await {
                break stopped;
            }
            // Check the disks here, because the heartbeats that normally trigger the check have stopped. Otherwise a
            // hung directory would never be marked as failed.
            self.state.replicas.check_disks();
        };
        match stopped {
            Ok(clean) => clean,
            Err(error) => {
                tracing::error!("the broker did not shut down cleanly: {error}");
                false
            }
        }
    }

    /// Asks the controller to move this broker's leaderships away, and waits until they have moved. Gives up after
    /// `CONTROLLED_SHUTDOWN_TIMEOUT`, or if no controller is reachable.
    async fn run_controlled_shutdown(&self) {
        if self.state.broker_status.epoch() == BrokerEpoch::NONE {
            return;
        }
        // Wait until records acknowledged with acks=1 are committed, so that the next leaders have them.
        let replicas = &self.state.replicas;
        let until = Instant::now() + COMMIT_TIMEOUT;
        join_all(replicas.partitions().into_iter().map(|at| replicas.wait_for_acked_commit(at, until))).await;
        // Advance each log directory's generation, a counter that lets the controller detect a directory restored from
        // an older copy. The controller records the generations at shutdown. The timeout keeps a stalled disk from
        // delaying the shutdown.
        let replicas = replicas.clone();
        let advanced = spawn_blocking(move || replicas.advance_generations());
        if !matches!(timeout(GENERATION_TIMEOUT, advanced).await, Ok(Ok(()))) {
            tracing::warn!("the generations of the log directories were not stored in time: shutting down anyway");
        }
        self.wants_shutdown.send_replace(true);
        let mut statuses = self.state.broker_status.status_changes();
        let done = statuses.wait_for(|status| status.may_shut_down || status.failure.is_some());
        tokio::select! {
            _ = done => {}
            () = sleep(CONTROLLED_SHUTDOWN_TIMEOUT) => {
                tracing::warn!("controlled shutdown timed out before all leaderships were moved: shutting down anyway");
            }
            () = self.out_of_contact() => {
                tracing::warn!("no controller is available for a controlled shutdown: shutting down anyway");
            }
        }
    }

    async fn out_of_contact(&self) {
        let replicas = &self.state.replicas;
        loop {
            replicas.wait_for_contact(false).await;
            if timeout(WITHOUT_CONTROLLER, replicas.wait_for_contact(true)).await.is_err() {
                return;
            }
        }
    }
}

impl Drop for BrokerHandle {
    fn drop(&mut self) {
        let Some(parts) = self.parts.take() else { return };
        // The broker stops on a new thread, because its runtimes must not be dropped in an async context.
        if thread::spawn(move || parts.stop()).join().is_err() {
            tracing::error!("the broker did not shut down cleanly");
        }
    }
}
