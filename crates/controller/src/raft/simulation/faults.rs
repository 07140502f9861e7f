use std::sync::Arc;
use std::time::Duration;

use super::cluster::{Cluster, Disk};
use super::executor::{self, ProcessId};
use super::network::NETWORK;
use super::{choose, millis};
use crate::raft::env::{random, sleep};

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
    pub fn choose_victim(&self) -> ProcessId {
        self.leader().filter(|_| random()).map_or_else(|| choose(&self.ids()), |(_, id)| id)
    }

    pub fn inject(&mut self, fault: Fault, id: ProcessId) {
        tracing::info!("{fault:?} at node {id}");
        let others = Vec::from_iter(self.ids().into_iter().filter(|other| *other != id));
        let cut = |other| NETWORK.with_borrow_mut(|it| it.cuts.extend([(id, other), (other, id)]));
        match fault {
            Fault::Kill => self.kill(id),
            Fault::PowerCut => {
                others.into_iter().for_each(cut);
                self.kill(id);
                self.disks.entry(id).and_modify(|disk| disk.store = Arc::new(disk.store.after_power_cut()));
            }
            Fault::Pause => executor::with(|it| it.paused.extend([id])),
            Fault::Isolation => others.into_iter().for_each(cut),
            Fault::CutLink => cut(choose(&others)),
            Fault::InboundCut => NETWORK.with_borrow_mut(|it| it.cuts.extend(others.iter().map(|other| (*other, id)))),
            Fault::StalledDisk => *self.disks[&id].flush_time.lock() = Duration::MAX,
            Fault::SlowDisks => self.disks.values().for_each(|disk| *disk.flush_time.lock() = millis(50..600)),
            Fault::SlowNetwork => NETWORK.with_borrow_mut(|it| it.latency = millis(20..400)),
            Fault::BrokenConnections => NETWORK.with_borrow_mut(|it| it.loss = 0.1),
            Fault::Handover => self.running.get(&id).into_iter().for_each(|it| it.election.transfer_leadership()),
        }
    }

    pub fn replace_disk(&mut self, id: ProcessId, disk: Disk) {
        tracing::info!("another disk at node {id}");
        self.kill(id);
        self.disks.insert(id, disk);
    }

    /// Ends all faults, and starts the nodes that are down in a random order.
    pub async fn repair(&mut self) {
        tracing::info!("repair");
        executor::with(|it| it.paused.clear());
        NETWORK.with_borrow_mut(|it| {
            it.cuts.clear();
            it.latency = Duration::ZERO;
            it.loss = 0.0;
        });
        self.disks.values().for_each(|disk| *disk.flush_time.lock() = Duration::ZERO);
        while self.running.len() < self.disks.len() {
            let down = Vec::from_iter(self.ids().into_iter().filter(|id| !self.running.contains_key(id)));
            self.start(choose(&down)).await;
            sleep(millis(0..600)).await;
        }
    }
}
