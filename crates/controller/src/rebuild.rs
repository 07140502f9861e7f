//! Opens the metadata directory at startup, and replaces it if it is corrupt.

use std::time::Duration;

use raftsman_env::thread;
use raftsman_env::time::timeout;

use crate::config::ControllerConfig;
use crate::raft::{StoppedController, Storage, set_aside, wait_for_leader};
use crate::start_error::StartError;

/// How long the other controllers may take to start and elect a leader.
const PEER_TIMEOUT: Duration = Duration::from_secs(10);

/// Opens or creates the metadata directory.
pub(crate) fn open_directory(config: &ControllerConfig) -> Result<StoppedController, StartError> {
    let cluster_id = config.cluster_id.as_deref();
    Ok(StoppedController(Storage::open(&config.metadata_dir, config.node_id, config.directory_id, cluster_id)?))
}

/// Opens the metadata directory. If the directory is corrupt and other controllers exist, it is moved aside and
/// replaced by an empty directory. The controller then joins as a new member, as after a disk loss. It must not vote
/// under its old identity, because it has lost entries that it acknowledged.
pub(crate) fn open_or_rebuild(config: &ControllerConfig) -> Result<StoppedController, StartError> {
    let problem = match open_directory(config) {
        // The same passing error may affect a majority, which would then have no metadata left.
        Err(StartError::Unreadable(problem)) if config.names_other_controllers() && !has_active_peer(config)? => {
            return Err(StartError::Storage(format!(
                "{problem}. The files are unchanged, because no other controller is active. Start this node again when \
                 the disk works or another controller is active. If neither can happen, run {}",
                config.reform_command()
            )));
        }
        Err(StartError::Corrupt(problem) | StartError::Unreadable(problem)) => problem,
        opened => return opened,
    };
    let path = config.metadata_dir.display();
    if !config.names_other_controllers() {
        return Err(StartError::Storage(format!(
            "{problem}. If this is the only controller, run {}, and start the node again: that recovers the metadata \
             that is still readable, and suspends deletion until you confirm. If other controllers have the metadata, \
             move {path} away instead",
            config.reform_command()
        )));
    }
    let kept = set_aside(&config.metadata_dir)
        .map_err(|error| StartError::Storage(format!("{problem}, and it cannot be set aside: {error}")))?;
    tracing::error!(
        "{problem}. This controller rejoins as a new member and copies the metadata from the others. The corrupt \
         files are in {}; remove them once it votes again",
        kept.display()
    );
    open_directory(config)
}

fn has_active_peer(config: &ControllerConfig) -> Result<bool, StartError> {
    let waiting = async { timeout(PEER_TIMEOUT, wait_for_leader(config)).await.is_ok() };
    // The calling thread may already be inside a runtime.
    let found = thread::scope(|scope| {
        let thread = thread::Builder::new().spawn_scoped(scope, || raftsman_env::runtime::run(waiting))?;
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    });
    found.map_err(StartError::Thread)
}
