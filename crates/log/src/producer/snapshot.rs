//! Kafka's producer snapshot format, version 1. A file holds the version, a CRC-32C of the remaining bytes, and an
//! array of entries. Kafka writes one entry per producer, which describes the producer's last batch.
//!
//! Raftsman writes one entry for each of a producer's last five batches, oldest first, because a client may retry all
//! five in-flight requests after a leader restart. Kafka still reads these files correctly, because it uses the last
//! entry of each producer id.
//!
//! The producers are stored least recently active first. Where the time of their last write changes, a time entry
//! precedes the producer's entries. It has [`TIME_ENTRY`] as its last offset, and the two halves of the time as its
//! sequence number and offset delta. Kafka and releases before 0.5.0 read it as an entry without a batch, which the next
//! entry replaces. Those releases would reject a longer trailer.

use std::collections::BTreeMap;

use raftsman_records::crc32c;
use raftsman_types::{Offset, ProducerEpoch, ProducerId};

use super::age::Backlog;
use super::budget::RETRY_WINDOW_MS;
use super::entry::{AppendedBatch, BATCHES_PER_PRODUCER, ProducerEntry};
use super::state::ProducerState;
use super::unreplicated::UnreplicatedTransactions;
use crate::atomic_file::MAX_SMALL_FILE_BYTES;

const VERSION: i16 = 1;
const HEADER_BYTES: usize = 10;
pub(super) const ENTRY_BYTES: usize = 46;
const TIME_ENTRY: Offset = -2;
/// A snapshot has up to this many of the most recent producers, however long they have been idle.
const MAX_IDLE_PRODUCERS: usize = 10_000;
/// With the producers that can still retry, it has up to this many. That keeps it below the size that can be read.
const MAX_PRODUCERS: usize = 500_000;
const _: () = assert!(MAX_PRODUCERS * (BATCHES_PER_PRODUCER + 1) * ENTRY_BYTES < MAX_SMALL_FILE_BYTES as usize / 3 * 2);
/// The size of the fixed part of the trailer that Raftsman adds after the producer entries. The snapshot's CRC covers
/// the trailer, and Kafka ignores the trailer.
///
/// The fixed part holds the snapshot's offset, to detect a renamed file, and a [`TransactionSeal`]. It is followed by
/// the first offset and marker offset of each transaction that ended at or above the high watermark.
const TRAILER_BYTES: usize = 16;
const TRANSACTION_BYTES: usize = 16;

/// The length and CRC-32C of a segment's `.txnindex`, which has no checksum of its own. They are stored in the producer
/// snapshot at the segment's end, to detect a corrupt index. The length is 0 if there is no file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct TransactionSeal {
    pub(crate) length: u32,
    pub(crate) crc: u32,
}

impl TransactionSeal {
    pub(crate) fn of(content: &[u8]) -> TransactionSeal {
        match content.is_empty() {
            true => TransactionSeal::default(),
            false => TransactionSeal { length: content.len() as u32, crc: crc32c(content) },
        }
    }
}

/// A valid snapshot file. Its producers stay encoded, because they may not all fit into the budget.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ProducerSnapshot {
    bytes: Vec<u8>,
    entry_count: usize,
    unreplicated: UnreplicatedTransactions,
    pub(crate) offset: Offset,
    /// The length and CRC of the transaction index of the segment that ends at this snapshot. `None` in snapshots
    /// written by Kafka.
    pub(crate) seal: Option<TransactionSeal>,
}

impl ProducerSnapshot {
    fn entries(&self) -> impl Iterator<Item = SnapshotEntry> {
        self.bytes[HEADER_BYTES..].as_chunks().0.iter().take(self.entry_count).map(SnapshotEntry::decode)
    }

    /// Whether it has producers that Kafka or a release before 0.5.0 has stored.
    pub(crate) fn lacks_times(&self) -> bool {
        self.entries().next().is_some_and(|first| first.time().is_none())
    }

    /// Replaces `state`. If the snapshot lacks times, they are estimated up to `written_by` (ms since 1970).
    pub(crate) fn load_into(self, state: &mut ProducerState, written_by: i64) {
        state.clear();
        let backlog = Backlog { offsets: 0..self.offset, written_by };
        let (mut time, mut active_at) = (None, -1);
        for stored in self.entries() {
            if stored.time().is_some() {
                time = stored.time();
                continue;
            }
            let entry = stored.to_producer(self.offset);
            // A producer without batches has no offset, so it gets that of the preceding entry.
            active_at = entry.last_data_offset().unwrap_or(active_at);
            let written_at = time.unwrap_or_else(|| backlog.estimate(active_at, stored.timestamp));
            state.restore(stored.producer_id, ProducerEntry { written_at, active_at, ..entry });
        }
        state.unreplicated = self.unreplicated;
    }

