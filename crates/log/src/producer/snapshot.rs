//! Kafka's producer snapshot format, version 1. A file holds the version, a CRC-32C of the remaining bytes, and an
//! array of entries. Kafka writes one entry per producer, which describes the producer's last batch.
//!
//! Raftsman writes one entry for each of a producer's last five batches, oldest first, because a client may retry all
//! five in-flight requests after a leader restart. Kafka still reads these files correctly, because it uses the last
//! entry of each producer id.
//!
//! The producers are stored in eviction order, least recently active first. The order could not be rebuilt from the
//! offsets, because the entry of a producer without batches has no offset.

use raftsman_records::crc32c;
use raftsman_types::{Offset, ProducerEpoch, ProducerId};

use super::entry::{AppendedBatch, ProducerEntry};
use super::state::ProducerState;
use super::unreplicated::UnreplicatedTransactions;

const VERSION: i16 = 1;
const HEADER_BYTES: usize = 10;
const ENTRY_BYTES: usize = 46;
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

/// The content of a snapshot file.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ProducerSnapshot {
    pub(crate) producers: ProducerState,
    /// The length and CRC of the transaction index of the segment that ends at this snapshot. `None` in snapshots
    /// written by Kafka.
    pub(crate) seal: Option<TransactionSeal>,
}

pub(crate) fn encode_snapshot(state: &ProducerState, offset: Offset, seal: TransactionSeal) -> Vec<u8> {
    let none = [AppendedBatch { last_sequence: -1, last_offset: -1, offset_delta: 0 }];
    let entries = state.entries();
    let batches_of = |entry: &ProducerEntry| entry.batches.len().max(1);
    let count: usize = entries.iter().map(|(_, entry)| batches_of(entry)).sum();
    let mut bytes = Vec::with_capacity(HEADER_BYTES + count * ENTRY_BYTES + TRAILER_BYTES);
    bytes.extend_from_slice(&VERSION.to_be_bytes());
    bytes.extend_from_slice(&[0; 4]);
    bytes.extend_from_slice(&(count as i32).to_be_bytes());
    let each_batch = entries.iter().flat_map(|(id, entry)| {
        let batches = if entry.batches.is_empty() { &none[..] } else { &entry.batches };
        batches.iter().map(move |batch| (id, entry, batch))
    });
    for (id, entry, batch) in each_batch {
        bytes.extend_from_slice(&id.0.to_be_bytes());
        bytes.extend_from_slice(&entry.epoch.0.to_be_bytes());
        bytes.extend_from_slice(&batch.last_sequence.to_be_bytes());
        bytes.extend_from_slice(&batch.last_offset.to_be_bytes());
        bytes.extend_from_slice(&batch.offset_delta.to_be_bytes());
        bytes.extend_from_slice(&entry.last_timestamp.to_be_bytes());
        bytes.extend_from_slice(&entry.coordinator_epoch.to_be_bytes());
        bytes.extend_from_slice(&entry.transaction_start.to_be_bytes());
    }
    bytes.extend_from_slice(&offset.to_be_bytes());
    bytes.extend_from_slice(&seal.length.to_be_bytes());
    bytes.extend_from_slice(&seal.crc.to_be_bytes());
    for (first_offset, marker) in state.unreplicated.entries() {
        bytes.extend_from_slice(&first_offset.to_be_bytes());
        bytes.extend_from_slice(&marker.to_be_bytes());
    }
    let crc = crc32c(&bytes[6..]);
    bytes[2..6].copy_from_slice(&crc.to_be_bytes());
    bytes
}

/// Removes Raftsman's trailer from an encoded snapshot and updates its CRC. Returns `None` if the snapshot has no
/// trailer or is invalid.
pub(crate) fn without_trailer(bytes: &[u8]) -> Option<Vec<u8>> {
    let (_, trailer) = parts(bytes).ok().filter(|(_, trailer)| !trailer.is_empty())?;
    let mut bytes = bytes[..bytes.len() - trailer.len()].to_vec();
    let crc = crc32c(&bytes[6..]);
    bytes[2..6].copy_from_slice(&crc.to_be_bytes());
    Some(bytes)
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
pub(crate) fn decode_snapshot(bytes: &[u8], offset: Offset) -> Result<ProducerSnapshot, &'static str> {
    let (entries, trailer) = parts(bytes)?;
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
    let entries = entries.iter().map(|entry| decode_entry(entry, offset));
    let entries: Vec<_> = entries.collect::<Option<_>>().ok_or("it has batches that cannot be below its offset")?;
    let mut producers = ProducerState::from_batches(entries.into_iter());
    producers.unreplicated = unreplicated;
    Ok(ProducerSnapshot { producers, seal })
}

fn decode_unreplicated(bytes: &[u8], offset: Offset) -> Result<UnreplicatedTransactions, &'static str> {
    let (entries, []) = bytes.as_chunks::<TRANSACTION_BYTES>() else {
        return Err("its count does not match its length");
    };
    let field = |entry: &[u8; TRANSACTION_BYTES], at: usize| i64::from_be_bytes(std::array::from_fn(|i| entry[at + i]));
    let entries = entries.iter().map(|entry| (field(entry, 0), field(entry, 8))).collect();
    UnreplicatedTransactions::restore(entries, offset).ok_or("it has transactions that cannot be below its offset")
}

