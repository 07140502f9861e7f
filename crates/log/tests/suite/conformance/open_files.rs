//! Tests of many logs with few file descriptors: the limit on open segment files, and the handling of `EMFILE`.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftsman_log::dir::{LogDirectory, MetaProperties};
use raftsman_log::fs::{BoundedFs, FileSystem};
use raftsman_log::sim::{Fault, FaultPlan, FaultTarget, MemoryFs};
use raftsman_log::{AppendError, GroupFlush, Log, LogConfig, LogError, OpenFiles};
use raftsman_types::{BrokerId, LeaderEpoch, Offset, TopicIdPartition};

use super::rig::{NOW, Rig, TOPIC_ID, batch, producer_batch, read_all, small_segments, stored_batch};

const LIMIT: usize = 8;

/// Logs that share a limit on open files.
struct Many {
    memory: MemoryFs,
    files: Arc<OpenFiles>,
    logs: Vec<Log>,
}

impl Many {
    fn new(logs: usize, limit: usize, config: &LogConfig) -> Many {
        let memory = MemoryFs::new();
        memory.create_directories(Path::new("/data")).expect("made");
        memory.sync_directory(Path::new("/")).expect("synced");
        let files = Arc::new(OpenFiles::new(limit));
        let mut many = Many { memory, files, logs: Vec::new() };
        many.logs = (0..logs).map(|i| many.open(i, config)).collect();
        many
    }

    fn open(&self, i: usize, config: &LogConfig) -> Log {
        let fs: Arc<dyn FileSystem> = Arc::new(BoundedFs::new(Arc::new(self.memory.clone()), Arc::clone(&self.files)));
        let path = PathBuf::from(format!("/data/t-{i}"));
        Log::open(fs, path, TOPIC_ID, config.clone(), false, 0, NOW).expect("opened").0
    }

    fn append(&mut self, i: usize) -> Result<Offset, AppendError> {
        let seed = self.logs[i].log_end_offset() + 1_000 * i as i64;
        self.logs[i].append_as_leader(batch(1, seed), LeaderEpoch(0), NOW).map(|info| info.first_offset)
    }

    /// Whether the only segment file of log `i` is open.
    fn is_open(&self, i: usize) -> bool {
        self.memory.open_handles().contains(&PathBuf::from(format!("/data/t-{i}/00000000000000000000.log")))
    }
}

fn no_tail_cache() -> LogConfig {
    LogConfig { tail_cache_bytes: 0, ..LogConfig::default() }
}

#[test]
fn while_files_are_short_only_logs_with_an_unsynced_file_bypass_the_journal() {
    let mut many = Many::new(LIMIT, LIMIT, &LogConfig::default());
    let directory = LogDirectory::open(Arc::new(many.memory.clone()), "/data").expect("opened");
    let identity = MetaProperties {
        cluster_id: Some("c".to_owned()),
        node_id: BrokerId(1),
        directory_id: None,
        has_joined: true,
        handover: None,
    };
    directory.write_meta_properties(&identity).expect("formatted");
    directory.journal().turn(128 << 10).expect("created");
    for i in 0..LIMIT {
        many.append(i).expect("appended");
        let log = &mut many.logs[i];
        log.flush(NOW).expect("flushed");
        log.set_journal(Arc::clone(directory.journal()), TopicIdPartition { topic_id: TOPIC_ID, partition: i as i32 });
        log.defer_writes(i == 0);
        many.append(i).expect("appended");
    }
    assert!(many.files.wants_flush());
    assert!(matches!(many.logs[0].begin_group_flush(), Some(GroupFlush::Journal(_))));
    assert!(matches!(many.logs[1].begin_group_flush(), Some(GroupFlush::Files)));
}

