//! Keeps streams to this broker's peers. Reports which of them it reaches, and whether they reach it.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_metadata::{BrokerCondition, features};
use raftsman_replication::Reachability;
use raftsman_types::BrokerId;

use crate::ReplicaManager;
use crate::subscriptions::fetch_state::LeaderAddress;

impl ReplicaManager {
    /// Returns the state of this broker's links and disks. Call it for each heartbeat.
    pub fn condition(&self) -> BrokerCondition {
        let core = self.core();
        // Ends the wait for the peers even if nobody asks whether this broker is ready.
        self.awaited_peer();
        let streams = Vec::from_iter(self.inner.streams.lock().values().cloned());
        let is_in_contact = self.is_in_contact();
        let mut worst = BTreeMap::new();
        for stream in streams {
            if !is_in_contact {
                // After an outage of the whole network, the first heartbeat can be faster than the streams.
                stream.forget_failures();
            }
            if let Some((epoch, reachability)) = stream.reachability(core.now()) {
                let entry = worst.entry((stream.leader, epoch)).or_insert(reachability);
                *entry = reachability.max(*entry);
            }
        }
        let peers =
            |wanted| worst.iter().filter(|(_, it)| **it == wanted).map(|(peer, _)| *peer).collect::<BTreeMap<_, _>>();
        BrokerCondition {
            has_full_disk: self.inner.directories.iter().any(|it| it.is_full() && !it.is_offline()),
            reached: Some(peers(Reachability::Reached)),
            unreachable: peers(Reachability::Broken),
            unwatched: self.inner.peers.lock().unwatched().clone(),
            ..BrokerCondition::default()
        }
    }

    /// Returns a broker that has yet to connect to this one after its start. A rolling restart should wait for that,
    /// because this broker cannot take over leaderships until then.
    pub fn awaited_peer(&self) -> Option<BrokerId> {
        let core = self.core();
        let image = core.image();
        let peers = image.brokers.values().filter(|it| it.id != core.me() && features::watches_peers(it));
        let peers = peers.map(|it| it.id).filter(|id| image.is_active(*id) && self.is_related_to(*id));
        if image.is_active(core.me()) { core.followers.first_awaited(core.now(), peers) } else { None }
    }

    /// Sets whether the active controller expects a stream to every other broker. Streams that are no longer needed close
    /// with the next change of brokers or replicas.
    pub fn watch_all_peers(&self, is_expected: bool) {
        let was_expected = std::mem::replace(&mut self.inner.peers.lock().watches_all, is_expected);
        if is_expected && !was_expected {
            self.update_streams();
        }
    }

    /// Whether a broker shares work with this one, or is its neighbor by ID.
    pub fn is_related_to(&self, peer: BrokerId) -> bool {
        !self.inner.peers.lock().unrelated.contains(&peer)
    }

    pub(crate) fn set_unrelated_peers(&self, unrelated: BTreeSet<BrokerId>) {
        self.inner.peers.lock().unrelated = unrelated;
        self.update_streams();
    }

    /// Opens a stream to each watched broker, and updates the addresses and broker epochs of all streams.
    pub(crate) fn update_streams(&self) {
        let (core, peers) = (self.core(), self.inner.peers.lock());
        let image = core.image();
        for peer in image.brokers.keys().filter(|id| **id != core.me() && image.is_active(**id)) {
            if !peers.unwatched().contains(peer) {
                self.inner.numbered_stream(*peer, 0);
            }
        }
        for stream in self.inner.streams.lock().values() {
            if let Some(address) = LeaderAddress::of(&image, stream.leader) {
                stream.set_address(address);
            }
            stream.watch(core.watched_epoch(stream.leader));
        }
    }

    /// Call this under the `publishing` lock, so that no partition is added to a stream meanwhile.
    pub(crate) fn close_unwatched_streams(&self) {
        let peers = self.inner.peers.lock();
        let mut streams = self.inner.streams.lock();
        let unused = streams.extract_if(.., |(peer, _), it| peers.unwatched().contains(peer) && !it.has_partitions());
        unused.for_each(|(_, stream)| stream.stop());
    }
}
