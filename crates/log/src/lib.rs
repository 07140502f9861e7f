//! Stores each partition's log in Kafka's file format: segments, sparse indexes, producer snapshots and the leader
//! epoch checkpoint. Also manages the files that the logs of a log directory share, including the write-ahead journal.
//!
//! The code is synchronous. The broker keeps each [`Log`] behind a lock of its own; shared state, such
//! as the [`Journal`], has internal locks. All I/O goes through [`fs::FileSystem`], so the simulator
//! runs this same code and can cut the power between any two calls.
//!
//! Rules that hold throughout:
//! - The batches are authoritative. Indexes, snapshots and leader epochs are rebuilt from them when
//!   in doubt.
//! - Flushed data is never truncated silently: corruption below the recovery point is reported as
//!   [`LogError::CorruptBelowRecoveryPoint`].
//! - Data from disk is checked before it is returned: CRC, offset and leader epoch of each batch.
//! - A failed write or sync is final. The log returns the same error to every later call, because
//!   only recovery, when the log is opened again, can tell what is on disk.
//! - Recovery reads through the page cache, so it writes what may be unsynced again (see `log::rewriting`).
//! - An idle log holds no open file and almost no memory, once its batches are too old for zero-copy reads.
//!
//! # Rules for changes
//!
//! Each rule prevents a way to lose, duplicate or resurrect records.
//!
//! **Every change completes, has no effect, or takes the log offline.** Truncation, a reset,
//! retention and compaction can all run out of disk space or file descriptors midway.
//!
//! - If one rename fails, the others are undone. If that is impossible, the log goes offline and
//!   the next startup recovers it as after a crash.
//! - Four file descriptors are reserved before a change with several steps.
//! - A temporary file whose fsync fails is discarded. Nothing relies on it before its rename.
//! - Some state may reach the disk only with the next flush: the leader epochs after a truncation, and the producer
//!   state after a reset. If a truncation removes no records, the next append writes the leader epochs.
//!
//! **Journal replay overwrites segment bytes without checking them.** Any operation that puts different bytes at the
//! same positions must first call [`Journal::forget`]: truncation, a reset, compaction, a repair, creating a replica,
//! and promoting a future replica. A log's journal entries are discarded only after an fsync of its segments. The
//! recovery point covers only data that is synced in the segments.
//!
//! **Checkpoint files identify partitions by name and may be older than the log.** After a truncation or reset, the
//! log's `recovery-point-cap` file limits the checkpointed offsets that are trusted. A new log start offset is durable
//! only once the removal of `recovery-point-cap` is synced. A log that is reset to a later offset removes its newest
//! segments first, so that a crash never exposes deleted records.
//!
//! **Compaction leaves no offset gap between two leader epochs**, so the batches determine where each epoch starts.
//! If Kafka or an earlier release has left such a gap, the later epoch is recorded at the start of the gap, because a
//! start offset that is too late would let a former leader keep uncommitted records. Consult [`Log::end_of_gap_at`]
//! before reporting a divergence there. A log that is truncated within a gap ends at its last batch.
//!
//! **A checkpoint entry proves that a replica existed.** The checkpoint is therefore written within 100 ms of a log's
//! first flush. Writing it visits all replicas, so while many logs get their first records, the delay grows to 100 ms
//! per 1,000 replicas on the broker, up to the regular interval of 5 s. The entry of a replica that failed to open
//! stays until the replica is replicated again.
//!
//! # Recovery from inconsistent files
//!
//! `verdict::judge` decides whether a replica's files are intact, are rebuilt, need a repair or are stale.
//!
//! - If two batches conflict, the corrupt batch is the one that follows an offset gap, or the one whose leader epoch
//!   the log never had.
//! - The first segment is the start of the log only if a deletion is recorded (see `log::start_marker`).
//! - A log must reach its flush marker, which records a new segment until the checkpoint does (see `flush_marker`).
//! - An index of aborted transactions is trusted only if a producer snapshot confirms it (see `log::index_checks`).
//! - A journal that may be incomplete or outdated only extends logs, and makes its directory stale.
//! - An offset gap between segments means a lost segment, unless Kafka's compaction may have left the gap. That is
//!   assumed if Kafka wrote the producer snapshot after the gap, or if there is no such snapshot and the preceding
//!   segment is compacted. Raftsman's snapshots are recognized by their trailer (see `producer::snapshot`), which is
//!   never added to a snapshot after such a gap.
//! - An offset index entry may point to a batch before the one that has its offset. When Kafka appends several batches
//!   together, it indexes the position of the first batch with the offset of the last.
//! - A batch after a gap is corrupt if the index has another batch at that position and the following offsets are out
//!   of order.
//! - A `.swap` file is trusted only if its end offset is the base offset of another segment.
//! - Of two overlapping segments, the later one is removed if a third segment begins where the earlier one ends and no
//!   flushed data is affected.
//! - If several batches contradict `leader-epoch-checkpoint`, the batches are trusted: after a
//!   power failure the file may be older than they are.
//! - If only one batch contradicts `leader-epoch-checkpoint`, that batch is corrupt, because no batch is written before
//!   its epoch is in the file.
//! - A segment in a legacy format is recognized by a complete message with a valid checksum, and
//!   converted. An incomplete write that only resembles such a message is truncated.

mod atomic_file;
mod checkpoint;
mod cold_read;
mod compaction;
mod config;
pub mod dir;
mod epoch_cache;
mod epoch_file;
mod error;
mod flush;
mod flush_marker;
pub mod fs;
mod index;
mod journal;
mod log;
mod meta_file;
mod metrics;
mod producer;
pub mod raw;
mod read_buffer;
mod repair;
mod scanner;
mod segment;
pub mod sim;
mod state_file;
mod storage;
mod tail_cache;
mod verdict;

pub use cold_read::ColdRead;
pub use compaction::{
    CleanedGroup, Compaction, CompactionError, CompactionLimits, CompactionPlan, CompactionStats, Stopped, Throttler,
};
pub use config::LogConfig;
pub use error::{AppendError, LogError, ReadError, StorageError, segment_base_offset};
pub use flush::FlushTicket;
pub use fs::OpenFiles;
pub use index::AbortedTransaction;
pub use journal::{Journal, JournalCommit, PendingCommit};
pub use log::{
    AppendInfo, DeletedSegments, GroupFlush, JournalTicket, LOST_PRODUCERS, LargestTimestamp, Log, LogOpening,
    OpeningWork, PreviousShutdown, ProducerWait, ReadData, Recovery, RetentionHold, SEGMENTS_PER_STEP, ScrubVerdict,
    SegmentScan, SegmentScrub, SegmentSpan, SegmentTime, SnapshotDraft, TimestampLookup, Transfer,
};
pub use metrics::DirectoryMetrics;
pub use producer::{ActiveProducer, PRODUCER_BYTES, ProducerBudget, RETRY_WINDOW_MS, TransactionMarker};
pub use raftsman_records::TimestampType;
pub use repair::{
    BatchPage, CopiedRange, PagePosition, QuarantinedSegment, RepairedSegment, SegmentRepair, last_salvageable_batch,
    salvage,
};
pub use state_file::{StateFile, StoredState};
pub use tail_cache::CacheBudget;
