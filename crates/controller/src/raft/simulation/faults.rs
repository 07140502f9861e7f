use std::sync::Arc;
use std::time::Duration;

use raftsman_env::random::random;
use raftsman_env::time::sleep;
use raftsman_sim_env::{choose, millis, network, one_in};

use super::cluster::{Cluster, Disk, NodeId, host};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    Kill,
    /// The node loses its unflushed writes, and its connections stay open.
    PowerCut,
    Pause,
    Isolation,
    CutLink,
    /// The node sends, but receives nothing.
    InboundCut,
    StalledDisk,
    SlowDisks,
    SlowNetwork,
    BrokenConnections,
    Handover,
}

impl Fault {
    pub const ALL: [Fault; 11] = [
        Fault::Kill,
        Fault::PowerCut,
        Fault::Pause,
        Fault::Isolation,
        Fault::CutLink,
        Fault::InboundCut,
        Fault::StalledDisk,
        Fault::SlowDisks,
        Fault::SlowNetwork,
        Fault::BrokenConnections,
        Fault::Handover,
    ];
}

impl Cluster {
    /// Chooses the leader at least half of the time.
    pub fn choose_victim(&self) -> NodeId {
        self.leader().filter(|_| random()).map_or_else(|| choose(&self.ids()), |(_, id)| id)
    }

    pub fn inject(&mut self, fault: Fault, id: NodeId) {
        tracing::info!("{fault:?} at node {id}");
        let others = Vec::from_iter(self.ids().into_iter().filter(|other| *other != id));
        let cut = |other| [(id, other), (other, id)].into_iter().for_each(|(a, b)| network::cut(host(a), host(b)));
        match fault {
            Fault::Kill => self.kill(id),
            Fault::PowerCut => {
                others.into_iter().for_each(cut);
                self.processes.get(&id).inspect(|process| process.lose_power());
                self.kill(id);
                self.disks.entry(id).and_modify(|disk| disk.store = Arc::new(disk.store.after_power_cut()));
            }
            Fault::Pause => self.processes.get(&id).into_iter().for_each(|process| process.set_paused(true)),
            Fault::Isolation => others.into_iter().for_each(cut),
            Fault::CutLink => cut(choose(&others)),
            Fault::InboundCut => others.into_iter().for_each(|other| network::cut(host(other), host(id))),
            Fault::StalledDisk => *self.disks[&id].flush_time.lock() = Duration::MAX,
            Fault::SlowDisks => self.disks.values().for_each(|disk| *disk.flush_time.lock() = millis(50..600)),
            Fault::SlowNetwork => {
                let latency = millis(20..400);
                network::set_latency(latency..latency + Duration::from_millis(3));
            }
            Fault::BrokenConnections => {
                network::set_loss(0.02);
                network::reset(|_, _| one_in(2));
            }
            Fault::Handover => self.running.get(&id).into_iter().for_each(|it| it.election.transfer_leadership()),
        }
    }

    pub fn replace_disk(&mut self, id: NodeId, disk: Disk) {
        tracing::info!("another disk at node {id}");
        self.kill(id);
        self.disks.insert(id, disk);
    }

    /// Ends all faults, and starts the nodes that are down in a random order.
    pub async fn repair(&mut self) {
        tracing::info!("repair");
        self.processes.values().for_each(|process| process.set_paused(false));
        network::heal();
        self.disks.values().for_each(|disk| *disk.flush_time.lock() = Duration::ZERO);
        while self.running.len() < self.disks.len() {
            let down = Vec::from_iter(self.ids().into_iter().filter(|id| !self.running.contains_key(id)));
            self.start(choose(&down)).await;
            sleep(millis(0..600)).await;
        }
    }
}
