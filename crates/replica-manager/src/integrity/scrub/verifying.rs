//! Verifies replicas on request, and reports the status of scrubs (periodic background checks for corruption). A
//! verification takes several calls. The broker keeps no state between them: the caller passes in the offsets that the
//! previous call returned.

use std::ops::{ControlFlow, Range};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::runtime::Handle;
use raftsman_env::time::Instant;
use raftsman_records::{BatchHeader, crc32c, split_batches};
use raftsman_tiering::Examined;
use raftsman_types::{Offset, TopicIdPartition};

use super::aborted::AbortedFilter;
use super::keys::{HashedRecord, KeyScan};
use super::pacer::Pacer;
use crate::bookkeeping::directories::LogDirectories;
use crate::integrity::repair::repair_status;
use crate::partition::core::Core;
use crate::partition::{ConsumerView, LogExtent, Partition, ScrubError};
use crate::replicas::Replicas;

/// The time budget of one `verify` call. When it is used up, the call finishes its current segment and returns.
const CALL_DURATION: Duration = Duration::from_secs(1);
const MAX_DIGESTS: i64 = 64;
const MAX_HASHED_RECORDS: usize = 50_000;
/// The number of offsets whose aborted transactions a scrub holds in memory.
const ABORTED_WINDOW: i64 = 100_000;

/// The next part of a replica to verify.
#[derive(Debug, Clone)]
pub struct VerifyStep {
    pub at: TopicIdPartition,
    pub next_offset: Offset,
    /// The offset range to compare between replicas. A batch is added to `Verified::digests` if its last offset is in
    /// this range. Verification continues at least to the end of the range.
    pub compared: Range<Offset>,
    pub offsets_per_digest: i64,
    /// The highest log start offset of all replicas.
    pub common_start: Offset,
    /// The offset up to which the outcome of transactions is compared, or keys are scanned.
    pub stable_offset: Offset,
    /// Asks for [`Verified::hashed_records`] instead of a scrub.
    pub key_scan: Option<KeyScan>,
}

