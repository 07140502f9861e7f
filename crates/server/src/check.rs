//! Validates a node's settings and data directories without starting it.

use std::path::Path;

use raftsman_config::{ConfigError, ControllerBinding, ServerConfig, Warning};
use raftsman_controller::{ControllerConfig, Inspection};
use raftsman_net::listener::ListeningSocket;
use raftsman_settings::node;
use rustix::fs::{Access, access};

use crate::directories::{Directories, used_directories};
use crate::network::{Machine, network, thread_warning};
use crate::node_security::NodeSecurity;
use crate::remote::remote_config;
use crate::start_error::StartError;
use crate::takeover::FromKafka;
use crate::wiring::{broker_config, controller_config, replica_config};

/// Derives everything from the settings that [`Server::start`](crate::Server::start) derives. Reads keystores and
/// asks an OAuth provider for its keys, but opens no port and writes no file.
///
/// # Errors
/// The first setting that would fail startup.
pub fn check_settings(config: &ServerConfig) -> Result<Vec<Warning>, ConfigError> {
    derive(config, &Directories::default())?;
    Ok(http_port_clashes(config))
}

/// Returns the controller's settings, if the node is one.
fn derive(config: &ServerConfig, directories: &Directories) -> Result<Option<ControllerConfig>, ConfigError> {
    remote_config(config)?;
    let security = NodeSecurity::load(config)?;
    network(&config.settings, Machine::detect())?;
    let controller = config.roles.controller.then(|| controller_config(config, &security, directories)).transpose()?;
    if config.roles.broker {
        replica_config(&config.settings, &broker_config(config, &security, None)?)?;
    }
    Ok(controller)
}

/// The result of a [`check_machine`] that has found no error.
#[derive(Debug)]
pub struct MachineCheck {
    pub warnings: Vec<Warning>,
    /// Says what was not checked, and why.
    pub omission: Option<String>,
}

/// Like [`check_settings`], and compares the settings with this machine's data and addresses. Locks and changes no data,
/// so the node may be running. Missing addresses and write permissions are warnings, because the node may run on another
/// machine or as another user.
///
/// # Errors
/// The settings or the data would fail startup.
pub fn check_machine(config: &ServerConfig) -> Result<MachineCheck, StartError> {
    let is_takeover = FromKafka::is_pending(config)?;
    let (log_dirs, metadata_log_dir) = used_directories(config)?;
    let directories = Directories::inspect(log_dirs, metadata_log_dir, config.node_id)?;
    let controller = derive(config, &directories)?;
    let mut warnings = Vec::new();
    let mut omission = None;
    if is_takeover {
        omission =
            Some("Kafka's data was not checked. A start takes it over: run `raftsman takeover --check`".to_owned());
    } else if let Some(controller) = controller {
        match Inspection::of(&controller) {
            Inspection::Intact => {}
            Inspection::Empty => warnings.extend(check_empty_metadata(config, &directories)?),
            Inspection::Replaceable(problem) => warnings.push(problem),
            Inspection::Unusable(problem) => return Err(raftsman_controller::StartError::Storage(problem).into()),
            Inspection::Unknown(why) => {
                omission =
                    Some(format!("the metadata log in {} was not checked: {why}", controller.metadata_dir.display()));
            }
        }
    }
    warnings.extend(config.directories().iter().filter_map(|path| why_unwritable(path)));
    warnings.extend(missing_addresses(config));
    warnings.extend(thread_warning(config));
    let warnings = warnings.into_iter().map(Warning::Assumed).chain(http_port_clashes(config)).collect();
    Ok(MachineCheck { warnings, omission })
}

/// Returns a warning if the metadata log is lost, and other controllers may have it.
fn check_empty_metadata(config: &ServerConfig, directories: &Directories) -> Result<Option<String>, ConfigError> {
    let Some(evidence) = directories.earlier_life() else { return Ok(None) };
    let problem = format!(
        "{} has no metadata log, but the node was in a cluster before: {evidence}. Check that all disks are mounted, \
         and that metadata.log.dir is the same directory as before",
        config.metadata_log_dir.display()
    );
    if is_only_controller(config) { Err(ConfigError::Contradiction(problem)) } else { Ok(Some(problem)) }
}

