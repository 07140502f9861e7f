//! A machine's disks: `MemoryFs` and the metadata store, with the time that their calls take.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftsman_controller::MemoryStore;
use raftsman_env::random::random_range;
use raftsman_env::sync::Mutex;
use raftsman_env::thread::sleep;
use raftsman_env::time::system_time;
use raftsman_log::fs::{DirectoryEntry, File, FileLock, FileSystem, OpenMode, Volume, VolumeSpace};
use raftsman_log::sim::{MemoryFs, Survival};
use raftsman_sim_env::{choose, millis, one_in, temporary_directory};
use raftsman_types::WallTime;

pub const FAST_SYNC: Range<Duration> = Duration::from_micros(100)..Duration::from_millis(4);

pub struct Disk {
    pub files: MemoryFs,
    pub files_speed: Arc<Speed>,
    /// Further disks for log directories. `files` has all paths outside of their mount points.
    pub mounts: Vec<Mount>,
    /// The mount points that the machine lists, but whose disks are missing.
    pub unmounted: Vec<PathBuf>,
    pub store: Arc<MemoryStore>,
    pub store_speed: Arc<Speed>,
    /// Holds the metadata snapshots, which are real files.
    pub metadata_directory: PathBuf,
}

#[derive(Debug, Clone)]
pub struct Mount {
    pub path: PathBuf,
    pub files: MemoryFs,
    pub speed: Arc<Speed>,
}

impl Disk {
    pub fn empty() -> Disk {
        let store_speed = Arc::new(Speed::default());
        let speed = store_speed.clone();
        Disk {
            files: MemoryFs::new(),
            files_speed: Arc::default(),
            mounts: Vec::new(),
            unmounted: Vec::new(),
            store: Arc::new(MemoryStore::with_delay(Arc::new(move || speed.wait_half_a_sync()))),
            store_speed,
            metadata_directory: temporary_directory(),
        }
    }

    /// The disk of `files`, and then the mounted ones.
    pub fn all_mounts(&self) -> Vec<Mount> {
        let root = Mount { path: "/".into(), files: self.files.clone(), speed: self.files_speed.clone() };
        std::iter::once(root).chain(self.mounts.clone()).collect()
    }

    /// The file system of a new process. The files and locks of earlier processes are closed.
    pub fn file_system(&self) -> Arc<dyn FileSystem> {
        let mounts = self.all_mounts();
        mounts.iter().for_each(|mount| mount.files.kill());
        Arc::new(Mounts(mounts))
    }

    /// Drops, tears, zeroes or keeps the unsynced data of each file.
    pub fn lose_power(&mut self) {
        for mount in self.all_mounts() {
            mount.files.crash_with(|unsynced| {
                choose(&[Survival::Lost, Survival::All, Survival::Zeros, Survival::Prefix(random_range(..=unsynced))])
            });
        }
        self.store = Arc::new(self.store.after_power_cut());
    }

    pub fn heal(&self) {
        self.all_mounts().iter().for_each(|mount| mount.files.set_capacity(None));
        let mounted = self.mounts.iter().map(|mount| &mount.speed);
        for speed in [&self.files_speed, &self.store_speed].into_iter().chain(mounted) {
            speed.set_sync_time(FAST_SYNC);
            speed.set_stalled(false);
        }
    }
}

#[derive(Debug)]
pub struct Speed {
    sync_time: Mutex<Range<Duration>>,
    is_stalled: Mutex<bool>,
}

impl Default for Speed {
    fn default() -> Speed {
        Speed { sync_time: Mutex::new(FAST_SYNC), is_stalled: Mutex::new(false) }
    }
}

impl Speed {
    pub fn set_sync_time(&self, time: Range<Duration>) {
        *self.sync_time.lock() = time;
    }

    /// Blocks all writes and syncs, or lets them continue.
    pub fn set_stalled(&self, is_stalled: bool) {
        *self.is_stalled.lock() = is_stalled;
    }

