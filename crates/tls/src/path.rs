//! Path validation by webpki, adapted to the chains of corporate CAs.
//!
//! webpki ignores certificate policies, and therefore rejects policy extensions that are marked critical. Kafka accepts
//! any policy, so these extensions restrict nothing unless a CA requires an explicit policy (RFC 5280, section 6.1).
//! webpki is therefore given copies of the certificates in which the critical flag is cleared. The signatures are still
//! verified over the original bytes.

use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, SignatureVerificationAlgorithm, TrustAnchor, UnixTime,
};
use webpki::{EndEntityCert, ExtendedKeyUsageValidator, KeyPurposeIdIter};

use crate::certificate::{Certificate, allows_any_policy};
use crate::store::der::{OCTET_STRING, wrap};

/// The DER encoding of `critical: TRUE`.
const CRITICAL: [u8; 3] = [1, 1, 0xff];

/// Validates the chain, and returns the path that starts below the trusted CA and ends with `leaf`. The caller must
/// check the key usages and the `restrictions`.
pub(crate) fn validate<'a>(
    leaf: &'a Certificate<'a>,
    intermediates: &'a [Certificate<'a>],
    anchors: &[TrustAnchor<'_>],
    algorithms: &[&'static dyn SignatureVerificationAlgorithm],
    now: UnixTime,
) -> Result<Vec<&'a Certificate<'a>>, webpki::Error> {
    let mut originals = Vec::new();
    let leaf_copy = without_marks(leaf, &mut originals);
    let copies: Vec<_> = intermediates.iter().map(|link| without_marks(link, &mut originals)).collect();
    // Reject certificates that differ only in their critical flags. Their copies are equal, so a certificate with
    // altered flags could pass verification with the signature of the genuine certificate.
    if originals.iter().any(|a| originals.iter().any(|b| a.copy == b.copy && a.signed != b.signed)) {
        return Err(webpki::Error::BadDer);
    }
    let adapted: Vec<_> =
        algorithms.iter().map(|&algorithm| OverOriginals { algorithm, originals: &originals }).collect();
    let adapted: Vec<_> = adapted.iter().map(|algorithm| algorithm as &dyn SignatureVerificationAlgorithm).collect();
    let peer = EndEntityCert::try_from(&leaf_copy)?;
    let verified = peer.verify_for_usage(&adapted, anchors, &copies, now, AnyUsage, None, None)?;
    let mut path = vec![leaf];
    for link in verified.intermediate_certificates() {
        let at = copies.iter().position(|copy| *copy == link.der()).ok_or(webpki::Error::UnknownIssuer)?;
        path.insert(0, &intermediates[at]);
    }
    Ok(path)
}

/// The signed part of a certificate, as webpki sees it and as the CA signed it.
#[derive(Debug)]
struct Original {
    copy: Vec<u8>,
    signed: Vec<u8>,
}

fn without_marks(certificate: &Certificate<'_>, originals: &mut Vec<Original>) -> CertificateDer<'static> {
    let (raw, signed) = (certificate.as_raw(), certificate.tbs_certificate.as_ref());
    // The parser returns slices of `raw`.
    let end_of = |part: &[u8]| part.as_ptr_range().end.addr() - raw.as_ptr().addr();
    let mut copy = raw.to_vec();
    for extension in certificate.extensions().iter().filter(|it| it.critical && allows_any_policy(it)) {
        let value = wrap(OCTET_STRING, &[extension.value]);
        let before = raw[..end_of(extension.value)].strip_suffix(value.as_slice());
        if let Some(before) = before.filter(|before| before.ends_with(&CRITICAL)) {
            copy[before.len() - 1] = 0;
        }
    }
    let end = end_of(signed);
    originals.push(Original { copy: copy[end - signed.len()..end].to_vec(), signed: signed.to_vec() });
    copy.into()
}

#[derive(Debug)]
struct OverOriginals<'a> {
    algorithm: &'static dyn SignatureVerificationAlgorithm,
    originals: &'a [Original],
}

impl SignatureVerificationAlgorithm for OverOriginals<'_> {
    fn verify_signature(&self, key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        let original = self.originals.iter().find(|original| original.copy == message);
        self.algorithm.verify_signature(key, original.map_or(message, |original| &original.signed), signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.signature_alg_id()
    }
}

/// Accepts any extended key usage, because Java checks it only in the peer's own certificate. `trust` does that check.
struct AnyUsage;

impl ExtendedKeyUsageValidator for AnyUsage {
    fn validate(&self, _purposes: KeyPurposeIdIter<'_, '_>) -> Result<(), webpki::Error> {
        Ok(())
    }
}
