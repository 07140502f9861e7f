use std::fs;
use std::sync::Arc;

use raftsman_tls::rustls::crypto::ring::sign::any_supported_type;
use raftsman_tls::rustls::pki_types::pem::PemObject;
use raftsman_tls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use raftsman_tls::rustls::sign::{CertifiedKey, SingleCertAndKey};

use crate::rig::*;

/// What a server says to a client's certificate, and a client to a server's.
fn both_ways(name: &str, trusted: &str) -> [Result<Option<String>, String>; 2] {
    let (own, trust) = (keystore(name), format!("truststore.location=@{trusted}"));
    let checking = server(&[&keystore("ec.pem"), &trust, "client.auth=required"]);
    [
        connect(&checking, &client(&[&own, TRUST_CA]), "localhost"),
        connect(&server(&[&own]), &client(&[&trust]), "localhost"),
    ]
}

#[test]
fn what_java_accepts_is_accepted() {
    for (name, trusted) in [
        ("version1.pem", "ca.crt"),
        ("marked-as-ca.pem", "ca.crt"),
        ("cn-only.pem", "ca.crt"),
        ("self-signed.pem", "self-signed.pem"),
        ("rsa.pem", "rsa.pem"),
        ("any-usage.pem", "self-signed.pem"),
        ("policies.pem", "self-signed.pem"),
        ("policy-qualifier.pem", "self-signed.pem"),
        ("required-present.pem", "self-signed.pem"),
        ("required-mapped.pem", "self-signed.pem"),
        ("dns-permitted.pem", "self-signed.pem"),
        ("subject-constrained.pem", "subject-constraining.pem"),
        ("version1.pem", "version1.pem"),
    ] {
        connect_to_itself(&[&keystore(name), &format!("truststore.location=@{trusted}")]);
    }
}

#[test]
fn foreign_and_expired_certificates_are_rejected() {
    for (name, trusted, part) in [
        ("rsa.pem", "self-signed.pem", "CN=rsa is issued by CN=ca, which is not a trusted CA"),
        ("self-signed.pem", "ca.crt", "is self-signed and not trusted"),
        ("rsa.pem", "ec.pem", "not a trusted CA"),
        ("by-same-name.pem", "ca.crt", "not a trusted CA"),
        ("by-leaf.pem", "ec.pem", "not a trusted CA"),
        ("by-leaf-version1.pem", "ec.pem", "not a trusted CA"),
        ("by-version1.pem", "version1.pem", "not a trusted CA"),
        ("constrained-version1.pem", "constrained.crt", "not a trusted CA"),
        ("not-for-signing.pem", "self-signed.pem", "lacks the key usage digitalSignature"),
        ("marked-not-for-signing.pem", "self-signed.pem", "lacks the key usage digitalSignature"),
        ("netscape-email.pem", "self-signed.pem", "nsCertType"),
        ("by-not-issuing.pem", "self-signed.pem", "not a trusted CA"),
        ("by-not-issuing.pem", "not-issuing.pem", "not a trusted CA"),
        ("policies.pem", "ca.crt", "not a trusted CA"),
        ("policy-missing.pem", "self-signed.pem", "CN=middle requires an explicit policy"),
        ("unknown-critical.pem", "self-signed.pem", "UnsupportedCriticalExtension"),
        ("required-missing.pem", "self-signed.pem", "lacks a certificate policy"),
        ("required-unmapped.pem", "self-signed.pem", "lacks a certificate policy"),
        ("required-inhibited.pem", "self-signed.pem", "lacks a certificate policy"),
        ("ca-qualifier.pem", "self-signed.pem", "qualifiers"),
        ("cn-outside.pem", "self-signed.pem", "CN or email address"),
        ("cn-excluded.pem", "self-signed.pem", "CN or email address"),
        ("cn-address.pem", "self-signed.pem", "CN or email address"),
        ("email-outside.pem", "self-signed.pem", "CN or email address"),
        ("dns-excluded.pem", "self-signed.pem", "violates its CA's name constraints"),
        ("version1-below.pem", "self-signed.pem", "X.509 v1"),
        ("subject-constrained.pem", "self-signed.pem", "name constraints on directory names; add the CA"),
        ("sha1.pem", "ca.crt", "is signed with SHA-1"),
        ("expired-version1.pem", "ca.crt", "certificate has expired on 20"),
        ("expired-version1.pem", "expired-version1.pem", "certificate has expired on 20"),
    ] {
        both_ways(name, trusted).into_iter().for_each(|result| assert_fails(result, part));
    }
}

#[test]
fn a_certificate_for_servers_is_none_for_clients() {
    for name in ["server-only.pem", "marked-server-only.pem"] {
        let [as_client, as_server] = both_ways(name, "ca.crt");
        assert_fails(as_client, "lacks the extended key usage clientAuth");
        assert_eq!(as_server, Ok(None));
    }
}

