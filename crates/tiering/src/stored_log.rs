use bytes::Bytes;
use raftsman_metadata::RemoteLog;
use raftsman_types::Offset;

use crate::manifest::{Piece, manifest_object};
use crate::object::{damaged, load_index, load_manifest, load_page};
use crate::piece::{Aborted, Block};
use crate::{Bucket, BucketError, Folder};

/// A whole remote log, for restores.
#[derive(Debug)]
pub struct StoredLog<'a> {
    bucket: &'a dyn Bucket,
    folder: Folder,
    start: Offset,
    pieces: Vec<Piece>,
    /// The pages, then the manifest.
    manifests: Vec<String>,
}

#[derive(Debug)]
pub struct PieceContent {
    /// Whole batches whose checksums match.
    pub batches: Bytes,
    /// The aborted transactions with records among them. All others were committed.
    pub aborted: Vec<Aborted>,
}

impl<'a> StoredLog<'a> {
    /// Reads the manifest and its pages.
    ///
    /// # Errors
    /// The bucket's, or `Damaged`.
    pub async fn open(bucket: &'a dyn Bucket, folder: Folder, log: &RemoteLog) -> Result<StoredLog<'a>, BucketError> {
        let mut stored = StoredLog { bucket, folder, start: log.start, pieces: Vec::new(), manifests: Vec::new() };
        let Some(object) = log.manifest.as_deref().map(manifest_object) else { return Ok(stored) };
        for entry in load_manifest(bucket, stored.folder.key(&object)).await?.pieces {
            if entry.is_page {
                stored.pieces.extend(load_page(bucket, stored.folder.key(&entry.page_object())).await?.pieces);
                stored.manifests.push(entry.page_object());
            } else {
                stored.pieces.push(entry);
            }
        }
        stored.manifests.push(object);
        Ok(stored)
    }

    /// The names of the objects that a copy of the log needs, with the manifest last. The size is
    /// that of the batches, so 0 for indexes and manifests.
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
    /// The bucket's, or `Damaged`.
    pub async fn read(&self, piece: &Piece) -> Result<PieceContent, BucketError> {
        let index = load_index(self.bucket, self.folder.key(&piece.index_object())).await?;
        let key = self.folder.key(&piece.log_object());
        let bytes = self.bucket.get(&key, None).await?;
        let (mut position, mut kept) = (0, 0);
        for entry in &index.blocks {
            let end = bytes.len().min(position + entry.bytes as usize);
            let block = Block::check(bytes.slice(position..end), entry).map_err(damaged(key.clone()))?;
            kept += block.read(self.start, usize::MAX, true).0.len();
            position = end;
        }
        Ok(PieceContent { batches: bytes.slice(position - kept..position), aborted: index.aborted })
    }
}
