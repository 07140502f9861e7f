use std::sync::Arc;
use std::time::Duration;

use raftsman_env::runtime::Runtime;
use raftsman_env::thread::JoinHandle;
use raftsman_net::NetworkThreads;

use crate::api::BrokerState;

/// How long to wait for tasks that keep running when their runtime shuts down.
const RUNTIME_SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// All running parts of a broker.
pub(super) struct Parts {
    pub(super) state: Arc<BrokerState>,
    pub(super) threads: Arc<NetworkThreads>,
    /// The task that accepts connections and owns the listening sockets.
    pub(super) opening: raftsman_env::task::JoinHandle<()>,
    pub(super) lifecycle: Runtime,
    pub(super) background: Runtime,
    pub(super) publisher: JoinHandle<()>,
}

impl Parts {
    /// Stops everything. Returns whether the logs were closed cleanly. Blocks, and must not be
    /// called within a runtime.
    pub(super) fn stop(self) -> bool {
        // The sockets close first, so that peers and the controller notice immediately.
        self.opening.abort();
        self.threads.stop();
        // Stopping the `lifecycle` runtime ends the controller session and the metadata stream. The publisher thread
        // exits when the stream ends.
        self.lifecycle.shutdown_timeout(RUNTIME_SHUTDOWN_TIMEOUT);
        if self.publisher.join().is_err() {
            tracing::error!("the metadata publisher thread panicked");
        }
        if let Err(error) = crate::deletion::store(&self.state) {
            tracing::warn!("cannot store the metadata position: {error}");
        }
        self.state.share_states.shutdown();
        self.state.transactions.shutdown();
        self.state.coordinator.shutdown();
        let clean = self.state.replicas.shutdown();
        self.background.shutdown_timeout(RUNTIME_SHUTDOWN_TIMEOUT);
        clean
    }
}
