use raftsman_types::ScramMechanism;

use crate::{Certificates, Identity, Password, ProcessNode};

/// The name with which all nodes log in at each other.
const NODE: &str = "node";
const SCRAM: ScramMechanism = ScramMechanism::Sha512;

/// How a cluster is closed. The listeners keep their names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protection {
    /// SCRAM over TLS on every listener, and the authorizer. The nodes' user is no super user.
    Scram,
    /// Mutual TLS on every listener, and the authorizer.
    MutualTls,
    /// PLAIN without TLS for clients and brokers, which is all that release 30cb773 has.
    Plain,
}

impl Protection {
    /// The super user.
    pub const ADMINISTRATOR: &str = "admin";
    /// A user who can log in, and has no permissions at first.
    pub const USER: &str = "alice";

    pub fn named(name: &str) -> Option<Protection> {
        [Protection::Scram, Protection::MutualTls, Protection::Plain].into_iter().find(|known| known.name() == name)
    }

    pub fn name(self) -> &'static str {
        match self {
            Protection::Scram => "scram",
            Protection::MutualTls => "mutual-tls",
            Protection::Plain => "plain",
        }
    }

    /// What a client presents to be this user.
    pub fn identity(self, user: &str, certificates: &Certificates) -> Identity {
        Identity {
            trusted: (self != Protection::Plain).then(|| certificates.trusted()),
            certificate: (self == Protection::MutualTls).then(|| certificates.issue(user, &[])),
            password: (self != Protection::MutualTls).then(|| self.password(user)),
        }
    }

    fn password(self, user: &str) -> Password {
        Password::of(user, (self == Protection::Scram).then_some(SCRAM))
    }

    pub(crate) fn configure(self, nodes: &mut [ProcessNode], certificates: &Certificates) {
        let settings = self.settings(nodes);
        for node in nodes {
            if self != Protection::Plain {
                let own = certificates.issue(&node.name(), &[&node.client_address.ip().to_string()]);
                let files = Identity { trusted: Some(certificates.trusted()), certificate: Some(own), password: None };
                files.tls_settings().iter().for_each(|(key, value)| node.set(key, value));
                node.set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
            }
            settings.iter().for_each(|(key, value)| node.set(key, value));
        }
    }

    /// The settings that are the same on all nodes.
    fn settings(self, nodes: &[ProcessNode]) -> Vec<(&'static str, String)> {
        let users = [Self::ADMINISTRATOR, Self::USER, NODE].map(|user| self.password(user));
        let [_, _, own] = &users;
        let mechanism = own.mechanism().to_owned();
        let administrator = format!("User:{}", Self::ADMINISTRATOR);
        match self {
            Protection::Scram => {
                let first = |user: &Password| format!("{mechanism}=[name={},password={}]", user.user, user.secret);
                vec![
                    ("listener.security.protocol.map", "PLAINTEXT:SASL_SSL,CONTROLLER:SASL_SSL".to_owned()),
                    ("sasl.enabled.mechanisms", mechanism.clone()),
                    ("sasl.mechanism.inter.broker.protocol", mechanism.clone()),
                    ("sasl.mechanism.controller.protocol", mechanism.clone()),
                    ("listener.name.plaintext.scram-sha-512.sasl.jaas.config", own.jaas("")),
                    ("listener.name.controller.scram-sha-512.sasl.jaas.config", own.jaas("")),
                    ("initial.scram.users", users[..2].iter().map(first).collect::<Vec<_>>().join(",")),
                    ("super.users", administrator),
                ]
            }
            Protection::MutualTls => vec![
                ("listener.security.protocol.map", "PLAINTEXT:SSL,CONTROLLER:SSL".to_owned()),
                ("ssl.client.auth", "required".to_owned()),
                ("ssl.principal.mapping.rules", "RULE:^CN=(.*)$/$1/".to_owned()),
                ("super.users", nodes.iter().fold(administrator, |others, node| others + ";User:" + &node.name())),
            ],
            Protection::Plain => {
                let known = users.each_ref().map(|user| format!(r#"user_{}="{}""#, user.user, user.secret));
                vec![
                    ("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT".to_owned()),
                    ("sasl.enabled.mechanisms", mechanism.clone()),
                    ("sasl.mechanism.inter.broker.protocol", mechanism),
                    ("listener.name.plaintext.plain.sasl.jaas.config", own.jaas(&known.join(" "))),
                ]
            }
        }
    }
}
