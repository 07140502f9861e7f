use std::fmt::Debug;
use std::io;
use std::os::fd::BorrowedFd;
use std::sync::Arc;

/// Bytes that the kernel holds in memory, and can pass to a socket without a copy.
pub trait PinnedPages: Debug + Send + Sync {
    /// Moves up to `length` of the remaining bytes to a socket, and returns how many it has moved. Never reads the disk.
    ///
    /// # Errors
    /// Those of a write to the socket.
    fn send(&self, socket: BorrowedFd<'_>, length: usize) -> io::Result<usize>;
}

/// A part of a zero-copy read, which may begin or end within a batch. The process cannot look at the bytes. Clones
/// share the bytes, which can be sent only once.
#[derive(Debug, Clone)]
pub struct PinnedBytes {
    pub pages: Arc<dyn PinnedPages>,
    pub length: usize,
}

impl PinnedBytes {
    #[inline]
    pub fn total_length(parts: &[PinnedBytes]) -> usize {
        parts.iter().map(|part| part.length).sum()
    }
}

impl PartialEq for PinnedBytes {
    fn eq(&self, other: &PinnedBytes) -> bool {
        Arc::ptr_eq(&self.pages, &other.pages)
    }
}

impl Eq for PinnedBytes {}
