//! Limits how many temporary clusters start at the same time.
//!
//! Starting nodes retry their requests at short intervals. With too many of them for the CPUs, the
//! requests time out and no cluster forms. The clusters' directories are the queue, ordered by name.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::janitor::cluster_directories;
use crate::cluster::LOOK_EVERY;

/// A directory with this file has left the queue.
const STARTED_FILE: &str = ".started";
/// If the queue does not advance for this long, its first cluster is skipped.
const STALLED_AFTER: Duration = Duration::from_secs(10);
const CORES_PER_CLUSTER: usize = 2;

/// Waits until the cluster in `directory` may start.
pub async fn wait(directory: &Path) {
    let limit = std::thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(CORES_PER_CLUSTER));
    let mut ahead: Vec<PathBuf> = directory.parent().map(cluster_directories).unwrap_or_default();
    ahead.retain(|other| other.as_path() < directory);
    let mut advanced = Instant::now();
    loop {
        let before = ahead.len();
        ahead.retain(|other| other.exists() && !other.join(STARTED_FILE).exists());
        if ahead.len() < limit {
            return;
        }
        if advanced.elapsed() > STALLED_AFTER {
            ahead.remove(0);
        }
        if ahead.len() < before {
            advanced = Instant::now();
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

pub fn leave(directory: &Path) -> Result<(), String> {
    let path = directory.join(STARTED_FILE);
    std::fs::write(&path, "").map_err(|error| format!("cannot write {}: {error}", path.display()))
}
