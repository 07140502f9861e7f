use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftsman_types::{LeaderEpoch, Offset, WallTime};

use super::Log;
use crate::compaction::{
    CleanedFiles, CleanedGroup, Compaction, CompactionLimits, CompactionPlan, CompactionStats, RenamedFiles,
    SegmentFacts, SourceSegment,
};
use crate::error::{IoContext, LogError, StorageError};
use crate::fs::DirectoryEntry;
use crate::index::AbortedTransaction;
use crate::segment::Segment;

/// Files of deleted segments that are kept for `file.delete.delay.ms`.
#[derive(Debug)]
pub(crate) struct DeletedFiles {
    paths: Vec<PathBuf>,
    due: WallTime,
}

impl DeletedFiles {
    pub(super) fn rename(&mut self, renamed: &impl Fn(&Path) -> PathBuf) {
        self.paths.iter_mut().for_each(|path| *path = renamed(path));
    }
}

impl Log {
    /// Returns the compaction that is due according to the topic's settings, if any. The plan covers only offsets below
    /// `high_watermark`, the last stable offset and the checkpointed recovery point.
    pub fn compaction_due(&self, high_watermark: Offset, now: WallTime) -> Result<Option<CompactionPlan>, LogError> {
        self.check_online()?;
        if !self.config.compact || self.segments.len() < 2 {
            return Ok(None);
        }
        let plan = self.plan_compaction(high_watermark, now)?;
        Ok(plan.map(|(plan, _)| plan).filter(|plan| plan.is_due(&self.config)))
    }

    fn plan_compaction(
        &self,
        high_watermark: Offset,
        now: WallTime,
    ) -> Result<Option<(CompactionPlan, Vec<SegmentFacts>)>, StorageError> {
        let limit = self.last_stable_offset_below(high_watermark).min(self.checkpointed_recovery_point);
        let mut facts = Vec::with_capacity(self.segments.len());
        for pair in self.segments.windows(2) {
            facts.push(self.facts(&pair[0], pair[1].base_offset)?);
        }
        let plan = CompactionPlan::new(&facts, self.first_dirty, limit, &self.config, now);
        Ok(plan.map(|plan| (plan, facts)))
    }

    fn facts(&self, segment: &Segment, next_base: Offset) -> Result<SegmentFacts, StorageError> {
        Ok(SegmentFacts {
            base_offset: segment.base_offset,
            next_base,
            size: segment.size,
            index_bytes: segment.index_bytes(),
            first_timestamp: segment.first_timestamp(),
            // Call `newest` only if needed: it reads the file's metadata if the records have no timestamps.
            newest: if self.config.min_compaction_lag_ms > 0 { segment.newest(&self.storage)? } else { 0 },
        })
    }

    /// Starts a compaction of everything that can be compacted. Returns `None` if there is nothing. The compaction runs
    /// without the log's lock. The results of any earlier compaction are rejected from now on.
    pub fn begin_compaction(
        &mut self,
        high_watermark: Offset,
        limits: CompactionLimits,
        now: WallTime,
    ) -> Result<Option<Compaction>, LogError> {
        self.check_online()?;
        let Some((plan, facts)) = self.plan_compaction(high_watermark, now)? else { return Ok(None) };
        let aborted_later = self.aborted_across(plan.upto)?;
        self.compactions += 1;
        let source = |(facts, segment): (SegmentFacts, &Segment)| SourceSegment {
            facts,
            transactions: segment.transactions.clone(),
        };
        let sources =
            facts.into_iter().zip(&self.segments).filter(|(facts, _)| facts.next_base <= plan.upto).map(source);
        Ok(Some(Compaction {
            storage: self.storage.clone(),
            config: Arc::clone(&self.config),
            limits,
            plan,
            generation: self.compaction_generation(),
            now,
            last_batches: self.producers.last_batches(),
            epochs: self.epochs.clone(),
            harmless_gaps: self.harmless_gaps,
            // A tombstone expires only after a completed pass has removed the older records of its key. It may have a
            // delete horizon before that, if another replica or an interrupted pass has set one.
            deletions_kept_from: plan.first_dirty,
            sources: sources.collect(),
            aborted_later,
            keys: None,
            end: plan.first_dirty,
            groups: Vec::new(),
            transactions: Default::default(),
            previous_epoch: LeaderEpoch(0),
            stats: CompactionStats::default(),
            postponed: None,
        }))
    }

