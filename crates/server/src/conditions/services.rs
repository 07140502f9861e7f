//! HTTP listeners that a node was told to run, but does not.

use raftsman_conditions::table::{API_DOWN, MONITORING_DOWN};
use raftsman_conditions::{Condition, NodeConditions};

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
