use bytes::{Bytes, BytesMut};
use raftsman_records::{Chunks, PinnedBytes};

/// The bytes of a `records` field in the chunks in which they arrived. Reading and writing them
/// never copies.
#[derive(Debug, Clone, Default)]
pub struct Records {
    /// The bytes before `chunks`. Only a broker's outgoing Fetch response has any.
    pub(crate) pinned: Vec<PinnedBytes>,
    chunks: Chunks,
}

impl Records {
    /// The result of a zero-copy read, which can only be encoded and sent.
    #[inline]
    pub fn with_pinned(pinned: Vec<PinnedBytes>, chunks: Chunks) -> Records {
        Records { pinned, ..Records::from(chunks) }
    }

    /// Length in bytes.
    pub fn len(&self) -> usize {
        PinnedBytes::total_length(&self.pinned) + self.chunks.iter().map(Bytes::len).sum::<usize>()
    }

    pub fn is_empty(&self) -> bool {
        self.pinned.is_empty() && self.chunks.is_empty()
    }

    /// The chunks in memory, in order. No chunk is empty.
    pub fn chunks(&self) -> &[Bytes] {
        &self.chunks
    }

    /// The bytes as one chunk. Copies only if there are several.
    ///
    /// # Panics
    /// If any bytes are pinned.
    pub fn into_contiguous(mut self) -> Bytes {
        assert!(self.pinned.is_empty(), "pinned bytes can only be sent");
        if self.chunks.len() < 2 {
            return self.chunks.pop().unwrap_or_default();
        }
        let mut whole = BytesMut::with_capacity(self.len());
        self.chunks.iter().for_each(|chunk| whole.extend_from_slice(chunk));
        whole.freeze()
    }
}

impl From<Bytes> for Records {
    fn from(bytes: Bytes) -> Records {
        Records::from(Chunks::from([bytes]))
    }
}

impl From<Vec<Bytes>> for Records {
    fn from(chunks: Vec<Bytes>) -> Records {
        Records::from(Chunks::from(chunks))
    }
}

impl From<Chunks> for Records {
    fn from(mut chunks: Chunks) -> Records {
        chunks.retain(|chunk| !chunk.is_empty());
        Records { pinned: Vec::new(), chunks }
    }
}

/// Records are equal if their bytes are, however these are split into chunks.
impl PartialEq for Records {
    fn eq(&self, other: &Records) -> bool {
        self.pinned == other.pinned
            && self.len() == other.len()
            && self.chunks.iter().flatten().eq(other.chunks.iter().flatten())
    }
}

impl Eq for Records {}
