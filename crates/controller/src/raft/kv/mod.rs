//! The key-value store that holds the Raft log and vote, abstracted by the trait `MetaStore`. Only `sled_store` uses
//! sled.

mod checksum;
mod corruption;
mod flush_marker;
mod group_commit;
mod memory_store;
mod platform;
mod recovery;
mod sealed;
mod sled_store;

use std::io;
use std::ops::ControlFlow;

pub(super) use checksum::crc32c;
pub(super) use corruption::{corruption, is_corruption, is_unreadable, read_media, unless_corrupt};
pub(super) use group_commit::GroupCommit;
pub use memory_store::MemoryStore;
#[cfg(test)]
pub(super) use sealed::seal_pieces;
pub(super) use sealed::{MAX_VALUE_BYTES, seal, seal_chunks, unseal, unseal_chunk};
pub(super) use sled_store::{Presence, SledStore};

/// One operation in a batch for [`MetaStore::write`].
#[derive(Debug, Clone)]
pub(super) enum Write {
    /// Sets a value of at most [`MAX_VALUE_BYTES`].
    Put(Vec<u8>, Vec<u8>),
    Remove(Vec<u8>),
}

/// The callback that [`MetaStore::scan`] calls with each key and value. It returns whether to continue the scan.
pub(super) type Visit<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>;

/// An ordered map on a disk. There is one writer at a time.
pub(super) trait MetaStore: Send + Sync + 'static {
    fn get(&self, key: &[u8]) -> io::Result<Option<Vec<u8>>>;

    /// Calls `visit` for the entries of `from..to` in order, until it returns `Break`.
    fn scan(&self, from: &[u8], to: &[u8], visit: Visit<'_>) -> io::Result<()>;

    /// Returns the entry with the highest key in `from..to`.
    fn last(&self, from: &[u8], to: &[u8]) -> io::Result<Option<(Vec<u8>, Vec<u8>)>>;

    /// Applies a batch, which readers see immediately. Batches survive a crash atomically and in order. A batch is
    /// durable when the next [`MetaStore::sync`] returns.
    fn write(&self, batch: Vec<Write>) -> io::Result<()>;

    /// Blocks until all earlier writes are durable.
    fn sync(&self) -> io::Result<()>;
}
