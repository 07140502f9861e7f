//! Warns of data directories whose disks are probably not mounted. A node formats an empty mount point like a new disk,
//! and a single node then starts a new, empty cluster.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftsman_conditions::table::NOT_MOUNTED;
use raftsman_conditions::{Condition, NodeConditions};
use raftsman_config::ServerConfig;
use raftsman_settings::node::{LOG_DIR, LOG_DIRS, METADATA_LOG_DIR};

use crate::links;
use crate::platform::mounts;

/// An empty directory that is younger than this was probably created for this node's first start.
const MIN_MOUNT_POINT_AGE: Duration = Duration::from_secs(3600);
const SUSPICION_DURATION: Duration = Duration::from_secs(600);

/// Call this before the directories are formatted.
pub(crate) fn watch(conditions: &NodeConditions, config: &ServerConfig) {
    let node = config.node_id;
    let directories = Arc::new(Vec::from_iter(config.directories().iter().map(|path| links::resolve(path))));
    let listed = check_fstab(node, &directories);
    listed.iter().for_each(|condition| tracing::warn!("{}", condition.message));
    if !listed.is_empty() {
        // The closure owns a reference to the paths, so that the check stays registered as long as the node runs.
        let paths = directories.clone();
        conditions.watch_blocking("its mounts", &directories, move |_| check_fstab(node, &paths));
    }
    if !may_form_cluster_alone(config) {
        return;
    }
    let directory = links::resolve(&config.metadata_log_dir);
    let Some(empty) = empty_directory(&directory) else { return };
    let started = format!("node {node} has started a new, empty cluster in {}", empty.display());
    // A relative path lies in the working directory, which is often old and empty.
    let is_suspect = config.metadata_log_dir.is_absolute()
        && looks_like_mount_point(empty)
        && !mounts().is_some_and(|mounts| is_container(&mounts));
    if is_suspect && listed.is_empty() {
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

fn check_fstab(node: i32, directories: &[PathBuf]) -> Vec<Condition> {
    let Some((fstab, mounts)) = fs::read_to_string("/etc/fstab").ok().zip(mounts()) else { return Vec::new() };
    let expected = Vec::from_iter(expected_mounts(&fstab).map(|point| links::resolve(&point)));
    let check = |directory: &PathBuf| {
        let point = unmounted(directory, &expected, &mounts)?.display();
        let message = format!("{} of node {node} is in {point}, which /etc/fstab lists", directory.display());
        Some(Condition::new(&NOT_MOUNTED, format!("{message}, but which is not mounted")))
    };
    directories.iter().filter_map(check).collect()
}

/// The mount points and file system types in the format of `/etc/fstab`.
fn entries(table: &str) -> impl Iterator<Item = (PathBuf, &str)> {
    table.lines().filter(|line| !line.trim_start().starts_with('#')).filter_map(|line| {
        let mut fields = line.split_whitespace().skip(1);
        Some((PathBuf::from(fields.next()?.replace("\\040", " ")), fields.next()?))
    })
}

fn expected_mounts(fstab: &str) -> impl Iterator<Item = PathBuf> {
    let is_disk = |(point, kind): &(PathBuf, &str)| point.is_absolute() && point.parent().is_some() && *kind != "tmpfs";
    entries(fstab).filter(is_disk).map(|(point, _)| point)
}

/// The expected mount point that contains `directory`, if nothing is mounted there or on the way down to `directory`.
fn unmounted<'a>(directory: &'a Path, expected: &[PathBuf], mounts: &str) -> Option<&'a Path> {
    let mut unmounted = directory.ancestors().take_while(|path| entries(mounts).all(|(point, _)| point != *path));
    unmounted.find(|path| expected.iter().any(|point| point == path))
}

/// Whether the node runs in a container. The data directory of a container image is also old and empty, so it would be
/// mistaken for a mount point.
fn is_container(mounts: &str) -> bool {
    entries(mounts).any(|(point, kind)| point.parent().is_none() && kind.contains("overlay"))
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
    fn a_directory_below_an_unmounted_entry_of_fstab_is_found() {
        let fstab = "# /dev/a /old ext4\n/dev/b / ext4\n/dev/c /my\\040disk/ xfs nofail\n/dev/d /srv xfs\nx /tmp tmpfs";
        let expected = Vec::from_iter(expected_mounts(fstab));
        let mounts = "/dev/b / ext4 rw 0 0\n/dev/d /srv xfs rw 0 0\n/dev/e /my\\040disk/inner xfs rw 0 0";
        let find = |directory| unmounted(Path::new(directory), &expected, mounts);
        assert_eq!(find("/my disk/data"), Some(Path::new("/my disk")));
        assert_eq!(["/srv/data", "/old/data", "/tmp/data", "/my disk/inner/data"].map(find), [None; 4]);
        assert!(!is_container(mounts) && is_container("overlay / overlay rw 0 0"));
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
