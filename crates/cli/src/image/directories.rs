//! Chooses a node's directories, as "Data directory" in `docs/image.md` describes.

use super::container::Container;
use super::data::{BESIDE_KAFKA, Directories, OWN, has_data, shared_directories};
use super::settings::Settings;
use super::step::{Rejection, Step};
use super::text::{fields, or};
use super::volumes;

/// The defaults of Bitnami's image, of Confluent's, and of Apache's with and without variables.
const KAFKAS: [&str; 4] = ["/bitnami/kafka/data", "/var/lib/kafka/data", "/tmp/kafka-logs", "/tmp/kraft-combined-logs"];

/// The directories in which the program looks for data without the image's rules.
pub fn without_rules<'a>(settings: &Settings<'a>) -> Directories<'a> {
    let configured = or(&settings.get("log.dirs"), &settings.get("log.dir")).to_owned();
    with_metadata_directory(settings, or(&configured, "raftsman-data/single,/tmp/kafka-logs"))
}

fn with_metadata_directory<'a>(settings: &Settings<'a>, log_dirs: &str) -> Directories<'a> {
    let list = format!("{log_dirs},{}", settings.get("metadata.log.dir"));
    Directories::new(settings.container(), list.strip_suffix(',').unwrap_or(&list))
}

/// Sets `KAFKA_LOG_DIRS` unless the user has, and returns all directories of the node. Fails if the node would start
/// empty beside existing data.
pub fn choose<'a>(
    settings: &mut Settings<'a>,
    is_file_mounted: bool,
    steps: &mut Vec<Step>,
) -> Result<Directories<'a>, Rejection> {
    let container = settings.container();
    // The entrypoint sets this default for running the program directly, so it does not count as a user's setting.
    if settings.raw("KAFKA_LOG_DIRS") == or(settings.raw("IMAGE_LOG_DIRS"), OWN) {
        settings.export("KAFKA_LOG_DIRS", OWN);
    }
    let is_default = or(settings.raw("KAFKA_LOG_DIRS"), OWN) == OWN && settings.raw("KAFKA_CFG_LOG_DIRS").is_empty();
    if is_default && !settings.is_overridden("log.dirs") {
        settings.unset("KAFKA_LOG_DIRS");
        let log_dirs = choose_log_dirs(settings, is_file_mounted)?;
        settings.export("KAFKA_LOG_DIRS", &log_dirs);
    }
    let directories = with_metadata_directory(settings, &settings.get("log.dirs"));

    let shared = [entries(container, "/var/lib/kafka", "raftsman-"), entries(container, "/kafka/data", "raftsman-")];
    for place in BESIDE_KAFKA.into_iter().chain([OWN]).chain(shared.iter().flatten().map(String::as_str)) {
        if !directories.contains(place) && has_data(container, place) {
            steps.push(Step::Warn(format!(
                "{place} has a node's data, which is not used: this node uses {directories}"
            )));
        }
    }
    if !directories.have_data() {
        reject_empty_start(settings, &directories)?;
    } else if !directories.come_from_kafka() {
        warn_of_kafkas_data(container, &directories, steps);
    }
    Ok(directories)
}

fn choose_log_dirs(settings: &Settings, is_file_mounted: bool) -> Result<String, Rejection> {
    let container = settings.container();
    let node_id = settings.node_id();
    let shared = shared_directories(&node_id);
    let mut preferred = BESIDE_KAFKA.into_iter().chain(shared.iter().map(String::as_str));
    if let Some(place) = preferred.find(|place| has_data(container, place)) {
        return Ok(place.to_owned());
    }
    let configured =
        or(or(settings.raw("KAFKA_LOGS_DIRS"), &settings.get("log.dirs")), &settings.get("log.dir")).to_owned();
    let found = find_data(container, &configured, &node_id).join(" and ");
    if found.contains(" and ") {
        return Err(Rejection(format!("{found} each have a node's data: set KAFKA_CFG_LOG_DIRS to the one to use")));
    }
    if !found.is_empty() {
        return Ok(found);
    }
    if configured.contains("${") {
        let file = settings.file();
        return Err(Rejection(format!("log.dirs in {file} has a placeholder: set KAFKA_LOG_DIRS to the directories")));
    }
    // A properties file that was not written for a container may name a directory that is not on any volume.
    let is_meant = |place| is_file_mounted || container.is_directory(place) || volumes::is_usable(container, place);
    if Directories::new(container, &configured).iter().any(is_meant) {
        return Ok(configured);
    }
    Ok(volumes::new_directory(container, &node_id))
}

/// The values of `log.dirs` with which the node would find data.
fn find_data(container: &dyn Container, configured: &str, node_id: &str) -> Vec<String> {
    let directories = Directories::new(container, configured);
    let mut found = Vec::new();
    if configured.is_empty() {
        found.extend(KAFKAS.into_iter().filter(|place| has_data(container, place)).map(str::to_owned));
    } else if directories.have_data() {
        found.push(configured.to_owned());
    }
    if !directories.contains(OWN) && has_data(container, OWN) {
        found.push(OWN.to_owned());
    }
    if found.is_empty() && configured.is_empty() {
        let places = entries(container, "/kafka", "kafka-logs").into_iter().chain([format!("/kafka/data/{node_id}")]);
        found.extend(places.filter(|place| has_data(container, place)));
    }
    found
}

/// The paths in a directory whose names have the prefix.
fn entries(container: &dyn Container, directory: &str, prefix: &str) -> Vec<String> {
    let names = container.list(directory).into_iter().filter(|name| name.starts_with(prefix));
    names.map(|name| format!("{directory}/{name}")).collect()
}

fn reject_empty_start(settings: &Settings, directories: &Directories) -> Result<(), Rejection> {
    let shared = shared_directories(&settings.node_id());
    let defaults = KAFKAS.into_iter().chain(BESIDE_KAFKA).chain([OWN]).chain(shared.iter().map(String::as_str));
    let mut places = defaults.chain(fields(settings.raw("KAFKA_LOGS_DIRS"), ","));
    match places.find(|place| has_data(settings.container(), place)) {
        Some(place) => Err(Rejection(format!(
            "{place} has a node's data, but this node would start empty in {directories}: set log.dirs \
             (KAFKA_LOG_DIRS) to {place}, or do not mount it"
        ))),
        None => Ok(()),
    }
}

/// For a node that has data of its own.
pub fn warn_of_kafkas_data(container: &dyn Container, directories: &Directories, steps: &mut Vec<Step>) {
    for place in KAFKAS.into_iter().filter(|place| !directories.contains(place) && has_data(container, place)) {
        steps.push(Step::Warn(format!(
            "{place} is not used, because this node has data of its own in {directories}. To take Kafka's data over \
             instead, move the node's own out of the volume"
        )));
    }
}
