//! Certificates and signing keys.

use std::fs;
use std::future::ready;
use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use raftsman_client::{SaslCredentials, Security};
use raftsman_testkit::{Access, Certificates, Identity, WAIT_TIMEOUT, wait_until};

use super::oracle::Effect::{Outage, Risk, Warning};
use super::oracle::{Oracle, options};
use crate::security::token_issuer::TokenIssuer;

const DAY: Duration = Duration::from_secs(86_400);
const NAME: &str = "node";

/// One node whose applications use TLS, and the authority that has issued its certificate.
struct TlsNode {
    oracle: Oracle,
    certificates: Certificates,
    host: String,
}

impl TlsNode {
    fn start() -> TlsNode {
        let mut oracle = Oracle::prepare(&options(1, &[("listener.name.clients.ssl.keystore.type", "PEM")]));
        oracle.add_client_listener("SSL");
        let certificates = Certificates::create(&oracle.node(1).directory().join("certificates"));
        let host = oracle.node(1).client_address.ip().to_string();
        let keystore = certificates.issue(NAME, &[&host]).display().to_string();
        oracle.node(1).set("listener.name.clients.ssl.keystore.location", &keystore);
        oracle.applications.security =
            Identity { trusted: Some(certificates.trusted()), ..Identity::default() }.security();
        oracle.launch();
        TlsNode { oracle, certificates, host }
    }

    fn renew(&self, lifetime: Duration) {
        self.certificates.issue_expiring(NAME, &[&self.host], lifetime);
    }

    fn tls_access(&self) -> Access {
        let identity = Identity { trusted: Some(self.certificates.trusted()), ..Identity::default() };
        Access { servers: self.oracle.applications.servers.clone(), identity }
    }

    /// Also restarts the applications, because their connections would stay open.
    fn expire(&mut self) {
        self.oracle.stop_applications();
        let_expire(&self.oracle, |lifetime| self.renew(lifetime));
        self.oracle.start_applications();
    }
}

/// Installs a short-lived certificate and outlasts it. A busy node may read it too late, and rejects it then.
fn let_expire(oracle: &Oracle, renew: impl Fn(Duration)) {
    const LIFETIME: Duration = Duration::from_secs(4);
    wait_until("the certificate in use to expire", WAIT_TIMEOUT, || {
        renew(LIFETIME);
        // A certificate is valid throughout its last second.
        std::thread::sleep(LIFETIME + Duration::from_secs(1));
        let check = oracle.check(&[]);
        check.conditions().contains(&"certificate-expired") && !check.conditions().contains(&"certificate-not-loaded")
    });
}

#[test]
fn a_certificate_that_expires_tomorrow() {
    let node = TlsNode::start();
    node.renew(DAY);
    node.oracle.expect(Warning, "certificate-expiring");
    node.renew(365 * DAY);
    node.oracle.expect_recovery();
}

#[test]
fn an_expired_certificate() {
    let mut node = TlsNode::start();
    node.expire();
    node.oracle.expect(Outage, "certificate-expired");
    node.renew(365 * DAY);
    node.oracle.expect_recovery();
}

#[test]
fn an_expired_certificate_that_locks_out_the_operator_too() {
    let mut node = TlsNode::start();
    node.expire();
    node.oracle.operator = node.tls_access();
    node.oracle.expect_error("expired");
    node.renew(365 * DAY);
    node.oracle.expect_recovery();
}

#[test]
fn an_expired_certificate_between_the_nodes() {
    let mut oracle = Oracle::prepare(&options(3, &[("inter.broker.listener.name", "NODES")]));
    let certificates = Certificates::create(&oracle.node(1).directory().join("certificates"));
    let hosts = Vec::from_iter(oracle.cluster.nodes.iter().map(|node| node.client_address.ip().to_string()));
    let renew =
        |lifetime| certificates.issue_expiring(NAME, &Vec::from_iter(hosts.iter().map(String::as_str)), lifetime);
    let keystore = renew(365 * DAY);
    for node in &mut oracle.cluster.nodes {
        let listeners = node.setting("listeners").unwrap();
        node.set("listeners", &format!("{listeners},NODES://{}", node.free_address()));
        node.set("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,NODES:SSL,CONTROLLER:SSL");
        node.set("ssl.keystore.location", &keystore.display().to_string());
        node.set("ssl.truststore.location", &certificates.trusted().display().to_string());
    }
    oracle.launch();
    let_expire(&oracle, |lifetime| _ = renew(lifetime));
    oracle.expect(Risk, "certificate-expired");
    oracle.restart(3, |_| ());
    oracle.expect_with(Risk, "certificate-expired", &["fenced"]);
    renew(365 * DAY);
    oracle.expect_recovery();
}

