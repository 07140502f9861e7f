//! Decisions on requests of Kafka's clients. `forwarded` has the table of them, and each API has
//! its own file.

mod alter_configs;
mod alter_partition_reassignments;
mod call;
mod configs;
mod create_partitions;
mod create_topics;
mod delete_topics;
mod elect_leaders;
pub(super) mod forwarded;
mod incremental_alter_configs;
mod thread_counts;
mod unregister_broker;
mod update_features;
