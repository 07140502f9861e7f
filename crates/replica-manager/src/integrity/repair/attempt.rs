//! One attempt to repair a segment. It continues where the previous attempt has stopped.

use std::io::ErrorKind;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use raftsman_env::sync::Mutex;
use raftsman_log::dir::QuarantineKind;
use raftsman_log::{CopiedRange, Log, LogError, ReadError, SegmentRepair, StorageError};
use raftsman_metadata::PartitionImage;
use raftsman_settings::node;
use raftsman_types::{BrokerId, LeaderEpoch, Offset};

use crate::integrity::blocking::blocking;
use crate::integrity::findings::{Obstacle, SegmentKey, fails_widely};
use crate::integrity::io::PAGE_BYTES;
use crate::integrity::peers::Peer;
use crate::integrity::repair::recopy::{hand_over, recopy};
use crate::partition::Partition;
use crate::replicas::Replicas;

/// For how many repair attempts a corrupt leader waits for an intact replica to take over. These attempts take about
/// five minutes. The leader then uses batches that were compacted differently. The wait is limited because the other
/// replicas may be gone, or unable to catch up until the leader is repaired.
const MAX_SUCCESSOR_ATTEMPTS: u32 = 35;

type SharedRepair = Arc<Mutex<SegmentRepair>>;

pub(super) struct Attempt<'a> {
    pub replicas: &'a Arc<Replicas>,
    pub key: SegmentKey,
    pub repair: Option<SharedRepair>,
    /// The offsets that the operator has allowed the repair to skip if no replica or object has them intact.
    pub may_skip: Option<Range<Offset>>,
}

/// The replica under repair.
struct Target {
    partition: Arc<Partition>,
    state: Arc<PartitionImage>,
    repair: SharedRepair,
}

/// The result of asking the other replicas and object storage for the missing records.
#[derive(Default)]
struct Sources {
    /// The other brokers whose replicas have no known corruption.
    intact: Vec<BrokerId>,
    /// Why a replica or object storage could not be read. If set, the missing records are not considered lost, because
    /// that source may have them.
    unavailable: Option<String>,
    has_handed_over: bool,
}

fn waiting(reason: &str) -> Obstacle {
    Obstacle::Waiting(reason.to_owned())
}

