//! Our own keys with their chains, and the choice among them during a handshake.

use std::sync::Arc;
use std::time::SystemTime;

use pkcs8::PrivateKeyInfoRef;
use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::{CertifiedKey, SigningKey};
use x509_parser::public_key::PublicKey;

use crate::certificate::Certificate;
use crate::error::TlsError;
use crate::store::KeyEntry;
use crate::store::der::{self, BIT_STRING, EXPLICIT, INTEGER, OCTET_STRING, SEQUENCE, wrap};
use crate::validity::{Validity, ValidityState};

/// The usable keys of a keystore; those that are valid now come first. Empty without a keystore.
#[derive(Debug, Default)]
pub(crate) struct Identities(Vec<Arc<CertifiedKey>>);

impl Identities {
    /// Skips the keys that cannot be used. Fails if no usable key remains.
    pub fn new(entries: &[KeyEntry], now: SystemTime) -> Result<Identities, TlsError> {
        let results: Vec<_> = entries.iter().map(assemble).collect();
        let mut keys: Vec<_> = results.iter().flatten().cloned().collect();
        keys.sort_by_key(|key| chain(key).any(|certificate| certificate.check_dates(now).is_err()));
        match results.into_iter().next() {
            Some(Err(error)) if keys.is_empty() => Err(error),
            Some(_) => Ok(Identities(keys)),
            None => Err(TlsError::new(
                "there is no private key in it; a keystore needs a key and its certificate, in PEM both in one file",
            )),
        }
    }

    /// Each key's own certificate.
    pub fn leaves(&self) -> impl Iterator<Item = Certificate<'_>> {
        self.0.iter().filter_map(|key| chain(key).next())
    }

    /// Each key's own certificate, with those of its issuers.
    pub fn chains(&self) -> impl Iterator<Item = (&CertificateDer<'static>, &[CertificateDer<'static>])> {
        self.0.iter().filter_map(|key| key.cert.split_first())
    }

    /// The default certificate chain, which is presented unless the peer's handshake selects another key.
    pub fn first_chain(&self) -> impl Iterator<Item = Certificate<'_>> {
        self.0.iter().take(1).flat_map(|key| chain(key))
    }

    pub fn warnings(&self, hosts: &[&str], now: SystemTime) -> Vec<String> {
        let mut warnings: Vec<String> = self.first_chain().filter_map(|own| date_warning(&own, now)).collect();
        for host in hosts.iter().filter(|host| !self.leaves().any(|leaf| leaf.has_host(host))) {
            let named: Vec<String> = self.leaves().flat_map(|leaf| leaf.hosts()).collect();
            warnings.push(format!(
                "the certificate is for [{}] and lacks the advertised host {host}, so clients that verify host names \
                 reject it; add the host to its subject alternative names, or change advertised.listeners",
                named.join(", ")
            ));
        }
        for own in self.first_chain().filter(|own| !own.is_self_issued()) {
            warnings.extend(own.unsupported_signature().map(|algorithm| {
                let subject = own.subject_name();
                format!(
                    "the certificate {subject} is signed with {algorithm}, which nodes and our tools reject; have it \
                     signed with RSA or ECDSA and SHA-256"
                )
            }));
        }
        warnings
    }

    /// Chooses among the keys that support one of the peer's signature `schemes`: the first for which `is_wanted`
    /// returns true, or else the first of them. If no key supports the schemes, returns the first key.
    fn choose(
        &self,
        schemes: &[SignatureScheme],
        is_wanted: impl Fn(&CertifiedKey) -> bool,
    ) -> Option<Arc<CertifiedKey>> {
        if let [only] = self.0.as_slice() {
            return Some(only.clone());
        }
        let mut usable = self.0.iter().filter(|key| key.key.choose_scheme(schemes).is_some());
        usable.clone().find(|key| is_wanted(key)).or_else(|| usable.next()).or(self.0.first()).cloned()
    }
}

impl ResolvesServerCert for Identities {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let has_host = |key: &CertifiedKey| {
            hello.server_name().zip(chain(key).next()).is_some_and(|(host, leaf)| leaf.has_host(host))
        };
        self.choose(hello.signature_schemes(), has_host)
    }
}

impl ResolvesClientCert for Identities {
    fn resolve(&self, authorities: &[&[u8]], schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.choose(schemes, |key| chain(key).any(|own| authorities.contains(&own.issuer().as_raw())))
    }

