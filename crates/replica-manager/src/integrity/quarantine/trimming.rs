//! Frees disk space, when it is short, by deleting quarantined records that the partition's leader also has.
//!
//! A record counts as present only if the leader has just read it with a valid checksum. The metadata is no proof,
//! because the leader's copy may have corruption that nobody has found yet.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use raftsman_log::QuarantinedSegment;
use raftsman_log::dir::{QuarantineKind, Quarantined};
use raftsman_records::split_batches;
use raftsman_types::{Offset, TopicIdPartition};

use super::entries::{Entry, size_of_entry};
use crate::bookkeeping::directories::LogDirectories;
use crate::integrity::blocking::blocking;
use crate::integrity::io::PAGE_BYTES;
use crate::integrity::peers::{Peer, RangeResponse};
use crate::integrity::quarantine::expiry::awaits_copy;
use crate::partition::core::{Core, Directory};
use crate::replicas::Replicas;

/// The minimum time until records that the leader lacked, or whose comparison keeps failing, are compared again.
const RECHECK_INTERVAL: Duration = Duration::from_secs(10);
/// If a comparison cannot continue, the next one is delayed by this multiple of the time that the comparison took.
const BACKOFF_FACTOR: u32 = 10;

/// Compares one segment of each entry whose space is needed. Returns whether more can be done immediately.
pub(crate) async fn trim_quarantine(replicas: &Arc<Replicas>) -> bool {
    let core = &replicas.core;
    let shared = Arc::clone(replicas);
    let mut has_more = false;
    for (directory, mut entry) in
        blocking(&*replicas.drivers, move || entries_to_trim(&shared.core, &shared.directories)).await
    {
        let began = core.now();
        let trimmed = trim_segment(replicas, &directory, &mut entry).await;
        entry.failures = if trimmed.is_ok() { 0 } else { entry.failures.saturating_add(1) };
        match trimmed {
            Ok(true) => has_more = true,
            ended => {
                if let Err(reason) = &ended {
                    tracing::debug!(partition = %entry.files.at, "cannot compare the quarantine with the leader: {reason}");
                }
                let backoff = core.now().since(began) * BACKOFF_FACTOR;
                entry.trim_from = 0;
                entry.trim_at = core.now() + if entry.is_retried() { backoff } else { backoff + RECHECK_INTERVAL };
            }
        }
        directory.quarantine.update(entry);
    }
    has_more
}

fn entries_to_trim(core: &Core, directories: &LogDirectories) -> Vec<(Arc<Directory>, Entry)> {
    let mut due = Vec::new();
    for directory in directories.online() {
        let mut entries = directory.quarantine.entries();
        let copied = entries.iter().filter(|entry| awaits_copy(core, entry.files.at)).map(|entry| entry.bytes).sum();
        entries.retain(|entry| entry.may_trim(core.now()));
        if !entries.is_empty() && directory.is_short_of(copied) {
            due.extend(entries.into_iter().map(|entry| (Arc::clone(directory), entry)));
        }
    }
    due
}

