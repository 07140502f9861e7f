//! Detects data directories whose disks are not mounted. What a node writes there disappears when the disk is mounted.
//!
//! A directory below a mount point that the system lists is not used. An empty mount point that nothing lists cannot
//! be told from a new disk, so it causes only a warning.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use raftsman_conditions::table::NOT_MOUNTED;
use raftsman_conditions::{Condition, NodeConditions};
use raftsman_config::ServerConfig;
use raftsman_env::process::substitute;
use raftsman_settings::node::{LOG_DIR, LOG_DIRS, METADATA_LOG_DIR};

use crate::links;
use crate::platform::mounts;

/// An empty directory that is younger than this was probably created for this node's first start.
const MIN_MOUNT_POINT_AGE: Duration = Duration::from_secs(3600);
const SUSPICION_DURATION: Duration = Duration::from_secs(600);

/// A data directory below a mount point that the system lists, but has not mounted.
#[derive(Debug, thiserror::Error)]
#[error(
    "data directory {} is in {}, which {} lists, but which is not mounted: mount it, or remove that entry if the data \
     belongs on the underlying file system",
    directory.display(), entry.point.display(), entry.source.display()
)]
pub struct NotMounted {
    directory: PathBuf,
    entry: ListedMount,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct ListedMount {
    point: PathBuf,
    /// The file that lists the mount point.
    source: PathBuf,
    /// For a bind mount, the directory that appears at `point`.
    bound: Option<PathBuf>,
}

/// A line of `mountinfo`.
struct Mount<'a> {
    id: &'a str,
    parent_id: &'a str,
    device: &'a str,
    /// The directory of the device that appears at `point`.
    root: PathBuf,
    point: PathBuf,
    kind: &'a str,
}

impl Mount<'_> {
    fn parse(line: &str) -> Option<Mount<'_>> {
        let (mount, file_system) = line.split_once(" - ")?;
        let [id, parent_id, device, root, point] = *Vec::from_iter(mount.split(' ')).first_chunk()?;
        let kind = file_system.split(' ').next()?;
        Some(Mount { id, parent_id, device, root: unescaped(root), point: unescaped(point), kind })
    }

    /// Whether this only binds a directory of `parent` onto itself, as systemd's `ReadWritePaths=` does.
    fn repeats(&self, parent: &Mount<'_>) -> bool {
        let is_child = self.parent_id == parent.id && self.id != parent.id && self.device == parent.device;
        is_child && self.point.strip_prefix(&parent.point).is_ok_and(|below| parent.root.join(below) == self.root)
    }
}

fn unescaped(path: &str) -> PathBuf {
    path.replace("\\040", " ").into()
}

/// The mount points that a machine lists, and those that it has mounted.
#[derive(Debug, Clone)]
pub struct MountTable {
    listed: Vec<ListedMount>,
    mounted: Vec<PathBuf>,
}

impl MountTable {
    /// The table of a simulated machine.
    pub fn new(mounted: Vec<PathBuf>, unmounted: &[PathBuf]) -> MountTable {
        let listed = unmounted.iter().map(|point| ListedMount {
            point: point.clone(),
            source: "/etc/fstab".into(),
            bound: None,
        });
        MountTable { listed: listed.collect(), mounted }
    }

    /// `etc` is the system's configuration directory, and `mounts` has the format of `mountinfo`.
    fn read(etc: &Path, mounts: &str) -> MountTable {
        let mounts = Vec::from_iter(mounts.lines().filter_map(Mount::parse));
        let disks = mounts.iter().filter(|mount| !mounts.iter().any(|parent| mount.repeats(parent)));
        MountTable { listed: listed_mounts(etc), mounted: disks.map(|mount| mount.point.clone()).collect() }
    }

    /// The listed mount point that is missing for `directory`, or for the directory that a listed bind mount puts there.
    fn unmounted(&self, directory: &Path) -> Option<&ListedMount> {
        let bound = self
            .listed
            .iter()
            .filter_map(|entry| Some(entry.bound.as_ref()?.join(directory.strip_prefix(&entry.point).ok()?)));
        [directory.to_owned()].into_iter().chain(bound).find_map(|path| self.unmounted_above(&path))
    }

    /// The listed mount point that contains `directory`, if nothing is mounted there or on the way down to `directory`.
    fn unmounted_above(&self, directory: &Path) -> Option<&ListedMount> {
        let mut unmounted = directory.ancestors().take_while(|path| self.mounted.iter().all(|point| point != path));
        unmounted.find_map(|path| self.listed.iter().find(|entry| entry.point == path))
    }
}

/// Also rejects a formatted directory, because that is usually an outdated copy which the mounted disk hides.
pub(crate) fn require_mounted(directory: &Path) -> Result<(), NotMounted> {
    let table = substitute::<MountTable>().or_else(|| Some(MountTable::read(Path::new("/etc"), &mounts()?)));
    match table.as_ref().and_then(|table| table.unmounted(&links::resolve(directory))) {
        Some(entry) => Err(NotMounted { directory: directory.to_owned(), entry: entry.clone() }),
        None => Ok(()),
    }
}

