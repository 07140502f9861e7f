use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use parking_lot::Mutex;
use raftsman_metadata::{RemoteLog, RemoteLogChange};
use raftsman_records::{BatchBuilder, Compression, split_batches};
use raftsman_tiering::sim::MemoryBucket;
use raftsman_tiering::{
    Address, Batches, Bucket, BucketError, BucketFuture, Copier, CopyError, CopyLag, Leader, ListedBackups, LocalLog,
    Object, ObjectPrefix, Policy, Progress, Reader, RemoteReadError, Span, StoredLog,
};
use raftsman_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TopicId, TopicIdPartition, WallTime};

pub const DELAY_MS: i64 = 1000;

/// A log whose record at offset `n` has the timestamp `n`, and is a piece of its own.
#[derive(Debug, Default)]
pub struct ListLeader {
    pub bucket: MemoryBucket,
    pub state: Mutex<State>,
}

#[derive(Debug, Default)]
pub struct State {
    pub start: Offset,
    pub end: Offset,
    /// The number of records above the last stable offset. The record before them is transactional.
    pub unstable: i64,
    /// The offsets that compaction has removed.
    pub removed: BTreeSet<Offset>,
    pub is_untiered: bool,
    pub is_compacted: bool,
    pub has_backups: bool,
    pub is_paused: bool,
    /// Whether the bucket rejects writes.
    pub is_full: bool,
    pub rejects_deletes: bool,
    pub bytes: u64,
    pub compacted_upto: Offset,
    /// Runs during the next write to the bucket.
    pub during_put: Option<fn(&mut State)>,
    pub metadata_version: u64,
    pub now_ms: i64,
    pub retention_ms: Option<i64>,
    pub first_needed: Option<Offset>,
    pub remote: Option<RemoteLog>,
    pub keeps_objects: bool,
    /// What retention has reported.
    pub deletions: Vec<String>,
    names: u64,
}

pub fn prefix() -> ObjectPrefix {
    ObjectPrefix::new("cluster", TopicIdPartition { topic_id: TopicId::default(), partition: 0 })
}

/// Nothing here ever waits.
pub fn at_once<T>(future: impl Future<Output = T>) -> T {
    future.now_or_never().expect("it has nothing to wait for")
}

impl ListLeader {
    pub fn copier(&self, epoch: i32) -> Copier {
        Copier::new(prefix(), LeaderEpoch(epoch), self.now())
    }

    pub fn run(&self, copier: &mut Copier) {
        while at_once(copier.round(self)).expect("a round") == Progress::More {}
    }

    /// Changes the state, lets the delete delay pass, and runs the copier until it is done or fails.
    pub fn after(&self, copier: &mut Copier, change: impl FnOnce(&mut State)) -> Result<(), CopyError> {
        change(&mut self.state.lock());
        self.state.lock().now_ms += DELAY_MS;
        while at_once(copier.round(self))? == Progress::More {}
        Ok(())
    }

    /// The offsets that a restore of a remote log gets.
    pub fn offsets(&self, log: &RemoteLog) -> Result<Vec<Offset>, BucketError> {
        let (stored, mut offsets) = (at_once(StoredLog::open(&self.bucket, prefix(), log))?, Vec::new());
        for piece in stored.pieces() {
            let batches = split_batches(at_once(stored.read(piece))?.batches, false);
            offsets.extend(batches.flatten().map(|batch| batch.base_offset()));
        }
        Ok(offsets)
    }

    pub fn keys(&self, suffix: &str) -> Vec<String> {
        self.bucket.objects().into_keys().filter(|key| key.ends_with(suffix)).collect()
    }

    pub fn remote(&self) -> RemoteLog {
        self.state.lock().remote.clone().expect("a remote log")
    }

    /// The result of a read, and how many objects it has loaded.
    pub fn read_remote<T>(&self, read: impl Fn(&Reader<'_>) -> Result<T, RemoteReadError>) -> (T, usize) {
        let (log, mut loaded) = (self.remote(), BTreeMap::<Address, Object>::new());
        loop {
            let result = read(&Reader { log: &log, objects: &|address| loaded.get(address).cloned() });
            let Err(RemoteReadError::Missing(address)) = result else {
                return (result.expect("records"), loaded.len());
            };
            let object = at_once(address.load(&self.bucket, &prefix())).expect("an object");
            loaded.insert(address, object);
        }
    }
}

impl Bucket for ListLeader {
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>) -> BucketFuture<'a, ()> {
        let mut state = self.state.lock();
        if let Some(change) = state.during_put.take() {
            change(&mut state);
        }
        match state.is_full {
            true => Box::pin(async { Err(BucketError::Failed("the bucket is full".to_owned())) }),
            false => self.bucket.put(key, parts),
        }
    }

    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> BucketFuture<'a, Bytes> {
        self.bucket.get(key, range)
    }

    fn delete(&self, keys: Vec<String>) -> BucketFuture<'_, ()> {
        match self.state.lock().rejects_deletes {
            true => Box::pin(async { Err(BucketError::Failed("access is denied".to_owned())) }),
            false => self.bucket.delete(keys),
        }
    }

    fn list<'a>(&'a self, prefix: &'a str) -> BucketFuture<'a, Vec<String>> {
        self.bucket.list(prefix)
    }
}

