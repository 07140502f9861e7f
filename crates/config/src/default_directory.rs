//! The data directory of a node that has neither `log.dirs` nor `log.dir`.
//!
//! Kafka's default is in `/tmp`, which a reboot empties. It is used only for data that is already there.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use raftsman_settings::node;

use crate::input::{ConfigError, Settings, Variables, Warning};

/// The data directory of a node without a properties file, relative to the working directory.
pub const DEFAULT_DATA_DIRECTORY: &str = "raftsman-data/single";
/// The data directory of a node with a properties file, relative to the user's home. Like Kafka's default, it does not
/// depend on the working directory.
const IN_HOME: &str = ".local/state/raftsman";
/// systemd sets this variable to the directories of a unit's `StateDirectory=`, separated by colons.
const STATE_DIRECTORY: &str = "STATE_DIRECTORY";

pub(crate) fn default_directory(
    settings: &Settings,
    env: &Variables,
    warnings: &mut Vec<Warning>,
) -> Result<PathBuf, ConfigError> {
    if !settings.has_file() {
        return Ok(PathBuf::from(DEFAULT_DATA_DIRECTORY));
    }
    let kafka_default = settings.list(node::LOG_DIR).concat();
    choose(&persistent_directories(env, std::env::home_dir()), Path::new(&kafka_default), warnings)
}

/// In order of preference.
fn persistent_directories(env: &Variables, home: Option<PathBuf>) -> Vec<PathBuf> {
    let of_unit = env.get(STATE_DIRECTORY).and_then(|list| list.split(':').next()).filter(|path| !path.is_empty());
    let is_persistent =
        |home: &PathBuf| home.is_absolute() && !["/tmp", "/var/tmp"].iter().any(|it| home.starts_with(it));
    let in_home = home.filter(is_persistent).map(|home| home.join(IN_HOME));
    of_unit.map(PathBuf::from).into_iter().chain(in_home).collect()
}

fn choose(persistent: &[PathBuf], temporary: &Path, warnings: &mut Vec<Warning>) -> Result<PathBuf, ConfigError> {
    let missing = |why: String| ConfigError::Missing { key: node::LOG_DIRS.name(), why };
    let mut candidates =
        may_have_data(temporary).then_some(temporary).into_iter().chain(persistent.iter().map(|it| &**it));
    let Some(chosen) = candidates.next() else {
        return Err(missing("the user has no permanent home directory for the data".to_owned()));
    };
    if let Some(other) = candidates.find(|it| may_have_data(it)) {
        let (one, other) = (chosen.display(), other.display());
        return Err(missing(format!(
            "the default is {one}, but {other} may have this node's data; set it to one of them"
        )));
    }
    if chosen == temporary {
        warnings.push(Warning::Assumed(format!(
            "log.dirs is not set, and the node uses the existing data in {}, which a reboot may delete: stop the node, \
             move that directory, and set log.dirs",
            temporary.display()
        )));
    }
    Ok(chosen.to_owned())
}

/// A partition's directory is evidence too, because cleaners of `/tmp` delete old files such as `meta.properties` first.
fn may_have_data(directory: &Path) -> bool {
    let is_partition = |name: &str| name.rsplit_once('-').is_some_and(|(_, index)| index.parse::<u32>().is_ok());
    let is_data = |name: &str| name == "meta.properties" || is_partition(name);
    match fs::read_dir(directory) {
        Ok(entries) => entries.flatten().any(|entry| is_data(&entry.file_name().to_string_lossy())),
        Err(error) => !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_temporary_directory_is_used_only_for_its_existing_data() {
        for (files, expected) in [
            (&[][..], Some("persistent")),
            (&["temporary/.lock", "temporary/other/file"], Some("persistent")),
            (&["persistent/meta.properties"], Some("persistent")),
            (&["temporary/meta.properties"], Some("temporary")),
            (&["temporary/orders-0/0.log", "persistent/.lock"], Some("temporary")),
            (&["home/meta.properties"], None),
            (&["temporary/meta.properties", "persistent/meta.properties"], None),
        ] {
            let root = tempfile::tempdir().unwrap();
            for path in files.iter().map(|file| root.path().join(file)) {
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                fs::write(path, "").unwrap();
            }
            let mut warnings = Vec::new();
            let chosen = choose(
                &["persistent", "home"].map(|name| root.path().join(name)),
                &root.path().join("temporary"),
                &mut warnings,
            );
            assert_eq!(chosen.ok(), expected.map(|name| root.path().join(name)), "{files:?}");
            assert_eq!(warnings.len(), usize::from(expected == Some("temporary")), "{files:?}");
        }
    }

    #[test]
    fn new_data_goes_to_the_units_state_directory_or_to_a_permanent_home() {
        let of_unit = Variables::from([(STATE_DIRECTORY.to_owned(), "/var/lib/a:/var/lib/b".to_owned())]);
        for (env, home, expected) in [
            (&of_unit, Some("/home/ann"), Some("/var/lib/a")),
            (&Variables::new(), Some("/home/ann"), Some("/home/ann/.local/state/raftsman")),
            (&Variables::new(), Some("/tmp/ann"), None),
            (&Variables::new(), Some("."), None),
            (&Variables::new(), None, None),
        ] {
            assert_eq!(
                persistent_directories(env, home.map(PathBuf::from)).first().map(|it| &**it),
                expected.map(Path::new),
                "{home:?}"
            );
        }
    }
}
