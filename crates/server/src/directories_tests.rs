use std::fs;
use std::path::{Path, PathBuf};

use raftsman_log::dir::LogDirectory;

use super::directories::{Directories, DirectoriesError};
use super::layout::METADATA_DIRECTORY;

fn counting() -> impl FnMut() -> [u8; 16] {
    let mut next = 0;
    move || {
        next += 1;
        [next; 16]
    }
}

fn two() -> (tempfile::TempDir, Vec<PathBuf>) {
    let root = tempfile::tempdir().unwrap();
    let paths = vec![root.path().join("a"), root.path().join("deep/b")];
    (root, paths)
}

#[test]
fn empty_directories_are_formatted_once() {
    let (_root, paths) = two();
    let mut first = Directories::prepare(&paths, None, 7, counting()).unwrap();
    assert_eq!(first.cluster_id(), None);
    first.complete("some-cluster").unwrap();
    let ids: Vec<_> = paths.iter().map(|path| first.directory_id(path)).collect();
    drop(first);
    let again = Directories::prepare(&paths, None, 7, counting()).unwrap();
    assert_eq!(again.cluster_id(), Some("some-cluster"));
    for (path, id) in paths.iter().zip(ids) {
        assert_eq!(again.directory_id(path), id);
        let text = fs::read_to_string(path.join("meta.properties")).unwrap();
        for line in ["version=1", "cluster.id=some-cluster", "node.id=7", "directory.id="] {
            assert!(text.contains(line), "{text}");
        }
    }
    assert_ne!(again.directory_id(&paths[0]), again.directory_id(&paths[1]));
}

#[test]
fn another_nodes_directory_is_rejected() {
    let (_root, paths) = two();
    Directories::prepare(&paths, None, 7, counting()).unwrap();
    let error = Directories::prepare(&paths, None, 8, counting()).unwrap_err().to_string();
    assert!(error.contains("node.id=7") && error.contains("node.id=8") && !error.contains('\n'), "{error}");
}

#[test]
fn directories_of_two_clusters_are_rejected() {
    let (_root, paths) = two();
    for (path, id) in paths.iter().zip(["one", "two"]) {
        Directories::prepare(std::slice::from_ref(path), None, 7, || [id.len() as u8 + id.as_bytes()[0]; 16])
            .unwrap()
            .complete(id)
            .unwrap();
    }
    let error = Directories::prepare(&paths, None, 7, counting()).unwrap_err().to_string();
    assert!(error.contains("cluster.id=one") && error.contains("cluster.id=two"), "{error}");
}

#[test]
fn a_copied_directory_is_rejected() {
    let (_root, paths) = two();
    Directories::prepare(&paths, None, 7, || [5; 16]).unwrap();
    let error = Directories::prepare(&paths, None, 7, counting()).map(|_| ()).unwrap_err().to_string();
    assert!(error.contains("copy"), "{error}");
}

#[test]
fn a_directory_with_data_is_never_formatted() {
    let (_root, paths) = two();
    Directories::prepare(&paths, None, 7, counting()).unwrap();
    for (path, content) in paths.iter().zip(["orders-12", METADATA_DIRECTORY]) {
        fs::remove_file(path.join("meta.properties")).unwrap();
        fs::create_dir(path.join(content)).unwrap();
        let error = Directories::prepare(std::slice::from_ref(path), None, 7, counting()).unwrap_err().to_string();
        assert!(error.contains(&path.display().to_string()) && error.contains(content), "{error}");
        assert!(error.contains("meta.properties") && !error.contains('\n'), "{error}");
        assert!(!path.join("meta.properties").exists());
        fs::remove_dir(path.join(content)).unwrap();
    }
    // Every mounted ext4 file system has this directory, so it does not count as data.
    fs::create_dir(paths[0].join("lost+found")).unwrap();
    assert_eq!(Directories::prepare(&paths, None, 7, counting()).unwrap().earlier_life(), None);
}

#[test]
fn replicas_and_meta_properties_are_evidence_of_an_earlier_cluster() {
    let (_root, paths) = two();
    assert_eq!(Directories::prepare(&paths, None, 7, counting()).unwrap().earlier_life(), None, "the first start");
    fs::create_dir(paths[1].join("orders-0")).unwrap();
    let with_replicas = Directories::prepare(&paths, None, 7, counting()).unwrap().earlier_life().unwrap();
    assert!(with_replicas.contains("deep/b/orders-0"), "{with_replicas}");
    fs::remove_dir(paths[1].join("orders-0")).unwrap();
    let mut again = Directories::prepare(&paths, None, 7, counting()).unwrap();
    assert_eq!(again.earlier_life(), None, "it has not joined a cluster");
    again.complete("some-cluster").unwrap();
    drop(again);
    let joined = Directories::prepare(&paths, None, 7, counting()).unwrap().earlier_life().unwrap();
    assert!(joined.contains("meta.properties"), "{joined}");
}

