//! A node's configuration: the keys of `server.properties`, overridden by environment variables,
//! and both overridden by `--override`.
//!
//! Reading order: `input` (validates each value), then `server_config` (validates their combination).

mod authorizer;
mod bearer_token;
mod client_security;
mod console;
mod default_directory;
mod http_listener;
mod input;
mod listeners;
mod misspellings;
mod mistakes;
mod own_cluster;
mod own_host;
mod quorum;
mod rest;
mod server_config;
mod single_sign_on;
#[cfg(test)]
mod tests;

pub use authorizer::with_own_users;
pub use bearer_token::BearerToken;
pub use client_security::client_security;
pub use console::ConsoleConfig;
pub use default_directory::DEFAULT_DATA_DIRECTORY;
pub use input::{
    ConfigError, JavaOptions, Settings, Source, Warning, node_environment, process_environment, read_properties_text,
    read_text, read_text_from, resolve_placeholders,
};
pub use listeners::{CONSOLE, HEALTH, PROXY, REGISTRY, is_https, tls_settings};
pub use listeners::{ControllerBinding, Endpoint, ListenerMap, VoterAddress, join_host_port, parse_host_port};
pub use listeners::{NodeTraffic, auth, is_generated, sasl_differences, sasl_server, trial_credentials};
pub use own_host::host_name;
pub use quorum::{INITIAL_CONTROLLERS_FILE, read_initial_controllers};
pub use rest::{ProxyOptions, RestListener};
pub use server_config::{Roles, ServerConfig};
pub use single_sign_on::SingleSignOn;