/// Returns the entries of a producer snapshot.
///
/// # Errors
/// The reason why the file is invalid.
pub fn snapshot_entries(bytes: &[u8]) -> Result<Vec<SnapshotEntry>, &'static str> {
    parts(bytes).map(|(entries, _)| entries)
}

/// Validates a snapshot and splits it into its entries and its trailer.
fn parts(bytes: &[u8]) -> Result<(Vec<SnapshotEntry>, &[u8]), &'static str> {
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
    let (entries, _) = entries.as_chunks::<ENTRY_BYTES>();
    Ok((entries.iter().map(SnapshotEntry::decode).collect(), trailer))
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
}

/// Converts a stored entry into producer state. Returns `None` if the entry's batch or transaction is not below the
/// snapshot's offset `upto`, which means that the file belongs to another log.
fn decode_entry(raw: &SnapshotEntry, upto: Offset) -> Option<(ProducerId, ProducerEntry)> {
    let SnapshotEntry { last_sequence, last_offset, offset_delta, .. } = *raw;
    let batch = AppendedBatch { last_sequence, last_offset, offset_delta };
    let entry = ProducerEntry {
        coordinator_epoch: raw.coordinator_epoch,
        last_timestamp: raw.timestamp,
        transaction_start: raw.current_transaction_first_offset,
        last_marker: if raw.coordinator_epoch >= 0 { upto - 1 } else { -1 },
        batches: if last_offset >= 0 { vec![batch] } else { Vec::new() },
        ..ProducerEntry::new(raw.producer_epoch)
    };
    let is_below = last_offset < upto && entry.transaction_start < upto;
    let is_whole = last_offset < 0 || (0..=last_offset).contains(&i64::from(offset_delta));
    (is_below && is_whole).then_some((raw.producer_id, entry))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn snapshot_of(last_offset: Offset, offset_delta: i32, transaction_start: Offset) -> Vec<u8> {
        let entry = ProducerEntry {
            transaction_start,
            batches: vec![AppendedBatch { last_sequence: 4, last_offset, offset_delta }],
            ..ProducerEntry::new(ProducerEpoch(0))
        };
        let seal = TransactionSeal { length: 34, crc: 5 };
        encode_snapshot(&ProducerState::from_batches([(ProducerId(7), entry)].into_iter()), 10, seal)
    }

    #[test]
    fn a_snapshot_has_only_batches_below_its_offset() {
        assert!(decode_snapshot(&snapshot_of(9, 4, -1), 10).is_ok());
        assert!(decode_snapshot(&snapshot_of(9, 4, 5), 10).is_ok());
        for (last_offset, offset_delta, transaction_start) in
            [(10, 4, -1), (9, 4, 10), (9, 4, i64::MAX), (9, -1, -1), (9, 10, -1), (i64::MAX, i32::MIN, -1)]
        {
            let bytes = snapshot_of(last_offset, offset_delta, transaction_start);
            assert!(decode_snapshot(&bytes, 10).is_err(), "{last_offset} {offset_delta} {transaction_start}");
        }
    }

    #[test]
    fn a_snapshot_has_the_transactions_that_ended_above_the_high_watermark() {
        let mut state = ProducerState::default();
        state.unreplicated.push(3, 5);
        state.unreplicated.push(1, 9);
        let bytes = encode_snapshot(&state, 10, TransactionSeal::default());
        assert_eq!(decode_snapshot(&bytes, 10).expect("whole").producers, state);
        for (first_offset, marker) in [(0, 10), (9, 9), (-1, 9), (4, 5)] {
            let mut state = state.clone();
            state.unreplicated.push(first_offset, marker);
            let bytes = encode_snapshot(&state, 10, TransactionSeal::default());
            assert!(decode_snapshot(&bytes, 10).is_err(), "{first_offset} {marker}");
        }
    }

    #[test]
    fn a_renamed_snapshot_is_detected_unless_kafka_wrote_it() {
        let ours = snapshot_of(9, 4, -1);
        assert_eq!(decode_snapshot(&ours, 11), Err("it belongs to another offset"));
        let mut kafkas = ours[..ours.len() - TRAILER_BYTES].to_vec();
        let crc = crc32c(&kafkas[6..]);
        kafkas[2..6].copy_from_slice(&crc.to_be_bytes());
        let (kafkas_says, we_say) =
            (decode_snapshot(&kafkas, 11).expect("whole"), decode_snapshot(&ours, 10).expect("whole"));
        assert_eq!(kafkas_says.producers, we_say.producers);
        assert_eq!((kafkas_says.seal, we_say.seal), (None, Some(TransactionSeal { length: 34, crc: 5 })));
        kafkas.push(0);
        let crc = crc32c(&kafkas[6..]);
        kafkas[2..6].copy_from_slice(&crc.to_be_bytes());
        assert_eq!(decode_snapshot(&kafkas, 11), Err("its count does not match its length"));
    }
}
