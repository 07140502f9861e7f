//! Reads a remote log from the objects that are in memory. If an object is not in memory, the read returns its address,
//! and the caller repeats the read after loading the object.

use std::ops::{ControlFlow, Range};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_metadata::RemoteLog;
use raftsman_records::split_batches;
use raftsman_types::{LeaderEpoch, Offset};

use crate::manifest::{Manifest, Piece};
use crate::piece::{Aborted, Block, PieceIndex};
use crate::{Address, Object};

/// Read-ahead loads the blocks that a sequential reader will read within this time. Blocks loaded earlier could be
/// evicted from the cache before they are read.
const READ_AHEAD_TIME: Duration = Duration::from_secs(2);
const MAX_BLOCKS_AHEAD: u128 = 10;

pub struct Reader<'a> {
    pub log: &'a RemoteLog,
    /// Returns an object if it is in memory.
    pub objects: &'a dyn Fn(&Address) -> Option<Object>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RemoteReadError {
    Missing(Address),
    /// The records of a batch with a valid checksum cannot be decoded.
    Undecodable,
}

/// Batches of one block.
#[derive(Debug)]
pub struct RemoteBatches {
    pub bytes: Bytes,
    /// The offset after the last batch; the requested offset if none fits.
    pub next_offset: Offset,
    pub aborted: Vec<Aborted>,
    /// The address of the block, if these batches reach its end.
    pub finished: Option<Address>,
}

/// A record's offset, timestamp and leader epoch.
pub type FoundRecord = (Offset, i64, LeaderEpoch);

type Visit<T> = Result<ControlFlow<T>, RemoteReadError>;

