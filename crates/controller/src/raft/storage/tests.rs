use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use openraft::storage::{RaftLogReader, RaftLogStorage, RaftLogStorageExt, RaftStateMachine};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::{EntryPayload, RaftSnapshotBuilder};
use raftsman_metadata::{ConfigResource, MetadataEntry, MetadataRecord};
use raftsman_rpc::metadata::Batch;
use raftsman_types::{BrokerId, DirectoryId, Uuid};
use tempfile::TempDir;

use super::feed::MetadataFeed;
use super::identity::{Binding, Identity};
use super::log_store::LogStore;
use super::snapshot_file::SnapshotDirectory;
use super::state_machine::StateMachine;
use super::{OpenError, Storage};
use crate::raft::kv::{GroupCommit, MemoryStore, SledStore};
use crate::raft::types::{Applied, EncodedEntry, Entry, LogId, TypeConfig, Vote, log_id_at};

const NODE: BrokerId = BrokerId(1);
const DIRECTORY: DirectoryId = DirectoryId(Uuid([7; 16]));

fn open(home: &TempDir) -> Storage {
    Storage::open(home.path(), NODE, DIRECTORY, None).unwrap()
}

fn log_id(term: u64, index: u64) -> LogId {
    log_id_at(term, 1, index)
}

pub(super) fn blank(index: u64) -> Entry {
    Entry { log_id: log_id(1, index), payload: EntryPayload::Blank }
}

fn entry(term: u64, index: u64, data: Vec<u8>) -> Entry {
    Entry { log_id: log_id(term, index), payload: EntryPayload::Normal(EncodedEntry(data.into())) }
}

fn setting(base_version: u64, value: &str) -> Vec<u8> {
    let records = vec![MetadataRecord::SetConfig {
        resource: ConfigResource::cluster(),
        key: "k".into(),
        value: Some(value.into()),
    }];
    Batch::from(&MetadataEntry { base_version, records }).to_bytes().to_vec()
}

/// Applies a blank entry at `index`, and takes a snapshot that ends with that entry.
pub(super) async fn snapshot_at(storage: &mut Storage, index: u64) {
    storage.state_machine.apply_entries(vec![blank(index)]).await.unwrap();
    storage.state_machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
}

struct OnDisk;

impl StoreBuilder<TypeConfig, LogStore, StateMachine, TempDir> for OnDisk {
    async fn build(&self) -> Result<(TempDir, LogStore, StateMachine), openraft::StorageError<TypeConfig>> {
        let home = tempfile::tempdir().unwrap();
        let store = Arc::new(SledStore::open(&home.path().join("store")).unwrap());
        let commit = Arc::new(GroupCommit::start(store.clone()).unwrap());
        let snapshots = SnapshotDirectory::open(home.path().join("snapshots")).unwrap();
        let machine = StateMachine::open(snapshots, Arc::new(MetadataFeed::default())).unwrap();
        // Omit `with_snapshots`, because openraft's test suite purges entries that no snapshot covers.
        Ok((home, LogStore::new(store, commit), machine))
    }
}

struct InMemory;

impl StoreBuilder<TypeConfig, LogStore, StateMachine, TempDir> for InMemory {
    async fn build(&self) -> Result<(TempDir, LogStore, StateMachine), openraft::StorageError<TypeConfig>> {
        let home = tempfile::tempdir().unwrap();
        let store = Arc::new(MemoryStore::default());
        let commit = Arc::new(GroupCommit::start(store.clone()).unwrap());
        let snapshots = SnapshotDirectory::open(home.path().join("snapshots")).unwrap();
        let machine = StateMachine::open(snapshots, Arc::new(MetadataFeed::default())).unwrap();
        Ok((home, LogStore::new(store, commit), machine))
    }
}

#[tokio::test]
async fn openrafts_suite_passes_on_sled() {
    Suite::test_all(OnDisk).await.unwrap();
}

#[tokio::test]
async fn openrafts_suite_passes_on_the_memory_store() {
    Suite::test_all(InMemory).await.unwrap();
}

