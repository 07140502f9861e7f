//! The lock on a log directory. Linux has two independent kinds of file locks: Kafka takes an `fcntl` record lock, and
//! earlier versions of Raftsman take only `flock`. `RealLock` takes both, to exclude both programs. On macOS and the
//! BSDs, `flock` alone also excludes record locks.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::fs::FlockOperation;

use super::FileLock;
use super::platform::{Platform, whole_file};

#[derive(Debug)]
pub(super) struct RealLock(#[expect(dead_code, reason = "held for its locks, which closing releases")] File);

impl FileLock for RealLock {}

impl RealLock {
    pub(super) fn take(path: &Path, platform: &dyn Platform) -> io::Result<RealLock> {
        let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive)?;
        platform.lock_records(&file)?;
        // Fail if the file was removed after we opened it, which Kafka does when it stops. A lock on a removed file
        // would not exclude other processes.
        if file.metadata()?.nlink() == 0 {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        Ok(RealLock(file))
    }
}

/// Returns whether a process holds an `fcntl` record lock on a file. This neither locks nor creates the file.
pub(crate) fn is_locked(path: &Path) -> io::Result<bool> {
    let file = match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        opened => opened?,
    };
    let mut lock = whole_file();
    #[expect(unsafe_code, reason = "there is no safe binding of this command in the features of rustix that are used")]
    // SAFETY: the call only writes to `lock`, and the descriptor is open as long as `file`.
    let result = unsafe { libc::fcntl(file.as_raw_fd(), libc::F_GETLK, &raw mut lock) };
    if result == 0 { Ok(lock.l_type != libc::F_UNLCK as libc::c_short) } else { Err(io::Error::last_os_error()) }
}

#[cfg(test)]
mod tests {
    use super::super::platform::NATIVE;
    use super::*;

    type Lock = fn(&File) -> rustix::io::Result<()>;

    #[test]
    fn the_lock_excludes_kafka_and_all_raftsman_versions() {
        let of_kafka: Lock = |file| rustix::fs::fcntl_lock(file, FlockOperation::NonBlockingLockExclusive);
        let of_earlier_versions: Lock = |file| rustix::fs::flock(file, FlockOperation::NonBlockingLockExclusive);
        for lock in [of_kafka, of_earlier_versions] {
            let directory = tempfile::tempdir().expect("a directory");
            let path = directory.path().join(".lock");
            let open = || File::create(&path).expect("opened");
            let rejection = || RealLock::take(&path, NATIVE).err().map(|error| error.kind());
            let theirs = open();
            lock(&theirs).expect("free");
            assert_eq!(rejection(), Some(io::ErrorKind::WouldBlock));
            drop(theirs);
            let ours = RealLock::take(&path, NATIVE).expect("free again");
            assert_eq!(rejection(), Some(io::ErrorKind::WouldBlock));
            assert!(lock(&open()).is_err(), "the refused attempt has released nothing");
            drop(ours);
            lock(&open()).expect("released");
        }
    }
}
