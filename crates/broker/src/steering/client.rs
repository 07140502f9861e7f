use std::sync::Arc;

use raftsman_types::truncated;

const MAX_SOFTWARE_BYTES: usize = 100;

/// The client libraries that brokers treat differently.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ClientKind {
    /// librdkafka, or one of its bindings.
    Librdkafka,
    /// Java, sarama and franz-go, which repeat an offset commit whose connection has closed.
    RetriesCommits,
    Raftsman,
    #[default]
    Other,
}

impl ClientKind {
    /// Classifies a client that has not named its software, as on a bootstrap connection.
    pub fn of_client_id(client_id: &str) -> ClientKind {
        if client_id.starts_with("raftsman") { ClientKind::Raftsman } else { ClientKind::Other }
    }

    /// Whether the client may be sent to another broker. Raftsman's own clients are never redirected, because they try
    /// the brokers in turn anyway, and `raftsman health` has to reach this particular broker.
    pub fn may_be_redirected(self) -> bool {
        self != ClientKind::Raftsman
    }
}

/// The software that a client has named in ApiVersions.
#[derive(Debug, Clone, Default)]
pub struct Software {
    pub name: Arc<str>,
    pub version: Arc<str>,
    pub kind: ClientKind,
}

impl Software {
    pub fn new(name: &str, version: &str) -> Software {
        let kind = if name.starts_with("confluent-kafka-") || name.contains("rdkafka") || version.contains("rdkafka") {
            ClientKind::Librdkafka
        } else if ["apache-kafka-java", "sarama", "kgo"].contains(&name) {
            ClientKind::RetriesCommits
        } else {
            ClientKind::of_client_id(name)
        };
        let [name, version] = [name, version].map(|text| truncated(text, MAX_SOFTWARE_BYTES).into());
        Software { name, version, kind }
    }
}
