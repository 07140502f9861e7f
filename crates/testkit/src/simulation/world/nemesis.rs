use std::io::ErrorKind;
use std::time::Duration;

use raftsman_log::sim::{FaultPlan, FaultTarget};

use super::World;
use crate::simulation::environment::event::{Event, NemesisEvent};
use crate::simulation::scenario::Fault;

impl World {
    pub(super) fn strike_later(&mut self) {
        let mean = self.scenario.fault_interval.as_millis() as u64;
        let wait = self.env.millis(mean / 4, mean * 7 / 4);
        self.later(wait, NemesisEvent::Strike);
    }

    pub(super) fn later(&mut self, wait: Duration, event: NemesisEvent) {
        self.env.after(wait, Event::Nemesis(event));
    }

    pub(super) fn nemesis(&mut self, event: NemesisEvent) {
        match event {
            NemesisEvent::Strike => {
                if !self.faults_over && self.faults_struck < self.scenario.max_faults {
                    let fault = self.env.choose(&self.scenario.faults).copied();
                    if let Some(fault) = fault {
                        self.faults_struck += 1;
                        self.strike(fault);
                    }
                    self.strike_later();
                }
            }
            NemesisEvent::Start { node, life } => self.start_if_down(node, life),
            NemesisEvent::Resume(node) => self.resume(node),
            NemesisEvent::Unblock(from, to) => {
                self.env.network.blocked.remove(&(from, to));
            }
            NemesisEvent::UnblockPort(from, to) => {
                self.env.network.blocked_ports.remove(&(from, to));
            }
            NemesisEvent::Flap { node, flaps } => self.flap(node, flaps),
            NemesisEvent::BlockAfterStop { node, life, until } => self.block_after_stop(node, life, until),
            NemesisEvent::FreeSpace(node) => self.nodes[&node].log_disk.set_capacity(None),
            NemesisEvent::EndMaintenance(node) => {
                self.maintenance.insert(node, false);
            }
            NemesisEvent::RequestMaintenance => self.request_maintenance(),
            NemesisEvent::Mend(node) => self.env.network.cuts.mend(node),
            NemesisEvent::ControllersGoOn => self.resume_controllers(),
            NemesisEvent::NetworkWell => self.network_well(),
            NemesisEvent::DiskWell(node) => self.stall(node, false),
            NemesisEvent::DiskFast(node) => self.slow_down_disk(node, Duration::ZERO),
            NemesisEvent::Starve { node, pauses } => self.starve(node, pauses),
            NemesisEvent::Stopping { node, life, until_ms } => self.stop_when_allowed(node, life, until_ms),
            NemesisEvent::Scrub => self.scrub(),
            NemesisEvent::Join => self.join_new_broker(),
            NemesisEvent::Unregister => self.unregister_some_broker(),
            NemesisEvent::ReturnDisk(node) => self.return_disk(node),
            NemesisEvent::Roll { node } => self.roll(node),
            NemesisEvent::Replace { node, life } | NemesisEvent::KillNow { node, life } => {
                if self.is_up(node) && self.life(node) == life {
                    self.kill(node);
                    let wait = self.env.millis(20, 800);
                    self.later(wait, NemesisEvent::Start { node, life: self.life(node) });
                }
            }
        }
    }

