//! Cuts, and the other faults that leave a node running but unable to serve.

use std::path::Path;
use std::time::Duration;

use raftsman_controller::decide::KafkaRequest;
use raftsman_log::fs::FileSystem;
use raftsman_protocol::messages::alter_maintenance::AlterMaintenanceRequest;
use raftsman_types::BrokerId;

use super::World;
use crate::simulation::environment::event::{Endpoint, NemesisEvent};
use crate::simulation::environment::time::SimTime;
use crate::simulation::scenario::Fault;

const FLAP_DOWN: Duration = Duration::from_secs(2);
const FLAP_PERIOD: Duration = Duration::from_secs(5);
const MAINTENANCE_RETRY: Duration = Duration::from_millis(500);

impl World {
    pub(super) fn impair_for_a_while(&mut self, fault: Fault, node: i32, other: i32) {
        let (low, high) = match fault {
            Fault::Flap => (5000, 25_000),
            _ if Fault::IMPAIRMENTS.contains(&fault) => (500, 8000),
            _ if self.env.one_in(3) => (2000, 6000),
            _ => (50, 2000),
        };
        let length = self.env.millis(low, high);
        self.impair(fault, node, other, length);
    }

    /// Begins one of [`Fault::CUTS`] or [`Fault::IMPAIRMENTS`], and schedules its end.
    pub(super) fn impair(&mut self, fault: Fault, node: i32, other: i32, length: Duration) {
        let brokers = Vec::from_iter(self.nodes.keys().copied());
        let nodes = Vec::from_iter(brokers.iter().chain(self.dedicated.keys()).copied());
        let everybody = Vec::from_iter(nodes.iter().copied().chain(self.clients.keys().map(|id| -id)));
        match fault {
            Fault::CutOneWay => self.cut_one_way(node, other, length),
            Fault::CutPair => self.cut(node, &[other], length),
            Fault::CutFromBrokers => self.cut(node, &brokers, length),
            Fault::CutFromPeers => self.cut(node, &nodes, length),
            Fault::Isolate => self.cut(node, &everybody, length),
            Fault::BlockBrokerPort => self.block_port(&[node], Endpoint::Broker(other), length),
            Fault::BlockControllerPort => self.block_port(&[node], Endpoint::Controller(other), length),
            Fault::UnreachableBroker => self.block_port(&nodes, Endpoint::Broker(node), length),
            Fault::UnreachableController => self.block_port(&nodes, Endpoint::Controller(node), length),
            Fault::UnreachableNode => {
                self.block_port(&everybody, Endpoint::Broker(node), length);
                self.block_port(&nodes, Endpoint::Controller(node), length);
            }
            Fault::ReturnUnreachable => {
                let (now, life) = (self.env.now(), self.life(node));
                self.stop_when_allowed(node, life, now.0 / 1000 + 3000);
                self.block_after_stop(node, life, now + length);
            }
            Fault::Flap => self.flap(node, length.as_secs() / FLAP_PERIOD.as_secs()),
            Fault::FullDisk => self.fill_disk(node, length),
            Fault::Maintenance => {
                if self.maintenance.is_empty() {
                    self.later(Duration::ZERO, NemesisEvent::RequestMaintenance);
                }
                self.maintenance.insert(node, true);
                self.later(length, NemesisEvent::EndMaintenance(node));
            }
            _ => panic!("{fault} is neither a cut nor an impairment"),
        }
    }

    pub(super) fn end_impairments(&mut self) {
        self.env.network.blocked_ports.clear();
        self.nodes.values().for_each(|node| node.log_disk.set_capacity(None));
        self.maintenance.values_mut().for_each(|is_wanted| *is_wanted = false);
    }

    fn cut(&mut self, node: i32, others: &[i32], length: Duration) {
        for other in others {
            self.cut_one_way(node, *other, length);
            self.cut_one_way(*other, node, length);
        }
    }

    fn cut_one_way(&mut self, from: i32, to: i32, length: Duration) {
        if from != to {
            self.env.block(from, to);
            self.later(length, NemesisEvent::Unblock(from, to));
        }
    }

    fn block_port(&mut self, sources: &[i32], to: Endpoint, length: Duration) {
        for from in sources.iter().filter(|from| **from != to.host()) {
            self.env.block_port(*from, to);
            self.later(length, NemesisEvent::UnblockPort(*from, to));
        }
    }

    pub(super) fn block_after_stop(&mut self, node: i32, life: u64, until: SimTime) {
        let now = self.env.now();
        if self.faults_over || now >= until {
            return;
        }
        if self.life(node) == life {
            self.later(Duration::from_millis(4), NemesisEvent::BlockAfterStop { node, life, until });
        } else {
            self.impair(Fault::UnreachableNode, node, node, until - now);
        }
    }

    pub(super) fn flap(&mut self, node: i32, flaps: u64) {
        if flaps > 0 && !self.faults_over {
            self.impair(Fault::CutFromPeers, node, node, FLAP_DOWN);
            self.later(FLAP_PERIOD, NemesisEvent::Flap { node, flaps: flaps - 1 });
        }
    }

    /// Shrinks the disk to the size of its files.
    fn fill_disk(&mut self, node: i32, length: Duration) {
        let disk = &self.nodes[&node].log_disk;
        disk.set_capacity(Some(1 << 40));
        disk.set_capacity(disk.space(Path::new("/")).ok().map(|space| space.total - space.free));
        self.later(length, NemesisEvent::FreeSpace(node));
    }

    /// Repeats until the run ends, because a request may be rejected, lost, or overtaken by a later one.
    pub(super) fn request_maintenance(&mut self) {
        self.later(MAINTENANCE_RETRY, NemesisEvent::RequestMaintenance);
        let image = self.observer.image();
        for (node, is_wanted) in self.maintenance.clone() {
            if image.is_in_maintenance(BrokerId(node)) != is_wanted {
                let action = if is_wanted { "start" } else { "stop" }.into();
                self.administer(KafkaRequest::AlterMaintenance(AlterMaintenanceRequest { node_id: node, action }));
            }
        }
    }
}