#[test]
fn the_limit_on_open_files_holds_over_many_logs() {
    let config = small_segments();
    let mut many = Many::new(40, LIMIT, &config);
    assert_eq!(many.memory.open_handles().len(), 0, "a log that was only opened has no file open");
    for round in 0..30 {
        for i in 0..40 {
            assert_eq!(many.append(i).unwrap(), round);
            assert!(many.memory.open_handles().len() <= LIMIT, "{:?} are open", many.memory.open_handles());
        }
        if round % 10 == 9 {
            for log in many.logs.iter_mut().step_by(2) {
                log.flush(NOW).unwrap();
            }
        }
    }
    // Segments that were sealed long ago are opened again for reading, and closed again.
    let before: Vec<_> = many.logs.iter().map(read_all).collect();
    assert!(before.iter().all(|batches| batches.len() == 30));
    assert!(many.logs.iter().all(|log| log.segment_count() > 3));
    assert!(many.files.open_count() <= LIMIT && many.files.open_count() == many.memory.open_handles().len());
    for log in &mut many.logs {
        log.flush(NOW).unwrap();
    }
    assert!(!many.files.wants_flush());
    // All flushed batches survive a crash, even if their files were closed between the write and the flush.
    many.memory.crash();
    many.logs.clear();
    assert_eq!((many.files.open_count(), many.memory.open_handles().len()), (0, 0), "a dropped log keeps no file open");
    for (i, before) in before.iter().enumerate() {
        assert_eq!(&read_all(&many.open(i, &config)), before);
    }
}

#[test]
fn the_least_recently_used_file_is_closed_first() {
    let mut many = Many::new(5, 3, &no_tail_cache());
    for i in [0, 1, 2] {
        many.append(i).unwrap();
        many.logs[i].flush(NOW).unwrap();
    }
    // Use log 0 again, so that log 1 has the least recently used file.
    many.append(0).unwrap();
    many.logs[0].flush(NOW).unwrap();
    many.append(3).unwrap();
    assert_eq!([0, 1, 2, 3].map(|i| many.is_open(i)), [true, false, true, true]);
    // Files that need no sync are closed before files with unsynced data.
    many.append(4).unwrap();
    many.append(1).unwrap();
    assert_eq!([0, 1, 2, 3, 4].map(|i| many.is_open(i)), [false, true, false, true, true]);
    assert_eq!(many.files.open_count(), 3);
    assert!(many.files.wants_flush(), "all of them have something to flush");
}

#[test]
fn a_file_in_use_is_not_closed() {
    let mut many = Many::new(6, 2, &no_tail_cache());
    many.append(0).unwrap();
    many.append(1).unwrap();
    let tickets: Vec<_> = many.logs[..2].iter_mut().map(|log| log.begin_flush().unwrap()).collect();
    // The limit is two open files, and both are in use by running flushes. Neither can be closed, so these appends
    // temporarily exceed the limit.
    for i in 2..6 {
        many.append(i).unwrap();
        assert_eq!((many.is_open(0), many.is_open(1)), (true, true));
        assert_eq!(many.files.open_count(), 3, "one more than is allowed, not one for each");
    }
    for (ticket, log) in tickets.into_iter().zip(&mut many.logs) {
        ticket.sync().unwrap();
        assert_eq!(log.complete_flush(ticket).unwrap(), 1);
    }
    many.append(2).unwrap();
    assert_eq!(many.files.open_count(), 2);
}

#[test]
fn a_failed_sync_before_closing_a_file_affects_only_its_log() {
    let mut many = Many::new(3, 1, &no_tail_cache());
    many.append(0).unwrap();
    many.memory.inject(FaultPlan {
        target: FaultTarget::Sync,
        skip: 0,
        fault: Fault::Error(std::io::ErrorKind::StorageFull),
    });
    many.append(1).unwrap();
    assert!(many.logs[0].offline_error().is_none(), "the log has not seen the error yet");
    assert_eq!(read_all(&many.logs[0]).len(), 1);
    // The flush must report the earlier failure, because retrying a failed sync can succeed although data was lost.
    let Err(LogError::Storage(error)) = many.logs[0].flush(NOW) else { panic!("it counts as flushed") };
    assert!(error.to_string().contains("a sync before it was closed failed") && !error.is_transient(), "{error}");
    assert!(many.logs[0].offline_error().is_some());
    assert!(matches!(many.append(0), Err(AppendError::Storage(_))));
    many.logs[1].flush(NOW).unwrap();
    many.append(2).unwrap();
}