impl Reader<'_> {
    /// Reads whole batches, starting with the first batch that has an offset at or after `from`. `None` if the remote
    /// log has no such batch.
    ///
    /// # Errors
    /// An object has to be loaded first.
    pub fn read(
        &self,
        from: Offset,
        max_bytes: usize,
        at_least_one: bool,
    ) -> Result<Option<RemoteBatches>, RemoteReadError> {
        self.visit_pieces(from, |_| true, &mut |piece| {
            let index = self.index(piece)?;
            let Some(entry) = index.blocks_from(from).first() else { return Ok(ControlFlow::Continue(())) };
            let address = Address::of_block(piece, entry);
            let (bytes, next_offset) = self.block(&address)?.read(from, max_bytes, at_least_one);
            let (aborted, finished) =
                (index.aborted_in(from..next_offset), (next_offset == entry.end).then_some(address));
            Ok(ControlFlow::Break(RemoteBatches { bytes, next_offset, aborted, finished }))
        })
    }

    /// The objects to prefetch for a sequential read of `range`, as far as the loaded objects show. `pace` is the time
    /// that the reader took for its last block. The index of one more piece is included, so that loading the blocks of
    /// that piece does not have to wait for the index.
    pub fn ahead(&self, range: Range<Offset>, pace: Duration) -> Vec<Address> {
        let count = (READ_AHEAD_TIME.as_millis() / pace.as_millis().max(1)).clamp(1, MAX_BLOCKS_AHEAD) as usize;
        let mut ahead = Vec::new();
        let visited = self.visit_pieces(range.start, |piece| piece.start < range.end, &mut |piece| {
            let space = count.saturating_sub(ahead.len());
            match self.index(piece) {
                Ok(index) => {
                    let blocks = index.blocks_from(range.start);
                    let wanted = blocks.partition_point(|block| block.end < range.end) + 1;
                    ahead.extend(blocks.iter().take(wanted.min(space)).map(|block| Address::of_block(piece, block)));
                }
                Err(_) => ahead.push(Address::of_index(piece)),
            }
            Ok(if space == 0 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        });
        if let Err(RemoteReadError::Missing(page)) = visited {
            ahead.push(page);
        }
        ahead
    }

    /// The first record below `upto` whose timestamp is at least `timestamp`. Decompresses batches.
    ///
    /// # Errors
    /// [`RemoteReadError`].
    pub fn find(&self, timestamp: i64, upto: Offset) -> Result<Option<FoundRecord>, RemoteReadError> {
        let start = self.log.start;
        let may_have = |piece: &Piece| piece.start < upto && piece.max_timestamp >= timestamp;
        let found = self.visit_pieces(start, may_have, &mut |piece| {
            let index = self.index(piece)?;
            for entry in index.blocks_from(start).iter().filter(|block| block.max_timestamp >= timestamp) {
                let block = self.block(&Address::of_block(piece, entry))?;
                let found = visit_records(&block, start, timestamp, &mut |record| ControlFlow::Break(record))?;
                if found.is_break() {
                    return Ok(found);
                }
            }
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(found.filter(|(offset, _, _)| *offset < upto))
    }

    /// The largest timestamp of a record that is not deleted; -1 if there is none.
    ///
    /// # Errors
    /// [`RemoteReadError`].
    pub fn largest_timestamp(&self) -> Result<i64, RemoteReadError> {
        let (start, Some(manifest)) = (self.log.start, self.manifest()?) else { return Ok(-1) };
        let whole = manifest.pieces_from(start).iter().filter(|piece| piece.start >= start);
        let mut largest = whole.map(|piece| piece.max_timestamp).max().unwrap_or(-1);
        let known = largest;
        // Only the first piece or page can have deleted records.
        self.visit_pieces::<()>(start, |piece| piece.max_timestamp > known, &mut |piece| {
            if piece.start >= start {
                largest = largest.max(piece.max_timestamp);
                return Ok(ControlFlow::Continue(()));
            }
            let index = self.index(piece)?;
            let Some((first, rest)) = index.blocks_from(start).split_first() else {
                return Ok(ControlFlow::Continue(()));
            };
            largest = rest.iter().fold(largest, |largest, block| largest.max(block.max_timestamp));
            if first.max_timestamp <= largest {
                return Ok(ControlFlow::Continue(()));
            }
            let block = self.block(&Address::of_block(piece, first))?;
            visit_records(&block, start, largest, &mut |(_, timestamp, _)| {
                largest = largest.max(timestamp);
                ControlFlow::Continue(())
            })
        })?;
        Ok(largest)
    }

    /// The largest leader epoch that is at most `epoch`, and its end offset (KIP-279). An epoch that is older than all
    /// records ends at the log start offset. `None` if the remote log has no later epoch.
    ///
    /// # Errors
    /// An object has to be loaded first.
    pub fn epoch_end(&self, epoch: LeaderEpoch) -> Result<Option<(LeaderEpoch, Offset)>, RemoteReadError> {
        let Some(manifest) = self.manifest()? else { return Ok(None) };
        let later = manifest.epochs.partition_point(|entry| entry.epoch <= epoch.0);
        let known = later.checked_sub(1).map_or(epoch, |known| LeaderEpoch(manifest.epochs[known].epoch));
        Ok(manifest.epochs.get(later).map(|next| (known, next.start.max(self.log.start))))
    }

    /// Visits the pieces that end after `from`, in order, until `visit` breaks. Pages and pieces that are not `wanted`
    /// are skipped.
    fn visit_pieces<T>(
        &self,
        from: Offset,
        wanted: impl Fn(&Piece) -> bool,
        visit: &mut dyn FnMut(&Piece) -> Visit<T>,
    ) -> Result<Option<T>, RemoteReadError> {
        let Some(manifest) = self.manifest()? else { return Ok(None) };
        for entry in manifest.pieces_from(from).iter().filter(|entry| wanted(entry)) {
            let page = entry.is_page.then(|| self.manifest_named(&entry.name)).transpose()?;
            let pieces = page.as_ref().map_or(std::slice::from_ref(entry), |page| page.pieces_from(from));
            for piece in pieces.iter().filter(|piece| wanted(piece)) {
                if let ControlFlow::Break(result) = visit(piece)? {
                    return Ok(Some(result));
                }
            }
        }
        Ok(None)
    }

    fn manifest(&self) -> Result<Option<Arc<Manifest>>, RemoteReadError> {
        self.log.manifest.as_deref().map(|name| self.manifest_named(name)).transpose()
    }

    fn manifest_named(&self, name: &str) -> Result<Arc<Manifest>, RemoteReadError> {
        let address = Address::of_manifest(name);
        match (self.objects)(&address) {
            Some(Object::Manifest(manifest)) => Ok(manifest),
            _ => Err(RemoteReadError::Missing(address)),
        }
    }

    fn index(&self, piece: &Piece) -> Result<Arc<PieceIndex>, RemoteReadError> {
        let address = Address::of_index(piece);
        match (self.objects)(&address) {
            Some(Object::Index(index)) => Ok(index),
            _ => Err(RemoteReadError::Missing(address)),
        }
    }

    fn block(&self, address: &Address) -> Result<Arc<Block>, RemoteReadError> {
        match (self.objects)(address) {
            Some(Object::Block(block)) => Ok(block),
            _ => Err(RemoteReadError::Missing(address.clone())),
        }
    }
}

/// Visits the records at or after offset `start` whose timestamp is at least `timestamp`.
fn visit_records<T>(
    block: &Block,
    start: Offset,
    timestamp: i64,
    visit: &mut dyn FnMut(FoundRecord) -> ControlFlow<T>,
) -> Visit<T> {
    let batches = split_batches(block.read(start, usize::MAX, true).0, false).flatten();
    for batch in batches.filter(|batch| batch.header().max_timestamp >= timestamp) {
        for record in batch.records() {
            let record = record.map_err(|_| RemoteReadError::Undecodable)?;
            if record.timestamp >= timestamp && record.offset >= start {
                let visited = visit((record.offset, record.timestamp, batch.header().partition_leader_epoch));
                if visited.is_break() {
                    return Ok(visited);
                }
            }
        }
    }
    Ok(ControlFlow::Continue(()))
}
