use std::sync::Arc;

use raftsman_net::{ListenerSecurity, SecurityProtocol};

/// A listener's name, advertised address and security settings.
#[derive(Debug, Clone)]
pub struct ListenerConfig {
    /// The listener name, for example `PLAINTEXT`.
    pub name: Arc<str>,
    pub advertised_host: Arc<str>,
    /// The advertised port. If it is 0, the port of the bound socket is advertised.
    pub advertised_port: u16,
    pub security_protocol: SecurityProtocol,
    /// The listener's TLS and SASL configuration.
    pub security: ListenerSecurity,
}
