//! Recognizes a data directory that Apache Kafka has run on, before anything is written to it.

use std::fs;
use std::path::Path;

use raftsman_log::dir::MetaProperties;
use raftsman_log::fs::RealFs;

use crate::wiring::METADATA_DIRECTORY;

/// Whether the directory has Kafka's metadata log, or partitions and no id, as those of brokers
/// with ZooKeeper. One that was only formatted is not Kafka's yet. What cannot be read is reported
/// when the directory is opened.
pub(crate) fn is_kafkas(path: &Path) -> bool {
    let Ok(Some(properties)) = MetaProperties::read(&RealFs::new(), path) else { return false };
    let entries = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let has_segments = |folder: &Path| entries(folder).any(|file| file.extension().is_some_and(|end| end == "log"));
    !properties.has_joined
        && (has_segments(&path.join(METADATA_DIRECTORY))
            || (properties.directory_id.is_none() && entries(path).any(|folder| has_segments(&folder))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_is_kafkas_once_kafka_has_run_on_it() {
        let of_zookeeper = "version=0\nbroker.id=1\ncluster.id=c";
        let with_id = "version=1\nnode.id=1\ncluster.id=c\ndirectory.id=nv4hwGjJTYmYJDFa9B9SFw";
        for (properties, folder, expected) in [
            (of_zookeeper, "orders-0", true),
            (with_id, METADATA_DIRECTORY, true),
            (with_id, "orders-0", false),
            (&*format!("{with_id}\nraftsman.joined=true"), METADATA_DIRECTORY, false),
        ] {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path();
            fs::write(path.join("meta.properties"), properties).unwrap();
            assert!(!is_kafkas(path), "it is only formatted");
            fs::create_dir(path.join(folder)).unwrap();
            fs::write(path.join(folder).join("00000000000000000000.log"), "").unwrap();
            assert_eq!(is_kafkas(path), expected, "{properties} with {folder}");
        }
    }
}