    fn wait_while_stalled(&self) {
        while *self.is_stalled.lock() {
            sleep(millis(20..60));
        }
    }

    fn wait_half_a_sync(&self) {
        let time = random_range(self.sync_time.lock().clone());
        sleep(time / 2);
        self.wait_while_stalled();
    }
}

/// A file system, file or volume whose changes take time, so that other threads and crashes come between them.
#[derive(Debug)]
struct Timed<T> {
    inner: T,
    files: MemoryFs,
    speed: Arc<Speed>,
}

impl<T> Timed<T> {
    fn wrap<U>(&self, inner: U) -> Arc<Timed<U>> {
        Arc::new(Timed { inner, files: self.files.clone(), speed: self.speed.clone() })
    }

    fn write(&self) -> &T {
        if one_in(30) {
            sleep(millis(0..2));
        }
        self.speed.wait_while_stalled();
        self.files.set_now(system_time().into());
        &self.inner
    }

    /// A sync takes effect halfway, so it misses some of the writes that precede its return.
    fn sync(&self, sync: impl FnOnce(&T) -> io::Result<()>) -> io::Result<()> {
        self.speed.wait_half_a_sync();
        sync(&self.inner).inspect(|()| self.speed.wait_half_a_sync())
    }
}

#[derive(Debug)]
struct Mounts(Vec<Mount>);

impl Mounts {
    fn at(&self, path: &Path) -> Timed<MemoryFs> {
        let Mount { files, speed, .. } = self.0.iter().rfind(|it| path.starts_with(&it.path)).unwrap_or(&self.0[0]);
        Timed { inner: files.clone(), files: files.clone(), speed: speed.clone() }
    }
}

impl FileSystem for Mounts {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let disk = self.at(path);
        let files = if matches!(mode, OpenMode::Create | OpenMode::Truncate) { disk.write() } else { &disk.inner };
        Ok(disk.wrap(files.open(path, mode)?))
    }

    fn create_directories(&self, path: &Path) -> io::Result<()> {
        self.at(path).write().create_directories(path)
    }

    fn list_matching(&self, path: &Path, is_wanted: fn(&str) -> bool) -> io::Result<Vec<DirectoryEntry>> {
        self.at(path).inner.list_matching(path, is_wanted)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.at(from).write().rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.at(path).write().remove_file(path)
    }

    fn remove_directory(&self, path: &Path) -> io::Result<()> {
        self.at(path).write().remove_directory(path)
    }

    fn sync_directory(&self, path: &Path) -> io::Result<()> {
        self.at(path).sync(|files| files.sync_directory(path))
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.at(path).inner.exists(path)
    }

    fn modified(&self, path: &Path) -> io::Result<WallTime> {
        self.at(path).inner.modified(path)
    }

    fn set_modified(&self, path: &Path, time: WallTime) -> io::Result<()> {
        self.at(path).write().set_modified(path, time)
    }

    fn space(&self, path: &Path) -> io::Result<VolumeSpace> {
        self.at(path).inner.space(path)
    }

    fn open_volume(&self, path: &Path) -> io::Result<Arc<dyn Volume>> {
        let disk = self.at(path);
        Ok(disk.wrap(disk.inner.open_volume(path)?))
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn FileLock>> {
        self.at(path).inner.lock(path)
    }
}

impl Volume for Timed<Arc<dyn Volume>> {
    fn sync(&self) -> io::Result<()> {
        Timed::sync(self, |volume| volume.sync())
    }
}

impl File for Timed<Arc<dyn File>> {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.inner.read_at(buffer, offset)
    }

    fn read_at_without_waiting(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.inner.read_at_without_waiting(buffer, offset)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.write().write_all_at(bytes, offset)
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.write().set_length(length)
    }

    fn preallocate(&self, length: u64) -> io::Result<()> {
        self.write().preallocate(length)
    }

    fn length(&self) -> io::Result<u64> {
        self.inner.length()
    }

    fn sync_data(&self) -> io::Result<()> {
        self.sync(|file| file.sync_data())
    }
}
