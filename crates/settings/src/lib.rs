//! All settings: their names, types, defaults and allowed values, and the parsers for the text that
//! they come in. Pure. Values are stored elsewhere: dynamic ones in `metadata`, static ones in the
//! node's configuration.
//!
//! A component names a constant, such as [`node::LOG_RETENTION_MS`] or [`topic::DURABILITY`], and
//! gets a value of that setting's type. Only names that users send are looked up as text.
//!
//! A setting's row also says how it is copied, restored and guarded, so other crates need no list
//! of names for that. `CONTRIBUTING.md` has the steps to add a setting.
//!
//! Reading order: `table` (a row for each setting), `row` (the columns, and [`Setting`]), `value`
//! (the types), [`listener`], then the checks for each kind of resource, such as [`TopicConfig`].

mod broker_config;
mod group_settings;
pub mod listener;
mod metrics_subscription;
mod node_settings;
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
pub use node_settings::{Defaults, NodeSettings};
pub use protection::MissingProtection;
pub use row::{
    ConfigKey, ConfigKind, ConfigUpdate, Copied, Danger, Guard, Handling, InvalidConfig, OfGroup, OfNode,
    OfSubscription, OfTopic, Origin, Restored, Setting, Synonym,
};
pub use schema_validation::SchemaValidation;
pub use table::{ConfigGroup, client_metrics, group, node, topic};
pub use topic_config::TopicConfig;
pub use value::{
    CleanupPolicy, CordonedLogDirs, Durability, Holds, List, ShareBegin, ThrottledReplicas, TimestampType, Value,
};
