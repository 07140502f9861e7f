use std::sync::Arc;

use rustls::ClientConfig;
use rustls::client::Resumption;
use rustls::pki_types::ServerName;

use crate::certificate::without_brackets;
use crate::error::TlsError;
use crate::identity::Identities;
use crate::reload::{Inputs, Reloadable};
use crate::settings::TlsSettings;
use crate::trust::ServerVerifier;
use crate::validity::Validity;

/// The client side of TLS, for a node or a tool.
#[derive(Debug)]
pub struct ClientTls(Reloadable<ClientConfig>);

impl ClientTls {
    /// Reads the keystore and the truststore, which blocks. `label` is the prefix of this client's log messages.
    pub fn new(label: &str, settings: TlsSettings) -> Result<ClientTls, TlsError> {
        if let Some(store) = settings.missing_jvm_truststore() {
            tracing::warn!("{label}: {store} does not exist, so the system's CAs are trusted, as in Java");
        }
        Reloadable::new(label, without_missing_jvm_truststore(settings), build).map(ClientTls)
    }

    /// Returns the settings to use for a reload. If a truststore was read and its file has disappeared since, the
    /// client must not fall back to the system's CAs.
    fn for_reload(&self, settings: &TlsSettings) -> TlsSettings {
        match self.0.current().inputs.settings.truststore {
            Some(_) => settings.clone(),
            None => without_missing_jvm_truststore(settings.clone()),
        }
    }

    /// The configuration for a new connection.
    pub fn config(&self) -> Arc<ClientConfig> {
        self.0.current().config.clone()
    }

    /// Whether the client has a certificate to authenticate with.
    pub fn has_certificate(&self) -> bool {
        self.config().client_auth_cert_resolver.has_certs()
    }

    /// The name that the server's certificate must have, for a host name or an address.
    pub fn server_name(&self, host: &str) -> Result<ServerName<'static>, TlsError> {
        // Strip the zone of an IPv6 address, because certificates never include a zone.
        let name = without_brackets(host).split('%').next().unwrap_or_default();
        ServerName::try_from(name.to_owned())
            .map_err(|_| TlsError::new(format!("{host} is neither a host name nor an address, which TLS needs")))
    }

    /// Like [`crate::ServerTls::check_replacement`].
    pub fn check_replacement(&self, settings: &TlsSettings) -> Result<(), TlsError> {
        self.0.replacement(&self.for_reload(settings)).map(drop)
    }

    /// Like [`crate::ServerTls::reload_failure`].
    pub fn reload_failure(&self) -> Option<TlsError> {
        self.0.reload_failure()
    }

    /// Like [`crate::ServerTls::validities`].
    pub fn validities(&self) -> Vec<Validity> {
        self.0.current().validities()
    }

    /// Like [`crate::ServerTls::reload_if_changed`].
    pub fn reload_if_changed(&self, settings: &TlsSettings) -> bool {
        self.0.reload_if_changed(&self.for_reload(settings))
    }
}

fn without_missing_jvm_truststore(mut settings: TlsSettings) -> TlsSettings {
    if settings.missing_jvm_truststore().is_some() {
        settings.truststore = None;
    }
    settings
}

fn build(inputs: &Inputs, identities: Arc<Identities>) -> Result<ClientConfig, TlsError> {
    let verifier = ServerVerifier { trust: inputs.trust()?, accepts_any_host: inputs.settings.accepts_any_host };
    client_config(&inputs.settings, verifier, identities)
}

pub(crate) fn client_config(
    settings: &TlsSettings,
    verifier: ServerVerifier,
    identities: Arc<Identities>,
) -> Result<ClientConfig, TlsError> {
    let (provider, versions) = settings.provider();
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&versions)
        .map_err(|error| TlsError::new(error.to_string()))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_client_cert_resolver(identities);
    config.resumption = Resumption::disabled();
    Ok(config)
}
