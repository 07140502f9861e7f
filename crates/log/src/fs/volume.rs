use std::fs;
use std::io;
#[cfg(not(target_os = "linux"))]
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use super::Volume;

/// `f_type` of the file systems whose `syncfs` waits for the disk and reports failed write-backs:
/// ext4 (and ext2 and ext3, which share its number) and XFS. On FUSE it has no effect, on overlayfs
/// it hides failed write-backs, and for others this is unknown.
#[cfg(target_os = "linux")]
const RELIABLE: [u32; 2] = [0xef53, 0x5846_5342];

/// The first kernel whose `syncfs` reports a journal that could not be written. Failed write-backs
/// are reported since 5.8.
#[cfg(target_os = "linux")]
const RELIABLE_FROM: (u32, u32) = (5, 17);

/// About as fast as one `syncfs` once the write-back of all files has started
/// (`docs/performance.md`).
const FILE_SYNCS_AT_ONCE: usize = 4;

/// Notices that symbolic links or mounts spread a log directory over several volumes. A sync of the
/// directory's own volume then misses some of its files.
#[derive(Debug, Default)]
pub(super) struct Devices {
    first: OnceLock<u64>,
    are_several: AtomicBool,
}

impl Devices {
    pub(super) fn record(&self, file: &fs::Metadata) {
        if *self.first.get_or_init(|| file.dev()) != file.dev() {
            self.are_several.store(true, Ordering::Release);
        }
    }
}

/// The volume of a directory, through a handle on the directory.
#[derive(Debug)]
pub(super) struct RealVolume {
    #[cfg_attr(not(target_os = "linux"), expect(dead_code, reason = "there is no call that takes it"))]
    directory: fs::File,
    #[cfg(target_os = "linux")]
    is_reliable: bool,
    #[cfg(target_os = "linux")]
    devices: Arc<Devices>,
}

impl RealVolume {
    #[cfg(target_os = "linux")]
    pub(super) fn open(path: &Path, devices: Arc<Devices>) -> io::Result<RealVolume> {
        let directory = fs::File::open(path)?;
        let file_system = rustix::fs::fstatfs(&directory)?.f_type;
        // Without /proc the version is unknown.
        let release = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
        let is_reliable = u32::try_from(file_system).is_ok_and(|number| is_reliable(number, kernel_version(&release)));
        Ok(RealVolume { directory, is_reliable, devices })
    }

    #[cfg(not(target_os = "linux"))]
    pub(super) fn open(path: &Path, _devices: Arc<Devices>) -> io::Result<RealVolume> {
        Ok(RealVolume { directory: fs::File::open(path)? })
    }
}

impl Volume for RealVolume {
    #[cfg(target_os = "linux")]
    fn sync(&self) -> io::Result<()> {
        if !self.is_reliable || self.devices.are_several.load(Ordering::Acquire) {
            return Err(io::ErrorKind::Unsupported.into());
        }
        Ok(rustix::fs::syncfs(&self.directory)?)
    }

    /// Other systems have no call that waits for one file system and reports errors.
    #[cfg(not(target_os = "linux"))]
    fn sync(&self) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }

    fn file_syncs_at_once(&self) -> usize {
        FILE_SYNCS_AT_ONCE
    }
}

#[cfg(target_os = "linux")]
fn is_reliable(file_system: u32, kernel: (u32, u32)) -> bool {
    RELIABLE.contains(&file_system) && kernel >= RELIABLE_FROM
}

/// The first two numbers of a release such as `6.1.0-13-amd64`; 0 for a missing one.
#[cfg(target_os = "linux")]
pub(super) fn kernel_version(release: &str) -> (u32, u32) {
    let mut numbers = release.split(['.', '-']).map(|number| number.trim().parse().unwrap_or(0));
    (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0))
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn a_volume_is_synced_as_a_whole_only_where_that_is_reliable() {
        let (ext4, xfs, overlayfs, fuse) = (0xef53, 0x5846_5342, 0x794c_7630, 0x6573_5546);
        for (file_system, release, expected) in [
            (ext4, "6.18.44-fc", true),
            (xfs, "5.17.0-rc3", true),
            (ext4, "5.15.0-91-generic", false),
            (ext4, "4.4.0", false),
            (ext4, "", false),
            (overlayfs, "6.18.44", false),
            (fuse, "6.18.44", false),
        ] {
            assert_eq!(is_reliable(file_system, kernel_version(release)), expected, "{file_system:x} {release}");
        }
    }
}
