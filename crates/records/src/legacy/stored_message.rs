use bytes::{Buf, Bytes, BytesMut};
use raftsman_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

use super::message::LegacyMessage;
use crate::builder::{put_record, seal_batch};
use crate::compression::{Compression, compress, decompress_legacy};
use crate::error::BatchError;
use crate::header::{BatchHeader, LEGACY_LOG_APPEND_TIME_BIT, MAGIC_V2, NO_SEQUENCE};

/// The most that a stored wrapper may decompress to. It is higher than the limit for producers,
/// because Kafka has accepted the wrapper without any.
const MAX_STORED_BYTES: usize = 256 << 20;

/// An entry of a log from before Kafka 0.11, as stored: a record, or a wrapper with compressed
/// ones. It may be corrupt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredMessage {
    /// For a wrapper, this is the offset of its last record.
    pub offset: Offset,
    /// The format, 0 or 1.
    pub magic: i8,
    /// Milliseconds since 1970; -1 in format 0, which has no timestamps.
    pub timestamp: i64,
    /// Whether the broker set the timestamp (format 1, KIP-32).
    pub is_log_append_time: bool,
    /// The codec of a wrapper, or its number if that is unknown.
    pub codec: Result<Compression, u8>,
    /// The stored CRC-32.
    pub crc: u32,
    /// Whether the stored CRC matches the content.
    pub crc_is_valid: bool,
    pub key: Option<Bytes>,
    /// The value; for a wrapper, its compressed messages.
    pub value: Option<Bytes>,
    /// Size of the entry, including offset and length field.
    pub size_in_bytes: usize,
}

impl StoredMessage {
    /// Parses the entry at the start of `bytes`, which must be complete. Its CRC may be wrong.
    ///
    /// # Errors
    /// The field that no message of these formats can have.
    pub fn parse(bytes: &Bytes) -> Result<StoredMessage, BatchError> {
        let (message, size_in_bytes, crcs) = LegacyMessage::parse_unchecked(bytes)?;
        let (is_log_append_time, codec) = (message.is_log_append_time(), message.codec_id());
        let LegacyMessage { offset, magic, timestamp, key, value, .. } = message;
        Ok(StoredMessage {
            offset,
            magic,
            timestamp,
            is_log_append_time,
            codec: Compression::from_id(codec).ok_or(codec),
            crc: crcs.stored,
            crc_is_valid: crcs.stored == crcs.computed,
            key,
            value,
            size_in_bytes,
        })
    }

    /// The records with their offsets in the log: the entry itself, or the content of a wrapper,
    /// decompressed to at most `max_decompressed_bytes`.
    ///
    /// # Errors
    /// The content of the wrapper is corrupt, or not possible in its format.
    pub fn records(&self, max_decompressed_bytes: usize) -> Result<Vec<StoredMessage>, BatchError> {
        let malformed = |what| BatchError::MalformedRecord { base_offset: self.offset, index: 0, what };
        let codec = self.codec.map_err(BatchError::UnknownCodec)?;
        if codec == Compression::None {
            return Ok(vec![self.clone()]);
        }
        if codec == Compression::Zstd {
            // zstd is newer than these formats (KIP-110).
            return Err(BatchError::UnknownCodec(codec.id()));
        }
        let packed = self.value.as_ref().ok_or_else(|| malformed("an empty wrapper message"))?;
        let mut rest = decompress_legacy(codec, self.magic, packed, max_decompressed_bytes)?;
        let mut records = Vec::new();
        while !rest.is_empty() {
            let record = StoredMessage::parse(&rest)?;
            if record.codec != Ok(Compression::None) {
                return Err(malformed("a wrapper within a wrapper"));
            }
            rest.advance(record.size_in_bytes);
            records.push(record);
        }
        let last = records.last().ok_or_else(|| malformed("an empty wrapper message"))?.offset;
        // Offsets in a wrapper of format 1 are relative (KIP-31). A few producers set the wrapper's
        // own offset to 0.
        let base = match (self.magic, self.offset) {
            (0, _) | (_, 0) => 0,
            (_, offset) if offset < last => return Err(malformed("a wrapper's records reach past its offset")),
            (_, offset) => {
                offset.checked_sub(last).ok_or_else(|| malformed("a wrapper's last record has an invalid offset"))?
            }
        };
        for record in &mut records {
            record.offset = base.saturating_add(record.offset);
            if self.is_log_append_time && record.magic == 1 {
                record.timestamp = self.timestamp;
            }
        }
        Ok(records)
    }

