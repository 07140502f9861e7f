//! Repairs corrupt segments, one at a time.
//!
//! An [`attempt`] scans a reported segment, and fetches the missing offsets from other replicas or from object storage.
//! The old segment is replaced only when the new one is complete and verified. If that is impossible, the replica
//! leaves the ISR ([`recopy`]) and is copied again ([`replacing`]). [`unreadable`] retries replicas that could not be
//! opened, [`producers`] replaces a lost producer snapshot, and [`objects`] repairs tiered storage. The same task also
//! reviews the quarantine.

mod attempt;
mod objects;
mod producers;
mod recopy;
pub(crate) mod replacing;
pub(crate) mod unreadable;

use std::ops::Range;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use raftsman_types::{Offset, TopicIdPartition};

use self::attempt::Attempt;
use crate::integrity::blocking::blocking;
use crate::integrity::findings::{Corruption, Findings, LOST_SNAPSHOT, Obstacle, RepairStatus, SegmentKey};
use crate::integrity::io::RepairIo;
use crate::integrity::quarantine::expiry::{describe_quarantine, review_interval, review_quarantine};
use crate::integrity::quarantine::trimming::trim_quarantine;
use crate::integrity::repair::objects::{describe_corrupt_objects, skip_corrupt_objects};
use crate::integrity::repair::unreadable::{give_up_unreadable, reopen_unreadable};
use crate::partition::core::Core;
use crate::replicas::Replicas;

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
    while let Some(replicas) = inner.upgrade() {
        if let Some((_, key)) = core.findings.next_due().filter(|(due, _)| *due <= core.now()) {
            attempt_repair(&replicas, key, None).await;
        }
        if replicas.corrupt.next_reopening().is_some_and(|due| due <= core.now()) {
            let opener = Arc::clone(&replicas);
            blocking(&*replicas.drivers, move || reopen_unreadable(&opener)).await;
        }
        let reopen_at = replicas.corrupt.next_reopening();
        let interval = review_interval(&replicas.directories);
        if let Some(interval) = interval.filter(|_| review_at <= core.now()) {
            review_at = core.now() + interval;
            let reviewer = Arc::clone(&replicas);
            blocking(&*replicas.drivers, move || review_quarantine(&reviewer)).await;
            if trim_quarantine(&replicas).await {
                review_at = core.now();
            }
        }
        drop(replicas);
        let due = core.findings.next_due().map(|(due, _)| due).into_iter().chain(interval.map(|_| review_at));
        match due.chain(reopen_at).min() {
            Some(due) => drop(io.timeout(core, due.since(core.now()), core.findings.wake.notified()).await),
            None => core.findings.wake.notified().await,
        }
    }
}

/// See [`ReplicaManager::repair_status`](crate::ReplicaManager::repair_status).
pub(crate) fn repair_status(replicas: &Replicas) -> RepairStatus {
    let state = &replicas.core.findings;
    let image = replicas.core.image();
    let mut findings = state.describe();
    findings.extend(describe_corrupt_objects(&replicas.core));
    findings.extend(replicas.corrupt.describe(&image));
    RepairStatus {
        findings,
        quarantine: describe_quarantine(&replicas.core, &replicas.directories),
        found: state.found.load(Ordering::Relaxed),
        repaired: state.repaired.load(Ordering::Relaxed),
        skipped_offsets: state.skipped_offsets.load(Ordering::Relaxed),
        fetched_bytes: state.fetched_bytes.load(Ordering::Relaxed),
    }
}

pub(crate) async fn skip_corrupt(
    replicas: &Arc<Replicas>,
    at: TopicIdPartition,
    offsets: Range<Offset>,
) -> SkipOutcome {
    let findings = &replicas.core.findings;
    let mut outcome = SkipOutcome::default();
    let shared = Arc::clone(replicas);
    let all = offsets.clone();
    let dropped = blocking(&*replicas.drivers, move || give_up_unreadable(&shared, at, &all)).await;
    for key in findings.of_partition(at) {
        outcome.skipped.extend(attempt_repair(replicas, key, Some(offsets.clone())).await);
    }
    let of_objects = skip_corrupt_objects(replicas, at, &offsets).await;
    outcome.skipped.extend(of_objects.skipped);
    if outcome.skipped.is_empty() {
        outcome.skipped.extend(dropped);
    }
    let overlaps = |left: &Range<Offset>| left.start < offsets.end && offsets.start < left.end;
    let is_left = |left: &Corruption| left.at == at && left.offsets.as_ref().is_none_or(overlaps);
    let left = repair_status(replicas).findings.into_iter().find(is_left);
    outcome.obstacle = of_objects.obstacle.or(left.map(|left| left.message));
    outcome
}

/// Makes one attempt to repair a segment, and returns the offset ranges that were skipped.
async fn attempt_repair(
    replicas: &Arc<Replicas>,
    key: SegmentKey,
    may_skip: Option<Range<Offset>>,
) -> Vec<Range<Offset>> {
    let findings = &replicas.core.findings;
    let mut repairs = findings.repairs.lock().await;
    // Drop the unfinished repairs of replicas that no longer have any known corruption, for example because they
    // were copied again from their leaders.
    repairs.retain(|(at, _), _| findings.has_any(*at));
    let mut attempt = Attempt { replicas, key, repair: repairs.remove(&key), may_skip };
    let outcome = match key {
        (at, LOST_SNAPSHOT) => producers::replace_lost_snapshot(replicas, at).await.map(|()| Vec::new()),
        _ => attempt.run().await,
    };
    let obstacle = match outcome {
        Ok(skipped) => {
            findings.remove(key);
            return skipped;
        }
        Err(obstacle) => obstacle,
    };
    repairs.extend(attempt.repair.map(|repair| (key, repair)));
    postpone(&replicas.core, findings, key, obstacle);
    Vec::new()
}

fn postpone(core: &Core, findings: &Findings, key: SegmentKey, obstacle: Obstacle) {
    let is_lost = obstacle.needs_operator();
    if let Some(Corruption { topic, message, .. }) = findings.postpone(key, obstacle, core.now()) {
        let partition = format!("{topic}-{}", key.0.partition);
        match is_lost {
            true => tracing::error!(%partition, "{message}"),
            false => tracing::warn!(%partition, "{message}"),
        }
    }
}
