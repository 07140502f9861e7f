//! Before 0.3.0, a node without `listeners` opened its controller listener on all interfaces. Other
//! nodes may depend on that, so a node with data from that time keeps the binding.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

/// A marker file in the data directories of a node that has run with the restricted binding.
const MARKER: &str = ".restricted-controller-listener";

/// Whether the node has joined a cluster, but has never run with the restricted binding. An unreadable directory is
/// treated as empty, which selects the restricted binding.
pub(crate) fn has_earlier_data<'a>(mut directories: impl Iterator<Item = &'a PathBuf> + Clone) -> bool {
    let has_joined = |directory: &PathBuf| {
        let properties = fs::read_to_string(directory.join("meta.properties"));
        properties.is_ok_and(|text| text.lines().any(|line| line == "raftsman.joined=true"))
    };
    directories.clone().any(has_joined) && !directories.any(|directory| directory.join(MARKER).exists())
}

/// Records that the node runs with a controller listener that it added and restricted. Must be
/// called before the node joins a cluster.
///
/// # Errors
/// The directory cannot be written.
pub fn mark_restricted_binding(directory: &Path) -> io::Result<()> {
    let marker = directory.join(MARKER);
    if marker.exists() { Ok(()) } else { File::create(marker)?.sync_all() }
}
