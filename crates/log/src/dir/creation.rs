use std::io::ErrorKind;
use std::path::Path;

use crate::atomic_file::parent;
use crate::error::{IoContext, StorageError};
use crate::fs::FileSystem;

/// Creates a directory and its missing ancestors. A power loss could remove each of them until its parent is synced.
///
/// # Errors
/// A directory cannot be created or synced.
pub fn create_durably(fs: &dyn FileSystem, path: &Path) -> Result<(), StorageError> {
    let mut missing = Vec::new();
    for directory in path.ancestors() {
        if directory.as_os_str().is_empty() || fs.exists(directory).context("check", directory)? {
            break;
        }
        missing.push(directory);
    }
    if !missing.is_empty() {
        fs.create_directories(path).context("create", path)?;
    }
    for created in missing {
        match fs.sync_directory(parent(created)) {
            // Only a readable directory can be synced. Journaling file systems also commit the entry with the child.
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                fs.sync_directory(created).sync_context(created)?;
            }
            synced => synced.sync_context(parent(created))?,
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim::{Fault, FaultPlan, FaultTarget, MemoryFs};

    #[test]
    fn new_ancestors_survive_a_power_cut() {
        let (fs, path) = (MemoryFs::new(), Path::new("/a/b/c"));
        create_durably(&fs, path).unwrap();
        fs.crash();
        assert!(fs.exists(path).unwrap());
    }

    #[test]
    fn an_unreadable_ancestor_is_no_error_but_a_failed_sync_is() {
        for (kind, is_ok) in [(ErrorKind::PermissionDenied, true), (ErrorKind::Other, false)] {
            let fs = MemoryFs::new();
            fs.inject(FaultPlan { target: FaultTarget::Sync, skip: 1, fault: Fault::Error(kind) });
            assert_eq!(create_durably(&fs, Path::new("/a/b")).is_ok(), is_ok, "{kind}");
        }
    }
}
