use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use raftsman_env::sync::Mutex;
use raftsman_env::thread::ThreadId;
use raftsman_types::WallTime;
use rustix::io::Errno;

use super::fault::{Fault, FaultPlan, FaultTarget, Survival};
use super::write_back::FailedWriteBacks;

pub(super) const ROOT: u64 = 0;

#[derive(Debug)]
pub(super) struct FsState {
    pub(super) inodes: HashMap<u64, Inode>,
    next_inode: u64,
    pub(super) plan: Option<FaultPlan>,
    /// Whether the fault of the most recently injected `FaultPlan` has been triggered.
    pub(super) struck: bool,
    pub(super) pause: Option<super::pause::Pause>,
    pub(super) powerless: bool,
    /// The number of simulated crashes and kills so far. A handle is valid only while this number is the same as when
    /// the handle was opened.
    pub(super) life: u64,
    pub(super) locked: BTreeSet<PathBuf>,
    pub(super) now: WallTime,
    pub(super) changes: u64,
    pub(super) read_bytes: u64,
    /// The limit for the total size of all files.
    pub(super) capacity: Option<u64>,
    /// Whether non-blocking reads (`read_at_without_waiting`) are supported.
    pub(super) reports_cold: bool,
    pub(super) is_case_insensitive: bool,
    /// Threads that read a file that was not in the page cache.
    pub(super) waited: Vec<ThreadId>,
    /// The paths of the open handles. `max_handles` limits how many are open at once, and `handles_left`
    /// limits the total number of further opens.
    pub(super) handles: Arc<Mutex<Vec<PathBuf>>>,
    pub(super) max_handles: usize,
    pub(super) handles_left: u64,
    pub(super) handles_rejected: u64,
    /// Failed write-backs of all files.
    pub(super) failed_write_backs: FailedWriteBacks,
}

/// A simulated file descriptor. It counts toward the limit on open files until it is dropped.
#[derive(Debug)]
pub(super) struct Handle {
    all: Arc<Mutex<Vec<PathBuf>>>,
    path: PathBuf,
}

impl Drop for Handle {
    fn drop(&mut self) {
        let mut all = self.all.lock();
        if let Some(at) = all.iter().position(|path| *path == self.path) {
            all.swap_remove(at);
        }
    }
}

#[derive(Debug)]
pub(super) enum Inode {
    Directory { current: BTreeMap<String, u64>, durable: BTreeMap<String, u64> },
    File(FileContent),
}

#[derive(Debug, Default)]
pub(super) struct FileContent {
    pub(super) current: Vec<u8>,
    pub(super) durable: Vec<u8>,
    /// Position of the first byte that may differ from `durable`.
    pub(super) dirty_from: usize,
    /// The end of the bytes that were changed since the last sync.
    pub(super) dirty_to: usize,
    pub(super) modified: WallTime,
    /// The length up to which space is reserved.
    pub(super) reserved_bytes: u64,
    /// Whether the file is missing from the simulated page cache, so that a read would block.
    pub(super) is_cold: bool,
    pub(super) unreadable: Range<u64>,
    /// Whether a write to a part of `unreadable` fails too.
    pub(super) fails_partial_writes: bool,
    pub(super) failed_write_backs: FailedWriteBacks,
    /// The bytes whose write-back has failed. They stay readable, but no sync stores them until they are written again.
    pub(super) cached_only: Vec<Range<usize>>,
}

impl Default for FsState {
    fn default() -> FsState {
        let root = Inode::Directory { current: BTreeMap::new(), durable: BTreeMap::new() };
        FsState {
            inodes: HashMap::from([(ROOT, root)]),
            next_inode: ROOT + 1,
            plan: None,
            struck: false,
            pause: None,
            powerless: false,
            life: 0,
            locked: BTreeSet::new(),
            now: WallTime(0),
            changes: 0,
            read_bytes: 0,
            capacity: None,
            reports_cold: true,
            is_case_insensitive: false,
            waited: Vec::new(),
            handles: Arc::default(),
            max_handles: usize::MAX,
            handles_left: u64::MAX,
            handles_rejected: 0,
            failed_write_backs: FailedWriteBacks::default(),
        }
    }
}

impl FileContent {
    /// Simulates a failed write-back: marks the unsynced data as clean, although the disk has the old bytes or zeros.
    pub(super) fn lose_unsynced(&mut self) {
        let length = self.current.len();
        self.cached_only.push(self.dirty_from.min(self.durable.len()).min(length)..length);
        self.cached_only.retain(|range| !range.is_empty());
        self.durable.resize(length, 0);
        self.dirty_from = length;
        self.failed_write_backs.add();
    }