impl Attempt<'_> {
    /// Runs the repair attempt. If the corruption is resolved, returns the offset ranges that had to be skipped.
    pub async fn run(&mut self) -> Result<Vec<Range<Offset>>, Obstacle> {
        let Some(target) = self.examine().await? else { return Ok(Vec::new()) };
        let sources = self.fetch(&target).await?;
        let (missing, restores_original) = {
            let repair = target.repair.lock();
            (repair.missing(), repair.restores_original())
        };
        if !missing.is_empty() || !restores_original {
            self.replicas.core.findings.confirm(self.key, missing.clone());
            if sources.has_handed_over {
                // Reset the backoff, because the repair must continue before a preferred leader election makes this
                // replica the leader again.
                self.replicas.core.findings.reset_attempts(self.key);
                return Err(waiting("the leadership is moving to an intact replica"));
            }
            if let Some(leader) = target.state.leader.filter(|leader| sources.intact.contains(leader)) {
                recopy(self.replicas, &target.partition, &target.state, leader).await?;
                self.record_repair(&target.partition);
                return Ok(Vec::new());
            }
        }
        if missing.is_empty() && !restores_original && self.awaits_intact_leader(&target, &sources) {
            return Err(waiting("the other copies were compacted differently, so an intact replica has to lead first"));
        }
        let skipped = if missing.is_empty() { missing } else { self.give_up(&target, sources).await? };
        self.swap(&target).await?;
        let findings = &self.replicas.core.findings;
        let name = target.partition.name();
        if skipped.is_empty() {
            tracing::info!(partition = %name, "repaired the segment that begins at offset {}", self.key.1);
            self.record_repair(&target.partition);
        } else {
            findings.record_skip(&name, &skipped);
        }
        if !restores_original {
            tracing::warn!(partition = %name, "the only intact copy of the repaired batches was compacted differently, so deleted keys may reappear");
        }
        Ok(skipped)
    }

    /// Whether to wait until this replica can be copied from an intact leader. Batches that were compacted differently
    /// are the last resort, because they can bring deleted keys back.
    fn awaits_intact_leader(&self, target: &Target, sources: &Sources) -> bool {
        let core = &self.replicas.core;
        let is_overdue =
            target.state.leader == Some(core.me()) && core.findings.failed_attempts(self.key) >= MAX_SUCCESSOR_ATTEMPTS;
        (!sources.intact.is_empty() || sources.unavailable.is_some()) && !is_overdue
    }

    /// Scans the segment, or reuses an earlier attempt's scan. Returns the repair target, or `None`
    /// if there is nothing to repair.
    async fn examine(&mut self) -> Result<Option<Target>, Obstacle> {
        let core = &self.replicas.core;
        let (at, offset) = self.key;
        let Some(partition) = self.replicas.partitions.get(at) else { return Ok(None) };
        let replica = Arc::clone(&partition);
        let earlier = self.repair.clone();
        let located = blocking(&*self.replicas.drivers, move || {
            let has_settings = replica.snapshot().leader_epoch != LeaderEpoch::NONE;
            replica.with_open_log(|log| {
                let earlier = earlier.filter(|repair| log.update_repair(&mut repair.lock()));
                Some((log.segment_of(offset)?, earlier, has_settings))
            })
        });
        let Some((base_offset, earlier, has_settings)) = located.await.flatten() else { return Ok(None) };
        self.repair = earlier;
        if base_offset != offset {
            core.findings.move_to(self.key, base_offset);
            return Ok(None);
        }
        let state = core.current_image().filter(|_| has_settings).and_then(|image| image.partition(at).cloned());
        let state = state.ok_or_else(|| waiting("the broker has no current metadata"))?;
        if self.repair.is_none() {
            let replica = Arc::clone(&partition);
            let scanned = blocking(&*self.replicas.drivers, move || scan(&replica, base_offset)).await;
            self.repair =
                scanned.map_err(|error| self.on_error(&partition, &error))?.map(|it| Arc::new(Mutex::new(it)));
        }
        let Some(repair) = self.repair.clone() else { return Ok(None) };
        let missing = repair.lock().missing();
        if core.findings.confirm(self.key, missing) {
            core.findings.found.fetch_add(1, Ordering::Relaxed);
            if self.fail_worn_directory(&partition, &state) {
                return Ok(None);
            }
        }
        Ok(Some(Target { partition, state, repair }))
    }

    /// Takes the log directory offline if it has reached the daily repair limit and another replica
    /// is in sync. Returns whether it did.
    fn fail_worn_directory(&self, partition: &Partition, state: &PartitionImage) -> bool {
        let core = &self.replicas.core;
        let directory = partition.directory();
        let repairs = core.findings.repairs_within_day(directory.id, core.now());
        let setting = node::LOG_REPAIR_MAX_SEGMENTS_PER_DAY;
        let is_worn =
            fails_widely(repairs, setting.value_in(&core.config.file), state.isr.iter().any(|id| *id != core.me()));
        if is_worn {
            let name = setting.name();
            let reason =
                format!("another segment is corrupt after {repairs} repairs within a day ({name}); replace the disk");
            directory.fail(core, &reason);
        }
        is_worn
    }

    /// Asks the other replicas, and then object storage, for the missing records. If this broker is the leader, it also
    /// transfers the leadership to the first in-sync replica that reports no corruption.
    async fn fetch(&mut self, target: &Target) -> Result<Sources, Obstacle> {
        let core = &self.replicas.core;
        let state = &target.state;
        let mut sources = Sources::default();
        let mut others: Vec<BrokerId> = state.replicas.iter().copied().filter(|id| *id != core.me()).collect();
        others.sort_by_key(|id| (state.leader != Some(*id), !state.isr.contains(id)));
        for id in others {
            let mut peer = Peer::new(self.replicas, id);
            let mut wanted = target.repair.lock().missing();
            // Even if no offsets are missing, request an empty range to learn whether the peer's replica is intact. A
            // leader transfers its leadership only to an intact peer, and a follower copies the whole log only from an
            // intact leader.
            let may_succeed = state.leader == Some(core.me()) && state.isr.contains(&id) && !sources.has_handed_over;
            let may_replace = !target.repair.lock().restores_original();
            if wanted.is_empty() && (may_succeed || may_replace) {
                wanted.push(0..0);
            }
            wanted.reverse();
            while let Some(range) = wanted.pop() {
                let response = match peer.read(self.key.0, range.clone()).await {
                    Ok(response) => response,
                    Err(reason) => {
                        sources.unavailable = Some(format!("broker {id} may have the records, but {reason}"));
                        sources.intact.retain(|other| *other != id);
                        break;
                    }
                };
                sources.intact.retain(|other| *other != id);
                if response.is_intact {
                    sources.intact.push(id);
                    if may_succeed && !sources.has_handed_over {
                        sources.has_handed_over =
                            hand_over(&self.replicas.core, &*self.replicas.drivers, &target.partition, state, id).await;
                    }
                }
                wanted.extend(self.fill(target, range, response.copy).await?);
            }
        }
        let mut wanted = target.repair.lock().missing();
        while let Some(range) = wanted.pop() {
            match target.partition.tiering().read_remote_range(range.clone(), PAGE_BYTES).await {
                Ok(copy) => wanted.extend(self.fill(target, range, copy).await?),
                Err(error) => {
                    sources.unavailable = Some(format!("the object storage may have the records, but {error}"));
                    break;
                }
            }
        }
        Ok(sources)
    }

    /// Adds the batches that a peer or object storage returned for `range` to the repair. Returns
    /// the remaining range to request from the same source, if any.
    async fn fill(
        &mut self,
        target: &Target,
        range: Range<Offset>,
        copy: Option<CopiedRange>,
    ) -> Result<Option<Range<Offset>>, Obstacle> {
        let Some(copy) = copy.filter(|copy| copy.offsets.end > range.start) else { return Ok(None) };
        self.replicas.core.findings.fetched_bytes.fetch_add(copy.batches.len() as u64, Ordering::Relaxed);
        let rest = copy.offsets.end..range.end;
        let directory = Arc::clone(target.partition.directory());
        let size = copy.batches.len() as u64;
        let fill = move |repair: &mut SegmentRepair| {
            directory.fits_above_reserve(size).then(|| repair.fill(&copy)).transpose()
        };
        let is_taken = self.on_disk(target, fill).await?.ok_or_else(|| waiting("the disk is full"))?;
        Ok(Some(rest).filter(|rest| is_taken && !rest.is_empty()))
    }

    /// Skips the offsets that neither a replica nor object storage could provide, and returns them. Fails if a source
    /// was unavailable, or if the operator has not allowed these offsets to be skipped.
    async fn give_up(&mut self, target: &Target, sources: Sources) -> Result<Vec<Range<Offset>>, Obstacle> {
        // A read error may be transient. Discard the repair's progress after one, so that the next attempt reads the
        // segment again.
        self.repair.take_if(|repair| repair.lock().has_read_errors());
        if let Some(reason) = sources.unavailable {
            return Err(Obstacle::Waiting(reason));
        }
        let lost = self.on_disk(target, |repair| repair.relabel().map(|()| repair.missing())).await?;
        let Some((first, last)) = lost.first().zip(lost.last()) else { return Ok(lost) };
        let core = Arc::clone(&self.replicas.core);
        core.findings.confirm(self.key, lost.clone());
        if !self.may_skip.as_ref().is_some_and(|allowed| allowed.start <= first.start && last.end <= allowed.end) {
            return Err(Obstacle::NoIntactCopy);
        }
        // Discard the saved progress before skipping records. If replacing the segment fails below, the next attempt
        // then scans the segment again, and skips records only if the operator asks again.
        self.repair = None;
        let partition = Arc::clone(&target.partition);
        let skip = move |repair: &mut SegmentRepair| {
            let directory = partition.directory();
            let now = core.wall_time();
            let entry = (partition.at, &partition.topic, QuarantineKind::Skipped);
            directory.quarantine.add(&directory.files, entry, now, |path, _| repair.copy_corrupt_bytes(path))?;
            core.findings.wake.notify_one();
            repair.skip(now)
        };
        self.on_disk(target, skip).await.map(|()| lost)
    }

    async fn swap(&mut self, target: &Target) -> Result<(), Obstacle> {
        let partition = Arc::clone(&target.partition);
        let repair = Arc::clone(&target.repair);
        let core = Arc::clone(&self.replicas.core);
        let size = repair.lock().size();
        let swapped = blocking(&*self.replicas.drivers, move || {
            if !partition.directory().fits_above_reserve(size) {
                return Ok(None);
            }
            let repair = repair.lock();
            partition.repair().swap(&repair, repair.write(core.wall_time())?).map(Some)
        });
        match swapped.await.map_err(|error| self.on_error(&target.partition, &error))? {
            Some(true) => Ok(()),
            Some(false) => Err(waiting("the segment has changed")),
            None => Err(Obstacle::Waiting(format!("it needs {size} bytes of disk space above the reserve"))),
        }
    }

    async fn on_disk<T: Send + 'static>(
        &mut self,
        target: &Target,
        work: impl FnOnce(&mut SegmentRepair) -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, Obstacle> {
        let repair = Arc::clone(&target.repair);
        blocking(&*self.replicas.drivers, move || work(&mut repair.lock()))
            .await
            .map_err(|error| self.on_error(&target.partition, &error.into()))
    }

    /// Handles an I/O error: discards the repair's progress, so that the next attempt starts over. Takes the log
    /// directory offline if the error indicates a disk failure.
    fn on_error(&mut self, partition: &Partition, error: &LogError) -> Obstacle {
        self.repair = None;
        // A missing or corrupt file need not be a disk failure: retention, compaction or a truncation may have changed
        // the files during the repair.
        let may_be_race = matches!(error, LogError::Storage(error) if error.source.kind() == ErrorKind::NotFound || error.is_corruption());
        let core = &self.replicas.core;
        let directory = partition.directory();
        let is_gone = |log: &Log| directory.files.file_system().exists(log.directory()).is_ok_and(|exists| !exists);
        let is_offline = partition.with_open_log(|log| log.offline_error().is_some() || is_gone(log)) == Some(true);
        if is_offline || !may_be_race {
            directory.log_failed(core, error);
        } else if matches!(error, LogError::Storage(error) if error.is_corruption()) {
            // The repair itself ran into corruption or a read error. Count that as one more repair in this log
            // directory, because a directory with too many repairs in a day is taken offline.
            core.findings.record_repair(directory.id, core.now());
            if let Some(state) = core.image().partition(partition.at) {
                self.fail_worn_directory(partition, state);
            }
        }
        Obstacle::Waiting(error.to_string())
    }

    fn record_repair(&self, partition: &Partition) {
        let core = &self.replicas.core;
        core.findings.repaired.fetch_add(1, Ordering::Relaxed);
        core.findings.record_repair(partition.directory().id, core.now());
    }
}

