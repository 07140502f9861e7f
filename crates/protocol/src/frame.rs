use bytes::{Bytes, BytesMut};
use raftsman_records::PinnedBytes;

#[derive(Debug, Clone)]
pub enum FramePart {
    Memory(Bytes),
    /// The records of a zero-copy read.
    Pinned(PinnedBytes),
}

impl FramePart {
    pub fn length(&self) -> usize {
        match self {
            FramePart::Memory(bytes) => bytes.len(),
            FramePart::Pinned(pinned) => pinned.length,
        }
    }
}

/// An encoded message with its length prefix of four bytes, in chunks for a vectored write.
#[derive(Debug, Clone, Default)]
pub struct Frame {
    parts: Vec<FramePart>,
    length: usize,
}

impl Frame {
    pub(crate) fn new(parts: Vec<FramePart>) -> Frame {
        let length = parts.iter().map(FramePart::length).sum();
        Frame { parts, length }
    }

    /// Length in bytes, the length prefix included.
    pub fn len(&self) -> usize {
        self.length
    }

    /// Whether there is nothing to write. Never true for a frame from a [`Writer`](crate::Writer).
    pub fn is_empty(&self) -> bool {
        self.length == 0
    }

    pub fn into_parts(self) -> Vec<FramePart> {
        self.parts
    }

    /// The parts of a frame that is entirely in memory, as all are but a broker's Fetch responses.
    ///
    /// # Panics
    /// If any bytes are pinned.
    pub fn into_chunks(self) -> impl ExactSizeIterator<Item = Bytes> {
        self.parts.into_iter().map(|part| match part {
            FramePart::Memory(bytes) => bytes,
            FramePart::Pinned(_) => panic!("pinned bytes can only be sent"),
        })
    }

    /// The frame as one chunk. Copies only if there are several.
    ///
    /// # Panics
    /// If any bytes are pinned.
    pub fn into_contiguous(self) -> Bytes {
        if self.parts.len() < 2 {
            return self.into_chunks().next().unwrap_or_default();
        }
        let mut whole = BytesMut::with_capacity(self.length);
        self.into_chunks().for_each(|chunk| whole.extend_from_slice(&chunk));
        whole.freeze()
    }
}
