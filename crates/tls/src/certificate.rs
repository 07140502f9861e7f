//! Parses X.509 certificates, including version 1, which rustls does not read.

use std::net::IpAddr;
use std::ops::Deref;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustls::pki_types::{SignatureVerificationAlgorithm, UnixTime};
use rustls::{CertificateError, sign};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::{GeneralName, KeyUsage, ParsedExtension, X509Extension};
use x509_parser::public_key::PublicKey;
use x509_parser::time::ASN1Time;
use x509_parser::x509::X509Version;

use crate::error::TlsError;
use crate::provider::ring_provider;
use crate::subject;

pub(crate) const ANY_POLICY: &[u8] = &[0x55, 0x1d, 0x20, 0];

pub(crate) struct Certificate<'a>(X509Certificate<'a>);

impl<'a> Deref for Certificate<'a> {
    type Target = X509Certificate<'a>;

    fn deref(&self) -> &X509Certificate<'a> {
        &self.0
    }
}

impl<'a> Certificate<'a> {
    pub fn parse(der: &'a [u8]) -> Result<Certificate<'a>, TlsError> {
        match x509_parser::parse_x509_certificate(der) {
            Ok(([], certificate)) => Ok(Certificate(certificate)),
            _ => Err(TlsError::new("a certificate is corrupt; export it again")),
        }
    }

    pub fn subject_name(&self) -> String {
        subject::print(self.subject())
    }

    pub fn issuer_name(&self) -> String {
        subject::print(self.issuer())
    }

    pub fn is_version_1(&self) -> bool {
        self.version() == X509Version::V1
    }

    pub fn is_self_issued(&self) -> bool {
        self.subject().as_raw() == self.issuer().as_raw()
    }

    /// Whether the certificate has name constraints, which limit the names that it may issue certificates for.
    pub fn constrains_names(&self) -> bool {
        !matches!(self.name_constraints(), Ok(None))
    }

    /// Whether its name constraints include a directory name, which webpki cannot evaluate.
    pub fn constrains_subjects(&self) -> bool {
        self.constrains(|name| matches!(name, GeneralName::DirectoryName(_)))
    }

    fn constrains(&self, is_of_kind: fn(&GeneralName<'_>) -> bool) -> bool {
        let Ok(Some(constraints)) = self.name_constraints() else { return false };
        let subtrees = constraints.value.permitted_subtrees.iter().chain(&constraints.value.excluded_subtrees);
        subtrees.flatten().any(|subtree| is_of_kind(&subtree.base))
    }

    /// Whether its name constraints include an email address or URI, which webpki cannot evaluate.
    pub fn constrains_emails_or_uris(&self) -> bool {
        self.constrains(|name| matches!(name, GeneralName::RFC822Name(_) | GeneralName::URI(_)))
    }

    /// Whether it has a critical `requireExplicitPolicy`, which webpki rejects.
    pub fn requires_explicit_policy(&self) -> bool {
        self.policy_constraints()
            .is_ok_and(|found| found.is_some_and(|it| it.critical && it.value.require_explicit_policy.is_some()))
    }

    /// Returns the type of the certificate's key if signatures made with that key cannot be verified.
    pub fn unsupported_key(&self) -> Option<String> {
        let key = self.public_key();
        let curve = key.algorithm.parameters.as_ref().and_then(|it| it.as_oid().ok()).map(|oid| oid.to_id_string());
        match (key.algorithm.algorithm.to_id_string().as_str(), curve.as_deref(), key.parsed()) {
            (_, _, Ok(PublicKey::RSA(rsa))) if !(2048..=8192).contains(&rsa.key_size()) => {
                Some(format!("RSA with {} bits", rsa.key_size()))
            }
            ("1.2.840.113549.1.1.1" | "1.3.101.112", ..) | (_, Some("1.2.840.10045.3.1.7" | "1.3.132.0.34"), _) => None,
            ("1.2.840.10040.4.1", ..) => Some("DSA".to_owned()),
            (_, Some("1.3.132.0.35"), _) => Some("EC on P-521".to_owned()),
            (algorithm, curve, _) => Some(format!("of the kind {}", curve.unwrap_or(algorithm))),
        }
    }

    /// Whether the certificate allows this key usage. A certificate without the key usage extension allows every usage.
    pub fn may(&self, usage: fn(&KeyUsage) -> bool) -> bool {
        self.key_usage().is_ok_and(|usages| usages.is_none_or(|usages| usage(usages.value)))
    }

    pub fn begins_at(&self) -> SystemTime {
        system_time(self.validity().not_before)
    }

    pub fn expires_at(&self) -> SystemTime {
        system_time(self.validity().not_after)
    }

    pub fn check_dates(&self, now: SystemTime) -> Result<(), CertificateError> {
        let time = unix_time(now);
        if now < self.begins_at() {
            Err(CertificateError::NotValidYetContext { time, not_before: unix_time(self.begins_at()) })
        } else if now > self.expires_at() {
            Err(CertificateError::ExpiredContext { time, not_after: unix_time(self.expires_at()) })
        } else {
            Ok(())
        }
    }

    pub fn alternative_names(&self) -> &[GeneralName<'a>] {
        self.subject_alternative_name().ok().flatten().map_or(&[], |names| &names.value.general_names)
    }

    pub fn dns_names(&self) -> Vec<String> {
        let dns = |name: &GeneralName<'_>| match name {
            GeneralName::DNSName(name) => Some(name.to_ascii_lowercase()),
            _ => None,
        };
        self.alternative_names().iter().filter_map(dns).collect()
    }

    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.alternative_names().iter().filter_map(|name| {
            let GeneralName::IPAddress(bytes) = name else { return None };
            let v4 = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
            v4.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from)).ok()
        })
    }

    /// The names and addresses among the subject's alternative names.
    pub fn alternative_hosts(&self) -> Vec<String> {
        self.dns_names().into_iter().chain(self.addresses().map(|address| address.to_string())).collect()
    }

    /// Returns the subject's last CN, which serves as the host name if the subject alternative names include no DNS
    /// name.
    fn host_in_subject(&self) -> Option<String> {
        let counts = self.subject_alternative_name().is_ok() && self.dns_names().is_empty();
        self.common_name().filter(|_| counts)
    }

    pub fn common_name(&self) -> Option<String> {
        self.subject().iter_common_name().last().and_then(|name| subject::text(name.attr_value()))
    }

    pub fn hosts(&self) -> Vec<String> {
        self.host_in_subject().into_iter().chain(self.alternative_hosts()).collect()
    }

    pub fn has_alternative_host(&self, host: &str) -> bool {
        match without_brackets(host).parse::<IpAddr>() {
            Ok(address) => self.addresses().any(|own| own == address),
            Err(_) => self.dns_names().iter().any(|pattern| matches_host(pattern, host)),
        }
    }

    /// Whether the certificate is valid for `host`. As in Java, an IP address matches only a subject alternative name,
    /// never the CN.
    pub fn has_host(&self, host: &str) -> bool {
        let is_name = without_brackets(host).parse::<IpAddr>().is_err();
        self.has_alternative_host(host)
            || (is_name && self.host_in_subject().is_some_and(|pattern| matches_host(&pattern, host)))
    }

    /// Whether this certificate's key made the signature with one of the algorithms.
    pub fn has_signed(
        &self,
        message: &[u8],
        signature: &[u8],
        algorithms: &[&dyn SignatureVerificationAlgorithm],
    ) -> bool {
        let key = self.public_key();
        let bits: &[u8] = &key.subject_public_key.data;
        algorithms.iter().any(|algorithm| {
            sign::public_key_to_spki(&algorithm.public_key_alg_id(), bits).as_ref() == key.raw
                && algorithm.verify_signature(bits, message, signature).is_ok()
        })
    }

    pub fn has_issued(&self, other: &Certificate<'_>) -> bool {
        let algorithms = ring_provider().signature_verification_algorithms.all;
        self.subject_name() == other.issuer_name()
            && self.has_signed(other.tbs_certificate.as_ref(), &other.signature_value.data, algorithms)
    }

    /// The name of its signature's algorithm, if that is a common one that we cannot check.
    pub fn unsupported_signature(&self) -> Option<&'static str> {
        match self.signature_algorithm.algorithm.to_id_string().as_str() {
            "1.2.840.113549.1.1.4" => Some("MD5"),
            "1.2.840.113549.1.1.5" | "1.2.840.10045.4.1" => Some("SHA-1"),
            "1.2.840.10040.4.3" | "2.16.840.1.101.3.4.3.2" => Some("DSA"),
            "1.2.840.113549.1.1.14" | "1.2.840.10045.4.3.1" => Some("SHA-224"),
            "1.2.840.10045.4.3.4" => Some("ECDSA and SHA-512"),
            _ => None,
        }
    }
}