#[test]
fn the_error_for_a_corrupt_meta_properties_names_the_file_and_the_corruption() {
    let (_root, paths) = two();
    Directories::prepare(&paths, None, 7, counting()).unwrap();
    fs::write(paths[1].join("meta.properties"), "version=1\nnode.").unwrap();
    let error = Directories::prepare(&paths[1..], None, 7, counting()).unwrap_err().to_string();
    assert!(error.contains("deep/b/meta.properties") && error.contains("node.") && !error.contains('\n'), "{error}");
}

#[test]
#[ignore = "slow"]
fn no_corruption_of_meta_properties_changes_the_ids_and_the_command_restores_the_file() {
    let (_root, paths) = two();
    let prepare = || Directories::prepare(&paths[..1], None, 7, counting());
    prepare().unwrap().complete("kVTQiJDNRlSb4ZNXo2IT5A").unwrap();
    let (file, id) = (paths[0].join("meta.properties"), prepare().unwrap().directory_id(&paths[0]));
    let original = fs::read(&file).unwrap();
    let mut commands = std::collections::BTreeSet::new();
    for bit in 0..original.len() * 8 {
        let mut flipped = original.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        for content in [&flipped[..], &original[..bit / 8]] {
            fs::write(&file, content).unwrap();
            match prepare() {
                Ok(it) => {
                    assert_eq!((it.cluster_id(), it.directory_id(&paths[0])), (Some("kVTQiJDNRlSb4ZNXo2IT5A"), id))
                }
                Err(DirectoriesError::Restorable { command, .. }) => drop(commands.insert(command)),
                Err(error) => panic!("bit {bit}: {error}"),
            }
        }
    }
    assert!(!commands.is_empty());
    for command in commands {
        fs::remove_file(&file).unwrap();
        assert!(std::process::Command::new("sh").args(["-c", &command]).status().unwrap().success());
        assert!(original.starts_with(&fs::read(&file).unwrap()) && prepare().unwrap().directory_id(&paths[0]) == id);
    }
}

#[test]
fn a_directory_that_kafka_formatted_keeps_its_ids() {
    let (_root, paths) = two();
    let text = "#\n#Fri Nov 20 10:00:00 UTC 2026\nnode.id=7\nversion=1\ndirectory.id=nv4hwGjJTYmYJDFa9B9SFw\n\
                cluster.id=kVTQiJDNRlSb4ZNXo2IT5A\n";
    fs::create_dir(&paths[0]).unwrap();
    fs::write(paths[0].join("meta.properties"), text).unwrap();
    let mut directories = Directories::prepare(&paths[..1], None, 7, counting()).unwrap();
    assert_eq!(directories.cluster_id(), Some("kVTQiJDNRlSb4ZNXo2IT5A"));
    assert_eq!(directories.directory_id(&paths[0]).unwrap().to_string(), "nv4hwGjJTYmYJDFa9B9SFw");
    directories.complete("kVTQiJDNRlSb4ZNXo2IT5A").unwrap();
    let after = fs::read_to_string(paths[0].join("meta.properties")).unwrap();
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        assert!(after.lines().any(|l| l == line), "{line} is not in {after}");
    }
}

#[test]
fn a_directory_stays_locked_until_it_is_dropped_even_after_the_broker_took_it() {
    let (_root, paths) = two();
    let mut held = Directories::prepare(&paths, None, 7, counting()).unwrap();
    let rejected = || {
        let error = Directories::prepare(&paths, None, 7, counting()).map(|_| ()).unwrap_err();
        assert!(matches!(error, DirectoriesError::Locked { .. }), "{error}");
    };
    rejected();
    let taken = held.take_locked(&paths[..1]);
    assert_eq!(taken.iter().map(LogDirectory::path).collect::<Vec<_>>(), [&paths[0]]);
    drop(held);
    rejected();
    drop(taken);
    Directories::prepare(&paths, None, 7, counting()).unwrap();
}

#[test]
fn a_path_where_no_directory_can_be_created_is_rejected() {
    let root = tempfile::tempdir().unwrap();
    fs::write(root.path().join("file"), "").unwrap();
    let error = Directories::prepare(&[root.path().join("file/data")], None, 7, counting()).unwrap_err().to_string();
    assert!(error.contains("file/data") && !error.contains('\n'), "{error}");
}

