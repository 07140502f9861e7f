//! Verifies a peer's certificate chain.
//!
//! webpki (see `path`) handles all ordinary chains. It rejects some that Java accepts
//! and that the usual recipes for Kafka produce, so these pass, too, if their dates are valid:
//! - a certificate that is itself in the truststore;
//! - one of version 1, or one marked as a CA, that a trusted CA signed directly;
//! - a host that only the CN names.
//!
//! Key usages and Netscape's certificate types are checked here, as in Java.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, OtherError, RootCertStore, SignatureScheme,
};
use x509_parser::extensions::{ExtendedKeyUsage, KeyUsage, NSCertType, ParsedExtension, X509Extension};

use crate::certificate::{Certificate, allows_any_policy};
use crate::error::TlsError;
use crate::provider::ring_provider;
use crate::{path, restrictions};

/// The maximum size of the list of accepted CAs that a server sends, because Java rejects handshake messages above 32
/// KiB. A longer list is omitted, and clients then choose a certificate without it.
const MAX_HINT_BYTES: usize = 30_000;

/// The tests of whether a certificate's extended key usage and Netscape type allow its use as a server or as a client.
struct Purpose {
    by_usage: fn(&ExtendedKeyUsage<'_>) -> bool,
    by_type: fn(&NSCertType) -> bool,
}

const SERVER: Purpose = Purpose { by_usage: |usage| usage.any || usage.server_auth, by_type: NSCertType::ssl_server };
const CLIENT: Purpose = Purpose { by_usage: |usage| usage.any || usage.client_auth, by_type: NSCertType::ssl_client };

/// The certificates of a truststore.
#[derive(Debug)]
pub(crate) struct Trust {
    trusted: Vec<(DistinguishedName, CertificateDer<'static>)>,
    /// The trusted certificates that are CAs, and so may issue other certificates.
    authorities: RootCertStore,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Trust {
    pub fn new(certificates: Vec<CertificateDer<'static>>) -> Result<Trust, TlsError> {
        let (mut trusted, mut authorities) = (Vec::new(), RootCertStore::empty());
        for der in certificates {
            let certificate = Certificate::parse(&der)?;
            let subject = DistinguishedName::from(certificate.subject().as_raw().to_vec());
            if is_authority(&certificate) {
                let unusable = |error| TlsError::new(format!("cannot use {}: {error}", certificate.subject_name()));
                authorities.add(der.clone()).map_err(unusable)?;
                // If this CA constrains directory names, drop all its name constraints, because webpki would reject
                // every certificate of the CA. Java ignores a trusted CA's constraints.
                if let Some(anchor) = authorities.roots.last_mut().filter(|_| certificate.constrains_subjects()) {
                    anchor.name_constraints = None;
                }
            }
            drop(certificate);
            trusted.push((subject, der));
        }
        if trusted.is_empty() {
            return Err(TlsError::new("there is no certificate in it; add the CA certificate"));
        }
        let algorithms = ring_provider().signature_verification_algorithms;
        Ok(Trust { trusted, authorities, algorithms })
    }

    pub fn of_system() -> Result<Trust, TlsError> {
        let mut certificates = rustls_native_certs::load_native_certs().certs;
        // Skip unusable certificates, so that one of them does not prevent the use of the system's other CAs.
        certificates.retain(|der| Certificate::parse(der).is_ok() && RootCertStore::empty().add(der.clone()).is_ok());
        Trust::new(certificates)
            .map_err(|_| TlsError::new("this system has no CA certificates; set ssl.truststore.location"))
    }

    pub fn certificates(&self) -> impl Iterator<Item = Certificate<'_>> {
        self.trusted.iter().filter_map(|(_, der)| Certificate::parse(der).ok())
    }

    /// The trusted certificates whose subject is the issuer of `certificate`.
    pub fn issuers_of<'a>(&'a self, certificate: &'a Certificate<'_>) -> impl Iterator<Item = Certificate<'a>> {
        let named = self.trusted.iter().filter(|(subject, _)| subject.as_ref() == certificate.issuer().as_raw());
        named.filter_map(|(_, der)| Certificate::parse(der).ok())
    }

