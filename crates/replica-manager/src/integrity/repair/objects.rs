//! Rebuilds corrupt objects in tiered storage from the replicas' local logs, one at a time, on the partition's
//! leader.

use std::ops::Range;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use raftsman_tiering::{Examined, ObjectRepair};
use raftsman_types::{BrokerId, Offset, TopicIdPartition};

use super::SkipOutcome;
use crate::integrity::blocking::blocking;
use crate::integrity::findings::{Corruption, Obstacle, list_ranges};
use crate::integrity::io::RepairIo;
use crate::integrity::peers::{Peer, read_range};
use crate::integrity::repair::postpone;
use crate::partition::Partition;
use crate::partition::core::Core;
use crate::replicas::Replicas;

/// Repairs corrupt objects in tiered storage, each when its next attempt is due. This loop is separate from the repair
/// of local segments, so that an object storage outage does not delay that repair.
pub(super) async fn drive(core: &Core, inner: &Weak<Replicas>, io: &Arc<dyn RepairIo>) {
    let findings = &core.object_findings;
    loop {
        match findings.next_due() {
            Some((due, (at, offset))) if due <= core.now() => {
                let Some(replicas) = inner.upgrade() else { return };
                if let Err(reason) = repair_object(&replicas, at, offset, None).await {
                    postpone(&replicas.core, findings, (at, offset), Obstacle::Waiting(reason));
                }
            }
            Some((due, _)) => drop(io.timeout(core, due.since(core.now()), findings.wake.notified()).await),
            None => findings.wake.notified().await,
        }
    }
}

/// The corrupt objects of the partitions that this broker still leads.
pub(super) fn describe_corrupt_objects(core: &Core) -> Vec<Corruption> {
    let image = core.image();
    let mut findings = core.object_findings.describe();
    findings.retain(|finding| image.partition(finding.at).is_some_and(|state| state.leader == Some(core.me())));
    findings
}

/// Repairs a partition's corrupt objects, and skips unrecoverable records within `offsets`. Also examines
/// the object at `offsets.start`, because a new leader may not know of the corruption yet.
pub(super) async fn skip_corrupt_objects(
    replicas: &Arc<Replicas>,
    at: TopicIdPartition,
    offsets: &Range<Offset>,
) -> SkipOutcome {
    let mut outcome = SkipOutcome::default();
    let known = replicas.core.object_findings.of_partition(at);
    for (_, offset) in known.into_iter().chain([(at, offsets.start)]) {
        match repair_object(replicas, at, offset, Some(offsets)).await {
            Ok(skipped) => outcome.skipped.extend(skipped),
            Err(reason) => outcome.obstacle = Some(reason),
        }
    }
    outcome
}

/// Makes one attempt to repair the object in tiered storage that holds `offset`. Unrecoverable records are skipped
/// only within `may_skip`. Returns the skipped offset ranges, or why the object could not be examined.
async fn repair_object(
    replicas: &Arc<Replicas>,
    at: TopicIdPartition,
    offset: Offset,
    may_skip: Option<&Range<Offset>>,
) -> Result<Vec<Range<Offset>>, String> {
    let findings = &replicas.core.object_findings;
    let _one_at_a_time = findings.repairs.lock().await;
    let Some(partition) = replicas.partitions.responsive(at) else {
        findings.remove((at, offset));
        return Ok(Vec::new());
    };
    let examined = partition.tiering().examine_object(offset).await.map_err(|error| error.to_string())?;
    if !matches!(&examined, Examined::Corrupt(repair) if repair.offsets().start == offset) {
        partition.tiering().mark_object(offset, false).await;
        findings.remove((at, offset));
    }
    let Examined::Corrupt(mut repair) = examined else { return Ok(Vec::new()) };
    let key = (at, repair.offsets().start);
    if findings.confirm(key, repair.missing()) {
        replicas.core.findings.found.fetch_add(1, Ordering::Relaxed);
    }
    match replace_object(replicas, &partition, &mut repair, may_skip).await {
        Ok(()) => {
            record_replacement(&replicas.core, &partition, &repair);
            findings.remove(key);
            Ok(repair.missing())
        }
        Err(obstacle) => {
            partition.tiering().mark_object(key.1, true).await;
            findings.confirm(key, repair.missing());
            postpone(&replicas.core, findings, key, obstacle);
            Ok(Vec::new())
        }
    }
}

async fn replace_object(
    replicas: &Arc<Replicas>,
    partition: &Arc<Partition>,
    repair: &mut ObjectRepair,
    may_skip: Option<&Range<Offset>>,
) -> Result<(), Obstacle> {
    let state = replicas.core.current_image().and_then(|image| image.partition(partition.at).cloned());
    let state = state.ok_or_else(|| Obstacle::Waiting("the broker has no current metadata".to_owned()))?;
    let mut unavailable = None;
    for id in state.replicas.iter().copied() {
        if let Err(reason) = fill_object(replicas, partition.at, repair, id).await {
            unavailable = Some(format!("broker {id} may have the records, but {reason}"));
        }
    }
    if let Some(reason) = unavailable.filter(|_| !repair.missing().is_empty()) {
        return Err(Obstacle::Waiting(reason));
    }
    repair.discard_undecided();
    let is_given_up = |lost: &Range<Offset>| may_skip.is_some_and(|it| it.start <= lost.start && lost.end <= it.end);
    if !repair.missing().iter().all(is_given_up) {
        return Err(if repair.is_piece() { Obstacle::NoIntactCopy } else { Obstacle::NoManifest });
    }
    let replaced = partition.tiering().replace_object(repair).await;
    if replaced.is_err() {
        // The replacement may have failed because the next object is corrupt too, since rebuilding an index can
        // read that object. Examine it, so that any corruption there is found.
        drop(partition.tiering().examine_object(repair.offsets().end).await);
    }
    replaced.map_err(|error| Obstacle::Waiting(error.to_string()))
}

/// Asks broker `id` for the offsets that `repair` is missing. `id` may be this broker.
async fn fill_object(
    replicas: &Arc<Replicas>,
    at: TopicIdPartition,
    repair: &mut ObjectRepair,
    id: BrokerId,
) -> Result<(), String> {
    let core = &replicas.core;
    let mut peer = Peer::new(replicas, id);
    let mut wanted = if repair.is_piece() { repair.missing() } else { Vec::new() };
    while let Some(Range { start, end }) = wanted.pop() {
        let shared = Arc::clone(replicas);
        let response = match id == core.me() {
            true => blocking(&*replicas.drivers, move || read_range(&shared, at, start..end)).await?,
            false => peer.read(at, start..end).await?,
        };
        let Some(copy) = response.copy.filter(|copy| copy.offsets.end > start) else { continue };
        core.findings.fetched_bytes.fetch_add(copy.batches.len() as u64, Ordering::Relaxed);
        let rest = copy.offsets.end..end;
        if repair.fill(copy.offsets, copy.batches) && !rest.is_empty() {
            wanted.push(rest);
        }
    }
    Ok(())
}

fn record_replacement(core: &Core, partition: &Partition, repair: &ObjectRepair) {
    let findings = &core.findings;
    let skipped = repair.missing();
    if skipped.is_empty() {
        let offsets = list_ranges(&[repair.offsets()]);
        tracing::info!(partition = %partition.name(), "repaired the object with offsets {offsets}");
        findings.repaired.fetch_add(1, Ordering::Relaxed);
    } else {
        findings.record_skip(&partition.name(), &skipped);
    }
}
