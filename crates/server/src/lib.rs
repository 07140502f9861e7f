//! Runs a node: prepares its data directories, and starts and stops its
//! broker, its controller and its HTTP listeners.
//!
//! Reading order: [`Server::start`] (how the parts are started), then `supervisor`
//! (what happens while they run).

pub mod backup;
mod bind;
mod certificates;
mod check;
mod conditions;
mod console;
mod directories;
#[cfg(test)]
mod directories_tests;
mod disks;
mod health_endpoint;
mod heap;
mod initial_controllers;
mod kafka_clients;
mod layout;
mod links;
pub mod logging;
mod memory;
mod mount_points;
mod network;
mod node_security;
#[cfg(test)]
mod node_security_tests;
mod panics;
mod platform;
mod reclaim;
mod reform;
mod remote;
mod rest;
mod running_settings;
mod self_check;
mod server;
mod start_error;
mod supervisor;
pub mod takeover;
mod users;
mod wiring;

pub use bind::BindError;
pub use check::{MachineCheck, check_machine, check_settings};
pub use directories::DirectoriesError;
pub use initial_controllers::store_initial_controllers;
pub use mount_points::{MountTable, NotMounted};
pub use panics::end_process_at_panics;
pub use raftsman_broker::BoundListener;
pub use raftsman_config::{ConfigError, ServerConfig, Warning};
pub use raftsman_http::{Status, set_quorum_loss_check};
pub use reform::{PartitionsAtRisk, ReformPlan, reform_quorum};
pub use server::{Server, ServerHandle};
pub use start_error::StartError;
pub use users::store_initial_users;