#[tokio::test]
async fn everything_is_there_after_reopening() {
    let home = tempfile::tempdir().unwrap();
    let raft_id;
    let large: Vec<u8> = (0..250_000).map(|i| (i % 253) as u8).collect();
    {
        let mut storage = open(&home);
        assert!(storage.log.is_pristine().unwrap());
        raft_id = storage.identity.raft_id();
        let bound = Binding { cluster_id: "c".into(), promised_to: Some(9) };
        storage.identity.rebind(|_| Some(bound)).await.unwrap();
        storage.log.save_vote(&Vote::new_committed(3, 8)).await.unwrap();
        let entries = [blank(0), entry(1, 1, large.clone()), entry(3, 2, b"small".to_vec())];
        storage.log.blocking_append(entries).await.unwrap();
        storage.log.save_committed(Some(log_id(1, 1))).await.unwrap();
    }
    let mut storage = open(&home);
    assert!(!storage.log.is_pristine().unwrap());
    assert_eq!(storage.identity.raft_id(), raft_id);
    assert_eq!(storage.identity.binding(), Some(Binding { cluster_id: "c".into(), promised_to: Some(9) }));
    assert_eq!(storage.log.read_vote().await.unwrap(), Some(Vote::new_committed(3, 8)));
    assert_eq!(storage.log.read_committed().await.unwrap(), Some(log_id(1, 1)));
    assert_eq!(storage.log.get_log_state().await.unwrap().last_log_id, Some(log_id(3, 2)));
    let entries = storage.log.try_get_log_entries(0..3).await.unwrap();
    assert!(matches!(&entries[1].payload, EntryPayload::Normal(data) if *data.0 == *large));
    let limited = storage.log.limited_get_log_entries(1, 3).await.unwrap();
    assert_eq!(limited.len(), 2, "both fit into one message");
}

/// sled stores large pages in `blobs/` instead of its main file, and never flushes `blobs/`, so a power failure could
/// lose them. No entry, however large, may therefore end up there.
#[tokio::test]
async fn entries_of_any_size_stay_in_sleds_file() {
    let home = tempfile::tempdir().unwrap();
    let mut storage = open(&home);
    let mut next = 0;
    for round in 0..40u64 {
        let sizes = (0..1 + round % 7).map(|i| (round * 37 + i * 7919) % 13 * 22_000);
        let batch: Vec<Entry> = (next..).zip(sizes).map(|(i, size)| entry(1, i, vec![7; size as usize])).collect();
        next += batch.len() as u64;
        storage.log.blocking_append(batch).await.unwrap();
        if round % 10 == 9 {
            snapshot_at(&mut storage, next - 5).await;
            storage.log.purge(log_id(1, next - 5)).await.unwrap();
            next -= 2;
            storage.log.truncate_after(Some(log_id(1, next - 1))).await.unwrap();
        }
        let spilled = std::fs::read_dir(home.path().join("store/blobs")).unwrap().count();
        assert_eq!(spilled, 0, "pages left sled's file in round {round}");
    }
}

#[tokio::test]
async fn what_an_interrupted_start_left_is_no_corruption() {
    let home = tempfile::tempdir().unwrap();
    open(&home).log.blocking_append([blank(0), blank(1)]).await.unwrap();
    drop(open(&home));
    let store = home.path().join("store");
    // Leave two unfinished snapshots of sled's page table, one empty and one truncated.
    std::fs::write(store.join("snap.7FFFFFFFFFFFFFFF.generating"), b"").unwrap();
    std::fs::write(store.join("snap.7FFFFFFFFFFFFFF0.generating"), [7; 40]).unwrap();
    assert_eq!(open(&home).log.get_log_state().await.unwrap().last_log_id, Some(log_id(1, 1)));
}

/// openraft asks to purge a follower's log while the snapshot that replaces the log is still being installed. The purge
/// must wait for the snapshot, or a crash would leave the follower with neither.
#[tokio::test]
async fn the_log_is_kept_until_the_snapshot_that_replaces_it_is_on_the_disk() {
    let (home, leader) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut source = open(&leader);
    snapshot_at(&mut source, 1000).await;
    let snapshot = source.state_machine.get_current_snapshot().await.unwrap().unwrap();
    let mut storage = open(&home);
    storage.log.blocking_append([blank(0), blank(1)]).await.unwrap();
    let (mut log, last) = (storage.log.clone(), log_id(1, 1000));
    let purging = raftsman_env::task::spawn(async move { log.purge(last).await });
    // This write only gives the spawned purge task a chance to run: the test has one thread, and yields here.
    storage.log.save_vote(&Vote::new(2, 2)).await.unwrap();
    assert_eq!(
        storage.log.get_log_state().await.unwrap().last_log_id,
        Some(log_id(1, 1)),
        "killed now, it starts again"
    );
    storage.state_machine.install_snapshot(&snapshot.meta, snapshot.snapshot).await.unwrap();
    purging.await.unwrap().unwrap();
    assert_eq!(storage.log.get_log_state().await.unwrap().last_purged_log_id, Some(last));
}

