//! Decodes a log's small files for inspection tools, corrupt files included. Entries are returned
//! as stored: nothing is repaired, dropped or reordered, and only an entry that cannot be decoded
//! at all is an error.

use std::path::Path;

use raftsman_types::{LeaderEpoch, Offset};

use crate::checkpoint::parse_checkpoint;
use crate::error::LogError;
use crate::index::{IndexEntry, OffsetEntry, TimeEntry};

pub use crate::index::{RawAbortedTransaction, raw_aborted_transactions};
pub use crate::producer::{SnapshotEntry, snapshot_entries};

pub const OFFSET_ENTRY_BYTES: usize = OffsetEntry::BYTES;
pub const TIME_ENTRY_BYTES: usize = TimeEntry::BYTES;

/// Returns the complete entries of a segment's `.index`: the last offset of a batch and the batch's position
/// in the `.log`.
pub fn offset_index_entries(bytes: &[u8], base_offset: Offset) -> Vec<(Offset, u32)> {
    let entries = bytes.as_chunks::<OFFSET_ENTRY_BYTES>().0.iter().map(|entry| OffsetEntry::decode(entry));
    entries.map(|entry| (base_offset.saturating_add(i64::from(entry.relative_offset)), entry.position)).collect()
}

/// Returns the complete entries of a segment's `.timeindex`: a timestamp in ms since 1970 and the last offset
/// of the batch that has it.
pub fn time_index_entries(bytes: &[u8], base_offset: Offset) -> Vec<(i64, Offset)> {
    let entries = bytes.as_chunks::<TIME_ENTRY_BYTES>().0.iter().map(|entry| TimeEntry::decode(entry));
    entries.map(|entry| (entry.timestamp, base_offset.saturating_add(i64::from(entry.relative_offset)))).collect()
}

/// Returns the entries of a `leader-epoch-checkpoint`: an epoch and its start offset. `path` is used in the error only.
///
/// # Errors
/// Returns `MalformedFile` if the bytes cannot be parsed.
pub fn leader_epochs(path: &Path, bytes: &[u8]) -> Result<Vec<(LeaderEpoch, Offset)>, LogError> {
    parse_checkpoint(path, bytes, |words| match words {
        [epoch, start] => Some((LeaderEpoch(epoch.parse().ok()?), start.parse().ok()?)),
        _ => None,
    })
}