    fn strike(&mut self, fault: Fault) {
        let nodes: Vec<i32> = self.nodes.keys().copied().collect();
        let Some(node) = self.env.choose(&nodes).copied() else { return };
        let Some(other) = self.env.choose(&nodes).copied() else { return };
        let life = self.life(node);
        self.env.trace.note(self.env.now(), "fault", &[fault as i64, node.into(), other.into()]);
        self.env.trace.say(self.env.now(), || format!("fault {fault} node {node} other {other}"));
        match fault {
            Fault::Kill if self.is_up(node) => {
                self.kill(node);
                self.start_later(node);
            }
            Fault::PowerCut if self.may_cut_power(node) => {
                self.cut_power(node);
                self.start_later(node);
            }
            Fault::PowerCutAll if self.may_cut_all_power() => self.cut_all_power(nodes),
            Fault::Wipe if self.may_wipe(node) => {
                self.observer.disk_replaced(node);
                self.wipe(node);
                self.start_later(node);
            }
            Fault::CleanRestart => {
                let until_ms = self.env.now().0 / 1000 + 3000;
                self.stop_when_allowed(node, life, until_ms);
            }
            Fault::RollingRestart => self.roll(1),
            Fault::Pause if self.is_up(node) => {
                let wait = if self.env.one_in(3) { self.env.millis(1000, 5000) } else { self.env.millis(20, 900) };
                self.pause(node);
                self.later(wait, NemesisEvent::Resume(node));
            }
            fault if Fault::CUTS.contains(&fault) || Fault::IMPAIRMENTS.contains(&fault) => {
                self.impair_for_a_while(fault, node, other);
            }
            Fault::BreakConnection => self.break_some_connections(),
            Fault::BadNetwork => {
                self.env.network.lost_one_in = self.env.between(3, 30) as u32;
                self.env.network.repeated_one_in = self.env.between(3, 30) as u32;
                self.env.network.max_delay_us = self.env.between(5_000, 200_000);
                let wait = self.env.millis(200, 3000);
                self.later(wait, NemesisEvent::NetworkWell);
            }
            Fault::LateRequests => self.delay_requests(),
            Fault::DiskStall => {
                self.stall(node, true);
                let wait = self.env.millis(50, 4000);
                self.later(wait, NemesisEvent::DiskWell(node));
            }
            Fault::DiskFailure if self.is_up(node) => self.fail_disk(node, life),
            Fault::TornWrite if self.is_up(node) => self.tear_write(node, life),
            Fault::ClockDrift => {
                let ppm = self.env.between(0, 100_000) as i64 - 50_000;
                self.set_drift(node, ppm);
            }
            Fault::ClockJump => self.jump_clocks(node),
            Fault::SlowDisk | Fault::SlowCpu => self.slow_down(fault, node),
            Fault::LongAbsence => self.stop_for_long(node),
            Fault::FlipBit | Fault::LoseSegments | Fault::CorruptSideFiles => self.corrupt(fault, node),
            Fault::RollBack => self.roll_back(node),
            Fault::LoseTail => self.lose_tail(node),
            Fault::StartEmpty => self.start_empty(node),
            fault if Fault::CONTROLLER_FAULTS.contains(&fault) => self.separate_from_controllers(fault, node, other),
            _ => {}
        }
    }

    fn delay_requests(&mut self) {
        self.env.network.late_one_in = self.env.between(4, 30) as u32;
        let wait = self.env.millis(500, 4000);
        self.later(wait, NemesisEvent::NetworkWell);
    }

    fn cut_all_power(&mut self, nodes: Vec<i32>) {
        self.total_power_cuts += 1;
        for node in nodes {
            self.cut_power(node);
            self.start_later(node);
        }
    }

    fn jump_clocks(&mut self, node: i32) {
        // Less than the hour by which a client's timestamps may be off.
        let by_ms = self.env.between(0, 7_000_000) as i64 - 3_500_000;
        let leap = if self.env.one_in(4) { self.env.millis(0, 3000) } else { Duration::ZERO };
        self.move_clocks(node, by_ms, leap);
    }

    pub(super) fn break_some_connections(&mut self) {
        for _ in 0..self.env.between(1, 5) {
            let standing = self.env.standing_connections();
            if let Some(connection) = self.env.choose(&standing).copied() {
                self.env.break_connection(connection);
            }
        }
    }

    fn stop_for_long(&mut self, node: i32) {
        if self.nodes.keys().all(|id| self.is_up(*id)) {
            if self.env.one_in(2) {
                self.stop_cleanly(node);
            } else {
                self.kill(node);
            }
            let wait = self.env.millis(3000, 8000);
            self.later(wait, NemesisEvent::Start { node, life: self.life(node) });
        }
    }

    pub(super) fn start_later(&mut self, node: i32) {
        let wait = if self.env.one_in(3) { self.env.millis(1000, 4000) } else { self.env.millis(5, 900) };
        let life = self.life(node);
        self.later(wait, NemesisEvent::Start { node, life });
    }

    fn fail_disk(&mut self, node: i32, life: u64) {
        let target = if self.env.one_in(3) { FaultTarget::Write } else { FaultTarget::Sync };
        let skip = self.env.between(0, 40);
        let fault = raftsman_log::sim::Fault::Error(ErrorKind::Other);
        self.inject(node, FaultPlan { target, skip, fault });
        let wait = self.env.millis(500, 4000);
        self.later(wait, NemesisEvent::Replace { node, life });
    }

    fn tear_write(&mut self, node: i32, life: u64) {
        let kept = self.env.between(0, 300) as usize;
        let skip = self.env.between(0, 30);
        let fault = raftsman_log::sim::Fault::TornWrite(kept);
        self.inject(node, FaultPlan { target: FaultTarget::Write, skip, fault });
        let wait = self.env.millis(50, 1000);
        self.later(wait, NemesisEvent::KillNow { node, life });
    }

    fn roll(&mut self, node: i32) {
        if self.faults_over || !self.nodes.contains_key(&node) {
            return;
        }
        let until_ms = self.env.now().0 / 1000 + 2000;
        let life = self.life(node);
        self.stop_when_allowed(node, life, until_ms);
        let wait = self.env.millis(1000, 2500);
        self.later(wait, NemesisEvent::Roll { node: node + 1 });
    }
}
