//! Runs when a log is opened. If a crash interrupted the swap of compacted segments, finishes or undoes that swap.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::PathBuf;

use raftsman_types::Offset;

use super::partition_files::{base_offset_of, is_replica_file, read_snapshot};
use crate::atomic_file::remove_if_exists;
use crate::compaction::CleanedFiles;
use crate::error::{IoContext, LogError, StorageError};
use crate::fs::{DirectoryEntry, OpenMode};
use crate::scanner::{BatchScanner, CheckDepth, KnownBounds, walk};
use crate::storage::LogStorage;

const BLOCK_BYTES: usize = 256 * 1024;

/// Returns whether a file belongs to an unfinished swap.
pub(super) fn is_unfinished(entry: &DirectoryEntry) -> bool {
    (entry.name.ends_with(".swap") || entry.name.ends_with(".cleaned")) && is_replica_file(entry)
}

/// Swaps in complete `.swap` segments and removes incomplete compaction output, based on a listing of the directory.
/// Call this before reading any other file. Returns the new listing.
///
/// # Errors
/// `CorruptBelowRecoveryPoint` if a `.swap` segment is incomplete and the segments that it replaces are gone, or an I/O
/// error.
pub(super) fn finish_swaps(
    storage: &LogStorage,
    entries: Vec<DirectoryEntry>,
    recovery_point: Offset,
) -> Result<Vec<DirectoryEntry>, LogError> {
    if !entries.iter().any(is_unfinished) {
        return Ok(entries);
    }
    let bases =
        |suffix: &str| -> Vec<Offset> { entries.iter().filter_map(|e| base_offset_of(&e.name, suffix)).collect() };
    let mut logs: BTreeMap<Offset, u64> = BTreeMap::new();
    for entry in &entries {
        logs.extend(base_offset_of(&entry.name, ".log").map(|base| (base, entry.length)));
    }
    // When a compaction produces several segments, Kafka renames them from `.cleaned` to `.swap`, newest first. If a
    // `.cleaned` file remains, the renames were interrupted, so discard the `.swap` files at higher offsets.
    let first_unfinished = bases(".log.cleaned").into_iter().min().unwrap_or(Offset::MAX);
    let announced = bases(".log.swap");
    for base_offset in announced.iter().copied().filter(|base| *base < first_unfinished) {
        let next_base = |end: Offset| logs.keys().chain(&announced).copied().filter(|base| *base >= end).min();
        let ended = match end_of_swap(storage, base_offset)? {
            Ok(end) => ends_where_another_begins(storage, end, next_base(end))?,
            broken => broken,
        };
        let end = match ended {
            Ok(end) => end,
            // Discard the incomplete `.swap` segment. No flushed data is lost: either the segment that it was to
            // replace still exists, or its offsets are above the recovery point (not known to be flushed).
            Err(problem) if logs.contains_key(&base_offset) || base_offset >= recovery_point => {
                tracing::warn!(log = %storage.directory.display(), base_offset, %problem.reason, "removing an incomplete compacted segment");
                continue;
            }
            Err(_)
                if is_emptied_by_kafka(storage, &entries, base_offset, next_base(base_offset.saturating_add(1)))? =>
            {
                base_offset
            }
            Err(InvalidSegment { position, offset, reason }) => {
                let path = swap_path(storage, base_offset);
                return Err(LogError::CorruptBelowRecoveryPoint { path, position, offset, recovery_point, reason });
            }
        };
        for replaced in logs.range(base_offset..end).map(|(base, _)| *base) {
            CleanedFiles { storage, base_offset: replaced }.remove("")?;
        }
        CleanedFiles { storage, base_offset }.rename(".swap", "")?;
        tracing::info!(log = %storage.directory.display(), base_offset, end, "finished replacing segments with a compacted one");
    }
    for entry in storage.list()?.into_iter().filter(is_unfinished) {
        remove_if_exists(&*storage.fs, &storage.directory.join(&entry.name))?;
    }
    storage.sync_directory()?;
    Ok(storage.list()?)
}

/// Returns whether a compacted segment is empty because Kafka's cleaner has kept none of its batches.
fn is_emptied_by_kafka(
    storage: &LogStorage,
    entries: &[DirectoryEntry],
    base_offset: Offset,
    next_base: Option<Offset>,
) -> Result<bool, StorageError> {
    let is_empty = entries.iter().any(|e| e.length == 0 && base_offset_of(&e.name, ".log.swap") == Some(base_offset));
    let Some(next_base) = next_base.filter(|_| is_empty) else { return Ok(false) };
    Ok(read_snapshot(storage, next_base)?.is_some_and(|snapshot| snapshot.seal.is_none()))
}

fn swap_path(storage: &LogStorage, base_offset: Offset) -> PathBuf {
    storage.directory.join(format!("{base_offset:020}.log.swap"))
}

/// Where and why a compacted segment is invalid.
struct InvalidSegment {
    position: u64,
    offset: Offset,
    reason: String,
}

/// Validates a `.log.swap` file. Returns its end offset, or where and why it is invalid.
fn end_of_swap(storage: &LogStorage, base_offset: Offset) -> Result<Result<Offset, InvalidSegment>, LogError> {
    let path = swap_path(storage, base_offset);
    let file = storage.fs.open(&path, OpenMode::Read).context("open", &path)?;
    let length = file.length().context("read", &path)?;
    let mut scanner = BatchScanner::new(&*file, &path, 0, length, BLOCK_BYTES);
    let mut end = base_offset;
    let walked = loop {
        let walked = walk(&mut scanner, KnownBounds::from(end), CheckDepth::Crc, |_, header| {
            end = header.next_offset();
            Ok(ControlFlow::Continue(()))
        })?;
        // The scan stops at a legacy (v0 or v1) message. Skip it and continue: such messages are valid in a `.swap`
        // file, and are converted after the swap.
        let Some(message) = scanner.legacy_message()? else { break walked };
        end = message.offset.saturating_add(1);
        scanner.advance(message.size_in_bytes);
    };
    Ok(match walked.problem {
        // An empty file is invalid, because compaction always keeps at least the header of the last batch.
        None if end == base_offset => {
            Err(InvalidSegment { position: 0, offset: end, reason: "it is empty".to_owned() })
        }
        None => Ok(end),
        Some(problem) => Err(InvalidSegment { position: walked.position, offset: end, reason: problem.to_string() }),
    })
}

/// Checks that a `.swap` segment is complete. Compaction replaces only whole sealed segments, so the next segment must
/// begin at its `end` offset. Kafka's cleaner can leave a gap there, however. A gap is therefore accepted unless the
/// next segment has a producer snapshot that Raftsman wrote.
fn ends_where_another_begins(
    storage: &LogStorage,
    end: Offset,
    next_base: Option<Offset>,
) -> Result<Result<Offset, InvalidSegment>, StorageError> {
    let may_end_here = match next_base {
        Some(next) if next > end => read_snapshot(storage, next)?.is_none_or(|snapshot| snapshot.seal.is_none()),
        next => next.is_some(),
    };
    let broken = || InvalidSegment { position: 0, offset: end, reason: "no segment begins where it ends".to_owned() };
    Ok(if may_end_here { Ok(end) } else { Err(broken()) })
}