/// Trims the entry's next segment. Returns whether the leader may also have the following one.
async fn trim_segment(replicas: &Replicas, directory: &Arc<Directory>, entry: &mut Entry) -> Result<bool, String> {
    let core = &replicas.core;
    core.deletion_permit().ok_or("deletion is suspended")?;
    let at = entry.files.at;
    let id = core.image().partition(at).and_then(|state| state.leader).ok_or("the partition has no leader")?;
    let mut leader = (id != core.me()).then(|| Peer::new(replicas, id));
    // An empty read shows whether the leader is available, before a whole segment is read.
    let leader_start = read_leader(replicas, &mut leader, at, 0..0).await?.log_start;
    let fs = Arc::clone(directory.files.file_system());
    let path = directory.files.quarantine_path(&entry.files);
    let from = entry.trim_from;
    // Also use the local replica's log start offset, because a leader of an older release does not report its own.
    let replica = replicas.partitions.responsive(at);
    let start = blocking(&*replicas.drivers, move || replica.map_or(0, |replica| replica.log_end().start))
        .await
        .max(leader_start);
    let segment = blocking(&*replicas.drivers, move || QuarantinedSegment::read(&*fs, &path, from)).await;
    let Some(segment) = segment.map_err(|error| error.to_string())? else { return Ok(false) };
    let (end, agrees) = compare_with_leader(replicas, &mut leader, &entry.files, &segment, start).await?;
    entry.trim_from = segment.bounds.end;
    if end > segment.bounds.start {
        let directory = Arc::clone(directory);
        let files = entry.files.clone();
        let removed = blocking(&*replicas.drivers, move || {
            let removed = segment.remove_below(&**directory.files.file_system(), end);
            directory.check_space();
            removed.map(|()| size_of_entry(&directory.files, &files))
        });
        let before = std::mem::replace(&mut entry.bytes, removed.await.map_err(|error| error.to_string())?);
        tracing::info!(
            partition = %format_args!("{}-{}", entry.files.topic, at.partition),
            bytes = before.saturating_sub(entry.bytes),
            "disk space is short: removed the records below offset {end} from quarantine, because broker {id} has them"
        );
    }
    Ok(agrees)
}

/// Returns the offset below which the leader has the quarantined records, and whether the segment is consistent with
/// the leader's log. The partition has already deleted its records below `log_start`, so those are not compared.
async fn compare_with_leader(
    replicas: &Replicas,
    leader: &mut Option<Peer<'_>>,
    files: &Quarantined,
    segment: &QuarantinedSegment,
    log_start: Offset,
) -> Result<(Offset, bool), String> {
    let end = if segment.bounds.end == Offset::MAX { segment.end_offset() } else { segment.bounds.end };
    let mut next = log_start.clamp(segment.bounds.start, end);
    // Records below the log start offset normally count as confirmed. Truncated records do not, because they had
    // diverged from the leader's log, so its log start offset does not apply to them.
    let mut confirmed = if files.kind == QuarantineKind::Truncated { segment.bounds.start } else { next };
    while next < end {
        let Some(copy) = read_leader(replicas, leader, files.at, next..end).await?.copy else {
            return Ok((confirmed, false));
        };
        if !copy.offsets.contains(&next) {
            return Err(format!("its log does not include offset {next}"));
        }
        for batch in split_batches(copy.batches, false) {
            let batch = batch.ok().filter(|batch| batch.crc_is_valid()).ok_or("it has sent a corrupt batch")?;
            let header = batch.header();
            // Two logs that have the same leader epoch at an offset have the same history up to it.
            match segment.epoch_of(header.last_offset()) {
                Some(epoch) if epoch == header.partition_leader_epoch => confirmed = header.next_offset(),
                Some(_) => return Ok((confirmed, false)),
                None => {}
            }
        }
        next = copy.offsets.end;
    }
    // Replaced segments are expected to have records that the leader's compaction has removed.
    Ok((if files.kind == QuarantineKind::Replaced { end } else { confirmed }, true))
}

/// Reads from the leader's log, unless that log has known corruption. `leader` is `None` if this broker leads.
async fn read_leader(
    replicas: &Replicas,
    leader: &mut Option<Peer<'_>>,
    at: TopicIdPartition,
    offsets: Range<Offset>,
) -> Result<RangeResponse, String> {
    const NOT_INTACT: &str = "its replica is not intact";
    if let Some(peer) = leader {
        let response = peer.read(at, offsets).await?;
        return Ok(response.is_intact.then_some(response).ok_or(NOT_INTACT)?);
    }
    let replica =
        replicas.partitions.responsive(at).filter(|_| !replicas.core.findings.has_any(at)).ok_or(NOT_INTACT)?;
    let read = move || {
        let copy = replica.repair().read_range(offsets, PAGE_BYTES).map_err(|error| error.to_string())?;
        Ok(RangeResponse { copy, is_intact: true, log_start: replica.log_end().start })
    };
    blocking(&*replicas.drivers, read).await
}
