//! Starts the controllers, combined or dedicated, and delivers their events.

use std::sync::Arc;
use std::time::Duration;

use raftsman_controller::decide::ClusterSettings;
use raftsman_log::sim::MemoryFs;
use raftsman_replica::Clock;
use raftsman_types::BrokerId;
use rand::RngExt;

use super::World;
use crate::simulation::controller::{ControllerProcess, ControllerSetup};
use crate::simulation::environment::Environment;
use crate::simulation::environment::event::{Endpoint, Event, NemesisEvent};
use crate::simulation::environment::time::NodeClock;
use crate::simulation::invariants::Checked;
use crate::simulation::raft::StandInRaft;
use crate::simulation::scenario::{SESSION_TIMEOUT, Scenario};

pub(super) const MAX_SYNC_US: u64 = 4000;

impl World {
    pub(super) fn start_dedicated_controllers(&mut self) {
        if !self.scenario.dedicated {
            return;
        }
        for id in self.scenario.voters() {
            let clock = NodeClock::new(&self.env.present, 0, 0);
            let started =
                start_controller(&self.scenario, (id, self.life(id)), &clock, &MemoryFs::new(), &mut self.env);
            self.dedicated.insert(id, started.expect("an empty disk can be opened"));
        }
    }

    pub(super) fn controller_event(&mut self, id: i32, event: Event) -> Checked {
        let Some(event) = self.set_aside_for_controller(id, event) else { return Ok(()) };
        let (now, current_life) = (self.env.now(), self.life(id));
        let combined = self.nodes.get_mut(&id).and_then(|node| node.process.as_mut()?.controller.as_mut());
        let Some(controller) = combined.or(self.dedicated.get_mut(&id)) else { return Ok(()) };
        match event {
            Event::Raft { from, message, .. } => {
                self.env.trace.note(now, message.label, &[from.into(), id.into(), message.mark]);
                controller.raft_message(from, message, &mut self.env);
            }
            Event::End { life, connection, what, .. } if life == current_life => {
                controller.end_event(connection, what, &mut self.env);
                self.env.trace.note(now, "end", &[id.into(), connection.0 as i64]);
            }
            Event::Timer { life, what, .. } if life == current_life => {
                let survives = controller.timer(what, &mut self.env);
                if !survives {
                    self.kill(id);
                    let (wait, life) = (self.env.millis(50, 500), self.life(id));
                    self.later(wait, NemesisEvent::Start { node: id, life });
                }
            }
            _ => {}
        }
        self.check_controller(id)
    }

    /// Checks the invariants on a node's controller after a step.
    pub(super) fn check_controller(&mut self, id: i32) -> Checked {
        let combined = self.nodes.get(&id).and_then(|node| node.process.as_ref()?.controller.as_ref());
        let Some(controller) = combined.or(self.dedicated.get(&id)) else { return Ok(()) };
        self.observer.controller_stepped(id, controller.standing(), controller.image(), &self.env.bucket.objects)
    }
}

pub(super) fn start_controller(
    scenario: &Scenario,
    (node, life): (i32, u64),
    clock: &Arc<NodeClock>,
    disk: &MemoryFs,
    env: &mut Environment,
) -> std::io::Result<ControllerProcess> {
    let entries_per_snapshot = env.between(20, 200) as usize;
    let raft =
        StandInRaft::open(node, &scenario.voters(), disk, clock.monotonic(), env.rng.random(), entries_per_snapshot)?;
    let setup = ControllerSetup {
        node,
        life,
        voters: scenario.voters().into_iter().map(BrokerId).collect(),
        clock: Arc::clone(clock),
        seed: env.rng.random(),
        session_timeout: SESSION_TIMEOUT,
        settings: cluster_settings(scenario),
        max_sync_us: MAX_SYNC_US,
    };
    env.network.listening.insert(Endpoint::Controller(node), life);
    Ok(ControllerProcess::start(setup, Box::new(raft), env))
}

fn cluster_settings(scenario: &Scenario) -> ClusterSettings {
    ClusterSettings {
        default_replication_factor: 3,
        min_insync_replicas: Some(2),
        leader_rebalance_delay: Duration::from_millis(1500),
        unclean_leader_election: scenario.unclean,
        file: [("remote.log.storage.system.enable".into(), scenario.tiered.to_string())].into(),
        ..ClusterSettings::default()
    }
}
