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
    /// The committed version at the broker's last heartbeat.
    committed: u64,
    pub caught_up_at: Option<MonotonicTime>,
    /// The metadata version that a fenced broker must apply before it is unfenced. This version shows the broker as
    /// fenced. With older metadata, the broker may believe that it still leads partitions that have new leaders.
    pub unfenced_from: Option<u64>,
    pub offline_directories: Vec<DirectoryId>,
    /// Whether the session was reported as expired. It is reported again only after another
    /// heartbeat.
    pub has_expired: bool,
    /// When the broker's inter-broker address began to refuse probes. `None` if the latest probe was not refused.
    pub connection_refused_at: Option<MonotonicTime>,
    has_logged_connection_refused: bool,
    pub wants_shutdown: bool,
    /// The first metadata version in which a stopping broker leads no partition, and when that version was seen.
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

    /// Returns when and why the session expires. A refused probe shortens the timeout, because a host that has
    /// disappeared refuses probes but never closes its stream.
    pub fn expiry(&self, timeout: Duration) -> (MonotonicTime, Expiry) {
        match self.connection_refused_at.is_some_and(|at| at > self.last_heard) {
            true => (self.last_heard + timeout.min(3 * probe_timeout(timeout)), Expiry::ConnectionRefused),
            false => (self.last_heard + timeout, Expiry::Silent(timeout)),
        }
    }

    /// Warns once if heartbeats still arrive `timeout` after the broker's address refused a probe.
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

    /// Records when the broker was last caught up. A broker that has reached the version committed at
    /// its previous heartbeat is considered caught up as of that heartbeat.
    pub fn note_version(&mut self, now: MonotonicTime, version: u64, committed: u64) {
        if version >= committed {
            self.caught_up_at = Some(now);
        } else if version >= self.committed {
            self.caught_up_at = Some(self.last_heard);
        }
        self.committed = committed;
    }
}