    /// Returns the aborted transactions that begin below `upto` and end at or after it. The segments below `upto` do
    /// not list them, because a transaction is indexed in the segment that holds its marker.
    fn aborted_across(&self, upto: Offset) -> Result<Vec<AbortedTransaction>, StorageError> {
        let mut aborted = Vec::new();
        for segment in self.segments.iter().filter(|segment| segment.base_offset >= upto) {
            for entry in segment.transactions.entries(&self.storage, segment.base_offset)? {
                if entry.first_offset < upto {
                    aborted.push(entry);
                }
                if entry.last_stable_offset >= upto {
                    return Ok(aborted);
                }
            }
        }
        Ok(aborted)
    }

    /// Renames a compacted segment's files to `.swap`, the first step of replacing the original segments. From now on,
    /// crash recovery completes the swap. Next, call `CleanedGroup::sync_names` without the log's lock, and then
    /// [`Log::swap`]. Returns false if the log has changed so that the result is stale; the compaction must then stop.
    ///
    /// # Errors
    /// An I/O error. After a transient error, the log is unchanged and the compaction must stop. Any other error takes
    /// the log offline.
    pub fn announce_swap(&mut self, group: &CleanedGroup) -> Result<bool, LogError> {
        self.check_online()?;
        let Some(replaced) = self.replaced_by(group) else { return Ok(false) };
        // Invalidate the journal entries of the replaced segments, so that a journal replay cannot overwrite the
        // compacted segment. No data is lost, because these segments are below the recovery point.
        self.forget_journalled(self.segments[replaced.end].base_offset)?;
        let files = CleanedFiles { storage: &self.storage, base_offset: group.base_offset };
        let renamed = files.rename(".cleaned", ".swap");
        // `rename` skips missing files, for example if the directory was deleted. The swap has begun only if the `.log`
        // file was renamed.
        let renamed = self.take_offline_unless_transient(renamed)?.into_paths();
        Ok(renamed.last().is_some_and(|path| path.to_string_lossy().ends_with(".log.swap")))
    }

    /// Replaces the original segments with the compacted segment. Call it after [`Log::announce_swap`]. The original
    /// files are renamed to `.deleted`, and the next flush makes the renames durable. Returns false if a change to the
    /// log has made the compacted segment stale.
    ///
    /// # Errors
    /// As for [`Log::announce_swap`].
    pub fn swap(&mut self, mut group: CleanedGroup, now: WallTime) -> Result<bool, LogError> {
        self.check_online()?;
        let Some(replaced) = self.replaced_by(&group) else { return Ok(false) };
        if group.segment.is_none() {
            return Ok(false);
        }
        let renamed = self.rename_into_place(&group, replaced.clone());
        if renamed.as_ref().is_err_and(|error| !error.is_transient()) {
            // The original files may already be renamed to `.deleted`, so recovery needs the compacted files to finish
            // the swap. Dropping `group` would remove those files unless its segment is cleared.
            group.segment = None;
        }
        let retired = self.take_offline_unless_transient(renamed)?;
        let Some(segment) = group.segment.take() else { return Ok(false) };
        self.harmless_gaps = group.harmless_gaps;
        let swapped = self.put_in_place(segment, replaced, retired, now);
        self.take_offline_on_error(swapped)?;
        if group.needs_space {
            self.deleted.iter_mut().for_each(|files| files.due = now);
        }
        Ok(true)
    }

    /// Records that a compaction has replaced all the segments that it compacted.
    pub fn on_compaction_finished(&mut self, compaction: &Compaction) {
        if compaction.generation == self.compaction_generation() {
            self.record_progress(compaction.end());
        }
    }

    /// Returns a value that changes with every truncation and with every new compaction.
    fn compaction_generation(&self) -> (u64, u64) {
        (self.generation, self.compactions)
    }

    /// Returns the range of `self.segments` that `group` replaces, or `None` if the compaction's result is stale.
    fn replaced_by(&self, group: &CleanedGroup) -> Option<std::ops::Range<usize>> {
        if group.generation != self.compaction_generation() {
            return None;
        }
        let first = self.segments.binary_search_by_key(&group.base_offset, |segment| segment.base_offset).ok()?;
        let replaced = first..first + group.replaces.len();
        let is_sealed = replaced.end < self.segments.len();
        let same = |(segment, replaced): (&Segment, &(Offset, u64))| (segment.base_offset, segment.size) == *replaced;
        (is_sealed && self.segments[replaced.clone()].iter().zip(&group.replaces).all(same)).then_some(replaced)
    }