    fn verify(
        &self,
        leaf: &Certificate<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
        purpose: &Purpose,
    ) -> Result<(), Error> {
        leaf.check_dates(UNIX_EPOCH + Duration::from_secs(now.as_secs()))?;
        if self.trusted.iter().any(|(_, der)| der.as_ref() == leaf.as_raw()) {
            return Ok(());
        }
        if !leaf.may(KeyUsage::digital_signature) {
            return Err(rejected(leaf, "lacks the key usage digitalSignature; have it issued with that"));
        }
        let is_for_others = |extension: &X509Extension<'_>| match extension.parsed_extension() {
            ParsedExtension::NSCertType(kind) => !(purpose.by_type)(kind),
            _ => false,
        };
        if leaf.extensions().iter().any(is_for_others) {
            return Err(rejected(leaf, "has a Netscape type that forbids this use; have it issued without nsCertType"));
        }
        match leaf.extended_key_usage().map_err(|_| CertificateError::BadEncoding)? {
            Some(usage) if !(purpose.by_usage)(usage.value) => return Err(CertificateError::InvalidPurpose.into()),
            _ => {}
        }
        let verified = match leaf.is_version_1() || leaf.is_ca() {
            true => self.verify_directly_issued(leaf),
            false => self.verify_path(leaf, intermediates, now),
        };
        verified.map_err(|error| self.unsupported(leaf, intermediates).map_or(error, |reason| rejected(leaf, &reason)))
    }

    fn verify_path(
        &self,
        leaf: &Certificate<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        let issuers = intermediates.iter().filter_map(|der| parse(der).ok());
        let issuers: Vec<_> = issuers.filter(|link| link.may(KeyUsage::key_cert_sign)).collect();
        let path = path::validate(leaf, &issuers, &self.authorities.roots, self.algorithms.all, now);
        let path = path.map_err(|error| match error {
            webpki::Error::UnknownIssuer | webpki::Error::InvalidSignatureForPublicKey => untrusted(leaf),
            webpki::Error::CertExpired { .. } | webpki::Error::CertNotValidYet { .. } => {
                rejected(leaf, "has an intermediate CA that has expired or is not valid yet; renew the chain")
            }
            webpki::Error::NameConstraintViolation => rejected(
                leaf,
                "violates its CA's name constraints, or has a constrained email address or URI; reissue it",
            ),
            error => rejected(leaf, &format!("has an invalid chain ({error}); check the chain with openssl verify")),
        })?;
        restrictions::check(&path).map_err(|reason| rejected(leaf, reason))
    }

    fn verify_directly_issued(&self, leaf: &Certificate<'_>) -> Result<(), Error> {
        let vouches =
            |issuer: Certificate<'_>| is_authority(&issuer) && !is_constrained(&issuer) && issuer.has_issued(leaf);
        if !self.issuers_of(leaf).any(vouches) {
            return Err(untrusted(leaf));
        }
        let check = |extension: &X509Extension<'_>| match extension.parsed_extension() {
            ParsedExtension::ParseError { .. } => Err(CertificateError::BadEncoding),
            ParsedExtension::BasicConstraints(_)
            | ParsedExtension::KeyUsage(_)
            | ParsedExtension::ExtendedKeyUsage(_)
            | ParsedExtension::SubjectAlternativeName(_) => Ok(()),
            _ if extension.critical && !allows_any_policy(extension) => {
                Err(CertificateError::UnhandledCriticalExtension)
            }
            _ => Ok(()),
        };
        leaf.extensions().iter().try_for_each(check)?;
        restrictions::check(&[leaf]).map_err(|reason| rejected(leaf, reason))
    }

    /// If a rejected chain uses a feature that Java supports and Raftsman does not, describes that feature and the
    /// remedy. The text completes a sentence whose subject is `leaf`.
    pub fn unsupported(&self, leaf: &Certificate<'_>, intermediates: &[CertificateDer<'_>]) -> Option<String> {
        const ADD: &str = "add the CA that issued the certificate to the truststore";
        if let Some(algorithm) = leaf.unsupported_signature().filter(|_| !leaf.is_self_issued()) {
            return Some(format!(
                "is signed with {algorithm}, which is not supported; have it signed with RSA or ECDSA and SHA-256"
            ));
        }
        let unknown = intermediates.iter().filter(|der| self.trusted.iter().all(|(_, trusted)| trusted != *der));
        unknown.filter_map(|der| parse(der).ok()).filter(|link| !link.is_self_issued()).find_map(|link| {
            let (what, remedy) = match (link.unsupported_key(), link.unsupported_signature()) {
                (Some(kind), _) => (format!("has a key that is {kind}"), "use another CA"),
                (_, Some(algorithm)) => (format!("is signed with {algorithm}"), ADD),
                _ if link.constrains_subjects() => ("has name constraints on directory names".to_owned(), ADD),
                _ if link.requires_explicit_policy() => ("requires an explicit policy".to_owned(), ADD),
                _ if leaf.is_version_1() || leaf.is_ca() => ("has issued it as X.509 v1 or as a CA".to_owned(), ADD),
                _ => return None,
            };
            let name = shortened(&link.subject_name());
            Some(format!("is not supported, because the intermediate CA {name} {what}; {remedy}"))
        })
    }

    pub fn verify_client(
        &self,
        der: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        self.verify(&parse(der)?, intermediates, now, &CLIENT)
    }

    /// Checks a server's chain, but not its host.
    pub fn verify_server(
        &self,
        der: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        self.verify(&parse(der)?, intermediates, now, &SERVER)
    }

    /// Whether any CA of the chain has name constraints. If so, a host name in the CN must not be accepted. webpki
    /// applies name constraints only to subject alternative names, so the CN would bypass them.
    fn has_name_constraints(&self, leaf: &CertificateDer<'_>, intermediates: &[CertificateDer<'_>]) -> bool {
        intermediates.iter().chain([leaf]).any(|der| match Certificate::parse(der) {
            Ok(link) => link.constrains_names() || self.issuers_of(&link).any(|issuer| issuer.constrains_names()),
            Err(_) => true,
        })
    }

    fn verify_tls12(&self, message: &[u8], der: &[u8], signed: &DigitallySignedStruct) -> Signed {
        let certificate = parse(der)?;
        let mut of_scheme = self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme);
        if of_scheme.any(|(_, algorithms)| certificate.has_signed(message, signed.signature(), algorithms)) {
            Ok(HandshakeSignatureValid::assertion())
        } else {
            Err(CertificateError::BadSignature.into())
        }
    }

    fn verify_tls13(&self, message: &[u8], der: &[u8], signed: &DigitallySignedStruct) -> Signed {
        verify_tls13_signature_with_raw_key(message, &parse(der)?.public_key().raw.into(), signed, &self.algorithms)
    }
}

