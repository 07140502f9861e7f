//! A file in each log directory that persists two things across restarts: the position that the broker has reached in
//! the metadata log, and any suspensions of data deletion.

use std::path::{Path, PathBuf};

use prost::Message;
use raftsman_env::random::random;
use raftsman_log::fs::{FileSystem, RealFs};
use raftsman_log::{StateFile, StoredState};
use raftsman_metadata::{MetadataPosition, SuspensionCause, Suspensions};
use raftsman_rpc::controller::StoredPosition;
use raftsman_rpc::{suspensions_from_pb, suspensions_to_pb};

/// Reads the metadata position that is stored in a log directory. Returns `Ok(None)` if the file does not exist or the
/// whole directory is unreadable. An unreadable directory is safe to skip, because it is marked offline and its logs
/// are not used.
pub(super) fn read(directory: &Path) -> Result<Option<StoredPosition>, String> {
    let file = StateFile::METADATA_POSITION;
    let decode = |content: &[u8]| StoredPosition::decode(content).ok().filter(|it| !it.cluster_id.is_empty());
    match file.read(&*RealFs::new().unless_simulated(), directory, decode) {
        Ok(StoredState::Intact(stored)) => Ok(Some(stored)),
        Ok(StoredState::Corrupt) => Err(format!("{} and its copy are corrupt", file.path(directory).display())),
        Err(error) if std::fs::read_dir(directory).is_ok() => Err(error.to_string()),
        Ok(StoredState::Missing) | Err(_) => Ok(None),
    }
}

pub(super) fn write(fs: &dyn FileSystem, directory: &Path, stored: &StoredPosition) -> Result<(), String> {
    StateFile::METADATA_POSITION.write(fs, directory, &stored.encode_to_vec()).map_err(|error| error.to_string())
}

/// Returns a reason for which deletion is suspended, according to the log directories of a stopped broker.
pub fn stored_suspension(log_dirs: &[PathBuf], cluster_id: &str) -> Option<String> {
    let mut suspensions = Suspensions::default();
    for directory in log_dirs {
        match read(directory) {
            Ok(Some(it)) if it.cluster_id == cluster_id => suspensions.merge(suspensions_from_pb(&it.suspensions)),
            Ok(_) => {}
            Err(error) => return Some(error),
        }
    }
    suspensions.unconfirmed().next().map(|suspension| suspension.message.to_string())
}

/// Returns the metadata that a stopped broker had last applied, according to each of its log directories. A file that
/// cannot be read is left out, because [`stored_suspension`] reports it.
pub fn applied_metadata(log_dirs: &[PathBuf], cluster_id: &str) -> Vec<MetadataPosition> {
    let stored = log_dirs.iter().filter_map(|directory| read(directory).ok()?);
    stored.filter(|it| it.cluster_id == cluster_id).filter_map(|it| it.position).map(Into::into).collect()
}

/// Stores a deletion suspension in the log directories of a stopped broker. Once that broker starts, the whole cluster
/// suspends deletion until an operator resumes it. `reason` says why the metadata may be older than the logs.
///
/// # Errors
/// The position file cannot be written in an existing log directory.
pub fn suspend_deletion(log_dirs: &[PathBuf], cluster_id: &str, reason: &str) -> Result<(), String> {
    let mut raised = Suspensions::default();
    raised.raise(random(), SuspensionCause::NewerLogs, reason);
    log_dirs.iter().filter(|directory| directory.is_dir()).try_for_each(|directory| {
        // If the existing position file is corrupt, overwrite it. Nothing is lost: at startup a corrupt file would only
        // suspend deletion with the cause `NewerLogs`, and the new file has such a suspension too.
        let stored = read(directory).ok().flatten().filter(|stored| stored.cluster_id == cluster_id);
        let mut stored = stored.unwrap_or(StoredPosition { cluster_id: cluster_id.to_owned(), ..Default::default() });
        stored.suspensions.extend(suspensions_to_pb(&raised));
        write(&RealFs::new(), directory, &stored)
    })
}
