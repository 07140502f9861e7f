mod coverage;
mod fault;
mod media;
mod pause;
mod state;
mod write_back;

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftsman_env::sync::{Mutex, MutexGuard};
use raftsman_env::thread::ThreadId;
use raftsman_types::WallTime;

use self::state::{FileContent, FsState, Handle, Inode, ROOT, names};
use self::write_back::{FailedWriteBacks, ReportedFailures};
use crate::fs::{DirectoryEntry, File, FileLock, FileSystem, OpenMode, Volume, VolumeSpace};

pub use self::coverage::{Feature, PairCoverage};
pub use self::fault::{Fault, FaultPlan, FaultTarget, Survival};

/// An in-memory file system that can simulate power cuts. A power cut keeps file content up to the last `sync_data`,
/// and directory entries up to the last `sync_directory`. Clones share the same state.
#[derive(Debug, Clone, Default)]
pub struct MemoryFs {
    state: Arc<Mutex<FsState>>,
}

impl MemoryFs {
    pub fn new() -> MemoryFs {
        MemoryFs::default()
    }

    /// Simulates a power cut: everything that was not synced is lost, and open files and locks are
    /// invalid.
    pub fn crash(&self) {
        self.crash_with(|_| Survival::Lost);
    }

    /// Like [`MemoryFs::crash`], but calls `survival` with each file's number of unsynced bytes to decide
    /// which of them survive. Unsynced directory entries are always lost.
    pub fn crash_with(&self, mut survival: impl FnMut(usize) -> Survival) {
        let mut state = self.state();
        let mut ids: Vec<u64> = state.inodes.keys().copied().collect();
        ids.sort_unstable();
        for id in ids {
            match state.inodes.get_mut(&id) {
                Some(Inode::Directory { current, durable }) => *current = durable.clone(),
                Some(Inode::File(content)) => content.crash(&mut survival),
                None => {}
            }
        }
        state.remove_unreachable();
        state.failed_write_backs = FailedWriteBacks::default();
        state.invalidate_handles();
    }

    /// Simulates a killed process: everything written is kept, and open files and locks are
    /// invalid.
    pub fn kill(&self) {
        self.state().invalidate_handles();
    }

    /// Schedules a fault. It replaces any previously scheduled fault.
    pub fn inject(&self, plan: FaultPlan) {
        let mut state = self.state();
        state.plan = Some(plan);
        state.struck = false;
    }

    /// Cancels the scheduled fault. Returns whether the fault was triggered.
    pub fn disarm(&self) -> bool {
        let mut state = self.state();
        state.plan = None;
        state.struck
    }

    /// Returns how many modifying operations and syncs have run so far.
    pub fn changes(&self) -> u64 {
        self.state().changes
    }

    /// Returns how many bytes have been read so far.
    pub fn read_bytes(&self) -> u64 {
        self.state().read_bytes
    }

    /// Limits the total size of all files; `None` means no limit. A write that does not fit stores
    /// what fits and fails.
    pub fn set_capacity(&self, bytes: Option<u64>) {
        self.state().capacity = bytes;
    }

    /// Evicts every file from the simulated page cache, so that non-blocking reads fail until a blocking read has
    /// loaded the file. Pass false for `reports_cold` to simulate a file system that does not support non-blocking
    /// reads.
    pub fn make_cold(&self, reports_cold: bool) {
        let mut state = self.state();
        state.reports_cold = reports_cold;
        for inode in state.inodes.values_mut() {
            if let Inode::File(content) = inode {
                content.is_cold = true;
            }
        }
    }

    /// The threads that waited for a file that was not in the page cache, one entry for each wait.
    pub fn waited(&self) -> Vec<ThreadId> {
        self.state().waited.clone()
    }

    /// Paths of open files, and of directories opened as volumes: one entry for each handle,
    /// unordered.
    pub fn open_handles(&self) -> Vec<PathBuf> {
        self.state().handles.lock().clone()
    }

