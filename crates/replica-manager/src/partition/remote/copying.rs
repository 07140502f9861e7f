//! Runs a leader's copier, which uploads the replica's log to object storage.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use raftsman_log::{ReadError, SegmentSpan, TransactionMarker, Transfer};
use raftsman_metadata::{RemoteLog, RemoteLogChange, RemoteLogUse};
use raftsman_records::{BatchHeader, split_batches};
use raftsman_tiering::{
    Aborted, Batches, Bucket, Copier, CopyError, Leader, ListedBackups, LocalLog, ObjectPrefix, ObjectRepair, Policy,
    Progress, Retention, Span,
};
use raftsman_types::{LeaderEpoch, Offset, WallTime};
use tokio::sync::OwnedSemaphorePermit;

use super::{Remote, RemoteState, Tiering, blocking};
use crate::conditions::events::Event;
use crate::conditions::retries::{COPIES, copy_of};
use crate::incidents::Incident;
use crate::metrics::RemoteMeasures;
use crate::partition::{Partition, ReplicaState};
use crate::{FetchError, FetchRead, Isolation};

/// The target size of an uploaded object. An object can exceed it by up to one log read (`READ_BYTES`).
const PIECE_BYTES: usize = 32 << 20;
/// The size of each log read for an upload. It limits how long a read holds the replica's lock.
const READ_BYTES: usize = 512 << 10;

#[derive(Default)]
pub(in crate::partition) struct CopierSlot {
    is_queued: AtomicBool,
    /// Locked while the copier runs, so that only one round runs at a time.
    copier: tokio::sync::Mutex<Option<Box<Copier>>>,
}

/// The copier's access to a leader replica, valid for one leader epoch.
struct CopyingLeader {
    partition: Arc<Partition>,
    remote: Arc<Remote>,
    epoch: LeaderEpoch,
}