    /// The entry as one v2 batch with the same offsets, timestamps and codec.
    ///
    /// # Errors
    /// As for [`StoredMessage::records`], or the offsets in a wrapper do not rise.
    pub fn to_batch(&self, leader_epoch: LeaderEpoch) -> Result<Bytes, BatchError> {
        let records = self.records(MAX_STORED_BYTES)?;
        let codec = self.codec.map_err(BatchError::UnknownCodec)?;
        let first = records.first().unwrap_or(self);
        let append_time = if self.is_log_append_time { LEGACY_LOG_APPEND_TIME_BIT } else { 0 };
        let mut header = BatchHeader {
            base_offset: first.offset,
            batch_length: 0,
            partition_leader_epoch: leader_epoch,
            magic: MAGIC_V2,
            crc: 0,
            attributes: i16::from(codec.id() | append_time),
            last_offset_delta: -1,
            base_timestamp: first.timestamp,
            max_timestamp: first.timestamp,
            producer_id: ProducerId::NONE,
            producer_epoch: ProducerEpoch::NONE,
            base_sequence: NO_SEQUENCE,
            record_count: records.len() as i32,
        };
        let mut body = BytesMut::new();
        for record in &records {
            let delta = record.offset.checked_sub(first.offset).and_then(|delta| i32::try_from(delta).ok());
            let disorder = BatchError::Inconsistent { base_offset: first.offset, what: "its offsets do not increase" };
            header.last_offset_delta = delta.filter(|delta| *delta > header.last_offset_delta).ok_or(disorder)?;
            header.max_timestamp = header.max_timestamp.max(record.timestamp);
            let deltas = (record.timestamp.wrapping_sub(first.timestamp), header.last_offset_delta);
            put_record(&mut body, deltas, record.key.as_deref(), record.value.as_deref(), std::iter::empty());
        }
        Ok(seal_batch(header, &compress(codec, None, &body)))
    }
}

#[cfg(test)]
mod tests {
    use super::super::message::put_message;
    use super::super::{DownConverter, LegacyFormat};
    use super::*;
    use crate::{BatchBuilder, RecordBatch};

    const LIMIT: usize = 1 << 20;

    fn converted(format: LegacyFormat, codec: Compression) -> Bytes {
        let mut builder = BatchBuilder::new(codec);
        for (i, value) in ["a", "b", "c"].iter().enumerate() {
            builder.append(100 + i as i64, Some(b"key"), Some(value.as_bytes()), &[]);
        }
        let batch = RecordBatch::parse(builder.build(40, LeaderEpoch(0))).unwrap();
        let mut converter = DownConverter::new(format, 0, LIMIT);
        converter.push(&batch, LIMIT).unwrap();
        converter.into_bytes()
    }

    #[test]
    fn a_wrappers_records_have_the_offsets_and_times_of_the_log() {
        for codec in [Compression::Gzip, Compression::Snappy, Compression::Lz4] {
            for (format, times) in [(LegacyFormat::V0, [-1; 3]), (LegacyFormat::V1, [100, 101, 102])] {
                let bytes = converted(format, codec);
                let wrapper = StoredMessage::parse(&bytes).unwrap();
                assert_eq!((wrapper.offset, wrapper.size_in_bytes, wrapper.codec), (42, bytes.len(), Ok(codec)));
                assert!(wrapper.crc_is_valid);
                let records = wrapper.records(LIMIT).unwrap();
                assert_eq!(records.iter().map(|record| record.offset).collect::<Vec<_>>(), [40, 41, 42], "{codec:?}");
                assert_eq!(records.iter().map(|record| record.timestamp).collect::<Vec<_>>(), times, "{codec:?}");
                assert_eq!(records[2].value.as_deref(), Some(&b"c"[..]));
            }
        }
    }