/// Simulates a power cut at each disk operation in turn, while a limit of one open file forces constant reopening.
#[test]
fn a_power_cut_keeps_flushed_data_whichever_files_were_closed() {
    let config = small_segments();
    let mut evicted = 0;
    for skip in 0.. {
        let mut many = Many::new(3, 1, &config);
        many.memory.inject(FaultPlan { target: FaultTarget::AnyChange, skip, fault: Fault::PowerCut });
        let (mut flushed, mut cut) = ([0; 3], false);
        for round in 0..12 {
            for (i, flushed) in flushed.iter_mut().enumerate() {
                let unsynced = many.files.wants_flush();
                cut = cut || many.append(i).is_err();
                evicted += u32::from(unsynced && !cut);
                // One log is never flushed, one rarely and one often.
                if !cut && i > 0 && round % (5 - 2 * i) == 0 {
                    match many.logs[i].flush(NOW) {
                        Ok(upto) => *flushed = upto,
                        Err(_) => cut = true,
                    }
                }
            }
        }
        let before: Vec<_> = many.logs.iter().map(Log::log_end_offset).collect();
        many.logs.clear();
        many.memory.crash();
        for i in 0..3 {
            let log = many.open(i, &config);
            let end = log.log_end_offset();
            assert!(end >= flushed[i] && end <= before[i], "{i} after {skip} changes: {end}, {} flushed", flushed[i]);
            assert_eq!(read_all(&log).len() as i64, end, "{i} after {skip} changes");
        }
        if !cut {
            break;
        }
    }
    assert!(evicted > 100, "a file with unsynced bytes was closed only {evicted} times");
}

#[test]
fn opening_other_files_closes_idle_segment_files() {
    let mut many = Many::new(40, 1_000, &small_segments());
    // The process can open far fewer files than the configured limit of 1,000, as if sockets used the rest.
    many.memory.set_handles_max(12);
    for round in 0..10 {
        for i in 0..40 {
            assert_eq!(many.append(i).unwrap(), round);
        }
    }
    for log in &mut many.logs {
        log.flush(NOW).unwrap();
        assert_eq!(read_all(log).len(), 10);
    }
}

/// Repeats an append, and each time makes a different one of its file opens fail. An append opens files to roll a
/// segment, and to write indexes and producer snapshots.
#[test]
fn an_append_without_file_descriptors_changes_nothing() {
    let mut met = 0;
    for files in 0..60 {
        let mut rig = Rig::new(small_segments());
        let next = |n: i32| if n % 3 == 0 { producer_batch(7, 0, n / 3, 1) } else { batch(1, i64::from(n)) };
        rig.log.append_as_leader(next(0), LeaderEpoch(0), NOW).unwrap();
        rig.fs.set_handles_left(files);
        let mut appended = 1;
        while appended < 40 {
            // Every tenth append starts a new epoch, so it also rewrites `leader-epoch-checkpoint`.
            match rig.log.append_as_leader(next(appended), LeaderEpoch(appended / 10), NOW) {
                Ok(info) => assert_eq!(info.first_offset, i64::from(appended)),
                Err(AppendError::Storage(error)) if error.is_out_of_files() => break,
                Err(other) => panic!("with {files} files: {other}"),
            }
            appended += 1;
        }
        met += i32::from(appended < 40);
        assert!(rig.log.offline_error().is_none(), "with {files} files");
        assert_eq!(rig.log.log_end_offset(), i64::from(appended), "with {files} files");
        rig.fs.set_handles_left(u64::MAX);
        assert_eq!(rig.all().len() as i32, appended, "with {files} files");
        let log_bytes: u64 = rig.file_names(".log").iter().map(|name| rig.content(name).len() as u64).sum();
        assert_eq!(log_bytes, rig.log.size_in_bytes(), "with {files} files");
        for n in appended..50 {
            rig.append(next(n), n / 10);
        }
        let all = rig.all();
        rig.fs.kill();
        rig.open_again(false, 0);
        assert_eq!(rig.all(), all, "with {files} files");
    }
    assert!(met > 30, "opening a file failed only {met} times");
}

