//! PKCS#12, the format of `keytool` since Java 9 and of `openssl pkcs12`.

use p12_keystore::error::Error;
use p12_keystore::{CertificateBag, Pkcs12Archive, PrivateKeyBag};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::der::{EXPLICIT, INTEGER, OCTET_STRING, OID, SEQUENCE, wrap};
use super::{KeyEntry, Password};
use crate::error::TlsError;

/// 1.2.840.113549.1.7.1
const DATA: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 7, 1];
/// 1.2.840.113549.1.12.10.1.2
const ENCRYPTED_KEY_BAG: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 12, 10, 1, 2];

/// Returns the trusted certificates. OpenSSL does not mark certificates as trusted, so in a store without keys, all
/// certificates are trusted.
pub(super) fn trusted(bytes: &[u8], password: Password<'_>) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let archive = open(bytes, password)?;
    let is_trusted = |bag: &&CertificateBag| archive.keys.is_empty() || bag.trusted || bag.local_key_id.is_some();
    Ok(archive.certs.iter().filter(is_trusted).map(certificate).collect())
}

/// The keys in the order of their aliases.
pub(super) fn keys(bytes: &[u8], password: Password<'_>) -> Result<Vec<KeyEntry>, TlsError> {
    let mut archive = open(bytes, password)?;
    archive.keys.sort_by(|a, b| a.friendly_name.cmp(&b.friendly_name));
    let entry = |key: &PrivateKeyBag| {
        let mut bags: Vec<&CertificateBag> = archive.certs.iter().collect();
        bags.sort_by_key(|bag| bag.local_key_id.as_ref() != key.local_key_id.as_ref().map(|id| &id.0));
        KeyEntry { key: private_key(key), certificates: bags.into_iter().map(certificate).collect() }
    };
    Ok(archive.keys.iter().map(entry).collect())
}

/// Decrypts a PKCS#8 key. Java allows such a key to be encrypted with the ciphers of PKCS#12, but our library supports
/// those ciphers only for whole stores. The key is therefore wrapped in a PKCS#12 store first.
pub(super) fn decrypt_key(encrypted: &[u8], password: Password<'_>) -> Result<PrivateKeyDer<'static>, TlsError> {
    let typed = |oid: &[u8], value: &[u8]| wrap(SEQUENCE, &[&wrap(OID, &[oid]), &wrap(EXPLICIT, &[value])]);
    let list_of = |item: &[u8]| typed(DATA, &wrap(OCTET_STRING, &[&wrap(SEQUENCE, &[item])]));
    let store = wrap(SEQUENCE, &[&wrap(INTEGER, &[&[3]]), &list_of(&list_of(&typed(ENCRYPTED_KEY_BAG, encrypted)))]);
    match Pkcs12Archive::from_pkcs12(&store, password.text.unwrap_or_default()) {
        Ok(archive) => archive.keys.first().map(private_key).ok_or_else(|| password.rejected("the key")),
        Err(Error::UnsupportedEncryptionScheme | Error::InvalidParameters | Error::DerError(_)) => Err(outdated_key()),
        Err(_) => Err(password.rejected("the key")),
    }
}

pub(super) fn outdated_key() -> TlsError {
    TlsError::new("the key's encryption is not supported; convert it with openssl pkcs8 -topk8 -v2 aes256")
}

fn open(bytes: &[u8], password: Password<'_>) -> Result<Pkcs12Archive, TlsError> {
    Pkcs12Archive::from_pkcs12(bytes, password.text.unwrap_or_default()).map_err(|error| match error {
        Error::MacError(_) => password.rejected("the store"),
        Error::Pkcs5Error(_) | Error::UnpadError | Error::InvalidPrivateKey => {
            password.rejected("an entry, which must have the store's password,")
        }
        _ => TlsError::new(format!(
            "the PKCS#12 file is incomplete or of an unsupported kind ({error}); copy it again, or rewrite it with \
             keytool -importkeystore"
        )),
    })
}

fn certificate(bag: &CertificateBag) -> CertificateDer<'static> {
    bag.cert.as_der().to_vec().into()
}

fn private_key(bag: &PrivateKeyBag) -> PrivateKeyDer<'static> {
    PrivateKeyDer::Pkcs8(bag.key.as_der().to_vec().into())
}
