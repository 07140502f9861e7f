//! Tests of zero-copy reads on real files. On a file system without zero-copy support, the tests expect copied data.

use std::fs::{File, OpenOptions};
use std::io::{ErrorKind, Read};
use std::os::fd::AsFd;
use std::os::unix::fs::FileExt;
use std::os::unix::net::UnixStream;
use std::sync::Arc;

use bytes::Bytes;
use raftsman_log::fs::{BoundedFs, IsolatedFs, RealFs, ZeroCopy};
use raftsman_log::{Log, LogConfig, OpenFiles, ReadData, ReadError, Transfer};
use raftsman_records::{BatchBuilder, BatchHeader, Compression, empty_batch, patch_base_offset_and_epoch};
use raftsman_types::{LeaderEpoch, Offset};
use tempfile::TempDir;

use super::compaction::{compact, flush_and_checkpoint};
use super::rig::{NOW, TOPIC_ID};

const ALL: usize = 16 << 20;

struct Rig {
    log: Log,
    files: Arc<OpenFiles>,
    is_supported: bool,
    directory: TempDir,
}

fn batch(bytes: usize, seed: i64) -> Bytes {
    let mut builder = BatchBuilder::new(Compression::None);
    builder.append(NOW.0, Some(b"key"), Some(&vec![seed as u8 + 1; bytes]), &[]);
    builder.build(0, LeaderEpoch::NONE)
}

impl Rig {
    fn on(fs: RealFs, max_pipes: usize) -> Rig {
        Rig::limited(fs, max_pipes, usize::MAX)
    }

    fn limited(fs: RealFs, max_pipes: usize, max_memory_bytes: usize) -> Rig {
        let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("created");
        let zero_copy = Arc::<ZeroCopy>::default();
        zero_copy.enable(max_pipes, max_memory_bytes);
        let files = Arc::new(OpenFiles::new(2));
        let fs = Arc::new(IsolatedFs::new(Arc::new(fs.with_zero_copy(zero_copy))));
        let fs = Arc::new(BoundedFs::new(fs, Arc::clone(&files)));
        let config = LogConfig { segment_bytes: 2_000_000, tail_cache_bytes: 0, compact: true, ..LogConfig::default() };
        let log = Log::open(fs, directory.path().join("t-0"), TOPIC_ID, config, true, 0, NOW).expect("opened").0;
        let is_supported = matches!(rustix::fs::statfs(directory.path()).expect("known").f_type, 0xef53 | 0x5846_5342);
        Rig { log, files, is_supported, directory }
    }

    fn with(sizes: &[usize]) -> Rig {
        let mut rig = Rig::on(RealFs::new(), 64);
        rig.append(sizes);
        rig
    }

    fn append(&mut self, sizes: &[usize]) {
        for size in sizes {
            self.log.append_as_leader(batch(*size, self.log.log_end_offset()), LeaderEpoch(0), NOW).expect("appended");
        }
        flush_and_checkpoint(&mut self.log);
    }

    fn try_read(&self, from: Offset, max_bytes: usize, upto: Offset) -> Result<ReadData, ReadError> {
        loop {
            match self.log.read_for_transfer(from, max_bytes, upto, true, Transfer::ZeroCopy)? {
                Ok(data) => return Ok(data),
                Err(cold) if cold.load() => {}
                Err(_) => return self.log.read(from, max_bytes, upto, true),
            }
        }
    }

    fn read(&self) -> ReadData {
        self.try_read(0, ALL, Offset::MAX).expect("read")
    }

    /// Repeats the read until it is entirely zero-copy. One read may not be enough: after any I/O that went to the
    /// disk, even for file metadata, the log falls back to copying the data for the next read.
    fn pin(&self) -> ReadData {
        let pinned = (0..100).map(|_| self.read()).find(|data| data.chunks.is_empty() == self.is_supported);
        pinned.expect("verified batches are pinned")
    }

    fn copy(&self) -> Vec<u8> {
        self.log.read(0, ALL, Offset::MAX, true).expect("read").chunks.concat()
    }