#[test]
fn a_read_without_file_descriptors_can_be_retried() {
    let mut rig = Rig::new(small_segments());
    rig.append_batches(20, 2);
    rig.restart();
    let end = rig.log.log_end_offset();
    let whole = rig.all();
    // Allow zero or one file to be opened. One is enough for the segment, but not for its index too.
    for files in 0..2 {
        for from in (0..end).step_by(3) {
            rig.fs.set_handles_left(files);
            for waits in [true, false] {
                let read = match waits {
                    true => rig.log.read(from, 300, Offset::MAX, true),
                    false => rig.log.read_without_waiting(from, 300, Offset::MAX, true).map(|read| read.unwrap()),
                };
                match read {
                    Err(error) => assert!(error.is_out_of_files(), "{error}"),
                    Ok(data) => assert!(files > 0 && !data.is_empty()),
                }
            }
            rig.fs.set_handles_left(0);
            assert!(rig.log.offset_for_timestamp(NOW.0).is_err_and(|error| error.is_out_of_files()));
            rig.fs.set_handles_left(u64::MAX);
        }
    }
    assert!(rig.log.offline_error().is_none());
    assert_eq!(rig.all(), whole);
    rig.append_batches(1, 1);
}

/// Repeats a flush, and each time makes a different one of its file opens fail. A flush opens sealed segments, their
/// indexes, `leader-epoch-checkpoint` and the directory.
#[test]
fn a_flush_without_file_descriptors_can_be_retried() {
    let mut met = 0;
    for defers in [false, true] {
        for files in 0..40 {
            let mut rig = if defers { Rig::deferring(small_segments()) } else { Rig::new(small_segments()) };
            rig.append_batches(12, 2);
            rig.log.assign_epoch_start(LeaderEpoch(3), rig.log.log_end_offset()).unwrap();
            let (end, before) = (rig.log.log_end_offset(), rig.log.flushed_offset());
            rig.fs.set_handles_left(files);
            match rig.log.flush(NOW) {
                Ok(flushed) => assert_eq!(flushed, end),
                Err(LogError::Storage(error)) => {
                    assert!(error.is_out_of_files(), "with {files} files: {error}");
                    assert_eq!(rig.log.flushed_offset(), before, "with {files} files");
                    met += 1;
                }
                Err(other) => panic!("with {files} files: {other}"),
            }
            rig.fs.set_handles_left(u64::MAX);
            assert!(rig.log.offline_error().is_none(), "with {files} files");
            rig.append(batch(1, end), 3);
            assert_eq!(rig.log.flush(NOW).unwrap(), end + 1);
            let all = rig.all();
            rig.fs.crash();
            rig.open_again(false, rig.log.recovery_point());
            assert_eq!((rig.all(), rig.log.latest_epoch()), (all, Some(LeaderEpoch(3))), "with {files} files");
        }
    }
    assert!(met > 10, "opening a file failed only {met} times");
}

#[test]
fn a_truncation_starts_only_if_it_can_open_its_files() {
    let mut many = Many::new(1, LIMIT, &small_segments());
    for _ in 0..20 {
        many.append(0).unwrap();
    }
    let whole = read_all(&many.logs[0]);
    many.memory.set_handles_max(0);
    for rejected in [many.logs[0].truncate_to(7).map(|_| ()), many.logs[0].reset_to(3)] {
        let Err(LogError::Storage(error)) = rejected else { panic!("it was begun") };
        assert!(error.is_out_of_files(), "{error}");
    }
    assert!(many.logs[0].offline_error().is_none());
    many.memory.set_handles_max(usize::MAX);
    assert_eq!(read_all(&many.logs[0]), whole);
    // Four file descriptors are enough for a truncation and a reset.
    many.memory.set_handles_max(4);
    assert_eq!(many.logs[0].truncate_to(7).unwrap(), 7);
    many.logs[0].reset_to(3).unwrap();
    assert_eq!(many.append(0).unwrap(), 3);
    many.memory.set_handles_max(usize::MAX);
    assert_eq!(read_all(&many.logs[0]).len(), 1);
}

/// Returns the producer snapshot that a leader sends to a follower whose log starts at offset `at`.
fn handed_over(at: Offset) -> bytes::Bytes {
    let mut leader = Rig::new(LogConfig::default());
    leader.append(producer_batch(9, 0, 0, at as usize - 10), 0);
    leader.append(batch(10, 0), 0);
    leader.log.producers_below(at)
}

