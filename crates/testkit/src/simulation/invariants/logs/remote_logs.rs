//! Rules for the records in the bucket, and for the starts of tiered logs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use raftsman_coordinator::runtime::TransactionEnd;
use raftsman_metadata::{MetadataImage, RemoteLog, RemoteLogUse};
use raftsman_records::split_batches;
use raftsman_tiering::sim::MemoryBucket;
use raftsman_tiering::{Aborted, Bucket, BucketError, ObjectPrefix, Piece, PieceContent, StoredLog};
use raftsman_types::{LeaderEpoch, Offset, TopicIdPartition, WallTime};

use super::compaction::{self, records_of};
use super::truth::BatchMark;
use crate::simulation::controller::CLUSTER_ID;
use crate::simulation::environment::bucket::at_once;
use crate::simulation::environment::bucket_event::{BucketOperation, BucketRequest};
use crate::simulation::invariants::Observer;
use crate::simulation::invariants::violation::{Checked, Violation};
use crate::simulation::scenario::topics::Cleanup;

const OBJECTS_STAY: &str = "objects stay while they are needed";
const FENCED: &str = "only the leader changes a remote log, and never back";
const ONLY_COMMITTED: &str = "the bucket has the committed records";
const TIERED_START: &str = "a tiered log starts where the metadata says";

/// The rules that unclean elections do not excuse.
pub(crate) const BUCKET_RULES: [&str; 2] = [OBJECTS_STAY, FENCED];

#[derive(Debug, Default)]
pub(crate) struct RemoteLogs {
    /// `remote.delete.delay.ms`.
    pub delete_delay: Duration,
    /// The newest remote log of each partition, also of deleted topics.
    logs: BTreeMap<TopicIdPartition, Arc<RemoteLog>>,
    objects: BTreeMap<String, StoredObject>,
    /// The partition and end offset of each committed piece, by its key without the suffix.
    piece_ends: BTreeMap<String, (TopicIdPartition, Offset)>,
    /// The highest start of a tiered log that a leader has shown or confirmed.
    shown_starts: BTreeMap<TopicIdPartition, Offset>,
}

#[derive(Debug)]
struct StoredObject {
    /// When it was sent, by its writer's clock.
    sent: WallTime,
    usage: ObjectUse,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ObjectUse {
    Uploaded,
    /// It arrived after its request had failed or its writer was replaced, and no leader has listed
    /// it since. Only the next leader has a reason to look for it.
    Unnoticed,
    Named,
    /// Since this time, by the clock of the leader that retired it.
    Retired(WallTime),
}

/// A piece that a committed manifest lists for the first time.
pub(crate) struct NewPiece {
    at: TopicIdPartition,
    piece: Piece,
    content: PieceContent,
}

/// The epoch of the leader that wrote an object.
fn epoch_in(name: &str) -> Option<LeaderEpoch> {
    name.split('-').nth(1)?.parse().ok().map(LeaderEpoch)
}

fn open<'a>(bucket: &'a MemoryBucket, at: TopicIdPartition, log: &RemoteLog) -> Result<StoredLog<'a>, Violation> {
    at_once(StoredLog::open(bucket, ObjectPrefix::new(CLUSTER_ID, at), log)).map_err(|error| unreadable(at, &error))
}

fn unreadable(at: TopicIdPartition, error: &BucketError) -> Violation {
    Violation::new(OBJECTS_STAY, format!("{at}: {error}"))
}

impl RemoteLogs {
    /// Checks a request that takes effect now.
    pub fn request_arrived(&mut self, request: &BucketRequest, image: &MetadataImage) -> Checked {
        match &request.operation {
            BucketOperation::Put(key, _) => {
                let is_replaced = self.logs.keys().any(|at| {
                    let epoch = key.strip_prefix(&ObjectPrefix::new(CLUSTER_ID, *at).key("")).and_then(epoch_in);
                    epoch.zip(image.partition(*at)).is_some_and(|(epoch, state)| epoch < state.leader_epoch)
                });
                let usage = if request.is_late || is_replaced { ObjectUse::Unnoticed } else { ObjectUse::Uploaded };
                match self.objects.insert(key.clone(), StoredObject { sent: request.sent, usage }) {
                    Some(_) => Err(Violation::new(OBJECTS_STAY, format!("{key} is overwritten"))),
                    None => Ok(()),
                }
            }
            BucketOperation::Delete(keys) => keys.iter().try_for_each(|key| self.deleted(key, request.sent)),
            BucketOperation::Get(..) | BucketOperation::List(_) => Ok(()),
        }
    }

