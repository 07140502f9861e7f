//! The state of idempotent and transactional producers (KIP-98). For each producer, it holds the last five batches, to
//! detect duplicate and out-of-order sequence numbers, and the first offset of the open transaction.

mod active;
mod age;
mod budget;
mod entry;
mod marker;
mod snapshot;
mod state;
mod table;
mod unreplicated;

pub use active::ActiveProducer;
pub(crate) use age::{Backlog, WriteTimes};
pub use budget::{PRODUCER_BYTES, ProducerBudget, RETRY_WINDOW_MS};
pub(crate) use entry::NOT_SEEN;
pub use marker::TransactionMarker;
pub(crate) use snapshot::{ProducerSnapshot, TransactionSeal, decode_snapshot, encode_snapshot, without_trailer};
pub use snapshot::{SnapshotEntry, snapshot_entries};
pub(crate) use state::{CompletedTransaction, LastBatches, ProducerState, SequenceCheck};
