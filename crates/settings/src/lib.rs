//! All settings: their names, types, defaults and allowed values, and the parsers for the text that
//! they come in. Pure. Values are stored elsewhere: dynamic ones in `metadata`, static ones in the
//! node's configuration.
//!
//! A component names a constant, such as [`node::LOG_RETENTION_MS`] or [`topic::DURABILITY`], and
//! gets a value of that setting's type. Only names that users send are looked up as text.
//!
//! To add a setting, add its row to the table, generate `docs/configuration.md`, and read the
//! constant where it is needed: with [`Setting::value_in`] from the node's static settings, or with
//! the getters of the metadata image.
//!
//! Reading order: `table` (a row for each setting), `row` (the columns, and [`Setting`]), `value`
//! (the types), [`listener`], then the checks for each kind of resource, such as [`TopicConfig`].

mod broker_config;
mod group_settings;
pub mod listener;
mod metrics_subscription;
mod protection;
pub mod retention;
mod row;
mod schema_validation;
pub mod syntax;
mod table;
mod topic_config;
mod value;

pub use broker_config::{BrokerConfigScope, DynamicBrokerConfig};
pub use group_settings::GroupSettings;
pub use metrics_subscription::{ClientTrait, MetricsSubscription};
pub use protection::MissingProtection;
pub use row::{
    ConfigKey, ConfigKind, ConfigUpdate, InvalidConfig, OfGroup, OfNode, OfSubscription, OfTopic, Setting, Synonym,
};
pub use schema_validation::SchemaValidation;
pub use table::{ConfigGroup, client_metrics, group, node, topic};
pub use topic_config::TopicConfig;
pub use value::{
    CleanupPolicy, CordonedLogDirs, Durability, Holds, List, ShareBegin, ThrottledReplicas, TimestampType, Value,
};
