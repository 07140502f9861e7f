//! Copies a leader's log to object storage, in rounds. Each change first uploads new objects, and then makes one commit
//! at the controller. A round may fail or be dropped at any point, because the next round, on any broker, starts from
//! the committed state.

mod backup;
mod copying;
mod deleting;
mod expiring;
mod leader;
mod recovery;
mod repairing;

use std::ops::Range;
use std::sync::Arc;

use raftsman_metadata::{RemoteLog, RemoteLogChange, RemoteLogUse};
use raftsman_types::{LeaderEpoch, Offset, WallTime};

pub use self::backup::is_incomplete;
use self::backup::{INCOMPLETE, LastSwap, Replacement};
use self::deleting::ExpiredPieces;
pub use self::leader::{Batches, CopyError, Leader, LocalLog};
use crate::manifest::{Manifest, epoch_in_name, manifest_object, new_name};
use crate::object::load_manifest;
use crate::policy::Span;
use crate::{BucketError, ObjectPrefix, StoredLog};

/// The assumed maximum time to upload and commit a manifest. Without this limit, each new leader would restart the
/// deletion delay of retired objects.
const MAX_COMMIT_MS: i64 = 600_000;

/// The state that a partition's leader keeps between rounds, for one leader epoch. Its size depends on the size of the
/// log only while a backup is being replaced.
#[derive(Debug)]
pub struct Copier {
    prefix: ObjectPrefix,
    leader_epoch: LeaderEpoch,
    began_at: WallTime,
    digest: Option<ManifestDigest>,
    /// Objects that were retired until this time have been deleted.
    deleted_through_ms: i64,
    /// The time since which the object prefix may contain objects that no manifest lists.
    has_orphans_since: Option<WallTime>,
    /// The index of the last backup interval whose copy is complete, counted from the Unix epoch.
    backed_up_interval: Option<i64>,
    /// The interval and offset range of the backup in progress, which may take several rounds.
    backup: Option<(i64, Range<Offset>)>,
    replacement: Option<Replacement>,
    /// When the last replacement was committed, or when this copier was created if there was none.
    replaced_at: WallTime,
    last_swap: Option<LastSwap>,
    expired: Option<ExpiredPieces>,
    /// The name of the committed manifest, and the metadata version and time at which this copier first read it.
    first_read: Option<(Option<Arc<str>>, u64, WallTime)>,
    /// Whether the committed manifest, or an object that it lists, is missing or corrupt.
    is_corrupt: bool,
    /// Whether the object prefix has been searched for a manifest that is newer than the metadata.
    has_searched: bool,
}

/// The cached parts of a manifest from which a round decides whether it has to load the manifest.
#[derive(Debug)]
struct ManifestDigest {
    manifest: Option<Arc<str>>,
    oldest: Option<Span>,
    /// `at_ms` and `unused_since` of the oldest retired object that is not deleted yet.
    retired: Option<(i64, u64)>,
    compacted_upto: Offset,
    was_compactable: bool,
    corrupt: Vec<Offset>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    Done,
    /// More work remains, so the next round should start immediately.
    More,
}

struct Round<'a, L> {
    copier: &'a mut Copier,
    leader: &'a L,
    local: LocalLog,
    /// The committed remote log, and its manifest if it has been loaded.
    log: RemoteLog,
    manifest: Option<Manifest>,
}

impl Copier {
    pub fn new(prefix: ObjectPrefix, leader_epoch: LeaderEpoch, now: WallTime) -> Copier {
        Copier {
            prefix,
            leader_epoch,
            began_at: now,
            digest: None,
            deleted_through_ms: i64::MIN,
            has_orphans_since: Some(now),
            backed_up_interval: None,
            backup: None,
            replacement: None,
            replaced_at: now,
            last_swap: None,
            expired: None,
            first_read: None,
            is_corrupt: false,
            has_searched: false,
        }
    }

    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }

    /// Whether a gap between the remote and the local log is known to be unrecoverable.
    pub fn has_searched(&self) -> bool {
        self.has_searched
    }

    /// Expires, copies and deletes what is due.
    ///
    /// # Errors
    /// [`CopyError`]. Changes that were committed before the error remain.
    pub async fn round(&mut self, leader: &impl Leader) -> Result<Progress, CopyError> {
        let local = leader.local_log().await?;
        self.observe_swaps(&local, leader);
        let log = local.remote.clone().unwrap_or_else(|| empty_log(RemoteLogUse::Backup, 0));
        let outcome = Round { copier: self, leader, local, log, manifest: None }.run().await;
        if outcome.is_err() {
            self.backup = None;
        }
        if let Err(CopyError::Bucket(BucketError::NotFound(_) | BucketError::Corrupt { .. })) = outcome
            && !self.is_corrupt
        {
            (self.is_corrupt, self.has_searched, self.backed_up_interval) = (true, false, None);
        }
        leader.pause_compaction(self.replacement.is_some() && outcome.is_ok());
        outcome
    }
}

