use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use raftsman_metadata::{Authorizer, MetadataImage};
use raftsman_net::listener::ListeningSocket;
use raftsman_net::{ListenerSecurity, NetworkThreads, Security};
use raftsman_types::{BrokerId, DirectoryId};

use crate::decide::ClusterSettings;
use crate::raft::Reclaim;

#[derive(Debug, Clone)]
pub struct ControllerConfig {
    pub node_id: BrokerId,
    /// `controller.quorum.voters`. Empty if only bootstrap servers are configured.
    pub voters: Vec<Voter>,
    /// Host and port of `controller.quorum.bootstrap.servers`, used if `voters` is empty.
    pub bootstrap_servers: Vec<(String, u16)>,
    /// The initial voters of a dynamic quorum, from `kafka-storage format`. Empty if `voters` is set, or if this node
    /// has joined a cluster before.
    pub initial_controllers: Vec<Voter>,
    /// The host at which other controllers reach this controller. If `voters` has an entry for this controller, that
    /// entry takes precedence.
    pub advertised_host: String,
    /// The port at which other controllers reach this controller, unless `voters` has an entry for it.
    pub advertised_port: u16,
    /// The directory of the metadata log, `<metadata.log.dir>/__cluster_metadata-0`. It holds no other data.
    pub metadata_dir: PathBuf,
    /// `None` if deleted metadata is not written again.
    pub reclaim: Option<Reclaim>,
    /// `cluster.id` from `meta.properties`, if it is set.
    pub cluster_id: Option<String>,
    /// `directory.id` of `meta.properties`.
    pub directory_id: DirectoryId,
    /// A description of the evidence, if any, that this node has belonged to a cluster before. If this is set and the
    /// metadata log is empty, the node may join a cluster, but must not take part in forming a new cluster.
    pub earlier_life: Option<String>,
    /// The path of the node's server.properties. It is inserted into the commands that error messages suggest.
    pub settings_file: Option<PathBuf>,
    pub session_timeout_ms: u64,
    /// The cluster-wide settings from this node's server.properties.
    pub defaults: ClusterSettings,
    pub authorizer: Authorizer,
    pub raft: RaftTimings,
    /// How the balancer authenticates to the brokers' inter-broker listeners.
    pub inter_broker_security: Security,
    /// The TLS and SASL settings for connections to other controllers.
    pub controller_security: Security,
    /// Limits of the controllers' listener.
    pub listener_limits: ListenerLimits,
    /// `controller.quorum.auto.join.enable`: whether this controller asks to become a voter once it replicates the
    /// metadata log. Only used if `voters` is empty.
    pub joins_as_voter: bool,
}

impl ControllerConfig {
    /// Returns the `raftsman quorum reform` command for this node, for use in error messages.
    pub(crate) fn reform_command(&self) -> String {
        match &self.settings_file {
            Some(path) => format!("`raftsman quorum reform '{}'`", path.display()),
            None => "`raftsman quorum reform` with this node's settings".to_owned(),
        }
    }

    /// Whether the configuration implies that other controllers exist. A single bootstrap server is not enough
    /// evidence, because it may be this controller under another host name.
    pub fn names_other_controllers(&self) -> bool {
        self.voters.iter().any(|voter| voter.node_id != self.node_id) || self.bootstrap_servers.len() > 1
    }

    /// Returns the host and port at which the other controllers reach this controller.
    pub fn own_address(&self) -> (String, u16) {
        match self.voters.iter().find(|voter| voter.node_id == self.node_id) {
            Some(own) => (own.host.clone(), own.port),
            None => (self.advertised_host.clone(), self.advertised_port),
        }
    }
}

/// What the controller needs to serve Kafka protocol clients on its listener. Clients are served on separate network
/// threads, so that they cannot delay Raft.
#[derive(Clone)]
pub struct KafkaClients {
    /// The listener's name.
    pub listener: Arc<str>,
    /// The listener's TLS and SASL requirements, which the network threads enforce for both clients and nodes.
    pub security: ListenerSecurity,
    /// The network threads, which stop when the controller stops.
    pub threads: Arc<NetworkThreads>,
    /// A callback that is invoked after the controller applies metadata. Its arguments are the new image and whether
    /// the controller has caught up with the quorum.
    pub publish: Arc<dyn Fn(MetadataImage, bool) + Send + Sync>,
    pub secondary: Vec<SecondaryListener>,
}

