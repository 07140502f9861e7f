//! One node with a listener of each kind, and the cases for it.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use raftsman_testkit::{
    Access, Certificates, ClusterOptions, Identity, Password, ProcessCluster, ProcessNode, Protection, Tools,
};
use raftsman_types::ScramMechanism;
use tempfile::TempDir;

use super::case::{Case, Expected};
use crate::security::token_issuer::TokenIssuer;

const USER: &str = Protection::USER;
/// Only `USER` may use this topic, so success shows that the node saw the right principal.
const USERS_TOPIC: &str = "orders";
/// Only `User:ANONYMOUS` may use this topic.
const ANONYMOUS_TOPIC: &str = "news";
const SASL_LISTENERS: [&str; 2] = ["sasl_plaintext", "sasl_ssl"];

pub struct MatrixNode {
    cluster: ProcessCluster,
    /// By the listeners' names in lower case.
    addresses: BTreeMap<&'static str, SocketAddr>,
    certificates: Certificates,
    issuer: TokenIssuer,
    files: TempDir,
}

impl MatrixNode {
    pub fn start() -> MatrixNode {
        let settings = [
            ("group.initial.rebalance.delay.ms", "0"),
            ("offsets.topic.num.partitions", "1"),
            ("delegation.token.secret.key", "for all tokens"),
            ("listener.name.mutual.ssl.client.auth", "required"),
            ("ssl.principal.mapping.rules", "RULE:^CN=(.*)$/$1/"),
        ];
        let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &settings));
        let certificates = cluster.close(Protection::Scram);
        let (issuer, files) = (TokenIssuer::new(), TempDir::new().expect("a temporary folder can be made"));
        let node = cluster.node(1);
        let listeners =
            [("ssl", "SSL"), ("mutual", "SSL"), ("sasl_plaintext", "SASL_PLAINTEXT"), ("sasl_ssl", "SASL_SSL")];
        let addresses = listeners.map(|(name, protocol)| (name, add_listener(node, name, protocol))).into();
        for listener in SASL_LISTENERS {
            let plain = format!(r#"user_{USER}="{}""#, Password::of(USER, None).secret);
            let settings = [
                ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER".to_owned()),
                ("plain.sasl.jaas.config", format!("{MODULES}.plain.PlainLoginModule required {plain};")),
                ("scram-sha-256.sasl.jaas.config", format!("{MODULES}.scram.ScramLoginModule required;")),
                ("scram-sha-512.sasl.jaas.config", format!("{MODULES}.scram.ScramLoginModule required;")),
            ];
            settings.iter().for_each(|(key, value)| node.set(&format!("listener.name.{listener}.{key}"), value));
            issuer.configure(node, listener, &files.path().join("jwks.json"));
        }
        cluster.start_nodes();

        let credential = format!("SCRAM-SHA-256=[iterations=8192,password={}]", Password::of(USER, None).secret);
        let alter = ["--alter", "--entity-type", "users", "--entity-name", USER, "--add-config", &credential];
        cluster.tools().run("kafka-configs", &alter).expect("the administrator may set passwords");
        for (user, topic) in [(USER, USERS_TOPIC), ("ANONYMOUS", ANONYMOUS_TOPIC)] {
            cluster.tools().create_topic(topic, 1, 1);
            cluster.allow(user, &["--producer", "--consumer", "--topic", topic, "--group", "*"]);
        }
        MatrixNode { cluster, addresses, certificates, issuer, files }
    }

    pub fn cases(&self) -> Vec<Case> {
        let mut cases = self.certificate_cases();
        let owner = Access { identity: Protection::Scram.identity(USER, &self.certificates), ..self.cluster.access() };
        let token = create_delegation_token(&owner);
        for listener in SASL_LISTENERS {
            for scram in [None, Some(ScramMechanism::Sha256), Some(ScramMechanism::Sha512)] {
                let right = Password::of(USER, scram);
                let wrong = Password { secret: "wrong".to_owned(), ..right.clone() };
                cases.push(self.auth(listener, "right", right, Expected::Success));
                cases.push(self.auth(listener, "wrong", wrong, Expected::AuthenticationRejected));
            }
            let by_token = self.auth(listener, "token", token.clone(), Expected::Success);
            cases.push(Case { is_delegation_token: true, ..by_token });
            cases.push(self.bearer(listener, "signed", &self.issuer, Expected::Success));
        }
        cases.push(self.bearer("sasl_ssl", "foreign", &TokenIssuer::new(), Expected::AuthenticationRejected));
        let scram = |user| Password::of(user, Some(ScramMechanism::Sha512));
        cases.push(self.auth("sasl_ssl", "unknown-user", scram("nobody"), Expected::AuthenticationRejected));
        for topic in [ANONYMOUS_TOPIC, "absent"] {
            cases.push(Case { topic, ..self.auth("sasl_ssl", topic, scram(USER), Expected::RightMissing) });
        }
        cases
    }

    fn certificate_cases(&self) -> Vec<Case> {
        // The same name, so that clients send the certificate although they are told who is trusted.
        let name =
            self.certificates.trusted().parent().and_then(|directory| directory.file_name()).map(ToOwned::to_owned);
        let foreign = Certificates::create(&self.files.path().join(name.expect("the authority has a folder")));
        let presenting = |name, certificate, expected| {
            let mut case = self.case("mutual", name, expected);
            case.access.identity.certificate = Some(certificate);
            case
        };
        vec![
            Case { topic: ANONYMOUS_TOPIC, ..self.case("ssl", "anonymous", Expected::Success) },
            self.case("ssl", "anonymous-without-right", Expected::RightMissing),
            presenting("valid", self.certificates.issue(USER, &[]), Expected::Success),
            presenting("expired", self.certificates.issue_expired(USER), Expected::CertificateExpired),
            presenting("foreign", foreign.issue(USER, &[]), Expected::CertificateForeign),
        ]
    }

    fn auth(&self, listener: &str, name: &str, password: Password, expected: Expected) -> Case {
        let mut case = self.case(listener, &format!("{}-{name}", password.mechanism()), expected);
        case.access.identity.password = Some(password);
        case
    }

    fn bearer(&self, listener: &str, name: &str, issuer: &TokenIssuer, expected: Expected) -> Case {
        let case = self.case(listener, &format!("OAUTHBEARER-{name}"), expected);
        let file = self.files.path().join(&case.name);
        std::fs::write(&file, issuer.token(USER)).expect("the file can be written");
        Case { bearer: Some(file), ..case }
    }

    /// A case without a login or a certificate.
    fn case(&self, listener: &str, name: &str, expected: Expected) -> Case {
        let trusted = (listener != "sasl_plaintext").then(|| self.certificates.trusted());
        let identity = Identity { trusted, ..Identity::default() };
        let access = Access { servers: self.addresses[listener].to_string(), identity };
        let name = format!("{listener}-{name}");
        Case { name, access, is_delegation_token: false, bearer: None, topic: USERS_TOPIC, expected }
    }
}

const MODULES: &str = "org.apache.kafka.common.security";

fn add_listener(node: &mut ProcessNode, name: &str, protocol: &str) -> SocketAddr {
    let (name, address) = (name.to_uppercase(), node.free_address());
    let additions = [
        ("listeners", format!("{name}://{address}")),
        ("listener.security.protocol.map", format!("{name}:{protocol}")),
    ];
    for (key, addition) in additions {
        let others = node.setting(key).expect("a closed node has the setting").to_owned();
        node.set(key, &format!("{others},{addition}"));
    }
    address
}

/// Creates a token for the user of `owner`, and returns its id and HMAC.
pub fn create_delegation_token(owner: &Access) -> Password {
    let created = Tools::at(owner).run("kafka-delegation-tokens", &["--create", "--max-life-time-period", "-1"]);
    let printed = created.expect("a user may create a token");
    let mut table =
        printed.lines().skip_while(|line| !line.starts_with("TOKENID")).skip(1).flat_map(str::split_whitespace);
    let [user, secret] = [(); 2].map(|()| table.next().unwrap_or_else(|| panic!("no token in {printed}")).to_owned());
    Password { scram: Some(ScramMechanism::Sha256), user, secret }
}
