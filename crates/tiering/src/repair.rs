//! Finds a corrupt or missing object of a tiered log, and collects the batches for its replacement.
//! `copier::repairing` commits the replacement.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::{Bytes, BytesMut};
use raftsman_metadata::RemoteLog;
use raftsman_records::{
    BatchHeader, ControlRecordType, RecordBatch, end_transaction_marker, filler_batch, patch_base_offset_and_epoch,
    split_batches,
};
use raftsman_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

use crate::manifest::{EpochStart, Manifest, Piece, manifest_object};
use crate::object::{corrupt, load_index, load_manifest, load_page};
use crate::stored_log::check_piece;
use crate::{Aborted, Bucket, BucketError, ObjectPrefix};

#[derive(Debug)]
pub enum Examined {
    /// The intact piece, or `None` if the log has no records at or after the offset.
    Intact(Option<Piece>),
    Corrupt(Box<ObjectRepair>),
}

/// The repair of one piece, page or manifest. Call [`fill`](Self::fill) for the
/// [`missing`](Self::missing) offsets, and then `Copier::replace_corrupt`.
#[derive(Debug)]
pub struct ObjectRepair {
    pub cause: BucketError,
    /// The manifest itself is represented as a page that begins at offset 0.
    pub(crate) entry: Piece,
    /// `None` if the index is lost.
    pub(crate) aborted: Option<Vec<Aborted>>,
    /// The corrected bytes of a page or manifest, if its checksum was enough to correct it.
    pub(crate) corrected: Option<Bytes>,
    epochs: Vec<EpochStart>,
    log_start: Offset,
    batches: BTreeMap<Offset, RecordBatch>,
    gaps: Vec<Range<Offset>>,
}

/// Separates an outage, which is the outer error, from a corrupt or missing object.
pub(crate) fn unless_outage<T>(result: Result<T, BucketError>) -> Result<Result<T, BucketError>, BucketError> {
    match result {
        Err(error) if !error.is_corruption() => Err(error),
        result => Ok(result),
    }
}

/// Reads and verifies the first piece with records at or after `offset`. `local_start` is the start offset of the
/// leader's local log.
///
/// # Errors
/// The object storage is unavailable.
pub async fn examine(
    bucket: &dyn Bucket,
    prefix: &ObjectPrefix,
    log: &RemoteLog,
    local_start: Offset,
    offset: Offset,
) -> Result<Examined, BucketError> {
    let offset = offset.max(log.start);
    let Some(name) = log.manifest.as_deref().filter(|_| offset < log.end) else { return Ok(Examined::Intact(None)) };
    let manifest = match unless_outage(load_manifest(bucket, prefix.key(&manifest_object(name))).await)? {
        Ok(manifest) => manifest,
        Err(cause) => return ObjectRepair::of_manifest(cause, name, log, local_start).correct(bucket, prefix).await,
    };
    let mut entry = manifest.pieces_from(offset).first().cloned();
    if let Some(page) = entry.take_if(|entry| entry.is_page) {
        match unless_outage(load_page(bucket, prefix.key(&page.page_object())).await)? {
            Ok(page) => entry = page.pieces_from(offset).first().cloned(),
            Err(cause) => return ObjectRepair::new(cause, page, manifest.epochs, log).correct(bucket, prefix).await,
        }
    }
    let Some(piece) = entry else { return Ok(Examined::Intact(None)) };
    let index = unless_outage(load_index(bucket, prefix.key(&piece.index_object())).await)?;
    let key = prefix.key(&piece.log_object());
    let bytes = unless_outage(bucket.get(&key, None).await)?;
    let cause = match (&index, &bytes) {
        (Ok(index), Ok(bytes)) => check_piece(&piece, index, bytes, log.start).map_err(corrupt(key)).err(),
        (_, Err(cause)) | (Err(cause), _) => Some(cause.clone()),
    };
    let Some(cause) = cause else { return Ok(Examined::Intact(Some(piece))) };
    let mut repair = ObjectRepair::new(cause, piece, manifest.epochs, log);
    repair.aborted = index.ok().map(|index| index.aborted);
    repair.salvage(&bytes.unwrap_or_default());
    Ok(Examined::Corrupt(repair))
}