    fn deleted(&mut self, key: &str, now: WallTime) -> Checked {
        // A bucket that rejects the next manifest is freed of the pieces below the committed start.
        let is_expired = |(at, end): &(TopicIdPartition, Offset)| *end <= self.start(*at);
        if self.objects.get(key).is_some_and(|object| object.usage == ObjectUse::Named)
            && key.rsplit_once('.').and_then(|(piece, _)| self.piece_ends.get(piece)).is_some_and(is_expired)
        {
            return Ok(());
        }
        let what = match self.objects.remove(key).map(|object| object.usage) {
            Some(ObjectUse::Named) => "the committed manifest names it".to_owned(),
            Some(ObjectUse::Retired(since)) if now.0 - since.0 < self.delete_delay.as_millis() as i64 => {
                format!("it was retired only {} ms ago", now.0 - since.0)
            }
            _ => return Ok(()),
        };
        Err(Violation::new(OBJECTS_STAY, format!("{key} is deleted, but {what}")))
    }

    /// Notes that a clock has gone back from `shown`. Its broker may have already decided to delete what was due then.
    pub fn clock_went_back(&mut self, shown: WallTime) {
        let cutoff = shown.0 - self.delete_delay.as_millis() as i64;
        for object in self.objects.values_mut() {
            if matches!(object.usage, ObjectUse::Retired(since) if since.0 <= cutoff) {
                object.usage = ObjectUse::Uploaded;
            }
        }
    }

    /// Notes that a broker has got these keys in a listing. If it leads, it knows of them now.
    pub fn listed(&mut self, node: i32, keys: &[String], image: &MetadataImage) {
        let leads =
            |at: &&TopicIdPartition| image.partition(**at).and_then(|state| state.leader).map(|id| id.0) == Some(node);
        for prefix in self.logs.keys().filter(leads).map(|at| ObjectPrefix::new(CLUSTER_ID, *at).key("")) {
            for key in keys.iter().filter(|key| key.starts_with(&prefix)) {
                if let Some(object) = self.objects.get_mut(key).filter(|object| object.usage == ObjectUse::Unnoticed) {
                    object.usage = ObjectUse::Uploaded;
                }
            }
        }
    }

    /// Checks the remote logs of a committed image, and returns the pieces that are new in them.
    pub fn metadata_changed(
        &mut self,
        (before, now): (&MetadataImage, &MetadataImage),
        bucket: &MemoryBucket,
    ) -> Result<Vec<NewPiece>, Violation> {
        let mut pieces = Vec::new();
        for (at, log) in &now.remote_logs {
            let old = before.remote_logs.get(at).map(|old| &**old);
            if old == Some(log) {
                continue;
            }
            let is_rewritten = old.and_then(|old| old.manifest.as_ref()) != log.manifest.as_ref();
            let writer = log.manifest.as_deref().and_then(epoch_in).filter(|_| is_rewritten);
            let is_stale = writer.zip(before.partition(*at)).is_some_and(|(epoch, state)| epoch < state.leader_epoch);
            let goes_back = old.is_some_and(|old| {
                let stays_tiered = old.usage == RemoteLogUse::Tiered && log.usage == RemoteLogUse::Tiered;
                stays_tiered && (log.start < old.start || log.end < old.end)
            });
            let repeats_version = self.logs.get(at).is_some_and(|last| log.version < last.version);
            if is_stale || goes_back || repeats_version {
                return Err(Violation::new(FENCED, format!("{at}: {old:?} to {log:?} in {:?}", before.partition(*at))));
            }
            self.logs.insert(*at, Arc::clone(log));
            if is_rewritten {
                pieces.extend(self.manifest_changed(*at, log, bucket)?);
            }
        }
        Ok(pieces)
    }

    fn manifest_changed(
        &mut self,
        at: TopicIdPartition,
        log: &RemoteLog,
        bucket: &MemoryBucket,
    ) -> Result<Vec<NewPiece>, Violation> {
        // Pieces below the start stay in the manifest until the leader retires them.
        let (stored, prefix) =
            (open(bucket, at, &RemoteLog { start: 0, ..log.clone() })?, ObjectPrefix::new(CLUSTER_ID, at).key(""));
        let keys: Vec<String> = stored.objects().into_iter().map(|(name, _)| format!("{prefix}{name}")).collect();
        let mut pieces = Vec::new();
        for piece in stored.pieces() {
            let usage = self.objects.get(&format!("{prefix}{}.log", piece.name)).map(|object| object.usage);
            if usage != Some(ObjectUse::Named) {
                let content = at_once(stored.read(piece)).map_err(|error| unreadable(at, &error))?;
                self.piece_ends.insert(format!("{prefix}{}", piece.name), (at, piece.end));
                pieces.push(NewPiece { at, piece: piece.clone(), content });
            }
        }
        // The delay counts from when the new manifest was written.
        let manifest = keys.last().and_then(|key| self.objects.get(key));
        let unused = manifest.map_or(ObjectUse::Uploaded, |manifest| ObjectUse::Retired(manifest.sent));
        let keys: BTreeSet<String> = keys.into_iter().collect();
        for (key, object) in self.objects.range_mut(prefix.clone()..).take_while(|(key, _)| key.starts_with(&prefix)) {
            if keys.contains(key) {
                object.usage = ObjectUse::Named;
            } else if object.usage == ObjectUse::Named {
                object.usage = unused;
            }
        }
        Ok(pieces)
    }

