use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::{Bytes, BytesMut};
use raftsman_types::Offset;

/// How many of the newest appends a read checks before it falls back to a binary search. Most reads start near the
/// log end, and a binary search would cause CPU cache misses.
const NEWEST_TRIED: usize = 8;
/// The memory that an append takes besides its bytes: its entry, its reference count, and the
/// allocator's headers.
const OVERHEAD_BYTES: usize = 112;
/// The maximum size of a slab. A slab is a buffer shared by consecutive small appends, which saves two allocations per
/// append.
const MAX_SLAB_BYTES: usize = 32 << 10;
/// A new slab's size is at most the bytes already cached divided by this number. A log with little traffic therefore
/// does not allocate a slab that would stay mostly empty.
const SLABS_PER_CACHE: usize = 8;
/// A slab (a buffer shared by small appends) has space for at least this many appends, so that little is wasted at its
/// end.
const APPENDS_PER_SLAB: usize = 8;

/// Memory limit shared by all logs of a broker, for their tail caches or for their deferred writes.
#[derive(Debug)]
pub struct CacheBudget {
    limit_bytes: usize,
    used_bytes: AtomicUsize,
}

impl CacheBudget {
    pub fn new(limit_bytes: usize) -> CacheBudget {
        CacheBudget { limit_bytes, used_bytes: AtomicUsize::new(0) }
    }

    pub fn used_bytes(&self) -> usize {
        self.used_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn try_charge(&self, bytes: usize) -> bool {
        self.used_bytes
            .try_update(Ordering::Relaxed, Ordering::Relaxed, |used| {
                used.checked_add(bytes).filter(|sum| *sum <= self.limit_bytes)
            })
            .is_ok()
    }

    pub(crate) fn release(&self, bytes: usize) {
        self.used_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }
}

/// An in-memory copy of a log's most recent appends, which serves reads near the log end without file I/O. The cache
/// is either empty or contiguous up to the log end.
#[derive(Debug, Default)]
pub(crate) struct TailCache {
    appends: VecDeque<CachedAppend>,
    /// The unused part of the newest slab.
    slab: BytesMut,
    bytes: usize,
    budget: Option<Arc<CacheBudget>>,
}

#[derive(Debug)]
struct CachedAppend {
    base_offset: Offset,
    next_offset: Offset,
    bytes: Bytes,
}

impl TailCache {
    pub(crate) fn set_budget(&mut self, budget: Arc<CacheBudget>) {
        self.clear();
        self.budget = Some(budget);
    }

    /// Returns `bytes` in a buffer that the cache can keep, copying them if necessary. A small batch may be a slice of
    /// a large request buffer. Caching the slice would keep that whole buffer alive, while the cache counts only
    /// `bytes.len()`.
    pub(crate) fn buffer_for(&mut self, bytes: Bytes) -> BytesMut {
        let length = bytes.len();
        let slab_bytes = (self.bytes / SLABS_PER_CACHE).min(MAX_SLAB_BYTES);
        if self.slab.capacity() < length && length * APPENDS_PER_SLAB <= slab_bytes {
            self.slab = BytesMut::with_capacity(slab_bytes);
        }
        if self.slab.capacity() >= length {
            self.slab.extend_from_slice(&bytes);
            return self.slab.split();
        }
        match bytes.try_into_mut() {
            Ok(mut own) => {
                let has_space_for_twice = own.try_reclaim(length);
                if has_space_for_twice { BytesMut::from(&own[..]) } else { own }
            }
            Err(shared) => BytesMut::from(&shared[..]),
        }
    }

    /// Adds an append, evicting older appends as needed. If the append does not fit even into an empty cache, the cache
    /// is left empty, because it must be contiguous up to the log end.
    pub(crate) fn push(&mut self, base_offset: Offset, next_offset: Offset, bytes: Bytes, limit_bytes: usize) {
        if self.appends.back().is_some_and(|last| last.next_offset > base_offset) {
            self.clear();
        }
        while !self.appends.is_empty() && self.bytes + bytes.len() > limit_bytes {
            self.pop_front();
        }
        if bytes.len() > limit_bytes {
            return;
        }
        while !self.charge(bytes.len()) {
            if self.appends.is_empty() {
                return;
            }
            self.pop_front();
        }
        self.bytes += bytes.len();
        self.appends.push_back(CachedAppend { base_offset, next_offset, bytes });
    }

    /// Returns the cached appends, starting with the append that contains the offset `from`. Returns `None` if `from`
    /// is not cached.
    pub(crate) fn appends_from(&self, from: Offset) -> Option<impl Iterator<Item = (Offset, Offset, &Bytes)>> {
        if self.appends.back()?.next_offset <= from {
            return None;
        }
        let mut newest = self.appends.iter().enumerate().rev().take(NEWEST_TRIED);
        let first = match newest.find(|(_, append)| append.base_offset <= from) {
            Some((i, append)) => i + usize::from(append.next_offset <= from),
            None if self.appends.front()?.base_offset > from => return None,
            None => self.appends.partition_point(|append| append.next_offset <= from),
        };
        Some(self.appends.range(first..).map(|append| (append.base_offset, append.next_offset, &append.bytes)))
    }

    /// Removes the cached appends after the new log end `end_offset`. One append can hold several batches. If
    /// `end_offset` lies inside such an append, the whole cache is cleared, because the cache must reach the log end
    /// without a gap.
    pub(crate) fn truncate(&mut self, end_offset: Offset) {
        while self.appends.back().is_some_and(|last| last.next_offset > end_offset) {
            if let Some(last) = self.appends.pop_back() {
                self.release(last.bytes.len());
            }
        }
        if self.appends.back().is_some_and(|last| last.next_offset < end_offset) {
            self.clear();
        }
    }

    /// Clears the cache if it has anything below `offset`.
    pub(crate) fn forget_below(&mut self, offset: Offset) {
        if self.appends.front().is_some_and(|first| first.base_offset < offset) {
            self.clear();
        }
    }

    pub(crate) fn clear(&mut self) {
        self.slab = BytesMut::new();
        std::mem::take(&mut self.appends).into_iter().for_each(|append| self.release(append.bytes.len()));
    }

    fn pop_front(&mut self) {
        if let Some(first) = self.appends.pop_front() {
            self.release(first.bytes.len());
        }
        if self.appends.len() < self.appends.capacity() / 4 {
            self.appends.shrink_to(2 * self.appends.len().max(NEWEST_TRIED));
        }
    }

    fn charge(&self, bytes: usize) -> bool {
        self.budget.as_ref().is_none_or(|budget| budget.try_charge(bytes + OVERHEAD_BYTES))
    }

    fn release(&mut self, bytes: usize) {
        self.bytes -= bytes;
        if let Some(budget) = &self.budget {
            budget.release(bytes + OVERHEAD_BYTES);
        }
    }
}

impl Drop for TailCache {
    fn drop(&mut self) {
        self.clear();
    }
}
