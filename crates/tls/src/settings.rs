//! Kafka's `ssl.*` settings, which have the same names for nodes and for clients.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use raftsman_settings::node;
use rustls::crypto::{CryptoProvider, ring};
use rustls::version::{TLS12, TLS13};
use rustls::{SupportedCipherSuite, SupportedProtocolVersion};

use crate::error::TlsError;
use crate::mapping::MappingRules;
use crate::provider::ring_provider;

pub(crate) const KEYSTORE_LOCATION: &str = node::SSL_KEYSTORE_LOCATION.name();
pub(crate) const KEYSTORE_PASSWORD: &str = node::SSL_KEYSTORE_PASSWORD.name();
pub(crate) const KEYSTORE_KEY: &str = node::SSL_KEYSTORE_KEY.name();
pub(crate) const KEYSTORE_CHAIN: &str = node::SSL_KEYSTORE_CERTIFICATE_CHAIN.name();
pub(crate) const KEY_PASSWORD: &str = node::SSL_KEY_PASSWORD.name();
pub(crate) const TRUSTSTORE_LOCATION: &str = node::SSL_TRUSTSTORE_LOCATION.name();
pub(crate) const TRUSTSTORE_PASSWORD: &str = node::SSL_TRUSTSTORE_PASSWORD.name();
pub(crate) const TRUSTSTORE_CERTIFICATES: &str = node::SSL_TRUSTSTORE_CERTIFICATES.name();
pub(crate) const CLIENT_AUTH: &str = node::SSL_CLIENT_AUTH.name();
const PROTOCOLS: &str = node::SSL_ENABLED_PROTOCOLS.name();
const SUITES: &str = node::SSL_CIPHER_SUITES.name();
const IDENTIFICATION: &str = node::SSL_ENDPOINT_IDENTIFICATION_ALGORITHM.name();
const MAPPING_RULES: &str = node::SSL_PRINCIPAL_MAPPING_RULES.name();

pub(crate) const JVM_TRUSTSTORE: &str = "-Djavax.net.ssl.trustStore";
const JVM_TRUSTSTORE_PASSWORD: &str = "-Djavax.net.ssl.trustStorePassword";
const JVM_REVOCATION: &str = "-Dcom.sun.net.ssl.checkRevocation";

const STORE_TYPES: &[&str] = &["JKS", "PKCS12", "PEM"];

/// Settings that select a Java implementation, each with the values that match Raftsman's behavior.
const JAVA_CHOICES: [(&str, &[&str]); 8] = [
    (node::SSL_KEYSTORE_TYPE.name(), STORE_TYPES),
    (node::SSL_TRUSTSTORE_TYPE.name(), STORE_TYPES),
    (node::SSL_PROTOCOL.name(), &["TLSv1.3", "TLSv1.2", "TLS", "SSL"]),
    (node::SSL_KEYMANAGER_ALGORITHM.name(), &["SunX509", "NewSunX509", "PKIX"]),
    (node::SSL_TRUSTMANAGER_ALGORITHM.name(), &["PKIX", "SunPKIX", "SunX509", "X509", "X.509"]),
    (node::SSL_PROVIDER.name(), &["SunJSSE"]),
    (node::SSL_ENGINE_FACTORY_CLASS.name(), &["org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"]),
    (node::SECURITY_PROVIDERS.name(), &[]),
];

/// Whether a listener asks its clients for certificates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ClientAuth {
    #[default]
    None,
    Requested,
    Required,
}

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Secret(pub String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Source {
    File(PathBuf),
    /// PEM text from the settings.
    Text(Secret),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StoreSettings {
    /// The setting that names the store.
    pub setting: &'static str,
    pub source: Source,
    pub password: Option<Secret>,
    pub password_setting: &'static str,
    pub key_password: Option<Secret>,
}

impl fmt::Display for StoreSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.source {
            Source::File(path) => write!(f, "{}={}", self.setting, path.display()),
            Source::Text(_) => f.write_str(self.setting),
        }
    }
}

/// The TLS settings of a listener or a client. The default is what an empty file gives.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TlsSettings {
    pub(crate) keystore: Option<StoreSettings>,
    /// Without one, a client trusts the operating system's CAs, and a listener cannot verify clients.
    pub(crate) truststore: Option<StoreSettings>,
    client_auth: ClientAuth,
    /// The option that asks for revocation checks, if it is on.
    pub(crate) revocation: Option<&'static str>,
    /// The Java names of the cipher suites that the settings allow. An empty list allows all suites.
    suites: Vec<String>,
    /// The entries of `ssl.cipher.suites` that are not supported.
    pub(crate) unsupported_suites: Vec<String>,
    pub(crate) accepts_any_host: bool,
    pub(crate) mapping_rules: MappingRules,
    pub(crate) allows_dn_changes: bool,
    pub(crate) allows_san_changes: bool,
    pub(crate) is_between_nodes: bool,
}