impl Leader for ListLeader {
    type Turn = ();

    fn bucket(&self) -> &dyn Bucket {
        self
    }

    fn now(&self) -> WallTime {
        WallTime(self.state.lock().now_ms)
    }

    fn unique_name(&self) -> String {
        let mut state = self.state.lock();
        state.names += 1;
        state.names.to_string()
    }

    async fn turn(&self) -> Result<(), CopyError> {
        Ok(())
    }

    async fn local_log(&self) -> Result<LocalLog, CopyError> {
        let state = self.state.lock();
        let (end, next) = (state.end, state.remote.as_ref().map_or(0, RemoteLog::next_offset));
        let mut policy = Policy {
            is_tiered: !state.is_untiered,
            is_compacted: state.is_compacted,
            keeps_objects: state.keeps_objects,
            backup_interval: state.has_backups.then_some(Duration::from_millis(1)),
            copy_lag: Some(CopyLag::default()),
            ..Policy::default()
        };
        (policy.retention.ms, policy.delete_delay) = (state.retention_ms, Duration::from_millis(DELAY_MS as u64));
        let uncopied = (next < end).then_some(Span { end, bytes: 1, newest_ms: end - 1, is_active: false });
        Ok(LocalLog {
            policy,
            remote: state.remote.clone(),
            high_watermark: end,
            last_stable_offset: end - state.unstable,
            start: state.start,
            end,
            swaps: state.removed.len() as u64,
            uncopied: uncopied.into_iter().collect(),
            continues_remote: true,
            bytes: state.bytes,
            compacted_upto: state.compacted_upto,
        })
    }

    fn is_needed(&self, end: Offset) -> bool {
        self.state.lock().first_needed.is_some_and(|first| first < end)
    }

    fn metadata_version(&self) -> u64 {
        self.state.lock().metadata_version
    }

    async fn backups(&self) -> Result<ListedBackups, CopyError> {
        Ok(ListedBackups::load(&self.bucket, "cluster").await?)
    }

    fn pause_compaction(&self, is_paused: bool) {
        self.state.lock().is_paused = is_paused;
    }

    async fn read(&self, from: Offset, upto: Offset) -> Result<Batches, CopyError> {
        let state = self.state.lock();
        let Some(from) = (from..upto).find(|offset| !state.removed.contains(offset)) else {
            return Ok(Batches::default());
        };
        let mut batch = BatchBuilder::new(Compression::None);
        if state.unstable > 0 && from + 1 == state.end - state.unstable {
            batch = batch.producer(ProducerId(7), ProducerEpoch(0), 0).transactional(true);
        }
        batch.append(from, None, Some(b"value"), &[]);
        Ok(Batches { chunks: vec![batch.build(from, LeaderEpoch(0))], aborted: Vec::new() })
    }

    async fn commit(&self, change: RemoteLogChange) -> Result<Option<RemoteLog>, CopyError> {
        let mut state = self.state.lock();
        if let RemoteLogChange::Replace { based_on: 0, log: Some(log) } = &change {
            assert_eq!(log.manifest, None, "a delayed duplicate of a creation could commit a deleted manifest");
        }
        state.remote =
            change.applied_to(state.remote.as_ref(), state.metadata_version).expect("nobody else changes it");
        state.metadata_version += 1;
        Ok(state.remote.clone())
    }

    fn retention_applied(&self, offsets: Range<Offset>, reason: &str) {
        self.state.lock().deletions.push(format!("{offsets:?} {reason}"));
    }

    async fn begin_download(&self, _: Offset) -> Result<(), CopyError> {
        Err(CopyError::Superseded)
    }

    async fn append_downloaded(&self, _: Bytes) -> Result<(), CopyError> {
        Err(CopyError::Superseded)
    }

    async fn end_download(&self) -> Result<(), CopyError> {
        Err(CopyError::Superseded)
    }
}