    fn has_certs(&self) -> bool {
        !self.0.is_empty()
    }
}

pub(crate) fn date_warning(certificate: &Certificate<'_>, now: SystemTime) -> Option<String> {
    let validity = Validity::of(certificate, false);
    let remedy =
        if validity.state(now) == ValidityState::NotYetValid { "check this machine's clock" } else { "renew it" };
    Some(format!("{validity} {}; {remedy}", validity.problem(now)?))
}

/// Returns the key's certificate chain. Parsing cannot fail here, because `assemble` has parsed every certificate.
fn chain(key: &CertifiedKey) -> impl Iterator<Item = Certificate<'_>> {
    key.cert.iter().filter_map(|der| Certificate::parse(der).ok())
}

/// Finds the key's certificate and those of its issuers, in whatever order the store has them.
fn assemble(entry: &KeyEntry) -> Result<Arc<CertifiedKey>, TlsError> {
    let mut rest = entry.certificates.iter().map(|der| Certificate::parse(der)).collect::<Result<Vec<_>, _>>()?;
    let found = rest.iter().enumerate().find_map(|(at, leaf)| Some((at, signing_key(&entry.key, leaf)?)));
    let (at, key) = found.ok_or_else(|| why_unusable(rest.first()))?;
    let mut chain = vec![rest.remove(at)];
    while let Some(last) = chain.last().filter(|last| !last.is_self_issued()) {
        let by_name = || rest.iter().position(|issuer| issuer.subject_name() == last.issuer_name());
        let Some(at) = rest.iter().position(|issuer| issuer.has_issued(last)).or_else(by_name) else { break };
        chain.push(rest.remove(at));
    }
    let chain = chain.iter().map(|certificate| CertificateDer::from(certificate.as_raw().to_vec())).collect();
    Ok(Arc::new(CertifiedKey::new(chain, key)))
}

/// The key, if it belongs to the certificate and is of a supported kind.
pub(crate) fn signing_key(key: &PrivateKeyDer<'_>, certificate: &Certificate<'_>) -> Option<Arc<dyn SigningKey>> {
    let key =
        any_supported_type(key).ok().or_else(|| any_supported_type(&with_public_point(key, certificate)?).ok())?;
    (key.public_key()?.as_ref() == certificate.public_key().raw).then_some(key)
}

/// Adds the public point to an EC key. Java stores EC keys without that point, but ring needs it. The point is taken
/// from the certificate, and ring checks that it belongs to the private key.
fn with_public_point(key: &PrivateKeyDer<'_>, certificate: &Certificate<'_>) -> Option<PrivateKeyDer<'static>> {
    let sec1 = match key {
        PrivateKeyDer::Pkcs8(key) => PrivateKeyInfoRef::try_from(key.secret_pkcs8_der()).ok()?.private_key.as_bytes(),
        _ => key.secret_der(),
    };
    let point: &[u8] = &certificate.public_key().subject_public_key.data;
    // Old versions of Java also drop the scalar's leading zeros, so restore them.
    let scalar = der::field(sec1, 1)?;
    let zeros = vec![0; (point.len() / 2).checked_sub(scalar.len())?];
    let public = wrap(EXPLICIT + 1, &[&wrap(BIT_STRING, &[&[0], point])]);
    let sec1 = wrap(SEQUENCE, &[&wrap(INTEGER, &[&[1]]), &wrap(OCTET_STRING, &[&zeros, scalar]), &public]);
    Some(PrivateKeyDer::Sec1(sec1.into()))
}

fn why_unusable(certificate: Option<&Certificate<'_>>) -> TlsError {
    let Some(certificate) = certificate else {
        return TlsError::new("the key has no certificate; add it, in PEM to the same file");
    };
    let subject = certificate.subject_name();
    let kind = match certificate.public_key().parsed() {
        Ok(PublicKey::RSA(rsa)) if ![2048, 3072, 4096].contains(&rsa.key_size()) => {
            Some(format!("RSA with {} bits", rsa.key_size()))
        }
        _ => certificate.unsupported_key(),
    };
    let Some(kind) = kind else {
        return TlsError::new(format!(
            "the key does not belong to the certificate {subject}; use the key that it was issued for"
        ));
    };
    TlsError::new(format!(
        "the key of {subject} is {kind}, which is not supported; make one with RSA of 2048, 3072 or 4096 bits, EC on \
         P-256 or P-384, or Ed25519 (keytool -genkeypair -keyalg RSA)"
    ))
}
