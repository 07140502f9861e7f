//! What a partition's leader does with the bucket, in rounds. Each change is new objects first, and
//! then one commit at the controller. A round may fail or be dropped at any point: the next one, on
//! any broker, starts from what is committed.

mod copying;
mod deleting;
mod expiring;
mod leader;

use std::sync::Arc;

use raftsman_metadata::{RemoteLog, RemoteLogChange, RemoteLogUse};
use raftsman_types::{LeaderEpoch, Offset, WallTime};

pub use self::leader::{Batches, CopyError, Leader, LocalLog};
use crate::manifest::{Manifest, manifest_object, new_name};
use crate::object::load_manifest;
use crate::policy::{Span, millis};
use crate::{BucketError, Folder, StoredLog};

/// What the leader of one partition remembers between rounds, for one leader epoch. Its size does
/// not depend on the log's.
#[derive(Debug)]
pub struct Copier {
    folder: Folder,
    leader_epoch: LeaderEpoch,
    digest: Option<Digest>,
    /// Objects that were retired until this time have been deleted.
    deleted_through_ms: i64,
    /// Since when the folder may have objects that no manifest lists.
    has_orphans_since: Option<WallTime>,
    /// The number of the last backup interval, counted from 1970, whose copy is complete.
    backed_up: Option<i64>,
    /// A backup that takes several rounds: its interval and its end.
    backup: Option<(i64, Offset)>,
}

/// Enough of a manifest to tell that a round need not load it.
#[derive(Debug)]
struct Digest {
    manifest: Option<Arc<str>>,
    oldest: Option<Span>,
    /// When the oldest object that is not deleted yet was retired.
    retired_ms: Option<i64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    Done,
    /// The next round has work, so it should follow at once.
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
    pub fn new(folder: Folder, leader_epoch: LeaderEpoch, now: WallTime) -> Copier {
        Copier {
            folder,
            leader_epoch,
            digest: None,
            deleted_through_ms: i64::MIN,
            has_orphans_since: Some(now),
            backed_up: None,
            backup: None,
        }
    }

    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }

    /// Expires, copies and deletes what is due.
    ///
    /// # Errors
    /// [`CopyError`]. What was committed before stays.
    pub async fn round(&mut self, leader: &impl Leader) -> Result<Progress, CopyError> {
        let local = leader.local_log().await?;
        let usage = if local.policy.is_tiered { RemoteLogUse::Tiered } else { RemoteLogUse::Backup };
        let is_wanted = local.policy.is_tiered || local.policy.backup_interval.is_some();
        let Some(log) = local.remote.clone() else {
            if !is_wanted {
                return Ok(Progress::Done);
            }
            // The metadata knows of a folder before it has objects, so that they go with the topic.
            leader.commit(RemoteLogChange::Replace { based_on: 0, log: Some(empty_log(usage, local.start)) }).await?;
            return Ok(Progress::More);
        };
        let mut round = Round { copier: self, leader, local, log, manifest: None };
        let outcome = match round.log.usage {
            RemoteLogUse::Restoring => round.download().await,
            // The backup of a compacted log is replaced in one step.
            RemoteLogUse::Backup if !round.local.continues_remote && !round.local.policy.is_compacted => {
                round.start_over().await
            }
            current if current != usage => round.change_usage(usage).await,
            _ if !is_wanted => round.dissolve().await,
            _ => round.maintain().await,
        };
        if let Err(CopyError::Bucket(BucketError::NotFound(_) | BucketError::Damaged { .. })) = outcome {
            round.abandon_manifest().await?;
        }
        outcome
    }
}

fn empty_log(usage: RemoteLogUse, start: Offset) -> RemoteLog {
    RemoteLog { usage, start, end: start, last_epoch: LeaderEpoch::NONE, max_timestamp: -1, ..RemoteLog::default() }
}

