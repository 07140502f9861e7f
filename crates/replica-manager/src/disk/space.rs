use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU8, AtomicU64, Ordering};

use raftsman_log::fs::FileSystem;

/// Caps the reserved disk space (`log.dirs.reserved.bytes`) at 1/20 of the volume.
const RESERVE_PART: u64 = 20;
/// The maximum number of bytes written between two free space checks. The limit applies even on an empty disk, because
/// other programs may fill the disk.
const CHECK_EVERY_BYTES: u64 = 64 << 20;
/// When a disk is nearly full, the files of deleted replicas are removed without the usual delay. Nearly full means
/// that the free space exceeds the reserved space by less than a margin. The margin is the volume's size divided by
/// this number, capped at `CHECK_EVERY_BYTES`, but never less than a tenth of the reserved space.
const MARGIN_PART: u64 = 100;

/// The value of `free_bytes` before the first check. No volume is this large.
const UNKNOWN: u64 = u64::MAX;

/// How much space a log directory's volume has for records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub(crate) enum SpaceLevel {
    /// Almost no space is left: no records are written.
    Exhausted = 0,
    /// Only the reserved space is left. Clients' writes are rejected, but the broker's internal writes continue.
    Reserve = 1,
    /// Enough for all writes.
    Sufficient = 2,
}

/// Reserves a part of a volume for metadata, group offsets, followers that are catching up, and compaction (which needs
/// temporary space before it frees any).
///
/// Free space is checked again before enough bytes have been written to reach the reserve. Once the reserve is in use,
/// it is checked before every write, so that writes are accepted again as soon as there is space.
#[derive(Debug)]
pub(crate) struct DiskSpace {
    reserve_bytes: u64,
    /// Bytes that may be written before the next disk space check.
    until_check: AtomicI64,
    level: AtomicU8,
    /// Free bytes at the last disk space check; [`UNKNOWN`] before the first.
    free_bytes: AtomicU64,
    total_bytes: AtomicU64,
    lacks_inodes: AtomicBool,
}

impl DiskSpace {
    /// Reserves this many bytes, or a twentieth of the volume if that is less.
    pub fn new(reserve_bytes: u64) -> DiskSpace {
        DiskSpace {
            reserve_bytes,
            until_check: AtomicI64::new(0),
            level: AtomicU8::new(SpaceLevel::Sufficient as u8),
            free_bytes: AtomicU64::new(UNKNOWN),
            total_bytes: AtomicU64::new(0),
            lacks_inodes: AtomicBool::new(false),
        }
    }

    /// Accounts for a write of `bytes`. Returns the last known space level, or `None` if the volume has to be
    /// checked first.
    pub fn before_write(&self, bytes: usize) -> Option<SpaceLevel> {
        let bytes = i64::try_from(bytes).unwrap_or(i64::MAX);
        (self.until_check.fetch_sub(bytes, Ordering::Relaxed) >= bytes).then(|| self.last_level())
    }

    /// The result of the last disk space check.
    pub fn last_level(&self) -> SpaceLevel {
        match self.level.load(Ordering::Relaxed) {
            0 => SpaceLevel::Exhausted,
            1 => SpaceLevel::Reserve,
            _ => SpaceLevel::Sufficient,
        }
    }

    /// Free bytes at the last disk space check; `None` before the first.
    pub fn free_bytes(&self) -> Option<u64> {
        Some(self.free_bytes.load(Ordering::Relaxed)).filter(|bytes| *bytes != UNKNOWN)
    }

    pub fn total_bytes(&self) -> u64 {
        self.total_bytes.load(Ordering::Relaxed)
    }

    pub fn lacks_inodes(&self) -> bool {
        self.lacks_inodes.load(Ordering::Relaxed)
    }

    /// Records that a write failed because the disk is full.
    pub fn mark_exhausted(&self, directory: &Path) {
        self.until_check.store(0, Ordering::Relaxed);
        self.free_bytes.store(0, Ordering::Relaxed);
        self.set_level(SpaceLevel::Exhausted, directory);
    }