/// Makes a directory fail by replacing it with a file. Removing its permissions would not stop
/// root.
fn fail(path: &Path) {
    fs::rename(path, path.with_extension("away")).unwrap();
    fs::write(path, "").unwrap();
}

#[test]
fn a_node_starts_without_a_failed_directory_if_it_has_another() {
    let (_root, paths) = two();
    let metadata_log_dir = Some(paths[0].as_path());
    let mut first = Directories::prepare(&paths, metadata_log_dir, 7, counting()).unwrap();
    let id = first.directory_id(&paths[1]);
    first.complete("some-cluster").unwrap();
    drop(first);
    fail(&paths[1]);
    let mut left = Directories::prepare(&paths, metadata_log_dir, 7, counting()).unwrap();
    assert_eq!((left.failed(), left.cluster_id()), (&paths[1..], Some("some-cluster")));
    assert_eq!((left.directory_id(&paths[1]), left.take_locked(&paths).len()), (None, 1));
    drop(left);
    fs::remove_file(&paths[1]).unwrap();
    fs::rename(paths[1].with_extension("away"), &paths[1]).unwrap();
    let back = Directories::prepare(&paths, metadata_log_dir, 7, counting()).unwrap();
    assert_eq!((back.failed().len(), back.directory_id(&paths[1])), (0, id));
}

#[test]
fn a_node_does_not_start_without_its_metadata_log_or_without_any_log_directory() {
    for (failed, metadata_log_dir) in [(&[0][..], Some(0)), (&[0, 1], None), (&[1], Some(1))] {
        let (_root, paths) = two();
        Directories::prepare(&paths, None, 7, counting()).unwrap();
        failed.iter().for_each(|index: &usize| fail(&paths[*index]));
        let metadata_log_dir = metadata_log_dir.map(|index: usize| paths[index].as_path());
        let error = Directories::prepare(&paths, metadata_log_dir, 7, counting()).unwrap_err().to_string();
        assert!(error.contains(&paths[failed[0]].display().to_string()) && !error.contains('\n'), "{error}");
    }
    // A separate directory for the metadata log does not count as a log directory.
    let (root, paths) = two();
    paths.iter().for_each(|path| fs::create_dir_all(path).unwrap());
    paths.iter().for_each(|path| fail(path));
    let own = root.path().join("metadata");
    assert!(Directories::prepare(&paths, Some(&own), 7, counting()).is_err());
}

#[test]
fn a_directory_with_unknown_owner_counts_as_failed_but_that_of_another_node_stops_the_start() {
    let (_root, paths) = two();
    Directories::prepare(&paths, None, 7, counting()).unwrap();
    fs::create_dir(paths[1].join("orders-0")).unwrap();
    let properties = paths[1].join("meta.properties");
    let text = fs::read_to_string(&properties).unwrap();
    fs::write(&properties, "version=1\nnode.").unwrap();
    assert_eq!(Directories::prepare(&paths, None, 7, counting()).unwrap().failed(), &paths[1..]);
    fs::remove_file(&properties).unwrap();
    let unclaimed = Directories::prepare(&paths, None, 7, counting()).unwrap();
    assert_eq!(unclaimed.failed(), &paths[1..]);
    assert!(!properties.exists(), "the directory was not formatted");
    let earlier_life = unclaimed.earlier_life().unwrap();
    assert!(earlier_life.contains("deep/b cannot be read"), "{earlier_life}");
    drop(unclaimed);
    fs::write(&properties, text.replace("node.id=7", "node.id=8")).unwrap();
    let error = Directories::prepare(&paths, None, 7, counting()).unwrap_err();
    assert!(matches!(error, DirectoriesError::WrongNode { .. }), "{error}");
}

#[test]
fn a_dangling_metadata_link_and_a_replica_with_two_names_are_rejected() {
    let (_root, paths) = two();
    let prepare = || Directories::prepare(&paths, Some(&paths[0]), 7, counting());
    prepare().unwrap();
    fs::create_dir(paths[1].join("t-0")).unwrap();
    for (name, words) in [("t-0", "are the same directory"), (METADATA_DIRECTORY, "mount or restore the target")] {
        std::os::unix::fs::symlink(paths[1].join(name), paths[0].join(name)).unwrap();
        assert!(prepare().unwrap_err().to_string().contains(words), "{name}");
    }
}

#[test]
fn a_file_of_another_user_is_reported_with_the_remedy() {
    let source = std::io::Error::from(rustix::io::Errno::ACCESS);
    let error = raftsman_log::StorageError::new("open", "data/t-0".as_ref(), source).to_string();
    assert!(error.contains("data/t-0") && error.contains("chown"), "{error}");
}
