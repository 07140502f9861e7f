//! Compatibility with unmodified Kafka clients, with Kafka's tools and with Kafka's files.
//!
//! Most clients write to a topic with replication factor 3 while a node is killed. Then they must
//! read back every acked record, in order, and only once if the producer is idempotent.
//! `install.sh` installs the clients in `target/compat`.

mod apply;
pub mod browser;
pub mod clients;
mod confluent;
mod console;
mod console_acting;
mod console_currency;
mod console_fields;
mod console_on_call;
mod console_previews;
mod console_queues;
pub mod console_reading;
mod consumer_groups;
mod delete_records;
mod dump_records;
mod dump_tools;
mod franz_go;
mod group_offsets;
mod java_console;
mod kafka_directory;
mod kafka_python;
mod kcat;
mod log_dirs;
pub mod log_files;
pub mod lost_node;
mod old_clients;
pub mod real_kafka;
mod sasl;
mod throttle;
mod tools;
