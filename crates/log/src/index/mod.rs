//! A segment's sparse indexes, which map offsets and timestamps to positions. They are only an optimization: if an
//! index is missing or suspect, the batches are scanned or the index is rebuilt from them.

mod entry;
mod sparse;
mod transactions;

pub(crate) use entry::{IndexEntry, OffsetEntry, TimeEntry};
pub(crate) use sparse::SparseIndex;
pub(crate) use transactions::TransactionIndex;
pub use transactions::{AbortedTransaction, RawAbortedTransaction, raw_aborted_transactions};