impl Tiering<'_> {
    /// Schedules the copier, which uploads the log to object storage, if this replica is the leader and uses tiered
    /// storage or backups.
    pub fn queue_copier(self) {
        let state = self.partition.state.lock_for_visit();
        let uses_bucket = state.log.config().is_tiered || state.remote.log.is_some();
        if state.copying_epoch().is_none() {
            return;
        }
        let Some(remote) = &self.partition.core.remote else {
            if state.needs_bucket() {
                self.partition.incident(Incident::NoBucket);
            }
            return;
        };
        let is_wanted = uses_bucket || remote.config.backup_interval.is_some();
        if is_wanted && !self.partition.copier.is_queued.swap(true, Ordering::AcqRel) {
            remote.due_copiers.lock().push(Arc::downgrade(self.partition));
            remote.work.notify_one();
        }
    }

    /// Runs copier rounds until no work is left or a round fails.
    pub(super) async fn run_copier(self, remote: Arc<Remote>) {
        let mut slot = self.partition.copier.copier.lock().await;
        self.partition.copier.is_queued.store(false, Ordering::Release);
        let Some((copier, leader)) = self.current_copier(&mut slot, remote) else { return *slot = None };
        let (core, at) = (&self.partition.core, self.partition.at);
        core.events.record(core.now(), Event::Copying, at, String::new());
        let outcome = loop {
            let outcome = copier.round(&leader).await;
            leader.update(|state| state.has_searched = copier.has_searched());
            self.report_copier_findings(copier, outcome.as_ref().err());
            if outcome != Ok(Progress::More) {
                break outcome;
            }
        };
        core.events.clear(Event::Copying, at);
        match outcome {
            Ok(_) => COPIES.iter().for_each(|copy| core.succeeded(copy, &self.partition.subject())),
            Err(CopyError::Superseded) => {}
            Err(error) => {
                core.metrics.failed_copies.add(1);
                core.failed(copy_of(&core.image(), at), self.partition.subject(), &error);
            }
        }
    }

    /// Returns the copier in `slot`, after creating a new one if it is missing or belongs to another leader epoch.
    /// Returns `None` unless this replica is online, and either leads or is restoring its log in order to lead.
    fn current_copier(
        self,
        slot: &mut Option<Box<Copier>>,
        remote: Arc<Remote>,
    ) -> Option<(&mut Copier, CopyingLeader)> {
        let epoch = self.partition.state.lock_for_visit().copying_epoch()?;
        let prefix = self.prefix()?;
        slot.take_if(|copier| copier.leader_epoch() != epoch);
        let copier = slot.get_or_insert_with(|| Box::new(Copier::new(prefix, epoch, self.partition.core.wall_time())));
        Some((copier, CopyingLeader { partition: Arc::clone(self.partition), remote, epoch }))
    }

    fn report_copier_findings(self, copier: &Copier, error: Option<&CopyError>) {
        if self.partition.state.lock_for_visit().tiered().is_none() {
            return;
        }
        for offset in copier.corrupt_offsets() {
            self.report_corrupt_object(*offset, &format!("the object at offset {offset} is marked as corrupt"));
        }
        // If the copier failed on a corrupt manifest or other object, report that only after the copier has searched
        // object storage for a newer manifest, which may no longer need the corrupt object.
        if let Some(CopyError::Bucket(error)) = error
            && error.is_corruption()
            && copier.has_searched()
        {
            self.report_corrupt_object(0, &error.to_string());
        }
    }

    /// Records in the remote log whether the object at `offset` is corrupt, for later leaders: see [`Copier::mark`]. If
    /// the update fails, the next leader has to detect the corruption again.
    pub async fn mark_object(self, offset: Offset, is_corrupt: bool) {
        let mut slot = self.partition.copier.copier.lock().await;
        let current = self.partition.core.remote.clone().and_then(|remote| self.current_copier(&mut slot, remote));
        let Some((copier, leader)) = current else { return };
        if let Err(error) = copier.mark(&leader, offset, is_corrupt).await {
            tracing::debug!(partition = %self.partition.name(), "cannot record whether an object is corrupt: {error}");
        }
    }

    /// Replaces a corrupt object with its repaired version: see [`Copier::replace_corrupt`].
    pub async fn replace_object(self, repair: &ObjectRepair) -> Result<(), CopyError> {
        let mut slot = self.partition.copier.copier.lock().await;
        let current = self.partition.core.remote.clone().and_then(|remote| self.current_copier(&mut slot, remote));
        let (copier, leader) = current.ok_or(CopyError::Superseded)?;
        copier.replace_corrupt(&leader, repair).await?;
        self.queue_copier();
        Ok(())
    }

    pub(super) fn prefix(self) -> Option<ObjectPrefix> {
        self.partition
            .core
            .image()
            .cluster_id
            .as_ref()
            .map(|cluster_id| ObjectPrefix::new(cluster_id, self.partition.at))
    }

    /// A leader's remote log and upload lag, for metrics. Sends no request to object storage.
    pub(in crate::partition) fn measure_remote(self, state: &ReplicaState) -> Option<RemoteMeasures> {
        let log = state.remote.log.as_deref().filter(|_| state.copying_epoch().is_some())?;
        // If the log cannot be read, report no upload lag. A separate alert covers unreadable logs.
        let uncopied = state.uncopied().unwrap_or_default();
        let lag = self.partition.settings.read().tiering.copy_lag.filter(|_| state.log.config().is_tiered);
        let due = lag.map_or(&[][..], |lag| lag.due(&uncopied, self.partition.core.wall_time()));
        let stable_end = state.last_stable_offset();
        Some(RemoteMeasures {
            log: log.clone(),
            local_start_offset: state.log.log_start_offset(),
            uncopied_bytes: uncopied.iter().map(|span| span.bytes).sum(),
            late_bytes: due.iter().map(|span| span.bytes).sum(),
            late_segments: due.len(),
            waits_for_transaction: due.iter().any(|span| stable_end < span.end && span.end <= state.high_watermark),
        })
    }
}

impl ReplicaState {
    fn uncopied(&self) -> Result<Vec<Span>, ReadError> {
        let spans = self.log.spans_from(self.remote.log.as_ref().map_or(0, |log| log.next_offset()))?;
        let span = |SegmentSpan { end, bytes, newest_ms, is_active }| Span { end, bytes, newest_ms, is_active };
        Ok(spans.into_iter().map(span).collect())
    }
}

fn local(error: impl ToString) -> CopyError {
    CopyError::Local(error.to_string())
}

impl CopyingLeader {
    fn update(&self, change: impl FnOnce(&mut RemoteState)) {
        let mut state = self.partition.state.lock_for_visit();
        if state.copying_epoch() == Some(self.epoch) {
            change(&mut state.remote);
        }
    }

