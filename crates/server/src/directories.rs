//! Opens and locks a node's data directories. New directories are formatted. Existing ones have a
//! `meta.properties`, which must name this node and the same cluster.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftsman_config::ServerConfig;
use raftsman_controller::METADATA_DIRECTORIES;
use raftsman_env::disk;
use raftsman_log::dir::{DirectoryError, LogDirectory, MetaProperties, create_durably};
use raftsman_log::fs::{BoundedFs, FileSystem, IsolatedFs, RealFs, ZeroCopy};
use raftsman_log::{LogError, OpenFiles};
use raftsman_types::{BrokerId, DirectoryId, Uuid};

use crate::layout::METADATA_DIRECTORY;
use crate::links::{self, LinkError};
use crate::mount_points::{NotMounted, require_mounted};
use crate::network::{Machine, open_log_files};

/// Why a data directory cannot be used. Each message is one line that says what to do.
#[derive(Debug, thiserror::Error)]
pub enum DirectoriesError {
    /// The directory cannot be created, read or written.
    #[error("data directory {path}: {error}; check that this user may write there and that the disk has free space", path = path.display())]
    Unusable { path: PathBuf, error: DirectoryError },
    #[error("{path} is not a directory: correct log.dirs or metadata.log.dir, or mount the disk", path = path.display())]
    NotDirectory { path: PathBuf },
    #[error(transparent)]
    NotMounted(#[from] NotMounted),
    /// `meta.properties` is corrupt.
    #[error(
        "{reason}, so the owner of this directory is unknown: restore the file from a backup, or move the directory's content \
         away to start it empty"
    )]
    Corrupt {
        /// Names the file and what is wrong with it.
        reason: LogError,
    },
    /// `meta.properties` is missing or corrupt, and its copy is intact.
    #[error("{problem}: restore the file from the node's backup copy with `{command}`, and start the node again")]
    Restorable { problem: String, command: String },
    /// The directory has data but no `meta.properties`.
    #[error(
        "{path}/meta.properties is missing, but {found} is there, so the owner of this directory is unknown: restore the file \
         (version=1, cluster.id=..., node.id=..., directory.id=... as they were), or move the directory's content away to start it empty",
        path = path.display()
    )]
    Unclaimed {
        path: PathBuf,
        /// The name of a subdirectory that contains data.
        found: String,
    },
    #[error(
        "data directory {path} is locked, another process uses it: stop that one, or give this node a directory of its own in log.dirs",
        path = path.display()
    )]
    Locked { path: PathBuf },
    /// The directory belongs to another node.
    #[error(
        "{path}/meta.properties says node.id={found}, but this node is node.id={configured}: set node.id={found}, or give \
         node {configured} a directory of its own in log.dirs",
        path = path.display()
    )]
    WrongNode {
        path: PathBuf,
        /// The id in `meta.properties`.
        found: i32,
        /// The id of this node.
        configured: i32,
    },
    #[error(
        "{one}/meta.properties says cluster.id={one_id} and {other}/meta.properties says cluster.id={other_id}: \
         remove from log.dirs the one that does not belong to this node's cluster",
        one = one.display(), other = other.display()
    )]
    TwoClusters { one: PathBuf, one_id: String, other: PathBuf, other_id: String },
    /// Two directories have the same id, because one was copied from the other.
    #[error(
        "{one} and {other} have the same directory.id={id} in meta.properties: one is a copy of the other; take one out of log.dirs",
        one = one.display(), other = other.display()
    )]
    Copied { one: PathBuf, other: PathBuf, id: DirectoryId },
    #[error(
        "the metadata log is in {found}/{METADATA_DIRECTORY}, but this node is configured to keep it in {configured}: \
         set metadata.log.dir={found}. Without that setting, the node uses the first of log.dirs",
        found = found.display(), configured = configured.display()
    )]
    MetadataElsewhere { found: PathBuf, configured: PathBuf },
    #[error(transparent)]
    Link(#[from] LinkError),
}