    /// Returns the producers that have an open transaction.
    pub(crate) fn in_transactions(&self) -> ProducerState {
        let open = self.entries().filter(|stored| stored.current_transaction_first_offset >= 0);
        ProducerState::of(open.map(|stored| (stored.producer_id, stored.to_producer(self.offset))))
    }

    /// Whether a producer in `state` has a later batch than in this snapshot.
    pub(crate) fn lacks_batches_of(&self, state: &ProducerState) -> bool {
        let stored: BTreeMap<_, _> = self.entries().map(|stored| (stored.producer_id, stored.last_offset)).collect();
        state.entries().iter().any(|(id, entry)| entry.last_data_offset() > stored.get(id).copied())
    }

    /// Returns the file's content with another seal.
    pub(crate) fn resealed(mut self, seal: TransactionSeal) -> Vec<u8> {
        self.bytes.truncate(HEADER_BYTES + self.entry_count * ENTRY_BYTES);
        push_trailer(&mut self.bytes, self.offset, seal, &self.unreplicated);
        finish(self.bytes, self.entry_count)
    }
}

pub(crate) fn encode_snapshot(state: &ProducerState, offset: Offset, seal: TransactionSeal) -> Vec<u8> {
    let none = [AppendedBatch { last_sequence: -1, last_offset: -1, offset_delta: 0 }];
    let mut entries = state.entries();
    let newest = entries.last().map_or(0, |(_, entry)| entry.written_at);
    let mut newer = entries.len();
    entries.retain(|(_, entry)| {
        newer -= 1;
        is_stored(entry, newer, newest)
    });
    let contemporaries = || entries.chunk_by(|(_, a), (_, b)| a.written_at == b.written_at);
    let count = contemporaries().count() + entries.iter().map(|(_, entry)| entry.batches.len().max(1)).sum::<usize>();
    let trailer_bytes = TRAILER_BYTES + state.unreplicated.entries().count() * TRANSACTION_BYTES;
    let mut bytes = Vec::with_capacity(HEADER_BYTES + count * ENTRY_BYTES + trailer_bytes);
    bytes.resize(HEADER_BYTES, 0);
    for (index, (id, entry)) in contemporaries().flat_map(|group| group.iter().enumerate()) {
        if index == 0 {
            let (last_sequence, offset_delta) = ((entry.written_at >> 32) as i32, entry.written_at as i32);
            push_entry(&mut bytes, *id, entry, &AppendedBatch { last_sequence, last_offset: TIME_ENTRY, offset_delta });
        }
        let batches = if entry.batches.is_empty() { &none[..] } else { &entry.batches };
        batches.iter().for_each(|batch| push_entry(&mut bytes, *id, entry, batch));
    }
    push_trailer(&mut bytes, offset, seal, &state.unreplicated);
    finish(bytes, count)
}

/// Each segment has a snapshot, so the idle producers that fit into memory could take more space than the records.
/// `newer` producers have written after this one, the last of them at `newest`.
fn is_stored(entry: &ProducerEntry, newer: usize, newest: i64) -> bool {
    let can_retry = newest.saturating_sub(entry.written_at) < RETRY_WINDOW_MS;
    entry.transaction_start >= 0 || newer < if can_retry { MAX_PRODUCERS } else { MAX_IDLE_PRODUCERS }
}

fn push_entry(bytes: &mut Vec<u8>, id: ProducerId, entry: &ProducerEntry, batch: &AppendedBatch) {
    bytes.extend_from_slice(&id.0.to_be_bytes());
    bytes.extend_from_slice(&entry.epoch.0.to_be_bytes());
    bytes.extend_from_slice(&batch.last_sequence.to_be_bytes());
    bytes.extend_from_slice(&batch.last_offset.to_be_bytes());
    bytes.extend_from_slice(&batch.offset_delta.to_be_bytes());
    bytes.extend_from_slice(&entry.last_timestamp.to_be_bytes());
    bytes.extend_from_slice(&entry.coordinator_epoch.to_be_bytes());
    bytes.extend_from_slice(&entry.transaction_start.to_be_bytes());
}

