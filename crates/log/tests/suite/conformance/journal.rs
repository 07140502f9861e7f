//! Tests of flushes through the journal, with a fault injected at each disk operation in turn. Flushed records must
//! survive, and a journal replay must not restore removed records.

mod bad_blocks;
mod defects;
mod overlap;

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftsman_log::dir::{DirectoryError, LogDirectory, MetaProperties};
use raftsman_log::fs::{FileSystem, OpenMode};
use raftsman_log::sim::{Fault, FaultPlan, FaultTarget, MemoryFs, Survival};
use raftsman_log::{FlushTicket, GroupFlush, JournalTicket, Log, LogConfig, LogError, PendingCommit};
use raftsman_types::{BrokerId, LeaderEpoch, Offset, TopicIdPartition};

use super::compaction::{compacted, keyed, limits, pass};
use super::rig::{NOW, TOPIC_ID, read_all};

const DATA: &str = "/data";
const GENERATION: u64 = 7;
const JOURNAL_BYTES: u64 = 128 << 10;
/// Every second record has this key, so that compaction has something to remove.
const REPEATED_KEY: &str = "repeated";

type Outcome = Result<(), Box<dyn std::error::Error>>;
type Step = fn(&mut World) -> Outcome;

struct Replica {
    at: TopicIdPartition,
    log: Log,
    /// The key and value of each record that the log may have.
    written: BTreeMap<Offset, (String, String)>,
    /// The records in this range must survive.
    flushed: std::ops::Range<Offset>,
    checkpointed: Offset,
}

/// A group commit that has begun.
type Round = (Vec<Option<Ticket>>, PendingCommit);

enum Ticket {
    Journal(JournalTicket),
    Files(Box<FlushTicket>),
}

fn begin_flush(log: &mut Log) -> Option<Ticket> {
    match log.begin_group_flush()? {
        GroupFlush::Journal(ticket) => Some(Ticket::Journal(ticket)),
        GroupFlush::Files => log.begin_flush().map(Box::new).map(Ticket::Files),
    }
}

struct World {
    fs: MemoryFs,
    files: LogDirectory,
    replicas: Vec<Replica>,
    records: usize,
    journalled_flushes: usize,
}

fn open_log(files: &LogDirectory, partition: i32, recovery_point: Offset) -> Result<Log, LogError> {
    // Partition 0 has no tail cache and partition 1 has one, so that the journal gets batches from both a segment and a
    // tail cache.
    let config = LogConfig { segment_bytes: 900, tail_cache_bytes: partition as usize * 4096, ..compacted() };
    let (fs, path) = (Arc::clone(files.file_system()), files.partition_path("t", partition));
    let (mut log, _) = Log::open(fs, path, TOPIC_ID, config, false, recovery_point, NOW)?;
    log.set_journal(Arc::clone(files.journal()), TopicIdPartition { topic_id: TOPIC_ID, partition });
    log.defer_writes(true);
    Ok(log)
}

fn identity() -> MetaProperties {
    MetaProperties {
        cluster_id: Some("c".to_owned()),
        node_id: BrokerId(1),
        directory_id: None,
        has_joined: true,
        handover: None,
    }
}

fn replay(fs: &MemoryFs) -> Result<LogDirectory, DirectoryError> {
    let files = LogDirectory::open(Arc::new(fs.clone()), DATA)?;
    files.replay_journal(&files.partitions()?)?;
    Ok(files)
}

fn content(fs: &MemoryFs, path: &Path) -> Vec<u8> {
    let file = fs.open(path, OpenMode::Read).expect("it exists");
    let mut bytes = vec![0; file.length().expect("a length") as usize];
    file.read_at(&mut bytes, 0).expect("read");
    bytes
}

fn journal_files(fs: &MemoryFs) -> Vec<PathBuf> {
    let names = fs.list(Path::new(DATA)).expect("a listing").into_iter().map(|entry| entry.name);
    names.filter(|name| name.starts_with("raftsman-journal-")).map(|name| Path::new(DATA).join(name)).collect()
}

