//! The two objects of a piece. `NAME.log` contains Kafka record batches. `NAME.meta`, the index, divides the batches
//! into *blocks*, which are read whole. The index also lists every aborted transaction with records in the piece,
//! wherever its marker is, so a `read_committed` fetch never needs a second piece.

use std::ops::Range;

use bytes::Bytes;
use raftsman_records::{BatchHeader, split_batches};
use raftsman_types::{Offset, WallTime};

use crate::encoding;
use crate::manifest::{EpochStart, Piece};

const FORMAT: [u8; 4] = *b"RSI1";

/// A block exceeds this size only if it consists of a single batch.
const MAX_BLOCK_BYTES: u64 = 4 << 20;

#[derive(Clone, PartialEq, prost::Message)]
pub struct PieceIndex {
    #[prost(message, repeated, tag = "1")]
    pub(crate) blocks: Vec<BlockEntry>,
    /// Ordered by their markers' offsets.
    #[prost(message, repeated, tag = "2")]
    pub(crate) aborted: Vec<Aborted>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, prost::Message)]
pub(crate) struct BlockEntry {
    #[prost(uint64, tag = "1")]
    pub position: u64,
    #[prost(uint32, tag = "2")]
    pub bytes: u32,
    /// The offset after the block's last batch.
    #[prost(int64, tag = "3")]
    pub end: Offset,
    #[prost(sint64, tag = "4")]
    pub max_timestamp: i64,
    /// A CRC-32C of the batches' base offsets and leader epochs, which the batch checksums do not cover.
    #[prost(fixed32, tag = "5")]
    pub offsets_crc: u32,
}

/// An aborted transaction.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Aborted {
    #[prost(int64, tag = "1")]
    pub producer_id: i64,
    #[prost(int64, tag = "2")]
    pub first_offset: Offset,
    /// The offset of the abort marker.
    #[prost(int64, tag = "3")]
    pub last_offset: Offset,
}

impl Aborted {
    /// Whether a transactional batch of this producer at this offset belongs to the transaction.
    pub fn contains(&self, producer_id: i64, offset: Offset) -> bool {
        self.producer_id == producer_id && (self.first_offset..self.last_offset).contains(&offset)
    }
}

impl BlockEntry {
    pub fn range(&self) -> Range<u64> {
        self.position..self.position.saturating_add(u64::from(self.bytes))
    }

    fn of(position: u64, headers: &[BatchHeader]) -> BlockEntry {
        let unprotected = |header: &BatchHeader| {
            header.base_offset.to_be_bytes().into_iter().chain(header.partition_leader_epoch.0.to_be_bytes())
        };
        BlockEntry {
            position,
            bytes: headers.iter().map(|header| header.size_in_bytes() as u32).sum(),
            end: headers.last().map_or(0, BatchHeader::next_offset),
            max_timestamp: headers.iter().map(|header| header.max_timestamp).max().unwrap_or(-1),
            offsets_crc: raftsman_records::crc32c(&headers.iter().flat_map(unprotected).collect::<Vec<u8>>()),
        }
    }
}

/// The manifest entries and the index for the batches of one piece.
pub(crate) struct PieceDescription {
    pub piece: Piece,
    pub index: PieceIndex,
    pub epochs: Vec<EpochStart>,
    /// Whether compaction has removed records from the piece's range.
    pub has_gaps: bool,
}