#[test]
fn a_keystore_that_cannot_be_loaded() {
    let mut node = TlsNode::start();
    let keystore = node.oracle.node(1).setting("listener.name.clients.ssl.keystore.location").unwrap();
    fs::write(keystore, "-----BEGIN CERTIFICATE-----\ntruncated").unwrap();
    node.oracle.expect(Warning, "certificate-not-loaded");
    node.renew(365 * DAY);
    node.oracle.expect_recovery();
}

/// One node whose applications use OAuth, and the provider of its keys.
fn start_with_oauth() -> (Oracle, Provider) {
    let settings = [
        ("listener.name.clients.sasl.enabled.mechanisms", "OAUTHBEARER"),
        // With a groups claim, a node starts without the keys.
        ("sasl.oauthbearer.groups.claim.name", "groups"),
        ("sasl.oauthbearer.jwks.endpoint.refresh.ms", "500"),
        ("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", "1000"),
    ];
    let mut oracle = Oracle::prepare(&options(1, &settings));
    oracle.add_client_listener("SASL_PLAINTEXT");
    oracle.standing_warnings = &["open-listener"];
    let (issuer, keys) = (TokenIssuer::new(), oracle.node(1).directory().with_extension("jwks"));
    issuer.configure(oracle.node(1), "clients", &keys);
    let provider = Provider::start(fs::read_to_string(keys).expect("the issuer has written its keys"));
    oracle.node(1).set("sasl.oauthbearer.jwks.endpoint.url", &format!("http://{}/keys", provider.address));
    let token: Arc<str> = issuer.token("billing").into();
    let credentials = SaslCredentials::supplied_bearer(Arc::new(move || Box::pin(ready(Ok(token.clone())))));
    oracle.applications.security = Security::new(None, Some(credentials));
    oracle.launch();
    (oracle, provider)
}

/// Serves signing keys over HTTP. Its thread runs until the process ends.
struct Provider {
    address: SocketAddr,
    is_down: Arc<AtomicBool>,
}

impl Provider {
    fn start(keys: String) -> Provider {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port is free");
        let provider = Provider { address: listener.local_addr().expect("it is bound"), is_down: Arc::default() };
        let is_down = provider.is_down.clone();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                BufReader::new(&stream)
                    .lines()
                    .map_while(Result::ok)
                    .take_while(|line| !line.is_empty())
                    .for_each(drop);
                let (status, body) = if is_down.load(Ordering::Relaxed) { (503, "") } else { (200, keys.as_str()) };
                let head = format!("HTTP/1.1 {status} -\r\nConnection: close\r\nContent-Length: {}", body.len());
                if let Err(error) = stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes()) {
                    eprintln!("the provider could not respond: {error}");
                }
            }
        });
        provider
    }

    fn set_down(&self, is_down: bool) {
        self.is_down.store(is_down, Ordering::Relaxed);
    }
}

#[test]
fn a_node_that_starts_without_signing_keys() {
    let (mut oracle, provider) = start_with_oauth();
    oracle.restart(1, |_| provider.set_down(true));
    oracle.expect(Outage, "signing-keys-missing");
    provider.set_down(false);
    oracle.expect_recovery();
}

#[test]
#[ignore = "long: failed refreshes are reported after 20 s"]
fn signing_keys_that_cannot_be_refreshed() {
    let (oracle, provider) = start_with_oauth();
    provider.set_down(true);
    oracle.expect(Warning, "signing-keys-stale");
    provider.set_down(false);
    oracle.expect_recovery();
}
