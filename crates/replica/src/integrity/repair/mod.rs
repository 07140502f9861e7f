//! Repairs corrupt segments, one at a time.
//!
//! An [`attempt`] scans a reported segment, and fetches the missing offsets from other replicas or from object storage.
//! The old segment is replaced only when the new one is complete and verified. If that is impossible, the replica
//! leaves the ISR ([`recopy`]) and is copied again ([`replacing`]). [`unreadable`] retries replicas that could not be
//! opened, and [`objects`] repairs tiered storage. The same task also reviews the quarantine.

mod attempt;
mod objects;
mod recopy;
mod replacing;
mod unreadable;

use std::ops::Range;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use raftsman_types::{Offset, TopicIdPartition};

use self::attempt::Attempt;
use crate::ReplicaManager;
use crate::bookkeeping::absent::Reopening;
use crate::integrity::findings::{Corruption, Findings, Obstacle, RepairStatus, SegmentKey};
use crate::integrity::io::RepairIo;
use crate::manager::Replicas;
use crate::partition::core::Core;

/// The result of a request to skip corrupt records.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SkipOutcome {
    pub skipped: Vec<Range<Offset>>,
    /// Why corrupt records remain in the requested range; `None` if none remain.
    pub obstacle: Option<String>,
}

/// Repairs corrupt segments and objects until the replicas are shut down or dropped.
pub(crate) async fn drive(core: Arc<Core>, inner: Weak<Replicas>) {
    let Some(io) = inner.upgrade().map(|inner| inner.drivers.repair_io()) else { return };
    tokio::select! {
        biased;
        () = drive_segments(&core, &inner, &io) => {}
        () = objects::drive(&core, &inner, &io) => {}
    }
}

async fn drive_segments(core: &Core, inner: &Weak<Replicas>, io: &Arc<dyn RepairIo>) {
    let mut review_at = core.now();
    while let Some(inner) = inner.upgrade() {
        let manager = ReplicaManager { inner };
        if let Some((_, key)) = core.findings.next_due().filter(|(due, _)| *due <= core.now()) {
            manager.attempt_repair(key, None).await;
        }
        if manager.next_reopening().is_some_and(|due| due <= core.now()) {
            let opener = manager.clone();
            manager.blocking(move || opener.reopen_unreadable()).await;
        }
        let reopen_at = manager.next_reopening();
        let interval = manager.review_interval();
        if let Some(interval) = interval.filter(|_| review_at <= core.now()) {
            review_at = core.now() + interval;
            let reviewer = manager.clone();
            manager.blocking(move || reviewer.review_quarantine()).await;
            if manager.trim_quarantine().await {
                review_at = core.now();
            }
        }
        drop(manager);
        let due = core.findings.next_due().map(|(due, _)| due).into_iter().chain(interval.map(|_| review_at));
        match due.chain(reopen_at).min() {
            Some(due) => drop(io.timeout(core, due.since(core.now()), core.findings.wake.notified()).await),
            None => core.findings.wake.notified().await,
        }
    }
}

impl ReplicaManager {
    /// The unresolved corruption and the quarantined files. Never blocks on a disk.
    pub fn repair_status(&self) -> RepairStatus {
        let state = &self.inner.core.findings;
        let image = self.inner.core.image();
        let mut findings = state.describe();
        findings.extend(self.describe_corrupt_objects());
        findings.extend(self.inner.corrupt.lock().iter().filter_map(|(at, replica)| {
            let topic = Arc::clone(&image.topic(at.topic_id)?.name);
            let (path, flags) = (replica.path.display(), format!("--topic {topic} --partition {}", at.partition));
            let message = match replica.reopening() {
                Some(Reopening { error, .. }) => format!(
                    "{path} cannot be opened, and the broker keeps trying: {error}; to give up all records that it \
                     cannot read, run raftsman skip-corrupt {flags} --offsets 0-{}",
                    Offset::MAX - 1
                ),
                None => format!(
                    "{path} cannot be opened, and is copied again once another broker leads the partition; if none can, \
                     run raftsman kafka-leader-election --election-type unclean {flags}"
                ),
            };
            Some(Corruption { at: *at, topic, offsets: None, is_unrecoverable: replica.reopening().is_some(), message })
        }));
        RepairStatus {
            findings,
            quarantine: self.describe_quarantine(),
            found: state.found.load(Ordering::Relaxed),
            repaired: state.repaired.load(Ordering::Relaxed),
            skipped_offsets: state.skipped_offsets.load(Ordering::Relaxed),
            fetched_bytes: state.fetched_bytes.load(Ordering::Relaxed),
        }
    }

    /// Tries once more to repair a replica, and skips the records within `offsets` that have no intact copy.
    /// Intact records are never skipped.
    pub fn skip_corrupt(&self, at: TopicIdPartition, offsets: Range<Offset>) -> crate::BoxFuture<'_, SkipOutcome> {
        Box::pin(async move {
            let findings = &self.inner.core.findings;
            let mut outcome = SkipOutcome::default();
            let (manager, all) = (self.clone(), offsets.clone());
            let dropped = self.blocking(move || manager.give_up_unreadable(at, &all)).await;
            for key in findings.of_partition(at) {
                outcome.skipped.extend(self.attempt_repair(key, Some(offsets.clone())).await);
            }
            let of_objects = self.skip_corrupt_objects(at, &offsets).await;
            outcome.skipped.extend(of_objects.skipped);
            if outcome.skipped.is_empty() {
                outcome.skipped.extend(dropped);
            }
            let overlaps = |left: &Range<Offset>| left.start < offsets.end && offsets.start < left.end;
            let is_left = |left: &Corruption| left.at == at && left.offsets.as_ref().is_none_or(overlaps);
            let left = self.repair_status().findings.into_iter().find(is_left);
            outcome.obstacle = of_objects.obstacle.or(left.map(|left| left.message));
            outcome
        })
    }

    /// Makes one attempt to repair a segment, and returns the offset ranges that were skipped.
    async fn attempt_repair(&self, key: SegmentKey, may_skip: Option<Range<Offset>>) -> Vec<Range<Offset>> {
        let findings = &self.inner.core.findings;
        let mut repairs = findings.repairs.lock().await;
        // Drop the unfinished repairs of replicas that no longer have any known corruption, for example because they
        // were copied again from their leaders.
        repairs.retain(|(at, _), _| findings.has_any(*at));
        let mut attempt = Attempt { manager: self, key, repair: repairs.remove(&key), may_skip };
        let obstacle = match attempt.run().await {
            Ok(skipped) => {
                findings.remove(key);
                return skipped;
            }
            Err(obstacle) => obstacle,
        };
        repairs.extend(attempt.repair.map(|repair| (key, repair)));
        self.postpone(findings, key, obstacle);
        Vec::new()
    }

    fn postpone(&self, findings: &Findings, key: SegmentKey, obstacle: Obstacle) {
        let is_lost = obstacle.needs_operator();
        if let Some(Corruption { topic, message, .. }) = findings.postpone(key, obstacle, self.inner.core.now()) {
            let partition = format!("{topic}-{}", key.0.partition);
            match is_lost {
                true => tracing::error!(%partition, "{message}"),
                false => tracing::warn!(%partition, "{message}"),
            }
        }
    }
}