fn push_trailer(bytes: &mut Vec<u8>, offset: Offset, seal: TransactionSeal, unreplicated: &UnreplicatedTransactions) {
    bytes.extend_from_slice(&offset.to_be_bytes());
    bytes.extend_from_slice(&seal.length.to_be_bytes());
    bytes.extend_from_slice(&seal.crc.to_be_bytes());
    for (first_offset, marker) in unreplicated.entries() {
        bytes.extend_from_slice(&first_offset.to_be_bytes());
        bytes.extend_from_slice(&marker.to_be_bytes());
    }
}

/// Fills in the header.
fn finish(mut bytes: Vec<u8>, entry_count: usize) -> Vec<u8> {
    bytes[..2].copy_from_slice(&VERSION.to_be_bytes());
    bytes[6..HEADER_BYTES].copy_from_slice(&(entry_count as i32).to_be_bytes());
    let crc = crc32c(&bytes[6..]);
    bytes[2..6].copy_from_slice(&crc.to_be_bytes());
    bytes
}

/// Removes Raftsman's trailer and time entries from an encoded snapshot. Returns `None` if the snapshot has no trailer
/// or is invalid.
pub(crate) fn without_trailer(bytes: &[u8]) -> Option<Vec<u8>> {
    let (entries, _) = parts(bytes).ok().filter(|(_, trailer)| !trailer.is_empty())?;
    let mut bytes = vec![0; HEADER_BYTES];
    bytes.extend(entries.iter().filter(|entry| SnapshotEntry::decode(entry).time().is_none()).flatten());
    let count = (bytes.len() - HEADER_BYTES) / ENTRY_BYTES;
    Some(finish(bytes, count))
}

/// An entry of a producer snapshot as stored: a producer and one of its batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SnapshotEntry {
    pub producer_id: ProducerId,
    pub producer_epoch: ProducerEpoch,
    /// The sequence number of the batch's last record; -1 if there is no batch.
    pub last_sequence: i32,
    /// The offset of the batch's last record; -1 if there is no batch.
    pub last_offset: Offset,
    /// Difference between the offsets of the batch's last and first record.
    pub offset_delta: i32,
    /// When the producer was last active, ms since 1970.
    pub timestamp: i64,
    /// Epoch of the coordinator that wrote the last transaction marker; -1 if there is none.
    pub coordinator_epoch: i32,
    /// First offset of the open transaction; -1 if there is none.
    pub current_transaction_first_offset: Offset,
}

/// Decodes a snapshot taken at `offset`, or returns why it is invalid.
pub(crate) fn decode_snapshot(bytes: Vec<u8>, offset: Offset) -> Result<ProducerSnapshot, &'static str> {
    let (entries, trailer) = parts(&bytes)?;
    let (seal, unreplicated) = match trailer.split_first_chunk::<TRAILER_BYTES>() {
        Some(([a, b, c, d, e, f, g, h, length @ .., i, j, k, l], rest)) => {
            if Offset::from_be_bytes([*a, *b, *c, *d, *e, *f, *g, *h]) != offset {
                return Err("it belongs to another offset");
            }
            let length = u32::from_be_bytes(*length);
            let crc = u32::from_be_bytes([*i, *j, *k, *l]);
            (Some(TransactionSeal { length, crc }), decode_unreplicated(rest, offset)?)
        }
        None if trailer.is_empty() => (None, UnreplicatedTransactions::default()),
        None => return Err("its count does not match its length"),
    };
    if !entries.iter().all(|entry| SnapshotEntry::decode(entry).is_below(offset)) {
        return Err("it has batches that cannot be below its offset");
    }
    Ok(ProducerSnapshot { entry_count: entries.len(), bytes, unreplicated, offset, seal })
}

fn decode_unreplicated(bytes: &[u8], offset: Offset) -> Result<UnreplicatedTransactions, &'static str> {
    let (entries, []) = bytes.as_chunks::<TRANSACTION_BYTES>() else {
        return Err("its count does not match its length");
    };
    let field = |entry: &[u8; TRANSACTION_BYTES], at: usize| i64::from_be_bytes(std::array::from_fn(|i| entry[at + i]));
    let entries = entries.iter().map(|entry| (field(entry, 0), field(entry, 8))).collect();
    UnreplicatedTransactions::restore(entries, offset).ok_or("it has transactions that cannot be below its offset")
}

/// Returns the entries of a producer snapshot as Kafka reads them, including the time entries.
///
/// # Errors
/// The reason why the file is invalid.
pub fn snapshot_entries(bytes: &[u8]) -> Result<Vec<SnapshotEntry>, &'static str> {
    Ok(parts(bytes)?.0.iter().map(SnapshotEntry::decode).collect())
}

