//! Faults that separate brokers from controllers. They test when a leader may serve without a
//! controller.

use std::time::Duration;

use super::World;
use crate::simulation::environment::cuts::Traffic;
use crate::simulation::environment::event::{Event, NemesisEvent};
use crate::simulation::scenario::Fault;

impl World {
    /// Separates one broker, or all, from the controllers in the way that `fault` names.
    pub(super) fn separate_from_controllers(&mut self, fault: Fault, node: i32, other: i32) {
        let all: Vec<i32> = self.nodes.keys().copied().collect();
        let wait = self.env.millis(500, 6000);
        let struck = if self.env.one_in(3) { all.clone() } else { vec![node] };
        match fault {
            Fault::StopControllers => {
                self.stop_controllers();
                return self.later(wait, NemesisEvent::ControllersGoOn);
            }
            Fault::Island => {
                let island = [node, other];
                let others = || all.iter().copied().filter(|id| !island.contains(id));
                for id in island {
                    self.env.network.cuts.cut_from_controllers(id, Traffic::All);
                    others().for_each(|other| self.env.network.cuts.cut_apart(id, other));
                    self.later(wait, NemesisEvent::Mend(id));
                }
                return;
            }
            _ => {}
        }
        let traffic = match fault {
            Fault::LoseHeartbeats => Traffic::Heartbeats,
            Fault::LoseMetadata => Traffic::Metadata,
            _ => Traffic::All,
        };
        for id in struck {
            self.env.network.cuts.cut_from_controllers(id, traffic);
            self.later(wait, NemesisEvent::Mend(id));
        }
    }

    /// Pauses all controllers. The brokers on their nodes keep running.
    pub(super) fn stop_controllers(&mut self) {
        for node in self.nodes.values_mut().filter(|node| node.is_controller && node.process.is_some()) {
            node.controller_backlog.get_or_insert_default();
        }
    }

    /// Resumes the controllers, and delivers the events that arrived meanwhile.
    pub(super) fn resume_controllers(&mut self) {
        let backlogs = self.nodes.values_mut().filter_map(|node| node.controller_backlog.take());
        for event in backlogs.flatten().collect::<Vec<Event>>() {
            self.env.after(Duration::from_micros(1), event);
        }
    }

    /// Holds an event back if it is for a paused controller. Returns it otherwise.
    pub(super) fn set_aside_for_controller(&mut self, node: i32, event: Event) -> Option<Event> {
        let Some(backlog) = self.nodes.get_mut(&node).and_then(|node| node.controller_backlog.as_mut()) else {
            return Some(event);
        };
        backlog.push(event);
        None
    }
}