/// Warns if a single node is about to form a new cluster in an empty directory. Call this before the directories are
/// formatted.
pub(crate) fn warn_of_empty_start(conditions: &NodeConditions, config: &ServerConfig) {
    let node = config.node_id;
    if !may_form_cluster_alone(config) || require_mounted(&config.metadata_log_dir).is_err() {
        return;
    }
    let directory = links::resolve(&config.metadata_log_dir);
    let Some(empty) = empty_directory(&directory) else { return };
    let started = format!("node {node} has started a new, empty cluster in {}", empty.display());
    // A relative path lies in the working directory, which is often old and empty.
    let is_suspect = config.metadata_log_dir.is_absolute()
        && looks_like_mount_point(empty)
        && !mounts().is_some_and(|mounts| is_container(&mounts));
    if is_suspect {
        let message = format!("{started}, which looks like a mount point without its disk");
        conditions.raise_for(SUSPICION_DURATION, "", Condition::new(&NOT_MOUNTED, message));
    }
    tracing::warn!("{started}, so it has no topics; if you expected data there, stop the node and mount its disk");
}

/// Whether this is a single node with configured directories, none of which is formatted.
fn may_form_cluster_alone(config: &ServerConfig) -> bool {
    let settings = &config.settings;
    config.roles.controller
        && matches!(config.voters.as_slice(), [only] if only.node_id == config.node_id)
        && (settings.is_given(LOG_DIRS) || settings.is_given(LOG_DIR) || settings.is_given(METADATA_LOG_DIR))
        && !config.directories().iter().any(|directory| directory.join("meta.properties").exists())
}

/// The disks in `fstab` and in the enabled mount units of systemd, below the configuration directory `etc`.
fn listed_mounts(etc: &Path) -> Vec<ListedMount> {
    let mut listed = Vec::new();
    let mut add = |[what, point, kind, options]: [&str; 4], source: &Path| {
        let point = unescaped(point);
        if !point.is_absolute() || point.parent().is_none() || matches!(kind, "tmpfs" | "ignore") {
            return;
        }
        let point = links::resolve(&point);
        let is_bind = options.split(',').any(|option| matches!(option, "bind" | "rbind"));
        let bound = is_bind.then(|| links::resolve(&unescaped(what)));
        // A directory that is bound onto itself has the same files either way.
        if bound.as_ref() != Some(&point) {
            listed.push(ListedMount { point, source: source.to_owned(), bound });
        }
    };
    let fstab = etc.join("fstab");
    for entry in entries(&fs::read_to_string(&fstab).unwrap_or_default()) {
        add(entry, &fstab);
    }
    for path in enabled_mount_units(&etc.join("systemd/system")) {
        let unit = fs::read_to_string(&path).unwrap_or_default();
        add(["What", "Where", "Type", "Options"].map(|key| unit_value(&unit, key)), &path);
    }
    listed
}

/// `systemctl enable` links a unit into the directory `NAME.wants` or `NAME.requires`.
fn enabled_mount_units(units: &Path) -> impl Iterator<Item = PathBuf> {
    let with_extension = |directory: &Path, extensions: &'static [&str]| {
        let paths = fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
        paths.filter(move |path| extensions.iter().any(|wanted| path.extension().is_some_and(|it| it == *wanted)))
    };
    with_extension(units, &["wants", "requires"]).flat_map(move |directory| with_extension(&directory, &["mount"]))
}

/// The last value of a key in a systemd unit, or an empty string.
fn unit_value<'a>(unit: &'a str, key: &str) -> &'a str {
    let mut pairs = unit.lines().filter_map(|line| line.split_once('='));
    pairs.rfind(|(name, _)| name.trim() == key).map_or("", |(_, value)| value.trim())
}

/// The device, mount point, file system type and options of each line of `/etc/fstab`.
fn entries(table: &str) -> impl Iterator<Item = [&str; 4]> {
    table.lines().filter(|line| !line.trim_start().starts_with('#')).map(|line| {
        let mut fields = line.split_whitespace();
        std::array::from_fn(|_| fields.next().unwrap_or_default())
    })
}

/// Whether the node runs in a container. The data directory of a container image is also old and empty, so it would be
/// mistaken for a mount point.
fn is_container(mounts: &str) -> bool {
    mounts
        .lines()
        .filter_map(Mount::parse)
        .any(|mount| mount.point.parent().is_none() && mount.kind.contains("overlay"))
}

/// The directory or its nearest existing ancestor, if that is empty.
fn empty_directory(directory: &Path) -> Option<&Path> {
    let path = directory.ancestors().find(|path| path.exists())?;
    fs::read_dir(path).ok()?.next().is_none().then_some(path)
}