/// Validates a snapshot and splits it into its entries and its trailer.
fn parts(bytes: &[u8]) -> Result<(&[[u8; ENTRY_BYTES]], &[u8]), &'static str> {
    let (header, rest) = bytes.split_first_chunk::<HEADER_BYTES>().ok_or("it is truncated")?;
    if i16::from_be_bytes([header[0], header[1]]) != VERSION {
        return Err("its version is not 1");
    }
    if u32::from_be_bytes([header[2], header[3], header[4], header[5]]) != crc32c(&bytes[6..]) {
        return Err("its CRC does not match");
    }
    let count = i32::from_be_bytes([header[6], header[7], header[8], header[9]]);
    let length = usize::try_from(count).ok().and_then(|count| count.checked_mul(ENTRY_BYTES));
    let split = length.and_then(|length| rest.split_at_checked(length));
    let (entries, trailer) = split.ok_or("its count does not match its length")?;
    Ok((entries.as_chunks().0, trailer))
}

impl SnapshotEntry {
    fn decode(bytes: &[u8; ENTRY_BYTES]) -> SnapshotEntry {
        fn at<const N: usize>(bytes: &[u8; ENTRY_BYTES], from: usize) -> [u8; N] {
            std::array::from_fn(|i| bytes[from + i])
        }
        SnapshotEntry {
            producer_id: ProducerId(i64::from_be_bytes(at(bytes, 0))),
            producer_epoch: ProducerEpoch(i16::from_be_bytes(at(bytes, 8))),
            last_sequence: i32::from_be_bytes(at(bytes, 10)),
            last_offset: i64::from_be_bytes(at(bytes, 14)),
            offset_delta: i32::from_be_bytes(at(bytes, 22)),
            timestamp: i64::from_be_bytes(at(bytes, 26)),
            coordinator_epoch: i32::from_be_bytes(at(bytes, 34)),
            current_transaction_first_offset: i64::from_be_bytes(at(bytes, 38)),
        }
    }

    /// Returns the time, if this is a time entry.
    fn time(&self) -> Option<i64> {
        let time = (i64::from(self.last_sequence) << 32) | i64::from(self.offset_delta as u32);
        (self.last_offset == TIME_ENTRY).then_some(time)
    }

    /// Whether the batch and the transaction are below the snapshot's offset. If not, the file belongs to another log.
    fn is_below(&self, upto: Offset) -> bool {
        let is_whole = self.last_offset < 0 || (0..=self.last_offset).contains(&i64::from(self.offset_delta));
        is_whole && self.last_offset < upto && self.current_transaction_first_offset < upto
    }

