use std::collections::BTreeSet;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use raftsman_metadata::RemoteLog;
use raftsman_types::Offset;

use crate::manifest::{Piece, manifest_object};
use crate::object::{corrupt, load_index, load_manifest, load_page};
use crate::piece::{Aborted, Block, PieceIndex};
use crate::transactions::OpenTransactions;
use crate::{Bucket, BucketError, ObjectPrefix};

/// The maximum number of pieces of one log that are transferred concurrently.
const MAX_CONCURRENT_TRANSFERS: usize = 8;

/// A whole remote log, for restores.
#[derive(Debug)]
pub struct StoredLog<'a> {
    bucket: &'a dyn Bucket,
    prefix: ObjectPrefix,
    start: Offset,
    pieces: Vec<Piece>,
    /// The pages, then the manifest.
    manifests: Vec<String>,
}

/// The object prefix that a log is restored into.
#[derive(Debug)]
pub struct Destination<'a> {
    pub bucket: &'a dyn Bucket,
    pub prefix: ObjectPrefix,
    /// The keys that an interrupted restore has written.
    pub present: &'a BTreeSet<String>,
}

#[derive(Debug)]
pub struct PieceContent {
    /// Whole batches with valid checksums.
    pub batches: Bytes,
    /// The aborted transactions that have records in `batches`. All other transactions were committed.
    pub aborted: Vec<Aborted>,
}

impl<'a> StoredLog<'a> {
    /// Reads the manifest and its pages.
    ///
    /// # Errors
    /// A request failed, or an object is missing or corrupt.
    pub async fn open(
        bucket: &'a dyn Bucket,
        prefix: ObjectPrefix,
        log: &RemoteLog,
    ) -> Result<StoredLog<'a>, BucketError> {
        let mut stored = StoredLog { bucket, prefix, start: log.start, pieces: Vec::new(), manifests: Vec::new() };
        let Some(object) = log.manifest.as_deref().map(manifest_object) else { return Ok(stored) };
        for entry in load_manifest(bucket, stored.prefix.key(&object)).await?.pieces {
            if entry.is_page {
                stored.pieces.extend(load_page(bucket, stored.prefix.key(&entry.page_object())).await?.pieces);
                stored.manifests.push(entry.page_object());
            } else {
                stored.pieces.push(entry);
            }
        }
        stored.manifests.push(object);
        Ok(stored)
    }

    /// The names and sizes of the objects that a copy of the log needs, with the manifest last. A size includes only
    /// record batches, so it is 0 for indexes and manifests.
    pub fn objects(&self) -> Vec<(String, u64)> {
        let of_pieces =
            self.pieces().iter().flat_map(|piece| [(piece.log_object(), piece.bytes), (piece.index_object(), 0)]);
        of_pieces.chain(self.manifests.iter().map(|object| (object.clone(), 0))).collect()
    }

    /// The pieces in order. The first may have records below the log's start.
    pub fn pieces(&self) -> &[Piece] {
        &self.pieces[self.pieces.partition_point(|piece| piece.end <= self.start)..]
    }

    /// Reads a piece, without the batches that are wholly below the log's start.
    ///
    /// # Errors
    /// A request failed, or an object is missing or corrupt.
    pub async fn read(&self, piece: &Piece) -> Result<PieceContent, BucketError> {
        let index = load_index(self.bucket, self.prefix.key(&piece.index_object())).await?;
        let key = self.prefix.key(&piece.log_object());
        let batches = self.check(piece, &index, &self.bucket.get(&key, None).await?).map_err(corrupt(key))?;
        Ok(PieceContent { batches, aborted: index.aborted })
    }

    /// Verifies all checksums, and copies the log if there is a destination. Returns the transactions
    /// that are open at the end of the log, which the copy lists as aborted. `turn` returns a permit,
    /// which is held while a piece is in memory. The caller uses it to limit the memory of concurrent calls.
    ///
    /// # Errors
    /// A request to the source or the destination failed, or an object is missing or corrupt.
    pub async fn verify<T>(
        &self,
        copy_to: Option<&Destination<'_>>,
        turn: impl AsyncFn(&Piece) -> T,
    ) -> Result<Vec<Aborted>, BucketError> {
        let verify = async |piece| {
            let _turn = turn(piece).await;
            let index = load_index(self.bucket, self.prefix.key(&piece.index_object())).await?;
            let batches = self.verify_piece(piece, &index, copy_to).await?;
            Ok::<_, BucketError>((OpenTransactions::of_piece(&[batches], &index.aborted), index))
        };
        let mut verified = stream::iter(self.pieces()).map(verify).buffered(MAX_CONCURRENT_TRANSFERS);
        let (mut open, mut indexes) = (OpenTransactions::default(), Vec::new());
        while let Some((of_piece, index)) = verified.try_next().await? {
            open.append(of_piece);
            indexes.push(index);
        }
        let open = open.abort_at(self.pieces.last().map_or(self.start, |last| last.end));
        let Some(to) = copy_to else { return Ok(open) };
        let puts = stream::iter(self.pieces().iter().zip(indexes)).map(|(piece, mut index)| {
            index.aborted.extend(open.iter().filter(|open| open.first_offset < piece.end));
            index.aborted.sort_by_key(|aborted| aborted.last_offset);
            async move { to.bucket.put(&to.prefix.key(&piece.index_object()), vec![index.encode()]).await }
        });
        puts.buffer_unordered(MAX_CONCURRENT_TRANSFERS).try_collect::<()>().await?;
        for object in &self.manifests {
            let manifest = load_manifest(self.bucket, self.prefix.key(object)).await?;
            to.bucket.put(&to.prefix.key(object), vec![manifest.encode()]).await?;
        }
        Ok(open)
    }

    async fn verify_piece(
        &self,
        piece: &Piece,
        index: &PieceIndex,
        copy_to: Option<&Destination<'_>>,
    ) -> Result<Bytes, BucketError> {
        let object = piece.log_object();
        // A corrupt copy is overwritten below.
        if let Some(to) = copy_to.filter(|to| to.present.contains(&to.prefix.key(&object)))
            && let Ok(batches) = self.check(piece, index, &to.bucket.get(&to.prefix.key(&object), None).await?)
        {
            return Ok(batches);
        }
        let key = self.prefix.key(&object);
        let bytes = self.bucket.get(&key, None).await?;
        let batches = self.check(piece, index, &bytes).map_err(corrupt(key))?;
        if let Some(to) = copy_to {
            to.bucket.put(&to.prefix.key(&object), vec![bytes]).await?;
        }
        Ok(batches)
    }

    /// Verifies a piece, and returns its batches from the log start offset on.
    fn check(&self, piece: &Piece, index: &PieceIndex, bytes: &Bytes) -> Result<Bytes, String> {
        check_piece(piece, index, bytes, self.start)
    }
}

/// Checks a piece against its index, and returns the batches from `start` on.
pub(crate) fn check_piece(piece: &Piece, index: &PieceIndex, bytes: &Bytes, start: Offset) -> Result<Bytes, String> {
    let (mut position, mut kept) = (0, 0);
    for entry in &index.blocks {
        let end = bytes.len().min(position + entry.bytes as usize);
        kept += Block::check(bytes.slice(position..end), entry)?.read(start, usize::MAX, true).0.len();
        position = end;
    }
    if position as u64 != piece.bytes || index.blocks.last().map(|last| last.end) != Some(piece.end) {
        return Err("its size or offsets differ from the manifest".to_owned());
    }
    Ok(bytes.slice(position - kept..position))
}