impl DirectoriesError {
    fn of(path: &Path, error: DirectoryError) -> DirectoriesError {
        match error {
            DirectoryError::InUse { path } => DirectoriesError::Locked { path },
            DirectoryError::Log(reason @ LogError::MalformedFile { .. }) => DirectoriesError::Corrupt { reason },
            error => DirectoriesError::Unusable { path: path.to_owned(), error },
        }
    }

    /// Whether the directory has failed, so that a node with other directories can start without it. All other
    /// errors are configuration errors and must prevent startup: the directory holds some node's data, and starting
    /// without it could cause that data to be abandoned.
    fn is_failure(&self) -> bool {
        match self {
            DirectoriesError::Unusable { .. }
            | DirectoriesError::NotDirectory { .. }
            | DirectoriesError::NotMounted(_)
            | DirectoriesError::Corrupt { .. }
            | DirectoriesError::Restorable { .. }
            | DirectoriesError::Unclaimed { .. } => true,
            DirectoriesError::Locked { .. }
            | DirectoriesError::WrongNode { .. }
            | DirectoriesError::TwoClusters { .. }
            | DirectoriesError::Copied { .. }
            | DirectoriesError::MetadataElsewhere { .. }
            | DirectoriesError::Link(_) => false,
        }
    }
}

/// A node's data directories. All but the failed ones are formatted, checked and locked.
#[derive(Debug, Default)]
pub struct Directories {
    pub(crate) zero_copy: Arc<ZeroCopy>,
    node_id: i32,
    formatted: Vec<(PathBuf, MetaProperties)>,
    failed: Vec<PathBuf>,
    /// Directories that were formatted during this startup.
    new: Vec<PathBuf>,
    /// Directories that the broker has not taken over. Each holds its lock until it is dropped.
    locked: Vec<LogDirectory>,
    /// The directory of an arbitrary replica, if there is one.
    any_replica: Option<PathBuf>,
    /// Whether any directory is on a case-insensitive file system.
    pub(crate) is_case_insensitive: bool,
}

impl Directories {
    /// Allows zero-copy reads, whose pipes get a quarter as many file descriptors as the segment files.
    pub fn enable_zero_copy(&self, max_memory_bytes: usize) {
        self.zero_copy.enable(open_log_files(Machine::detect()) / 4, max_memory_bytes);
    }

    /// Opens every directory of `log.dirs` and, for a controller, the metadata log directory. New directories are
    /// created and formatted with an ID from `random`. Existing ones must all belong to this node and to one
    /// cluster. Failed directories in `log.dirs` are logged and skipped, as long as one remains (KIP-112).
    ///
    /// # Errors
    /// The error of the first directory that the node cannot start without.
    pub fn prepare(
        log_dirs: &[PathBuf],
        metadata_log_dir: Option<&Path>,
        node_id: i32,
        mut random: impl FnMut() -> [u8; 16],
    ) -> Result<Directories, DirectoriesError> {
        let files = Arc::new(OpenFiles::new(open_log_files(Machine::detect())));
        Directories::collect(log_dirs, metadata_log_dir, node_id, &mut |directories, path| {
            // Each directory needs its own `RealFs`, because it may be on another file system.
            let mut fs = RealFs::new().with_zero_copy(Arc::clone(&directories.zero_copy)).unless_simulated();
            if log_dirs.len() > 1 {
                fs = Arc::new(IsolatedFs::new(fs));
            }
            directories.prepare_one(path, Arc::new(BoundedFs::new(fs, Arc::clone(&files))), &mut random)
        })
    }

    /// Makes the checks of [`Directories::prepare`], but locks and writes nothing.
    pub(crate) fn inspect(
        log_dirs: &[PathBuf],
        metadata_log_dir: Option<&Path>,
        node_id: i32,
    ) -> Result<Directories, DirectoriesError> {
        let mut spellings = BTreeMap::new();
        Directories::collect(log_dirs, metadata_log_dir, node_id, &mut |directories, path| {
            // At startup, the directory lock detects two paths to the same directory. This check takes no lock.
            if let Some(one) = spellings.insert(links::resolve(path), path.to_owned()) {
                return Err(LinkError::SameDirectory { one, other: path.to_owned() }.into());
            }
            if let Some(file) = path.ancestors().find(|it| it.exists() || it.is_symlink()).filter(|it| !it.is_dir()) {
                return Err(DirectoriesError::NotDirectory { path: file.to_owned() });
            }
            let is_new = path.try_exists().is_ok_and(|exists| !exists);
            if !is_new && let Some(properties) = directories.identify(&RealFs::new(), path)? {
                directories.formatted.push((path.to_owned(), properties));
            }
            Ok(())
        })
    }