    /// Measures the volume's free space and returns the new `SpaceLevel`. If the free space cannot be read, returns the
    /// previous level. A full disk is then detected when a write fails.
    ///
    /// If a write of `bytes` would come close to the reserve, first calls `make_space` repeatedly, until there is
    /// enough space or `make_space` returns false.
    pub fn check(
        &self,
        fs: &dyn FileSystem,
        directory: &Path,
        bytes: usize,
        make_space: &dyn Fn() -> bool,
    ) -> SpaceLevel {
        let (space, reserve, lacks_inodes) = loop {
            let space = match fs.space(directory) {
                Ok(space) => space,
                Err(error) => {
                    tracing::warn!(directory = %directory.display(), "cannot read the free disk space: {error}");
                    return self.last_level();
                }
            };
            let reserve = self.reserve_of(space.total);
            let margin = (reserve / 10).max((space.total / MARGIN_PART).min(CHECK_EVERY_BYTES));
            // Some network file systems always report no free inodes, so they count only after a write has failed.
            let lacks_inodes = space.lacks_inodes && self.last_level() == SpaceLevel::Exhausted;
            if space.free >= reserve + margin + bytes as u64 && !lacks_inodes || !make_space() {
                break (space, reserve, lacks_inodes);
            }
        };
        // Hysteresis: once clients' writes were rejected, 10% more than the reserve has to be free before they are
        // accepted again. Otherwise the level would flap.
        let needed = if self.last_level() == SpaceLevel::Sufficient { reserve } else { reserve + reserve / 10 };
        let level = match space.free {
            _ if lacks_inodes => SpaceLevel::Exhausted,
            free if reserve > 0 && free < reserve / 2 => SpaceLevel::Exhausted,
            free if free < needed => SpaceLevel::Reserve,
            _ => SpaceLevel::Sufficient,
        };
        let until_check =
            if level == SpaceLevel::Sufficient { ((space.free - reserve) / 2).min(CHECK_EVERY_BYTES) } else { 0 };
        self.until_check.store(i64::try_from(until_check).unwrap_or(i64::MAX), Ordering::Relaxed);
        self.free_bytes.store(space.free, Ordering::Relaxed);
        self.total_bytes.store(space.total, Ordering::Relaxed);
        if !self.lacks_inodes.swap(lacks_inodes, Ordering::Relaxed) && lacks_inodes {
            tracing::error!(directory = %directory.display(), "the disk has no free inodes: remove other programs' files");
        }
        self.set_level(level, directory);
        level
    }

    /// The reserve on a volume of this size.
    pub fn reserve_of(&self, total_bytes: u64) -> u64 {
        self.reserve_bytes.min(total_bytes / RESERVE_PART)
    }

    fn set_level(&self, level: SpaceLevel, directory: &Path) {
        let before = self.level.swap(level as u8, Ordering::Relaxed);
        let free_bytes = self.free_bytes.load(Ordering::Relaxed);
        let directory = directory.display();
        match (before == SpaceLevel::Sufficient as u8, level) {
            (true, SpaceLevel::Sufficient) | (false, SpaceLevel::Reserve | SpaceLevel::Exhausted) => {}
            (true, _) => tracing::error!(
                %directory,
                free_bytes,
                "the disk is full up to its reserve: produce requests are rejected until there is space; free some, \
                 for example by a shorter retention.ms"
            ),
            (false, SpaceLevel::Sufficient) => {
                tracing::info!(%directory, free_bytes, "the disk has space again: produce requests are accepted")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use raftsman_log::fs::OpenMode;
    use raftsman_log::sim::MemoryFs;

    use super::*;

    #[test]
    fn clients_cannot_write_into_the_reserve_nor_anybody_into_half_of_it() {
        let (fs, directory) = (MemoryFs::new(), Path::new("/"));
        fs.set_capacity(Some(100_000));
        let file = fs.open(Path::new("/f"), OpenMode::Create).unwrap();
        let disk_space = DiskSpace::new(4_000);
        let write = |bytes| {
            disk_space.before_write(bytes).unwrap_or_else(|| disk_space.check(&fs, directory, bytes, &|| false))
        };
        let at = |used: u64| {
            file.set_length(used).unwrap();
            write(1)
        };
        assert_eq!(at(10), SpaceLevel::Sufficient);
        // The free space is measured again only after enough bytes were written. A write of this size is enough.
        write(60_000);
        assert_eq!(at(96_000), SpaceLevel::Sufficient);
        write(60_000);
        assert_eq!(at(96_001), SpaceLevel::Reserve);
        assert_eq!(at(98_001), SpaceLevel::Exhausted);
        assert_eq!(at(96_000), SpaceLevel::Reserve, "slightly more than the reserve has to be free");
        assert_eq!(at(95_600), SpaceLevel::Sufficient);
        disk_space.mark_exhausted(directory);
        assert_eq!(disk_space.last_level(), SpaceLevel::Exhausted);
        assert_eq!(at(50_000), SpaceLevel::Sufficient, "the next write looks");
    }

    #[test]
    fn the_reserve_is_limited_on_small_volumes_and_may_be_zero() {
        let (fs, directory) = (MemoryFs::new(), Path::new("/"));
        fs.set_capacity(Some(1_000));
        let file = fs.open(Path::new("/f"), OpenMode::Create).unwrap();
        file.set_length(950).unwrap();
        assert_eq!(DiskSpace::new(1 << 30).check(&fs, directory, 0, &|| false), SpaceLevel::Sufficient);
        file.set_length(951).unwrap();
        assert_eq!(DiskSpace::new(1 << 30).check(&fs, directory, 0, &|| false), SpaceLevel::Reserve);
        file.set_length(1_000).unwrap();
        assert_eq!(
            DiskSpace::new(0).check(&fs, directory, 0, &|| false),
            SpaceLevel::Sufficient,
            "without a reserve a failed write tells"
        );
    }
}
