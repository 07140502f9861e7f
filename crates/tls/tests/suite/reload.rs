use std::fs;
use std::ops::Range;
use std::time::{Duration, SystemTime};

use raftsman_tls::{CertificateAuthority, ClientTls, ServerTls, TlsSettings, days_from_now};
use tempfile::NamedTempFile;

use crate::rig::*;

const DAY: Duration = Duration::from_secs(24 * 3600);

/// A listener whose keystore is a file that the test rewrites.
struct Listener {
    authority: CertificateAuthority,
    file: NamedTempFile,
    tls: ServerTls,
}

fn pem(authority: &CertificateAuthority, name: &str, hosts: &[&str], valid: Range<SystemTime>) -> String {
    let issued = authority.issue(name, hosts, valid).unwrap();
    issued.key_pem + &issued.certificate_pem
}

fn trusting(authority: &CertificateAuthority) -> ClientTls {
    client(&[&format!("truststore.certificates={}", authority.certificate_pem())])
}

impl Listener {
    fn start() -> Listener {
        let (authority, file) =
            (CertificateAuthority::create("test", days_from_now(999)).unwrap(), NamedTempFile::new().unwrap());
        fs::write(&file, pem(&authority, "node", &["a"], days_from_now(365))).unwrap();
        let tls = server(&[&format!("keystore.location={}", file.path().display())]);
        Listener { authority, file, tls }
    }

    fn settings(&self, more: &str) -> TlsSettings {
        settings(&[&format!("keystore.location={}", self.file.path().display()), more])
    }

    fn replace(&self, name: &str, hosts: &[&str], valid: Range<SystemTime>) {
        fs::write(&self.file, pem(&self.authority, name, hosts, valid)).unwrap();
    }

    fn serves(&self, host: &str) -> bool {
        connect(&self.tls, &trusting(&self.authority), host).is_ok()
    }
}

#[test]
fn a_half_written_replacement_keeps_the_old_certificate() {
    let listener = Listener::start();
    let (settings, expiry) = (listener.settings(""), listener.tls.expires_at());
    assert!(!listener.tls.reload_if_changed(&settings));
    let new = pem(&listener.authority, "node", &["a", "b"], days_from_now(500));
    for length in (0..new.len() - 20).step_by(23) {
        fs::write(&listener.file, &new[..length]).unwrap();
        assert!(!listener.tls.reload_if_changed(&settings), "{length}");
    }
    fs::remove_file(&listener.file).unwrap();
    assert!(!listener.tls.reload_if_changed(&settings));
    assert!(listener.serves("a") && !listener.serves("b"));

    fs::write(&listener.file, new).unwrap();
    assert!(listener.tls.reload_if_changed(&settings));
    assert!(listener.serves("b") && listener.tls.expires_at() > expiry);
    assert!(!listener.tls.reload_if_changed(&settings));
}

#[test]
fn a_truncated_binary_store_is_no_replacement() {
    for (name, key_password) in [("keytool.jks", "key.password=key-secret"), ("openssl.p12", "")] {
        let (file, bytes) = (NamedTempFile::new().unwrap(), fs::read(format!("{STORES}/{name}")).unwrap());
        let lines =
            [&format!("keystore.location={}", file.path().display()), "keystore.password=store-secret", key_password];
        fs::write(&file, &bytes).unwrap();
        let server = server(&lines);
        for length in (4..bytes.len()).rev().step_by(97) {
            fs::write(&file, &bytes[..length]).unwrap();
            assert_fails(server.check_replacement(&settings(&lines)), "incomplete");
        }
    }
}

#[test]
fn a_replacement_keeps_subject_and_hosts_unless_changes_are_allowed() {
    for (name, host, permission) in [("other", "a", "allow.dn.changes=true"), ("node", "b", "allow.san.changes=true")] {
        let listener = Listener::start();
        listener.replace(name, &[host], days_from_now(365));
        assert_fails(listener.tls.check_replacement(&listener.settings("")), permission);
        assert!(!listener.tls.reload_if_changed(&listener.settings("")));
        assert!(listener.tls.reload_if_changed(&listener.settings(permission)));
        assert_eq!(listener.tls.own_principal(), Some(format!("CN={name}")));
        assert!(listener.serves(host));
    }
}

#[test]
fn a_replacement_must_be_valid_now() {
    let (listener, now) = (Listener::start(), SystemTime::now());
    for (valid, part) in [(now - DAY * 2..now - DAY, "has expired"), (now + DAY..now + DAY * 2, "is not valid before")]
    {
        listener.replace("node", &["a"], valid);
        assert_fails(listener.tls.check_replacement(&listener.settings("")), part);
    }
}

