//! The read cache for object storage. Downloads in flight count towards its size limit.
//!
//! Eviction is LRU, but a data block is protected from eviction for a short time after it is downloaded or read.
//! Otherwise a consumer of many partitions would evict its own blocks before it has read them. While the cache is full,
//! downloads are queued.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_tiering::{Address, Object};
use raftsman_types::{MonotonicTime, TopicIdPartition};
use tokio::sync::Notify;

use crate::FetchError;
use crate::partition::Partition;

/// How long a block is protected from eviction after its download (`KEPT_UNREAD`) and after a read (`KEPT_IN_USE`).
const KEPT_UNREAD: Duration = Duration::from_secs(5);
pub(super) const KEPT_IN_USE: Duration = Duration::from_secs(1);
/// A queued download is dropped unless it is requested again within this time.
pub(super) const QUEUED_LOAD_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_WAITING: usize = 20_000;
/// The minimum cache space that a download reserves. This bounds the number of concurrent small downloads.
const MIN_LOAD_BYTES: usize = 64 << 10;
/// The memory overhead of a cache entry.
const ENTRY_BYTES: usize = 512;
/// The minimum size of the pool for manifests and indexes. A single read needs a manifest, a manifest page and an index
/// in the cache at the same time.
const MIN_SMALL_POOL_BYTES: usize = 16 << 20;

type Key = (TopicIdPartition, Address);

pub(crate) struct Cache {
    blocks: Mutex<LruPool>,
    /// The pool for manifests and indexes, separate so that data blocks cannot evict them.
    small: Mutex<LruPool>,
    /// Notified whenever a download has finished or failed.
    pub(super) loaded: Notify,
}

#[derive(Default)]
struct LruPool {
    limit: usize,
    /// The total size of the entries that are cached or being downloaded.
    bytes: usize,
    loading_bytes: usize,
    entries: BTreeMap<Key, Entry>,
    /// The cached entries in LRU order.
    by_use: BTreeMap<u64, Key>,
    uses: u64,
    waiting: VecDeque<Key>,
}

enum Entry {
    Waiting { partition: Weak<Partition>, asked: MonotonicTime, is_ahead: bool },
    Loading,
    Stored(Stored),
}

struct Stored {
    /// The result of the download. An error is reported at most once, and the next request downloads again.
    object: Result<Object, FetchError>,
    bytes: usize,
    last_use: u64,
    kept_until: MonotonicTime,
}

impl Cache {
    pub fn new(limit: usize) -> Cache {
        let pool = |limit| Mutex::new(LruPool { limit, ..LruPool::default() });
        let small = (limit / 4).max(MIN_SMALL_POOL_BYTES);
        Cache { blocks: pool(limit.saturating_sub(small)), small: pool(small), loaded: Notify::new() }
    }

    pub fn bytes(&self) -> usize {
        self.blocks.lock().bytes + self.small.lock().bytes
    }

    /// Whether any downloads are waiting for cache space. The caller then has to poll, because nothing notifies it when
    /// a block's protection from eviction (`kept_until`) ends.
    pub fn has_waiting(&self) -> bool {
        !self.blocks.lock().waiting.is_empty() || !self.small.lock().waiting.is_empty()
    }

    /// Returns the object if it is cached. If the object is a data block, protects it from eviction until `kept_until`.
    pub(super) fn get(&self, at: TopicIdPartition, address: &Address, kept_until: MonotonicTime) -> Option<Object> {
        let key = (at, address.clone());
        let mut pool = self.pool(address).lock();
        let LruPool { entries, by_use, uses, .. } = &mut *pool;
        let Some(Entry::Stored(stored)) = entries.get_mut(&key) else { return None };
        *uses += 1;
        by_use.remove(&std::mem::replace(&mut stored.last_use, *uses));
        by_use.insert(*uses, key);
        if address.block_bytes().is_some() {
            stored.kept_until = kept_until;
        }
        stored.object.as_ref().ok().cloned()
    }

    /// Returns whether the object is cached, and queues its download if it is not. `ahead` marks a prefetch. A prefetch
    /// is dropped if more than half of the pool would then be unevictable. Running downloads are unevictable, and so
    /// are recently downloaded or read blocks (`Stored::kept_until`).
    ///
    /// # Errors
    /// The object's last download has failed.
    pub(super) fn request(
        &self,
        partition: &Arc<Partition>,
        address: &Address,
        ahead: bool,
        now: MonotonicTime,
    ) -> Result<bool, FetchError> {
        let key = (partition.at, address.clone());
        let mut pool = self.pool(address).lock();
        if let Some(&Entry::Stored(Stored { object: Err(error), .. })) = pool.entries.get(&key) {
            pool.remove(&key);
            if !ahead {
                return Err(error);
            }
        }
        match pool.entries.get_mut(&key) {
            Some(Entry::Stored(_)) => return Ok(true),
            Some(Entry::Loading) => {}
            Some(Entry::Waiting { asked, is_ahead, .. }) => (*asked, *is_ahead) = (now, *is_ahead && ahead),
            None => {
                if pool.waiting.len() < MAX_WAITING {
                    let entry = Entry::Waiting { partition: Arc::downgrade(partition), asked: now, is_ahead: ahead };
                    pool.entries.insert(key.clone(), entry);
                    pool.waiting.push_back(key);
                }
            }
        }
        Ok(false)
    }