#[test]
fn a_certificate_is_useless_without_its_key() {
    let read = |name| fs::read(format!("{STORES}/{name}")).unwrap();
    let chain = vec![CertificateDer::from_pem_slice(&read("version1.pem")).unwrap()];
    let key = any_supported_type(&PrivateKeyDer::from_pem_slice(&read("ec.pem")).unwrap()).unwrap();
    let mismatched = Arc::new(SingleCertAndKey::from(CertifiedKey::new(chain, key)));
    for version in ["enabled.protocols=TLSv1.2", "enabled.protocols=TLSv1.3"] {
        let lines = [&keystore("ec.pem"), TRUST_CA, "client.auth=required", version];
        let (server, client) = (server(&lines), client(&lines));
        let (mut accepting, mut dialling) = ((*server.config()).clone(), (*client.config()).clone());
        accepting.cert_resolver = mismatched.clone();
        dialling.client_auth_cert_resolver = mismatched.clone();
        let name = || client.server_name("localhost").unwrap();
        assert_fails(
            shake_hands(Arc::new(accepting), client.config(), name()),
            "Client: the peer's certificate is invalid",
        );
        assert_fails(
            shake_hands(server.config(), Arc::new(dialling), name()),
            "Server: the peer's certificate is invalid",
        );
    }
}

#[test]
fn the_host_is_checked_unless_that_is_turned_off() {
    let (checking, any_host) = (client(&[TRUST_CA]), client(&[TRUST_CA, "endpoint.identification.algorithm="]));
    assert_eq!(connect(&server(&[&keystore("ec.pem")]), &checking, "127.0.0.1"), Ok(None));
    for (name, host, part) in [
        ("ec.pem", "ec", "is for [localhost, 127.0.0.1] and lacks the host ec"),
        ("ec.pem", "[::1]", "lacks the host ::1"),
        ("cn-and-san.pem", "localhost", "is for [other]"),
        ("version1.pem", "127.0.0.1", "is for [localhost]"),
    ] {
        let server = server(&[&keystore(name)]);
        assert_fails(connect(&server, &checking, host), part);
        assert_eq!(connect(&server, &any_host, host), Ok(None));
    }
    assert_fails(connect(&server(&[&keystore("self-signed.pem")]), &any_host, "localhost"), "not trusted");
}

#[test]
fn a_host_in_the_cn_does_not_escape_name_constraints() {
    let [_, as_server] = both_ways("constrained-cn.pem", "constrained.crt");
    assert_fails(as_server, "lacks the host localhost");
}

/// The expected text is what Java 17 prints for this certificate.
#[test]
fn a_subject_is_printed_as_by_java() {
    let [principal, _] = both_ways("subject.pem", "ca.crt");
    let java = r"1.2.840.113549.1.9.1=#16056140622e63,CN=al\=ce \#1,2.5.4.12=#0c0174,OU=x+UID=u,O=A\, B,STREET=a\;b,L=\ x\ ,ST=Köln,C=DE,DC=org";
    assert_eq!(principal.unwrap().as_deref(), Some(java));
}

#[test]
#[ignore = "slow"]
fn every_byte_of_a_chain_with_critical_policies_is_verified() {
    let pem = fs::read(format!("{STORES}/policies.pem")).unwrap();
    let chain: Vec<_> = CertificateDer::pem_slice_iter(&pem).map(|der| der.unwrap().to_vec()).collect();
    let key = any_supported_type(&PrivateKeyDer::from_pem_slice(&pem).unwrap()).unwrap();
    let (server, client) = (server(&[&keystore("policies.pem")]), client(&["truststore.location=@self-signed.pem"]));
    let is_accepted = |chain: Vec<Vec<u8>>| {
        let mut config = (*server.config()).clone();
        let chain = chain.into_iter().map(CertificateDer::from).collect();
        config.cert_resolver = Arc::new(SingleCertAndKey::from(CertifiedKey::new(chain, key.clone())));
        shake_hands(Arc::new(config), client.config(), client.server_name("localhost").unwrap()).is_ok()
    };
    assert!(is_accepted(chain.clone()));
    for (link, der) in chain.iter().enumerate() {
        for at in 0..der.len() {
            let mut changed = chain.clone();
            changed[link][at] ^= 0xff;
            assert!(!is_accepted(changed.clone()), "byte {at} of certificate {link}");
            if link == 0 {
                changed.push(der.clone());
                assert!(!is_accepted(changed), "byte {at}, beside the genuine certificate");
            }
        }
    }
}

#[test]
fn a_subject_within_the_name_constraints_is_accepted() {
    let [as_client, _] = both_ways("cn-inside.pem", "self-signed.pem");
    assert!(as_client.unwrap().unwrap().ends_with("CN=a.Shop.example"));
}