/// The size of the first batch, if the next batch or the end of the piece confirms it.
fn confirmed_size(bytes: &[u8]) -> Option<usize> {
    let header = BatchHeader::parse(bytes).ok()?;
    let rest = bytes.get(header.size_in_bytes()..)?;
    (rest.is_empty() || BatchHeader::parse(rest).is_ok_and(|next| next.base_offset == header.next_offset()))
        .then_some(header.size_in_bytes())
}

pub(crate) fn is_abort_marker(batch: &RecordBatch) -> bool {
    matches!(batch.control_record(), Ok(Some(marker)) if marker.control_type == ControlRecordType::Abort)
}

impl ObjectRepair {
    fn new(cause: BucketError, entry: Piece, epochs: Vec<EpochStart>, log: &RemoteLog) -> Box<ObjectRepair> {
        let gaps = Vec::from_iter(Some(entry.start..entry.end));
        let batches = BTreeMap::new();
        Box::new(ObjectRepair {
            cause,
            entry,
            aborted: None,
            corrected: None,
            epochs,
            log_start: log.start,
            batches,
            gaps,
        })
    }

    /// The repair of the manifest itself. Records in the leader's local log are not treated as missing, because the
    /// copier uploads them again.
    fn of_manifest(cause: BucketError, name: &str, log: &RemoteLog, local_start: Offset) -> Box<ObjectRepair> {
        let end = local_start.clamp(log.start, log.end);
        let epoch = if end == log.end { log.last_epoch.0 } else { 0 };
        let entry = Piece { name: name.into(), end, newest_ms: log.max_timestamp, is_page: true, ..Piece::default() };
        ObjectRepair::new(cause, entry, vec![EpochStart { epoch, start: 0 }], log)
    }

    async fn correct(mut self: Box<Self>, bucket: &dyn Bucket, prefix: &ObjectPrefix) -> Result<Examined, BucketError> {
        let bytes = unless_outage(bucket.get(&prefix.key(&self.entry.page_object()), None).await)?;
        self.corrected = bytes.ok().and_then(|bytes| Manifest::correct(&bytes));
        if self.corrected.is_some() {
            self.gaps.clear();
        }
        Ok(Examined::Corrupt(self))
    }

    /// The offsets of the corrupt object.
    pub fn offsets(&self) -> Range<Offset> {
        self.entry.start..self.entry.end
    }

    /// Whether the corrupt object is a piece. Only a piece can be filled, because the records of a page or manifest may
    /// not fit in memory.
    pub fn is_piece(&self) -> bool {
        !self.entry.is_page
    }

    /// The offsets that still need a copy, in ascending order.
    pub fn missing(&self) -> Vec<Range<Offset>> {
        let undeleted = self.gaps.iter().map(|gap| gap.start.max(self.log_start)..gap.end);
        undeleted.filter(|gap| !gap.is_empty()).collect()
    }

    /// Adds `batches`, which must be all batches that a replica has within `offsets`. Returns false, and changes
    /// nothing, unless every batch is missing and has a valid checksum and the manifest's leader epoch.
    pub fn fill(&mut self, offsets: Range<Offset>, batches: Bytes) -> bool {
        let Ok(batches) = split_batches(batches, false).collect::<Result<Vec<_>, _>>() else { return false };
        let is_missing = |batch: &RecordBatch| self.gaps.iter().any(|gap| gap.contains(&batch.last_offset()));
        if !batches.iter().all(|batch| self.is_valid(batch) && is_missing(batch)) {
            return false;
        }
        self.batches.extend(batches.into_iter().map(|batch| (batch.base_offset(), batch)));
        self.close_gap(offsets);
        true
    }

    /// Discards the batches from the first transactional batch to the last gap if the index is lost. Without the index,
    /// a gap may hide the marker of any earlier transaction, so these batches could expose aborted records. Call this
    /// after the last `fill`.
    pub fn discard_undecided(&mut self) {
        let Some(last_gap) = self.missing().pop().filter(|_| self.aborted.is_none()) else { return };
        let mut earlier = self.batches.range(..last_gap.start);
        let Some((&first, _)) = earlier.find(|(_, batch)| batch.header().is_transactional()) else { return };
        let undecided = first..last_gap.end;
        self.batches.retain(|offset, _| !undecided.contains(offset));
        self.gaps.retain(|gap| gap.end <= first);
        self.gaps.push(undecided);
    }

    fn close_gap(&mut self, found: Range<Offset>) {
        let around = |gap: &Range<Offset>| [gap.start..gap.end.min(found.start), gap.start.max(found.end)..gap.end];
        self.gaps = self.gaps.iter().flat_map(around).filter(|gap| !gap.is_empty()).collect();
    }

