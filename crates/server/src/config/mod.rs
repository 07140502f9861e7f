//! A node's configuration: the keys of `server.properties`, overridden by environment variables,
//! and both overridden by `--override`.

#[cfg(test)]
mod beginner_tests;
mod console;
mod default_listeners;
mod endpoint;
mod environment;
mod error;
mod jaas;
mod jaas_file;
mod listeners;
mod own_cluster;
mod per_listener;
pub mod properties;
mod providers;
mod quorum;
mod sasl;
#[cfg(test)]
mod security_tests;
mod server_config;
mod settings;
mod source;
#[cfg(test)]
mod tests;
mod text_file;

pub use console::ConsoleConfig;
pub use endpoint::{Endpoint, VoterAddress, join_host_port, parse_host_port};
pub use environment::of_this_process as process_environment;
pub use error::ConfigError;
pub use listeners::ListenerMap;
pub use providers::resolve_placeholders;
pub use sasl::client_login;
pub(crate) use sasl::{login, sasl_server};
pub use server_config::{DEFAULT_DATA_DIRECTORY, Roles, ServerConfig};
pub use settings::Settings;
pub use source::{Source, Warning};
pub use text_file::read_text;
