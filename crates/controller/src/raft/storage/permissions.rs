//! Restricts file permissions on the metadata, which holds credentials and passwords.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

/// The permission bits for group and others.
const NOT_OWNER: u32 = 0o077;

/// Removes the permissions of group and others from a directory and everything in it, including files of earlier
/// releases. A failure is only logged, because some volumes do not support the change.
pub(super) fn restrict_to_owner(directory: &Path) {
    if let Err(error) = restrict(directory) {
        tracing::warn!(
            path = %directory.display(),
            "other users of this machine may be able to read the metadata with its credentials, because its permissions \
             cannot be changed: {error}"
        );
    }
}

fn restrict(path: &Path) -> io::Result<()> {
    let found = fs::metadata(path)?;
    let mode = found.permissions().mode();
    if mode & NOT_OWNER != 0 {
        fs::set_permissions(path, Permissions::from_mode(mode & !NOT_OWNER))?;
    }
    if found.is_dir() {
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            if !entry.file_type()?.is_symlink() {
                restrict(&entry.path())?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use raftsman_types::{BrokerId, DirectoryId};

    use super::*;
    use crate::raft::storage::Storage;
    use crate::raft::storage::snapshot_file::SnapshotDirectory;
    use crate::raft::types::SnapshotMeta;

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).unwrap().permissions().mode() & 0o777
    }

    #[test]
    fn the_store_and_what_an_earlier_release_left_are_for_the_owner_only() {
        let home = tempfile::tempdir().unwrap();
        let (snapshots, old) = (home.path().join("snapshots"), home.path().join("snapshots/old"));
        fs::create_dir(&snapshots).unwrap();
        fs::write(&old, "").unwrap();
        for (path, mode) in [(home.path(), 0o755), (&*snapshots, 0o755), (&*old, 0o644)] {
            fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
        }
        let _storage = Storage::open(home.path(), BrokerId(1), DirectoryId::ZERO, None).unwrap();
        assert_eq!([home.path(), &*snapshots, &*home.path().join("store")].map(mode), [0o700; 3]);
        assert_eq!([&*old, &*home.path().join("store/db")].map(mode), [0o600; 2]);
        SnapshotDirectory::open(snapshots.clone()).unwrap().write(&SnapshotMeta::default(), b"").unwrap();
        assert_eq!(mode(&snapshots.join("00000000000000000000.snapshot")), 0o600);
    }
}