fn empty_log(usage: RemoteLogUse, start: Offset) -> RemoteLog {
    RemoteLog { usage, start, end: start, last_epoch: LeaderEpoch::NONE, max_timestamp: -1, ..RemoteLog::default() }
}

impl<L: Leader> Round<'_, L> {
    async fn run(&mut self) -> Result<Progress, CopyError> {
        use RemoteLogUse::{Backup, Restoring, Tiered};
        let has_backups = self.local.policy.backup_interval.is_some();
        let usage = if self.local.policy.is_tiered { Tiered } else { Backup };
        let is_wanted = usage == Tiered || has_backups;
        if (!is_wanted || self.log.usage != Backup) && self.copier.replacement.take().is_some() {
            self.copier.has_orphans_since.get_or_insert(self.leader.now());
        }
        match (self.log.usage, usage) {
            _ if self.local.remote.is_none() && !is_wanted => return Ok(Progress::Done),
            (Restoring, _) => return self.download().await,
            (Tiered, Backup) => return self.change_usage(Backup).await,
            (Tiered, _) if self.expire_without_bucket().await? => return Ok(Progress::More),
            _ if self.recover().await? => return Ok(Progress::More),
            _ if self.local.remote.is_none() => return self.create(usage, self.local.start).await,
            _ => {}
        }
        let changed = match (self.log.usage, usage) {
            (Tiered, _) if self.copier.is_corrupt && self.log.start >= self.log.end => self.clear(self.log.start).await,
            (Tiered, _) => self.expire_and_copy().await,
            (_, Tiered) if self.needs_replacement().await? => self.replace().await,
            (_, Tiered) => return self.change_usage(Tiered).await,
            _ if has_backups => self.back_up().await,
            // Other brokers may have `backup.interval.ms` set, and listed backups must stay restorable.
            _ if self.leader.backups().await?.oldest_version.is_some() => {
                self.mark_incomplete().await.map(|()| Progress::Done)
            }
            _ if self.copier.is_corrupt || self.digest().await?.oldest.is_some() => self.clear(self.local.start).await,
            _ => return self.remove_remote_log().await,
        };
        match changed {
            Err(CopyError::Superseded) => return changed,
            Err(_) if has_backups && self.log.start >= self.log.end => self.mark_incomplete().await?,
            _ => {}
        }
        // Deletion also runs after a failure, because nothing else frees space in full object storage.
        match (changed, self.delete_unused().await) {
            // A store that rejects deletions must not hold up copying. The last round reports the error.
            (Ok(Progress::More), Err(CopyError::Bucket(BucketError::Failed(_)))) => Ok(Progress::More),
            (changed, deleted) => changed.and_then(|progress| deleted.map(|()| progress)),
        }
    }

    /// Commits an empty remote log. The metadata records an object prefix before the prefix has objects, so that the
    /// objects are deleted with the topic. A delayed duplicate of this request applies again once the remote log has
    /// been removed, which is harmless only because it names no manifest.
    async fn create(&mut self, usage: RemoteLogUse, start: Offset) -> Result<Progress, CopyError> {
        let mut log = empty_log(usage, start);
        if start < self.local.end {
            log.max_timestamp = INCOMPLETE;
        }
        self.commit(log).await?;
        Ok(Progress::More)
    }

    async fn expire_and_copy(&mut self) -> Result<Progress, CopyError> {
        let start = self.local.start.max(self.log.start);
        // While the remote log is empty, clients see the local start offset as the log start offset.
        self.expire_pieces(if self.log.start < self.log.end { self.log.start } else { start }).await?;
        self.copy_tiered().await
    }

    /// Switches between tiering and backup. In both directions, records that clients could not read stay deleted.
    async fn change_usage(&mut self, usage: RemoteLogUse) -> Result<Progress, CopyError> {
        let start = self.local.start.max(self.log.start);
        self.commit(RemoteLog { usage, start, ..self.log.clone() }).await?;
        Ok(Progress::More)
    }

    /// Retires all pieces, and leaves an empty remote log at `start`.
    async fn clear(&mut self, start: Offset) -> Result<Progress, CopyError> {
        if !self.copier.is_corrupt {
            // Expiry works even if object storage is full.
            self.expire_pieces(self.log.start).await?;
        }
        let manifest = self.retire_everything().await?;
        let log = RemoteLog { start, end: start, max_timestamp: INCOMPLETE, ..self.log.clone() };
        self.commit_manifest(manifest, log).await?;
        Ok(Progress::More)
    }

    /// Empties the object prefix of a partition that is no longer tiered or backed up, and then removes the remote log
    /// from the metadata.
    async fn remove_remote_log(&mut self) -> Result<Progress, CopyError> {
        self.delete_unused().await?;
        if !self.local.policy.keeps_objects && self.digest().await?.retired.is_none() {
            if self.log.manifest.is_some() {
                self.commit(RemoteLog { manifest: None, ..self.log.clone() }).await?;
                self.manifest = None;
            }
            self.delete_orphans().await?;
            self.leader.commit(RemoteLogChange::Replace { based_on: self.log.version, log: None }).await?;
        }
        Ok(Progress::Done)
    }

    async fn download(&mut self) -> Result<Progress, CopyError> {
        let stored = StoredLog::open(self.leader.bucket(), self.copier.prefix.clone(), &self.log).await?;
        self.leader.begin_download(self.log.start).await?;
        for piece in stored.pieces() {
            let _turn = self.leader.turn().await?;
            self.leader.append_downloaded(stored.read(piece).await?.batches).await?;
        }
        self.leader.end_download().await?;
        self.commit(RemoteLog { usage: RemoteLogUse::Backup, ..self.log.clone() }).await?;
        Ok(Progress::Done)
    }

    async fn manifest(&mut self) -> Result<&Manifest, CopyError> {
        let manifest = self.take_manifest().await?;
        Ok(self.manifest.insert(manifest))
    }

    /// Returns the committed manifest by value, so that the caller can change it.
    async fn take_manifest(&mut self) -> Result<Manifest, CopyError> {
        let mut manifest = match (self.manifest.take(), &self.log.manifest) {
            (Some(manifest), _) => manifest,
            (None, Some(name)) => load_manifest(self.leader.bucket(), self.key(&manifest_object(name))).await?,
            (None, None) => Manifest::default(),
        };
        self.copier.first_read.take_if(|(name, ..)| *name != self.log.manifest);
        let now = (self.log.manifest.clone(), self.leader.metadata_version(), self.leader.now());
        let (_, version, read_at) = *self.copier.first_read.get_or_insert(now);
        // The objects that this manifest retires were in use until its commit. The manifest cannot contain the commit
        // time, so that time is estimated here.
        let epoch = self.log.manifest.as_ref().and_then(|name| epoch_in_name(&manifest_object(name)));
        let committed_by = if epoch < Some(self.copier.leader_epoch) { self.copier.began_at } else { read_at };
        for retired in manifest.retired.iter_mut().filter(|retired| retired.unused_since == 0) {
            retired.at_ms = committed_by.0.clamp(retired.at_ms, retired.at_ms.saturating_add(MAX_COMMIT_MS));
        }
        // A higher version comes from another generation of the metadata.
        for retired in manifest.retired.iter_mut().filter(|retired| !(1..=version).contains(&retired.unused_since)) {
            retired.unused_since = version;
        }
        Ok(manifest)
    }

    async fn digest(&mut self) -> Result<&ManifestDigest, CopyError> {
        let digest = match self.copier.digest.take().filter(|digest| digest.manifest == self.log.manifest) {
            Some(digest) => digest,
            None => {
                let (name, deleted_through_ms) = (self.log.manifest.clone(), self.copier.deleted_through_ms);
                let manifest = self.manifest().await?;
                let retired = manifest.retired.iter().map(|retired| (retired.at_ms, retired.unused_since));
                ManifestDigest {
                    manifest: name,
                    oldest: manifest.pieces.first().map(|piece| piece.span()),
                    retired: retired.filter(|(at_ms, _)| *at_ms > deleted_through_ms).min(),
                    compacted_upto: manifest.compacted_upto,
                    was_compactable: manifest.was_compactable,
                    corrupt: manifest.corrupt.clone(),
                }
            }
        };
        Ok(self.copier.digest.insert(digest))
    }

    /// Writes the successor of the committed manifest and commits it, with the offsets of `log`.
    async fn commit_manifest(&mut self, mut manifest: Manifest, log: RemoteLog) -> Result<(), CopyError> {
        let is_tiered = log.usage == RemoteLogUse::Tiered;
        (manifest.start, manifest.tiered_version) = (log.start, if is_tiered { self.log.version + 1 } else { 0 });
        manifest.was_compactable |= self.local.policy.is_compacted;
        manifest.retired.retain(|retired| retired.at_ms > self.copier.deleted_through_ms);
        if let Some(previous) = &self.log.manifest {
            manifest.retire_manifest(previous, self.retirement_time());
        }
        while let Some((name, page)) = manifest.split_off_page(|offset| self.new_name(offset)) {
            self.put(&manifest_object(&name), vec![page.encode()]).await?;
        }
        if let Some((name, page)) = manifest.split_off_retired_page(|| self.new_name(log.end)) {
            self.put(&manifest_object(&name), vec![page.encode()]).await?;
        }
        // The time spent on reading and writing pages must not shorten the delay of newly retired objects.
        for retired in manifest.retired.iter_mut().filter(|retired| retired.unused_since == 0) {
            retired.at_ms = retired.at_ms.max(self.retirement_time().0);
        }
        let name = self.new_name(log.end);
        self.put(&manifest_object(&name), vec![manifest.encode()]).await?;
        let mut next = manifest.summary(&name, log.clone());
        if !is_tiered {
            next.max_timestamp = if is_incomplete(&log) { INCOMPLETE } else { next.max_timestamp.min(INCOMPLETE - 1) };
        }
        self.commit(next).await?;
        (self.copier.is_corrupt, self.copier.expired) = (false, None);
        self.manifest = Some(manifest);
        Ok(())
    }

    async fn commit(&mut self, log: RemoteLog) -> Result<(), CopyError> {
        let (manifest, usage, start) = (log.manifest.clone(), log.usage, log.start);
        // The policy may have changed while the round waited for the bucket.
        if (usage != self.log.usage || start > self.log.start)
            && !self.leader.local_log().await?.policy.allows_deletions_of(&self.local.policy)
        {
            return Err(self.note_orphans(CopyError::Superseded));
        }
        let change = RemoteLogChange::Replace { based_on: self.log.version, log: Some(log) };
        match self.leader.commit(change).await? {
            Some(log) if log.manifest == manifest && log.usage == usage && log.start >= start => {
                self.log = log;
                Ok(())
            }
            _ => Err(self.note_orphans(CopyError::Superseded)),
        }
    }

    async fn put(&mut self, object: &str, parts: Vec<bytes::Bytes>) -> Result<(), CopyError> {
        let put = self.leader.bucket().put(&self.key(object), parts).await;
        put.map_err(|error| self.note_orphans(error.into()))
    }

    /// Records that objects may have been uploaded that will never be committed, and returns `error`.
    fn note_orphans(&mut self, error: CopyError) -> CopyError {
        self.copier.has_orphans_since.get_or_insert(self.leader.now());
        error
    }

    /// The current time, but always later than `deleted_through_ms`, so that newly retired objects are not taken for
    /// deleted if the clock goes back.
    fn retirement_time(&self) -> WallTime {
        WallTime(self.leader.now().0.max(self.copier.deleted_through_ms.saturating_add(1)))
    }

    fn new_name(&self, offset: Offset) -> String {
        new_name(offset, self.copier.leader_epoch, &self.leader.unique_name())
    }

    fn key(&self, object: &str) -> String {
        self.copier.prefix.key(object)
    }
}
