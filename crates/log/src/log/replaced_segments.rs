//! Finds segments that compaction has merged into an earlier one, but that exist again. Copying a log directory over an
//! older copy leaves such files, and their records would bring deleted keys back.

use std::ops::ControlFlow;

use raftsman_types::Offset;

use super::partition_files::segment_lengths;
use crate::error::{IoContext, StorageError};
use crate::fs::OpenMode;
use crate::index::{SparseIndex, TimeEntry};
use crate::scanner::{BatchScanner, CheckDepth, KnownBounds, walk};
use crate::segment::Segment;
use crate::storage::LogStorage;

const BLOCK_BYTES: usize = 256 * 1024;

/// Returns the base offsets of the segments that the one at `base_offset` has replaced. That segment must be valid, and
/// end where a later one begins.
pub(super) fn replaced_by(storage: &LogStorage, base_offset: Offset) -> Result<Vec<Offset>, StorageError> {
    let lengths = segment_lengths(storage)?;
    let Some(&length) = lengths.get(&base_offset) else { return Ok(Vec::new()) };
    let path = Segment::log_path(storage, base_offset);
    let file = storage.fs.open(&path, OpenMode::Read).context("open", &path)?;
    let mut scanner = BatchScanner::new(&*file, &path, 0, length, BLOCK_BYTES);
    let mut first = None;
    let mut end = base_offset;
    let mut last_gap = 0;
    let walked = walk(&mut scanner, KnownBounds::from(base_offset), CheckDepth::Crc, |_, header| {
        first.get_or_insert(header.base_offset);
        last_gap = header.base_offset - end;
        end = header.next_offset();
        Ok(ControlFlow::Continue(()))
    })?;
    let covered: Vec<Offset> = lengths.range(base_offset..end).skip(1).map(|(base, _)| *base).collect();
    // Two kinds of corruption look similar: a wrong offset in the last batch, and a later segment under this name.
    // Neither changes the segment's time index, whose last entry then stays below the next segment.
    let indexed = SparseIndex::<TimeEntry>::load(storage, base_offset)?.and_then(|index| index.last().copied());
    let is_confirmed = indexed.map(|entry| base_offset + i64::from(entry.relative_offset)) >= covered.first().copied();
    let may_be_corrupt =
        !is_confirmed && (covered.first() == Some(&(end - last_gap)) || covered.last().copied() == first);
    let is_merged = walked.problem.is_none() && lengths.contains_key(&end) && !may_be_corrupt;
    Ok(if is_merged { covered } else { Vec::new() })
}
