//! One partition's log in Kafka's file format: segments, sparse indexes, producer snapshots and the
//! leader epoch checkpoint; and the shared files of a log directory, with its journal.
//!
//! The code is synchronous. The broker keeps each [`Log`] behind a lock of its own; what logs share,
//! such as the [`Journal`], locks itself. All I/O goes through [`fs::FileSystem`], so the simulator runs this same code and can cut
//! the power between any two calls.
//!
//! Rules that hold throughout:
//! - The batches are authoritative. Indexes, snapshots and leader epochs are rebuilt from them when
//!   in doubt.
//! - Flushed data is never truncated silently: damage below the recovery point is an error of its
//!   own.
//! - Data from disk is checked before it is returned: CRC, offset and leader epoch of each batch.
//! - A failed write or sync is final. The log returns the same error to every later call, because
//!   only recovery, when the log is opened again, can tell what is on disk.
//! - An idle log holds no open file and almost no memory.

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
pub mod fs;
mod index;
mod journal;
mod log;
mod meta_file;
mod metrics;
mod producer;
pub mod raw;
mod read_buffer;
mod scanner;
mod segment;
pub mod sim;
mod storage;
mod tail_cache;

pub use cold_read::ColdRead;
pub use compaction::{
    CleanedGroup, Compaction, CompactionError, CompactionLimits, CompactionPlan, CompactionStats, Stopped, Throttler,
};
pub use config::LogConfig;
pub use error::{AppendError, LogError, ReadError, StorageError};
pub use flush::FlushTicket;
pub use fs::OpenFiles;
pub use index::AbortedTransaction;
pub use journal::{Journal, JournalCommit};
pub use log::{
    AppendInfo, DeletedSegments, GroupTicket, JournalTicket, Log, LogOpening, OpeningWork, PreviousShutdown, ReadData,
    Recovery, SegmentSpan, SegmentTime, TimestampLookup,
};
pub use metrics::DirectoryMetrics;
pub use producer::{ActiveProducer, TransactionMarker};
pub use raftsman_records::TimestampType;
pub use tail_cache::CacheBudget;