#[tokio::test]
async fn a_log_without_the_snapshot_it_was_purged_for_is_corrupt() {
    let home = tempfile::tempdir().unwrap();
    {
        let mut storage = open(&home);
        storage.log.blocking_append([blank(0)]).await.unwrap();
        snapshot_at(&mut storage, 0).await;
        storage.log.purge(log_id(1, 0)).await.unwrap();
    }
    std::fs::remove_dir_all(home.path().join("snapshots")).unwrap();
    let error = Storage::open(home.path(), NODE, DIRECTORY, None).err().unwrap();
    assert!(
        matches!(error, OpenError::Corrupt { .. }) && error.to_string().contains("purged up to entry 0"),
        "{error}"
    );
}

/// A failed snapshot write must be retried rather than reported, because openraft treats a snapshot error as fatal.
#[tokio::test]
async fn a_snapshot_that_cannot_be_written_is_tried_again() {
    let home = tempfile::tempdir().unwrap();
    let mut storage = open(&home);
    storage.state_machine.apply_entries(vec![blank(5)]).await.unwrap();
    let (snapshots, elsewhere) = (home.path().join("snapshots"), home.path().join("elsewhere"));
    std::fs::rename(&snapshots, &elsewhere).unwrap();
    let mut builder = storage.state_machine.get_snapshot_builder().await;
    let mut building = raftsman_env::task::spawn(async move { builder.build_snapshot().await });
    let waited = raftsman_env::time::timeout(Duration::from_secs(1), &mut building).await;
    assert!(waited.is_err(), "there is nowhere to write it to: {waited:?}");
    std::fs::rename(&elsewhere, &snapshots).unwrap();
    assert_eq!(building.await.unwrap().unwrap().meta.last_log_id, Some(log_id(1, 5)));
    assert!(storage.state_machine.get_current_snapshot().await.unwrap().is_some());
}

#[tokio::test]
async fn one_read_for_the_network_is_bounded() {
    let home = tempfile::tempdir().unwrap();
    let mut storage = open(&home);
    let entries: Vec<Entry> = (0..10).map(|index| entry(1, index, vec![0; 100_000])).collect();
    storage.log.blocking_append(entries).await.unwrap();
    assert_eq!(storage.log.limited_get_log_entries(0, 10).await.unwrap().len(), 3);
    assert_eq!(storage.log.try_get_log_entries(0..10).await.unwrap().len(), 10);
    snapshot_at(&mut storage, 4).await;
    storage.log.purge(log_id(1, 4)).await.unwrap();
    storage.log.truncate_after(Some(log_id(1, 7))).await.unwrap();
    let left: Vec<u64> =
        storage.log.try_get_log_entries(..).await.unwrap().iter().map(|entry| entry.log_id.index).collect();
    assert_eq!(left, [5, 6, 7]);
}

#[tokio::test]
async fn a_power_cut_takes_only_what_was_not_acknowledged() {
    let store = Arc::new(MemoryStore::default());
    let commit = Arc::new(GroupCommit::start(store.clone()).unwrap());
    let identity = Identity::open(store.clone(), commit.clone(), NODE, DIRECTORY, None).unwrap();
    let mut log = LogStore::new(store.clone(), commit);
    log.save_vote(&Vote::new(4, 2)).await.unwrap();
    log.blocking_append([blank(0), blank(1), blank(2)]).await.unwrap();
    log.truncate_after(Some(log_id(1, 1))).await.unwrap();
    log.purge(log_id(1, 0)).await.unwrap();
    log.save_committed(Some(log_id(1, 1))).await.unwrap();

    let after = Arc::new(store.after_power_cut());
    let commit = Arc::new(GroupCommit::start(after.clone()).unwrap());
    let reopened = Identity::open(after.clone(), commit.clone(), NODE, DIRECTORY, None).unwrap();
    assert_eq!(reopened.raft_id(), identity.raft_id());
    let mut log = LogStore::new(after, commit);
    assert_eq!(log.read_vote().await.unwrap(), Some(Vote::new(4, 2)));
    let state = log.get_log_state().await.unwrap();
    assert_eq!((state.last_purged_log_id, state.last_log_id), (Some(log_id(1, 0)), Some(log_id(1, 1))));
}

