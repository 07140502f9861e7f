//! A pool of buffers for large reads. Buffers are reused because zeroing a new one and mapping its pages
//! costs more than the read itself.

use bytes::Bytes;
use raftsman_env::sync::{Mutex, MutexGuard};

/// The minimum size of a pooled buffer. The allocator serves smaller buffers without mapping new pages.
const RECYCLED_FROM_BYTES: usize = 64 << 10;
/// The maximum total size of the unused buffers in the pool.
const MAX_SPARE_BYTES: usize = 8 << 20;

pub(crate) static READ_BUFFERS: BufferPool = BufferPool::new();

pub(crate) struct BufferPool {
    /// The unused buffers, most recently used last. Of the buffers that fit, the most recent is reused first, because
    /// it may still be in a CPU cache.
    spare: Mutex<Vec<Vec<u8>>>,
}

impl BufferPool {
    const fn new() -> BufferPool {
        BufferPool { spare: Mutex::new(Vec::new()) }
    }

    /// Calls `fill` with a buffer of `length` bytes, and returns the part that `fill` reports as written. The
    /// buffer may still contain data from an earlier read.
    pub(crate) fn read<E>(
        &'static self,
        length: usize,
        fill: impl FnOnce(&mut [u8]) -> Result<usize, E>,
    ) -> Result<Bytes, E> {
        let mut buffer = LentBuffer { memory: self.take(length).unwrap_or_else(|| vec![0; length]), pool: self };
        let filled = fill(&mut buffer.memory[..length])?;
        Ok(Bytes::from_owner(buffer).slice(..filled))
    }

    /// Takes a pooled buffer that is at most a quarter larger than `length`. The memory limits count only a response's
    /// length, so the unused part of a larger buffer would not be accounted for.
    fn take(&self, length: usize) -> Option<Vec<u8>> {
        let mut spare = self.spare_for(length)?;
        let fitting = spare.iter().rposition(|memory| (length..=length + length / 4).contains(&memory.len()))?;
        Some(spare.remove(fitting))
    }

    fn give_back(&self, memory: Vec<u8>) {
        let Some(mut spare) = self.spare_for(memory.len()) else { return };
        spare.push(memory);
        while spare.iter().map(Vec::len).sum::<usize>() > MAX_SPARE_BYTES {
            spare.remove(0);
        }
    }

    /// Locks and returns the list of unused buffers, or returns `None` if buffers of this length are not pooled.
    fn spare_for(&self, length: usize) -> Option<MutexGuard<'_, Vec<Vec<u8>>>> {
        let is_kept = (RECYCLED_FROM_BYTES..=MAX_SPARE_BYTES).contains(&length);
        is_kept.then(|| self.spare.lock())
    }
}

struct LentBuffer {
    memory: Vec<u8>,
    pool: &'static BufferPool,
}

impl AsRef<[u8]> for LentBuffer {
    fn as_ref(&self) -> &[u8] {
        &self.memory
    }
}

impl Drop for LentBuffer {
    fn drop(&mut self) {
        self.pool.give_back(std::mem::take(&mut self.memory));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    /// Simulates a read of `text` into a pooled buffer. Returns the result and the buffer's first byte before the read,
    /// which shows whether the buffer was reused.
    fn read(pool: &'static BufferPool, length: usize, text: &str) -> (Bytes, u8) {
        let mut before = 0;
        let bytes = pool.read(length, |buffer| {
            assert_eq!(buffer.len(), length);
            before = buffer[0];
            buffer[..text.len()].copy_from_slice(text.as_bytes());
            Ok::<_, ()>(text.len())
        });
        (bytes.unwrap(), before)
    }

    #[test]
    fn a_buffer_is_used_again_after_its_last_slice_and_shows_only_new_bytes() {
        static POOL: BufferPool = BufferPool::new();
        let slice = read(&POOL, MIB, "secret").0.slice(2..);
        assert_eq!(read(&POOL, MIB, "other").1, 0);
        assert_eq!(slice, "cret");
        drop(slice);
        assert_eq!(read(&POOL, MIB - 1000, "new"), (Bytes::from("new"), b's'));
    }

    #[test]
    fn a_small_read_gets_no_large_buffer_and_few_are_kept() {
        static POOL: BufferPool = BufferPool::new();
        drop(Vec::from_iter((0..20).map(|_| read(&POOL, MIB, "a"))));
        drop(read(&POOL, MAX_SPARE_BYTES + 1, "b"));
        assert_eq!(POOL.spare.lock().len(), MAX_SPARE_BYTES / MIB);
        assert_eq!(read(&POOL, MIB / 2, "c").1, 0);
    }
}