impl VerifyStep {
    fn add_to_digests(&self, digests: &mut Vec<i64>, header: &BatchHeader) {
        if self.compared.contains(&header.last_offset()) {
            let part = header.last_offset().saturating_sub(self.compared.start) / self.offsets_per_digest.max(1);
            let part = part.min(MAX_DIGESTS - 1) as usize;
            digests.resize(digests.len().max(part + 1), 0);
            let identity = i128::from(header.base_offset) << 32 | i128::from(header.crc);
            digests[part] = digests[part].wrapping_add(crc32c(&identity.to_be_bytes()).into());
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VerifyProblem {
    /// The replica cannot be verified now. Try again later.
    Unavailable(String),
    /// The replica is corrupt, and a repair is in progress.
    Corrupt(String),
    /// The replica is corrupt, and cannot be repaired without an operator.
    Unrecoverable(String),
}

#[derive(Debug, Clone, Default)]
pub struct Verified {
    pub problem: Option<VerifyProblem>,
    pub extent: LogExtent,
    pub next_offset: Offset,
    pub is_complete: bool,
    pub read_bytes: u64,
    pub rebuilt_files: usize,
    /// Replicas compact independently, so their digests may differ below this offset without any corruption. It is the
    /// end of the last offset gap, or of the last batch that compaction has rewritten.
    pub rewritten_offset: Offset,
    /// One digest for every `offsets_per_digest` offsets of the range that is compared between replicas. A digest is a
    /// sum over batches. It therefore does not depend on segment boundaries, and the results of several steps can be
    /// added.
    pub digests: Vec<i64>,
    /// Like `digests`, for the batches that `read_committed` consumers skip.
    pub aborted_digests: Vec<i64>,
    /// Why `aborted_digests` are incomplete. The scrub continues, and rebuilds the index when it ends.
    pub aborted_index_error: Option<String>,
    /// The newest timestamp of the batches below `VerifyStep::common_start`, or 0.
    pub max_timestamp_below_start: i64,
    /// What consumers can read from the replica. Set only if the caller asks for a description (`describe_only`).
    pub view: Option<ConsumerView>,
    pub hashed_records: Vec<HashedRecord>,
}

/// The aborted transactions for the batches of a segment below `end`.
#[derive(Default)]
struct AbortedWindow {
    filter: AbortedFilter,
    end: Option<Offset>,
}

#[derive(Debug, Clone)]
pub struct ScrubStatus {
    /// The interval between scrub passes, or `None` if scrubbing is disabled.
    pub interval: Option<Duration>,
    pub directories: Vec<DirectoryScrub>,
    pub read_bytes: u64,
    pub rebuilt_files: u64,
}

#[derive(Debug, Clone)]
pub struct DirectoryScrub {
    pub path: PathBuf,
    /// The time since the last pass was completed, if one was.
    pub age: Option<Duration>,
    /// Whether no scrub pass was completed for two intervals.
    pub is_overdue: bool,
}

/// See [`ReplicaManager::scrub_status`](crate::ReplicaManager::scrub_status).
pub(crate) fn scrub_status(core: &Core, directories: &LogDirectories) -> ScrubStatus {
    let scrubber = &core.scrubber;
    let now = core.wall_time();
    let interval = scrubber.settings().interval;
    let progress = scrubber.progress.lock().clone();
    let directories = directories.online().map(|directory| {
        let progress = progress.get(&directory.id);
        DirectoryScrub {
            path: directory.path.clone(),
            age: progress.and_then(|progress| progress.completed_age(now)),
            is_overdue: progress.zip(interval).is_some_and(|(progress, interval)| progress.is_overdue(now, interval)),
        }
    });
    let read_bytes = scrubber.read_bytes.get();
    let rebuilt_files = scrubber.rebuilt_files.get();
    ScrubStatus { interval, directories: directories.collect(), read_bytes, rebuilt_files }
}

/// See [`ReplicaManager::verify`](crate::ReplicaManager::verify).
pub(crate) fn verify(
    replicas: &Replicas,
    steps: &[VerifyStep],
    bytes_per_second: u64,
    describe_only: bool,
) -> Vec<Verified> {
    let scrubber = &replicas.core.scrubber;
    let findings = repair_status(replicas).findings;
    let deadline = Instant::now() + CALL_DURATION;
    let mut pacer = Pacer::new(0);
    let mut pace = |bytes| {
        !pacer.count(bytes) || pacer.pause(bytes_per_second, |pause| scrubber.sleep(scrubber.settings(), pause))
    };
    let mut results = Vec::new();
    for step in steps {
        let mut verified = Verified { next_offset: step.next_offset, ..Verified::default() };
        let finding = findings.iter().filter(|finding| finding.at == step.at).max_by_key(|it| it.is_unrecoverable);
        let replica =
            replicas.partitions.responsive(step.at).and_then(|replica| Some((replica.scrub().extent()?, replica)));
        verified.extent = replica.as_ref().map(|(extent, _)| *extent).unwrap_or_default();
        verified.extent.size_bytes += replica.as_ref().map_or(0, |(_, replica)| replica.tiering().examined_bytes());
        verified.problem = match (finding, replica) {
            (Some(finding), _) if finding.is_unrecoverable => {
                Some(VerifyProblem::Unrecoverable(finding.message.clone()))
            }
            (Some(finding), _) => Some(VerifyProblem::Corrupt(finding.message.clone())),
            (None, None) => Some(ScrubError::Offline.into()),
            (None, Some((_, replica))) if describe_only => {
                verified.view = Some(replica.consumer_view());
                None
            }
            // This replica cannot be compared until its high watermark reaches the end of the range, because only
            // committed records are certain to be the same on all replicas.
            (None, Some((LogExtent { high_watermark, .. }, _))) if high_watermark < step.compared.end => {
                Some(VerifyProblem::Unavailable(format!("it has caught up only to offset {high_watermark}")))
            }
            (None, Some((_, replica))) => {
                if step.next_offset == 0 && step.key_scan.is_none() {
                    scrubber.failures.lock().remove(&step.at);
                }
                let outcome = match &step.key_scan {
                    Some(scan) => verified.scan_keys(&replica, step, scan, deadline, &mut pace),
                    None => verified.advance(&replica, step, deadline, &mut pace),
                };
                outcome.err().map(Into::into)
            }
        };
        results.push(verified);
        if step.key_scan.is_some() {
            // Pause after every key scan. One scan can fill a response, and often reads fewer bytes than the pacer
            // needs to trigger a pause.
            pacer.pause(bytes_per_second, |pause| scrubber.sleep(scrubber.settings(), pause));
            break;
        }
        if Instant::now() >= deadline {
            break;
        }
    }
    results
}

impl From<ScrubError> for VerifyProblem {
    fn from(error: ScrubError) -> VerifyProblem {
        match error {
            ScrubError::Corrupt { cause, .. } => VerifyProblem::Corrupt(cause),
            ScrubError::Failed { cause, .. } => VerifyProblem::Unrecoverable(cause),
            ScrubError::Retry(cause) => VerifyProblem::Unavailable(cause),
            ScrubError::Offline | ScrubError::Stopped => {
                VerifyProblem::Unavailable("the replica is not online".to_owned())
            }
        }
    }
}

/// Verifies the first object in tiered storage from `offset` on. Returns its end offset, or `Offset::MAX` if
/// there is no such object or the replica is not the leader.
fn verify_piece(
    replica: &Arc<Partition>,
    offset: Offset,
    read_bytes: &mut u64,
    pace: &mut dyn FnMut(u64) -> bool,
) -> Result<Offset, ScrubError> {
    let runtime = Handle::try_current().ok_or(ScrubError::Stopped)?;
    // Spawn a task instead of polling the future directly in `block_on`. At runtime shutdown a task is cancelled,
    // whereas a directly polled timer would panic.
    let replica = Arc::clone(replica);
    let task = runtime.spawn(async move { replica.tiering().examine_object(offset).await });
    match runtime.block_on(task).map_err(|_| ScrubError::Stopped)? {
        Ok(Examined::Intact(None)) => Ok(Offset::MAX),
        Ok(Examined::Intact(Some(piece))) => {
            *read_bytes += piece.bytes;
            pace(piece.bytes).then_some(piece.end).ok_or(ScrubError::Stopped)
        }
        Ok(Examined::Corrupt(repair)) => Err(ScrubError::Corrupt { cause: repair.cause.to_string(), next: None }),
        Err(outage) => Err(ScrubError::Retry(outage.to_string())),
    }
}

impl Verified {
    /// Hashes the next records that a `read_committed` consumer would get.
    fn scan_keys(
        &mut self,
        replica: &Arc<Partition>,
        step: &VerifyStep,
        scan: &KeyScan,
        deadline: Instant,
        pace: &mut dyn FnMut(u64) -> bool,
    ) -> Result<(), ScrubError> {
        loop {
            let (data, aborted) = replica.read_stable(self.next_offset..step.stable_offset, step.compared.end)?;
            self.extent = replica.scrub().extent().ok_or(ScrubError::Offline)?;
            let mut filter = AbortedFilter::new(aborted);
            for batch in data.chunks.iter().flat_map(|chunk| split_batches(chunk.clone(), false)) {
                let batch = batch.map_err(|error| ScrubError::Retry(error.to_string()))?;
                let size = batch.bytes().len() as u64;
                self.read_bytes += size;
                pace(size).then_some(()).ok_or(ScrubError::Stopped)?;
                if !filter.skips(batch.header()) && !batch.is_control() {
                    // Stop at a malformed record, as compaction does. The batch's checksum is valid, so the record was
                    // already malformed when the producer sent it.
                    for record in batch.records().map_while(Result::ok).filter(|it| it.offset >= step.next_offset) {
                        if self.hashed_records.len() == MAX_HASHED_RECORDS {
                            self.next_offset = record.offset;
                            return Ok(());
                        }
                        self.hashed_records.extend(scan.select(&record));
                    }
                }
                self.next_offset = batch.header().next_offset();
                if Instant::now() >= deadline {
                    return Ok(());
                }
            }
            if data.is_empty() {
                self.next_offset = data.next_offset;
                self.is_complete = true;
                return Ok(());
            }
        }
    }

    fn advance(
        &mut self,
        replica: &Arc<Partition>,
        step: &VerifyStep,
        deadline: Instant,
        pace: &mut dyn FnMut(u64) -> bool,
    ) -> Result<(), ScrubError> {
        loop {
            // Offsets that are no longer in the local log are verified in tiered storage. Check for them before every
            // local segment, because retention may have deleted more local segments in the meantime.
            while self.extent.is_tiered && self.next_offset < self.extent.log_start_offset.min(step.compared.end) {
                self.next_offset = verify_piece(replica, self.next_offset, &mut self.read_bytes, pace)?
                    .min(self.extent.log_start_offset);
                if Instant::now() >= deadline {
                    return Ok(());
                }
            }
            // Work on a copy of the result, which is discarded if the segment turns out to be corrupt.
            let mut next = self.clone();
            let mut expected = self.next_offset.max(self.extent.log_start_offset);
            let mut aborted = AbortedWindow::default();
            let segment = replica.scrub().verify_segment(self.next_offset, &mut |header| {
                next.add(header, &mut expected, step);
                next.add_outcome(header, replica, &mut aborted, step);
                if pace(header.size_in_bytes() as u64) { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            })?;
            // Verify the segment's copy in tiered storage now, while the local segment is available to repair it.
            let mut tiered_offset = self.next_offset;
            while self.extent.is_tiered && tiered_offset < segment.offsets.end.min(step.compared.end) {
                tiered_offset = verify_piece(replica, tiered_offset, &mut next.read_bytes, pace)?;
            }
            if expected < segment.offsets.end {
                next.rewritten_offset = segment.offsets.end;
            }
            next.rebuilt_files += usize::from(segment.has_new_index);
            next.next_offset = next.next_offset.max(segment.offsets.end);
            // Read the log's bounds again. Retention may have deleted segments before they were verified, and the
            // result must show the range that still exists.
            let extent = replica.scrub().extent().ok_or(ScrubError::Offline)?;
            // Compaction may have replaced the index while the scrub was reading the old segment.
            if aborted.end.is_some() && extent.swaps != self.extent.swaps {
                next.rewritten_offset = segment.offsets.end;
            }
            next.extent = LogExtent { is_compacted: extent.is_compacted || next.extent.is_compacted, ..extent };
            *self = next;
            if segment.is_active || self.next_offset > step.compared.end {
                self.rebuilt_files += replica.scrub().verify_side_files()?;
                self.is_complete = true;
            }
            if self.is_complete || Instant::now() >= deadline {
                return Ok(());
            }
        }
    }

    fn add(&mut self, header: &BatchHeader, expected: &mut Offset, step: &VerifyStep) {
        self.read_bytes += header.size_in_bytes() as u64;
        // Skip a batch that an earlier step has already added. Segments are read from their start, so such a batch is
        // seen again if compaction has since merged its segment with the following one.
        if header.last_offset() < self.next_offset {
            return;
        }
        let is_thinned = i64::from(header.record_count) != header.next_offset() - header.base_offset;
        if is_thinned || header.has_delete_horizon() {
            self.rewritten_offset = header.next_offset();
            self.extent.is_compacted = true;
        } else if header.base_offset > *expected {
            self.rewritten_offset = header.base_offset;
        }
        *expected = header.next_offset();
        if header.last_offset() >= self.extent.log_start_offset && header.base_offset < step.common_start {
            self.max_timestamp_below_start = self.max_timestamp_below_start.max(header.max_timestamp);
        }
        step.add_to_digests(&mut self.digests, header);
    }

    fn add_outcome(
        &mut self,
        header: &BatchHeader,
        replica: &Partition,
        window: &mut AbortedWindow,
        step: &VerifyStep,
    ) {
        let offsets = self.next_offset.max(step.compared.start)..step.stable_offset;
        if !header.is_transactional() || !offsets.contains(&header.last_offset()) {
            return;
        }
        if window.end < Some(header.next_offset()) {
            let end = header.next_offset().saturating_add(ABORTED_WINDOW);
            window.end = Some(end);
            match replica.aborted_transactions(header.base_offset..end) {
                Ok(aborted) => window.filter = AbortedFilter::new(aborted),
                Err(error) => self.aborted_index_error = Some(error.to_string()),
            }
        }
        if window.filter.skips(header) {
            step.add_to_digests(&mut self.aborted_digests, header);
        }
    }
}
