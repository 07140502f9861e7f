//! The active controller's session with one broker.

use std::time::Duration;

use raftsman_metadata::BrokerRegistration;
use raftsman_types::{DirectoryId, MonotonicTime};

use super::{Expiry, StreamId, probe_timeout};
use crate::decide::BrokerReference;

#[derive(Debug)]
pub(super) struct Session {
    pub reference: BrokerReference,
    pub stream: Option<StreamId>,
    pub last_heard: MonotonicTime,
    pub metadata_version: u64,
    /// The controller's committed metadata version when the broker's last heartbeat arrived.
    committed: u64,
    pub caught_up_at: Option<MonotonicTime>,
    /// The metadata version that a fenced broker must apply before it can be unfenced. In this version the broker is
    /// already fenced. A broker with older metadata might act as leader of partitions that now have other leaders.
    pub unfenced_from: Option<u64>,
    pub offline_directories: Vec<DirectoryId>,
    /// Whether the session's expiry has been reported. A new heartbeat clears the flag.
    pub has_expired: bool,
    /// When the broker's inter-broker address began to refuse probes. `None` if the latest probe was not refused.
    pub connection_refused_at: Option<MonotonicTime>,
    has_logged_connection_refused: bool,
    pub wants_shutdown: bool,
    /// For a broker in controlled shutdown: the first metadata version in which it leads no partition, and when this
    /// controller saw that version.
    pub leads_nothing_at: Option<(u64, MonotonicTime)>,
}

impl Session {
    pub fn new(reference: BrokerReference, stream: Option<StreamId>, now: MonotonicTime) -> Session {
        Session {
            reference,
            stream,
            last_heard: now,
            metadata_version: 0,
            committed: u64::MAX,
            caught_up_at: None,
            unfenced_from: None,
            offline_directories: Vec::new(),
            has_expired: false,
            connection_refused_at: None,
            has_logged_connection_refused: false,
            wants_shutdown: false,
            leads_nothing_at: None,
        }
    }

    /// Returns when and why the session expires if no further heartbeat arrives. The timeout is shorter if the broker's
    /// address has begun to refuse probes (test connections) since the last heartbeat. A host that has disappeared
    /// never closes its heartbeat stream, so a refused probe is the only early sign of that failure.
    pub fn expiry(&self, timeout: Duration) -> (MonotonicTime, Expiry) {
        match self.connection_refused_at.is_some_and(|at| at > self.last_heard) {
            true => (self.last_heard + timeout.min(3 * probe_timeout(timeout)), Expiry::ConnectionRefused),
            false => (self.last_heard + timeout, Expiry::Silent(timeout)),
        }
    }

    /// Logs a warning, once per session, if the broker's advertised address appears to be wrong: heartbeats still
    /// arrive `timeout` after that address refused a probe.
    pub fn log_connection_refused(&mut self, broker: &BrokerRegistration, timeout: Duration) {
        let is_running =
            self.connection_refused_at.is_some_and(|at| self.last_heard >= at + timeout) && !self.wants_shutdown;
        let Some(listener) = broker.inter_broker().filter(|_| is_running && !self.has_logged_connection_refused) else {
            return;
        };
        self.has_logged_connection_refused = true;
        let id = broker.id;
        let host = &listener.host;
        let port = listener.port;
        tracing::warn!(
            "broker {id} is running, but connecting to its inter-broker address {host}:{port} failed. Followers need \
             that address to replicate: check advertised.listeners of broker {id}, DNS and firewalls"
        );
    }

    /// Updates `caught_up_at` from a heartbeat. `version` is the broker's metadata version, and `committed` is the
    /// controller's. The broker is caught up now if it has reached `committed`. If it has reached only the version that
    /// was committed at its previous heartbeat, it counts as caught up as of that heartbeat.
    pub fn note_version(&mut self, now: MonotonicTime, version: u64, committed: u64) {
        if version >= committed {
            self.caught_up_at = Some(now);
        } else if version >= self.committed {
            self.caught_up_at = Some(self.last_heard);
        }
        self.committed = committed;
    }
}
