use std::sync::Arc;

use raftsman_tls::ServerTls;
use raftsman_types::Principal;
use tokio::sync::watch;

use crate::provisional::ProvisionalAuth;
use crate::sasl::SaslServer;

/// The security that a listener requires before it serves requests: first TLS, then SASL. The default requires neither
/// (PLAINTEXT).
#[derive(Debug, Clone, Default)]
pub struct ListenerSecurity {
    pub tls: Option<Arc<ServerTls>>,
    pub sasl: Option<Arc<SaslServer>>,
    /// A weaker security protocol that the listener also accepts while its clients migrate to TLS or SASL.
    pub previous: Option<PreviousProtocol>,
    /// The principal for clients that do not authenticate. `None` means `User:ANONYMOUS`.
    pub principal: Option<Principal>,
    /// Becomes true once the node has loaded the current user credentials from the metadata. SASL authentication waits
    /// for that, so that no user is rejected because of stale metadata.
    pub knows_users: Option<watch::Receiver<bool>>,
    /// Lets a starting controller authenticate peers against the possibly stale credentials on its disk. It cannot wait
    /// for current credentials, because it gets them from those peers. Set only on the controller listener.
    pub provisional: Option<ProvisionalAuth>,
}

/// A weaker security protocol that a listener still accepts while its clients migrate to TLS or SASL.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PreviousProtocol {
    Plaintext,
    /// SASL without TLS. Valid only on a SASL_SSL listener.
    SaslPlaintext,
}

impl ListenerSecurity {
    /// Whether the listener has neither TLS nor SASL.
    pub fn is_open(&self) -> bool {
        self.tls.is_none() && self.sasl.is_none()
    }

    /// Whether every client has to authenticate, with SASL or a certificate.
    pub fn requires_authentication(&self) -> bool {
        self.previous != Some(PreviousProtocol::Plaintext)
            && (self.sasl.is_some() || self.tls.as_ref().is_some_and(|tls| tls.requires_client_certificates()))
    }

    /// The principal of a client that uses neither SASL nor a certificate.
    pub fn default_principal(&self) -> Principal {
        self.principal.clone().unwrap_or_else(Principal::anonymous)
    }
}

/// Kafka's security protocol: whether a listener uses TLS, SASL, both or neither (`listener.security.protocol.map`).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[repr(i16)]
pub enum SecurityProtocol {
    /// Neither TLS nor SASL.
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
    /// Kafka's ID of the protocol, as in broker registrations.
    pub fn code(self) -> i16 {
        self as i16
    }

    /// Parses an uppercase name, such as `SASL_SSL`.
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