/// An additional listener from `controller.listener.names`. It shares the first listener's threads and limits.
#[derive(Clone)]
pub struct SecondaryListener {
    pub name: Arc<str>,
    pub security: ListenerSecurity,
    pub socket: Arc<ListeningSocket>,
}

/// Limits of the controllers' listener (`docs/limits.md`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListenerLimits {
    /// The maximum number of open connections. A quarter of them is reserved for the addresses of controllers and
    /// brokers.
    pub max_connections: usize,
    /// How long a new connection may take to begin HTTP/2, or to send its first Kafka request.
    pub handshake_timeout: Duration,
}

impl ListenerLimits {
    /// The default of [`ListenerLimits::max_connections`] if the number of open files is not
    /// limited.
    pub const MAX_CONNECTIONS: usize = 4096;
}

impl Default for ListenerLimits {
    fn default() -> ListenerLimits {
        ListenerLimits { max_connections: ListenerLimits::MAX_CONNECTIONS, handshake_timeout: Duration::from_secs(5) }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Voter {
    pub node_id: BrokerId,
    pub host: String,
    pub port: u16,
}

/// Raft's timeouts and limits. The times apply to a low-latency network, and are scaled up as the latency between the
/// controllers grows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RaftTimings {
    /// Two thirds of the interval between the leader's heartbeats. A longer round trip extends the timeouts.
    pub heartbeat_ms: u64,
    /// The lower bound of the randomized election timeout. An election starts without this timeout if a broken
    /// connection reveals the leader's failure.
    pub election_timeout_min_ms: u64,
    /// The upper bound of the randomized election timeout. It is also the duration of the leader's lease.
    pub election_timeout_max_ms: u64,
    pub snapshot_after_entries: u64,
    /// The number of bytes appended to the metadata log after which a snapshot is taken, even if
    /// `snapshot_after_entries` has not been reached.
    pub snapshot_after_bytes: u64,
    /// How many log entries are kept even though a snapshot covers them, so that a slightly lagging controller can
    /// catch up without downloading the snapshot.
    pub entries_kept: u64,
}

impl RaftTimings {
    /// Returns timings with which followers wait `ms` (`controller.quorum.fetch.timeout.ms`) for an unresponsive
    /// leader. The timings are never shorter than the defaults. A leader that is known to be dead is still replaced
    /// immediately.
    pub fn with_fetch_timeout(ms: u64) -> RaftTimings {
        let default = RaftTimings::default();
        // A follower waits for the leader's lease to expire, and then for its election timeout. Each takes at most
        // `election_timeout_max_ms`.
        let longest_wait = 2 * default.election_timeout_max_ms;
        let scale = |part: u64| part * ms.max(longest_wait) / longest_wait;
        RaftTimings {
            heartbeat_ms: scale(default.heartbeat_ms),
            election_timeout_min_ms: scale(default.election_timeout_min_ms),
            election_timeout_max_ms: scale(default.election_timeout_max_ms),
            ..default
        }
    }
}

impl Default for RaftTimings {
    fn default() -> RaftTimings {
        RaftTimings {
            heartbeat_ms: 100,
            election_timeout_min_ms: 250,
            election_timeout_max_ms: 400,
            snapshot_after_entries: 1000,
            snapshot_after_bytes: 8 << 20,
            entries_kept: 200,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fetch_timeout_scales_the_timings_and_never_below_the_default() {
        assert_eq!(RaftTimings::with_fetch_timeout(0), RaftTimings::default());
        assert_eq!(RaftTimings::with_fetch_timeout(800), RaftTimings::default());
        let slow = RaftTimings::with_fetch_timeout(2000);
        assert_eq!((slow.heartbeat_ms, slow.election_timeout_min_ms, slow.election_timeout_max_ms), (250, 625, 1000));
    }
}