/// Whether `meta.properties` has a plain `version=1`, without the `+journal` suffix. Only then do Kafka and releases
/// without a journal accept the directory.
fn has_known_version(fs: &MemoryFs) -> bool {
    content(fs, Path::new("/data/meta.properties")).starts_with(b"version=1\n")
}

impl World {
    fn new() -> World {
        let fs = MemoryFs::new();
        let files = LogDirectory::open(Arc::new(fs.clone()), DATA).expect("opened");
        files.write_meta_properties(&identity()).expect("formatted");
        files.write_generation(GENERATION).expect("written");
        let replica = |partition| Replica {
            at: TopicIdPartition { topic_id: TOPIC_ID, partition },
            log: open_log(&files, partition, 0).expect("created"),
            written: BTreeMap::new(),
            flushed: 0..0,
            checkpointed: 0,
        };
        let replicas = vec![replica(0), replica(1)];
        World { fs, files, replicas, records: 0, journalled_flushes: 0 }
    }

    /// Creates two logs. Each has one record in its segment file, and three more records in three journal frames.
    fn journalled() -> World {
        let mut world = World::new();
        world.turn().and_then(|()| world.produce(4)).expect("nothing fails");
        assert_eq!(world.journalled_flushes, 6);
        world
    }

    fn append(&mut self) -> Outcome {
        for replica in &mut self.replicas {
            self.records += 1;
            let (end, value) = (replica.log.log_end_offset(), "v".repeat(self.records % 7) + &self.records.to_string());
            let key = if end % 2 == 0 { value.clone() } else { REPEATED_KEY.to_owned() };
            let batch = keyed(&[(&key, Some(&value))]);
            replica.written.insert(end, (key, value));
            replica.log.append_as_leader(batch, LeaderEpoch(0), NOW)?;
        }
        Ok(())
    }

    fn produce(&mut self, rounds: usize) -> Outcome {
        (0..rounds).try_for_each(|_| self.append().and_then(|()| self.flush_around(|_| Ok(()))))
    }

    /// Runs one group commit. The step `between` runs after the flushes begin and before the journal is written.
    fn flush_around(&mut self, between: Step) -> Outcome {
        let tickets: Vec<_> = self.replicas.iter_mut().map(|replica| begin_flush(&mut replica.log)).collect();
        between(self)?;
        self.finish_round((tickets, self.files.journal().begin_commit()))
    }

    fn begin_round(&mut self) -> Round {
        let tickets = self.replicas.iter_mut().map(|replica| begin_flush(&mut replica.log)).collect();
        (tickets, self.files.journal().begin_commit())
    }

    /// Runs three overlapping group commits, and finishes the newest first.
    fn produce_out_of_order(&mut self) -> Outcome {
        let rounds: Vec<_> = (0..3).map(|_| self.append().map(|()| self.begin_round())).collect();
        rounds.into_iter().rev().try_for_each(|round| self.finish_round(round?))
    }

    fn finish_round(&mut self, (tickets, commit): Round) -> Outcome {
        let commit = self.files.journal().finish_commit(commit)?;
        for (replica, ticket) in self.replicas.iter_mut().zip(tickets) {
            replica.flushed.end = match ticket {
                Some(Ticket::Journal(ticket)) => {
                    self.journalled_flushes += 1;
                    replica.log.complete_journalled(ticket, &commit)?
                }
                Some(Ticket::Files(ticket)) => {
                    let _kept = ticket.sync();
                    replica.log.complete_flush(*ticket)?
                }
                None => replica.log.flushed_offset(),
            };
        }
        Ok(())
    }

    fn turn(&mut self) -> Outcome {
        for at in self.files.journal().turn(JOURNAL_BYTES)? {
            self.replicas[at.partition as usize].log.flush(NOW)?;
        }
        Ok(self.files.journal().release()?)
    }

    /// Truncates the first log to `offset`, which may be below the log start offset.
    fn cut(&mut self, offset: Offset) -> Outcome {
        let replica = &mut self.replicas[0];
        let before = replica.flushed.clone();
        replica.flushed.end = offset.min(before.end);
        let cut = replica.log.truncate_to(offset);
        match &cut {
            Ok(_) => drop(replica.written.split_off(&offset)),
            Err(error) if error.is_transient() => replica.flushed = before,
            Err(_) => {}
        }
        Ok(cut.map(drop)?)
    }