/// A forgotten vote could be cast again in the same term, which could elect two leaders.
#[tokio::test]
async fn a_vote_is_on_the_disk_before_it_is_granted() {
    let store = Arc::new(MemoryStore::default());
    let commit = Arc::new(GroupCommit::start(store.clone()).unwrap());
    let mut log = LogStore::new(store.clone(), commit);
    log.save_vote(&Vote::new(4, 2)).await.unwrap();
    let after = Arc::new(store.after_power_cut());
    let commit = Arc::new(GroupCommit::start(after.clone()).unwrap());
    assert_eq!(LogStore::new(after, commit).read_vote().await.unwrap(), Some(Vote::new(4, 2)));
}

#[tokio::test]
async fn the_image_is_rebuilt_from_its_snapshot() {
    let home = tempfile::tempdir().unwrap();
    let image = {
        let mut storage = open(&home);
        let entries = [entry(1, 0, setting(0, "a")), entry(1, 1, setting(0, "stale")), entry(1, 2, setting(1, "b"))];
        let replies = storage.state_machine.apply_entries(entries.into()).await.unwrap();
        let outcomes: Vec<_> = replies
            .iter()
            .map(|reply| match reply {
                Applied::Entry { outcome, version } => (*outcome, *version),
                Applied::Nothing => panic!("these are metadata entries"),
            })
            .collect();
        use raftsman_metadata::EntryOutcome::{Applied as Done, Stale};
        assert_eq!(outcomes, [(Done, 1), (Stale, 1), (Done, 2)]);
        storage.state_machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
        storage.feed.image()
    };
    let mut storage = open(&home);
    assert_eq!(storage.feed.image(), image);
    assert_eq!(storage.state_machine.applied_state().await.unwrap().0, Some(log_id(1, 2)));
}

#[tokio::test]
async fn a_record_of_a_newer_release_stops_the_state_machine() {
    let home = tempfile::tempdir().unwrap();
    let mut storage = open(&home);
    let mut batch = Batch::from_bytes(setting(0, "a").into()).unwrap();
    batch.records[0].record_version = 99;
    let error = storage.state_machine.apply_entries(vec![entry(1, 0, batch.to_bytes().to_vec())]).await.unwrap_err();
    assert!(error.to_string().contains("layout version 99"), "{error}");
}

#[test]
fn a_store_that_is_corrupt_or_not_ours_says_what_to_do() {
    let home = tempfile::tempdir().unwrap();
    drop(open(&home));
    let other_node = Storage::open(home.path(), BrokerId(2), DIRECTORY, None).err().unwrap();
    assert!(matches!(other_node, OpenError::NotOurs { .. }));
    assert!(other_node.to_string().contains("belongs to node.id 1"), "{other_node}");
    let other_directory = Storage::open(home.path(), NODE, DirectoryId(Uuid([8; 16])), None).err().unwrap();
    assert!(other_directory.to_string().contains("belongs to directory id"), "{other_directory}");

    std::fs::write(home.path().join("store/conf"), b"no configuration of sled's").unwrap();
    let corrupt = Storage::open(home.path(), NODE, DIRECTORY, None).err().unwrap();
    assert!(matches!(corrupt, OpenError::Corrupt { .. }), "{corrupt}");
}

#[test]
fn a_shortage_of_space_or_files_is_not_reported_as_corruption() {
    for (code, lacks) in [(28, "make some"), (122, "make some"), (24, "limit"), (23, "limit")] {
        let error = OpenError::of(Path::new("/data"), std::io::Error::from_raw_os_error(code));
        let text = error.to_string();
        assert!(text.contains(lacks) && text.contains("Its contents are intact"), "{text}");
        assert!(!text.contains("backup"), "nobody is to move anything away: {text}");
    }
    let corrupt = OpenError::of(Path::new("/data"), std::io::Error::from_raw_os_error(5));
    assert!(corrupt.to_string().contains("backup"), "{corrupt}");
}

#[test]
fn setup_errors_are_not_reported_as_corruption() {
    use rustix::io::Errno;
    for (errno, remedy) in [(Errno::ACCESS, "chown"), (Errno::ROFS, "read-write"), (Errno::AGAIN, "ulimit -u")] {
        let message = super::OpenError::of("data".as_ref(), errno.into()).to_string();
        assert!(message.contains(remedy) && !message.contains("backup") && !message.contains("away"), "{message}");
    }
}
