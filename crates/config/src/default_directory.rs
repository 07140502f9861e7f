//! The data directory of a node that has neither `log.dirs` nor `log.dir`.
//!
//! Kafka's default is in `/tmp`, which a reboot empties. It is used only for data that is already there.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use raftsman_settings::node;

use crate::input::{ConfigError, Settings, Variables, Warning};

/// The default data directory, relative to the working directory.
pub const DEFAULT_DATA_DIRECTORY: &str = "raftsman-data/single";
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
    choose(persistent_directory(env), Path::new(&kafka_default), warnings)
}

fn persistent_directory(env: &Variables) -> &Path {
    let of_unit = env.get(STATE_DIRECTORY).and_then(|list| list.split(':').next()).filter(|path| !path.is_empty());
    Path::new(of_unit.unwrap_or(DEFAULT_DATA_DIRECTORY))
}

fn choose(persistent: &Path, temporary: &Path, warnings: &mut Vec<Warning>) -> Result<PathBuf, ConfigError> {
    if !may_have_data(temporary) {
        return Ok(persistent.to_owned());
    }
    if may_have_data(persistent) {
        let (one, other) = (temporary.display(), persistent.display());
        let why = format!("both {one} and {other} may have this node's data; set it to the one to use");
        return Err(ConfigError::Missing { key: node::LOG_DIRS.name(), why });
    }
    warnings.push(Warning::Assumed(format!(
        "log.dirs is not set, and the node uses the existing data in {}, which a reboot may delete: stop the node, \
         move that directory, and set log.dirs",
        temporary.display()
    )));
    Ok(temporary.to_owned())
}

/// A subdirectory is evidence too, because cleaners of `/tmp` delete old files such as `meta.properties` first.
fn may_have_data(directory: &Path) -> bool {
    match fs::read_dir(directory) {
        Ok(entries) => entries.flatten().any(|entry| entry.file_name() == "meta.properties" || entry.path().is_dir()),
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
            (&["temporary/.lock"], Some("persistent")),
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
            let chosen = choose(&root.path().join("persistent"), &root.path().join("temporary"), &mut warnings);
            assert_eq!(chosen.ok(), expected.map(|name| root.path().join(name)), "{files:?}");
            assert_eq!(warnings.len(), usize::from(expected == Some("temporary")), "{files:?}");
        }
    }

    #[test]
    fn a_file_without_directories_selects_none_in_tmp() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let (config, _) = crate::ServerConfig::load(Some(file.path()), &[], std::iter::empty()).unwrap();
        let expected =
            if may_have_data(Path::new("/tmp/kafka-logs")) { "/tmp/kafka-logs" } else { DEFAULT_DATA_DIRECTORY };
        assert_eq!(config.directories(), [PathBuf::from(expected)]);
    }

    #[test]
    fn a_systemd_unit_keeps_the_data_in_its_state_directory() {
        assert_eq!(persistent_directory(&Variables::new()), Path::new(DEFAULT_DATA_DIRECTORY));
        let env = Variables::from([(STATE_DIRECTORY.to_owned(), "/var/lib/a:/var/lib/b".to_owned())]);
        assert_eq!(persistent_directory(&env), Path::new("/var/lib/a"));
    }
}