    /// Runs `work` with the state locked, on a thread that may block, if the replica still leads in this epoch.
    async fn with_state<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Arc<Partition>, &mut ReplicaState) -> Result<T, CopyError> + Send + 'static,
    ) -> Result<T, CopyError> {
        let partition = Arc::clone(&self.partition);
        let epoch = self.epoch;
        let locked = move || {
            let mut state = partition.state.lock();
            if state.copying_epoch() != Some(epoch) {
                return Err(CopyError::Superseded);
            }
            work(&partition, &mut state)
        };
        blocking(locked).await.unwrap_or(Err(CopyError::Superseded))
    }

    /// Like [`with_state`](Self::with_state), but fails unless the replica is still restoring its
    /// log from object storage.
    async fn while_restoring(
        &self,
        work: impl FnOnce(&Arc<Partition>, &mut ReplicaState) -> Result<(), CopyError> + Send + 'static,
    ) -> Result<(), CopyError> {
        self.with_state(|partition, state| {
            if !state.remote.is_restoring {
                return Err(CopyError::Superseded);
            }
            let done = work(partition, state);
            if let Some(error) = state.log.offline_error() {
                partition.directory().fail(&partition.core, error);
            }
            done
        })
        .await
    }
}

impl Leader for CopyingLeader {
    type Turn = OwnedSemaphorePermit;

    fn bucket(&self) -> &dyn Bucket {
        &self.remote.copying
    }

    fn now(&self) -> WallTime {
        self.partition.core.wall_time()
    }

    fn unique_name(&self) -> String {
        // Epochs alone would not make the object name unique, because they can repeat after the cluster metadata is
        // restored from a backup. The name therefore includes the time.
        let core = &self.partition.core;
        let time = self.now().0.unsigned_abs();
        let writer_id = self.remote.config.writer_id;
        format!("{}-{}-{time}-{writer_id}", core.broker_epoch().0.unsigned_abs(), core.next_id())
    }

    async fn turn(&self) -> Result<OwnedSemaphorePermit, CopyError> {
        let turns = Arc::clone(&self.remote.turns.lock().1);
        Ok(self.remote.copying.permit(&turns).await?)
    }

    async fn local_log(&self) -> Result<LocalLog, CopyError> {
        let backup_interval = self.remote.config.backup_interval;
        let delete_delay = self.remote.config.delete_delay;
        self.with_state(move |partition, state| {
            let keeps_objects = !partition.core.may_delete_objects();
            let mut policy =
                Policy { backup_interval, delete_delay, keeps_objects, ..partition.settings.read().tiering };
            // The topic's settings may be stale unless the controller has confirmed them recently. Do not let stale
            // settings expire records or disable tiering.
            if partition.cleanup(state).is_none() {
                policy.retention = Retention::default();
                policy.is_tiered |= state.remote.log.as_ref().is_some_and(|log| log.usage == RemoteLogUse::Tiered);
            }
            let log = &state.log;
            let start = state.log.log_start_offset();
            if let Some(remote) = state.tiered().filter(|remote| remote.start < remote.end && remote.end < start)
                && state.remote.has_searched
            {
                let example = || format!("{} at offsets {}..{start}", partition.name(), remote.end);
                partition.core.incident_in(partition.at, Incident::RemoteGap, example);
            }
            Ok(LocalLog {
                policy,
                remote: state.remote.log.as_deref().cloned(),
                start,
                end: log.log_end_offset(),
                high_watermark: state.high_watermark,
                last_stable_offset: state.last_stable_offset(),
                bytes: log.size_in_bytes(),
                uncopied: state.uncopied().map_err(local)?,
                continues_remote: state.remote.log.as_ref().is_none_or(|remote| state.continues(remote)),
                compacted_upto: log.compacted_upto(),
                swaps: state.rewrites.swaps(),
            })
        })
        .await
    }

    fn metadata_version(&self) -> u64 {
        self.partition.core.image().version
    }

    async fn backups(&self) -> Result<ListedBackups, CopyError> {
        Ok(self.remote.listed_backups(&self.partition.core).await?)
    }

    fn pause_compaction(&self, is_paused: bool) {
        self.update(|state| state.pauses_compaction = is_paused);
    }

    async fn read(&self, from: Offset, upto: Offset) -> Result<Batches, CopyError> {
        let partition = Arc::clone(&self.partition);
        let epoch = self.epoch;
        blocking(move || read_piece(&partition, epoch, from, upto)).await.unwrap_or(Err(CopyError::Superseded))
    }

    async fn commit(&self, change: RemoteLogChange) -> Result<Option<RemoteLog>, CopyError> {
        self.partition.tiering().commit_remote(&self.remote, self.epoch, change).await.ok_or(CopyError::Superseded)
    }

