//! Node maintenance (a Raftsman extension).

use std::fmt;
use std::time::Duration;

use raftsman_env::runtime::BoxFuture;
use raftsman_protocol::messages::alter_maintenance::{AlterMaintenanceRequest, AlterMaintenanceResponse};

use crate::connection::check;
use crate::{Client, ClientError};

/// Longer than a broker waits for the active controller.
const TIMEOUT: Duration = Duration::from_secs(35);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MaintenanceAction {
    Start,
    /// Only asks whether the node can be stopped now.
    Check,
    Stop,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MaintenanceTarget {
    Node(i32),
    /// All brokers with this `broker.rack`.
    Rack(String),
}

impl fmt::Display for MaintenanceTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MaintenanceTarget::Node(id) => write!(f, "node {id}"),
            MaintenanceTarget::Rack(rack) => write!(f, "rack {rack}"),
        }
    }
}

impl Client {
    /// Starts, checks or ends the maintenance of a node or rack. Each action may be repeated.
    ///
    /// # Errors
    /// The cluster rejected the request, or no controller responded. In the latter case, the change may have been made.
    pub fn alter_maintenance(
        &self,
        target: &MaintenanceTarget,
        action: MaintenanceAction,
    ) -> BoxFuture<'_, Result<AlterMaintenanceResponse, ClientError>> {
        let action = match action {
            MaintenanceAction::Start => "start",
            MaintenanceAction::Check => "check",
            MaintenanceAction::Stop => "stop",
        };
        let what = format!("maintenance of {target}");
        let (node_id, rack) = match target {
            MaintenanceTarget::Node(id) => (*id, None),
            MaintenanceTarget::Rack(rack) => (-1, Some(rack.clone().into())),
        };
        Box::pin(async move {
            let (what, request) = (&what, &AlterMaintenanceRequest { node_id, action: action.into(), rack });
            let ask = move || async move {
                let connection = self.connection_at_level(5, "maintenance").await?;
                let response = connection.request_slow(request, 0, TIMEOUT).await?;
                check(response.error_code, response.error_message.as_deref(), || what.clone())?;
                Ok(response)
            };
            self.retried(what, ask).await
        })
    }
}