/// Whether the settings name no other controller from which this one could copy the metadata.
fn is_only_controller(config: &ServerConfig) -> bool {
    let own = || config.listeners.controllers().chain(&config.listeners.controller_advertised);
    let is_own = |(host, port): &(String, u16)| {
        own().any(|it| it.port == *port && [&it.host, "localhost", "127.0.0.1"].contains(&host.as_str()))
    };
    config.voters.iter().all(|voter| voter.node_id == config.node_id) && config.bootstrap_servers.iter().all(is_own)
}

fn why_unwritable(directory: &Path) -> Option<String> {
    let existing = directory.ancestors().find(|path| path.exists())?;
    let error = access(existing, Access::WRITE_OK).err()?;
    Some(format!("this user cannot write to {}: {error}. The node's user must be able to", existing.display()))
}

/// Binds each host with port 0, because the running node may have the configured port.
fn missing_addresses(config: &ServerConfig) -> Vec<String> {
    let mut addresses = Vec::from_iter(kafka_addresses(config).chain(http_addresses(config)));
    addresses.retain(|(_, host, _)| !matches!(host.as_str(), "" | "0.0.0.0"));
    if let ControllerBinding::Added { fallback: Some(fallback) } = &config.listeners.controller_binding {
        addresses.retain(|(.., port)| *port != fallback.port);
    }
    let missing = addresses.into_iter().filter_map(|(key, host, port)| {
        let error = ListeningSocket::bind(host, 0).err()?;
        Some(format!("{key}: {host} is not an address of this machine, so port {port} cannot be opened here: {error}"))
    });
    missing.collect()
}

/// A setting's name, a host and a port.
type Address<'a> = (&'static str, &'a String, u16);

fn kafka_addresses(config: &ServerConfig) -> impl Iterator<Item = Address<'_>> {
    let kafka = config.listeners.broker.iter().chain(config.listeners.controllers());
    kafka.map(|it| (node::LISTENERS.name(), &it.host, it.port))
}

fn http_addresses(config: &ServerConfig) -> impl Iterator<Item = Address<'_>> {
    let http = [
        (node::HEALTH_LISTENER.name(), config.health_listener.as_ref().map(|(host, port)| (host, *port))),
        (node::CONSOLE_LISTENER.name(), config.console.as_ref().filter(|it| it.is_given).map(|it| (&it.host, it.port))),
        (node::SCHEMA_REGISTRY_LISTENER.name(), config.registry.as_ref().map(|it| (&it.host, it.port))),
        (node::HTTP_PROXY_LISTENER.name(), config.proxy.as_ref().map(|(it, _)| (&it.host, it.port))),
    ];
    http.into_iter().filter_map(|(key, address)| address.map(|(host, port)| (key, host, port)))
}

/// These are only warnings, because a node starts without an HTTP listener that it cannot open.
fn http_port_clashes(config: &ServerConfig) -> Vec<Warning> {
    let mut taken = Vec::from_iter(kafka_addresses(config));
    let mut warnings = Vec::new();
    for (key, host, port) in http_addresses(config).filter(|(.., port)| *port != 0) {
        if let Some((other, ..)) = taken.iter().find(|it| it.2 == port && hosts_overlap(it.1, host)) {
            let clash = format!("{key} and {other} both use port {port}, so one is not served: choose another port");
            warnings.push(Warning::Assumed(clash));
        }
        taken.push((key, host, port));
    }
    warnings
}

/// Does not resolve names. A wildcard may leave IPv6 to another listener.
fn hosts_overlap(first: &str, second: &str) -> bool {
    let hosts = [first, second];
    let has_wildcard = hosts.iter().any(|host| matches!(*host, "" | "0.0.0.0"));
    first == second || (has_wildcard && !hosts.iter().any(|host| host.contains(':')))
}
