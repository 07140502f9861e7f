use std::sync::Arc;

use raftsman_tls::ServerTls;
use raftsman_types::Principal;
use tokio::sync::watch;

use crate::provisional::ProvisionalAuth;
use crate::sasl::SaslServer;

/// What a listener requires before its protocol begins: first TLS, then SASL. The default is
/// PLAINTEXT.
#[derive(Debug, Clone, Default)]
pub struct ListenerSecurity {
    pub tls: Option<Arc<ServerTls>>,
    pub sasl: Option<Arc<SaslServer>>,
    /// A weaker protocol that is accepted as well, while a running cluster is being closed.
    pub previous: Option<PreviousProtocol>,
    /// The principal of clients that would be anonymous.
    pub principal: Option<Principal>,
    /// Logins wait until this is true, so that no user is refused because the metadata is old.
    pub knows_users: Option<watch::Receiver<bool>>,
    /// Set on a controller's listener, whose connections cannot wait for the metadata.
    pub provisional: Option<ProvisionalAuth>,
}

/// The protocols that a listener can accept beside its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PreviousProtocol {
    Plaintext,
    /// Only beside SASL_SSL.
    SaslPlaintext,
}

impl ListenerSecurity {
    /// Whether the listener has neither TLS nor SASL.
    pub fn is_open(&self) -> bool {
        self.tls.is_none() && self.sasl.is_none()
    }

    /// The principal of a client without a login and without a certificate.
    pub fn default_principal(&self) -> Principal {
        self.principal.clone().unwrap_or_else(Principal::anonymous)
    }
}
