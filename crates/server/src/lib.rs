//! Runs a node: reads its configuration, prepares its data directories, starts and stops its broker
//! and controller, and reports its health.
//!
//! Reading order: [`config`], then [`Server::start`] (how the parts are started), then `supervisor`
//! (what happens while they run).

mod bind;
pub mod config;
mod console;
mod consumer_groups;
mod directories;
#[cfg(test)]
mod directories_tests;
mod health_endpoint;
mod in_force;
mod kafka_clients;
mod kafka_directory;
pub mod logging;
mod metrics;
mod network;
mod panics;
mod running_settings;
mod self_check;
mod server;
mod share_groups;
mod streams_groups;
mod supervisor;
mod wiring;

pub use bind::BindError;
pub use config::{ConfigError, ServerConfig, Warning};
pub use directories::DirectoriesError;
pub use panics::end_process_at_panics;
pub use raftsman_broker::BoundListener;
pub use server::{Server, ServerHandle, StartError};
pub use supervisor::Status;
