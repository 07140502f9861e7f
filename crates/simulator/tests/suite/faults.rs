//! What can go wrong. No combination of these faults may lose a record that was acknowledged with default settings.

use std::net::Ipv4Addr;
use std::time::Duration;

use raftsman_env::random::random_range;
use raftsman_env::task::spawn_local;
use raftsman_env::time::sleep;
use raftsman_sim_env::{Process, choose, millis, network, one_in};

use crate::cluster::{BROKER_PORT, CONTROLLER_PORT, Cluster, NodeId, host_of};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    Terminate,
    Kill,
    PowerCut,
    Pause,
    /// The node runs only for a few milliseconds at a time, as under a CPU quota.
    StarvedCpu,
    /// The node reaches nobody.
    Isolation,
    /// The node reaches clients, but no other node.
    Partition,
    /// Two nodes do not reach each other.
    CutLink,
    /// The link between two nodes works only half of the time.
    FlappingLink,
    /// The node sends to other nodes, but receives nothing from them.
    InboundCut,
    /// Other nodes cannot reach one of the node's listeners.
    BlockedPort,
    StalledLogDisk,
    StalledMetadataDisk,
    SlowDisk,
    ClockJump,
    ResetConnections,
    /// Some of the open connections to the node deliver nothing for seconds, while new ones work.
    LateRequests,
    SlowNetwork,
    PacketLoss,
    /// One of the node's log directories has no space left, or very little. Not part of [`Fault::ALL`].
    FullDisk,
}

impl Fault {
    pub const ALL: [Fault; 19] = [
        Fault::Terminate,
        Fault::Kill,
        Fault::PowerCut,
        Fault::Pause,
        Fault::StarvedCpu,
        Fault::Isolation,
        Fault::Partition,
        Fault::CutLink,
        Fault::FlappingLink,
        Fault::InboundCut,
        Fault::BlockedPort,
        Fault::StalledLogDisk,
        Fault::StalledMetadataDisk,
        Fault::SlowDisk,
        Fault::ClockJump,
        Fault::ResetConnections,
        Fault::LateRequests,
        Fault::SlowNetwork,
        Fault::PacketLoss,
    ];
}

impl Cluster {
    /// The fault lasts until [`Cluster::repair`].
    pub fn inject(&mut self, fault: Fault, id: NodeId) {
        tracing::info!("{fault:?} at node {id}");
        let (host, ms) = (host_of(id), Duration::from_millis);
        let others = Vec::from_iter(self.ids().into_iter().filter(|other| *other != id).map(host_of));
        let cut_both = |other| [(host, other), (other, host)].into_iter().for_each(|(from, to)| network::cut(from, to));
        let node = self.node(id);
        let process = node.process().into_iter();
        match fault {
            Fault::Terminate => node.terminate(),
            Fault::Kill => node.kill(),
            Fault::PowerCut => {
                network::set_isolated(host, true);
                node.lose_power();
            }
            Fault::Pause => process.for_each(|process| process.set_paused(true)),
            Fault::StarvedCpu => self.intermittent_faults.extend(process.map(starve).map(spawn_local)),
            Fault::Isolation => network::set_isolated(host, true),
            Fault::Partition => others.into_iter().for_each(cut_both),
            Fault::CutLink => cut_both(choose(&others)),
            Fault::FlappingLink => self.intermittent_faults.push(spawn_local(flap(host, choose(&others)))),
            Fault::InboundCut => others.into_iter().for_each(|other| network::cut(other, host)),
            Fault::BlockedPort => {
                let port =
                    if node.is_broker && (!node.is_controller || one_in(2)) { BROKER_PORT } else { CONTROLLER_PORT };
                others.into_iter().for_each(|other| network::block_port(other, (host, port).into()));
            }
            Fault::StalledLogDisk => node.disk.files_speed.set_stalled(true),
            Fault::StalledMetadataDisk => node.disk.store_speed.set_stalled(true),
            Fault::SlowDisk => {
                node.disk.files_speed.set_sync_time(ms(20)..ms(200));
                node.disk.store_speed.set_sync_time(ms(20)..ms(200));
            }
            Fault::ClockJump => process.for_each(|it| it.set_wall_clock_offset(random_range(-3_600_000..3_600_000))),
            Fault::ResetConnections => network::reset(|local, peer| [local.ip(), peer.ip()].contains(&host.into())),
            Fault::LateRequests => network::stall(millis(1000..8000), |_, peer| peer.ip() == host && one_in(2)),
            Fault::SlowNetwork => network::set_latency(ms(5)..millis(10..80)),
            Fault::PacketLoss => network::set_loss(0.02),
            Fault::FullDisk => choose(&node.disk.all_mounts()).fill(choose(&[0, 1000, 100_000])),
        }
    }

    /// Ends all faults, and starts the nodes that are down.
    pub async fn repair(&mut self) {
        tracing::info!("repair");
        self.intermittent_faults.drain(..).for_each(|task| task.abort());
        network::heal();
        for node in self.nodes.values() {
            node.disk.heal();
            node.process().into_iter().for_each(|process: Process| process.set_paused(false));
        }
        self.start_all().await;
    }

    /// Injects overlapping faults, several times, and waits until the cluster has recovered.
    pub async fn inject_random_faults(&mut self, faults: &[Fault], rounds: usize) {
        for _ in 0..rounds {
            for _ in 0..choose(&[1, 2, 3]) {
                self.inject(choose(faults), choose(&self.ids()));
                sleep(millis(0..choose(&[50, 1000, 4000]))).await;
            }
            if faults.contains(&Fault::PowerCut) && one_in(6) {
                self.ids().into_iter().for_each(|id| self.inject(Fault::PowerCut, id));
            }
            self.repair().await;
            sleep(millis(0..choose(&[100, 3000]))).await;
        }
        self.expect_recovery().await;
    }
}

async fn starve(process: Process) {
    let longest_pause = choose(&[100, 400]);
    loop {
        process.set_paused(true);
        sleep(millis(longest_pause / 2..longest_pause)).await;
        process.set_paused(false);
        sleep(millis(2..10)).await;
    }
}

async fn flap(one: Ipv4Addr, other: Ipv4Addr) {
    for change in [network::cut, network::restore].into_iter().cycle() {
        change(one, other);
        change(other, one);
        sleep(millis(500..2000)).await;
    }
}