type Signed = Result<HandshakeSignatureValid, Error>;

/// Whether a trusted certificate is a CA. The trusted certificate of a single peer must not be accepted as an issuer,
/// because its holder could then impersonate anyone. X.509 version 1 has no CA flag, so a self-issued certificate of
/// that version is treated as a CA.
pub(crate) fn is_authority(certificate: &Certificate<'_>) -> bool {
    (certificate.is_ca() && certificate.may(KeyUsage::key_cert_sign))
        || (certificate.is_version_1() && certificate.is_self_issued())
}

/// Whether a CA in the truststore has name constraints that are enforced.
pub(crate) fn is_constrained(certificate: &Certificate<'_>) -> bool {
    certificate.constrains_names() && !certificate.constrains_subjects()
}

fn parse(der: &[u8]) -> Result<Certificate<'_>, Error> {
    Certificate::parse(der).map_err(|_| CertificateError::BadEncoding.into())
}

fn untrusted(leaf: &Certificate<'_>) -> Error {
    let issuer = shortened(&leaf.issuer_name());
    let reason = match leaf.is_self_issued() {
        true => "is self-signed and not trusted; add it to the truststore".to_owned(),
        false => format!(
            "is issued by {issuer}, which is not a trusted CA; add that CA's certificate to the truststore \
             (ssl.truststore.location)"
        ),
    };
    rejected(leaf, &reason)
}

/// Builds an error that names the rejected certificate. The errors of rustls do not name it.
fn rejected(leaf: &Certificate<'_>, reason: &str) -> Error {
    let error = TlsError::new(format!("the peer's certificate {} {reason}", shortened(&leaf.subject_name())));
    CertificateError::Other(OtherError(Arc::new(error))).into()
}

fn shortened(name: &str) -> String {
    name.chars().take(300).collect()
}

/// Checks servers, for a client.
#[derive(Debug)]
pub(crate) struct ServerVerifier {
    pub trust: Trust,
    pub accepts_any_host: bool,
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        der: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let (trust, leaf) = (&self.trust, parse(der)?);
        trust.verify_server(der, intermediates, now)?;
        let host = name.to_str();
        if self.accepts_any_host
            || leaf.has_alternative_host(&host)
            || (leaf.has_host(&host) && !trust.has_name_constraints(der, intermediates))
        {
            return Ok(ServerCertVerified::assertion());
        }
        Err(CertificateError::NotValidForNameContext { expected: name.to_owned(), presented: leaf.hosts() }.into())
    }

    fn verify_tls12_signature(&self, message: &[u8], der: &CertificateDer<'_>, dss: &DigitallySignedStruct) -> Signed {
        self.trust.verify_tls12(message, der, dss)
    }

    fn verify_tls13_signature(&self, message: &[u8], der: &CertificateDer<'_>, dss: &DigitallySignedStruct) -> Signed {
        self.trust.verify_tls13(message, der, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust.algorithms.supported_schemes()
    }
}

/// Checks clients, for a server.
#[derive(Debug)]
pub(crate) struct ClientVerifier {
    trust: Trust,
    /// The accepted CAs, which are sent to clients. Java clients present a certificate only if its issuer is in this
    /// list.
    hints: Vec<DistinguishedName>,
    is_required: bool,
}

impl ClientVerifier {
    pub fn new(trust: Trust, is_required: bool) -> ClientVerifier {
        let mut hints: Vec<DistinguishedName> = trust.trusted.iter().map(|(subject, _)| subject.clone()).collect();
        if hints.iter().map(|hint| hint.as_ref().len() + 2).sum::<usize>() > MAX_HINT_BYTES {
            hints.clear();
        }
        ClientVerifier { trust, hints, is_required }
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.is_required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.hints
    }

    fn verify_client_cert(
        &self,
        der: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.trust.verify_client(der, intermediates, now)?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(&self, message: &[u8], der: &CertificateDer<'_>, dss: &DigitallySignedStruct) -> Signed {
        self.trust.verify_tls12(message, der, dss)
    }

    fn verify_tls13_signature(&self, message: &[u8], der: &CertificateDer<'_>, dss: &DigitallySignedStruct) -> Signed {
        self.trust.verify_tls13(message, der, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trust.algorithms.supported_schemes()
    }
}
