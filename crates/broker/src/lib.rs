//! A broker: it serves Kafka's protocol, stores replicas, coordinates groups and transactions, and
//! follows the cluster's metadata.
//!
//! The crate owns sockets, threads and files, and drives the pure state machines of `replication`
//! and `coordinator`. Reading order: [`broker`] (start and stop), [`api`] (requests and responses),
//! [`cluster`] (registration, metadata and the controller).

pub mod api;
mod audit;
mod broker;
pub mod budgets;
pub mod clients;
pub mod cluster;
mod conditions;
pub mod config;
pub mod coordinator;
pub mod deletion;
pub mod faults;
pub mod lag;
pub mod metrics;
pub mod peers;
pub mod quotas;
mod replication_defaults;
mod reserved_read;
pub mod schemas;
pub mod share;
pub mod steering;
pub mod telemetry;
mod view;

pub use broker::{BoundListener, Broker, BrokerHandle, Health, StartError, metadata_is_current};
pub use config::BrokerConfig;
pub use deletion::{applied_metadata, stored_suspension, suspend_deletion};
pub use raftsman_replica_manager::MIN_HUNG_TIME;
pub use view::{BrokerView, ReplicaView};
