//! Where clients find a cluster, and who they are there.

use std::fmt::Display;
use std::path::PathBuf;
use std::sync::Arc;

use raftsman_client::{Client, ClientError, ClientOptions, SaslCredentials, Security};
use raftsman_tls::{ClientTls, TlsSettings};
use raftsman_types::ScramMechanism;

/// Servers and an identity. Addresses alone convert into access to an unsecured cluster.
#[derive(Debug, Clone)]
pub struct Access {
    /// The value of `bootstrap.servers`.
    pub servers: String,
    pub identity: Identity,
}

/// What a client presents. The default is a client of a PLAINTEXT listener.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Identity {
    /// The PEM file of the authority that it trusts. With one, it uses TLS.
    pub trusted: Option<PathBuf>,
    /// The PEM file with its own key and certificate.
    pub certificate: Option<PathBuf>,
    pub password: Option<Password>,
}

/// A login with PLAIN or SCRAM.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Password {
    /// `None` is PLAIN.
    pub scram: Option<ScramMechanism>,
    pub user: String,
    pub secret: String,
}

impl Access {
    /// The same identity at other servers.
    #[must_use]
    pub fn at(&self, servers: impl Display) -> Access {
        Access { servers: servers.to_string(), identity: self.identity.clone() }
    }

    /// A client that has not connected yet.
    ///
    /// # Errors
    /// An address is malformed.
    pub fn client(&self, options: ClientOptions) -> Result<Client, ClientError> {
        Client::unconnected(&self.servers, ClientOptions { security: self.identity.security(), ..options })
    }

    /// # Errors
    /// No server responds.
    pub async fn connect(&self, options: ClientOptions) -> Result<Client, ClientError> {
        Client::connect(&self.servers, ClientOptions { security: self.identity.security(), ..options }).await
    }
}

impl<T: AsRef<str>> From<T> for Access {
    fn from(servers: T) -> Access {
        Access { servers: servers.as_ref().to_owned(), identity: Identity::default() }
    }
}

impl From<&Access> for Access {
    fn from(access: &Access) -> Access {
        access.clone()
    }
}

impl Identity {
    /// The value of `security.protocol`.
    pub fn protocol(&self) -> &'static str {
        match (&self.password, &self.trusted) {
            (None, None) => "PLAINTEXT",
            (None, Some(_)) => "SSL",
            (Some(_), None) => "SASL_PLAINTEXT",
            (Some(_), Some(_)) => "SASL_SSL",
        }
    }

    /// A properties file for Java's clients and our tools.
    pub fn properties(&self) -> String {
        let mut settings = self.tls_settings();
        settings.push(("security.protocol".to_owned(), self.protocol().to_owned()));
        if let Some(password) = &self.password {
            settings.push(("sasl.mechanism".to_owned(), password.mechanism().to_owned()));
            settings.push(("sasl.jaas.config".to_owned(), password.jaas("")));
        }
        settings.into_iter().map(|(key, value)| key + "=" + &value + "\n").collect()
    }

    /// The same for librdkafka, each as `KEY=VALUE`.
    pub fn librdkafka_settings(&self) -> Vec<String> {
        let mut settings = vec![format!("security.protocol={}", self.protocol())];
        let files = [("ca", &self.trusted), ("certificate", &self.certificate), ("key", &self.certificate)];
        for (name, file) in files {
            settings.extend(file.as_ref().map(|file| format!("ssl.{name}.location={}", file.display())));
        }
        if let Some(password) = &self.password {
            settings.push(format!("sasl.mechanism={}", password.mechanism()));
            settings.push(format!("sasl.username={}", password.user));
            settings.push(format!("sasl.password={}", password.secret));
        }
        settings
    }

    /// Kafka's `ssl.*` settings for the files, which are the same for clients and nodes.
    pub(crate) fn tls_settings(&self) -> Vec<(String, String)> {
        let mut settings = Vec::new();
        for (store, file) in [("truststore", &self.trusted), ("keystore", &self.certificate)] {
            if let Some(file) = file {
                settings.push((format!("ssl.{store}.type"), "PEM".to_owned()));
                settings.push((format!("ssl.{store}.location"), file.display().to_string()));
            }
        }
        settings
    }

    /// The same for our own client.
    pub fn security(&self) -> Security {
        let tls = self.trusted.is_some().then(|| {
            let settings = self.tls_settings();
            let lookup = |key: &str| settings.iter().find(|(known, _)| known == key).map(|(_, value)| value.clone());
            let tls = TlsSettings::read(lookup).and_then(|settings| ClientTls::new("client", settings));
            Arc::new(tls.expect("the certificates can be read"))
        });
        let auth = self.password.as_ref().map(|Password { scram, user, secret }| match scram {
            Some(mechanism) => SaslCredentials::scram(*mechanism, user, secret),
            None => SaslCredentials::plain(user, secret),
        });
        Security::new(tls, auth)
    }
}

impl Password {
    /// A user's password in all tests.
    pub fn of(user: &str, scram: Option<ScramMechanism>) -> Password {
        Password { scram, user: user.to_owned(), secret: format!("only-{user}-knows") }
    }

    /// The value of `sasl.mechanism`.
    pub fn mechanism(&self) -> &'static str {
        self.scram.map_or("PLAIN", ScramMechanism::name)
    }

    /// The value of `sasl.jaas.config`, with further options.
    pub fn jaas(&self, options: &str) -> String {
        let module = if self.scram.is_some() { "scram.ScramLoginModule" } else { "plain.PlainLoginModule" };
        let Password { user, secret, .. } = self;
        format!(
            r#"org.apache.kafka.common.security.{module} required username="{user}" password="{secret}" {options};"#
        )
    }
}
