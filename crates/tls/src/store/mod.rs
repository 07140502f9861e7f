//! Reads keystores and truststores. The format is detected from the first bytes, regardless of `ssl.*.type`, because
//! current versions of `keytool` write PKCS#12 into files named `.jks`, and Java opens either format.

pub(crate) mod der;
mod jks;
mod pem;
mod pkcs12;

use std::fs::File;
use std::io::{ErrorKind, Read};
use std::path::Path;

use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::error::TlsError;
use crate::settings::{KEYSTORE_LOCATION, Source, StoreSettings};

/// The maximum size of a store. The limit keeps a setting that names the wrong file from exhausting the memory.
const MAX_STORE_BYTES: u64 = 16 << 20;

/// A private key, and the certificates from which its chain is built. The certificate that most likely belongs to the
/// key comes first.
pub(crate) struct KeyEntry {
    pub key: PrivateKeyDer<'static>,
    pub certificates: Vec<CertificateDer<'static>>,
}

#[derive(Clone, Copy)]
struct Password<'a> {
    text: Option<&'a str>,
    setting: &'a str,
}

impl Password<'_> {
    /// The error for a password that did not open `what`.
    fn rejected(self, what: &str) -> TlsError {
        let setting = self.setting;
        TlsError::new(match self.text {
            Some(_) => format!("the password is wrong, or {what} is corrupt; check {setting}"),
            None => format!("{what} needs a password; set {setting}"),
        })
    }
}

fn store_password(store: &StoreSettings) -> Password<'_> {
    Password { text: store.password.as_ref().map(|secret| secret.0.as_str()), setting: store.password_setting }
}

/// Returns the key's password, which defaults to the store's password.
fn key_password(store: &StoreSettings) -> Password<'_> {
    let text = store.key_password.as_ref().or(store.password.as_ref()).map(|secret| secret.0.as_str());
    Password { text, setting: crate::settings::KEY_PASSWORD }
}

enum Format {
    Jks,
    Pkcs12,
    Pem,
    /// A single DER-encoded certificate.
    Certificate,
}

fn format(bytes: &[u8]) -> Result<Format, TlsError> {
    match bytes {
        [] => Err(TlsError::new("the file is empty; write the store into it")),
        [0xfe, 0xed, 0xfe, 0xed, ..] => Ok(Format::Jks),
        [0xce, 0xce, 0xce, 0xce, ..] => {
            Err(TlsError::new("JCEKS is not supported; convert it with keytool -importkeystore -deststoretype PKCS12"))
        }
        [0x30, 0x80..=0x84, ..] if x509_parser::parse_x509_certificate(bytes).is_ok() => Ok(Format::Certificate),
        [0x30, 0x80..=0x84, ..] => Ok(Format::Pkcs12),
        _ => Ok(Format::Pem),
    }
}

pub(crate) fn read(store: &StoreSettings) -> Result<Vec<u8>, TlsError> {
    let bytes = match &store.source {
        Source::Text(text) => Ok(text.0.clone().into_bytes()),
        Source::File(path) if store.setting == KEYSTORE_LOCATION && path.is_dir() => read_directory(path),
        Source::File(path) => read_file(path),
    };
    bytes.map_err(|error| error.about(store))
}

/// Reads a key and its chain from the two files of a TLS Secret of Kubernetes.
fn read_directory(directory: &Path) -> Result<Vec<u8>, TlsError> {
    let part =
        |name| read_file(&directory.join(name)).map_err(|error| error.about(format!("{name} in this directory")));
    Ok([part("tls.key")?, part("tls.crt")?].join(&b'\n'))
}

fn read_file(path: &Path) -> Result<Vec<u8>, TlsError> {
    let mut bytes = Vec::new();
    let problem = match File::open(path).and_then(|file| file.take(MAX_STORE_BYTES).read_to_end(&mut bytes)) {
        Ok(length) if (length as u64) < MAX_STORE_BYTES => return Ok(bytes),
        Ok(_) => "the file is too large for a store; check the path".to_owned(),
        Err(error) if error.kind() == ErrorKind::NotFound => match std::path::absolute(path) {
            Ok(absolute) if path.is_relative() => format!("there is no file {}; check the path", absolute.display()),
            _ => "there is no such file; check the path".to_owned(),
        },
        Err(error) => format!("cannot read the file: {error}; check the path, and the file's owner and mode"),
    };
    Err(TlsError::new(problem))
}

pub(crate) fn keys(bytes: &[u8], store: &StoreSettings) -> Result<Vec<KeyEntry>, TlsError> {
    match format(bytes)? {
        Format::Jks => jks::keys(bytes, store_password(store), key_password(store)),
        Format::Pkcs12 if store.password.is_none() && store.key_password.is_some() => {
            pkcs12::keys(bytes, key_password(store))
        }
        Format::Pkcs12 => pkcs12::keys(bytes, store_password(store)),
        Format::Pem => pem::keys(bytes, key_password(store)),
        Format::Certificate => Ok(Vec::new()),
    }
}

/// The certificates that a store trusts. As in Java, only the first certificate of a key's chain is trusted.
pub(crate) fn trusted(bytes: &[u8], store: &StoreSettings) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    match format(bytes)? {
        Format::Jks => jks::trusted(bytes, store_password(store)),
        Format::Pkcs12 => pkcs12::trusted(bytes, store_password(store)),
        Format::Pem => pem::certificates(bytes),
        Format::Certificate => Ok(vec![bytes.to_vec().into()]),
    }
}

/// How many trusted certificates and keys a JKS file has, without its integrity check. For fuzzing.
pub fn count_jks_entries(bytes: &[u8], key_password: &str) -> (Result<usize, TlsError>, Result<usize, TlsError>) {
    let none = Password { text: None, setting: "" };
    let keys = jks::keys(bytes, none, Password { text: Some(key_password), ..none });
    (jks::trusted(bytes, none).map(|trusted| trusted.len()), keys.map(|keys| keys.len()))
}