    fn to_producer(self, upto: Offset) -> ProducerEntry {
        let SnapshotEntry { last_sequence, last_offset, offset_delta, .. } = self;
        let batch = AppendedBatch { last_sequence, last_offset, offset_delta };
        ProducerEntry {
            coordinator_epoch: self.coordinator_epoch,
            last_timestamp: self.timestamp,
            transaction_start: self.current_transaction_first_offset,
            last_marker: if self.coordinator_epoch >= 0 { upto - 1 } else { -1 },
            batches: if last_offset >= 0 { vec![batch] } else { Vec::new() },
            ..ProducerEntry::new(self.producer_epoch)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WRITTEN_AT: i64 = 0x1a2_8000_0001;

    fn snapshot_of(last_offset: Offset, offset_delta: i32, transaction_start: Offset) -> Vec<u8> {
        let entry = ProducerEntry {
            transaction_start,
            written_at: WRITTEN_AT,
            batches: vec![AppendedBatch { last_sequence: 4, last_offset, offset_delta }],
            ..ProducerEntry::new(ProducerEpoch(0))
        };
        let seal = TransactionSeal { length: 34, crc: 5 };
        encode_snapshot(&ProducerState::of([(ProducerId(7), entry)].into_iter()), 10, seal)
    }

    #[test]
    fn a_snapshot_has_only_batches_below_its_offset() {
        assert!(decode_snapshot(snapshot_of(9, 4, -1), 10).is_ok());
        assert!(decode_snapshot(snapshot_of(9, 4, 5), 10).is_ok());
        for (last_offset, offset_delta, transaction_start) in
            [(10, 4, -1), (9, 4, 10), (9, 4, i64::MAX), (9, -1, -1), (9, 10, -1), (i64::MAX, i32::MIN, -1)]
        {
            let bytes = snapshot_of(last_offset, offset_delta, transaction_start);
            assert!(decode_snapshot(bytes, 10).is_err(), "{last_offset} {offset_delta} {transaction_start}");
        }
    }

    #[test]
    fn a_snapshot_has_the_transactions_that_ended_above_the_high_watermark() {
        let mut state = ProducerState::default();
        state.unreplicated.push(3, 5);
        state.unreplicated.push(1, 9);
        let bytes = encode_snapshot(&state, 10, TransactionSeal::default());
        assert_eq!(decode_snapshot(bytes, 10).expect("whole").unreplicated, state.unreplicated);
        for (first_offset, marker) in [(0, 10), (9, 9), (-1, 9), (4, 5)] {
            let unreplicated = state.unreplicated.clone();
            let mut state = ProducerState::default();
            state.unreplicated = unreplicated;
            state.unreplicated.push(first_offset, marker);
            let bytes = encode_snapshot(&state, 10, TransactionSeal::default());
            assert!(decode_snapshot(bytes, 10).is_err(), "{first_offset} {marker}");
        }
    }

    #[test]
    fn a_time_entry_dates_its_producer_and_looks_like_an_entry_without_a_batch() {
        let load = |bytes| {
            let mut state = ProducerState::default();
            decode_snapshot(bytes, 10).expect("whole").load_into(&mut state, 77);
            state.get(ProducerId(7)).expect("stored")
        };
        let ours = snapshot_of(9, 4, 5);
        let kafkas = without_trailer(&ours).expect("ours");
        assert_eq!(kafkas.len(), HEADER_BYTES + ENTRY_BYTES);
        assert_eq!(snapshot_entries(&ours).expect("whole")[1..], snapshot_entries(&kafkas).expect("whole"));
        assert_eq!((load(ours.clone()).written_at, load(kafkas).written_at), (WRITTEN_AT, 77));
        let snapshot = decode_snapshot(ours.clone(), 10).expect("whole");
        let unaware = ProducerState::of(snapshot.entries().map(|it| (it.producer_id, it.to_producer(10))));
        assert_eq!(unaware.get(ProducerId(7)).expect("stored").batches, load(ours).batches);
    }

    #[test]
    fn a_snapshot_limits_its_producers_but_has_every_open_transaction() {
        let entry = |written_at, transaction_start| ProducerEntry {
            written_at,
            transaction_start,
            ..ProducerEntry::new(ProducerEpoch(0))
        };
        for (interval_ms, expected) in [(1, 10_100), (1000, MAX_IDLE_PRODUCERS + 1)] {
            let producers =
                (0..10_100).map(|id| (ProducerId(id), entry(id * interval_ms, if id == 0 { 3 } else { -1 })));
            let bytes = encode_snapshot(&ProducerState::of(producers), 10, TransactionSeal::default());
            let bytes = without_trailer(&bytes).expect("ours");
            let ids = Vec::from_iter(snapshot_entries(&bytes).expect("whole").iter().map(|it| it.producer_id.0));
            assert_eq!((ids.len(), ids.first(), ids.last()), (expected, Some(&0), Some(&10_099)));
        }
        assert!(is_stored(&entry(0, -1), MAX_PRODUCERS - 1, 0) && !is_stored(&entry(0, -1), MAX_PRODUCERS, 0));
    }

    #[test]
    fn a_renamed_snapshot_is_detected_unless_kafka_wrote_it() {
        let ours = snapshot_of(9, 4, -1);
        assert_eq!(decode_snapshot(ours.clone(), 11), Err("it belongs to another offset"));
        let mut kafkas = ours[..ours.len() - TRAILER_BYTES].to_vec();
        let crc = crc32c(&kafkas[6..]);
        kafkas[2..6].copy_from_slice(&crc.to_be_bytes());
        let (kafkas_says, we_say) =
            (decode_snapshot(kafkas.clone(), 11).expect("whole"), decode_snapshot(ours.clone(), 10).expect("whole"));
        assert!(kafkas_says.entries().eq(we_say.entries()));
        assert_eq!((kafkas_says.seal, we_say.seal), (None, Some(TransactionSeal { length: 34, crc: 5 })));
        kafkas.push(0);
        let crc = crc32c(&kafkas[6..]);
        kafkas[2..6].copy_from_slice(&crc.to_be_bytes());
        assert_eq!(decode_snapshot(kafkas.clone(), 11), Err("its count does not match its length"));
    }
}
