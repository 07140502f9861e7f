use bytes::{Bytes, BytesMut};
use raftsman_types::Offset;

use super::message::{message_bytes, put_message};
use crate::batch::RecordBatch;
use crate::compression::{Compression, compress_legacy};
use crate::error::{BatchError, DownConversionError};
use crate::header::{BatchHeader, LEGACY_LOG_APPEND_TIME_BIT};
use crate::record::Record;

/// The message formats before v2.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LegacyFormat {
    /// Magic 0, without timestamps. For Fetch v0 and v1.
    V0,
    /// Magic 1, with timestamps, and with relative offsets in a wrapper (KIP-31, KIP-32). For Fetch
    /// v2 and v3.
    V1,
}

impl LegacyFormat {
    fn magic(self) -> i8 {
        match self {
            LegacyFormat::V0 => 0,
            LegacyFormat::V1 => 1,
        }
    }
}

/// Converts stored batches to messages, for one partition of an old consumer.
///
/// The old formats have no headers, producers or transactions, so those are dropped, and control
/// batches are skipped. The result is limited in size, except for its first message or wrapper:
/// otherwise a consumer with a lower limit could never get past it.
#[derive(Debug)]
pub struct DownConverter {
    format: LegacyFormat,
    first_offset: Offset,
    max_bytes: usize,
    out: BytesMut,
    is_full: bool,
}

impl DownConverter {
    /// Converts records from `first_offset` on to at most `max_bytes`. The first returned offset
    /// must not be lower than the requested one, because these consumers treat that as an invalid
    /// response.
    pub fn new(format: LegacyFormat, first_offset: Offset, max_bytes: usize) -> DownConverter {
        DownConverter { format, first_offset, max_bytes, out: BytesMut::new(), is_full: false }
    }

    /// Whether the limit is reached. Further batches are ignored.
    pub fn is_full(&self) -> bool {
        self.is_full
    }

    /// Whether nothing has been converted yet.
    pub fn is_empty(&self) -> bool {
        self.out.is_empty()
    }

    /// Adds a batch, decompressed to at most `max_decompressed_bytes`.
    ///
    /// # Errors
    /// zstd, which old clients cannot decompress and Kafka does not convert (KIP-110), or a corrupt
    /// batch. Messages added earlier are kept.
    pub fn push(&mut self, batch: &RecordBatch, max_decompressed_bytes: usize) -> Result<(), DownConversionError> {
        if self.is_full || batch.is_control() {
            return Ok(());
        }
        match batch.compression()? {
            Compression::Zstd => Err(DownConversionError::Zstd { base_offset: batch.base_offset() }),
            Compression::None => self.push_messages(batch, max_decompressed_bytes),
            codec => self.push_wrapper(batch, codec, max_decompressed_bytes),
        }
    }

    /// The converted messages; empty if there were no records.
    pub fn into_bytes(self) -> Bytes {
        self.out.freeze()
    }

    fn push_messages(&mut self, batch: &RecordBatch, max_decompressed_bytes: usize) -> Result<(), DownConversionError> {
        let (magic, attributes) = (self.format.magic(), self.attributes(batch.header()));
        for record in self.wanted(batch, max_decompressed_bytes) {
            let record = record?;
            let (key, value) = (record.key.as_deref(), record.value.as_deref());
            if !self.fits(message_bytes(magic, key, value)) {
                break;
            }
            put_message(&mut self.out, magic, record.offset, attributes, record.timestamp, key, value);
        }
        Ok(())
    }

    fn push_wrapper(
        &mut self,
        batch: &RecordBatch,
        codec: Compression,
        max_decompressed_bytes: usize,
    ) -> Result<(), DownConversionError> {
        let (magic, attributes) = (self.format.magic(), self.attributes(batch.header()));
        let mut inner = BytesMut::new();
        let (mut first, mut last, mut newest) = (None, batch.base_offset(), i64::MIN);
        for record in self.wanted(batch, max_decompressed_bytes) {
            let record = record?;
            // Format 1 counts offsets from the wrapper's first record (KIP-31); format 0 has
            // absolute offsets.
            let base = *first.get_or_insert(record.offset);
            let offset = if magic == 0 { record.offset } else { record.offset - base };
            let (key, value) = (record.key.as_deref(), record.value.as_deref());
            put_message(&mut inner, magic, offset, attributes, record.timestamp, key, value);
            (last, newest) = (record.offset, newest.max(record.timestamp));
        }
        if first.is_none() {
            return Ok(());
        }
        let packed = compress_legacy(codec, magic, &inner);
        if self.fits(message_bytes(magic, None, Some(&packed))) {
            put_message(&mut self.out, magic, last, attributes | codec.id(), newest, None, Some(&packed));
        }
        Ok(())
    }

    fn wanted(
        &self,
        batch: &RecordBatch,
        max_decompressed_bytes: usize,
    ) -> impl Iterator<Item = Result<Record, BatchError>> + use<> {
        let first_offset = self.first_offset;
        let is_wanted = move |record: &Result<Record, BatchError>| match record {
            Ok(record) => record.offset >= first_offset,
            Err(_) => true,
        };
        batch.records_within(max_decompressed_bytes).filter(is_wanted)
    }

    fn attributes(&self, header: &BatchHeader) -> u8 {
        let broker_time = self.format == LegacyFormat::V1 && header.is_log_append_time();
        if broker_time { LEGACY_LOG_APPEND_TIME_BIT } else { 0 }
    }

    /// Whether `bytes` more bytes may be added. If not, nothing is added from now on.
    fn fits(&mut self, bytes: usize) -> bool {
        let fits = self.out.is_empty() || self.out.len().saturating_add(bytes) <= self.max_bytes;
        self.is_full |= !fits;
        fits
    }
}