    /// Renames the original segments' files to `.deleted`, and the compacted segment's files to their final names.
    /// Returns the `.deleted` paths. After a transient error, all renames are undone. After any other error, recovery
    /// completes the swap when the log is next opened.
    fn rename_into_place(
        &self,
        group: &CleanedGroup,
        replaced: std::ops::Range<usize>,
    ) -> Result<Vec<PathBuf>, StorageError> {
        let storage = &self.storage;
        let mut retired = RenamedFiles::default();
        // Rename the oldest segment first. A crash then leaves the newest segments, which do not depend on the older
        // ones.
        let taken_away = self.segments[replaced].iter().try_for_each(|old| {
            retired.append(CleanedFiles { storage, base_offset: old.base_offset }.rename("", ".deleted")?);
            Ok(())
        });
        let renamed =
            taken_away.and_then(|()| CleanedFiles { storage, base_offset: group.base_offset }.rename(".swap", ""));
        match renamed {
            Err(error) if error.is_transient() => Err(retired.undo(storage, error)),
            Err(error) => Err(error),
            Ok(_) => Ok(retired.into_paths()),
        }
    }

    /// Replaces the segments in `replaced` with the compacted `segment` in memory. The compacted segment's files must
    /// already have their final names.
    fn put_in_place(
        &mut self,
        segment: Segment,
        replaced: std::ops::Range<usize>,
        retired: Vec<PathBuf>,
        now: WallTime,
    ) -> Result<(), StorageError> {
        let base_offset = segment.base_offset;
        let upto = self.segments[replaced.end].base_offset;
        let mut has_transactions = !segment.transactions.is_empty();
        self.schedule_deletion(retired, now);
        let old: Vec<Segment> = self.segments.splice(replaced, [segment]).collect();
        for segment in old {
            has_transactions |= !segment.transactions.is_empty();
            if segment.base_offset != base_offset {
                self.forget_snapshot(segment.base_offset)?;
            }
        }
        let path = Segment::log_path(&self.storage, base_offset);
        if !self.storage.fs.exists(&path).context("check", &path)? {
            return Err(StorageError::new("find", &path, std::io::ErrorKind::NotFound.into()));
        }
        if has_transactions {
            match self.reseal_transactions(base_offset, upto) {
                // This failure is as harmless as a crash at this point: the next startup finds that the transaction
                // index does not match the snapshot, and rebuilds the index.
                Err(error) if error.is_transient() => {
                    tracing::warn!(%error, "the next startup will rebuild a compacted segment's index of aborted transactions");
                }
                resealed => resealed?,
            }
        }
        // Evict the compacted range from the tail cache. The cache may still hold removed records, including aborted
        // records that the transaction index no longer lists.
        self.tail.forget_below(upto);
        Ok(())
    }

    /// Schedules the removal of a deleted segment's `.deleted` files after `file.delete.delay.ms`.
    pub(super) fn schedule_deletion(&mut self, paths: Vec<PathBuf>, now: WallTime) {
        self.side_files.on_names_changed();
        let due = WallTime(now.0.saturating_add(self.config.file_delete_delay_ms.max(0)));
        self.deleted.push(DeletedFiles { paths, due });
    }

    /// Schedules the removal of `.deleted` files that an earlier process has left.
    pub(super) fn resume_deletions(&mut self, files: &[&DirectoryEntry], now: WallTime) {
        let paths = files.iter().map(|file| vec![self.storage.directory.join(&file.name)]);
        self.deleted.extend(paths.map(|paths| DeletedFiles { paths, due: now }));
    }

    /// Returns whether files of deleted segments wait for their removal.
    pub fn has_pending_deletions(&self) -> bool {
        !self.deleted.is_empty() || self.has_segments_below_start()
    }

    /// Returns the files of deleted segments that are due for removal. The caller removes the files without the log's
    /// lock, because removal can be slow. Files that the caller fails to remove are removed when the log is next
    /// opened.
    pub fn take_due_deletions(&mut self, now: WallTime) -> Vec<PathBuf> {
        if self.deleted.is_empty() {
            return Vec::new();
        }
        let (due, later) = std::mem::take(&mut self.deleted).into_iter().partition(|files| files.due <= now);
        self.deleted = later;
        due.into_iter().flat_map(|files: DeletedFiles| files.paths).collect()
    }
}