impl<L: Leader> Round<'_, L> {
    /// A step that fails does not keep the later ones from running: a bucket that is full has to
    /// be deleted from.
    async fn maintain(&mut self) -> Result<Progress, CopyError> {
        if self.log.usage == RemoteLogUse::Tiered && self.expire_without_bucket().await? {
            return Ok(Progress::More);
        }
        let changed = match self.log.usage {
            RemoteLogUse::Tiered => self.expire_and_copy().await,
            _ => self.back_up().await,
        };
        if matches!(changed, Err(CopyError::Superseded)) {
            return changed;
        }
        let deleted = self.delete_unused().await;
        changed.and_then(|progress| deleted.map(|()| progress))
    }

    async fn expire_and_copy(&mut self) -> Result<Progress, CopyError> {
        let start = self.local.start.max(self.log.start);
        // While the bucket has no record, clients take the local start for the log's.
        self.expire_pieces(if self.log.start < self.log.end { self.log.start } else { start }).await?;
        self.copy_tiered(start).await
    }

    /// Records that clients could not read stay deleted, whichever way the usage changes.
    async fn change_usage(&mut self, usage: RemoteLogUse) -> Result<Progress, CopyError> {
        let start = self.local.start.max(self.log.start);
        self.commit(RemoteLog { usage, start, ..self.log.clone() }).await?;
        Ok(Progress::More)
    }

    /// Retires a backup of records that the log no longer has, as after an unclean election.
    async fn start_over(&mut self) -> Result<Progress, CopyError> {
        let mut manifest = self.take_manifest().await?;
        manifest.retire_all(self.retirement_time());
        let start = self.local.start;
        self.commit_manifest(manifest, RemoteLog { start, end: start, ..self.log.clone() }).await?;
        (self.copier.backed_up, self.copier.backup) = (None, None);
        Ok(Progress::More)
    }

    /// Begins again without a manifest that is lost or damaged, unless clients may still ask for its
    /// records. Its objects become orphans.
    async fn abandon_manifest(&mut self) -> Result<(), CopyError> {
        let RemoteLog { usage, start, end, .. } = self.log;
        let start = match usage {
            RemoteLogUse::Backup => self.local.start,
            RemoteLogUse::Tiered if start >= end => start,
            _ => return Ok(()),
        };
        self.commit(empty_log(usage, start)).await?;
        // Earlier backups may name some of them.
        let unused_at = self.leader.now().0.saturating_add(millis(self.local.policy.delete_delay));
        (self.copier.has_orphans_since, self.copier.backed_up, self.copier.backup) =
            (Some(WallTime(unused_at)), None, None);
        Ok(())
    }

    /// Empties the folder of a partition that is neither tiered nor backed up any more.
    async fn dissolve(&mut self) -> Result<Progress, CopyError> {
        if self.digest().await?.oldest.is_some() {
            return self.start_over().await;
        }
        self.delete_retired().await?;
        if self.digest().await?.retired_ms.is_none() {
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
        let stored = StoredLog::open(self.leader.bucket(), self.copier.folder.clone(), &self.log).await?;
        self.leader.begin_download(self.log.start).await?;
        let mut aborted = Vec::new();
        for piece in stored.pieces() {
            let _turn = self.leader.turn().await?;
            let content = stored.read(piece).await?;
            self.leader.append_downloaded(content.batches).await?;
            aborted.extend(content.aborted.into_iter().filter(|aborted| aborted.last_offset >= self.log.end));
        }
        self.leader.end_download(aborted).await?;
        self.commit(RemoteLog { usage: RemoteLogUse::Backup, ..self.log.clone() }).await?;
        Ok(Progress::Done)
    }

    async fn manifest(&mut self) -> Result<&Manifest, CopyError> {
        let manifest = self.take_manifest().await?;
        Ok(self.manifest.insert(manifest))
    }

    /// The committed manifest, for a change.
    async fn take_manifest(&mut self) -> Result<Manifest, CopyError> {
        Ok(match (self.manifest.take(), &self.log.manifest) {
            (Some(manifest), _) => manifest,
            (None, Some(name)) => load_manifest(self.leader.bucket(), self.key(&manifest_object(name))).await?,
            (None, None) => Manifest::default(),
        })
    }

    async fn digest(&mut self) -> Result<&Digest, CopyError> {
        let digest = match self.copier.digest.take().filter(|digest| digest.manifest == self.log.manifest) {
            Some(digest) => digest,
            None => {
                let (name, deleted_through_ms) = (self.log.manifest.clone(), self.copier.deleted_through_ms);
                let manifest = self.manifest().await?;
                let retired = manifest.retired.iter().map(|retired| retired.at_ms);
                let retired_ms = retired.filter(|at_ms| *at_ms > deleted_through_ms).min();
                Digest { manifest: name, oldest: manifest.pieces.first().map(|piece| piece.span()), retired_ms }
            }
        };
        Ok(self.copier.digest.insert(digest))
    }

    /// Writes the successor of the committed manifest and commits it, with the offsets of `log`.
    async fn commit_manifest(&mut self, mut manifest: Manifest, log: RemoteLog) -> Result<(), CopyError> {
        manifest.retired.retain(|retired| retired.at_ms > self.copier.deleted_through_ms);
        if let Some(previous) = &self.log.manifest {
            manifest.retire_manifest(previous, self.retirement_time());
        }
        while let Some((name, page)) = manifest.fold(|offset| self.new_name(offset)) {
            self.put(&manifest_object(&name), vec![page.encode()]).await?;
        }
        if let Some((name, page)) = manifest.fold_retired(|| self.new_name(log.end)) {
            self.put(&manifest_object(&name), vec![page.encode()]).await?;
        }
        let name = self.new_name(log.end);
        self.put(&manifest_object(&name), vec![manifest.encode()]).await?;
        let last_epoch = manifest.epochs.last().map_or(LeaderEpoch::NONE, |last| LeaderEpoch(last.epoch));
        let (bytes, max_timestamp) = (manifest.bytes(), manifest.newest_ms());
        self.commit(RemoteLog { last_epoch, bytes, max_timestamp, manifest: Some(name.into()), ..log }).await?;
        self.manifest = Some(manifest);
        Ok(())
    }

    async fn commit(&mut self, log: RemoteLog) -> Result<(), CopyError> {
        let (manifest, usage) = (log.manifest.clone(), log.usage);
        let change = RemoteLogChange::Replace { based_on: self.log.version, log: Some(log) };
        match self.leader.commit(change).await? {
            Some(log) if log.manifest == manifest && log.usage == usage => {
                self.log = log;
                Ok(())
            }
            _ => Err(self.failed(CopyError::Superseded)),
        }
    }

    async fn put(&mut self, object: &str, parts: Vec<bytes::Bytes>) -> Result<(), CopyError> {
        let put = self.leader.bucket().put(&self.key(object), parts).await;
        put.map_err(|error| self.failed(error.into()))
    }

    /// Notes that objects may have been written that will never be committed.
    fn failed(&mut self, error: CopyError) -> CopyError {
        self.copier.has_orphans_since.get_or_insert(self.leader.now());
        error
    }

    /// Now, but never a time whose objects count as deleted, even if the clock has gone back.
    fn retirement_time(&self) -> WallTime {
        WallTime(self.leader.now().0.max(self.copier.deleted_through_ms.saturating_add(1)))
    }

    fn new_name(&self, offset: Offset) -> String {
        new_name(offset, self.copier.leader_epoch, &self.leader.unique_name())
    }

    fn key(&self, object: &str) -> String {
        self.copier.folder.key(object)
    }
}
