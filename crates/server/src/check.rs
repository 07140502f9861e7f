//! Validates a node's settings without starting it.

use raftsman_config::{ConfigError, ServerConfig};

use crate::directories::Directories;
use crate::network::{Machine, network};
use crate::node_security::NodeSecurity;
use crate::remote::remote_config;
use crate::wiring::{broker_config, controller_config};

/// Derives everything from the settings that [`Server::start`](crate::Server::start) derives. Reads keystores and
/// asks an OAuth provider for its keys, but opens no port and writes no file.
///
/// # Errors
/// The first setting that would fail startup.
pub fn check_settings(config: &ServerConfig) -> Result<(), ConfigError> {
    remote_config(config)?;
    let security = NodeSecurity::load(config)?;
    network(&config.settings, Machine::detect())?;
    if config.roles.controller {
        controller_config(config, &security, &Directories::default())?;
    }
    if config.roles.broker {
        broker_config(config, &security, None)?;
    }
    Ok(())
}
