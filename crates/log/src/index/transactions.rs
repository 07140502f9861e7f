use std::io::{self, ErrorKind};
use std::ops::ControlFlow;
use std::path::PathBuf;

use bytes::{Buf, BufMut};
use raftsman_records::crc32c;
use raftsman_types::{Offset, ProducerId};

use crate::atomic_file::{read_rebuildable, remove_if_exists, write_renamed};
use crate::error::{IoContext, StorageError};
use crate::fs::{File, OpenMode, read_full_at};
use crate::producer::TransactionSeal;
use crate::storage::LogStorage;

const VERSION: i16 = 0;
const ENTRY_BYTES: usize = 34;
/// The number of entries that are read and checksummed together.
const BLOCK_ENTRIES: usize = 512;

/// An aborted transaction in one partition. Fetch responses list these, so that `read_committed` consumers can skip the
/// aborted records (KIP-98).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AbortedTransaction {
    pub producer_id: ProducerId,
    pub first_offset: Offset,
    /// The offset of the abort marker.
    pub last_offset: Offset,
    /// The log's last stable offset right after the abort marker was appended. All transactions later in the index
    /// begin at or after this offset, which lets a search stop early.
    pub last_stable_offset: Offset,
}

impl AbortedTransaction {
    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&VERSION.to_be_bytes());
        for field in [self.producer_id.0, self.first_offset, self.last_offset, self.last_stable_offset] {
            out.extend_from_slice(&field.to_be_bytes());
        }
    }

    /// Decodes an entry. Returns `None` for an unknown version, or an entry that contradicts itself or its segment.
    fn decode(bytes: &[u8; ENTRY_BYTES], base_offset: Offset) -> Option<AbortedTransaction> {
        let RawAbortedTransaction { version, entry } = RawAbortedTransaction::decode(bytes);
        let sane = (0..=entry.last_offset).contains(&entry.first_offset) && entry.last_offset >= base_offset;
        (version == VERSION && sane).then_some(entry)
    }
}

/// An entry of a `.txnindex` file as stored, without validation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RawAbortedTransaction {
    /// The version of the entry's format; 0 is the only one.
    pub version: i16,
    /// The decoded fields. They are meaningful only if `version` is 0.
    pub entry: AbortedTransaction,
}

impl RawAbortedTransaction {
    fn decode(bytes: &[u8; ENTRY_BYTES]) -> RawAbortedTransaction {
        let field = |at: usize| i64::from_be_bytes(std::array::from_fn(|i| bytes[at + i]));
        let entry = AbortedTransaction {
            producer_id: ProducerId(field(2)),
            first_offset: field(10),
            last_offset: field(18),
            last_stable_offset: field(26),
        };
        RawAbortedTransaction { version: i16::from_be_bytes([bytes[0], bytes[1]]), entry }
    }
}

/// Returns the complete entries of a `.txnindex` file, and the number of trailing bytes that form no complete entry.
pub fn raw_aborted_transactions(bytes: &[u8]) -> (Vec<RawAbortedTransaction>, usize) {
    let (entries, rest) = bytes.as_chunks::<ENTRY_BYTES>();
    (entries.iter().map(RawAbortedTransaction::decode).collect(), rest.len())
}

/// The aborted transactions whose markers are in one segment, in the order of the markers. Most segments have no
/// aborted transactions and therefore no index file.
#[derive(Debug, Clone, Default)]
pub(crate) struct TransactionIndex {
    persisted: usize,
    blocks: Vec<Block>,
    pending: Vec<AbortedTransaction>,
}

/// An in-memory checksum of up to [`BLOCK_ENTRIES`] entries of the index file, which stores no checksums. An undetected
/// corrupt entry could expose aborted records to consumers, or make compaction remove committed records.
#[derive(Debug, Clone, Copy, Default)]
struct Block {
    /// The offset of the abort marker of the block's last entry.
    last_offset: Offset,
    checksum: u32,
}

/// Returns the sum of the entries' CRCs. A sum can be updated incrementally when an entry is appended.
fn checksum(bytes: &[u8]) -> u32 {
    bytes.chunks(ENTRY_BYTES).map(crc32c).fold(0, u32::wrapping_add)
}

fn encode(entries: &[AbortedTransaction]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(entries.len() * ENTRY_BYTES);
    entries.iter().for_each(|entry| entry.encode(&mut bytes));
    bytes
}

/// Parses a segment's index file. Returns `None` if it is invalid. A missing file means no entries.
pub(crate) fn parse_transaction_index(bytes: &[u8], base_offset: Offset) -> Option<Vec<AbortedTransaction>> {
    let (entries, rest) = bytes.as_chunks::<ENTRY_BYTES>();
    let entries: Vec<_> = entries.iter().map(|e| AbortedTransaction::decode(e, base_offset)).collect::<Option<_>>()?;
    let rising = entries.windows(2).all(|pair| pair[0].last_offset < pair[1].last_offset);
    (rest.is_empty() && rising).then_some(entries)
}