/// A follower's empty log starts at offset 102 and receives a batch that begins at 100, so the log is reset to 100.
/// Whichever file fails to open during that reset, the log must keep its producer state or go offline.
#[test]
fn a_restarted_log_keeps_its_producers_without_file_descriptors() {
    let mut met = 0;
    for files in 0..30 {
        for again in [true, false] {
            let mut rig = Rig::new(LogConfig::default());
            rig.append(batch(1, 0), 1);
            rig.log.reset_with_producers(102, &handed_over(102)).unwrap();
            rig.log.assign_epoch_start(LeaderEpoch(2), 102).unwrap();
            rig.log.flush(NOW).unwrap();
            rig.fs.set_handles_left(files);
            let rejected = rig.log.append_as_follower(stored_batch(5, 100, 3), NOW).is_err();
            rig.fs.set_handles_left(u64::MAX);
            met += i32::from(rejected);
            if let Some(error) = rig.log.offline_error() {
                assert!(rejected && error.to_string().contains("part of a change was made"), "{error}");
                continue;
            }
            assert_eq!(rig.log.producer_count(), 1, "with {files} files");
            if again && rejected {
                rig.log.append_as_follower(stored_batch(5, 100, 3), NOW).unwrap();
            }
            if again {
                assert_eq!((rig.log.log_end_offset(), rig.all().len()), (105, 1), "with {files} files");
            }
            rig.log.flush(NOW).unwrap();
            // Test a power cut as well as a kill, because a power cut may restore a removed producer snapshot.
            if again {
                rig.fs.crash()
            } else {
                rig.fs.kill()
            }
            rig.open_again(false, rig.log.recovery_point());
            assert_eq!(rig.log.producer_count(), 1, "with {files} files, tried again: {again}");
        }
    }
    assert!(met > 10, "opening a file failed only {met} times");
}

/// A log with data to flush, whose producer snapshot could not be written for lack of disk space.
fn with_a_snapshot_put_off() -> Rig {
    let with_fault_at = |skip| {
        let mut rig = Rig::new(LogConfig::default());
        let fault = Fault::Error(std::io::ErrorKind::StorageFull);
        rig.fs.inject(FaultPlan { target: FaultTarget::Rename, skip, fault });
        let is_reset = rig.log.reset_with_producers(50, &handed_over(50)).is_ok();
        (is_reset && rig.content(&format!("{:020}.snapshot", 50)).is_empty()).then_some(rig)
    };
    let mut rig = (0..10).find_map(with_fault_at).expect("a fault hits the snapshot");
    rig.append(batch(1, 0), 1);
    rig
}

#[test]
fn a_deferred_snapshot_is_written_once_a_file_can_be_opened() {
    let mut rig = with_a_snapshot_put_off();
    rig.fs.set_handles_left(0);
    let ticket = rig.log.begin_flush().expect("there is something to flush");
    rig.fs.set_handles_left(u64::MAX);
    assert!(rig.log.offline_error().is_none());
    assert!(ticket.sync().is_err(), "a restart would forget the producer");
    assert!(rig.log.complete_flush(ticket).unwrap_err().is_transient());
    assert_eq!(rig.log.flushed_offset(), 50);
    rig.append(batch(1, 1), 1);
    rig.log.flush(NOW).unwrap();
    rig.fs.crash();
    rig.open_again(false, 52);
    assert_eq!((rig.all().len(), rig.log.producer_count()), (2, 1));
}

/// Both `ticket.sync()` and `complete_flush` must report the error, so that everyone waiting for the flush gets it.
#[test]
fn a_snapshot_that_cannot_be_written_fails_the_flush() {
    let mut rig = with_a_snapshot_put_off();
    let fault = Fault::Error(std::io::ErrorKind::Other);
    rig.fs.inject(FaultPlan { target: FaultTarget::Write, skip: 0, fault });
    let ticket = rig.log.begin_flush().expect("there is something to flush");
    assert!(rig.fs.disarm() && ticket.sync().is_err());
    let error = rig.log.complete_flush(ticket).expect_err("it was not done");
    assert!(error.to_string().contains(".snapshot"), "{error}");
    assert!(rig.log.offline_error().is_some());
}
