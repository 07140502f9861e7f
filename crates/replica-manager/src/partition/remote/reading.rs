//! Serves the remote part of a tiered log from the cache.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_env::time::{sleep, timeout};
use raftsman_log::AbortedTransaction;
use raftsman_metadata::RemoteLog;
use raftsman_net::panics::contain;
use raftsman_tiering::{Address, BucketError, Object, Reader, RemoteReadError};
use raftsman_types::{LeaderEpoch, Offset, ProducerId};

use super::cache::KEPT_IN_USE;
use super::{Remote, Tiering, blocking};
use crate::conditions::retries::READ_REMOTE;
use crate::partition::listing::MAX_TIMESTAMP;
use crate::{FetchError, FetchRead, Fetched, ListedOffset, OffsetReader};

/// The delay before a failed download is reported, so that clients do not retry in a tight loop.
const FAILURE_PAUSE: Duration = Duration::from_millis(500);
/// How often a lookup that waits for an object repeats its download request. A queued download expires unless it is
/// requested again.
const ASK_AGAIN: Duration = Duration::from_secs(1);
// Otherwise a waiting lookup would lose its place in the queue.
const _: () = assert!(ASK_AGAIN.as_millis() < super::cache::QUEUED_LOAD_TIMEOUT.as_millis());

impl Tiering<'_> {
    /// Adds records below `local_start` to `fetched` from the object storage cache. On a cache
    /// miss, returns no records, and wakes the partition's readers when the download has finished.
    pub(in crate::partition) fn fetch_remote(
        self,
        log: &RemoteLog,
        local_start: Offset,
        read: FetchRead,
        mut fetched: Fetched,
    ) -> Result<Fetched, FetchError> {
        let remote = self.partition.core.remote.as_ref().ok_or(FetchError::Bucket)?;
        let now = self.partition.core.now();
        let objects = |address: &Address| remote.cache.get(self.partition.at, address, now + KEPT_IN_USE);
        let reader = Reader { log, objects: &objects };
        let batches = loop {
            match reader.read(read.fetch_offset, read.max_bytes, read.at_least_one) {
                Ok(Some(batches)) => break batches,
                Err(RemoteReadError::Missing(address))
                    if remote.cache.request(self.partition, &address, false, now)? => {}
                Err(RemoteReadError::Missing(_)) => {
                    remote.work.notify_one();
                    return Ok(Fetched { is_pending: true, ..fetched });
                }
                Ok(None) | Err(RemoteReadError::Undecodable) => return Err(FetchError::Corrupt),
            }
        };
        if let Some(finished) = &batches.finished {
            remote.cache.get(self.partition.at, finished, now);
            let previous = self.partition.state.lock().remote.block_finished.replace(now);
            let pace = previous.map_or(Duration::MAX, |previous| now.since(previous));
            for address in reader.ahead(batches.next_offset..local_start, pace) {
                remote.cache.request(self.partition, &address, true, now)?;
            }
            remote.work.notify_one();
        }
        if let Some(aborted) = &mut fetched.aborted {
            aborted.extend(batches.aborted.iter().map(|aborted| AbortedTransaction {
                producer_id: ProducerId(aborted.producer_id),
                first_offset: aborted.first_offset,
                last_offset: aborted.last_offset,
                last_stable_offset: aborted.first_offset,
            }));
        }
        // Copy the records instead of slicing the cached block. A slice would keep the whole block in memory, even
        // after its eviction, until a slow consumer has received the response.
        fetched.chunks.extend((!batches.bytes.is_empty()).then(|| Bytes::copy_from_slice(&batches.bytes)));
        Ok(Fetched { next_offset: batches.next_offset, is_remote: true, ..fetched })
    }

    /// Serves ListOffsets for a timestamp or for `MAX_TIMESTAMP` from object storage. Returns `None` if the caller has
    /// to search the local log instead.
    pub async fn look_up_remote(
        self,
        timestamp: i64,
        reader: OffsetReader,
        current_leader_epoch: Option<LeaderEpoch>,
    ) -> Result<Option<ListedOffset>, FetchError> {
        let (log, local_start, local_largest) = {
            let state = self.partition.state.lock();
            let local_start = state.log.log_start_offset();
            let log = state.tiered().filter(|log| log.start < log.end.min(local_start));
            let (Some(log), OffsetReader::Consumer(_)) = (log, reader) else { return Ok(None) };
            self.partition.serving_leader(&state, current_leader_epoch)?;
            (Arc::clone(log), local_start, state.log.largest_timestamp().unwrap_or(0))
        };
        let least = if timestamp == MAX_TIMESTAMP { local_largest } else { timestamp };
        if log.max_timestamp < least {
            return Ok(None);
        }
        let find = move |reader: &Reader<'_>| {
            let wanted = if timestamp == MAX_TIMESTAMP { reader.largest_timestamp()? } else { timestamp };
            if wanted < least { Ok(None) } else { reader.find(wanted, local_start) }
        };
        // The search holds on to the objects that it has loaded, so that it progresses even if the cache evicts them.
        let mut objects = BTreeMap::new();
        loop {
            let log = Arc::clone(&log);
            let had = objects.clone();
            let search = move || find(&Reader { log: &log, objects: &|address| had.get(address).cloned() });
            let attempt = blocking(move || contain("a search in the bucket", search)).await;
            match attempt.ok_or(FetchError::NotLeaderOrFollower)?.map_err(|_| FetchError::Panicked)? {
                Ok(None) => return Ok(None),
                Ok(Some((offset, timestamp_ms, leader_epoch))) => {
                    return Ok(Some(ListedOffset { offset, timestamp_ms, leader_epoch }));
                }
                Err(RemoteReadError::Missing(address)) => {
                    let object = self.await_object(&address).await?;
                    objects.insert(address, object);
                }
                Err(RemoteReadError::Undecodable) => return Err(FetchError::Corrupt),
            }
        }
    }

    /// Like [`offset_for_leader_epoch`](Self::offset_for_leader_epoch), but also finds epochs whose records are only in
    /// object storage.
    pub async fn epoch_end(
        self,
        current_leader_epoch: Option<LeaderEpoch>,
        epoch: LeaderEpoch,
    ) -> Result<Option<(LeaderEpoch, Offset)>, FetchError> {
        let local = self.partition.offset_for_leader_epoch(current_leader_epoch, epoch)?;
        let log = {
            let state = self.partition.state.lock();
            let is_remote = local.is_some() && state.log.known_end_offset_for(epoch).is_none();
            state.tiered().filter(|log| is_remote && epoch < log.last_epoch && log.start < log.end).cloned()
        };
        let Some(log) = log else { return Ok(local) };
        let mut manifest = None;
        loop {
            let end = Reader { log: &log, objects: &|_| manifest.clone() }.epoch_end(epoch);
            match end {
                Ok(end) => return Ok(end.or(local)),
                Err(RemoteReadError::Missing(address)) => manifest = Some(self.await_object(&address).await?),
                Err(RemoteReadError::Undecodable) => return Err(FetchError::Corrupt),
            }
        }
    }

    /// Waits until the cache has an object.
    async fn await_object(self, address: &Address) -> Result<Object, FetchError> {
        let remote = self.partition.core.remote.as_ref().ok_or(FetchError::Bucket)?;
        loop {
            let loaded = pin!(remote.cache.loaded.notified());
            let now = self.partition.core.now();
            if let Some(object) = remote.cache.get(self.partition.at, address, now) {
                return Ok(object);
            }
            if !remote.cache.request(self.partition, address, false, now)? {
                remote.work.notify_one();
                let _either = timeout(ASK_AGAIN, loaded).await;
            }
        }
    }

    /// Loads an object into the cache.
    pub(super) async fn load(self, remote: Arc<Remote>, address: Address) {
        let began = self.partition.core.now();
        let loaded = match self.prefix() {
            Some(prefix) => address.load(&remote.reading, &prefix).await,
            None => Err(BucketError::Failed("the cluster's id is not known yet".to_owned())),
        };
        match &loaded {
            Ok(_) => self.partition.core.succeeded(&READ_REMOTE, &self.partition.subject()),
            // The object's repair reports the corruption.
            Err(error) if error.is_corruption() => {}
            Err(error) => self.partition.core.failures.failed(
                began..self.partition.core.now(),
                &READ_REMOTE,
                self.partition.subject(),
                error,
            ),
        }
        let object = loaded.map_err(|error| self.on_load_error(&address, &error));
        if object.is_err() {
            sleep(FAILURE_PAUSE).await;
        }
        remote.cache.end_load((self.partition.at, address), object, self.partition.core.now());
        remote.work.notify_one();
        self.partition.wake_readers();
    }
}