/// Scans a segment on disk and returns the state for its repair, or `None` if the segment is intact
/// or no longer exists.
fn scan(partition: &Arc<Partition>, base_offset: Offset) -> Result<Option<SegmentRepair>, LogError> {
    let Some(mut repair) = partition.repair().begin(base_offset)? else { return Ok(None) };
    if repair.scan()? {
        // Discard the result if the segment was replaced or deleted during the scan, because the scan may have read the
        // wrong file.
        let is_current = partition.with_open_log(|log| log.update_repair(&mut repair)) == Some(true);
        if is_current {
            return Ok(Some(repair));
        }
        let changed = std::io::Error::new(ErrorKind::NotFound, "the segment has changed");
        return Err(StorageError::new("examine", &partition.path(), changed).into());
    }
    // The scan found no corruption. The read that reported this segment may have failed because of a wrong index entry
    // or a corrupt page in memory, so rebuild the indexes.
    match partition.repair().rebuild_indexes(base_offset) {
        Some(Err(ReadError::Corrupt { .. })) => Ok(Some(repair)),
        Some(Err(ReadError::Storage(error))) if error.unreadable_segment().is_some() => Ok(Some(repair)),
        Some(Err(ReadError::Storage(error))) => Err(error.into()),
        _ => {
            tracing::warn!(partition = %partition.name(), "the batches of the segment at offset {base_offset} are intact, and are left as they are");
            Ok(None)
        }
    }
}
