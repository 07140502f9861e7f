use std::fmt::Debug;
use std::io;
use std::ops::{Bound, ControlFlow, RangeBounds};
use std::sync::Arc;
use std::time::Duration;

use openraft::storage::{IOFlushed, RaftLogReader, RaftLogStorage};
use openraft::{LogState, OptionalSend};
use prost::Message;
use raftsman_env::sync::Mutex;
use raftsman_rpc::raft as pb;

use super::snapshot_file::SnapshotProgress;
use crate::raft::kv::{GroupCommit, MetaStore, Write, corruption, crc32c, seal, seal_chunks, unseal, unseal_chunk};
use crate::raft::types::convert::{entry_from_pb, entry_to_pb, log_id_from_pb, log_id_to_pb, vote_from_pb, vote_to_pb};
use crate::raft::types::pace::Pause;
use crate::raft::types::{Entry, LogId, TypeConfig, Vote};

const VOTE: &[u8] = b"mvote";
const COMMITTED: &[u8] = b"mcommitted";
const PURGED: &[u8] = b"mpurged";
/// The soft size limit for the log entries that are read at a time, for example for one AppendEntries request.
const MAX_READ_BYTES: usize = 256 << 10;
/// How many consecutive entries are checksummed when two members compare their logs. See `LogStore::checkpoint`.
const CHECKPOINT_ENTRIES: u64 = 4;

/// Raft's log and vote in a [`MetaStore`].
///
/// Writes go to the store in the order in which Raft makes them, and a flush covers all earlier writes. Votes and log
/// entries therefore never reach the disk out of order.
#[derive(Clone)]
pub(crate) struct LogStore {
    store: Arc<dyn MetaStore>,
    commit: Arc<GroupCommit>,
    last_flushed: Arc<Mutex<Option<LogId>>>,
    /// Tracks the last index that a snapshot on disk covers, so that a purge can wait for the snapshot. `None` in
    /// openraft's own test suite, which purges without snapshots.
    snapshots: Option<SnapshotProgress>,
}

pub(in crate::raft) fn log_key(index: u64, chunk: u16) -> Vec<u8> {
    let mut key = Vec::with_capacity(11);
    key.push(b'l');
    key.extend_from_slice(&index.to_be_bytes());
    key.extend_from_slice(&chunk.to_be_bytes());
    key
}

/// Returns the exclusive upper bound of the key range that covers all entries up to and including `index`.
fn log_key_after(index: u64) -> Vec<u8> {
    index.checked_add(1).map_or_else(|| vec![b'l' + 1], |next| log_key(next, 0))
}

fn corrupt(what: impl std::fmt::Display) -> io::Error {
    corruption("log", what)
}

fn parse_log_key(key: &[u8]) -> io::Result<(u64, u16)> {
    let wrong = || corrupt(format_args!("a key has {} bytes", key.len()));
    let (index, chunk) = key.strip_prefix(b"l").and_then(|rest| rest.split_first_chunk::<8>()).ok_or_else(wrong)?;
    let chunk = chunk.try_into().map_err(|_| wrong())?;
    Ok((u64::from_be_bytes(*index), u16::from_be_bytes(chunk)))
}

/// A log entry that is being reassembled from its chunks.
struct Partial {
    index: u64,
    term: u64,
    count: u16,
    next: u16,
    bytes: Vec<u8>,
}

impl Partial {
    fn take(&mut self, chunk: u16, value: &[u8]) -> io::Result<()> {
        let read = unseal_chunk(self.index, chunk, value)?;
        if chunk != self.next || (chunk > 0 && (read.term, read.count) != (self.term, self.count)) {
            return Err(corrupt(format_args!("the parts of entry {} are inconsistent", self.index)));
        }
        self.term = read.term;
        self.count = read.count;
        self.next += 1;
        self.bytes.extend_from_slice(read.piece);
        Ok(())
    }

