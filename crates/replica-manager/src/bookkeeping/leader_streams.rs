//! The replication streams that this broker opens: to the leaders of its partitions, and to the peers that it watches.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftsman_env::sync::Mutex;
use raftsman_replication::Reachability;
use raftsman_types::{BrokerEpoch, BrokerId};

use crate::partition::core::{Core, FetchStream};
use crate::subscriptions::fetch_state::LeaderAddress;

#[derive(Default)]
pub(crate) struct LeaderStreams {
    /// The replication streams to leaders, keyed by leader and fetcher index.
    streams: Mutex<BTreeMap<(BrokerId, usize), Arc<FetchStream>>>,
    /// The unfenced brokers to which this broker needs no stream. It is locked before `streams`.
    unrelated: Mutex<BTreeSet<BrokerId>>,
}

impl LeaderStreams {
    /// Returns a stream to `leader`. If the stream does not exist yet, creates it and passes it to `start`.
    pub fn get_or_open(
        &self,
        core: &Arc<Core>,
        leader: BrokerId,
        index: usize,
        start: impl Fn(&Arc<FetchStream>),
    ) -> Arc<FetchStream> {
        let mut streams = self.streams.lock();
        let stream = streams.entry((leader, index)).or_insert_with(|| {
            let stream = FetchStream::new(core, leader, index == 0);
            stream.watch(core.watched_epoch(leader));
            start(&stream);
            stream
        });
        Arc::clone(stream)
    }

    /// All streams, ordered by leader and fetcher index.
    pub fn all(&self) -> Vec<Arc<FetchStream>> {
        self.streams.lock().values().cloned().collect()
    }

    /// Opens a stream to each watched broker, and updates the addresses and broker epochs of all streams.
    pub fn update(&self, core: &Arc<Core>, start: impl Fn(&Arc<FetchStream>)) {
        let unrelated = self.unrelated.lock();
        let image = core.image();
        for peer in image.brokers.keys().filter(|id| **id != core.me() && image.is_active(**id)) {
            if !unrelated.contains(peer) {
                self.get_or_open(core, *peer, 0, &start);
            }
        }
        for stream in self.streams.lock().values() {
            if let Some(address) = LeaderAddress::of(&image, stream.leader) {
                stream.set_address(address);
            }
            stream.watch(core.watched_epoch(stream.leader));
        }
    }

    pub fn restart_all(&self) {
        for stream in self.streams.lock().values() {
            stream.restart();
        }
    }

    /// Closes the streams to all leaders.
    pub fn stop_all(&self) {
        let streams = std::mem::take(&mut *self.streams.lock());
        for stream in streams.values() {
            stream.stop();
        }
    }

    /// Closes the streams that have no partitions and lead to unwatched peers. Call this under the `publishing` lock,
    /// so that no partition is added to a stream meanwhile.
    pub fn close_unwatched(&self) {
        let unrelated = self.unrelated.lock();
        let mut streams = self.streams.lock();
        let unused = streams.extract_if(.., |(peer, _), it| unrelated.contains(peer) && !it.has_partitions());
        unused.for_each(|(_, stream)| stream.stop());
    }

    /// Returns the state of the worst stream to each peer.
    pub fn worst_reachability(&self, core: &Core) -> BTreeMap<(BrokerId, BrokerEpoch), Reachability> {
        let streams = self.all();
        let is_in_contact = core.contact.is_live(core.now());
        let mut worst = BTreeMap::new();
        for stream in streams {
            if !is_in_contact {
                // Forget the failures that occur without controller contact. After an outage of the whole network, the
                // first heartbeat can succeed before the streams have reconnected, and would report them as broken.
                stream.forget_failures();
            }
            if let Some((epoch, reachability)) = stream.reachability(core.now()) {
                let entry = worst.entry((stream.leader, epoch)).or_insert(reachability);
                *entry = reachability.max(*entry);
            }
        }
        worst
    }

    pub fn is_related_to(&self, peer: BrokerId) -> bool {
        !self.unrelated.lock().contains(&peer)
    }

    pub fn unwatched_peers(&self) -> BTreeSet<BrokerId> {
        self.unrelated.lock().clone()
    }

    /// Sets the peers that are unrelated to this broker. Call [`update`](Self::update) afterwards.
    pub fn set_unrelated_peers(&self, unrelated: BTreeSet<BrokerId>) {
        *self.unrelated.lock() = unrelated;
    }
}
