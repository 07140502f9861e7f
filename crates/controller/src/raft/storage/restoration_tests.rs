use std::fs;
use std::path::Path;
use std::sync::Arc;

use openraft::storage::{RaftLogReader, RaftLogStorage, RaftLogStorageExt};
use raftsman_types::{BrokerId, DirectoryId};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::Storage;
use super::restoration::Reclaim;
use super::tests::{blank, snapshot_at};
use crate::raft::types::Vote;

fn open(path: &Path) -> Storage {
    let storage = Storage::open(path, BrokerId(1), DirectoryId::ZERO, None).unwrap();
    storage.restore_if_deleted(Reclaim(Arc::new(|| Ok(())))).unwrap();
    storage
}

fn delete(path: &Path, what: &str) {
    let path = path.join(what);
    if path.is_dir() {
        fs::remove_dir_all(path).unwrap();
    } else if path.exists() {
        fs::remove_file(path).unwrap();
    }
}

#[tokio::test]
async fn whatever_is_acknowledged_after_random_deletions_survives_a_restart() {
    for seed in 0..6 {
        let (home, mut rng) = (tempfile::tempdir().unwrap(), StdRng::seed_from_u64(seed));
        let path = home.path().join("metadata");
        let mut storage = open(&path);
        let (raft_id, mut in_snapshot) = (storage.identity.raft_id(), None);
        for index in 0..25 {
            if rng.random_bool(0.4) {
                let parts = ["", "store", "store/db", "store/conf", "store/writes", "snapshots"];
                delete(&path, parts[rng.random_range(0..parts.len())]);
            }
            storage.log.blocking_append([blank(index)]).await.unwrap();
            storage.log.save_vote(&Vote::new(index + 1, 1)).await.unwrap();
            if rng.random_bool(0.2) {
                snapshot_at(&mut storage, index).await;
                storage.log.purge(blank(index).log_id).await.unwrap();
                in_snapshot = Some(index);
            }
            if rng.random_bool(0.3) || index == 24 {
                drop(storage);
                storage = open(&path);
                let entries = storage.log.try_get_log_entries(..).await.unwrap();
                let expected = Vec::from_iter((in_snapshot.map_or(0, |last| last + 1)..=index).map(blank));
                assert_eq!((storage.state_machine.applied_index(), entries), (in_snapshot, expected), "seed {seed}");
                assert_eq!(storage.log.read_vote().await.unwrap(), Some(Vote::new(index + 1, 1)), "seed {seed}");
                assert_eq!(storage.identity.raft_id(), raft_id, "seed {seed}");
            }
        }
    }
}

#[tokio::test]
async fn a_moved_directory_stops_the_flushes_and_stays_whole() {
    let home = tempfile::tempdir().unwrap();
    let (path, moved) = (home.path().join("metadata"), home.path().join("moved"));
    let mut storage = open(&path);
    storage.log.blocking_append([blank(0)]).await.unwrap();
    fs::rename(&path, &moved).unwrap();
    let error = storage.log.save_vote(&Vote::new(1, 1)).await.unwrap_err();
    assert!(error.to_string().contains("moved or unmounted") && !path.exists(), "{error}");
    drop(storage);
    assert_eq!(open(&moved).log.try_get_log_entries(..).await.unwrap(), [blank(0)]);
}

#[tokio::test]
async fn another_store_in_the_place_of_the_deleted_one_is_set_aside() {
    let home = tempfile::tempdir().unwrap();
    let (path, other) = (home.path().join("metadata"), home.path().join("other"));
    let mut storage = open(&path);
    drop(open(&other));
    delete(&path, "");
    fs::rename(&other, &path).unwrap();
    storage.log.blocking_append([blank(0)]).await.unwrap();
    drop(storage);
    assert_eq!(open(&path).log.try_get_log_entries(..).await.unwrap(), [blank(0)]);
    assert!(path.join("corrupt-1/store/db").exists());
}