/// Whether this is a policy extension that is accepted even if it is critical.
pub(crate) fn allows_any_policy(extension: &X509Extension<'_>) -> bool {
    match extension.parsed_extension() {
        ParsedExtension::PolicyMappings(list) => list.mappings.iter().all(|it| {
            it.issuer_domain_policy.as_bytes() != ANY_POLICY && it.subject_domain_policy.as_bytes() != ANY_POLICY
        }),
        ParsedExtension::PolicyConstraints(constraints) => constraints.require_explicit_policy.is_none(),
        ParsedExtension::CertificatePolicies(_) | ParsedExtension::InhibitAnyPolicy(_) => true,
        _ => false,
    }
}

pub(crate) fn without_brackets(host: &str) -> &str {
    host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host)
}

/// Matches a host name against a pattern from a certificate. A `*` matches the whole first label, or a part of it.
fn matches_host(pattern: &str, host: &str) -> bool {
    let [pattern, host] = [pattern, host].map(|name| name.trim_end_matches('.').to_ascii_lowercase());
    if let (Some((first, domain)), Some((label, host_domain))) = (pattern.split_once('.'), host.split_once('.'))
        && let Some((before, after)) = first.split_once('*')
    {
        return domain == host_domain && label.strip_prefix(before).is_some_and(|rest| rest.ends_with(after));
    }
    pattern == host
}