    /// The start of a tiered log according to the metadata.
    pub fn start(&self, at: TopicIdPartition) -> Offset {
        self.logs.get(&at).map_or(0, |log| log.start)
    }

    /// Checks that a replica of a tiered log has deleted only what the bucket has or nobody needs.
    pub fn check_local_start(&self, node: i32, at: TopicIdPartition, start: Offset) -> Checked {
        let log = self.logs.get(&at);
        if start > log.map_or(0, |log| log.next_offset()) {
            let what = format!("{at}: broker {node} starts at {start}; the bucket has {log:?}");
            return Err(Violation::new("no replica deletes what the bucket lacks", what));
        }
        Ok(())
    }

    /// Checks a start that the newest leader of a tiered log shows to clients.
    pub fn check_shown_start(&mut self, at: TopicIdPartition, start: Offset) -> Checked {
        let (committed, shown) = (self.start(at), self.shown_starts.insert(at, start).unwrap_or(0));
        if !(shown..=committed).contains(&start) {
            let what = format!("{at}: its leader shows {start} after {shown}; the metadata has {committed}");
            return Err(Violation::new(TIERED_START, what));
        }
        Ok(())
    }

    /// Checks a leader's response that the records of a tiered log below an offset are deleted.
    pub fn check_deleted(&mut self, at: TopicIdPartition, before: Offset) -> Checked {
        let shown = self.shown_starts.get(&at).copied().unwrap_or(0);
        self.check_shown_start(at, shown.max(before))
    }

    /// An object of a partition that should have been deleted by now, if there is one.
    pub fn leftover(
        &self,
        at: TopicIdPartition,
        log: Option<&RemoteLog>,
        end: Offset,
        bucket: &MemoryBucket,
    ) -> Option<String> {
        let prefix = ObjectPrefix::new(CLUSTER_ID, at);
        let needed = log.and_then(|log| open(bucket, at, log).ok()).map(|stored| stored.objects()).unwrap_or_default();
        let needed: BTreeSet<String> = needed.iter().map(|(name, _)| prefix.key(name)).collect();
        let keys = at_once(bucket.list(prefix.path())).unwrap_or_default();
        let mut unneeded = keys.iter().filter(|key| !needed.contains(*key)).map(|key| (key, &self.objects[key]));
        // After an unclean election, a piece beyond the log's end may be the only copy of its records.
        let offset_in = |key: &str| key.strip_suffix(".log")?.rsplit('/').next()?.split('-').next()?.parse().ok();
        if unneeded.clone().any(|(key, _)| offset_in(key) >= Some(end)) {
            return None;
        }
        unneeded.find(|(_, object)| object.usage != ObjectUse::Unnoticed).map(|leftover| format!("{leftover:?}"))
    }
}

/// Checks that the pieces of a remote log cover its offsets without a gap.
pub(crate) fn check_coverage(at: TopicIdPartition, log: &RemoteLog, bucket: &MemoryBucket) -> Checked {
    let mut next = log.start;
    for piece in open(bucket, at, log)?.pieces() {
        next = if piece.start <= next { piece.end } else { next };
    }
    if next != log.next_offset() {
        return Err(Violation::new(ONLY_COMMITTED, format!("{at}: the pieces of {log:?} end at {next}")));
    }
    Ok(())
}

impl NewPiece {
    /// Checks that it has the committed batches of its range, and tells how their transactions ended.
    pub fn check(&self, observer: &Observer) -> Checked {
        let NewPiece { at, piece: Piece { name, start, end, .. }, content } = self;
        if !observer.is_read(*at) {
            return Ok(());
        }
        let broken = |what: String| Err(Violation::new(ONLY_COMMITTED, format!("{at}: the piece {name} {what}")));
        let mut marks = Vec::new();
        // Reading the piece has checked its batches.
        for batch in split_batches(content.batches.clone(), false).flatten() {
            marks.push(BatchMark::of(&batch));
            let (offset, producer) = (batch.last_offset(), batch.header().producer_id.0);
            let has_it = |aborted: &Aborted| {
                aborted.producer_id == producer && (aborted.first_offset..aborted.last_offset).contains(&offset)
            };
            let told =
                if content.aborted.iter().any(has_it) { TransactionEnd::Aborted } else { TransactionEnd::Committed };
            let outcome = observer.transactions.end_of(*at, offset);
            if batch.is_transactional()
                && !batch.is_control()
                && batch.records().next().is_some()
                && outcome != Some(told)
            {
                return broken(format!("takes {offset} for {told:?}, it is {outcome:?}"));
            }
        }
        let truth = observer.truth.partition(*at);
        if observer.cleanup(*at) == Cleanup::Keys {
            let held = records_of(*at, std::slice::from_ref(&content.batches))?;
            return compaction::check(format_args!("the piece {name}"), *at, (&marks, &held), truth, (*start, *end));
        }
        let committed = truth.batches_from(*start).iter().take_while(|batch| batch.base < *end);
        if !committed.eq(&marks) {
            return broken(format!("has {marks:?}; committed is up to {}", truth.end()));
        }
        Ok(())
    }
}
