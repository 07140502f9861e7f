use std::sync::Arc;

use raftsman_metadata::RemoteLog;
use raftsman_types::Offset;

use crate::manifest::{Manifest, Piece, Retired, manifest_object, offset_in_name};
use crate::piece::{Aborted, Block, BlockEntry, PieceIndex};
use crate::{Bucket, BucketError, ObjectPrefix};

/// Identifies a manifest, page, index or block under a partition's object prefix.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Address {
    object: String,
    part: Part,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Manifest,
    Index,
    Block(BlockEntry),
}

/// The decoded and verified content at an [`Address`].
#[derive(Debug, Clone)]
pub enum Object {
    Manifest(Arc<Manifest>),
    Index(Arc<PieceIndex>),
    Block(Arc<Block>),
}

impl Address {
    pub(crate) fn of_manifest(name: &str) -> Address {
        Address { object: manifest_object(name), part: Part::Manifest }
    }

    pub(crate) fn of_index(piece: &Piece) -> Address {
        Address { object: piece.index_object(), part: Part::Index }
    }

    pub(crate) fn of_block(piece: &Piece, block: &BlockEntry) -> Address {
        Address { object: piece.log_object(), part: Part::Block(*block) }
    }

    /// The first offset of the piece or page; 0 for the manifest of `log`.
    pub fn first_offset(&self, log: &RemoteLog) -> Offset {
        let is_manifest = log.manifest.as_deref().is_some_and(|name| self.object == manifest_object(name));
        offset_in_name(&self.object).filter(|_| !is_manifest).unwrap_or(0)
    }

    /// The size of a block. `None` for manifests and indexes, which are small.
    pub fn block_bytes(&self) -> Option<usize> {
        if let Part::Block(block) = &self.part { Some(block.bytes as usize) } else { None }
    }

    /// # Errors
    /// The request failed, or the object is missing or corrupt.
    pub async fn load(&self, bucket: &dyn Bucket, prefix: &ObjectPrefix) -> Result<Object, BucketError> {
        let key = prefix.key(&self.object);
        Ok(match &self.part {
            Part::Manifest => {
                let manifest = load_manifest(bucket, key).await?;
                // Readers do not need the list of retired objects.
                let retired = Vec::<Retired>::new();
                Object::Manifest(Arc::new(Manifest { retired, ..manifest }))
            }
            Part::Index => Object::Index(Arc::new(load_index(bucket, key).await?)),
            Part::Block(block) => {
                let bytes = bucket.get(&key, Some(block.range())).await?;
                Object::Block(Arc::new(Block::check(bytes, block).map_err(corrupt(key))?))
            }
        })
    }
}

impl Object {
    /// The approximate memory usage in bytes.
    pub fn memory(&self) -> usize {
        match self {
            Object::Manifest(manifest) => {
                let pieces = manifest.pieces.iter().map(|piece| size_of::<Piece>() + piece.name.len());
                pieces.sum::<usize>() + size_of_val(&manifest.epochs[..])
            }
            Object::Index(index) => size_of_val(&index.blocks[..]) + index.aborted.len() * size_of::<Aborted>(),
            Object::Block(block) => block.memory(),
        }
    }
}

pub(crate) fn corrupt(key: String) -> impl FnOnce(String) -> BucketError {
    |reason| BucketError::Corrupt { key, reason }
}

pub(crate) async fn load_manifest(bucket: &dyn Bucket, key: String) -> Result<Manifest, BucketError> {
    Manifest::decode(&bucket.get(&key, None).await?).map_err(corrupt(key))
}

/// Loads a page, and checks that it has only pieces.
pub(crate) async fn load_page(bucket: &dyn Bucket, key: String) -> Result<Manifest, BucketError> {
    let page = load_manifest(bucket, key.clone()).await?;
    if page.pieces.iter().any(|piece| piece.is_page) {
        return Err(corrupt(key)("a page lists another page".to_owned()));
    }
    Ok(page)
}

pub(crate) async fn load_index(bucket: &dyn Bucket, key: String) -> Result<PieceIndex, BucketError> {
    PieceIndex::decode(&bucket.get(&key, None).await?).map_err(corrupt(key))
}