    /// Records that these bytes were written or truncated.
    pub(super) fn mark_dirty(&mut self, bytes: Range<usize>) {
        self.dirty_from = self.dirty_from.min(bytes.start);
        self.dirty_to = self.dirty_to.max(bytes.end);
        let around = |it: &Range<usize>| [it.start..it.end.min(bytes.start), it.start.max(bytes.end)..it.end];
        self.cached_only = self.cached_only.iter().flat_map(around).filter(|range| !range.is_empty()).collect();
    }

    pub(super) fn crash(&mut self, survival: &mut impl FnMut(usize) -> Survival) {
        self.failed_write_backs = FailedWriteBacks::default();
        for range in std::mem::take(&mut self.cached_only) {
            self.current[range.clone()].copy_from_slice(&self.durable[range]);
        }
        let clean = self.dirty_from >= self.current.len() && self.current.len() == self.durable.len();
        if clean {
            return;
        }
        let dirty_from = self.dirty_from.min(self.current.len());
        match survival(self.current.len() - dirty_from) {
            Survival::Lost => self.current.clone_from(&self.durable),
            Survival::All => {}
            Survival::Prefix(bytes) => {
                let end = (dirty_from + bytes).min(self.current.len());
                let mut torn = self.current[..end].to_vec();
                torn.extend_from_slice(self.durable.get(end..).unwrap_or_default());
                self.current = torn;
            }
            // Only newly allocated blocks read as zeros. An overwritten block keeps its old content.
            Survival::Zeros if self.current.len() == self.durable.len() => self.current.clone_from(&self.durable),
            Survival::Zeros => {
                let pairs = self.current.iter().zip(&self.durable).skip(dirty_from);
                let unchanged = pairs.take_while(|(current, durable)| current == durable).count();
                self.current[dirty_from + unchanged..].fill(0);
            }
        }
        self.durable.clone_from(&self.current);
        self.dirty_from = self.current.len();
    }

    /// Disk space used, including reserved space.
    pub(super) fn taken(&self) -> u64 {
        self.reserved_bytes.max(self.current.len() as u64)
    }

    pub(super) fn write(&mut self, bytes: &[u8], offset: usize) {
        let end = offset + bytes.len();
        if self.current.len() < end {
            self.current.resize(end, 0);
        }
        self.current[offset..end].copy_from_slice(bytes);
        self.mark_dirty(offset..end);
    }

    pub(super) fn sync(&mut self) {
        let common = self.current.len().min(self.durable.len());
        let end = std::mem::take(&mut self.dirty_to).min(common);
        let overwritten = self.dirty_from.min(end)..end;
        let on_disk = Vec::from_iter(self.cached_only.iter().map(|range| self.durable[range.clone()].to_vec()));
        self.durable.truncate(common);
        self.durable[overwritten.clone()].copy_from_slice(&self.current[overwritten]);
        self.durable.extend_from_slice(&self.current[common..]);
        for (range, bytes) in self.cached_only.iter().zip(on_disk) {
            self.durable[range.clone()].copy_from_slice(&bytes);
        }
        self.dirty_from = self.current.len();
    }
}

impl FsState {
    pub(super) fn free(&self) -> u64 {
        let Some(capacity) = self.capacity else { return u64::MAX };
        // Removed files use no space, although a power cut may restore them.
        let mut taken = 0;
        let mut pending = vec![ROOT];
        while let Some(id) = pending.pop() {
            match self.inodes.get(&id) {
                Some(Inode::File(content)) => taken += content.taken(),
                Some(Inode::Directory { current, .. }) => pending.extend(current.values()),
                None => {}
            }
        }
        capacity.saturating_sub(taken)
    }

    /// Counts one more open file, or fails if the limit is reached.
    pub(super) fn handle(&mut self, path: &Path) -> io::Result<Handle> {
        let mut all = self.handles.lock();
        if self.handles_left == 0 || all.len() >= self.max_handles {
            self.handles_rejected += 1;
            return Err(Errno::MFILE.into());
        }
        if self.handles_left < u64::MAX {
            self.handles_left -= 1;
        }
        all.push(path.to_owned());
        Ok(Handle { all: Arc::clone(&self.handles), path: path.to_owned() })
    }

    pub(super) fn invalidate_handles(&mut self) {
        self.life += 1;
        self.plan = None;
        self.powerless = false;
        self.locked.clear();
    }

    pub(super) fn sync_all(&mut self) {
        for inode in self.inodes.values_mut() {
            match inode {
                Inode::Directory { current, durable } => durable.clone_from(current),
                Inode::File(content) => content.sync(),
            }
        }
    }

