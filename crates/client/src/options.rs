use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_net::Security;

use crate::record::RecordClock;

/// Connection settings. The names in parentheses are those of Kafka's clients.
#[derive(Debug, Clone)]
pub struct ClientOptions {
    /// The name that the client reports to servers (`client.id`).
    pub client_id: String,
    /// Whether the bootstrap addresses are those of controllers (`bootstrap.controllers`, KIP-919).
    /// Controllers handle requests about the cluster, and none about records and groups.
    pub at_controllers: bool,
    /// What the servers' listener requires (`security.protocol`, `sasl.jaas.config`).
    pub security: Security,
    /// How long it may take to establish a connection (`socket.connection.setup.timeout.ms`).
    pub connect_timeout: Duration,
    /// How long a request may take before its connection is closed (`request.timeout.ms`).
    pub request_timeout: Duration,
    /// How long a call is retried (`default.api.timeout.ms`).
    pub api_timeout: Duration,
    /// The time after which no call is retried, so that the waits of a command's calls do not add up.
    pub retry_deadline: Option<Instant>,
    /// The initial backoff between attempts (`retry.backoff.ms`).
    pub retry_backoff: Duration,
    /// The maximum backoff between attempts (`retry.backoff.max.ms`).
    pub max_retry_backoff: Duration,
    /// How often producers and groups look for added partitions (`metadata.max.age.ms`).
    pub metadata_max_age: Duration,
    /// Whether asking for an unknown topic's metadata may create it (`allow.auto.create.topics`).
    pub allow_auto_topic_creation: bool,
    /// Whether a new connection checks which node it has reached. See [`ClientOptions::node_check_from`].
    pub checks_node: bool,
    /// Receives the reason when a call has been waiting for several seconds. It may be called often.
    pub on_long_wait: Option<fn(&str)>,
    /// The time of produced records that have no timestamp.
    pub record_clock: RecordClock,
}

impl ClientOptions {
    /// The properties that decide `checks_node`, each with its default and the value that turns the check off.
    pub const NODE_CHECK_PROPERTIES: [(&str, &str, &str); 2] =
        [("metadata.cluster.check.enable", "true", "false"), ("metadata.recovery.strategy", "rebootstrap", "none")];

    /// Reads `checks_node` from client properties.
    ///
    /// # Errors
    /// A property has an invalid value.
    pub fn node_check_from<'a>(property: impl Fn(&'static str) -> Option<&'a str>) -> Result<bool, String> {
        let mut is_on = true;
        for (key, on, off) in Self::NODE_CHECK_PROPERTIES {
            match property(key).map_or(on, str::trim) {
                value if value.eq_ignore_ascii_case(on) => {}
                value if value.eq_ignore_ascii_case(off) => is_on = false,
                _ => return Err(format!("{key} must be {on} or {off}")),
            }
        }
        Ok(is_on)
    }
}

impl Default for ClientOptions {
    fn default() -> ClientOptions {
        ClientOptions {
            client_id: "raftsman".to_owned(),
            at_controllers: false,
            security: Security::Plaintext,
            connect_timeout: Duration::from_secs(3),
            request_timeout: Duration::from_secs(30),
            api_timeout: Duration::from_secs(60),
            retry_deadline: None,
            retry_backoff: Duration::from_millis(20),
            max_retry_backoff: Duration::from_millis(200),
            metadata_max_age: Duration::from_secs(300),
            allow_auto_topic_creation: false,
            checks_node: true,
            on_long_wait: None,
            record_clock: RecordClock::default(),
        }
    }
}
