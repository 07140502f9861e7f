//! Detects symbolic links in the data directories that must prevent startup.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Component, Path, PathBuf};

use raftsman_controller::METADATA_DIRECTORIES;
use raftsman_log::fs::DanglingLink;

use crate::layout::METADATA_DIRECTORY;

/// As in Linux.
const MAX_FOLLOWED_LINKS: usize = 40;

#[derive(Debug, thiserror::Error)]
pub enum LinkError {
    #[error("the metadata log cannot be opened: {0}")]
    Metadata(DanglingLink),
    #[error(
        "{} and {} are the same directory, so deleting one replica would delete both: remove the extra symbolic link",
        one.display(), other.display()
    )]
    SameReplica { one: PathBuf, other: PathBuf },
    #[error(
        "{} and {} are the same directory: name it once in log.dirs, and spell it the same in metadata.log.dir",
        one.display(), other.display()
    )]
    SameDirectory { one: PathBuf, other: PathBuf },
}

/// Like [`Path::canonicalize`], for a directory that may not exist yet.
pub(crate) fn resolve(path: &Path) -> PathBuf {
    let mut resolved = std::env::current_dir().unwrap_or_default();
    follow(&mut resolved, path, &mut 0);
    resolved
}

fn follow(resolved: &mut PathBuf, path: &Path, followed: &mut usize) {
    for component in path.components() {
        if component == Component::ParentDir {
            resolved.pop();
        } else if *followed < MAX_FOLLOWED_LINKS
            && let Ok(target) = resolved.join(component).read_link()
        {
            *followed += 1;
            follow(resolved, &target, followed);
        } else {
            resolved.push(component);
        }
    }
}

/// Rejects dangling links in the metadata log, and replicas that share a directory. Unreadable directories are
/// skipped, because opening them reports the error.
pub(crate) fn check<'a>(
    log_dirs: impl Iterator<Item = &'a Path>,
    metadata_log_dir: Option<&Path>,
) -> Result<(), LinkError> {
    if let Some(directory) = metadata_log_dir.map(|path| path.join(METADATA_DIRECTORY)) {
        let directories = METADATA_DIRECTORIES.map(|name| directory.join(name));
        let mut paths = directories.iter().flat_map(|directory| entries(directory)).chain(directories.clone());
        if let Some(link) = paths.find_map(|path| DanglingLink::on(&path)) {
            return Err(LinkError::Metadata(link));
        }
    }
    let log_dirs: Vec<PathBuf> = log_dirs.filter_map(|path| path.canonicalize().ok()).collect();
    if !log_dirs.iter().any(|path| has_links(path)) {
        return Ok(());
    }
    let mut replicas = BTreeMap::new();
    for other in log_dirs.iter().flat_map(|path| entries(path)).filter(|path| is_replica(path)) {
        let target = other.is_symlink().then(|| other.canonicalize().ok()).flatten().unwrap_or_else(|| other.clone());
        if let Some(one) = replicas.insert(target, other.clone()).filter(|one| *one != other) {
            return Err(LinkError::SameReplica { one, other });
        }
    }
    Ok(())
}

/// Uses the file types in the listing, which saves a system call for each replica.
fn has_links(directory: &Path) -> bool {
    let mut entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.any(|entry| entry.file_type().is_ok_and(|kind| kind.is_symlink()))
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

/// Whether this is the name of a current, future or deleted replica.
fn is_replica(path: &Path) -> bool {
    let parts = path.file_name().and_then(|name| name.to_str()?.rsplit_once('-'));
    let is_suffix = |suffix: &str| suffix.parse::<i32>().is_ok() || ["future", "delete"].contains(&suffix);
    parts.is_some_and(|(_, suffix)| is_suffix(suffix)) && !path.ends_with(METADATA_DIRECTORY)
}