impl TlsSettings {
    /// The keys that [`TlsSettings::read`] acts on or rejects. Those with `-D` are options of the JVM.
    pub const KEYS: &[&str] = &[
        KEYSTORE_LOCATION,
        KEYSTORE_PASSWORD,
        KEYSTORE_KEY,
        KEYSTORE_CHAIN,
        KEY_PASSWORD,
        TRUSTSTORE_LOCATION,
        TRUSTSTORE_PASSWORD,
        TRUSTSTORE_CERTIFICATES,
        CLIENT_AUTH,
        PROTOCOLS,
        SUITES,
        IDENTIFICATION,
        MAPPING_RULES,
        node::SSL_ALLOW_DN_CHANGES.name(),
        node::SSL_ALLOW_SAN_CHANGES.name(),
        JVM_TRUSTSTORE,
        JVM_TRUSTSTORE_PASSWORD,
        JVM_REVOCATION,
        JAVA_CHOICES[0].0,
        JAVA_CHOICES[1].0,
        JAVA_CHOICES[2].0,
        JAVA_CHOICES[3].0,
        JAVA_CHOICES[4].0,
        JAVA_CHOICES[5].0,
        JAVA_CHOICES[6].0,
        JAVA_CHOICES[7].0,
    ];

    /// Parses the settings without reading any file. `lookup` must return the value that is set for a key, even if that
    /// value is empty.
    pub fn read(lookup: impl Fn(&str) -> Option<String>) -> Result<TlsSettings, TlsError> {
        let values = Values(&lookup);
        for (key, known) in JAVA_CHOICES {
            values.choice(key, known)?;
        }
        let is_true = |key| Ok::<_, TlsError>(values.choice(key, &["true", "false"])? == Some("true"));
        values.choice(IDENTIFICATION, &["https", "ldaps"])?;
        let rules = lookup(MAPPING_RULES).map(|rules| MappingRules::parse(&rules)).transpose();
        Ok(TlsSettings {
            keystore: values.keystore()?,
            truststore: values.truststore()?,
            client_auth: match values.choice(CLIENT_AUTH, &["required", "requested", "none"])? {
                Some("required") => ClientAuth::Required,
                Some("requested") => ClientAuth::Requested,
                _ => ClientAuth::None,
            },
            revocation: values
                .text(JVM_REVOCATION)
                .filter(|it| it.eq_ignore_ascii_case("true"))
                .map(|_| JVM_REVOCATION),
            suites: values.suites()?,
            unsupported_suites: values.list(SUITES).into_iter().filter(|name| !is_supported(name)).collect(),
            accepts_any_host: lookup(IDENTIFICATION).is_some_and(|algorithm| algorithm.trim().is_empty()),
            mapping_rules: rules.map_err(|error| error.about(MAPPING_RULES))?.unwrap_or_default(),
            allows_dn_changes: is_true(node::SSL_ALLOW_DN_CHANGES.name())?,
            allows_san_changes: is_true(node::SSL_ALLOW_SAN_CHANGES.name())?,
            is_between_nodes: false,
        })
    }

    /// Marks the settings as those of a listener to which other nodes connect with the same settings. A reload is then
    /// rejected if the new keystore and truststore would make the nodes reject each other.
    #[must_use]
    pub fn between_nodes(self) -> TlsSettings {
        TlsSettings { is_between_nodes: true, ..self }
    }

    pub fn client_auth(&self) -> ClientAuth {
        self.client_auth
    }

    /// The truststore, if a JVM option names it and its file does not exist.
    pub(crate) fn missing_jvm_truststore(&self) -> Option<&StoreSettings> {
        let is_missing =
            |source: &Source| matches!(source, Source::File(path) if matches!(path.try_exists(), Ok(false)));
        self.truststore.as_ref().filter(|store| store.setting == JVM_TRUSTSTORE && is_missing(&store.source))
    }

    /// Returns a crypto provider with only the allowed cipher suites, and the TLS versions that these suites belong to.
    pub(crate) fn provider(&self) -> (Arc<CryptoProvider>, Vec<&'static SupportedProtocolVersion>) {
        let mut provider = ring_provider();
        provider.cipher_suites.retain(|suite| self.suites.is_empty() || self.suites.contains(&java_name(suite)));
        let mut versions = vec![&TLS13, &TLS12];
        versions.retain(|version| provider.cipher_suites.iter().any(|suite| suite.version() == *version));
        (Arc::new(provider), versions)
    }
}

fn java_name(suite: &SupportedCipherSuite) -> String {
    format!("{:?}", suite.suite()).replace("TLS13_", "TLS_")
}

/// A signaling value (SCSV) is not a cipher suite, so nothing is lost without it.
fn is_supported(name: &str) -> bool {
    name.ends_with("_SCSV") || ring::ALL_CIPHER_SUITES.iter().any(|suite| java_name(suite) == name)
}

struct Values<'a>(&'a dyn Fn(&str) -> Option<String>);

