use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use parking_lot::Mutex;
use rustix::process::Signal;

use super::loop_disks::run;
use super::{Drive, fuse};
use crate::{WAIT_TIMEOUT, signal_process, wait_until};

/// The file system of a [`LoopDisk`]. XFS needs a disk of at least 300 MiB.
#[derive(Debug, Clone, Copy)]
pub enum DiskFormat {
    Ext4,
    Xfs,
    Btrfs,
}

/// A small file system on a loop device, whose power can be cut.
///
/// A cut drops what the kernel has in memory for the file system, and what is only in the write cache of the [`Drive`].
/// Direct writes can therefore be lost too.
pub struct LoopDisk {
    drive: Arc<Mutex<Drive>>,
    format: DiskFormat,
    image: PathBuf,
    mount: PathBuf,
}

impl LoopDisk {
    pub(super) fn create(mount: PathBuf, format: DiskFormat, size_bytes: u64) -> LoopDisk {
        let drive = Arc::new(Mutex::new(Drive::new(size_bytes as usize)));
        let image = mount.with_extension("image");
        fuse::mount(drive.clone(), &image).expect("root can mount a file with /dev/fuse");
        std::fs::create_dir(&mount).expect("a mount point can be made");
        let disk = LoopDisk { drive, format, image, mount };
        let mkfs: &[&str] = match format {
            // A new drive has only zeros, so nothing needs to be initialized.
            DiskFormat::Ext4 => &["mkfs.ext4", "-E", "lazy_itable_init,lazy_journal_init"],
            DiskFormat::Xfs => &["mkfs.xfs"],
            DiskFormat::Btrfs => &["mkfs.btrfs"],
        };
        run(Command::new(mkfs[0]).args(&mkfs[1..]).arg(&disk.image));
        disk.mount();
        disk
    }

    /// The mount point.
    pub fn path(&self) -> &Path {
        &self.mount
    }

    /// How often the write cache has been flushed.
    pub fn flushes(&self) -> usize {
        self.drive.lock().flushes()
    }

    /// Cuts the power of the disks and kills the process given with each, with no I/O in between. `survives` decides
    /// for each block in a write cache whether it is kept.
    pub fn cut(disks: &[(&LoopDisk, u32)], mut survives: impl FnMut() -> bool) {
        let mut drives: Vec<_> = disks.iter().map(|(disk, _)| disk.drive.lock()).collect();
        disks.iter().for_each(|(_, process_id)| signal_process(*process_id, Signal::KILL));
        drives.iter_mut().for_each(|drive| drive.cut(&mut survives));
    }

    /// Fails the writes that contain `pattern`, until this is called with `None`. A pattern from a file's content
    /// spares the file system's own journal, whose failure would make the file system read-only.
    pub fn fail_writes_containing(&self, pattern: Option<&[u8]>) {
        self.drive.lock().fail_writes_containing(pattern);
    }

    /// Mounts the disk again after a cut, with the data that is left. No process may have files
    /// open on it.
    ///
    /// # Panics
    /// The disk cannot be unmounted or mounted.
    pub fn power_on(&mut self) {
        run(Command::new("umount").arg(&self.mount));
        // The device is detached after its last unmount. Until then, the old file system can still write.
        wait_until("the loop device to be detached", WAIT_TIMEOUT, || {
            let attached = Command::new("losetup").arg("--associated").arg(&self.image).output();
            attached.expect("losetup can be started").stdout.is_empty()
        });
        self.drive.lock().power_on();
        self.mount();
    }

    fn mount(&self) {
        let options = match self.format {
            DiskFormat::Ext4 => ["-t", "ext4", "-o", "loop,noinit_itable"],
            DiskFormat::Xfs => ["-t", "xfs", "-o", "loop"],
            DiskFormat::Btrfs => ["-t", "btrfs", "-o", "loop"],
        };
        run(Command::new("mount").args(options).arg(&self.image).arg(&self.mount));
    }
}

impl Drop for LoopDisk {
    fn drop(&mut self) {
        // Lazy, because after a failed test some processes may still have files open while they
        // end.
        let unmounted = Command::new("umount").arg("--lazy").arg(&self.mount).arg(&self.image).status();
        if !unmounted.is_ok_and(|status| status.success()) {
            eprintln!("{} may stay mounted", self.mount.display());
        }
    }
}
