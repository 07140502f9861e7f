use std::fs;

use raftsman_tls::{CertificateAuthority, ClientTls, ServerTls, days_from_now};

use crate::rig::*;

const PASSWORD: &str = "keystore.password=store-secret";
const KEY_PASSWORD: &str = "key.password=key-secret";

#[test]
#[ignore = "slow"]
fn every_format_of_keystore_serves_both_sides() {
    for (name, passwords, principal) in [
        ("rsa.pem", &[][..], "CN=rsa"),
        ("pkcs1.pem", &[], "CN=rsa"),
        ("ec.pem", &[], "CN=ec"),
        ("sec1.pem", &[], "CN=ec"),
        ("ed25519.pem", &[], "CN=ed25519"),
        ("pbes2.pem", &[KEY_PASSWORD], "CN=ec"),
        ("pbes2-3des.pem", &[KEY_PASSWORD], "CN=ec"),
        ("pbe-sha1-3des.pem", &[KEY_PASSWORD], "CN=ec"),
        ("reversed-chain.pem", &[], "CN=below"),
        ("openssl.p12", &[PASSWORD], "CN=ec"),
        ("legacy.p12", &[PASSWORD], "CN=ec"),
        ("keytool.jks", &[PASSWORD, KEY_PASSWORD], "CN=localhost,O=Keytool"),
        ("keytool-pkcs12.jks", &[PASSWORD], "CN=localhost,O=Keytool"),
    ] {
        assert_eq!(connect_to_itself(&[&[TRUST_CA, &keystore(name)], passwords].concat()), principal, "{name}");
    }
}

#[test]
fn a_keystore_may_be_the_directory_of_a_kubernetes_secret() {
    let secret = tempfile::tempdir().unwrap();
    let authority = CertificateAuthority::create("ca", days_from_now(1)).unwrap();
    let renew = || {
        let issued = authority.issue("node", &["localhost"], days_from_now(1)).unwrap();
        fs::write(secret.path().join("tls.key"), issued.key_pem.trim_end()).unwrap();
        fs::write(secret.path().join("tls.crt"), issued.certificate_pem).unwrap();
    };
    renew();
    let location = format!("keystore.location={}", secret.path().display());
    let server = server(&[&location]);
    assert_eq!(server.own_principal().as_deref(), Some("CN=node"));
    renew();
    assert!(server.reload_if_changed(&settings(&[&location])));
}

#[test]
fn every_format_of_truststore_is_read() {
    let server = server(&[&keystore("ec.pem")]);
    for (name, password) in [
        ("trust.jks", ""),
        ("trust.jks", "store-secret"),
        ("trust-keytool.p12", "store-secret"),
        ("trust-openssl.p12", "store-secret"),
        ("keytool.jks", "store-secret"),
        ("keytool-pkcs12.jks", "store-secret"),
    ] {
        let client = client(&[&format!("truststore.location=@{name}"), &format!("truststore.password={password}")]);
        assert_eq!(connect(&server, &client, "localhost"), Ok(None), "{name}");
    }
}

#[test]
fn the_issuer_in_a_keys_chain_is_not_trusted() {
    let client = client(&["truststore.location=@openssl.p12", "truststore.password=store-secret"]);
    assert_eq!(connect(&server(&[&keystore("ec.pem")]), &client, "localhost"), Ok(None));
    assert_fails(connect(&server(&[&keystore("rsa.pem")]), &client, "localhost"), "not a trusted CA");
}

#[test]
fn pem_in_settings_needs_no_line_ends() {
    for line_end in ["", " ", "\\n", "\r\n"] {
        let text = |name| fs::read_to_string(format!("{STORES}/{name}")).unwrap().replace('\n', line_end);
        let both = text("pbes2.pem");
        let (key, chain) = both.split_at(both.find("-----BEGIN CERTIFICATE").unwrap());
        let lines = [
            &format!("keystore.key={key}"),
            &format!("keystore.certificate.chain={chain}"),
            &format!("truststore.certificates={}", text("ca.crt")),
            KEY_PASSWORD,
        ];
        assert_eq!(connect_to_itself(&lines), "CN=ec");
        let debug = format!("{:?} {:?}", settings(&lines), server(&lines));
        assert!(!debug.contains("BEGIN") && !debug.contains("key-secret"), "{debug}");
    }
}

#[test]
fn of_several_aliases_the_one_for_the_host_is_shown() {
    let server = server(&[&keystore("aliases.jks"), PASSWORD]);
    let client = client(&["truststore.location=@aliases.jks"]);
    assert_eq!(server.own_principal().as_deref(), Some("CN=one"));
    for host in ["one", "two"] {
        assert_eq!(connect(&server, &client, host), Ok(None));
    }
}

#[test]
fn an_unusable_keystore_is_named_with_its_remedy() {
    let wrong = "keystore.password=wrong-secret";
    for (name, passwords, part) in [
        ("missing.jks", &[PASSWORD][..], "missing.jks: there is no such file"),
        ("", &[], "tls.key in this directory: there is no such file"),
        ("make.sh/below", &[], "cannot read the file"),
        ("make.sh", &[], "neither PEM, PKCS#12 nor JKS"),
        ("keytool.jks", &[wrong, KEY_PASSWORD], "the store is corrupt; check ssl.keystore.password"),
        ("keytool.jks", &[PASSWORD], "the key node is corrupt; check ssl.key.password"),
        ("openssl.p12", &[wrong], "check ssl.keystore.password"),
        ("openssl.p12", &[], "needs a password; set ssl.keystore.password"),
        ("pbes2.pem", &[], "needs a password; set ssl.key.password"),
        ("pbes2.pem", &["key.password=wrong-secret"], "check ssl.key.password"),
        ("pbe-sha1-3des.pem", &["key.password=wrong-secret"], "check ssl.key.password"),
        ("proc-type.pem", &[KEY_PASSWORD], "openssl pkcs8 -topk8"),
        ("mismatch.pem", &[], "the key does not belong to the certificate CN=ec"),
        ("trust.jks", &[PASSWORD], "no private key"),
        ("p521.pem", &[], "is EC on P-521, which is not supported"),
        ("rsa1024.pem", &[], "is RSA with 1024 bits"),
        ("dsa.jks", &[PASSWORD], "is DSA"),
    ] {
        assert_fails(ServerTls::new("", settings(&[&[keystore(name).as_str()], passwords].concat())), part);
    }
    assert_fails(ServerTls::new("", settings(&[])), "set ssl.keystore.location");
}

#[test]
fn an_unusable_truststore_is_named_with_its_remedy() {
    let open = |lines| ClientTls::new("", settings(lines));
    assert_fails(open(&["truststore.location=@trust-keytool.p12"]), "set ssl.truststore.password");
    assert_fails(open(&["truststore.location=@trust.jks", "truststore.password=x"]), "check ssl.truststore.password");
    assert_fails(open(&["truststore.certificates=-----BEGIN CERTIFICATE-----"]), "no END line");
}