fn system_time(time: ASN1Time) -> SystemTime {
    UNIX_EPOCH + Duration::from_secs(u64::try_from(time.timestamp()).unwrap_or(0))
}

pub(crate) fn unix_time(time: SystemTime) -> UnixTime {
    UnixTime::since_unix_epoch(time.duration_since(UNIX_EPOCH).unwrap_or_default())
}

pub(crate) fn asn1_time(time: UnixTime) -> Option<ASN1Time> {
    ASN1Time::from_timestamp(i64::try_from(time.as_secs()).ok()?).ok()
}

/// Formats a time like `2031-05-17 09:30 UTC`.
pub(crate) fn print_time(time: UnixTime) -> String {
    match asn1_time(time).map(|time| time.to_datetime()) {
        Some(time) => format!("{} {:02}:{:02} UTC", time.date(), time.hour(), time.minute()),
        None => "a date after the year 9999".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_stays_within_the_first_label() {
        for (pattern, host, matches) in [
            ("Kafka.example.com", "kafka.EXAMPLE.com.", true),
            ("*.example.com", "kafka.example.com", true),
            ("kafka-*.example.com", "kafka-1.example.com", true),
            ("kafka-*.example.com", "other-1.example.com", false),
            ("*.example.com", "a.kafka.example.com", false),
            ("*.example.com", "example.com", false),
            ("kafka.*.com", "kafka.example.com", false),
            ("*", "kafka", false),
        ] {
            assert_eq!(matches_host(pattern, host), matches, "{pattern} {host}");
        }
    }
}
