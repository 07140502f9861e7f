//! Reports which other brokers this broker reaches, and whether they reach it.

use std::collections::BTreeMap;

use raftsman_metadata::{BrokerCondition, features};
use raftsman_replication::Reachability;
use raftsman_types::{BrokerId, CollectMap};

use crate::ReplicaManager;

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
        let peers = |wanted| worst.iter().filter(|(_, it)| **it == wanted).map(|(peer, _)| *peer).collect_map();
        BrokerCondition {
            has_full_disk: self.inner.directories.iter().any(|it| it.is_full() && !it.is_offline()),
            reached: Some(peers(Reachability::Reached)),
            unreachable: peers(Reachability::Broken),
            ..BrokerCondition::default()
        }
    }

    /// Returns a broker that has yet to connect to this one after its start. A rolling restart should wait for that,
    /// because this broker cannot take over leaderships until then.
    pub fn awaited_peer(&self) -> Option<BrokerId> {
        let core = self.core();
        let image = core.image();
        let peers = image.brokers.values().filter(|it| it.id != core.me() && features::watches_peers(it));
        let peers = peers.map(|it| it.id).filter(|id| image.is_active(*id));
        if image.is_active(core.me()) { core.followers.first_awaited(core.now(), peers) } else { None }
    }
}