    /// How many times opening a file failed because too many were open.
    pub fn handles_rejected(&self) -> u64 {
        self.state().handles_rejected
    }

    /// Limits how many files can be open at the same time; opening one more fails with `EMFILE`.
    pub fn set_handles_max(&self, handles: usize) {
        self.state().max_handles = handles;
    }

    /// Limits how many more files can be opened, including directories that are listed or synced,
    /// before opening fails with `EMFILE`. `u64::MAX` means no limit.
    pub fn set_handles_left(&self, handles: u64) {
        self.state().handles_left = handles;
    }

    /// Makes names that differ only in case refer to the same file.
    pub fn make_case_insensitive(&self) {
        self.state().is_case_insensitive = true;
    }

    /// Sets the modification time of files written from now on.
    pub fn set_now(&self, now: WallTime) {
        self.state().now = now;
    }

    fn state(&self) -> MutexGuard<'_, FsState> {
        self.state.lock()
    }
}

impl FileSystem for MemoryFs {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let mut state = self.state();
        state.check_power()?;
        let handle = state.handle(path)?;
        let id = match state.find(path) {
            Ok(id) => {
                if mode == OpenMode::Truncate {
                    state.change(FaultTarget::Write)?;
                    let content = state.file_mut(id)?;
                    content.current.clear();
                    content.unreadable = 0..0;
                    content.reserved_bytes = 0;
                    content.mark_dirty(0..usize::MAX);
                }
                state.file_mut(id)?;
                id
            }
            Err(error) if error.kind() == ErrorKind::NotFound => {
                if matches!(mode, OpenMode::Read | OpenMode::ReadWrite | OpenMode::Direct) {
                    return Err(error);
                }
                state.change(FaultTarget::Write)?;
                let (parent, name) = state.find_parent(path)?;
                let content = FileContent { modified: state.now, ..FileContent::default() };
                state.add(parent, name, Inode::File(content))?
            }
            Err(error) => return Err(error),
        };
        let known_failures = state.file_mut(id)?.failed_write_backs.known_at_open();
        let life = state.life;
        drop(state);
        let state = Arc::clone(&self.state);
        let writable = mode != OpenMode::Read;
        Ok(Arc::new(MemoryFile { state, id, life, writable, known_failures, _handle: handle }))
    }

    fn create_directories(&self, path: &Path) -> io::Result<()> {
        let mut state = self.state();
        state.change(FaultTarget::Write)?;
        let mut id = ROOT;
        for name in names(path)? {
            let name = state.stored_name(id, name);
            id = match state.directory(id)?.get(&name) {
                Some(child) => *child,
                None => {
                    let inode = Inode::Directory { current: BTreeMap::new(), durable: BTreeMap::new() };
                    state.add(id, name, inode)?
                }
            };
        }
        state.directory(id).map(|_| ())
    }

    fn list_matching(&self, path: &Path, is_wanted: fn(&str) -> bool) -> io::Result<Vec<DirectoryEntry>> {
        let mut state = self.state();
        state.check_power()?;
        drop(state.handle(path)?);
        let directory = state.directory(state.find(path)?)?;
        let entries = directory.iter().filter(|(name, _)| is_wanted(name)).map(|(name, id)| {
            let (is_directory, length, modified) = match state.inodes.get(id) {
                Some(Inode::File(content)) => (false, content.current.len() as u64, content.modified),
                _ => (true, 0, WallTime(0)),
            };
            DirectoryEntry { name: name.clone(), is_directory, length, modified, link: None }
        });
        Ok(entries.collect())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.state();
        state.change(FaultTarget::Rename)?;
        let (from_parent, from_name) = state.find_parent(from)?;
        let (to_parent, to_name) = state.find_parent(to)?;
        state.directory(to_parent)?;
        let id = state.directory_mut(from_parent)?.remove(&from_name).ok_or(ErrorKind::NotFound)?;
        state.directory_mut(to_parent)?.insert(to_name, id);
        Ok(())
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        let mut state = self.state();
        state.change(FaultTarget::Write)?;
        let id = state.find(path)?;
        state.file_mut(id)?;
        let (parent, name) = state.find_parent(path)?;
        state.directory_mut(parent)?.remove(&name);
        Ok(())
    }

    fn remove_directory(&self, path: &Path) -> io::Result<()> {
        let mut state = self.state();
        state.change(FaultTarget::Write)?;
        let id = state.find(path)?;
        state.directory(id)?;
        let (parent, name) = state.find_parent(path)?;
        state.directory_mut(parent)?.remove(&name);
        Ok(())
    }

    fn sync_directory(&self, path: &Path) -> io::Result<()> {
        let mut state = self.state();
        drop(state.handle(path)?);
        state.change(FaultTarget::Sync)?;
        let id = state.find(path)?;
        match state.inodes.get_mut(&id) {
            Some(Inode::Directory { current, durable }) => {
                durable.clone_from(current);
                Ok(())
            }
            _ => Err(ErrorKind::NotADirectory.into()),
        }
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        let state = self.state();
        state.check_power()?;
        match state.find(path) {
            Ok(_) => Ok(true),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
            Err(error) => Err(error),
        }
    }

    fn modified(&self, path: &Path) -> io::Result<WallTime> {
        let mut state = self.state();
        state.check_power()?;
        let id = state.find(path)?;
        Ok(state.file_mut(id)?.modified)
    }

    fn set_modified(&self, path: &Path, time: WallTime) -> io::Result<()> {
        let mut state = self.state();
        state.change(FaultTarget::Write)?;
        let id = state.find(path)?;
        state.file_mut(id)?.modified = time;
        Ok(())
    }

    fn space(&self, _path: &Path) -> io::Result<VolumeSpace> {
        let state = self.state();
        Ok(VolumeSpace { total: state.capacity.unwrap_or(u64::MAX), free: state.free(), lacks_inodes: false })
    }

    fn open_volume(&self, path: &Path) -> io::Result<Arc<dyn Volume>> {
        let mut state = self.state();
        state.check_power()?;
        state.directory(state.find(path)?)?;
        let handle = state.handle(path)?;
        let life = state.life;
        let known_failures = state.failed_write_backs.known_at_open();
        Ok(Arc::new(MemoryVolume { state: Arc::clone(&self.state), life, known_failures, _handle: handle }))
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn FileLock>> {
        self.open(path, OpenMode::Create)?;
        let mut state = self.state();
        if !state.locked.insert(path.to_owned()) {
            return Err(ErrorKind::WouldBlock.into());
        }
        let life = state.life;
        drop(state);
        Ok(Box::new(MemoryLock { state: Arc::clone(&self.state), path: path.to_owned(), life }))
    }
}

