//! Compaction (`cleanup.policy=compact`): keeps only the newest record of each key.
//!
//! The decisions are free of I/O: what to compact ([`plan`]), which segments to merge ([`groups`]),
//! and what to keep of a batch ([`retain`], with [`transactions`]). [`pass`] carries out one pass
//! without the log's lock, which is safe because sealed segments do not change. Only swapping in
//! the result needs the log itself (`log::compacting`).

mod cleaned;
mod error;
mod groups;
mod key_offsets;
mod pass;
mod plan;
mod retain;
mod transactions;

pub use cleaned::CleanedGroup;
pub(crate) use cleaned::{CleanedFiles, RenamedFiles};
pub use error::{CompactionError, Stopped};
pub(crate) use pass::SourceSegment;
pub use pass::{Compaction, CompactionStats, Throttler};
pub use plan::CompactionPlan;
pub(crate) use plan::SegmentFacts;

/// Resource limits of a compaction: the broker's `log.cleaner.*` settings.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct CompactionLimits {
    /// `log.cleaner.dedupe.buffer.size` per thread: the most memory used for keys. Keys that do not
    /// fit are compacted in further passes.
    pub dedupe_buffer_bytes: usize,
    /// `log.cleaner.io.buffer.load.factor`: the maximum fill ratio (0 to 1) of the dedupe buffer.
    pub load_factor: f64,
    /// `log.cleaner.io.buffer.size` per thread: how much is read or written at once.
    pub io_buffer_bytes: usize,
    /// Random secret for the hash of the keys, so that clients cannot choose keys that collide.
    pub hash_key: [u8; 16],
}