    fn is_needed(&self, end: Offset) -> bool {
        self.partition.is_needed(end)
    }

    fn retention_applied(&self, offsets: Range<Offset>, reason: &str) {
        let partition = self.partition.name();
        tracing::info!(%partition, "retention deleted offsets {offsets:?} from the tiered log because of {reason}");
    }

    async fn begin_download(&self, start: Offset) -> Result<(), CopyError> {
        self.while_restoring(move |partition, state| {
            state.log.reset_to(start).map_err(local)?;
            state.rewrites.count_cut();
            state.high_watermark = start;
            partition.recheck_durable_log_start(state);
            Ok(())
        })
        .await
    }

    async fn append_downloaded(&self, batches: Bytes) -> Result<(), CopyError> {
        self.while_restoring(|partition, state| {
            if !partition.directory().has_space(batches.len(), true) {
                return Err(local("the disk is full"));
            }
            state.log.defer_writes(false);
            // Batches are appended one at a time, because the log rolls segments only between appends.
            for batch in split_batches(batches, false) {
                let batch = batch.map_err(local)?.into_bytes();
                state.log.append_catching_up(batch, Offset::MAX, partition.core.wall_time()).map_err(local)?;
                // Restored batches may belong to transactions.
                state.raise_flush_target(Offset::MAX);
            }
            Ok(())
        })
        .await
    }

    async fn end_download(&self) -> Result<(), CopyError> {
        self.while_restoring(move |partition, state| {
            let now = partition.core.wall_time();
            let epoch = state.latest_epoch();
            for open in state.log.active_producers().into_iter().filter(|producer| producer.transaction_start >= 0) {
                let marker = TransactionMarker {
                    producer_id: open.id,
                    producer_epoch: open.epoch,
                    committed: false,
                    coordinator_epoch: open.coordinator_epoch.max(0),
                    bumps_epoch: false,
                };
                state.log.append_marker(&marker, epoch, now).map_err(local)?;
            }
            state.high_watermark = state.log.flush(now).map_err(local)?;
            state.log.on_high_watermark_updated(state.high_watermark);
            Ok(())
        })
        .await
    }
}

/// Reads the batches for one upload. Uses the `read_committed` fetch path, so that the replica's
/// lock is not held while waiting for a slow disk.
fn read_piece(
    partition: &Arc<Partition>,
    epoch: LeaderEpoch,
    mut from: Offset,
    upto: Offset,
) -> Result<Batches, CopyError> {
    let mut batches = Batches::default();
    let mut bytes = 0;
    while from < upto && bytes < PIECE_BYTES {
        let read = FetchRead {
            fetch_offset: from,
            current_leader_epoch: Some(epoch),
            last_fetched_epoch: None,
            max_bytes: READ_BYTES,
            at_least_one: true,
            isolation: Isolation::ReadCommitted,
            allows_follower: false,
        };
        let from_disk = |cold| partition.fetch_from_disk(read, Transfer::Copy, cold);
        let fetched = match partition.fetch_without_waiting(read, Transfer::Copy).and_then(|it| it.or_else(from_disk)) {
            Ok(fetched) if !fetched.is_pending => fetched,
            // Upload the records that were read before the corrupt batch.
            Err(FetchError::Corrupt | FetchError::Repairing) if bytes > 0 => break,
            Err(
                error @ (FetchError::Corrupt
                | FetchError::Repairing
                | FetchError::Storage
                | FetchError::TooManyOpenFiles),
            ) => {
                return Err(local(error));
            }
            _ => return Err(CopyError::Superseded),
        };
        if fetched.chunks.is_empty() {
            break;
        }
        for chunk in fetched.chunks.into_iter().map(|chunk| batches_below(&chunk, upto)) {
            bytes += chunk.len();
            batches.chunks.push(chunk);
        }
        batches.aborted.extend(fetched.aborted.iter().flatten().map(|aborted| Aborted {
            producer_id: aborted.producer_id.0,
            first_offset: aborted.first_offset,
            last_offset: aborted.last_offset,
        }));
        from = fetched.next_offset;
    }
    batches.chunks.retain(|chunk| !chunk.is_empty());
    Ok(batches)
}

fn batches_below(chunk: &Bytes, upto: Offset) -> Bytes {
    let mut length = 0;
    while let Some(header) = BatchHeader::parse(&chunk[length..]).ok().filter(|header| header.next_offset() <= upto) {
        length += header.size_in_bytes();
    }
    chunk.slice(..length)
}
