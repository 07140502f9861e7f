//! Converts keystores and truststores to inline PEM settings, for a client that runs on a machine without the files.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::settings::{JVM_TRUSTSTORE, KEYSTORE_CHAIN, KEYSTORE_KEY, TRUSTSTORE_CERTIFICATES};
use crate::store::{self, KeyEntry};
use crate::{TlsError, TlsSettings};

/// The longest string in Kafka's protocol.
const MAX_VALUE_BYTES: usize = i16::MAX as usize;

impl TlsSettings {
    /// Replaces the locations and passwords of the stores in `properties` with their unencrypted
    /// contents. A store that is too large for a setting keeps its location.
    ///
    /// # Errors
    /// A store cannot be read.
    pub fn inline_stores(&self, properties: &mut BTreeMap<String, String>) -> Result<(), TlsError> {
        let mut replace = |prefixes: &[&str], values: &[(&str, String)]| {
            if values.iter().all(|(_, value)| value.len() <= MAX_VALUE_BYTES) {
                properties.retain(|key, _| !prefixes.iter().any(|prefix| key.starts_with(prefix)));
                properties.extend(values.iter().map(|(key, value)| ((*key).to_owned(), value.clone())));
            }
        };
        if let Some(settings) = &self.truststore {
            let trusted = store::trusted(&store::read(settings)?, settings).map_err(|error| error.about(settings))?;
            let text = certificates(&trusted);
            // Without a location in `properties`, the client would trust the system's CAs instead.
            if text.len() > MAX_VALUE_BYTES && settings.setting == JVM_TRUSTSTORE {
                return Err(
                    TlsError::new("the store is too large to send; set ssl.truststore.location").about(settings)
                );
            }
            replace(&["ssl.truststore."], &[(TRUSTSTORE_CERTIFICATES, text)]);
        }
        if let Some(settings) = &self.keystore {
            let entries = store::keys(&store::read(settings)?, settings).map_err(|error| error.about(settings))?;
            let keys = entries.iter().map(key).collect();
            let chains = entries.iter().map(|entry| certificates(&entry.certificates)).collect();
            replace(&["ssl.keystore.", "ssl.key."], &[(KEYSTORE_KEY, keys), (KEYSTORE_CHAIN, chains)]);
        }
        Ok(())
    }
}

fn key(entry: &KeyEntry) -> String {
    let label = match entry.key {
        PrivateKeyDer::Pkcs1(_) => "RSA PRIVATE KEY",
        PrivateKeyDer::Sec1(_) => "EC PRIVATE KEY",
        _ => "PRIVATE KEY",
    };
    block(label, entry.key.secret_der())
}

fn certificates(all: &[CertificateDer<'_>]) -> String {
    all.iter().map(|der| block("CERTIFICATE", der)).collect()
}

fn block(label: &str, der: &[u8]) -> String {
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", STANDARD.encode(der))
}