    pub(super) fn remove_unreachable(&mut self) {
        let mut seen = BTreeSet::new();
        let mut pending = vec![ROOT];
        while let Some(id) = pending.pop() {
            if seen.insert(id)
                && let Some(Inode::Directory { current, .. }) = self.inodes.get(&id)
            {
                pending.extend(current.values());
            }
        }
        self.inodes.retain(|id, _| seen.contains(id));
    }

    /// Counts one operation and returns the fault that applies to it, if any.
    pub(super) fn strike(&mut self, target: FaultTarget) -> Option<Fault> {
        if self.powerless {
            return Some(Fault::PowerCut);
        }
        if let Some(pause) = self.pause.take_if(|pause| pause.at <= self.changes) {
            (pause.meanwhile)();
        }
        self.changes += 1;
        let plan = self.plan.as_mut()?;
        let strikes = match plan.target {
            FaultTarget::AnyChange => true,
            FaultTarget::Write => target != FaultTarget::Sync,
            only => only == target,
        };
        if !strikes {
            return None;
        }
        if plan.skip > 0 {
            plan.skip -= 1;
            return None;
        }
        let fault = plan.fault;
        self.struck = true;
        if !matches!(fault, Fault::ErrorFromHere(_)) {
            self.plan = None;
        }
        self.powerless = fault == Fault::PowerCut;
        Some(fault)
    }

    pub(super) fn change(&mut self, target: FaultTarget) -> io::Result<()> {
        self.strike(target).map_or(Ok(()), |fault| Err(fault.into_error()))
    }

    pub(super) fn check_power(&self) -> io::Result<()> {
        if self.powerless { Err(Fault::PowerCut.into_error()) } else { Ok(()) }
    }

    pub(super) fn find(&self, path: &Path) -> io::Result<u64> {
        let mut id = ROOT;
        for name in names(path)? {
            id = *self.directory(id)?.get(&self.stored_name(id, name)).ok_or(ErrorKind::NotFound)?;
        }
        Ok(id)
    }

    /// Returns the inode of the parent directory of `path`, and the name of the entry in that directory.
    pub(super) fn find_parent(&self, path: &Path) -> io::Result<(u64, String)> {
        let mut names = names(path)?;
        let name = names.pop().ok_or(ErrorKind::InvalidInput)?;
        let mut id = ROOT;
        for name in names {
            id = *self.directory(id)?.get(&self.stored_name(id, name)).ok_or(ErrorKind::NotFound)?;
        }
        Ok((id, self.stored_name(id, name)))
    }

    /// Returns `name` as the directory's existing entry spells it, which can differ on a case-insensitive file system.
    pub(super) fn stored_name(&self, directory: u64, name: String) -> String {
        if !self.is_case_insensitive {
            return name;
        }
        let mut names = self.directory(directory).into_iter().flat_map(BTreeMap::keys);
        names.find(|stored| stored.eq_ignore_ascii_case(&name)).cloned().unwrap_or(name)
    }

    pub(super) fn directory(&self, id: u64) -> io::Result<&BTreeMap<String, u64>> {
        match self.inodes.get(&id) {
            Some(Inode::Directory { current, .. }) => Ok(current),
            Some(Inode::File(_)) => Err(ErrorKind::NotADirectory.into()),
            None => Err(ErrorKind::NotFound.into()),
        }
    }

    pub(super) fn directory_mut(&mut self, id: u64) -> io::Result<&mut BTreeMap<String, u64>> {
        match self.inodes.get_mut(&id) {
            Some(Inode::Directory { current, .. }) => Ok(current),
            Some(Inode::File(_)) => Err(ErrorKind::NotADirectory.into()),
            None => Err(ErrorKind::NotFound.into()),
        }
    }

    pub(super) fn file_mut(&mut self, id: u64) -> io::Result<&mut FileContent> {
        match self.inodes.get_mut(&id) {
            Some(Inode::File(content)) => Ok(content),
            Some(Inode::Directory { .. }) => Err(ErrorKind::IsADirectory.into()),
            None => Err(ErrorKind::NotFound.into()),
        }
    }

    pub(super) fn add(&mut self, parent: u64, name: String, inode: Inode) -> io::Result<u64> {
        let id = self.next_inode;
        self.directory_mut(parent)?.insert(name, id);
        self.inodes.insert(id, inode);
        self.next_inode += 1;
        Ok(id)
    }
}

pub(super) fn names(path: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for component in path.components() {
        match component {
            Component::Normal(name) => names.push(name.to_str().ok_or(ErrorKind::InvalidInput)?.to_owned()),
            Component::RootDir | Component::CurDir => {}
            Component::ParentDir | Component::Prefix(_) => return Err(ErrorKind::InvalidInput.into()),
        }
    }
    Ok(names)
}