#[derive(Debug)]
struct MemoryVolume {
    state: Arc<Mutex<FsState>>,
    life: u64,
    known_failures: ReportedFailures,
    _handle: Handle,
}

impl Volume for MemoryVolume {
    fn sync(&self) -> io::Result<()> {
        let mut state = self.state.lock();
        if state.life != self.life {
            return Err(io::Error::other("the volume was opened before a crash"));
        }
        state.change(FaultTarget::Sync)?;
        state.sync_all();
        state.failed_write_backs.report(&self.known_failures)
    }
}

#[derive(Debug)]
struct MemoryLock {
    state: Arc<Mutex<FsState>>,
    path: PathBuf,
    life: u64,
}

impl FileLock for MemoryLock {}

impl Drop for MemoryLock {
    fn drop(&mut self) {
        let mut state = self.state.lock();
        if state.life == self.life {
            state.locked.remove(&self.path);
        }
    }
}

#[derive(Debug)]
struct MemoryFile {
    state: Arc<Mutex<FsState>>,
    id: u64,
    life: u64,
    writable: bool,
    known_failures: ReportedFailures,
    _handle: Handle,
}

impl MemoryFile {
    fn state(&self) -> io::Result<MutexGuard<'_, FsState>> {
        let state = self.state.lock();
        if state.life != self.life {
            return Err(io::Error::other("the file was opened before a crash"));
        }
        state.check_power()?;
        Ok(state)
    }

    fn change(&self, target: FaultTarget) -> io::Result<MutexGuard<'_, FsState>> {
        let mut state = self.state()?;
        if !self.writable && target == FaultTarget::Write {
            return Err(ErrorKind::PermissionDenied.into());
        }
        state.change(target)?;
        Ok(state)
    }
}