/// Describes chunks of whole batches that were read starting at offset `start`. `None` if there are no batches.
pub(crate) fn describe(
    name: String,
    start: Offset,
    chunks: &[Bytes],
    mut aborted: Vec<Aborted>,
    now: WallTime,
) -> Option<PieceDescription> {
    let (mut blocks, mut epochs) = (Vec::new(), Vec::<EpochStart>::new());
    let (mut headers, mut position, mut bytes) = (Vec::new(), 0, 0);
    let (mut next, mut has_gaps) = (start, false);
    for batch in chunks.iter().flat_map(|chunk| split_batches(chunk.clone(), false).flatten()) {
        let header = *batch.header();
        if !headers.is_empty() && bytes + header.size_in_bytes() as u64 - position > MAX_BLOCK_BYTES {
            blocks.push(BlockEntry::of(position, &std::mem::take(&mut headers)));
            position = bytes;
        }
        if epochs.last().is_none_or(|last| last.epoch != header.partition_leader_epoch.0) {
            epochs.push(EpochStart { epoch: header.partition_leader_epoch.0, start: header.base_offset.max(start) });
        }
        has_gaps |= header.base_offset > next || header.record_count <= header.last_offset_delta;
        next = header.next_offset();
        bytes += header.size_in_bytes() as u64;
        headers.push(header);
    }
    let end = headers.last()?.next_offset();
    blocks.push(BlockEntry::of(position, &headers));
    let max_timestamp = blocks.iter().map(|block| block.max_timestamp).max()?;
    let newest_ms = if max_timestamp < 0 { now.0 } else { max_timestamp };
    aborted.retain(|aborted| aborted.first_offset < end);
    aborted.sort_unstable_by_key(|aborted| aborted.last_offset);
    aborted.dedup();
    let piece = Piece { name, start, end, bytes, max_timestamp, newest_ms, is_page: false };
    Some(PieceDescription { piece, index: PieceIndex { blocks, aborted }, epochs, has_gaps })
}

impl PieceIndex {
    pub fn encode(&self) -> Bytes {
        encoding::encode(FORMAT, self)
    }

    /// # Errors
    /// The reason why the bytes are not a valid index.
    pub fn decode(bytes: &[u8]) -> Result<PieceIndex, String> {
        encoding::decode(FORMAT, bytes)
    }

    pub(crate) fn blocks_from(&self, offset: Offset) -> &[BlockEntry] {
        &self.blocks[self.blocks.partition_point(|block| block.end <= offset)..]
    }

    /// The aborted transactions with records in a range.
    pub(crate) fn aborted_in(&self, range: Range<Offset>) -> Vec<Aborted> {
        let later = &self.aborted[self.aborted.partition_point(|aborted| aborted.last_offset < range.start)..];
        later.iter().filter(|aborted| aborted.first_offset < range.end).copied().collect()
    }
}

/// Verified batches from object storage.
#[derive(Debug)]
pub struct Block {
    bytes: Bytes,
    /// The next offset and the end position of each batch.
    ends: Vec<(Offset, u32)>,
}

impl Block {
    /// Checks that these are the batches that the index describes.
    pub(crate) fn check(bytes: Bytes, entry: &BlockEntry) -> Result<Block, String> {
        let (mut headers, mut ends, mut position) = (Vec::new(), Vec::new(), 0);
        for batch in split_batches(bytes.clone(), false) {
            let batch = batch.and_then(|batch| batch.check_crc().map(|()| batch)).map_err(|error| error.to_string())?;
            if !batch.header().has_sane_offsets() {
                return Err("a batch has impossible offsets".to_owned());
            }
            position += batch.size_in_bytes() as u32;
            ends.push((batch.header().next_offset(), position));
            headers.push(*batch.header());
        }
        if ends.is_empty() || BlockEntry::of(entry.position, &headers) != *entry {
            return Err("its batches are not those of its index".to_owned());
        }
        ends.shrink_to_fit();
        Ok(Block { bytes, ends })
    }

    pub(crate) fn memory(&self) -> usize {
        self.bytes.len() + size_of_val(&self.ends[..])
    }

    /// Returns whole batches, starting with the batch that contains `from`, and the offset after the last one.
    pub(crate) fn read(&self, from: Offset, max_bytes: usize, at_least_one: bool) -> (Bytes, Offset) {
        let first = self.ends.partition_point(|(end, _)| *end <= from);
        let begin = first.checked_sub(1).map_or(0, |before| self.ends[before].1) as usize;
        let fitting = self.ends[first..].partition_point(|(_, position)| *position as usize - begin <= max_bytes);
        let count = fitting.max(usize::from(at_least_one));
        match count.checked_sub(1).and_then(|last| self.ends.get(first + last)) {
            Some((end, position)) => (self.bytes.slice(begin..*position as usize), *end),
            None => (Bytes::new(), from),
        }
    }
}