fn corrupt() -> io::Error {
    io::Error::new(ErrorKind::InvalidData, "it is corrupt")
}

impl TransactionIndex {
    pub(crate) fn path(storage: &LogStorage, base_offset: Offset) -> PathBuf {
        storage.directory.join(format!("{base_offset:020}.txnindex"))
    }

    /// Loads a segment's index. Returns `None` if the file is corrupt and has to be rebuilt.
    pub(crate) fn load(storage: &LogStorage, base_offset: Offset) -> Result<Option<TransactionIndex>, StorageError> {
        let path = TransactionIndex::path(storage, base_offset);
        let Some(bytes) = read_rebuildable(&*storage.fs, &path)? else { return Ok(Some(TransactionIndex::default())) };
        let entries = parse_transaction_index(&bytes, base_offset);
        Ok(entries.map(TransactionIndex::written))
    }

    /// Reads the entries at the beginning of an index file that `seal` covers. Returns `None` if they do not match it.
    pub(crate) fn read_sealed(
        storage: &LogStorage,
        base_offset: Offset,
        seal: TransactionSeal,
    ) -> Result<Option<Vec<AbortedTransaction>>, StorageError> {
        let bytes = read_rebuildable(&*storage.fs, &TransactionIndex::path(storage, base_offset))?.unwrap_or_default();
        let sealed = bytes.get(..seal.length as usize).filter(|sealed| TransactionSeal::of(sealed) == seal);
        Ok(sealed.and_then(|sealed| parse_transaction_index(sealed, base_offset)))
    }

    /// Encodes the checksums against which reads verify the file. No entry may be pending.
    pub(crate) fn encode_summary(&self, out: &mut Vec<u8>) {
        out.put_u32(self.persisted as u32);
        for block in &self.blocks {
            out.put_i64(block.last_offset);
            out.put_u32(block.checksum);
        }
    }

    pub(crate) fn decode_summary(bytes: &mut &[u8]) -> Option<TransactionIndex> {
        let persisted = bytes.try_get_u32().ok()? as usize;
        let block = |_| Some(Block { last_offset: bytes.try_get_i64().ok()?, checksum: bytes.try_get_u32().ok()? });
        let blocks = (0..persisted.div_ceil(BLOCK_ENTRIES)).map(block).collect::<Option<_>>()?;
        Some(TransactionIndex { persisted, blocks, pending: Vec::new() })
    }

    pub(crate) fn written_bytes(&self) -> u64 {
        (self.persisted * ENTRY_BYTES) as u64
    }

    /// Creates an index whose entries are already in its file.
    fn written(entries: Vec<AbortedTransaction>) -> TransactionIndex {
        let mut index = TransactionIndex::of(entries);
        index.mark_pending_written();
        index
    }

    fn read_block(&self, file: &dyn File, block: usize, base_offset: Offset) -> io::Result<Vec<AbortedTransaction>> {
        let first = block * BLOCK_ENTRIES;
        let mut bytes = vec![0; (self.persisted - first).min(BLOCK_ENTRIES) * ENTRY_BYTES];
        let is_whole = read_full_at(file, &mut bytes, (first * ENTRY_BYTES) as u64)? == bytes.len();
        let is_intact = is_whole && checksum(&bytes) == self.blocks[block].checksum;
        parse_transaction_index(&bytes, base_offset).filter(|_| is_intact).ok_or_else(corrupt)
    }

    /// Reads the index file. Returns `None` if any written entry is missing or fails its checksum.
    pub(crate) fn intact_content(
        &self,
        storage: &LogStorage,
        base_offset: Offset,
    ) -> Result<Option<Vec<u8>>, StorageError> {
        if self.persisted == 0 {
            return Ok(Some(Vec::new()));
        }
        let bytes = read_rebuildable(&*storage.fs, &TransactionIndex::path(storage, base_offset))?.unwrap_or_default();
        let is_intact = bytes.get(..self.persisted * ENTRY_BYTES).is_some_and(|written| {
            written.chunks(BLOCK_ENTRIES * ENTRY_BYTES).map(checksum).eq(self.blocks.iter().map(|block| block.checksum))
        });
        Ok(is_intact.then_some(bytes))
    }

    /// Creates an index with these entries, none of them written yet.
    pub(crate) fn of(entries: Vec<AbortedTransaction>) -> TransactionIndex {
        TransactionIndex { pending: entries, ..TransactionIndex::default() }
    }

    pub(crate) fn push(&mut self, entry: AbortedTransaction) {
        self.pending.push(entry);
    }

    pub(crate) fn pending(&self) -> usize {
        self.pending.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.persisted == 0 && self.pending.is_empty()
    }

    /// Returns all entries. If `storage` is in non-blocking mode, a page cache miss fails the read.
    pub(crate) fn entries(
        &self,
        storage: &LogStorage,
        base_offset: Offset,
    ) -> Result<Vec<AbortedTransaction>, StorageError> {
        let mut entries = Vec::new();
        let all = self.visit_from(storage, base_offset, base_offset, |entry| {
            entries.push(entry);
            ControlFlow::Continue(())
        });
        all.map(|_| entries)
    }

