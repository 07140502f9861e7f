use std::time::Duration;

use raftsman_metadata::{NodeLimits, ScramUsers, StaticSettings};
use raftsman_quota::Window;
use raftsman_sasl::TokenKey;

/// The cluster-wide settings from the controller's server.properties. Dynamic settings take precedence.
#[derive(Debug, Clone, PartialEq)]
pub struct ClusterSettings {
    pub num_partitions: i32,
    /// `default.replication.factor`, if server.properties sets it.
    pub default_replication_factor: Option<i32>,
    pub unclean_leader_election: bool,
    pub auto_leader_rebalance: bool,
    /// The delay before leadership moves back to a preferred replica, counted from when its broker came back or it
    /// rejoined the ISR. Kafka instead checks every `leader.imbalance.check.interval.seconds` (5 minutes). The default
    /// equals librdkafka's `reconnect.backoff.max.ms`. A librdkafka client may take that long to reconnect to a broker
    /// that was down, and until then could not reach a leader on that broker.
    pub leader_rebalance_delay: Duration,
    pub delete_topic: bool,
    /// Whether this node's file system is case-insensitive. The brokers' file systems are assumed to be alike.
    pub is_case_insensitive: bool,
    /// For how long after its deletion a topic can still be undeleted.
    pub deleted_topic_retention_ms: i64,
    /// `controller.quota.window.*`.
    pub quota_window: Window,
    /// The SCRAM users that a new cluster starts with. They are ignored once the cluster is formed.
    pub initial_users: ScramUsers,
    pub tokens: TokenSettings,
    /// This node's limits on new partitions, and its `min.insync.replicas`.
    pub limits: NodeLimits,
    /// All settings in server.properties, by name. When a topic's settings are validated, these supply defaults for
    /// the values that the topic does not set.
    pub file: StaticSettings,
}

impl Default for ClusterSettings {
    fn default() -> ClusterSettings {
        ClusterSettings {
            num_partitions: 1,
            default_replication_factor: None,
            unclean_leader_election: false,
            auto_leader_rebalance: true,
            leader_rebalance_delay: Duration::from_secs(10),
            delete_topic: true,
            is_case_insensitive: false,
            deleted_topic_retention_ms: 3_600_000,
            quota_window: Window::default(),
            initial_users: ScramUsers::new(),
            tokens: TokenSettings::default(),
            limits: NodeLimits::default(),
            file: StaticSettings::new(),
        }
    }
}

/// The settings `delegation.token.*`.
#[derive(Debug, Clone, PartialEq)]
pub struct TokenSettings {
    /// The secret key that signs tokens. `None` disables delegation tokens.
    pub key: Option<TokenKey>,
    pub max_lifetime_ms: i64,
    /// How long a token is valid after it was issued or renewed.
    pub expiry_time_ms: i64,
    pub expiry_check_interval: Duration,
}

impl Default for TokenSettings {
    fn default() -> TokenSettings {
        TokenSettings {
            key: None,
            max_lifetime_ms: 604_800_000,
            expiry_time_ms: 86_400_000,
            expiry_check_interval: Duration::from_secs(3600),
        }
    }
}