    /// Calls `add` for each directory, and decides which failures the node can start with.
    fn collect(
        log_dirs: &[PathBuf],
        metadata_log_dir: Option<&Path>,
        node_id: i32,
        add: &mut impl FnMut(&mut Directories, &Path) -> Result<(), DirectoriesError>,
    ) -> Result<Directories, DirectoriesError> {
        links::check(log_dirs.iter().map(PathBuf::as_path), metadata_log_dir)?;
        let mut directories = Directories { node_id, ..Directories::default() };
        let mut failures = Vec::new();
        let alone = metadata_log_dir.filter(|path| !log_dirs.iter().any(|other| other == path));
        for path in log_dirs.iter().map(PathBuf::as_path).chain(alone) {
            match require_mounted(path).map_err(DirectoriesError::from).and_then(|()| add(&mut directories, path)) {
                Ok(()) => {}
                Err(error) if error.is_failure() && metadata_log_dir != Some(path) => failures.push((path, error)),
                Err(error) => return Err(error),
            }
        }
        if !failures.is_empty() && failures.len() == log_dirs.len() {
            return Err(failures.swap_remove(0).1);
        }
        for (path, error) in failures {
            tracing::error!(
                directory = %path.display(),
                "log.dirs: {error}; this node continues without it, and its replicas stay offline until the node is \
                 started with it again"
            );
            directories.failed.push(path.to_owned());
        }
        Ok(directories)
    }

    fn prepare_one(
        &mut self,
        path: &Path,
        fs: Arc<dyn FileSystem>,
        random: &mut impl FnMut() -> [u8; 16],
    ) -> Result<(), DirectoriesError> {
        let unusable = |error| DirectoriesError::of(path, error);
        let directory = LogDirectory::open(Arc::clone(&fs), path).map_err(unusable)?;
        let found = self.identify(&*fs, path)?;
        let mut properties = found.unwrap_or(MetaProperties {
            cluster_id: None,
            node_id: BrokerId(self.node_id),
            directory_id: None,
            has_joined: false,
            handover: None,
        });
        if properties.directory_id.is_none() {
            properties.directory_id = Some(DirectoryId(Uuid::from_random(random())));
            directory.write_meta_properties(&properties).map_err(unusable)?;
            self.new.push(path.to_owned());
        }
        write_copy(&properties, path);
        self.formatted.push((path.to_owned(), properties));
        self.is_case_insensitive |= directory.is_case_insensitive();
        self.locked.push(directory);
        Ok(())
    }

    /// Reads a directory's identity, and checks that this node may use it. Returns `None` for an empty directory.
    fn identify(&mut self, fs: &dyn FileSystem, path: &Path) -> Result<Option<MetaProperties>, DirectoriesError> {
        let unusable = |error| DirectoriesError::of(path, error);
        let found = MetaProperties::read(fs, path);
        let any_partition = LogDirectory::any_partition(fs, path).map_err(unusable)?;
        let copy = MetaProperties::read_copy(fs, path).map_err(unusable)?.filter(|it| it.node_id.0 == self.node_id);
        if let Some(copy) = &copy
            && let Some(problem) = corruption(path, &found, copy, any_partition.as_deref())
        {
            let command = copy.command_to_restore(fs, path).map_err(unusable)?;
            return Err(DirectoriesError::Restorable { problem, command });
        }
        let found = match (found, copy) {
            // The backup copy identifies the directory, which the broker opens once the file is readable.
            (Err(error), Some(copy)) if error.is_unreadable() && copy.has_joined => Some(copy),
            (found, _) => found.map_err(unusable)?,
        };
        match &found {
            Some(properties) => self.check(path, properties)?,
            None => check_empty(path, any_partition.as_deref())?,
        }
        if let Some(name) = any_partition {
            self.any_replica.get_or_insert_with(|| path.join(name));
        }
        Ok(found)
    }

