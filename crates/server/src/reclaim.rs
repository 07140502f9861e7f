//! Decides whether a controller whose metadata was deleted may write it again.

use std::io;
use std::path::Path;
use std::sync::Arc;

use raftsman_config::ServerConfig;
use raftsman_controller::{ControllerConfig, Reclaim};
use raftsman_log::dir::{MetaProperties, create_durably};
use raftsman_log::fs::RealFs;
use raftsman_types::DirectoryId;

use crate::mount_points::require_mounted;

/// A wholly deleted data directory is a lost disk, and stays empty so that the node can start again. The exception is
/// a directory that held only the metadata, and its only copy.
pub(crate) fn of(config: &ServerConfig, controller: &ControllerConfig, cluster_id: Option<&str>) -> Reclaim {
    let (path, directory_id) = (config.metadata_log_dir.clone(), controller.directory_id);
    let has_logs = config.roles.broker && config.log_dirs.contains(&path);
    let replacement = (!has_logs && !controller.names_other_controllers()).then(|| MetaProperties {
        cluster_id: cluster_id.map(str::to_owned),
        node_id: controller.node_id,
        directory_id: Some(directory_id),
        has_joined: cluster_id.is_some(),
        handover: None,
    });
    Reclaim(Arc::new(move || reclaim(&path, directory_id, replacement.as_ref())))
}

fn reclaim(path: &Path, id: DirectoryId, replacement: Option<&MetaProperties>) -> io::Result<()> {
    let fs = RealFs::new();
    require_mounted(path).map_err(io::Error::other)?;
    match (MetaProperties::read(&fs, path), replacement) {
        (Ok(Some(found)), _) if found.directory_id == Some(id) => Ok(()),
        // The process may be out of file descriptors. The file is there, so the disk has not been emptied.
        (Err(_), _) => Ok(()),
        (Ok(None), Some(properties)) => {
            create_durably(&fs, path).map_err(io::Error::other)?;
            properties.write(&fs, path).map_err(io::Error::other)
        }
        (Ok(_), _) => Err(io::Error::other(format!("{} has been emptied or replaced", path.display()))),
    }
}
