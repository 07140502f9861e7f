//! All settings, their allowed values, and how the value in force for a topic or broker follows
//! from the layers that can set it.
//!
//! Reading order: `table` (a row for each setting), `key` (the columns of a row), `layers` (which
//! layer a value comes from), `topic_config` (the resulting settings of a topic).

mod allowed;
mod balancer;
mod broker_config;
mod broker_layers;
mod canonical;
mod client_metrics;
mod cordoned;
mod group_settings;
mod key;
mod kind;
mod layers;
mod placeholder;
mod protection;
mod share_begin;
mod similar;
mod table;
mod throttle;
mod topic_config;

pub use balancer::BalancerSettings;
pub use broker_config::{BrokerConfigScope, DynamicBrokerConfig};
pub use client_metrics::{ClientTrait, MetricsSubscription};
pub use cordoned::CordonedLogDirs;
pub use group_settings::GroupSettings;
pub use key::{ConfigKey, ConfigUpdate, Synonym};
pub use kind::{ConfigKind, InvalidConfig};
pub use layers::{ConfigSource, ResolvedConfig, StaticSettings};
pub use placeholder::Placeholder;
pub use protection::MissingProtection;
pub use share_begin::ShareBegin;
pub use similar::similar;
pub use table::ConfigGroup;
pub use throttle::{ThrottledReplicas, ThrottledSide};
pub use topic_config::{CleanupPolicy, TimestampType, TopicConfig};
