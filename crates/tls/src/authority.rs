//! A certificate authority (CA) for `raftsman secure` and for tests. All keys are EC on P-256.

use std::ops::Range;
use std::time::{Duration, SystemTime};

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ECDSA_P256_SHA256,
};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};

use crate::certificate::{Certificate, asn1_time, unix_time};
use crate::error::TlsError;
use crate::identity::signing_key;

/// A certificate authority with its private key.
pub struct CertificateAuthority {
    certificate_pem: String,
    issuer: Issuer<'static, KeyPair>,
    expires_at: SystemTime,
}

pub struct Issued {
    pub certificate_pem: String,
    pub key_pem: String,
}

/// Returns a validity period that ends in `days` days. The period starts an hour ago, to allow for clock skew.
pub fn days_from_now(days: u32) -> Range<SystemTime> {
    let (now, hour) = (SystemTime::now(), Duration::from_secs(3600));
    now - hour..now + hour * 24 * days
}

impl CertificateAuthority {
    pub fn create(name: &str, valid: Range<SystemTime>) -> Result<CertificateAuthority, TlsError> {
        let mut params = params(name, &[], valid)?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(failed)?;
        CertificateAuthority::from_pem(&params.self_signed(&key).map_err(failed)?.pem(), &key.serialize_pem())
    }

    pub fn from_pem(certificate: &str, key: &str) -> Result<CertificateAuthority, TlsError> {
        let der = CertificateDer::from_pem_slice(certificate.as_bytes())
            .map_err(|_| TlsError::new("the CA certificate is not PEM"))?;
        let key = KeyPair::from_pem(key).map_err(|_| TlsError::new("the CA key is not plain PKCS#8 in PEM"))?;
        let parsed = Certificate::parse(&der)?;
        if signing_key(&PrivateKeyDer::Pkcs8(key.serialized_der().into()), &parsed).is_none() {
            return Err(TlsError::new("the CA key does not belong to its certificate"));
        }
        let issuer = Issuer::from_ca_cert_der(&der, key).map_err(failed)?;
        Ok(CertificateAuthority { certificate_pem: certificate.to_owned(), issuer, expires_at: parsed.expires_at() })
    }

    pub fn certificate_pem(&self) -> &str {
        &self.certificate_pem
    }

    pub fn key_pem(&self) -> String {
        self.issuer.key().serialize_pem()
    }

    pub fn expires_at(&self) -> SystemTime {
        self.expires_at
    }

    /// A new key and its certificate with the subject `CN=common_name`, for servers and clients.
    pub fn issue(&self, common_name: &str, hosts: &[&str], valid: Range<SystemTime>) -> Result<Issued, TlsError> {
        let mut params = params(common_name, hosts, valid)?;
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(failed)?;
        let certificate = params.signed_by(&key, &self.issuer).map_err(failed)?;
        Ok(Issued { certificate_pem: certificate.pem(), key_pem: key.serialize_pem() })
    }
}

fn params(common_name: &str, hosts: &[&str], valid: Range<SystemTime>) -> Result<CertificateParams, TlsError> {
    if let Some(host) = hosts.iter().find(|host| ServerName::try_from(host.trim_start_matches("*.")).is_err()) {
        return Err(TlsError::new(format!("`{host}` is neither a host name nor an address")));
    }
    let date = |time| match asn1_time(unix_time(time)) {
        Some(time) => Ok(time.to_datetime()),
        None => Err(TlsError::new("a certificate cannot be valid beyond the year 9999")),
    };
    let hosts: Vec<String> = hosts.iter().map(|host| (*host).to_owned()).collect();
    let mut params = CertificateParams::new(hosts).map_err(failed)?;
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    (params.not_before, params.not_after) = (date(valid.start)?, date(valid.end)?);
    Ok(params)
}

fn failed(error: rcgen::Error) -> TlsError {
    TlsError::new(format!("cannot create a certificate: {error}"))
}
