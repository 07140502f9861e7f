//! Reads settings from the image. Their names and types are in `raftsman_settings`.
//!
//! Reading order: `typed` (the getters that components use), `layers` (the precedence of topic settings),
//! `broker_layers` (the precedence of broker settings).

mod balancer;
mod broker_layers;
mod cordoned;
mod delivery_delay;
mod internal_topics;
mod layers;
mod replication;
mod retention_units;
mod share_groups;
mod throttle;
mod typed;

pub use balancer::BalancerSettings;
pub use layers::{ConfigSource, ResolvedConfig, StaticSettings};
pub use replication::{DEFAULT_MIN_INSYNC_REPLICAS, DEFAULT_REPLICATION_FACTOR};
pub use retention_units::RetentionConflict;
pub use throttle::ThrottledSide;
