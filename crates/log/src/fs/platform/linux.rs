use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, IoSlice, IoSliceMut};
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileTypeExt;

use rustix::fs::{FallocateFlags, FlockOperation, OFlags};
use rustix::io::{Errno, ReadWriteFlags};

use super::linux_page_cache::LinuxPageCache;
use super::{PageCache, Platform, VolumeSync, whole_file};

/// `RWF_DONTCACHE`, since Linux 6.14. Most system headers do not have it yet.
const DONTCACHE: ReadWriteFlags = ReadWriteFlags::from_bits_retain(0x80);

/// `f_type` of the file systems whose `syncfs` waits for the disk and reports failed write-backs: ext4 (and ext2 and
/// ext3, which share its number) and XFS. `syncfs` has no effect on FUSE and hides failed write-backs on overlayfs. Its
/// behavior on other file systems is unknown.
const RELIABLE: [u32; 2] = [0xef53, 0x5846_5342];

/// The first kernel version whose `syncfs` also reports a failed write of the ext4 or XFS journal. From 5.8 until this
/// version, `syncfs` reports only failed write-backs.
const RELIABLE_FROM: (u32, u32) = (5, 17);

#[derive(Debug)]
pub(super) struct Linux;

impl Platform for Linux {
    fn set_direct(&self, file: &File, is_direct: bool) -> bool {
        rustix::fs::fcntl_setfl(file, if is_direct { OFlags::DIRECT } else { OFlags::empty() }).is_ok()
    }

    fn write_uncached(&self, file: &File, slices: &[IoSlice<'_>], offset: u64) -> rustix::io::Result<usize> {
        rustix::io::pwritev2(file, slices, offset, DONTCACHE)
    }

    fn begin_write_back(&self, file: &File, offset: u64, length: u64) {
        let (offset, length) = (offset.cast_signed(), length.cast_signed());
        #[expect(unsafe_code, reason = "there is no safe binding of this call")]
        // SAFETY: the call takes no pointers, and the descriptor is open as long as `file`.
        let _begun = unsafe { libc::sync_file_range(file.as_raw_fd(), offset, length, libc::SYNC_FILE_RANGE_WRITE) };
    }

    fn read_cached(&self, file: &File, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut slices = [IoSliceMut::new(buffer)];
        let read = || rustix::io::preadv2(file, &mut slices, offset, ReadWriteFlags::NOWAIT);
        match rustix::io::retry_on_intr(read) {
            // Non-blocking reads are unsupported before Linux 4.14 and on some file systems.
            Err(Errno::OPNOTSUPP | Errno::INVAL | Errno::NOSYS) => Err(ErrorKind::Unsupported.into()),
            read => Ok(read?),
        }
    }

    /// Uses `sendfile` to `/dev/null`, which fills the page cache without copying data. `POSIX_FADV_WILLNEED` is not
    /// used: it does not wait for the disk, and takes more than twice the CPU because it fills the cache page by page.
    fn load(&self, file: &File, mut offset: u64, length: usize) -> usize {
        let is_device = |null: &File| null.metadata().is_ok_and(|found| found.file_type().is_char_device());
        let null = OpenOptions::new().write(true).open("/dev/null").ok().filter(is_device);
        null.and_then(|null| rustix::fs::sendfile(null, file, Some(&mut offset), length).ok()).unwrap_or(0)
    }

    fn page_cache(&self) -> io::Result<Box<dyn PageCache>> {
        Ok(Box::new(LinuxPageCache::new()?))
    }

    fn preallocate(&self, file: &File, length: u64) -> io::Result<()> {
        match rustix::fs::fallocate(file, FallocateFlags::KEEP_SIZE, 0, length) {
            Err(Errno::OPNOTSUPP | Errno::NOSYS) => Ok(()),
            outcome => Ok(outcome?),
        }
    }

    fn volume_sync(&self, directory: &File) -> io::Result<Option<VolumeSync>> {
        let file_system = rustix::fs::fstatfs(directory)?.f_type;
        // If `/proc` is not mounted, the kernel version parses as 0.0, so `syncfs` is not used.
        let release = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
        let is_reliable = u32::try_from(file_system).is_ok_and(|number| is_reliable(number, kernel_version(&release)));
        let sync: VolumeSync = |directory| Ok(rustix::fs::syncfs(directory)?);
        Ok(is_reliable.then_some(sync))
    }

    /// Takes an open file description (OFD) lock. A classic POSIX lock would be lost as soon as the process closed any
    /// descriptor of the file, for example after a failed second attempt to lock it.
    fn lock_records(&self, file: &File) -> io::Result<()> {
        let whole_file = whole_file();
        #[expect(unsafe_code, reason = "rustix has no binding of this command")]
        // SAFETY: the call only reads `whole_file`, and the descriptor is open as long as `file`.
        let result = unsafe { libc::fcntl(file.as_raw_fd(), libc::F_OFD_SETLK, &raw const whole_file) };
        if result == 0 {
            return Ok(());
        }
        let error = io::Error::last_os_error();
        match error.raw_os_error() {
            Some(libc::EACCES) => Err(io::ErrorKind::WouldBlock.into()),
            // Fall back to a classic POSIX lock, because sandboxes that emulate Linux may not support OFD locks.
            Some(libc::EINVAL) => Ok(rustix::fs::fcntl_lock(file, FlockOperation::NonBlockingLockExclusive)?),
            _ => Err(error),
        }
    }
}

fn is_reliable(file_system: u32, kernel: (u32, u32)) -> bool {
    RELIABLE.contains(&file_system) && kernel >= RELIABLE_FROM
}

/// Parses the major and minor version from a kernel release such as `6.1.0-13-amd64`. A missing number is 0.
pub(in crate::fs) fn kernel_version(release: &str) -> (u32, u32) {
    let mut numbers = release.split(['.', '-']).map(|number| number.trim().parse().unwrap_or(0));
    (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0))
}

#[cfg(test)]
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
