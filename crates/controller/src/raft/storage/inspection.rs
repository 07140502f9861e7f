//! Finds out what startup would make of a metadata directory, which a running controller may be using. sled has no
//! read-only mode, so a private copy is opened.

use std::collections::BTreeMap;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use super::stopped::StoppedController;
use super::{METADATA_DIRECTORIES, OpenError, Storage};
use crate::config::ControllerConfig;

const MAX_ATTEMPTS: usize = 3;

/// The size and modification time of each file, by its path in the metadata directory.
type Listing = BTreeMap<PathBuf, (u64, SystemTime)>;

/// The state of a metadata directory. Each text is a message for the operator.
#[derive(Debug, PartialEq, Eq)]
pub enum Inspection {
    Intact,
    /// It is new, or has lost its log.
    Empty,
    /// It is corrupt, and startup would copy the metadata from other controllers.
    Replaceable(String),
    /// Startup would fail.
    Unusable(String),
    /// It could not be examined.
    Unknown(String),
}

impl Inspection {
    /// Only reads the directory. Must not be called in an asynchronous runtime.
    pub fn of(config: &ControllerConfig) -> Inspection {
        inspect(&config.metadata_dir, &mut |copy| open(copy, config))
            .unwrap_or_else(|error| Inspection::Unknown(format!("{error}. Run the check as the node's user")))
    }
}

fn inspect(directory: &Path, open: &mut dyn FnMut(&Path) -> Inspection) -> io::Result<Inspection> {
    for _ in 0..MAX_ATTEMPTS {
        let files = list(directory)?;
        if files.is_empty() {
            return Ok(Inspection::Empty);
        }
        let found = match copy(directory, &files) {
            Ok(copy) => open(copy.path()),
            Err(error) => Inspection::Unknown(format!(
                "it cannot be copied to {}: {error}. Run the check as the node's user, with free space in TMPDIR",
                std::env::temp_dir().display()
            )),
        };
        // A copy of files that were being written can look corrupt.
        if found == Inspection::Intact || list(directory)? == files {
            return Ok(found);
        }
    }
    Ok(Inspection::Unknown("the running node keeps changing it. Repeat the check".to_owned()))
}

/// Follows symbolic links, so that the copy shares no file with the original.
fn list(directory: &Path) -> io::Result<Listing> {
    let mut files = Listing::new();
    let mut pending = vec![PathBuf::new()];
    while let Some(relative) = pending.pop() {
        let path = directory.join(&relative);
        let found = match fs::metadata(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            found => found?,
        };
        if found.is_file() {
            files.insert(relative, (found.len(), found.modified()?));
        } else if found.is_dir() {
            for entry in fs::read_dir(&path)? {
                let child = relative.join(entry?.file_name());
                // The prefix includes what an interrupted upgrade of the store has left.
                if METADATA_DIRECTORIES.iter().any(|name| child.to_string_lossy().starts_with(name)) {
                    pending.push(child);
                }
            }
        }
    }
    Ok(files)
}

fn copy(directory: &Path, files: &Listing) -> io::Result<tempfile::TempDir> {
    // The metadata holds credentials.
    let copy =
        tempfile::Builder::new().prefix("raftsman-check-").permissions(Permissions::from_mode(0o700)).tempdir()?;
    // In this order, the flush marker is no newer than the log, and the log is no newer than the snapshots.
    for relative in files.keys().rev() {
        let target = copy.path().join(relative);
        target.parent().map_or(Ok(()), fs::create_dir_all)?;
        io::copy(&mut File::open(directory.join(relative))?, &mut File::create(target)?)?;
    }
    Ok(copy)
}

fn open(copy: &Path, config: &ControllerConfig) -> Inspection {
    let error = match replay(copy, config) {
        Ok(found) => return found,
        Err(error) => error,
    };
    let problem = error.to_string().replace(&*copy.to_string_lossy(), &config.metadata_dir.to_string_lossy());
    match error {
        OpenError::Lacks { reason, .. } | OpenError::Unreadable(reason) => {
            Inspection::Unknown(format!("its copy in {} cannot be opened: {reason}", copy.display()))
        }
        OpenError::Corrupt { .. } if config.names_other_controllers() => Inspection::Replaceable(format!(
            "{problem}. At startup, this controller rejoins as a new member and copies the metadata from the others"
        )),
        OpenError::Corrupt { .. } => Inspection::Unusable(format!(
            "{problem}. If this is the only controller, {} recovers the metadata that is still readable",
            config.reform_command()
        )),
        OpenError::Unusable { .. } | OpenError::NotOurs { .. } => Inspection::Unusable(problem),
    }
}

fn replay(copy: &Path, config: &ControllerConfig) -> Result<Inspection, OpenError> {
    let unusable = |reason| OpenError::of(copy, reason);
    let storage = Storage::open(copy, config.node_id, config.directory_id, config.cluster_id.as_deref())?;
    if storage.identity.binding().is_none() && storage.log.is_pristine().map_err(unusable)? {
        return Ok(Inspection::Empty);
    }
    let state = raftsman_env::runtime::run(StoppedController(storage).last_state()).map_err(unusable)?;
    Ok(if state.map_err(unusable)?.is_some() { Inspection::Intact } else { Inspection::Empty })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_counts_only_if_the_files_stayed_the_same() {
        for (changes, is_known) in [(0, true), (MAX_ATTEMPTS - 1, true), (MAX_ATTEMPTS, false)] {
            let home = tempfile::tempdir().unwrap();
            let file = home.path().join("elsewhere");
            fs::write(&file, "").unwrap();
            fs::create_dir(home.path().join("store")).unwrap();
            std::os::unix::fs::symlink(&file, home.path().join("store/db")).unwrap();
            let mut copies = Vec::new();
            let found = inspect(home.path(), &mut |copy| {
                assert_eq!(fs::metadata(copy).unwrap().permissions().mode() & 0o077, 0);
                copies.push(copy.to_owned());
                if copies.len() <= changes {
                    fs::write(&file, "x".repeat(copies.len())).unwrap();
                }
                fs::write(copy.join("store/db"), "recovered").unwrap();
                Inspection::Unusable(String::new())
            });
            assert_eq!(matches!(found.unwrap(), Inspection::Unusable(_)), is_known, "{changes}");
            assert_eq!(fs::read(&file).unwrap().len(), changes);
            assert!(!copies.iter().any(|copy| copy.exists()));
        }
    }
}
