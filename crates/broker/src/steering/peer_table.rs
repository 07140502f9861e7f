use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_metadata::{BrokerState, MetadataImage};
use raftsman_replica_manager::Certainty;
use raftsman_types::BrokerId;
use tokio::sync::watch;

/// What this broker knows about the failures of all brokers: from the metadata, from its replication streams, and from
/// probes.
#[derive(Debug, Default)]
pub struct PeerTable {
    peers: BTreeMap<BrokerId, Peer>,
    /// The last time that a broker was unfenced, among the brokers whose fencing this broker has observed.
    last_return: Option<Instant>,
    isolation: Option<Isolation>,
}

#[derive(Debug, Default)]
struct Peer {
    fencing: Option<Fencing>,
    /// When a replication stream to this peer last broke.
    disconnected_at: Option<Instant>,
}

/// A fencing that this broker has seen, and that still lasts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Fencing {
    pub at: Instant,
    /// False after a controlled shutdown.
    pub is_failure: bool,
    /// Whether the broker neither accepts nor refuses connections. `None` until it has been probed.
    pub is_silent: Option<bool>,
}

/// The state in which this broker has no contact with a controller, while another broker may have contact.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Isolation {
    /// The leadership of all this broker's partitions.
    pub leadership: Leadership,
    /// When `Leadership::is_serving` last changed.
    pub since: Instant,
}

/// Whether a broker that has no contact with a controller can still serve the partitions that it leads. For a set of
/// partitions, the highest of their values applies.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Leadership {
    #[default]
    None,
    /// No other replica can be elected, so this broker remains the leader. That says nothing about the state of the
    /// network.
    Sole,
    Lost,
    /// The followers confirm this leader, so the quorum may be down for all brokers.
    Confirmed,
}

impl Leadership {
    pub(super) fn is_serving(self) -> bool {
        matches!(self, Leadership::Sole | Leadership::Confirmed)
    }
}

impl From<Certainty> for Leadership {
    fn from(certainty: Certainty) -> Leadership {
        match certainty {
            Certainty::Sure => Leadership::Sole,
            Certainty::Followed => Leadership::Confirmed,
            Certainty::Lost => Leadership::Lost,
        }
    }
}

impl PeerTable {
    pub(crate) fn on_metadata(&mut self, before: &MetadataImage, after: &MetadataImage, now: Instant) {
        let is_fenced = |id| after.broker(id).is_some_and(|broker| broker.state == BrokerState::Fenced);
        self.peers.retain(|id, peer| {
            if peer.fencing.take_if(|_| !is_fenced(*id)).is_some() && after.is_active(*id) {
                self.last_return = Some(now);
            }
            after.broker(*id).is_some()
        });
        for broker in before.brokers.values().filter(|it| it.state != BrokerState::Fenced && is_fenced(it.id)) {
            let fencing = Fencing { at: now, is_failure: broker.state == BrokerState::Unfenced, is_silent: None };
            self.peers.entry(broker.id).or_default().fencing = Some(fencing);
        }
    }

    pub(crate) fn on_disconnected(&mut self, broker: BrokerId, now: Instant) {
        self.peers.entry(broker).or_default().disconnected_at = Some(now);
    }

    /// Records the result of a probe that began during `probed`, unless the broker has returned since.
    pub(crate) fn on_probe(&mut self, broker: BrokerId, probed: Fencing, is_silent: bool) {
        if let Some(peer) = self.peers.get_mut(&broker).filter(|peer| peer.fencing == Some(probed)) {
            peer.fencing = Some(Fencing { is_silent: Some(is_silent), ..probed });
        }
    }

    /// Records whether this broker is isolated. `leadership` is the combined value of all its partitions. It is `None`
    /// if this broker is in contact with a controller, or if no other broker is.
    pub(crate) fn set_isolation(&mut self, leadership: Option<Leadership>, now: Instant) {
        self.isolation = leadership.map(|leadership| {
            let unchanged = self.isolation.filter(|before| before.leadership.is_serving() == leadership.is_serving());
            Isolation { leadership, since: unchanged.map_or(now, |before| before.since) }
        });
    }

    pub(super) fn fencing(&self, broker: BrokerId) -> Option<Fencing> {
        self.peers.get(&broker)?.fencing
    }

    /// The brokers that have failed, and have not been probed since.
    pub(crate) fn unprobed(&self) -> Vec<(BrokerId, Fencing)> {
        let fenced = self.peers.iter().filter_map(|(id, peer)| Some((*id, peer.fencing?)));
        fenced.filter(|(_, fencing)| fencing.is_failure && fencing.is_silent.is_none()).collect()
    }

    /// When a broker that is still silent was fenced.
    pub(super) fn silent_since(&self, broker: BrokerId) -> Option<Instant> {
        self.fencing(broker).filter(|fencing| fencing.is_silent == Some(true)).map(|fencing| fencing.at)
    }

    pub(super) fn was_disconnected_within(&self, broker: BrokerId, period: Duration, now: Instant) -> bool {
        self.peers.get(&broker).and_then(|peer| peer.disconnected_at).is_some_and(|at| now < at + period)
    }

    pub(super) fn isolation(&self) -> Option<Isolation> {
        self.isolation
    }

    /// The time since which this broker is isolated, and serves no partition.
    pub(super) fn redirects_all_since(&self) -> Option<Instant> {
        self.isolation.filter(|it| !it.leadership.is_serving()).map(|it| it.since)
    }

    pub(crate) fn last_return(&self) -> Option<Instant> {
        self.last_return
    }
}

/// A handle to a broker's [`PeerTable`].
#[derive(Clone, Default)]
pub struct SharedPeerTable(watch::Sender<PeerTable>);

impl SharedPeerTable {
    pub(crate) fn read<T>(&self, read: impl FnOnce(&PeerTable) -> T) -> T {
        read(&self.0.borrow())
    }

    pub(crate) fn update(&self, change: impl FnOnce(&mut PeerTable)) {
        self.0.send_if_modified(|table| {
            let before = table.isolation;
            change(table);
            table.isolation != before
        });
    }

    /// Every waiting request subscribes, so only a change of this broker's isolation wakes the receiver.
    pub(crate) fn watch_isolation(&self) -> watch::Receiver<PeerTable> {
        self.0.subscribe()
    }
}
