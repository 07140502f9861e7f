//! The writer and the reader of a power failure test. `tests/power_cuts` runs the writer, simulates a power failure,
//! and then runs the reader. Both are `#[ignore]`d, because they need the environment variables that `tests/power_cuts`
//! sets.

use std::fs::File;
use std::io::Write;
use std::path::PathBuf;

use openraft::storage::{RaftLogReader, RaftLogStorage, RaftLogStorageExt, RaftStateMachine};
use openraft::{EntryPayload, RaftSnapshotBuilder};
use raftsman_metadata::{ConfigResource, MetadataEntry, MetadataRecord};
use raftsman_rpc::metadata::Batch;
use raftsman_types::{BrokerId, DirectoryId, Uuid};

use super::Storage;
use crate::raft::types::{EncodedEntry, Entry, LogId, Vote, log_id_at};

/// Opens the store under test. Also returns the path of the file in which the writer lists its flushed writes.
fn trial() -> (Storage, PathBuf) {
    let path = |variable| PathBuf::from(std::env::var_os(variable).expect("tests/power_cuts sets the paths"));
    let storage = Storage::open(&path("RAFTSMAN_POWER_CUT_DIRECTORY"), BrokerId(1), DirectoryId(Uuid([7; 16])), None);
    (storage.unwrap(), path("RAFTSMAN_POWER_CUT_ACKS"))
}

fn log_id(index: u64) -> LogId {
    log_id_at(1 + index / 100, 1, index)
}

/// Builds an entry whose size depends on `index`. Most entries have up to 40 KB, and every eighth has 250 KB.
fn entry(index: u64) -> Entry {
    let length = if index.is_multiple_of(8) { 250_000 } else { index * 7919 % 40_000 };
    let value = "x".repeat(length as usize);
    let record =
        MetadataRecord::SetConfig { resource: ConfigResource::cluster(), key: "k".into(), value: Some(value.into()) };
    let batch = Batch::from(&MetadataEntry { base_version: index, records: vec![record] });
    Entry { log_id: log_id(index), payload: EntryPayload::Normal(EncodedEntry(batch.to_bytes())) }
}

/// Writes votes, entries and snapshots until it is killed. Lists each write in the `acks` file once the store reports
/// it as flushed.
#[tokio::test]
#[ignore = "run by tests/power_cuts"]
async fn power_cut_writer() {
    let (mut storage, acks) = trial();
    let mut acks = File::create(acks).unwrap();
    for index in 0..u64::MAX {
        if index % 100 == 0 {
            storage.log.save_vote(&Vote::new_committed(log_id(index).leader_id.term, 1)).await.unwrap();
            writeln!(acks, "vote {}", log_id(index).leader_id.term).unwrap();
        }
        storage.log.blocking_append([entry(index)]).await.unwrap();
        writeln!(acks, "entry {index}").unwrap();
        storage.state_machine.apply_entries(vec![entry(index)]).await.unwrap();
        if index % 150 == 149 {
            storage.state_machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
            storage.log.purge(log_id(index - 20)).await.unwrap();
            writeln!(acks, "snapshot {index}").unwrap();
        }
    }
}

/// Checks that every write listed in the `acks` file has survived the power failure, complete and in order.
#[tokio::test]
#[ignore = "run by tests/power_cuts"]
async fn power_cut_reader() {
    let (mut storage, acks) = trial();
    let acks = std::fs::read_to_string(acks).unwrap();
    let acked = |what: &str| -> Option<u64> {
        let lines = acks.lines().filter_map(|line| line.strip_prefix(what)?.trim().parse().ok());
        lines.max()
    };
    let vote = storage.log.read_vote().await.unwrap().map_or(0, |vote| vote.leader_id.term);
    assert!(vote >= acked("vote").unwrap_or(0), "a vote was lost");
    let state = storage.log.get_log_state().await.unwrap();
    assert!(state.last_log_id.map(|id| id.index) >= acked("entry"), "entries were lost: {state:?}");
    let applied = storage.state_machine.applied_state().await.unwrap().0;
    assert!(applied.map(|id| id.index) >= acked("snapshot"), "a snapshot was lost");
    let first = state.last_purged_log_id.map_or(0, |id| id.index + 1);
    assert!(first <= applied.map_or(0, |id| id.index + 1), "there is a gap between snapshot and log");
    let entries = storage.log.try_get_log_entries(..).await.unwrap();
    for (expected, found) in (first..).zip(&entries) {
        assert_eq!(found.log_id, log_id(expected));
        assert!(
            matches!((&found.payload, &entry(expected).payload), (EntryPayload::Normal(a), EntryPayload::Normal(b)) if a == b)
        );
    }
    println!("acknowledged {:?}, found {:?}", acked("entry"), state.last_log_id.map(|id| id.index));
}