    fn open_segment(&self) -> File {
        let path = self.directory.path().join("t-0/00000000000000000000.log");
        OpenOptions::new().read(true).write(true).open(path).expect("opened")
    }
}

fn evict(file: &File) {
    file.sync_data().expect("synced");
    #[cfg(target_os = "linux")]
    rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed).expect("evicted");
}

/// Sends `data` through a socket and returns what the client receives. `meanwhile` runs when the first bytes are in the
/// socket and the remaining bytes are still in pipes.
fn receive(data: ReadData, meanwhile: impl FnOnce()) -> Vec<u8> {
    let (broker, mut client) = UnixStream::pair().expect("connected");
    [&broker, &client].iter().for_each(|socket| socket.set_nonblocking(true).expect("set"));
    let mut meanwhile = std::iter::once(meanwhile);
    let mut received = Vec::new();
    for mut part in data.pinned {
        while part.length > 0 {
            part.length -= part.pages.send(broker.as_fd(), part.length).expect("sent");
            meanwhile.by_ref().for_each(|run| run());
            assert_eq!(client.read_to_end(&mut received).expect_err("open").kind(), ErrorKind::WouldBlock);
        }
    }
    meanwhile.for_each(|run| run());
    [received, data.chunks.concat()].concat()
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: zero-copy reads")]
fn zero_copy_returns_the_same_batches_as_a_copy_within_all_limits() {
    let rig = Rig::with(&[100, 30_000, 200_000, 50_000, 10, 70_000, 900_000, 40_000].repeat(2));
    rig.pin();
    for from in 0..16 {
        for (max_bytes, upto) in [(1, 16), (250_000, 16), (1 << 20, 16), (ALL, 16), (ALL, from + 3)] {
            let copied = rig.log.read(from, max_bytes, upto, true).expect("read");
            let data = rig.try_read(from, max_bytes, upto).expect("read");
            assert_eq!((data.next_offset, data.len()), (copied.next_offset, copied.len()));
            assert!(receive(data, || ()) == copied.chunks.concat(), "{from}..{upto} within {max_bytes}");
        }
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: zero-copy reads")]
fn written_batches_stay_pinned_across_a_recovery_snapshot_and_a_roll() {
    // The kernel may evict a page at any time, so try several logs.
    let is_pinned = || {
        let mut rig = Rig::with(&[900_000]);
        let mut draft = rig.log.begin_recovery_snapshot().expect("begun").expect("the log has batches");
        draft.write().expect("written");
        rig.log.install_recovery_snapshot(&mut draft).expect("installed");
        assert!(rig.directory.path().join("t-0/recovery-snapshot").exists());
        rig.append(&[900_000, 900_000]);
        rig.try_read(0, ALL, 1).expect("read").chunks.is_empty() == rig.is_supported
    };
    assert!((0..20).any(|_| is_pinned()));
}

#[test]
fn a_removed_segment_gets_no_recovery_snapshot_and_its_log_stays_online() {
    for is_closed in [false, true] {
        let mut rig = Rig::with(&[200_000]);
        assert!(!is_closed || rig.log.release_files());
        std::fs::remove_file(rig.directory.path().join("t-0/00000000000000000000.log")).expect("removed");
        let mut draft = rig.log.begin_recovery_snapshot().expect("begun").expect("the log has batches");
        draft.write().expect("skipped");
        rig.log.install_recovery_snapshot(&mut draft).expect("the log is online");
        assert!(!rig.directory.path().join("t-0/recovery-snapshot").exists());
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: zero-copy reads")]
fn written_batches_are_pinned_until_their_file_is_closed() {
    // The test needs a log whose first read is zero-copy. The kernel may evict a page at any time and so prevent that,
    // so try several logs.
    let mut rigs = (0..100).map(|_| Rig::with(&[200_000]));
    let mut rig = rigs.find(|rig| rig.read().chunks.is_empty() == rig.is_supported).expect("the first read pins");
    assert_eq!(rig.log.release_cold_files(), !rig.is_supported);
    assert!(rig.log.release_files() && rig.read().pinned.is_empty());
    rig.pin();
    assert!(Rig::with(&[20_000]).log.release_cold_files());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: zero-copy reads")]
fn truncation_and_new_appends_do_not_change_a_response() {
    // Truncate while a zero-copy response is being sent. Depending on the offset, the truncation point is in bytes that
    // are already in the socket, in bytes that are still in a pipe, or in the file's last page.
    for offset in [0, 1, 2, 3] {
        let mut rig = Rig::with(&[10_000, 500_000, 300_000, 10]);
        let expected = rig.copy();
        let received = receive(rig.pin(), || {
            assert_eq!(rig.log.truncate_to(offset).expect("truncated"), offset);
            assert!(expected.starts_with(&rig.copy()));
            rig.append(&[77, 900_000]);
        });
        assert!(received == expected, "truncated at {offset}");
        assert!(receive(rig.pin(), || ()) == rig.copy());
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: zero-copy reads")]
fn sent_pages_release_their_pipe_but_count_up_to_the_end_of_the_file_until_they_are_dropped() {
    let mut rig = Rig::limited(RealFs::new(), 1, 280_000);
    rig.append(&[100_000]);
    let send = || {
        let data = rig.pin();
        let pages = data.pinned.clone();
        assert_eq!(receive(data, || {}), rig.copy());
        pages
    };
    let (first, _second) = (send(), send());
    assert!((0..3).all(|_| rig.read().pinned.is_empty()));
    drop(first);
    send();
}

/// Deferred batches are appended in memory and written at the next flush. A truncation that removes such batches must
/// not write them to the file first, because that write would fail on a full disk.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: zero-copy reads")]
fn truncation_of_pinned_batches_does_not_write_the_deferred_batches_that_it_removes() {
    let written_bytes = || {
        let counters = std::fs::read_to_string("/proc/thread-self/io").expect("read");
        counters.lines().find_map(|line| line.strip_prefix("wchar: ")?.parse::<u64>().ok()).expect("counted")
    };
    let mut rig = Rig::with(&[]);
    let zero_copy = Arc::<ZeroCopy>::default();
    zero_copy.enable(64, usize::MAX);
    // Do not use `IsolatedFs`, so that the log writes on this thread and `written_bytes` counts the writes.
    let fs = Arc::new(BoundedFs::new(Arc::new(RealFs::new().with_zero_copy(zero_copy)), Arc::clone(&rig.files)));
    let config = LogConfig { tail_cache_bytes: 0, ..LogConfig::default() };
    rig.log = Log::open(fs, rig.directory.path().join("t-1"), TOPIC_ID, config, true, 0, NOW).expect("opened").0;
    rig.append(&[10_000, 200_000]);
    let expected = rig.copy();
    let received = receive(rig.pin(), || {
        let before = rig.is_supported.then(written_bytes);
        rig.log.defer_writes(true);
        rig.log.append_as_leader(batch(900_000, 2), LeaderEpoch(0), NOW).expect("appended");
        assert_eq!(rig.log.truncate_to(1).expect("truncated"), 1);
        assert!(before.is_none_or(|before| written_bytes() - before < 900_000));
    });
    assert!(received == expected && expected.starts_with(&rig.copy()));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: zero-copy reads")]
fn eviction_deletion_and_compaction_do_not_change_a_response() {
    let changes: [fn(&mut Rig); 3] = [
        |rig| evict(&rig.open_segment()),
        |rig| rig.log.reset_to(0).expect("reset"),
        |rig| {
            compact(&mut rig.log, NOW);
        },
    ];
    for change in changes {
        let mut rig = Rig::with(&[800_000; 3]);
        let expected = rig.copy();
        assert!(receive(rig.pin(), || change(&mut rig)) == expected);
        assert!(receive(rig.read(), || ()) == rig.copy());
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: zero-copy reads")]
fn a_repair_does_not_change_a_response() {
    let source = Rig::with(&[800_000; 3]);
    let mut rig = Rig::with(&[800_000]);
    let expected = rig.copy();
    let received = receive(rig.pin(), || {
        rig.append(&[800_000; 2]);
        rig.open_segment().write_all_at(b"corrupt", 1_000_000).expect("written");
        let mut repair = rig.log.begin_repair(0, NOW).expect("begun").expect("the segment exists");
        assert!(repair.scan().expect("scanned"));
        while let Some(range) = repair.missing().pop() {
            assert!(repair.fill(&source.log.read_range(range, ALL).expect("read").expect("found")).expect("filled"));
        }
        assert!(rig.log.swap_repaired(&repair, repair.write(NOW).expect("written")).expect("swapped"));
    });
    assert!(received == expected && receive(rig.pin(), || ()) == source.copy());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: zero-copy reads")]
fn batches_are_verified_while_and_after_another_program_has_the_file_open() {
    let mut rig = Rig::with(&[200_000]);
    let other = rig.open_segment();
    assert!((0..3).all(|_| rig.read().pinned.is_empty()));
    other.write_all_at(b"corrupt", 100_000).expect("written");
    drop(other);
    rig.append(&[200_000]);
    assert!(matches!(rig.try_read(0, ALL, 2), Err(ReadError::Corrupt { .. })));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: zero-copy reads")]
fn evicted_batches_are_verified_whoever_reads_them_back() {
    let readers: [fn(&Rig); 3] = [
        |_| (),
        |rig| assert!(rig.log.read(0, ALL, 1, true).is_err()),
        |rig| assert!(rig.open_segment().read_to_end(&mut Vec::new()).is_ok()),
    ];
    for read_back in readers {
        let mut rig = Rig::with(&[]);
        // The log uses inotify to notice when others open its files. Open this handle before that watch exists, so that
        // a write through it goes unnoticed, like real disk corruption.
        let disk = rig.open_segment();
        rig.append(&[200_000]);
        disk.write_all_at(b"corrupt", 100_000).expect("written");
        evict(&disk);
        read_back(&rig);
        assert!(matches!(rig.try_read(0, ALL, 1), Err(ReadError::Corrupt { .. })));
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: zero-copy reads")]
fn batches_that_readahead_has_loaded_are_verified() {
    let mut rig = Rig::with(&[]);
    let disk = rig.open_segment();
    rig.append(&[100_000; 19]);
    disk.write_all_at(b"corrupt", 1_550_000).expect("written");
    evict(&disk);
    for offset in 0..=15 {
        assert_eq!(rig.try_read(offset, 110_000, 19).is_ok(), offset < 15);
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: zero-copy reads")]
fn unread_responses_hold_a_limited_number_of_pipes_and_no_segment_files() {
    let mut rig = Rig::on(RealFs::new(), 2);
    rig.append(&[100_000]);
    let unread = [rig.pin(), rig.pin()];
    assert_eq!(rig.read().chunks.concat(), rig.copy());
    drop(unread);
    let _unread = rig.pin();
    rig.append(&[900_000; 5]);
    assert!(rig.log.segment_count() == 3 && rig.files.open_count() <= 2);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: zero-copy reads")]
fn empty_batches_are_never_pinned() {
    let mut rig = Rig::with(&[200_000]);
    let mut empty = empty_batch(&BatchHeader::parse(&batch(1, 0)).expect("valid")).to_vec();
    patch_base_offset_and_epoch(&mut empty, 1, LeaderEpoch(0));
    rig.log.append_as_follower(empty.clone().into(), NOW).expect("appended");
    rig.append(&[200_000]);
    assert!((0..3).all(|_| rig.read().chunks.concat().windows(empty.len()).any(|bytes| bytes == empty)));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: zero-copy reads")]
fn the_portable_fallback_copies() {
    let mut rig = Rig::on(RealFs::portable(), 64);
    rig.append(&[200_000]);
    assert!(rig.read().chunks.concat() == rig.copy() && rig.log.release_cold_files());
}
