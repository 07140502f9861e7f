use std::sync::Arc;

use raftsman_net::{ListenerSecurity, SecurityProtocol};

/// One listener: its name, what it tells clients to connect to, and its security protocol.
#[derive(Debug, Clone)]
pub struct ListenerConfig {
    /// Its name, for example `PLAINTEXT`.
    pub name: Arc<str>,
    /// The advertised host.
    pub advertised_host: Arc<str>,
    /// The advertised port; 0 takes the port of the bound socket.
    pub advertised_port: u16,
    /// Its security protocol.
    pub security_protocol: SecurityProtocol,
    /// The keys and users for that protocol.
    pub security: ListenerSecurity,
}
