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
    choose(persistent_directory(env, std::env::home_dir()), Path::new(&kafka_default), warnings)
}

fn persistent_directory(env: &Variables, home: Option<PathBuf>) -> Option<PathBuf> {
    let of_unit = env.get(STATE_DIRECTORY).and_then(|list| list.split(':').next()).filter(|path| !path.is_empty());
    let is_persistent =
        |home: &PathBuf| home.is_absolute() && !["/tmp", "/var/tmp"].iter().any(|it| home.starts_with(it));
    of_unit.map(PathBuf::from).or_else(|| Some(home.filter(is_persistent)?.join(IN_HOME)))
}

fn choose(persistent: Option<PathBuf>, temporary: &Path, warnings: &mut Vec<Warning>) -> Result<PathBuf, ConfigError> {
    let missing = |why: String| ConfigError::Missing { key: node::LOG_DIRS.name(), why };
    if !may_have_data(temporary) {
        return persistent.ok_or_else(|| missing("the user has no permanent home directory for the data".to_owned()));
    }
    if let Some(persistent) = persistent.filter(|it| may_have_data(it)) {
        let (one, other) = (temporary.display(), persistent.display());
        return Err(missing(format!("both {one} and {other} may have this node's data; set it to the one to use")));
    }
    warnings.push(Warning::Assumed(format!(
        "log.dirs is not set, and the node uses the existing data in {}, which a reboot may delete: stop the node, \
         move that directory, and set log.dirs",
        temporary.display()
    )));
    Ok(temporary.to_owned())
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
            (&["temporary/meta.properties", "persistent/meta.properties"], None),
        ] {
            let root = tempfile::tempdir().unwrap();
            for path in files.iter().map(|file| root.path().join(file)) {
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                fs::write(path, "").unwrap();
            }
            let mut warnings = Vec::new();
            let chosen = choose(Some(root.path().join("persistent")), &root.path().join("temporary"), &mut warnings);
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
            assert_eq!(persistent_directory(env, home.map(PathBuf::from)), expected.map(PathBuf::from), "{home:?}");
        }
    }
}
