use std::time::Duration;

use raftsman_metadata::{NodeLimits, ScramUsers, StaticSettings};
use raftsman_quota::Window;
use raftsman_sasl::TokenKey;
use raftsman_settings::{NodeSettings, default_from_settings, node};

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

impl ClusterSettings {
    /// # Errors
    /// A value does not fit its field.
    pub fn from_settings<S: NodeSettings>(settings: &S) -> Result<ClusterSettings, S::Error> {
        let window = [node::CONTROLLER_QUOTA_WINDOW_NUM, node::CONTROLLER_QUOTA_WINDOW_SIZE_SECONDS];
        Ok(ClusterSettings {
            num_partitions: settings.number(node::NUM_PARTITIONS)?,
            unclean_leader_election: settings.flag(node::UNCLEAN_LEADER_ELECTION_ENABLE),
            auto_leader_rebalance: settings.flag(node::AUTO_LEADER_REBALANCE_ENABLE),
            leader_rebalance_delay: Duration::from_secs(
                settings.number(node::LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS)?,
            ),
            delete_topic: settings.flag(node::DELETE_TOPIC_ENABLE),
            deleted_topic_retention_ms: settings.number(node::DELETED_TOPIC_RETENTION_MS)?,
            quota_window: Window::from_settings(settings, window)?,
            tokens: TokenSettings {
                key: None,
                max_lifetime_ms: settings.number(node::DELEGATION_TOKEN_MAX_LIFETIME_MS)?,
                expiry_time_ms: settings.number(node::DELEGATION_TOKEN_EXPIRY_TIME_MS)?,
                expiry_check_interval: settings.interval(node::DELEGATION_TOKEN_EXPIRY_CHECK_INTERVAL_MS),
            },
            default_replication_factor: None,
            is_case_insensitive: false,
            initial_users: ScramUsers::new(),
            limits: NodeLimits::default(),
            file: StaticSettings::new(),
        })
    }
}

default_from_settings!(ClusterSettings);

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