#[test]
fn a_truststore_can_be_replaced_but_not_removed() {
    let (server, client) = (server(&[&keystore("self-signed.pem")]), client(&[TRUST_CA]));
    assert!(!client.reload_if_changed(&settings(&[])));
    assert!(connect(&server, &client, "localhost").is_err());
    assert!(client.reload_if_changed(&settings(&["truststore.location=@self-signed.pem"])));
    assert_eq!(connect(&server, &client, "localhost"), Ok(None));
}

#[test]
fn a_replacement_does_not_lock_a_node_out() {
    let stores = |own: &str, trusted: &str| {
        let trusted = format!("truststore.location=@{trusted}");
        settings(&[&keystore(own), &trusted, "client.auth=required", "allow.dn.changes=true", "allow.san.changes=true"])
    };
    let of_nodes = |own, trusted| stores(own, trusted).between_nodes();
    let start = |settings| ServerTls::new("listener TEST", settings).unwrap();
    let for_nodes = start(of_nodes("ec.pem", "ca.crt"));
    let dialling = ClientTls::new("client", of_nodes("ec.pem", "ca.crt")).unwrap();
    let (for_clients, of_others_only) = (start(stores("ec.pem", "ca.crt")), start(of_nodes("ec.pem", "rsa.pem")));
    for (own, trusted) in [("self-signed.pem", "ca.crt"), ("ec.pem", "self-signed.pem"), ("server-only.pem", "ca.crt")]
    {
        assert_fails(for_nodes.check_replacement(&of_nodes(own, trusted)), "nodes would reject each other");
        assert!(!dialling.reload_if_changed(&of_nodes(own, trusted)));
        assert_eq!(for_clients.check_replacement(&stores(own, trusted)), Ok(()));
        assert_eq!(of_others_only.check_replacement(&of_nodes(own, trusted)), Ok(()));
    }
    assert!(for_nodes.reload_if_changed(&of_nodes("self-signed.pem", "self-signed.pem")));
}

#[test]
fn warnings_name_a_missing_host_and_the_expiry() {
    let (listener, now) = (Listener::start(), SystemTime::now());
    let warnings = |host, days| listener.tls.warnings(&[host], now + DAY * days).join("\n");
    assert_eq!(warnings("a", 330), "");
    assert!(warnings("b", 0).starts_with("listener TEST: the certificate is for [a] and lacks the advertised host b"));
    assert!(warnings("a", 340).contains("CN=node expires soon"));
    assert!(warnings("a", 366).contains("CN=node has expired"));
}

#[test]
fn an_authority_goes_on_from_its_files() {
    let listener = Listener::start();
    let first = &listener.authority;
    let again = CertificateAuthority::from_pem(first.certificate_pem(), &first.key_pem()).unwrap();
    fs::write(&listener.file, pem(&again, "node", &["a", "::1"], days_from_now(1))).unwrap();
    assert!(listener.tls.reload_if_changed(&listener.settings("")) && listener.serves("[::1]"));
    let other = CertificateAuthority::create("test", days_from_now(1)).unwrap();
    assert_fails(
        CertificateAuthority::from_pem(first.certificate_pem(), &other.key_pem()).map(drop),
        "does not belong",
    );
}

#[test]
fn the_validities_include_the_issuing_ca_and_no_other() {
    let [issuing, other] =
        ["issuing", "other"].map(|name| CertificateAuthority::create(name, days_from_now(9)).unwrap());
    let issued = issuing.issue("node", &["localhost"], days_from_now(1)).unwrap();
    let tls = server(&[
        &format!("keystore.key={}", issued.key_pem),
        &format!("keystore.certificate.chain={}", issued.certificate_pem),
        &format!("truststore.certificates={}{}", other.certificate_pem(), issuing.certificate_pem()),
    ]);
    let names = Vec::from_iter(tls.validities().iter().map(ToString::to_string));
    assert_eq!(names, ["the certificate CN=node", "the CA certificate CN=issuing"]);
}

#[test]
fn only_the_truststore_shows_that_a_served_ca_is_needed() {
    let authority = CertificateAuthority::create("issuing", days_from_now(9)).unwrap();
    let issued = authority.issue("node", &["localhost"], days_from_now(1)).unwrap();
    let key = format!("keystore.key={}", issued.key_pem);
    let chain = format!("keystore.certificate.chain={}{}", issued.certificate_pem, authority.certificate_pem());
    let trust = format!("truststore.certificates={}", authority.certificate_pem());
    let unused = |lines: &[&str]| Vec::from_iter(server(lines).validities().iter().map(|it| it.may_be_unused));
    assert_eq!(unused(&[&key, &chain]), [false, true]);
    assert_eq!(unused(&[&key, &chain, &trust]), [false, false]);
}
