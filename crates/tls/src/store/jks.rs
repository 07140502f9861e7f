//! JKS, Java's own keystore format. A file has a header, entries for keys and trusted certificates, and a SHA-1 digest
//! over the password and all preceding bytes. Only keys are encrypted, so a truststore needs no password.

use ring::digest::{Context, Digest, SHA1_FOR_LEGACY_USE_ONLY, SHA1_OUTPUT_LEN};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::{KeyEntry, Password, der};
use crate::error::TlsError;

/// The constant that JKS inserts between the password and the contents when it computes the digest.
const DIGEST_INFIX: &[u8] = b"Mighty Aphrodite";
const KEY_ENTRY: u32 = 1;
const TRUSTED_ENTRY: u32 = 2;

struct Entry<'a> {
    alias: &'a [u8],
    encrypted_key: Option<&'a [u8]>,
    chain: Vec<&'a [u8]>,
}

pub(super) fn trusted(bytes: &[u8], password: Password<'_>) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    Ok(open(bytes, password)?.iter().filter_map(|entry| entry.chain.first()).map(|der| der.to_vec().into()).collect())
}

/// The keys in the order of their aliases.
pub(super) fn keys(bytes: &[u8], store: Password<'_>, key: Password<'_>) -> Result<Vec<KeyEntry>, TlsError> {
    let mut entries = open(bytes, store)?;
    entries.sort_by_key(|entry| entry.alias);
    let mut keys = Vec::new();
    for entry in entries {
        let Some(encrypted) = entry.encrypted_key else { continue };
        let rejected = || key.rejected(&format!("the key {}", String::from_utf8_lossy(entry.alias)));
        let plain = decrypt(encrypted, key.text.unwrap_or_default()).ok_or_else(rejected)?;
        let certificates = entry.chain.iter().map(|der| der.to_vec().into()).collect();
        keys.push(KeyEntry { key: PrivateKeyDer::Pkcs8(plain.into()), certificates });
    }
    Ok(keys)
}

fn open<'a>(bytes: &'a [u8], password: Password<'_>) -> Result<Vec<Entry<'a>>, TlsError> {
    let corrupt = || TlsError::new("the JKS file is incomplete or corrupt; copy it again");
    let mut reader = Reader(bytes);
    let entries = reader.entries().ok_or_else(corrupt)?;
    let contents = &bytes[..bytes.len() - reader.0.len()];
    let digest = reader.take(SHA1_OUTPUT_LEN).ok_or_else(corrupt)?;
    match password.text {
        Some(text) if sha1(text, &[DIGEST_INFIX, contents]).as_ref() != digest => Err(password.rejected("the store")),
        _ => Ok(entries),
    }
}

/// Decrypts a key. The encrypted form has three parts: a salt, the PKCS#8 bytes combined by XOR with a chain of SHA-1
/// digests, and a digest of the password and the plaintext.
fn decrypt(encrypted: &[u8], password: &str) -> Option<Vec<u8>> {
    let (salt, rest) = der::field(encrypted, 1)?.split_first_chunk::<SHA1_OUTPUT_LEN>()?;
    let (hidden, check) = rest.split_last_chunk::<SHA1_OUTPUT_LEN>()?;
    let mut plain = Vec::with_capacity(hidden.len());
    let mut pad = sha1(password, &[salt]);
    for block in hidden.chunks(SHA1_OUTPUT_LEN) {
        plain.extend(block.iter().zip(pad.as_ref()).map(|(byte, pad)| byte ^ pad));
        pad = sha1(password, &[pad.as_ref()]);
    }
    (sha1(password, &[&plain]).as_ref() == check).then_some(plain)
}

fn sha1(password: &str, parts: &[&[u8]]) -> Digest {
    let mut context = Context::new(&SHA1_FOR_LEGACY_USE_ONLY);
    password.encode_utf16().for_each(|unit| context.update(&unit.to_be_bytes()));
    parts.iter().for_each(|part| context.update(part));
    context.finish()
}

struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn entries(&mut self) -> Option<Vec<Entry<'a>>> {
        let (_magic, version, count) = (self.number()?, self.number()?, self.number()?);
        if !matches!(version, 1 | 2) {
            return None;
        }
        (0..count).map(|_| self.entry(version)).collect()
    }

    fn entry(&mut self, version: u32) -> Option<Entry<'a>> {
        let (kind, alias, _created) = (self.number()?, self.text()?, self.take(8)?);
        let (encrypted_key, certificates) = match kind {
            KEY_ENTRY => (Some(self.bytes()?), self.number()?),
            TRUSTED_ENTRY => (None, 1),
            _ => return None,
        };
        let certificate = |_| {
            if version == 2 && self.text()? != b"X.509" {
                return None;
            }
            self.bytes()
        };
        Some(Entry { alias, encrypted_key, chain: (0..certificates).map(certificate).collect::<Option<_>>()? })
    }

    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        self.0.split_off(..length)
    }

    fn number(&mut self) -> Option<u32> {
        Some(u32::from_be_bytes(self.take(4)?.try_into().ok()?))
    }

    fn bytes(&mut self) -> Option<&'a [u8]> {
        let length = self.number()?;
        self.take(length as usize)
    }

    fn text(&mut self) -> Option<&'a [u8]> {
        let length = u16::from_be_bytes(self.take(2)?.try_into().ok()?);
        self.take(length.into())
    }
}