    fn epoch_of(&self, offset: Offset) -> LeaderEpoch {
        let entry = self.epochs.iter().rfind(|entry| entry.start <= offset);
        entry.map_or(LeaderEpoch::NONE, |entry| LeaderEpoch(entry.epoch))
    }

    fn is_valid(&self, batch: &RecordBatch) -> bool {
        batch.header().has_sane_offsets()
            && self.offsets().contains(&batch.last_offset())
            && batch.header().partition_leader_epoch == self.epoch_of(batch.last_offset())
            && batch.crc_is_valid()
    }

    /// Keeps the valid batches of the corrupt piece.
    fn salvage(&mut self, bytes: &Bytes) {
        let (mut position, mut valid_end) = (0, 0);
        let mut expected = self.entry.start;
        while position < bytes.len() {
            let Some(batch) = self.batch_at(bytes, position, expected) else {
                // Skips the whole batch if its size is confirmed, because a bytewise search could mistake a record's
                // value for a batch.
                position += confirmed_size(&bytes[position..]).unwrap_or(1);
                continue;
            };
            // The offsets between adjacent batches were unused.
            let from = if position == valid_end { expected } else { batch.base_offset() };
            expected = batch.header().next_offset();
            self.close_gap(from..expected);
            position += batch.size_in_bytes();
            valid_end = position;
            self.batches.insert(batch.base_offset(), batch);
        }
    }

    /// The valid batch at `position`, if any. The checksum does not cover a batch's base offset, so the offset must be
    /// consistent with an adjacent batch.
    fn batch_at(&self, bytes: &Bytes, position: usize, expected: Offset) -> Option<RecordBatch> {
        let header = BatchHeader::parse(&bytes[position..]).ok()?;
        let end = position.checked_add(header.size_in_bytes())?;
        let following = BatchHeader::parse(bytes.get(end..)?).map_or(self.entry.end, |next| next.base_offset);
        let batch = RecordBatch::parse(bytes.slice(position..end)).ok().filter(|batch| self.is_valid(batch))?;
        let is_in_order = match header.base_offset < expected {
            true => position == 0 && header.next_offset() == following,
            false => header.base_offset == expected || header.next_offset() <= following,
        };
        is_in_order.then_some(batch)
    }

    /// Returns the transactions that the batches abort, and the first offset of each open transaction by producer ID.
    pub(crate) fn replay_transactions(&self) -> (Vec<Aborted>, BTreeMap<i64, Offset>) {
        let (mut aborted, mut open) = (Vec::new(), BTreeMap::new());
        for (&offset, batch) in self.batches.iter().filter(|(_, batch)| batch.header().is_transactional()) {
            let producer_id = batch.header().producer_id.0;
            if !batch.is_control() {
                open.entry(producer_id).or_insert(offset);
                continue;
            }
            let first_offset = open.remove(&producer_id).unwrap_or(offset);
            if is_abort_marker(batch) {
                aborted.push(Aborted { producer_id, first_offset, last_offset: offset });
            }
        }
        (aborted, open)
    }

    /// The batches of the replacement, which has the same end offset as the corrupt object. Lost abort markers are
    /// recreated, because consumers would otherwise drop the next transactions of the same producers.
    pub(crate) fn chunks(&self) -> Vec<Bytes> {
        let by_last_offset = self.batches.values().map(|batch| (batch.last_offset(), batch.clone().into_bytes()));
        let mut chunks: BTreeMap<Offset, Bytes> = by_last_offset.collect();
        let is_lost = |aborted: &&Aborted| self.gaps.iter().any(|gap| gap.contains(&aborted.last_offset));
        for &Aborted { producer_id, last_offset, .. } in self.aborted.iter().flatten().filter(is_lost) {
            let marker =
                end_transaction_marker(ProducerId(producer_id), ProducerEpoch(0), false, 0, self.entry.max_timestamp);
            let mut marker = BytesMut::from(&marker[..]);
            patch_base_offset_and_epoch(&mut marker, last_offset, self.epoch_of(last_offset));
            chunks.insert(last_offset, marker.freeze());
        }
        let last = self.entry.end - 1;
        chunks.entry(last).or_insert_with(|| filler_batch(last, self.epoch_of(last)));
        chunks.into_values().collect()
    }
}