    fn cut_last(&mut self, records: Offset) -> Outcome {
        self.cut((self.replicas[0].log.log_end_offset() - records).max(0))
    }

    fn delete_records(&mut self) -> Outcome {
        let replica = &mut self.replicas[0];
        replica.flushed.start = replica.log.flushed_offset();
        Ok(replica.log.advance_log_start_offset(replica.flushed.start, NOW)?)
    }

    fn compact(&mut self) -> Outcome {
        let replica = &mut self.replicas[1];
        replica.checkpointed = replica.log.flush(NOW)?;
        replica.log.on_recovery_point_checkpointed(replica.checkpointed)?;
        pass(&mut replica.log, limits(), NOW)?;
        Ok(())
    }

    /// Runs all steps and returns how many failed. Continues after a failure, as a broker does on a full disk.
    fn live(&mut self) -> usize {
        let steps: [Step; 22] = [
            |world| world.produce(1),
            World::turn,
            |world| world.produce(5),
            World::produce_out_of_order,
            |world| world.cut_last(3),
            |world| world.produce(1),
            // Start a new journal file, but keep the older one. The truncation below invalidates entries in the older
            // file, but is recorded only in the new file.
            |world| Ok(world.files.journal().turn(JOURNAL_BYTES).map(drop)?),
            |world| world.append().and_then(|()| world.flush_around(|world| world.cut_last(2))),
            |world| world.produce(2),
            World::turn,
            |world| world.produce(6),
            World::compact,
            |world| world.produce(2),
            World::turn,
            World::delete_records,
            |world| world.produce(3),
            |world| world.cut(0).map(|()| world.replicas[0].flushed = 0..0),
            // Produce more records than fit into one journal file.
            |world| world.produce(15),
            World::turn,
            World::turn,
            |world| world.produce(2),
            World::produce_out_of_order,
        ];
        steps.into_iter().filter(|step| step(self).is_err()).count()
    }

    /// Reopens the logs after a crash and checks their records. The first journal replay is itself interrupted by a
    /// power cut after `replay_changes` disk operations.
    fn verify(self, replay_changes: u64, what: &str) {
        let World { fs, files, replicas, .. } = self;
        drop(files);
        let is_marked = !has_known_version(&fs);
        fs.inject(FaultPlan { target: FaultTarget::AnyChange, skip: replay_changes, fault: Fault::PowerCut });
        drop(replay(&fs));
        fs.crash();
        let files = replay(&fs).unwrap_or_else(|error| panic!("{what}: {error}"));
        assert!(has_known_version(&fs) && journal_files(&fs).is_empty(), "{what}: the journal is left");
        assert_eq!(files.read_generation().expect("read"), GENERATION, "{what}: an intact journal is distrusted");
        drop(files);
        fs.crash();
        let files = replay(&fs).expect("there is no journal");
        for Replica { at, log, written, flushed, checkpointed } in replicas {
            assert!(is_marked || log.recovery_point() == log.flushed_offset(), "{what}: no mark");
            let log = open_log(&files, at.partition, checkpointed).unwrap_or_else(|error| panic!("{what}: {error}"));
            let mut found = BTreeMap::new();
            for record in read_all(&log).iter().flat_map(|batch| batch.records()) {
                let record = record.expect("readable");
                let value = String::from_utf8(record.value.expect("a value").to_vec()).expect("text");
                assert_eq!(Some(&value), written.get(&record.offset).map(|(_, value)| value), "{what}: {at}");
                found.insert(record.offset, value);
            }
            let mut due = written.iter().filter(|(offset, (key, _))| flushed.contains(offset) && key != REPEATED_KEY);
            assert_eq!(due.find(|(offset, _)| !found.contains_key(offset)), None, "{what}: {at} has lost a record");
            assert!(log.log_end_offset() >= flushed.end, "{what}: {at} ends early");
        }
    }
}

