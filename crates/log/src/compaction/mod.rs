//! Compaction (`cleanup.policy=compact`): keeps only the newest record of each key.
//!
//! These modules make the decisions and do no I/O: [`plan`] chooses what to compact, [`groups`] which segments to
//! merge, and [`retain`] and [`transactions`] which records to keep. [`pass`] runs one compaction pass without the
//! log's lock, which is safe because sealed (inactive) segments do not change. Only swapping in the compacted segments
//! needs the lock (`log::compacting`).

mod cleaned;
mod error;
mod gaps;
mod groups;
mod key_offsets;
mod pass;
mod plan;
mod retain;
mod transactions;

pub use cleaned::CleanedGroup;
pub(crate) use cleaned::{CleanedFiles, RenamedFiles};
pub use error::{CompactionError, Stopped};
pub(crate) use gaps::{HarmlessGaps, gap_of};
pub(crate) use pass::SourceSegment;
pub use pass::{Compaction, CompactionStats, Throttler};
pub use plan::CompactionPlan;
pub(crate) use plan::SegmentFacts;

/// Resource limits of a compaction: the broker's `log.cleaner.*` settings.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct CompactionLimits {
    /// `log.cleaner.dedupe.buffer.size` per thread: the memory limit of the offset map. Keys that do not fit are
    /// compacted in further passes.
    pub dedupe_buffer_bytes: usize,
    /// `log.cleaner.io.buffer.load.factor`: the maximum fill ratio (0 to 1) of the dedupe buffer.
    pub load_factor: f64,
    /// `log.cleaner.io.buffer.size` per thread: the number of bytes per file read or write.
    pub io_buffer_bytes: usize,
    /// Random secret for the hash of the keys, so that clients cannot choose keys that collide.
    pub hash_key: [u8; 16],
}
