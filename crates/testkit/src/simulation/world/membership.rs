use std::time::Duration;

use raftsman_controller::decide::KafkaRequest;
use raftsman_protocol::messages::unregister_broker::UnregisterBrokerRequest;
use raftsman_types::BrokerId;

use super::World;
use crate::simulation::environment::event::NemesisEvent;

impl World {
    /// Schedules the joining and unregistering of brokers, if the scenario has them.
    pub(super) fn reshape_later(&mut self) {
        if self.scenario.reshapes {
            let wait = self.env.millis(1000, 4000);
            self.later(wait, NemesisEvent::Join);
            let wait = self.env.millis(2000, 5000);
            self.later(wait, NemesisEvent::Unregister);
        }
    }

    /// Adds a broker with empty disks. Topics that are created from now on may have replicas there.
    pub(super) fn join_new_broker(&mut self) {
        let node = self.scenario.brokers + 1;
        if !self.faults_over && !self.nodes.contains_key(&node) {
            self.add_node(node, false);
            self.later(Duration::ZERO, NemesisEvent::Start { node, life: self.life(node) });
        }
    }

    /// Unregisters a broker, while it runs or after it was killed. It keeps its replicas, and
    /// registers again later as a broker that the cluster does not know.
    pub(super) fn unregister_some_broker(&mut self) {
        if self.faults_over {
            return;
        }
        let wait = self.env.millis(700, 4000);
        self.later(wait, NemesisEvent::Unregister);
        let nodes: Vec<i32> = self.nodes.keys().copied().collect();
        let Some(node) = self.env.choose(&nodes).copied() else { return };
        let Some(broker_epoch) = self.observer.image().broker_epoch(BrokerId(node)) else { return };
        if !self.may_lose_replicas(node) {
            return;
        }
        if self.is_up(node) && self.env.one_in(2) {
            self.kill(node);
            let (wait, life) = (self.env.millis(300, 4000), self.life(node));
            self.later(wait, NemesisEvent::Start { node, life });
        }
        let request = KafkaRequest::UnregisterBroker(UnregisterBrokerRequest { broker_id: node });
        let Some(messenger) = self.administer(request) else { return };
        self.env.trace.note(self.env.now(), "unregister", &[node.into(), messenger.into()]);
        self.env.trace.say(self.env.now(), || format!("broker {node} is unregistered by way of {messenger}"));
        self.unregistering.insert(node, (broker_epoch, self.env.now()));
    }

    /// Sends an administrator's request through some running broker, and returns that broker.
    pub(super) fn administer(&mut self, request: KafkaRequest) -> Option<i32> {
        let up = self.nodes.iter().filter(|(_, node)| node.process.is_some() && node.backlog.is_none());
        let messenger = *self.env.choose(&Vec::from_iter(up.map(|(id, _)| *id)))?;
        self.nodes.get_mut(&messenger)?.process.as_mut()?.broker.administer(request, &mut self.env);
        Some(messenger)
    }
}
