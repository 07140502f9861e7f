//! Listeners that a node was told to run, but does not.

use raftsman_conditions::table::{API_DOWN, MONITORING_DOWN, SETTING_IGNORED};
use raftsman_conditions::{Condition, NodeConditions};
use raftsman_config::ServerConfig;

use crate::node_security::NodeSecurity;

#[derive(Debug, Clone, Copy)]
pub(crate) enum Service {
    Health,
    Console,
    Registry,
    Proxy,
}

impl Service {
    pub fn name(self) -> &'static str {
        match self {
            Service::Health => "probes and metrics",
            Service::Console => "console",
            Service::Registry => "schema registry",
            Service::Proxy => "REST proxy",
        }
    }

    /// Lasts until the node restarts, because nothing else starts the service.
    pub fn report_down(self, conditions: &NodeConditions, node: i32, why: &str) {
        let kind = match self {
            Service::Health | Service::Console => &MONITORING_DOWN,
            Service::Registry | Service::Proxy => &API_DOWN,
        };
        conditions.raise(self.name(), Condition::new(kind, format!("node {node} serves no {}: {why}", self.name())));
    }
}

/// Reports the secondary controller listeners that stay closed, because their security settings are unusable.
pub(crate) fn report_closed_listeners(conditions: &NodeConditions, config: &ServerConfig, security: &NodeSecurity) {
    let names = config.listeners.secondary_controllers.iter().map(|(listener, _)| &listener.name);
    for name in names.filter(|name| !security.listeners.contains_key(*name)) {
        let message = format!("node {}: the controller listener {name} stays closed", config.node_id);
        let remedy = "Correct the security settings that the node's log names at startup, and restart the node";
        conditions.raise(name, Condition::new(&SETTING_IGNORED, message).with_remedy(remedy));
    }
}