    fn check(&self, path: &Path, properties: &MetaProperties) -> Result<(), DirectoriesError> {
        if properties.node_id.0 != self.node_id {
            let (found, configured) = (properties.node_id.0, self.node_id);
            return Err(DirectoriesError::WrongNode { path: path.to_owned(), found, configured });
        }
        for (earlier, theirs) in &self.formatted {
            if let (Some(one_id), Some(other_id)) = (&theirs.cluster_id, &properties.cluster_id)
                && one_id != other_id
            {
                return Err(DirectoriesError::TwoClusters {
                    one: earlier.clone(),
                    one_id: one_id.clone(),
                    other: path.to_owned(),
                    other_id: other_id.clone(),
                });
            }
            if let Some(id) = properties.directory_id.filter(|id| theirs.directory_id == Some(*id)) {
                return Err(DirectoriesError::Copied { one: earlier.clone(), other: path.to_owned(), id });
            }
        }
        Ok(())
    }

    /// Describes any evidence that this node belonged to a cluster before this startup.
    pub fn earlier_life(&self) -> Option<String> {
        let joined = || {
            let (path, _) = self.formatted.iter().find(|(_, properties)| properties.has_joined)?;
            Some(format!("{}/meta.properties says that it joined one", path.display()))
        };
        let claimed = || {
            let (path, _) = self.formatted.iter().find(|(_, properties)| properties.handover.is_some())?;
            Some(format!("{}/meta.properties says that it was taken over from Kafka", path.display()))
        };
        // A failed directory may hold replicas, so it is treated as evidence.
        let hidden = || Some(format!("{} cannot be read, which may hold replicas", self.failed.first()?.display()));
        let replica = self.any_replica.as_ref().map(|path| format!("{} is there", path.display()));
        replica.or_else(joined).or_else(claimed).or_else(hidden)
    }

    /// The id of the cluster that the directories belong to, if one of them has it.
    pub fn cluster_id(&self) -> Option<&str> {
        self.formatted.iter().find_map(|(_, properties)| properties.cluster_id.as_deref())
    }

    /// The directories of `log.dirs` that cannot be used at present.
    pub fn failed(&self) -> &[PathBuf] {
        &self.failed
    }

    /// Whether the directory was formatted during this startup.
    pub fn is_new(&self, path: &Path) -> bool {
        self.new.iter().any(|new| new == path)
    }

    pub fn directory_id(&self, path: &Path) -> Option<DirectoryId> {
        self.formatted.iter().find(|(p, _)| p == path).and_then(|(_, properties)| properties.directory_id)
    }

    /// Removes and returns the directories of these paths, in that order and still locked.
    pub fn take_locked(&mut self, paths: &[PathBuf]) -> Vec<LogDirectory> {
        let (mut taken, kept): (Vec<_>, Vec<_>) =
            self.locked.drain(..).partition(|directory| paths.iter().any(|path| path == directory.path()));
        self.locked = kept;
        taken.sort_by_key(|directory| paths.iter().position(|path| path == directory.path()));
        taken
    }

    /// Records the cluster ID and the node's membership in each `meta.properties` that lacks them.
    pub fn complete(&mut self, cluster_id: &str) -> Result<(), DirectoriesError> {
        for (path, properties) in self.formatted.iter_mut().filter(|(_, properties)| !properties.has_joined) {
            properties.cluster_id = Some(cluster_id.to_owned());
            properties.has_joined = true;
            let written = properties.write(&*RealFs::new().unless_simulated(), path);
            written.map_err(|error| DirectoriesError::Unusable { path: path.clone(), error })?;
            write_copy(properties, path);
        }
        Ok(())
    }
}

/// Writes the backup copy of `meta.properties`. A failure, for example on a full disk, does not prevent startup.
fn write_copy(properties: &MetaProperties, path: &Path) {
    if let Err(error) = properties.write_copy(&*RealFs::new().unless_simulated(), path) {
        tracing::warn!("meta.properties has no backup copy: {error}");
    }
}