    /// Reserves cache space for the next queued downloads, and returns them. Each must be followed by
    /// [`end_load`](Cache::end_load).
    pub(super) fn begin_loads(&self, now: MonotonicTime) -> Vec<(Arc<Partition>, Address)> {
        let mut loads = Vec::new();
        let mut left = Vec::new();
        self.small.lock().begin_loads(now, false, &mut loads, &mut left);
        self.blocks.lock().begin_loads(now, true, &mut loads, &mut left);
        // Wake the readers whose queued downloads have expired, so that they can request the objects again.
        left.iter().for_each(|partition| partition.wake_readers());
        loads
    }

    pub(super) fn end_load(&self, key: Key, object: Result<Object, FetchError>, now: MonotonicTime) {
        let mut pool = self.pool(&key.1).lock();
        let is_kept = matches!(object, Ok(Object::Block(_)));
        let least = if is_kept { MIN_LOAD_BYTES } else { 0 };
        let bytes = (object.as_ref().map_or(0, Object::memory) + ENTRY_BYTES).max(least);
        pool.loading_bytes -= load_bytes(&key.1);
        pool.bytes = pool.bytes - load_bytes(&key.1) + bytes;
        pool.uses += 1;
        let last_use = pool.uses;
        let kept_until = if is_kept { now + KEPT_UNREAD } else { now };
        pool.by_use.insert(last_use, key.clone());
        pool.entries.insert(key, Entry::Stored(Stored { object, bytes, last_use, kept_until }));
        drop(pool);
        self.loaded.notify_waiters();
    }

    fn pool(&self, address: &Address) -> &Mutex<LruPool> {
        if address.block_bytes().is_some() { &self.blocks } else { &self.small }
    }
}

fn load_bytes(address: &Address) -> usize {
    address.block_bytes().unwrap_or(0).max(MIN_LOAD_BYTES)
}

impl LruPool {
    /// Moves queued downloads to `loads` if the cache has space for them. If a queued download has expired, adds its
    /// partition to `left`.
    fn begin_loads(
        &mut self,
        now: MonotonicTime,
        keeps: bool,
        loads: &mut Vec<(Arc<Partition>, Address)>,
        left: &mut Vec<Arc<Partition>>,
    ) {
        let mut kept = if keeps && !self.waiting.is_empty() { self.kept_bytes(now) } else { 0 };
        kept += self.loading_bytes;
        while let Some(key) = self.waiting.pop_front() {
            let Some(Entry::Waiting { partition, asked, is_ahead }) = self.entries.get(&key) else { continue };
            let bytes = load_bytes(&key.1);
            // A download that exceeds the whole size limit could never fit. Unless it is a prefetch, it may start once
            // nothing in the pool is unevictable (`kept == 0`).
            let fits = if *is_ahead { kept + bytes <= self.limit / 2 } else { kept == 0 || kept + bytes <= self.limit };
            match partition.upgrade() {
                Some(partition) if now.since(*asked) > QUEUED_LOAD_TIMEOUT => left.push(partition),
                Some(partition) if fits => {
                    self.make_space(bytes, now);
                    kept += bytes;
                    self.bytes += bytes;
                    self.loading_bytes += bytes;
                    loads.push((partition, key.1.clone()));
                    self.entries.insert(key, Entry::Loading);
                    continue;
                }
                Some(_) if !is_ahead => return self.waiting.push_front(key),
                _ => {}
            }
            self.entries.remove(&key);
        }
    }

    fn stored(&self) -> impl Iterator<Item = (&Key, &Stored)> {
        self.by_use.values().filter_map(|key| match self.entries.get(key) {
            Some(Entry::Stored(stored)) => Some((key, stored)),
            _ => None,
        })
    }

    fn kept_bytes(&self, now: MonotonicTime) -> usize {
        self.stored().filter(|(_, stored)| stored.kept_until > now).map(|(_, stored)| stored.bytes).sum()
    }

    fn make_space(&mut self, bytes: usize, now: MonotonicTime) {
        while self.bytes + bytes > self.limit {
            let oldest = self.stored().find(|(_, stored)| stored.kept_until <= now).map(|(key, _)| key.clone());
            let Some(oldest) = oldest else { return };
            self.remove(&oldest);
        }
    }

    fn remove(&mut self, key: &Key) {
        if let Some(Entry::Stored(stored)) = self.entries.remove(key) {
            self.by_use.remove(&stored.last_use);
            self.bytes -= stored.bytes;
        }
    }
}