fn at_every_change(fault: Fault, survivals: &[Option<Survival>]) {
    for skip in 0.. {
        let mut world = World::new();
        world.fs.inject(FaultPlan { target: FaultTarget::AnyChange, skip, fault });
        let failures = world.live();
        let (has_struck, survival) = (world.fs.disarm(), survivals[skip as usize % survivals.len()]);
        let journalled_flushes = world.journalled_flushes;
        match survival {
            Some(survival) => world.fs.crash_with(|_| survival),
            None => world.fs.kill(),
        }
        world.verify(skip % 11, &format!("{fault:?} after {skip} changes, {survival:?}"));
        if !has_struck {
            assert!(failures == 0 && skip > 200 && journalled_flushes > 40, "{failures} {skip} {journalled_flushes}");
            return;
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_power_cut_at_every_change_loses_nothing() {
    at_every_change(Fault::PowerCut, &[Some(Survival::Lost)]);
}

#[test]
#[ignore = "slow"]
fn a_torn_write_or_a_kill_at_every_change_loses_nothing() {
    let torn = [20, 60, 150].map(|bytes| Some(Survival::Prefix(bytes)));
    at_every_change(Fault::PowerCut, &[None, torn[0], torn[1], Some(Survival::Zeros), torn[2]]);
}

#[test]
#[ignore = "slow"]
fn a_full_disk_or_a_failed_write_at_every_change_loses_nothing() {
    at_every_change(Fault::Error(ErrorKind::StorageFull), &[Some(Survival::Lost), None]);
    at_every_change(Fault::TornWrite(50), &[Some(Survival::Lost), None]);
}

#[test]
#[ignore = "slow"]
fn a_restart_after_each_failed_sync_counts_only_records_on_the_disk_as_flushed() {
    for skip in 0.. {
        let mut world = World::new();
        let fault = Fault::ErrorFromHere(ErrorKind::Other);
        world.fs.inject(FaultPlan { target: FaultTarget::Sync, skip, fault });
        world.live();
        if !world.fs.disarm() {
            return assert!(skip > 100, "{skip}");
        }
        // A sync of the first replay fails too.
        world.fs.kill();
        world.fs.inject(FaultPlan { target: FaultTarget::Sync, skip: skip % 7, fault });
        drop(replay(&world.fs));
        world.fs.kill();
        world.files = replay(&world.fs).expect("replayed");
        for replica in &mut world.replicas {
            replica.log = open_log(&world.files, replica.at.partition, replica.checkpointed).expect("opened");
            replica.flushed.end = replica.flushed.end.max(replica.log.flushed_offset());
        }
        world.fs.crash();
        world.verify(0, &format!("after {skip} syncs"));
    }
}

#[test]
fn a_replay_leaves_a_compacted_segment_alone() {
    let mut world = World::journalled();
    world.produce(9).and_then(|()| world.compact()).and_then(|()| world.produce(1)).expect("nothing fails");
    assert!(world.replicas[1].log.compacted_upto() > 0);
    let segment = Path::new("/data/t-1/00000000000000000000.log");
    let compacted = content(&world.fs, segment);
    world.fs.crash();
    replay(&world.fs).expect("replayed");
    assert_eq!(content(&world.fs, segment), compacted);
}

#[test]
fn a_flush_of_many_logs_is_one_write_and_one_sync() {
    let mut world = World::journalled();
    let before = world.fs.changes();
    world.produce(1).expect("flushed");
    assert_eq!(world.fs.changes() - before, 2);
    let log = &world.replicas[1].log;
    assert_eq!((log.recovery_point(), log.flushed_offset(), log.written_offset()), (1, 5, 5));
}

#[test]
fn a_large_append_is_written_only_to_its_segment() {
    let mut world = World::journalled();
    let log = &mut world.replicas[1].log;
    log.set_config(LogConfig::default());
    log.append_as_leader(keyed(&[("large", Some(&"v".repeat(80 << 10)))]), LeaderEpoch(0), NOW).expect("appended");
    assert!(matches!(log.begin_group_flush(), Some(GroupFlush::Files)));
}

#[test]
fn a_failed_write_of_the_journal_is_final() {
    let mut world = World::journalled();
    world.fs.inject(FaultPlan { target: FaultTarget::Sync, skip: 0, fault: Fault::Error(ErrorKind::Other) });
    world.produce(1).expect_err("the sync fails");
    world.files.journal().commit().expect_err("a second sync proves nothing");
}

#[test]
fn a_failed_sync_fails_every_flush_that_is_under_way() {
    let mut world = World::journalled();
    let log = &mut world.replicas[0].log;
    let [first, second] = [(); 2].map(|()| log.begin_flush().expect("the segment is not synced"));
    first.begin();
    world.fs.fail_write_back(Path::new("/data/t-0/00000000000000000000.log")).expect("it exists");
    assert!(first.sync().is_err() && second.sync().is_err());
}

#[test]
fn a_copy_counts_no_more_than_the_original_has_synced_until_its_name_is_durable() {
    let mut world = World::journalled();
    let [original, copy] = &mut world.replicas[..] else { panic!("there are two") };
    copy.log.flush(NOW).expect("flushed");
    copy.log.take_over(&original.log, world.files.partition_path("t", 2)).expect("it is as long");
    assert_eq!(copy.log.flushed_offset(), 1);
    assert_eq!(copy.log.flush(NOW).expect("flushed"), 4);
}

#[test]
fn the_mark_stays_until_the_journal_is_removed() {
    let mut world = World::journalled();
    world.files.write_meta_properties(&identity()).expect("written");
    assert!(!has_known_version(&world.fs));
    assert_eq!(world.files.read_meta_properties().expect("we know the mark"), Some(identity()));
    world.replicas.iter_mut().for_each(|replica| replica.log.close(NOW).expect("closed"));
    world.files.journal().remove().expect("removed");
    assert!(has_known_version(&world.fs) && journal_files(&world.fs).is_empty());
}

#[test]
fn a_replay_on_a_full_disk_takes_its_space_from_the_journal_or_asks_for_some() {
    let world = World::journalled();
    world.fs.crash();
    let taken = || u64::MAX - 1 - world.fs.space(Path::new(DATA)).expect("measured").free;
    world.fs.set_capacity(Some(u64::MAX - 1));
    let before = taken();
    world.fs.set_capacity(Some(before - JOURNAL_BYTES));
    let error = replay(&world.fs).expect_err("nothing is free").to_string();
    assert!(error.contains("do not remove the files raftsman-journal-*"), "{error}");
    world.fs.set_capacity(Some(before));
    world.verify(0, "the journal has given back its unused part");
}

#[test]
fn the_files_grow_when_they_are_crowded_and_the_disk_has_space() {
    for (free, grown) in [(40 << 20, 1 << 20), (200 << 20, 3 << 20)] {
        let mut world = World::new();
        world.fs.set_capacity(Some(free));
        world.replicas.iter_mut().for_each(|replica| replica.log.set_config(LogConfig::default()));
        let journal = Arc::clone(world.files.journal());
        journal.turn(6 << 20).expect("created");
        while !journal.is_crowded() {
            world.produce(1).expect("flushed");
        }
        journal.turn(6 << 20).and_then(|_| journal.release()).expect("turned");
        let sizes: Vec<usize> = journal_files(&world.fs).iter().map(|path| content(&world.fs, path).len()).collect();
        assert_eq!(sizes, [1 << 20, grown]);
    }
}

#[test]
fn flushes_go_through_the_journal_on_a_real_disk() {
    let place = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory");
    let open = || LogDirectory::open(Arc::new(raftsman_log::fs::RealFs::new()), place.path()).expect("opened");
    let files = open();
    files.journal().turn(JOURNAL_BYTES).expect("created");
    let mut log = open_log(&files, 1, 0).expect("created");
    for value in ["in the segment", "in the journal"] {
        log.flush(NOW).expect("flushed");
        log.append_as_leader(keyed(&[(value, Some(value))]), LeaderEpoch(0), NOW).expect("appended");
    }
    assert!(matches!(log.begin_group_flush(), Some(GroupFlush::Journal(_))));
    files.journal().commit().expect("written");
    drop((log, files));
    let files = open();
    assert!(files.replay_journal(&files.partitions().expect("listed")).expect("replayed").bytes > 0);
    assert_eq!(open_log(&files, 1, 0).expect("opened").log_end_offset(), 2);
}
