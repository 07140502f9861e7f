pub(super) mod alter_replica_log_dirs;
pub(super) mod auto_topics;
mod cordons;
pub(super) mod describe_client_quotas;
pub(super) mod describe_configs;
pub(super) mod describe_log_dirs;
pub(super) mod forward;
pub(super) mod forwarded;
mod forwarded_users;
pub(super) mod incremental_alter_configs;
pub(super) mod list_config_resources;
pub(super) mod list_partition_reassignments;
mod released;
mod schemas_topic;
mod stores;
pub(super) mod streams_topics;

pub(super) use forward::forward;
pub(super) use forwarded::with_forwarded;
