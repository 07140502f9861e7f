use std::sync::Arc;

use raftsman_net::ListenerSecurity;

/// What a listener does before Kafka's protocol begins (`listener.security.protocol.map`).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[repr(i16)]
pub enum SecurityProtocol {
    /// Nothing.
    #[default]
    Plaintext = 0,
    /// TLS.
    Ssl = 1,
    /// SASL without TLS.
    SaslPlaintext = 2,
    /// SASL inside TLS.
    SaslSsl = 3,
}

impl SecurityProtocol {
    /// Kafka's number for it, as in broker registrations.
    pub fn code(self) -> i16 {
        self as i16
    }

    /// The protocol of a name in upper case, like `SASL_SSL`.
    pub fn from_name(name: &str) -> Option<SecurityProtocol> {
        match name {
            "PLAINTEXT" => Some(SecurityProtocol::Plaintext),
            "SSL" => Some(SecurityProtocol::Ssl),
            "SASL_PLAINTEXT" => Some(SecurityProtocol::SaslPlaintext),
            "SASL_SSL" => Some(SecurityProtocol::SaslSsl),
            _ => None,
        }
    }

    pub fn has_tls(self) -> bool {
        matches!(self, SecurityProtocol::Ssl | SecurityProtocol::SaslSsl)
    }

    pub fn has_sasl(self) -> bool {
        matches!(self, SecurityProtocol::SaslPlaintext | SecurityProtocol::SaslSsl)
    }
}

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