/// Whether an empty directory has been empty for long, and is not the root of a volume.
fn looks_like_mount_point(empty: &Path) -> bool {
    let (Ok(metadata), Some(Ok(parent))) = (empty.metadata(), empty.parent().map(Path::metadata)) else { return false };
    let is_old = metadata.modified().is_ok_and(|time| time.elapsed().is_ok_and(|age| age >= MIN_MOUNT_POINT_AGE));
    is_old && parent.dev() == metadata.dev()
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;

    #[test]
    fn a_directory_below_a_listed_and_unmounted_disk_is_found() {
        let etc = tempfile::tempdir().unwrap();
        let units = etc.path().join("systemd/system");
        fs::create_dir_all(units.join("local-fs.target.wants")).unwrap();
        let fstab = "# /dev/a /old ext4\n/dev/b / ext4\n/dev/c /my\\040disk/ xfs nofail\n/dev/d /srv xfs\nx /ram tmpfs";
        fs::write(etc.path().join("fstab"), fstab).unwrap();
        fs::write(units.join("disabled.mount"), "[Mount]\nWhere=/disabled\n").unwrap();
        let enabled = units.join("local-fs.target.wants/enabled.mount");
        fs::write(&enabled, "[Mount]\n#Where=/old\nWhere = /enabled\nType=xfs\n").unwrap();
        // The last two lines bind a directory onto itself.
        let mounts = "1 1 8:1 / / rw - ext4 /dev/b rw\n2 1 8:2 / /srv rw shared:2 - xfs /dev/d rw\n\
                      3 1 8:3 / /my\\040disk/inner rw - xfs /dev/e rw\n4 2 8:2 / /srv rw - xfs /dev/d rw\n\
                      5 1 8:1 /enabled /enabled rw - ext4 /dev/b rw";
        let table = MountTable::read(etc.path(), mounts);
        let find = |directory: &str| table.unmounted(Path::new(directory)).cloned();
        let in_fstab = ListedMount { point: "/my disk".into(), source: etc.path().join("fstab"), bound: None };
        assert_eq!(find("/my disk/data"), Some(in_fstab));
        assert_eq!(find("/enabled"), Some(ListedMount { point: "/enabled".into(), source: enabled, bound: None }));
        for directory in ["/srv/data", "/old/data", "/ram/data", "/my disk/inner/data", "/disabled/data", "/enabled2"] {
            assert_eq!(find(directory), None, "{directory}");
        }
        assert!(!is_container(mounts) && is_container("9 8 0:4 / / rw - overlay overlay rw"));
    }

    #[test]
    fn a_bind_mount_needs_the_disk_of_its_source() {
        let etc = tempfile::tempdir().unwrap();
        let fstab = "/dev/c /disk xfs nofail\n/disk/kafka /bound none bind\n/same /same none nosuid,bind";
        fs::write(etc.path().join("fstab"), fstab).unwrap();
        let root = "1 1 8:1 / / rw - ext4 /dev/b rw\n2 1 8:1 /same /same rw - ext4 /dev/b rw\n";
        for (mounts, expected) in [
            ("3 1 8:1 /disk/kafka /bound rw - ext4 /dev/b rw", Some("/disk")),
            ("3 1 8:2 / /disk rw - xfs /dev/c rw", Some("/bound")),
            ("3 1 8:2 / /disk rw - xfs /dev/c rw\n4 1 8:2 /kafka /bound rw - xfs /dev/c rw", None),
        ] {
            let table = MountTable::read(etc.path(), &format!("{root}{mounts}"));
            assert_eq!(table.unmounted(Path::new("/bound/data")).map(|it| &*it.point), expected.map(Path::new));
            assert_eq!(table.unmounted(Path::new("/same/data")), None);
        }
    }

    #[test]
    fn only_a_directory_that_has_been_empty_for_long_looks_like_a_mount_point() {
        let home = tempfile::tempdir().unwrap();
        let data = home.path().join("data");
        let age = || fs::File::open(home.path())?.set_modified(SystemTime::now() - 2 * MIN_MOUNT_POINT_AGE);
        assert_eq!(empty_directory(&data), Some(home.path()));
        assert!(!looks_like_mount_point(home.path()));
        age().unwrap();
        assert!(looks_like_mount_point(home.path()));
        fs::write(home.path().join("server.properties"), "").unwrap();
        assert_eq!(empty_directory(&data), None);
    }

    #[test]
    fn only_a_configured_and_unformatted_directory_is_checked() {
        let home = tempfile::tempdir().unwrap();
        let load = |overrides: &[(String, String)]| ServerConfig::load(None, overrides, std::iter::empty()).unwrap().0;
        assert!(!may_form_cluster_alone(&load(&[])));
        let configured = load(&[("log.dirs".to_owned(), home.path().display().to_string())]);
        assert!(may_form_cluster_alone(&configured));
        fs::write(home.path().join("meta.properties"), "").unwrap();
        assert!(!may_form_cluster_alone(&configured));
    }
}
