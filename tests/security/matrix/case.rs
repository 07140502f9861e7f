use std::path::PathBuf;

use raftsman_testkit::Access;
use serde_json::{Map, Value, json};

use crate::security::token_issuer::LOGIN_MODULE;

const LOGIN_HANDLER: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expected {
    Success,
    AuthenticationRejected,
    CertificateExpired,
    CertificateForeign,
    RightMissing,
}

/// One client's attempt to write and read a record.
#[derive(Debug, Clone)]
pub struct Case {
    /// Also the record's value and the name of the group that reads it.
    pub name: String,
    pub access: Access,
    /// Whether the identity's user and password are a delegation token's id and HMAC.
    pub is_delegation_token: bool,
    /// The file with a token for OAUTHBEARER. The identity then has no password.
    pub bearer: Option<PathBuf>,
    pub topic: &'static str,
    pub expected: Expected,
}

impl Case {
    /// A properties file for Java's clients and our tools. Later lines override earlier ones.
    pub fn properties(&self) -> String {
        let identity = &self.access.identity;
        let mut lines = vec![identity.properties()];
        if let Some(token) = identity.password.as_ref().filter(|_| self.is_delegation_token) {
            lines.push(format!("sasl.jaas.config={}", token.jaas("tokenauth=true")));
        }
        if let Some(file) = &self.bearer {
            lines.extend(self.bearer_settings());
            lines.push(format!("sasl.jaas.config={LOGIN_MODULE}"));
            lines.push(format!("sasl.login.callback.handler.class={LOGIN_HANDLER}"));
            lines.push(format!("sasl.oauthbearer.token.endpoint.url=file://{}", file.display()));
        }
        lines.join("\n")
    }

    /// The case for programs in other languages. `settings` has librdkafka's keys.
    pub fn to_json(&self) -> Value {
        let lines = self.access.identity.librdkafka_settings().into_iter().chain(self.bearer_settings());
        let pair = |line: String| line.split_once('=').map(|(key, value)| (key.to_owned(), json!(value)));
        json!({
            "name": self.name,
            "servers": self.access.servers,
            "topic": self.topic,
            "settings": lines.filter_map(pair).collect::<Map<_, _>>(),
            "properties": self.properties(),
            "is_delegation_token": self.is_delegation_token,
            "bearer": self.bearer,
        })
    }

    fn bearer_settings(&self) -> Vec<String> {
        if self.bearer.is_none() {
            return Vec::new();
        }
        let protocol = format!("security.protocol=SASL_{}", self.access.identity.protocol());
        vec![protocol, "sasl.mechanism=OAUTHBEARER".to_owned()]
    }
}
