use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use parking_lot::Mutex;
use raftsman_metadata::{RemoteLog, RemoteLogChange};
use raftsman_records::{BatchBuilder, Compression};
use raftsman_tiering::{
    Aborted, Address, Batches, Bucket, Copier, CopyError, CopyLag, Folder, Leader, LocalLog, MemoryBucket, Object,
    Policy, Progress, Reader, Span, Unread,
};
use raftsman_types::{LeaderEpoch, Offset, TopicId, TopicIdPartition, WallTime};

pub const DELAY_MS: i64 = 1000;

/// A log whose record at offset `n` has the timestamp `n`, and is a piece of its own.
#[derive(Default)]
pub struct ListLeader {
    pub bucket: MemoryBucket,
    pub state: Mutex<State>,
}

#[derive(Default)]
pub struct State {
    pub end: Offset,
    pub now_ms: i64,
    pub retention_ms: Option<i64>,
    pub remote: Option<RemoteLog>,
    names: u64,
}

pub fn folder() -> Folder {
    Folder::new("cluster", TopicIdPartition { topic_id: TopicId::default(), partition: 0 })
}

/// Nothing here ever waits.
pub fn at_once<T>(future: impl Future<Output = T>) -> T {
    future.now_or_never().expect("it has nothing to wait for")
}

impl ListLeader {
    pub fn copier(&self, epoch: i32) -> Copier {
        Copier::new(folder(), LeaderEpoch(epoch), self.now())
    }

    pub fn run(&self, copier: &mut Copier) {
        while at_once(copier.round(self)).expect("a round") == Progress::More {}
    }

    pub fn remote(&self) -> RemoteLog {
        self.state.lock().remote.clone().expect("a remote log")
    }

    /// The result of a read, and how many objects it has loaded.
    pub fn read_remote<T>(&self, read: impl Fn(&Reader<'_>) -> Result<T, Unread>) -> (T, usize) {
        let (log, mut loaded) = (self.remote(), BTreeMap::<Address, Object>::new());
        loop {
            let result = read(&Reader { log: &log, objects: &|address| loaded.get(address).cloned() });
            let Err(Unread::Missing(address)) = result else { return (result.expect("records"), loaded.len()) };
            let object = at_once(address.load(&self.bucket, &folder())).expect("an object");
            loaded.insert(address, object);
        }
    }
}

impl Leader for ListLeader {
    type Turn = ();

    fn bucket(&self) -> &dyn Bucket {
        &self.bucket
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
        let mut policy = Policy { is_tiered: true, copy_lag: Some(CopyLag::default()), ..Policy::default() };
        (policy.retention.ms, policy.delete_delay) = (state.retention_ms, Duration::from_millis(DELAY_MS as u64));
        let uncopied = (next < end).then_some(Span { end, bytes: 1, newest_ms: end - 1, is_active: false });
        Ok(LocalLog {
            policy,
            remote: state.remote.clone(),
            high_watermark: end,
            last_stable_offset: end,
            uncopied: uncopied.into_iter().collect(),
            continues_remote: true,
            ..LocalLog::default()
        })
    }

    async fn read(&self, from: Offset, _: Offset) -> Result<Batches, CopyError> {
        let mut batch = BatchBuilder::new(Compression::None);
        batch.append(from, None, Some(b"value"), &[]);
        Ok(Batches { chunks: vec![batch.build(from, LeaderEpoch(0))], aborted: Vec::new() })
    }

    async fn commit(&self, change: RemoteLogChange) -> Result<Option<RemoteLog>, CopyError> {
        let mut state = self.state.lock();
        state.remote = change.applied_to(state.remote.as_ref()).expect("nobody else changes it");
        Ok(state.remote.clone())
    }

    async fn begin_download(&self, _: Offset) -> Result<(), CopyError> {
        Err(CopyError::Superseded)
    }

    async fn append_downloaded(&self, _: Bytes) -> Result<(), CopyError> {
        Err(CopyError::Superseded)
    }

    async fn end_download(&self, _: Vec<Aborted>) -> Result<(), CopyError> {
        Err(CopyError::Superseded)
    }
}
