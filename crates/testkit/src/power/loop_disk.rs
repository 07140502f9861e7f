use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rustix::ioctl::{Opcode, Setter, ioctl, opcode};

use super::loop_disks::run;
use crate::wait_until;

/// `FS_IOC_SHUTDOWN`, which stops a file system at once.
const SHUTDOWN: Opcode = opcode::read::<u32>(b'X', 125);
/// The flag that keeps the file system from writing its journal first. Only data that was synced,
/// or written back before, is left.
const NO_LOG_FLUSH: u32 = 2;

/// A small ext4 file system on a loop device, whose power can be cut.
///
/// A cut drops what the kernel has in memory for the file system, both pages and journal. What has
/// been written to the device stays. (A real drive that reports flushes before they are done may
/// lose more, but no software can handle that.)
pub struct LoopDisk {
    image: PathBuf,
    mount: PathBuf,
    is_mounted: bool,
}

impl LoopDisk {
    pub(super) fn format(image: &Path, mount: PathBuf, size_bytes: u64) -> LoopDisk {
        File::create(image).and_then(|file| file.set_len(size_bytes)).expect("a disk's image can be made");
        run(Command::new("mkfs.ext4").arg("-q").arg(image));
        std::fs::create_dir(&mount).expect("a mount point can be made");
        let mut disk = LoopDisk { image: image.to_owned(), mount, is_mounted: false };
        disk.mount();
        disk
    }

    /// The mount point.
    pub fn path(&self) -> &Path {
        &self.mount
    }

    /// Cuts the power. Data that was not synced is lost, and every later operation fails.
    pub fn cut(&self) {
        let root = File::open(&self.mount).expect("a mounted disk can be opened");
        // SAFETY: the call only reads one u32, as its number says.
        #[expect(unsafe_code, reason = "there is no safe binding of this call")]
        let cut = unsafe { ioctl(&root, Setter::<SHUTDOWN, u32>::new(NO_LOG_FLUSH)) };
        cut.expect("the file system can be shut down");
    }

    /// Mounts the disk again after a cut, with the data that is left. No process may have files
    /// open on it.
    ///
    /// # Panics
    /// The disk cannot be unmounted or mounted.
    pub fn power_on(&mut self) {
        self.unmount();
        self.mount();
    }

    fn mount(&mut self) {
        run(Command::new("mount").args(["-o", "loop"]).arg(&self.image).arg(&self.mount));
        self.is_mounted = true;
    }

    fn unmount(&mut self) {
        run(Command::new("umount").arg(&self.mount));
        self.is_mounted = false;
        // The device is detached after its last unmount. Mounting the image before that would
        // corrupt the file system.
        wait_until("the loop device to be detached", Duration::from_secs(30), || {
            let attached = Command::new("losetup").arg("--associated").arg(&self.image).output();
            attached.expect("losetup can be started").stdout.is_empty()
        });
    }
}

impl Drop for LoopDisk {
    fn drop(&mut self) {
        // Lazy, because after a failed test some processes may still have files open while they
        // end.
        let unmounted = Command::new("umount").arg("--lazy").arg(&self.mount).status();
        if self.is_mounted && !unmounted.is_ok_and(|status| status.success()) {
            eprintln!("{} stays mounted", self.mount.display());
        }
    }
}
