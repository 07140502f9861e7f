//! Finds the volume that the user has mounted for a node's data, and warns if the data is elsewhere.

use super::container::{Access, Container, Mount, MountKind};
use super::data::{BESIDE_KAFKA, Directories, OWN, shared_directories};
use super::platform::SYSTEM_DIRECTORIES;
use super::step::{Rejection, Step};
use super::text::{as_value, file_name, parent};

const HOW_TO_MOVE: &str = "see \"Move the data to a volume\" in 'raftsman docs image'";

fn is_within(path: &str, directory: &str) -> bool {
    path.strip_prefix(directory).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// The mount that holds the path, or would hold it.
fn mount_of<'a>(container: &'a dyn Container, path: &str) -> Option<&'a Mount> {
    let resolved = container.resolve(path);
    let path = resolved.as_deref().unwrap_or(path);
    container.mounts().iter().filter(|mount| is_within(path, &mount.path)).max_by_key(|mount| mount.path.len())
}

/// The path of [`mount_of`], or nothing.
pub fn mount_point<'a>(container: &'a dyn Container, path: &str) -> &'a str {
    mount_of(container, path).map_or("", |mount| &mount.path)
}

/// A mount at `/tmp` is scratch space, or is shared with other containers.
fn is_on_users_volume(container: &dyn Container, path: &str) -> bool {
    mount_of(container, path).is_some_and(|mount| mount.kind == MountKind::Writable && mount.path != "/tmp")
}

/// Whether the directory is on a volume of the user, and can be written or created.
pub fn is_usable(container: &dyn Container, directory: &str) -> bool {
    is_on_users_volume(container, directory)
        && container.nearest_status(directory).is_some_and(|status| container.user().may(Access::Write, status))
}

/// The data directories of a new node, in order of preference. Only the volumes that 0.2.0 used outrank the image's
/// own path.
fn candidates(container: &dyn Container, node_id: &str) -> Vec<String> {
    let [confluents, debeziums] = shared_directories(node_id);
    let of_0_2 = BESIDE_KAFKA.into_iter().filter(|place| is_within(mount_point(container, place), parent(place)));
    let others = [
        OWN,
        "/bitnami/kafka/raftsman",
        &confluents,
        "/bitnami/kafka/data",
        "/tmp/kraft-combined-logs",
        "/tmp/kafka-logs",
        &debeziums,
    ];
    of_0_2.map(str::to_owned).chain(others.map(str::to_owned)).collect()
}

/// The data directory of a new node for which none is configured.
pub fn new_directory(container: &dyn Container, node_id: &str) -> String {
    // If the user cannot write a volume at exactly Kafka's path, the start fails later with the remedy.
    let is_at_kafkas_path = |place: &str| {
        is_on_users_volume(container, place) && place.strip_suffix("/raftsman") == Some(mount_point(container, place))
    };
    let candidates = candidates(container, node_id);
    let usable = candidates.iter().find(|place| is_usable(container, place) || is_at_kafkas_path(place));
    // It also fails if no such volume is writable, because the data would be lost with the container.
    let mounted = usable.or_else(|| candidates.iter().find(|place| is_on_users_volume(container, place)));
    mounted.cloned().unwrap_or_else(|| {
        // Without a container engine that mounts volumes, a directory that exists here but not in the image is treated
        // as a volume.
        let has_engine = mount_of(container, OWN).is_some();
        let place = BESIDE_KAFKA.into_iter().find(|place| !has_engine && container.is_directory(parent(place)));
        place.unwrap_or(OWN).to_owned()
    })
}

/// A directory on a volume of the user that may be meant for the data.
fn find_unused_volume(container: &dyn Container, node_id: &str) -> Option<String> {
    let may_be_for_data = |mount: &&Mount| {
        let is_system = SYSTEM_DIRECTORIES.iter().any(|it| is_within(&mount.path, it));
        let has_other_files =
            mount.path == "/tmp" || ["config", "secret", "cert"].iter().any(|it| mount.path.contains(it));
        !is_system && !has_other_files && mount.kind == MountKind::Writable && container.is_directory(&mount.path)
    };
    let known = candidates(container, node_id).into_iter().find(|place| is_on_users_volume(container, place));
    known.or_else(|| container.mounts().iter().find(may_be_for_data).map(|mount| format!("{}/raftsman", mount.path)))
}

pub fn warn_of_unused_volume(
    container: &dyn Container,
    directories: &Directories,
    node_id: &str,
    steps: &mut Vec<Step>,
) {
    let first = directories.first();
    if is_on_users_volume(container, first) {
        return;
    }
    let Some(unused) = find_unused_volume(container, node_id) else { return };
    let data = match mount_of(container, first) {
        Some(Mount { kind: MountKind::Anonymous(name), .. }) => format!("{first} (anonymous volume {name})"),
        _ => first.to_owned(),
    };
    let permission = if is_usable(container, &unused) {
        String::new()
    } else {
        format!("User {} cannot write that volume: change its owner. ", container.user().id)
    };
    let volume = mount_point(container, &unused);
    steps.push(Step::Warn(format!(
        "the data in {data} is lost when this container is removed, because it is not on the volume at {volume}. \
         {permission}To keep it in {unused}, {HOW_TO_MOVE}"
    )));
}

/// Tracks data on an anonymous volume with a marker file on the user's volume. The next container may get a new
/// anonymous volume, and the marker file then prevents the node from starting empty.
pub fn track_anonymous_volume(
    container: &dyn Container,
    directories: &Directories,
    node_id: &str,
    steps: &mut Vec<Step>,
) -> Result<(), Rejection> {
    let place = new_directory(container, node_id);
    if !is_usable(container, &place) {
        return Ok(());
    }
    let note = format!("{}/.{}-is-on-another-volume", mount_point(container, &place), file_name(&place));
    if !directories.have_data() {
        if !container.exists(&note) {
            return Ok(());
        }
        let name = container.read(&note).map_or_else(|error| format!("(unknown: {error})"), |text| as_value(&text));
        return Err(Rejection(format!(
            "this node's data is on the anonymous volume {name}, which this container does not have. To keep it in \
             {place}, {HOW_TO_MOVE}. To start empty, delete {note}"
        )));
    }
    match mount_of(container, directories.first()) {
        Some(Mount { kind: MountKind::Anonymous(name), path }) if path == OWN => {
            steps.push(Step::WriteNote { path: note, volume: name.clone() });
        }
        _ if directories.to_string() == place && container.exists(&note) => steps.push(Step::RemoveNote { path: note }),
        _ => {}
    }
    Ok(())
}