/// Describes the corruption of `meta.properties`, if any, by comparing it with the intact backup copy.
fn corruption(
    path: &Path,
    found: &Result<Option<MetaProperties>, DirectoryError>,
    copy: &MetaProperties,
    any_partition: Option<&str>,
) -> Option<String> {
    let file = path.join("meta.properties");
    match found {
        Err(error @ DirectoryError::Log(LogError::MalformedFile { .. })) => Some(error.to_string()),
        Err(_) => None,
        Ok(None) => {
            data_in(path, any_partition).map(|found| format!("{} is missing, but {found} is there", file.display()))
        }
        Ok(Some(found)) => {
            let has_flipped_node_id = found.directory_id == copy.directory_id
                && differ_in_one_bit(&found.node_id.to_string(), &copy.node_id.to_string());
            (has_flipped_node_id || found.is_corruption_of(copy))
                .then(|| format!("{} is corrupt, because its IDs are not the ones that were written", file.display()))
        }
    }
}

fn differ_in_one_bit(one: &str, other: &str) -> bool {
    one.len() == other.len() && one.bytes().zip(other.bytes()).map(|(a, b)| (a ^ b).count_ones()).sum::<u32>() == 1
}

/// The name of a subdirectory of `path` that contains data.
fn data_in<'a>(path: &Path, any_partition: Option<&'a str>) -> Option<&'a str> {
    any_partition.or(path.join(METADATA_DIRECTORY).is_dir().then_some(METADATA_DIRECTORY))
}

/// Rejects formatting a directory that has data. With a new directory ID, its replicas would be considered lost.
fn check_empty(path: &Path, any_partition: Option<&str>) -> Result<(), DirectoriesError> {
    match data_in(path, any_partition) {
        Some(found) => Err(DirectoriesError::Unclaimed { path: path.to_owned(), found: found.to_owned() }),
        None => Ok(()),
    }
}

/// The log directories and the metadata log directory that the node's roles use.
pub(crate) fn used_directories(config: &ServerConfig) -> Result<(&[PathBuf], Option<&Path>), DirectoriesError> {
    let log_dirs = if config.roles.broker { config.log_dirs.as_slice() } else { &[] };
    let metadata_log_dir = config.roles.controller.then_some(config.metadata_log_dir.as_path());
    if let Some(configured) = metadata_log_dir {
        check_metadata_location(&config.log_dirs, configured)?;
    }
    Ok((log_dirs, metadata_log_dir))
}

/// `None` if the directory cannot be read.
fn has_metadata_log(path: &Path) -> Option<bool> {
    path.join(METADATA_DIRECTORY).join(METADATA_DIRECTORIES[0]).try_exists().ok()
}

/// Rejects a metadata directory without a metadata log if a log directory has one, as after reordering
/// `log.dirs`. That log is not used automatically, because it may be an outdated copy.
pub(crate) fn check_metadata_location(log_dirs: &[PathBuf], configured: &Path) -> Result<(), DirectoriesError> {
    match log_dirs.iter().find(|path| has_metadata_log(path) == Some(true)) {
        Some(found) if has_metadata_log(configured) == Some(false) => {
            Err(DirectoriesError::MetadataElsewhere { found: found.clone(), configured: configured.to_owned() })
        }
        _ => Ok(()),
    }
}

/// Atomically writes a file that `kafka-storage format` leaves for the first startup. Returns its path.
pub(crate) fn write_format_file(directory: &Path, name: &str, mode: u32, lines: &[String]) -> io::Result<PathBuf> {
    require_mounted(directory).map_err(io::Error::other)?;
    create_durably(&RealFs::new(), directory).map_err(io::Error::other)?;
    let path = directory.join(name);
    let temporary = path.with_extension("tmp");
    let mut file = File::options().write(true).create(true).truncate(true).mode(mode).open(&temporary)?;
    lines.iter().try_for_each(|line| writeln!(file, "{line}"))?;
    disk::sync_all(&file)?;
    fs::rename(&temporary, &path)?;
    disk::sync_all(&File::open(directory)?)?;
    Ok(path)
}
