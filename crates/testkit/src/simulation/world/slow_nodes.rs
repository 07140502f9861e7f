//! Faults that make a node slow without stopping it.

use std::time::Duration;

use super::World;
use crate::simulation::environment::event::NemesisEvent;
use crate::simulation::scenario::Fault;

/// A starved process is paused for this long, which is well within its session.
const PAUSE: Duration = Duration::from_millis(300);
const RUN: Duration = Duration::from_millis(100);

impl World {
    pub(super) fn slow_down(&mut self, fault: Fault, node: i32) {
        if fault == Fault::SlowCpu {
            let pauses = self.env.between(4, 24);
            if self.starved.insert(node) {
                self.starve(node, pauses);
            }
        } else {
            let (delay, wait) = (self.env.millis(90, 400), self.env.millis(2000, 12_000));
            self.slow_down_disk(node, delay);
            self.later(wait, NemesisEvent::DiskFast(node));
        }
    }

    pub(super) fn slow_down_disk(&mut self, id: i32, delay: Duration) {
        let Some(node) = self.nodes.get_mut(&id) else { return };
        node.sync_delay = delay;
        if let Some(process) = &mut node.process {
            process.broker.sync_delay = delay;
        }
    }

    pub(super) fn starve(&mut self, node: i32, pauses: u64) {
        if pauses == 0 || self.faults_over || !self.is_up(node) {
            self.starved.remove(&node);
            return;
        }
        // Unlike `pause`, this is too short for peers to break their connections.
        if let Some(node) = self.nodes.get_mut(&node) {
            node.backlog.get_or_insert_default();
        }
        self.later(PAUSE, NemesisEvent::Resume(node));
        self.later(PAUSE + RUN, NemesisEvent::Starve { node, pauses: pauses - 1 });
    }
}
