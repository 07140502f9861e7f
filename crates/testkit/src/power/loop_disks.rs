use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use super::{DiskFormat, LoopDisk};

/// The directory in which the [`LoopDisk`]s of a test are mounted.
///
/// It is a mount point with shared propagation. Nodes run in copies of this mount namespace, and
/// without that a disk would stay mounted in them after it is unmounted here.
pub struct LoopDisks {
    mounts: PathBuf,
    // Removed on drop, after the disks are unmounted.
    directory: TempDir,
}

impl LoopDisks {
    /// Creates and mounts the directory, without any disks.
    pub fn new() -> LoopDisks {
        let directory =
            tempfile::Builder::new().prefix("raftsman-disks-").tempdir().expect("a temporary folder is made");
        let mounts = directory.path().join("mounts");
        std::fs::create_dir(&mounts).expect("a folder can be made");
        run(Command::new("mount").args(["-t", "tmpfs", "-o", "size=1m", "disks"]).arg(&mounts));
        run(Command::new("mount").arg("--make-shared").arg(&mounts));
        LoopDisks { mounts, directory }
    }

    /// Creates and mounts an empty disk.
    pub fn disk(&self, name: &str, format: DiskFormat, size_bytes: u64) -> LoopDisk {
        LoopDisk::create(self.mounts.join(name), format, size_bytes)
    }

    /// A directory that is not on any of the disks, so that no power cut affects it.
    pub fn outside(&self) -> &Path {
        self.directory.path()
    }
}

impl Default for LoopDisks {
    fn default() -> LoopDisks {
        LoopDisks::new()
    }
}

impl Drop for LoopDisks {
    fn drop(&mut self) {
        if let Err(error) = Command::new("umount").arg("--lazy").arg(&self.mounts).status() {
            eprintln!("{} stays mounted: {error}", self.mounts.display());
        }
    }
}

/// Runs a system tool that must succeed.
pub(super) fn run(command: &mut Command) {
    let output = command.output().unwrap_or_else(|error| panic!("{command:?} cannot be started: {error}"));
    assert!(output.status.success(), "{command:?} failed: {}", String::from_utf8_lossy(&output.stderr));
}