impl File for MemoryFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut state = self.state()?;
        if std::mem::take(&mut state.file_mut(self.id)?.is_cold) {
            state.waited.push(ThreadId::current());
        }
        let content = state.file_mut(self.id)?;
        let rest = content.current.get(offset as usize..).unwrap_or_default();
        let length = rest.len().min(buffer.len());
        content.check_readable(offset..offset + length as u64)?;
        buffer[..length].copy_from_slice(&rest[..length]);
        state.read_bytes += length as u64;
        Ok(length)
    }

    fn read_at_without_waiting(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut state = self.state()?;
        if !state.reports_cold {
            return Err(ErrorKind::Unsupported.into());
        }
        if state.file_mut(self.id)?.is_cold {
            return Err(ErrorKind::WouldBlock.into());
        }
        drop(state);
        self.read_at(buffer, offset)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let mut state = self.state()?;
        if !self.writable {
            return Err(ErrorKind::PermissionDenied.into());
        }
        let fault = state.strike(FaultTarget::Write);
        let mut written = match fault {
            None => bytes.len(),
            Some(Fault::TornWrite(kept)) => kept.min(bytes.len()),
            Some(other) => return Err(other.into_error()),
        };
        let free = state.free();
        let space = state.file_mut(self.id)?.taken().saturating_add(free).saturating_sub(offset);
        let is_full = space < written as u64;
        if is_full {
            written = space as usize;
        }
        let now = state.now;
        let content = state.file_mut(self.id)?;
        content.begin_write(offset..offset + written as u64)?;
        content.write(&bytes[..written], offset as usize);
        content.modified = now;
        match fault {
            Some(fault) => Err(fault.into_error()),
            None if is_full => Err(ErrorKind::StorageFull.into()),
            None => Ok(()),
        }
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        let mut state = self.change(FaultTarget::Write)?;
        let free = state.free();
        let content = state.file_mut(self.id)?;
        if length > content.taken().saturating_add(free) {
            return Err(ErrorKind::StorageFull.into());
        }
        content.reserved_bytes = 0;
        let shorter = (length as usize).min(content.current.len());
        content.current.resize(length as usize, 0);
        content.unreadable.end = content.unreadable.end.min(length);
        content.mark_dirty(shorter..usize::MAX);
        Ok(())
    }

    /// Reserves capacity without changing the file's content. If there is not enough space, reserves all remaining
    /// space and then fails, as some real file systems do.
    fn preallocate(&self, length: u64) -> io::Result<()> {
        let mut state = self.change(FaultTarget::Write)?;
        let free = state.free();
        let content = state.file_mut(self.id)?;
        let most = content.taken().saturating_add(free);
        content.reserved_bytes = content.reserved_bytes.max(length.min(most));
        if length > most { Err(ErrorKind::StorageFull.into()) } else { Ok(()) }
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.state()?.file_mut(self.id)?.current.len() as u64)
    }

    fn sync_data(&self) -> io::Result<()> {
        let mut state = self.state()?;
        let fault = state.strike(FaultTarget::Sync);
        let content = state.file_mut(self.id)?;
        match fault {
            None => content.sync(),
            Some(Fault::PowerCut) => {}
            Some(_) => content.lose_unsynced(),
        }
        let reported = content.failed_write_backs.report(&self.known_failures);
        fault.map_or(reported, |fault| Err(fault.into_error()))
    }
}