    fn finish(self) -> io::Result<Entry> {
        let entry = pb::Entry::decode(self.bytes.as_slice()).map_err(corrupt)?;
        let entry = entry_from_pb(entry).map_err(corrupt)?;
        if (entry.log_id.index, entry.log_id.leader_id.term) != (self.index, self.term) {
            return Err(corrupt(format_args!("entry {} says it is {}", self.index, entry.log_id)));
        }
        Ok(entry)
    }
}

/// Reads the entries in `from..to`, and stops as soon as their total size reaches `max_bytes`.
pub(in crate::raft) fn read_entries(
    store: &dyn MetaStore,
    from: u64,
    to: u64,
    max_bytes: usize,
) -> io::Result<Vec<Entry>> {
    let mut entries: Vec<Entry> = Vec::new();
    let mut total_bytes = 0;
    let mut partial: Option<Partial> = None;
    let mut failure = None;
    let mut take = |key: &[u8], value: &[u8]| -> io::Result<ControlFlow<()>> {
        let (index, chunk) = parse_log_key(key)?;
        if chunk == 0 {
            if let Some(unfinished) = &partial {
                return Err(corrupt(format_args!("entry {} misses parts", unfinished.index)));
            }
            partial = Some(Partial { index, term: 0, count: 0, next: 0, bytes: Vec::new() });
        }
        let current = partial
            .as_mut()
            .filter(|p| p.index == index)
            .ok_or_else(|| corrupt(format_args!("entry {index} misses its first part")))?;
        current.take(chunk, value)?;
        if current.next < current.count {
            return Ok(ControlFlow::Continue(()));
        }
        let Some(complete) = partial.take() else { return Ok(ControlFlow::Continue(())) };
        total_bytes += complete.bytes.len();
        if let Some(previous) = entries.last().map(|entry| entry.log_id.index).filter(|p| p + 1 != index) {
            return Err(corrupt(format_args!("entry {} is missing", previous + 1)));
        }
        entries.push(complete.finish()?);
        Ok(if total_bytes >= max_bytes { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    };
    store.scan(&log_key(from, 0), &log_key(to, 0), &mut |key, value| match take(key, value) {
        Ok(flow) => flow,
        Err(error) => {
            failure = Some(error);
            ControlFlow::Break(())
        }
    })?;
    match (failure, partial) {
        (Some(error), _) => Err(error),
        (None, Some(unfinished)) => Err(corrupt(format_args!("entry {} misses parts", unfinished.index))),
        (None, None) => Ok(entries),
    }
}

/// Reads and checks every value, so that corruption is found at startup and not during an election.
pub(super) fn check_values(store: &dyn MetaStore) -> io::Result<()> {
    let mut checked = Ok(());
    store.scan(b"m", b"n", &mut |key, value| {
        checked = unseal(key, value).map(|_| ());
        if checked.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    checked?;
    let mut next = None;
    loop {
        let entries = read_entries(store, next.unwrap_or(0), u64::MAX, MAX_READ_BYTES)?;
        let Some((first, last)) = entries.first().zip(entries.last()) else { return Ok(()) };
        if let Some(missing) = next.filter(|next| *next != first.log_id.index) {
            return Err(corrupt(format_args!("entry {missing} is missing")));
        }
        next = Some(last.log_id.index + 1);
    }
}

/// Writes log entries to the store. Each entry is split into chunks of at most `MAX_VALUE_BYTES`.
pub(super) fn write_entries(store: &dyn MetaStore, entries: impl Iterator<Item = Entry>) -> io::Result<()> {
    store.write(put_entries(entries)?)
}

fn put_entries(entries: impl Iterator<Item = Entry>) -> io::Result<Vec<Write>> {
    let mut batch = Vec::new();
    for entry in entries {
        let LogId { leader_id, index } = entry.log_id;
        let bytes = entry_to_pb(&entry).encode_to_vec();
        for (number, value) in seal_chunks(index, leader_id.term, &bytes)?.into_iter().enumerate() {
            batch.push(Write::Put(log_key(index, number as u16), value));
        }
    }
    Ok(batch)
}

impl LogStore {
    pub(super) fn new(store: Arc<dyn MetaStore>, commit: Arc<GroupCommit>) -> LogStore {
        LogStore { store, commit, last_flushed: Arc::default(), snapshots: None }
    }

    /// Delays the purging of log entries until a snapshot on disk covers them.
    pub(super) fn with_snapshots(self, snapshots: SnapshotProgress) -> LogStore {
        LogStore { snapshots: Some(snapshots), ..self }
    }

    fn read(&self, from: u64, to: u64, max_bytes: usize) -> io::Result<Vec<Entry>> {
        read_entries(&*self.store, from, to, max_bytes)
    }

    fn remove_keys(&self, from: &[u8], to: &[u8]) -> io::Result<Vec<Write>> {
        let mut removals = Vec::new();
        self.store.scan(from, to, &mut |key, _| {
            removals.push(Write::Remove(key.to_vec()));
            ControlFlow::Continue(())
        })?;
        Ok(removals)
    }

    fn read_log_id(&self, key: &[u8]) -> io::Result<Option<LogId>> {
        let Some(sealed) = self.store.get(key)? else { return Ok(None) };
        let log_id = pb::LogId::decode(unseal(key, &sealed)?).map_err(corrupt)?;
        Ok(Some(log_id_from_pb(&log_id)))
    }

    fn put(key: &[u8], message: &impl Message) -> Write {
        Write::Put(key.to_vec(), seal(key, &message.encode_to_vec()))
    }

    fn state(&self) -> io::Result<LogState<TypeConfig>> {
        let last_purged_log_id = self.read_log_id(PURGED)?;
        let last = match self.store.last(b"l", &[b'l' + 1])? {
            None => None,
            Some((key, _)) => {
                let (index, _) = parse_log_key(&key)?;
                self.read(index, index + 1, usize::MAX)?.pop().map(|entry| entry.log_id)
            }
        };
        Ok(LogState { last_purged_log_id, last_log_id: last.or(last_purged_log_id) })
    }

    /// Returns the id of the last log entry, or of the last purged entry if the log is empty.
    pub fn last_log_id(&self) -> io::Result<Option<LogId>> {
        Ok(self.state()?.last_log_id)
    }

    /// Returns the last entry that this process has flushed. A leader can commit an entry before its own flush ends.
    pub fn last_flushed(&self) -> Option<LogId> {
        *self.last_flushed.lock()
    }

    /// Returns the log id at `index` with a checksum of the last few entries up to it, for comparing two members' logs.
    /// Returns `None` if the log does not hold that entry.
    pub fn checkpoint(&self, index: u64) -> io::Result<Option<pb::Checkpoint>> {
        let first = index.saturating_sub(CHECKPOINT_ENTRIES - 1);
        let entries = self.read(first, index.saturating_add(1), usize::MAX)?;
        let Some(last) = entries.last().filter(|last| last.log_id.index == index) else { return Ok(None) };
        let bytes: Vec<u8> = entries.iter().flat_map(|entry| entry_to_pb(entry).encode_to_vec()).collect();
        let checksum = (entries[0].log_id.index == first).then(|| crc32c(&[&bytes]));
        Ok(Some(pb::Checkpoint { log_id: Some(log_id_to_pb(&last.log_id)), checksum }))
    }

    /// Stores `entry` as committed, bypassing Raft. One atomic write holds the entry, a vote for the entry's leader,
    /// the commit index, and the writes in `others`. Returns once they are flushed.
    pub(super) async fn force_commit(&self, entry: Entry, others: Vec<Write>) -> io::Result<()> {
        let log_id = entry.log_id;
        let mut batch = put_entries([entry].into_iter())?;
        batch.push(Self::put(VOTE, &vote_to_pb(&Vote { leader_id: log_id.leader_id, committed: false })));
        batch.push(Self::put(COMMITTED, &log_id_to_pb(&log_id)));
        batch.extend(others);
        self.store.write(batch)?;
        self.commit.wait_for_flush().await
    }

    pub(super) fn purged_index(&self) -> io::Result<Option<u64>> {
        Ok(self.read_log_id(PURGED)?.map(|log_id| log_id.index))
    }

    /// How long the current flush has been running. Zero if there is none.
    pub fn flush_duration(&self) -> Duration {
        self.commit.flush_duration()
    }

    pub fn snapshot_failure(&self) -> Option<String> {
        self.snapshots.as_ref()?.failure()
    }

    pub fn expected_flush_time(&self) -> Duration {
        self.commit.expected_flush_time()
    }

    /// Flushes the store. Raft receives no messages during a flush, so its clock is paused meanwhile. Otherwise, on a
    /// slow disk, the election timeout would expire while a vote is being stored, and each election would start
    /// another.
    async fn flush(&self) -> io::Result<()> {
        let _pause = Pause::begin();
        self.commit.wait_for_flush().await
    }

    /// Flushes the store while Raft runs.
    pub async fn wait_for_flush(&self) -> io::Result<()> {
        self.commit.wait_for_flush().await
    }

    /// Whether the store has never held a vote or a log entry.
    pub fn is_pristine(&self) -> io::Result<bool> {
        let log = self.state()?;
        Ok(log.last_log_id.is_none() && log.last_purged_log_id.is_none() && self.store.get(VOTE)?.is_none())
    }
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
        let from = match range.start_bound() {
            Bound::Included(index) => *index,
            Bound::Excluded(index) => index + 1,
            Bound::Unbounded => 0,
        };
        let to = match range.end_bound() {
            Bound::Included(index) => index + 1,
            Bound::Excluded(index) => *index,
            Bound::Unbounded => u64::MAX,
        };
        if from >= to {
            return Ok(Vec::new());
        }
        self.read(from, to, usize::MAX)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        let Some(sealed) = self.store.get(VOTE)? else { return Ok(None) };
        let vote = pb::BallotVote::decode(unseal(VOTE, &sealed)?).map_err(corrupt)?;
        Ok(Some(vote_from_pb(&vote)))
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.read(start, end, MAX_READ_BYTES)
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = LogStore;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        self.state()
    }

    async fn get_log_reader(&mut self) -> LogStore {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.store.write(vec![Self::put(VOTE, &vote_to_pb(vote))])?;
        self.flush().await
    }

    /// Stores the commit index without flushing it. If a power failure leaves an older value, Raft learns the index
    /// again.
    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        let write = match &committed {
            Some(log_id) => Self::put(COMMITTED, &log_id_to_pb(log_id)),
            None => Write::Remove(COMMITTED.to_vec()),
        };
        self.store.write(vec![write])
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        self.read_log_id(COMMITTED)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut last = None;
        write_entries(&*self.store, entries.into_iter().inspect(|entry| last = Some(entry.log_id)))?;
        let last_flushed = self.last_flushed.clone();
        self.commit.flush(move |flushed| {
            if flushed.is_ok() {
                *last_flushed.lock() = last;
            }
            callback.io_completed(flushed);
        });
        Ok(())
    }

    async fn truncate_after(&mut self, last_kept: Option<LogId>) -> io::Result<()> {
        let first = last_kept.map_or_else(|| log_key(0, 0), |log_id| log_key_after(log_id.index));
        self.store.write(self.remove_keys(&first, &[b'l' + 1])?)?;
        self.flush().await?;
        *self.last_flushed.lock() = last_kept;
        Ok(())
    }

    async fn purge(&mut self, log_id: LogId) -> io::Result<()> {
        if let Some(snapshots) = &self.snapshots {
            snapshots.wait_for(log_id.index).await?;
        }
        let mut batch = self.remove_keys(b"l", &log_key_after(log_id.index))?;
        batch.push(Self::put(PURGED, &log_id_to_pb(&log_id)));
        self.store.write(batch)?;
        self.flush().await
    }
}