    /// Visits the entries whose markers are at or after `from`, until `visit` breaks. A binary search
    /// finds the first entry, so a fetch does not read all transactions of the segment.
    pub(crate) fn visit_from(
        &self,
        storage: &LogStorage,
        base_offset: Offset,
        from: Offset,
        mut visit: impl FnMut(AbortedTransaction) -> ControlFlow<()>,
    ) -> Result<ControlFlow<()>, StorageError> {
        let mut visit_all = |entries: &[AbortedTransaction]| {
            let first = entries.partition_point(|entry| entry.last_offset < from);
            entries[first..].iter().copied().try_for_each(&mut visit)
        };
        let first_block = self.blocks.partition_point(|block| block.last_offset < from);
        if first_block < self.blocks.len() {
            let path = TransactionIndex::path(storage, base_offset);
            let file = match storage.fs.open(&path, OpenMode::Read) {
                Err(error) if error.kind() == ErrorKind::NotFound => Err(corrupt()),
                opened => opened,
            };
            let file = storage.reader(file.context("open", &path)?);
            for block in first_block..self.blocks.len() {
                if visit_all(&self.read_block(&file, block, base_offset).context("read", &path)?).is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }
        }
        Ok(visit_all(&self.pending))
    }

    /// Returns the index file's length and CRC, against which the next startup verifies the file. The index must have
    /// no pending entries. If the file is corrupt, returns an impossible length, so that the next startup rebuilds the
    /// index.
    pub(crate) fn seal(&self, storage: &LogStorage, base_offset: Offset) -> Result<TransactionSeal, StorageError> {
        let content = self.intact_content(storage, base_offset)?;
        Ok(content.map_or(TransactionSeal { length: u32::MAX, crc: 0 }, |bytes| TransactionSeal::of(&bytes)))
    }

    /// Encodes the entries that are not written yet, in the index file's format.
    pub(crate) fn encode_pending(&self) -> Vec<u8> {
        encode(&self.pending)
    }

    /// Records that the pending entries are in the file.
    pub(crate) fn mark_pending_written(&mut self) {
        for entry in std::mem::take(&mut self.pending) {
            if self.persisted.is_multiple_of(BLOCK_ENTRIES) {
                self.blocks.push(Block::default());
            }
            let block = &mut self.blocks[self.persisted / BLOCK_ENTRIES];
            block.last_offset = entry.last_offset;
            block.checksum = block.checksum.wrapping_add(checksum(&encode(&[entry])));
            self.persisted += 1;
        }
    }

    /// Writes the buffered entries to the index file without an fsync. The first flush after the segment is rolled
    /// syncs the file.
    pub(crate) fn write_pending(&mut self, storage: &LogStorage, base_offset: Offset) -> Result<(), StorageError> {
        if self.pending.is_empty() {
            return Ok(());
        }
        let path = TransactionIndex::path(storage, base_offset);
        let position = (self.persisted * ENTRY_BYTES) as u64;
        let file = storage.fs.open(&path, OpenMode::Create).context("open", &path)?;
        let bytes = self.encode_pending();
        file.write_all_at(&bytes, position).context("write", &path)?;
        file.set_length(position + bytes.len() as u64).context("truncate", &path)?;
        self.mark_pending_written();
        Ok(())
    }

    /// Replaces the entries with rebuilt ones, and the file atomically.
    pub(crate) fn replace(
        &mut self,
        storage: &LogStorage,
        base_offset: Offset,
        entries: Vec<AbortedTransaction>,
    ) -> Result<(), StorageError> {
        let path = TransactionIndex::path(storage, base_offset);
        match entries.is_empty() {
            true => remove_if_exists(&*storage.fs, &path)?,
            false => write_renamed(&*storage.fs, &path, &encode(&entries), true)?,
        }
        *self = TransactionIndex::written(entries);
        Ok(())
    }

    /// Removes transactions whose markers are at or after `offset`.
    pub(crate) fn truncate(
        &mut self,
        storage: &LogStorage,
        base_offset: Offset,
        offset: Offset,
    ) -> Result<(), StorageError> {
        if self.is_empty() {
            return Ok(());
        }
        let mut entries = self.entries(storage, base_offset)?;
        entries.retain(|entry| entry.last_offset < offset);
        let kept = entries.len();
        if kept >= self.persisted {
            self.pending.truncate(kept - self.persisted);
            return Ok(());
        }
        *self = TransactionIndex::written(entries);
        let path = TransactionIndex::path(storage, base_offset);
        if kept == 0 {
            return remove_if_exists(&*storage.fs, &path);
        }
        let file = storage.fs.open(&path, OpenMode::ReadWrite).context("open", &path)?;
        file.set_length((kept * ENTRY_BYTES) as u64).context("truncate", &path)
    }
}
