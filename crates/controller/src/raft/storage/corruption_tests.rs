use std::fs;
use std::path::{Path, PathBuf};

use openraft::storage::{RaftLogReader, RaftLogStorage, RaftLogStorageExt};
use raftsman_types::{BrokerId, DirectoryId};

use super::log_store::read_entries;
use super::salvage::{open_for_salvage, set_aside};
use super::tests::blank;
use super::{OpenError, Storage};
use crate::raft::types::Vote;

const ENTRIES: u64 = 30;

fn open(path: &Path) -> Result<Storage, OpenError> {
    Storage::open(path, BrokerId(1), DirectoryId::ZERO, None)
}

/// Writes a store and returns the paths and contents of its files. The store is reopened halfway, so that the files
/// include a snapshot of sled's page table.
async fn written_files() -> Vec<(PathBuf, Vec<u8>)> {
    let home = tempfile::tempdir().unwrap();
    for run in [0..ENTRIES / 2, ENTRIES / 2..ENTRIES] {
        let mut storage = open(home.path()).unwrap();
        for index in run.clone() {
            storage.log.blocking_append([blank(index)]).await.unwrap();
        }
        storage.log.save_vote(&Vote::new(run.end, 1)).await.unwrap();
    }
    let paths = fs::read_dir(home.path().join("store")).unwrap().map(|entry| entry.unwrap().path());
    let read = |path: PathBuf| (path.strip_prefix(home.path()).unwrap().to_owned(), fs::read(&path).unwrap());
    paths.filter(|path| path.is_file()).map(read).collect()
}

/// Returns corrupt variants of a file: removed (`None`), truncated, or with flipped bits in nonzero bytes.
fn corruptions(bytes: &[u8], places: usize) -> Vec<Option<Vec<u8>>> {
    let used: Vec<usize> = (0..bytes.len()).filter(|position| bytes[*position] != 0).collect();
    let mut all = vec![None];
    for (number, position) in used.iter().step_by(used.len().div_ceil(places)).enumerate() {
        let mut flipped = bytes.to_vec();
        flipped[*position] ^= 1 << (number % 8);
        all.push(Some(flipped));
        all.extend((number % 4 == 0).then(|| Some(bytes[..*position].to_vec())));
    }
    all
}

async fn assert_no_silent_loss(places: usize) {
    let (files, mut detected) = (written_files().await, 0);
    for (name, bytes) in &files {
        for (number, content) in corruptions(bytes, places).into_iter().enumerate() {
            let home = tempfile::tempdir().unwrap();
            fs::create_dir(home.path().join("store")).unwrap();
            for (other, bytes) in &files {
                let bytes = if other == name { content.as_ref() } else { Some(bytes) };
                bytes.into_iter().for_each(|bytes| fs::write(home.path().join(other), bytes).unwrap());
            }
            let case = format!("corruption {number} of {}", name.display());
            match open(home.path()) {
                Ok(mut storage) => {
                    assert_eq!(storage.log.try_get_log_entries(..).await.unwrap().len() as u64, ENTRIES, "{case}");
                    assert_eq!(storage.log.read_vote().await.unwrap(), Some(Vote::new(ENTRIES, 1)), "{case}");
                }
                Err(error) => {
                    assert!(matches!(error, OpenError::Corrupt { .. }), "{case}: {error}");
                    assert!(open(home.path()).is_err(), "{case} is accepted at the second start");
                    let kept = set_aside(home.path()).unwrap();
                    assert!(kept.join("store").is_dir() && open(home.path()).unwrap().log.is_pristine().unwrap());
                    detected += 1;
                }
            }
        }
    }
    assert!(detected > places / 2, "only {detected} corruptions were detected");
}

#[tokio::test]
async fn a_corrupt_store_is_complete_or_reported() {
    assert_no_silent_loss(16).await;
}

#[tokio::test]
#[ignore = "long: opens thousands of stores"]
async fn a_store_that_is_corrupt_at_any_place_is_complete_or_reported() {
    assert_no_silent_loss(1000).await;
}

#[tokio::test]
async fn all_entries_are_salvaged_if_the_data_file_is_intact() {
    let files = written_files().await;
    for (corrupt, _) in files.iter().filter(|(name, _)| !name.ends_with("db")) {
        let home = tempfile::tempdir().unwrap();
        fs::create_dir(home.path().join("store")).unwrap();
        for (name, mut bytes) in files.clone() {
            let middle = bytes.len() / 2;
            bytes[middle] ^= u8::from(name == *corrupt);
            fs::write(home.path().join(name), bytes).unwrap();
        }
        let store = open_for_salvage(&home.path().join("store")).unwrap().expect("the store opens");
        assert_eq!(read_entries(&store, 0, ENTRIES, usize::MAX).unwrap().len() as u64, ENTRIES, "{corrupt:?}");
    }
}

#[tokio::test]
async fn a_store_without_a_flush_marker_opens() {
    let home = tempfile::tempdir().unwrap();
    open(home.path()).unwrap().log.blocking_append([blank(0)]).await.unwrap();
    fs::remove_file(home.path().join("store/writes")).unwrap();
    assert!(!open(home.path()).unwrap().log.is_pristine().unwrap());
}
