use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use rustls::ServerConfig;
use rustls::pki_types::CertificateDer;
use rustls::server::NoServerSessionStorage;
use tokio::sync::watch;

use crate::certificate::Certificate;
use crate::error::TlsError;
use crate::identity::Identities;
use crate::reload::{Inputs, Reloadable};
use crate::settings::{
    CLIENT_AUTH, ClientAuth, KEYSTORE_CHAIN, KEYSTORE_KEY, KEYSTORE_LOCATION, TRUSTSTORE_LOCATION, TlsSettings,
};
use crate::trust::ClientVerifier;
use crate::validity::Validity;

/// The server side of TLS for one listener.
#[derive(Debug)]
pub struct ServerTls {
    stores: Reloadable<ServerConfig>,
    is_current: watch::Sender<bool>,
}

impl ServerTls {
    /// Reads the keystore and the truststore, which blocks. `label` is the prefix of this listener's log messages.
    pub fn new(label: &str, settings: TlsSettings) -> Result<ServerTls, TlsError> {
        Ok(ServerTls { stores: Reloadable::new(label, settings, build)?, is_current: watch::Sender::new(true) })
    }

    /// Pass false while the cluster metadata is not loaded, because its dynamic settings may specify another
    /// truststore.
    pub fn set_current(&self, is_current: bool) {
        self.is_current.send_replace(is_current);
    }

    /// Waits until client certificates can be verified against the right truststore.
    pub async fn wait_until_current(&self) {
        // `self` has the sender, so the channel stays open.
        let _ = self.is_current.subscribe().wait_for(|is_current| *is_current).await;
    }

    /// The configuration for a new connection.
    pub fn config(&self) -> Arc<ServerConfig> {
        self.stores.current().config.clone()
    }

    /// Returns the principal name for the certificate chain of a completed handshake, or `None` if the peer presented
    /// no certificate. After an error, the caller must close the connection.
    pub fn peer_principal(&self, chain: Option<&[CertificateDer<'_>]>) -> Result<Option<String>, TlsError> {
        let Some(leaf) = chain.and_then(<[_]>::first) else { return Ok(None) };
        let subject = Certificate::parse(leaf)?.subject_name();
        self.stores.current().inputs.settings.mapping_rules.apply(&subject).map(Some)
    }

    pub fn requires_client_certificates(&self) -> bool {
        self.stores.current().inputs.settings.client_auth() == ClientAuth::Required
    }

    /// The principal name to which this listener would map its own certificate.
    pub fn own_principal(&self) -> Option<String> {
        let current = self.stores.current();
        let subject = current.identities.leaves().next()?.subject_name();
        current.inputs.settings.mapping_rules.apply(&subject).ok()
    }

    /// Rereads the keystore and the truststore, and returns whether changed stores or settings took effect. If the new
    /// ones are unusable, the listener keeps the old ones and logs the reason once.
    pub fn reload_if_changed(&self, settings: &TlsSettings) -> bool {
        self.stores.reload_if_changed(settings)
    }

    /// Why the last [`ServerTls::reload_if_changed`] has kept the old stores. Waits for a running reload.
    pub fn reload_failure(&self) -> Option<TlsError> {
        self.stores.reload_failure()
    }

    /// The certificate in use, followed by its issuers up to the first one in the truststore. Reads no file.
    pub fn validities(&self) -> Vec<Validity> {
        self.stores.current().validities()
    }

    /// Why [`ServerTls::reload_if_changed`] would reject these settings.
    pub fn check_replacement(&self, settings: &TlsSettings) -> Result<(), TlsError> {
        self.stores.replacement(settings).map(drop)
    }

    /// Returns warnings for the log about problems that make handshakes fail, now or soon.
    pub fn warnings(&self, advertised_hosts: &[&str], now: SystemTime) -> Vec<String> {
        let current = self.stores.current();
        let settings = &current.inputs.settings;
        let mut warnings = current.identities.warnings(advertised_hosts, now);
        if settings.client_auth() != ClientAuth::None
            && let Ok(trust) = current.inputs.trust()
        {
            warnings.extend(trust.certificates().filter(Certificate::constrains_names).map(|ca| {
                let effect =
                    if ca.constrains_subjects() { "ignored, as in Kafka" } else { "enforced, unlike in Kafka" };
                format!("the name constraints of the trusted CA {} are {effect}", ca.subject_name())
            }));
        }
        warnings.iter().map(|warning| format!("{}: {warning}", self.stores.label)).collect()
    }

    /// The earliest expiry time among the certificates of the chain.
    pub fn expires_at(&self) -> SystemTime {
        self.stores.current().identities.first_chain().map(|own| own.expires_at()).min().unwrap_or(UNIX_EPOCH)
    }
}

fn build(inputs: &Inputs, identities: Arc<Identities>) -> Result<ServerConfig, TlsError> {
    let settings = &inputs.settings;
    if settings.keystore.is_none() {
        return Err(TlsError::new(format!(
            "TLS needs a key and a certificate; set {KEYSTORE_LOCATION}, or {KEYSTORE_KEY} and {KEYSTORE_CHAIN} \
             (`raftsman secure` makes them)"
        )));
    }
    let (provider, versions) = settings.provider();
    let builder = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&versions)
        .map_err(|error| TlsError::new(error.to_string()))?;
    let builder = match settings.client_auth() {
        ClientAuth::None => builder.with_no_client_auth(),
        _ if settings.truststore.is_none() => {
            return Err(TlsError::new(format!(
                "{CLIENT_AUTH} needs a truststore, or anyone with a certificate from a public CA could authenticate; \
                 set {TRUSTSTORE_LOCATION} to the CA of your clients"
            )));
        }
        auth => {
            let verifier = ClientVerifier::new(inputs.trust()?, auth == ClientAuth::Required);
            builder.with_client_cert_verifier(Arc::new(verifier))
        }
    };
    let mut config = builder.with_cert_resolver(identities);
    // A resumed session would skip the check of the client's certificate, which may have expired.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(config)
}
