//! The controllers that form a dynamic quorum (KIP-853), from `kafka-storage format --standalone` or
//! `--initial-controllers`.

use std::io;
use std::path::{Path, PathBuf};

use raftsman_config::{
    ConfigError, INITIAL_CONTROLLERS_FILE, ServerConfig, VoterAddress, join_host_port, read_initial_controllers,
};

use crate::directories::{Directories, write_format_file};

/// Stores the controllers for the cluster's formation, and returns the file's path.
///
/// # Errors
/// The directory or the file cannot be written.
pub fn store_initial_controllers(metadata_log_dir: &Path, controllers: &[VoterAddress]) -> io::Result<PathBuf> {
    let lines = controllers.iter().map(|it| format!("{}@{}", it.node_id, join_host_port(&it.host, it.port)));
    write_format_file(metadata_log_dir, INITIAL_CONTROLLERS_FILE, 0o644, &lines.collect::<Vec<_>>())
}

/// The stored controllers. They apply only until the node has joined a cluster.
pub(crate) fn initial_controllers(
    config: &ServerConfig,
    directories: &Directories,
) -> Result<Vec<VoterAddress>, ConfigError> {
    if !config.voters.is_empty() || directories.earlier_life().is_some() {
        return Ok(Vec::new());
    }
    read_initial_controllers(&config.metadata_log_dir).map_err(|why| {
        let path = config.metadata_log_dir.join(INITIAL_CONTROLLERS_FILE);
        let remedy = "run `kafka-storage format` again as this node's user";
        ConfigError::Contradiction(format!("{} cannot be read: {why}; {remedy}", path.display()))
    })
}