impl Values<'_> {
    /// Kafka trims all values, passwords too.
    fn text(&self, key: &str) -> Option<String> {
        self.0(key).map(|value| value.trim().to_owned()).filter(|value| !value.is_empty())
    }

    fn list(&self, key: &str) -> Vec<String> {
        let text = self.text(key).unwrap_or_default();
        text.split(',').map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect()
    }

    fn choice(&self, key: &str, known: &[&'static str]) -> Result<Option<&'static str>, TlsError> {
        let Some(value) = self.text(key) else { return Ok(None) };
        match known.iter().find(|known| known.eq_ignore_ascii_case(&value)) {
            Some(known) => Ok(Some(known)),
            None if known.is_empty() => {
                Err(TlsError::new(format!("{key}={value} cannot be honoured, as Java classes are not run; remove it")))
            }
            None => Err(TlsError::new(format!("{key}={value} is not supported; use {}", known.join(" or ")))),
        }
    }

    fn keystore(&self) -> Result<Option<StoreSettings>, TlsError> {
        let text = match (self.text(KEYSTORE_KEY), self.text(KEYSTORE_CHAIN)) {
            (Some(key), Some(chain)) => Some(format!("{key}\n{chain}")),
            (None, None) => None,
            _ => {
                return Err(TlsError::new(format!("{KEYSTORE_KEY} and {KEYSTORE_CHAIN} require each other; set both")));
            }
        };
        let store = self.store(KEYSTORE_LOCATION, (KEYSTORE_KEY, text), KEYSTORE_PASSWORD)?;
        Ok(store.map(|store| StoreSettings { key_password: self.text(KEY_PASSWORD).map(Secret), ..store }))
    }

    fn truststore(&self) -> Result<Option<StoreSettings>, TlsError> {
        let text = self.text(TRUSTSTORE_CERTIFICATES);
        match self.store(TRUSTSTORE_LOCATION, (TRUSTSTORE_CERTIFICATES, text), TRUSTSTORE_PASSWORD)? {
            None if self.text(JVM_TRUSTSTORE).is_some() => {
                self.store(JVM_TRUSTSTORE, (TRUSTSTORE_CERTIFICATES, None), JVM_TRUSTSTORE_PASSWORD)
            }
            store => Ok(store),
        }
    }

    fn store(
        &self,
        location: &'static str,
        (inline, text): (&'static str, Option<String>),
        password_setting: &'static str,
    ) -> Result<Option<StoreSettings>, TlsError> {
        let password = self.text(password_setting).map(Secret);
        let (setting, source) = match (self.text(location), text) {
            (Some(_), Some(_)) => return Err(TlsError::new(format!("{location} and {inline} are both set; keep one"))),
            (Some(path), None) if path.contains("-----BEGIN") => {
                return Err(TlsError::new(format!("{location} takes the name of a file; PEM text goes into {inline}")));
            }
            (Some(path), None) => (location, Source::File(path.into())),
            (None, Some(text)) => (inline, Source::Text(Secret(text))),
            (None, None) if password.is_some() => {
                return Err(TlsError::new(format!("{password_setting} is set without a store; set {location}, too")));
            }
            (None, None) => return Ok(None),
        };
        Ok(Some(StoreSettings { setting, source, password, password_setting, key_password: None }))
    }

    /// Returns the allowed cipher suites. Outdated protocol versions and suites are often listed beside current ones.
    /// That is not an error, but the outdated ones stay disabled.
    fn suites(&self) -> Result<Vec<String>, TlsError> {
        let (protocols, suites) = (self.list(PROTOCOLS), self.list(SUITES));
        if protocols.is_empty() && suites.is_empty() {
            return Ok(Vec::new());
        }
        let known = ["TLSV1.3", "TLSV1.2", "TLSV1.1", "TLSV1", "SSLV3", "SSLV2HELLO"];
        if let Some(unknown) = protocols.iter().find(|name| !known.contains(&name.to_ascii_uppercase().as_str())) {
            return Err(TlsError::new(format!("{PROTOCOLS}: {unknown} is unknown; use TLSv1.2 or TLSv1.3")));
        }
        let is_enabled = |suite: &&SupportedCipherSuite| {
            let version = if suite.version() == &TLS13 { "TLSv1.3" } else { "TLSv1.2" };
            protocols.is_empty() || protocols.iter().any(|name| name.eq_ignore_ascii_case(version))
        };
        let possible: Vec<String> = ring::ALL_CIPHER_SUITES.iter().filter(is_enabled).map(java_name).collect();
        if possible.is_empty() {
            return Err(TlsError::new(format!("{PROTOCOLS} has only outdated versions; add TLSv1.2 or TLSv1.3")));
        }
        let left: Vec<String> =
            possible.iter().filter(|name| suites.is_empty() || suites.contains(name)).cloned().collect();
        if left.is_empty() {
            let possible = possible.join(", ");
            return Err(TlsError::new(format!("{SUITES} has no suite that is supported; add one of {possible}")));
        }
        Ok(left)
    }
}