    /// A wrapper that ends at offset 45, with inner messages at these offsets.
    fn wrapper(magic: i8, attributes: u8, inner_offsets: [i64; 2]) -> StoredMessage {
        let (mut inner, mut bytes) = (BytesMut::new(), BytesMut::new());
        for (offset, timestamp) in inner_offsets.into_iter().zip([200, 100]) {
            put_message(&mut inner, magic, offset, 0, timestamp, Some(b"key"), None);
        }
        let packed = crate::compression::compress_legacy(Compression::Lz4, magic, &inner);
        put_message(&mut bytes, magic, 45, Compression::Lz4.id() | attributes, 900, None, Some(&packed));
        StoredMessage::parse(&bytes.freeze()).unwrap()
    }

    #[test]
    fn a_compacted_wrapper_becomes_a_batch_with_its_offsets_and_times() {
        for (message, times) in [
            (wrapper(0, 0, [41, 45]), [-1, -1]),
            (wrapper(1, 0, [1, 5]), [200, 100]),
            (wrapper(1, LEGACY_LOG_APPEND_TIME_BIT, [1, 5]), [900, 900]),
        ] {
            let batch = RecordBatch::parse(message.to_batch(LeaderEpoch(0)).unwrap()).unwrap();
            batch.check_crc().unwrap();
            let records: Vec<_> =
                batch.records().map(Result::unwrap).map(|r| (r.offset, r.timestamp, r.value)).collect();
            assert_eq!(records, [(41, times[0], None), (45, times[1], None)]);
            let header = batch.header();
            assert_eq!((header.last_offset(), header.max_timestamp), (45, times[0]));
            assert_eq!((header.compression(), header.is_log_append_time()), (Ok(Compression::Lz4), times[0] == 900));
        }
        assert!(wrapper(0, 0, [45, 45]).to_batch(LeaderEpoch(0)).is_err());
    }

    #[test]
    fn a_wrong_crc_is_reported_and_following_bytes_are_ignored() {
        let mut bytes = BytesMut::from(&converted(LegacyFormat::V1, Compression::None)[..]);
        let first = StoredMessage::parse(&bytes.clone().freeze()).unwrap();
        assert_eq!(first.records(LIMIT).unwrap(), std::slice::from_ref(&first));
        assert!(first.crc_is_valid && first.size_in_bytes < bytes.len());
        let last = first.size_in_bytes - 1;
        bytes[last] ^= 1;
        let corrupt = StoredMessage::parse(&bytes.freeze()).unwrap();
        assert_eq!((corrupt.crc, corrupt.crc_is_valid), (first.crc, false));
    }

    #[test]
    fn invalid_wrappers_are_rejected() {
        let wrapper = |offset, value: Option<&[u8]>| {
            let mut bytes = BytesMut::new();
            put_message(&mut bytes, 1, offset, Compression::Gzip.id(), 7, None, value);
            StoredMessage::parse(&bytes.freeze()).unwrap()
        };
        assert!(wrapper(3, None).records(LIMIT).is_err());
        assert!(wrapper(3, Some(b"no gzip")).records(LIMIT).is_err());
        let whole = StoredMessage::parse(&converted(LegacyFormat::V1, Compression::Gzip)).unwrap();
        assert!(wrapper(1, whole.value.as_deref()).records(LIMIT).is_err(), "its last record is the third");
        assert_eq!(wrapper(0, whole.value.as_deref()).records(LIMIT).unwrap()[2].offset, 2);
    }
}
