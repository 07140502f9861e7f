use std::ops::Range;

use bytes::Bytes;
use raftsman_types::Offset;

use crate::compression::{Compression, decompress};
use crate::error::BatchError;
use crate::header::{BATCH_HEADER_BYTES, BatchHeader};
use crate::varint::VarintReader;

/// A record of a batch. Key, value and headers are slices of the batch's bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    pub offset: Offset,
    /// Milliseconds since 1970, or -1. Set by the producer, or the broker's append time.
    pub timestamp: i64,
    pub key: Option<Bytes>,
    /// `None` is a tombstone on compacted topics.
    pub value: Option<Bytes>,
    /// Headers in the producer's order. Keys may repeat (KIP-82).
    pub headers: Vec<RecordHeader>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordHeader {
    /// UTF-8 by convention, which is not checked here.
    pub key: Bytes,
    pub value: Option<Bytes>,
}

/// A record of a batch that is being validated. Making one allocates and counts nothing.
#[derive(Debug, Clone, Copy)]
pub struct RecordView<'a> {
    pub key: Option<&'a [u8]>,
    pub value: Option<&'a [u8]>,
    /// As encoded, and known to be well-formed. Empty if there are none.
    headers: &'a [u8],
}

/// Is called with each record of a batch, in order.
pub type Inspect<'a> = &'a mut dyn FnMut(&RecordView<'_>);

impl<'a> RecordView<'a> {
    pub(crate) fn without_headers(key: Option<&'a [u8]>, value: Option<&'a [u8]>) -> RecordView<'a> {
        RecordView { key, value, headers: &[] }
    }

    /// The value of the last header with this key. `None` if there is none, or its value is null.
    #[inline]
    pub fn header(&self, key: &str) -> Option<&'a [u8]> {
        if self.headers.is_empty() { None } else { last_header(self.headers, key) }
    }
}

fn last_header<'a>(headers: &'a [u8], wanted: &str) -> Option<&'a [u8]> {
    let mut found = None;
    let read = read_headers(&mut VarintReader::new(headers, 0), |key, value| {
        if headers[key] == *wanted.as_bytes() {
            found = value;
        }
    });
    read.ok().and(found).map(|value| &headers[value])
}

/// Iterates over the records of a batch; returned by `RecordBatch::records`.
#[derive(Debug)]
pub struct RecordIter {
    header: BatchHeader,
    body: RecordBytes,
    position: usize,
    next_index: i32,
    max_record_bytes: usize,
}

#[derive(Debug)]
enum RecordBytes {
    /// Not started yet: the first call of `next` decompresses the records.
    Compressed {
        bytes: Bytes,
        max_decompressed_bytes: usize,
    },
    Open(Bytes),
    /// Ended, or returned an error.
    Done,
}

impl RecordIter {
    pub(crate) fn new(header: &BatchHeader, batch: &Bytes, max_decompressed_bytes: usize) -> RecordIter {
        let bytes = batch.slice(BATCH_HEADER_BYTES..);
        RecordIter {
            header: *header,
            body: RecordBytes::Compressed { bytes, max_decompressed_bytes },
            position: 0,
            next_index: 0,
            max_record_bytes: usize::MAX,
        }
    }

    /// Rejects records of a compressed batch that are larger than `bytes`.
    pub(crate) fn up_to(self, bytes: usize) -> RecordIter {
        let is_compressed = self.header.compression() != Ok(Compression::None);
        RecordIter { max_record_bytes: if is_compressed { bytes } else { usize::MAX }, ..self }
    }

    /// Accepts any offset deltas, because those set by a producer are ignored.
    pub(crate) fn of_any_offsets(mut self) -> RecordIter {
        self.header.last_offset_delta = i32::MAX;
        self
    }

    /// The next record without its content, which only `inspect` gets; `None` after the last one.
    pub(crate) fn next_outline(
        &mut self,
        inspect: &mut Option<Inspect<'_>>,
    ) -> Result<Option<RecordOutline>, BatchError> {
        self.read_next(|header, body, start| {
            let fields = read_fields(header, body, start, |_, _| {})?;
            if let Some(inspect) = inspect {
                let (key, value) = (fields.key.map(|key| &body[key]), fields.value.map(|value| &body[value]));
                // A single byte is the count 0.
                let headers =
                    if fields.end - fields.headers_at > 1 { &body[fields.headers_at..fields.end] } else { &[] };
                inspect(&RecordView { key, value, headers });
            }
            Ok((fields.outline, fields.end))
        })
    }

    fn open(&self, bytes: &Bytes, max_decompressed_bytes: usize) -> Result<Bytes, BatchError> {
        match self.header.compression()? {
            Compression::None => Ok(bytes.clone()),
            codec => Ok(decompress(codec, bytes, max_decompressed_bytes)?),
        }
    }

    fn read_next<T>(
        &mut self,
        read: impl FnOnce(&BatchHeader, &Bytes, usize) -> Result<(T, usize), &'static str>,
    ) -> Result<Option<T>, BatchError> {
        if let RecordBytes::Compressed { bytes, max_decompressed_bytes } = &self.body {
            let opened = self.open(bytes, *max_decompressed_bytes)?;
            self.body = RecordBytes::Open(opened);
        }
        let RecordBytes::Open(body) = &self.body else { return Ok(None) };
        let base_offset = self.header.base_offset;
        if self.next_index >= self.header.record_count {
            if self.position != body.len() {
                let what = "bytes are left over after the last record";
                return Err(BatchError::Inconsistent { base_offset, what });
            }
            return Ok(None);
        }
        let (index, limit) = (self.next_index, self.max_record_bytes);
        if limit < usize::MAX
            && let Some(bytes) = length_at(body, self.position).filter(|bytes| *bytes > limit)
        {
            return Err(BatchError::RecordTooLarge { base_offset, index, bytes, limit });
        }
        let (record, end) = read(&self.header, body, self.position).map_err(|what| BatchError::MalformedRecord {
            base_offset,
            index,
            what,
        })?;
        self.position = end;
        self.next_index += 1;
        Ok(Some(record))
    }
}

impl Iterator for RecordIter {
    type Item = Result<Record, BatchError>;

    fn next(&mut self) -> Option<Result<Record, BatchError>> {
        let read = self.read_next(read_record).transpose();
        if !matches!(read, Some(Ok(_))) {
            self.body = RecordBytes::Done;
        }
        read
    }
}

/// The properties of a record without its content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RecordOutline {
    pub offset: Offset,
    pub timestamp: i64,
    pub has_key: bool,
}

/// The fields of a record as encoded in the body.
struct RecordFields {
    outline: RecordOutline,
    key: Option<Range<usize>>,
    value: Option<Range<usize>>,
    headers_at: usize,
    end: usize,
}

/// The length field of the record at `start`, if it is valid.
fn length_at(body: &Bytes, start: usize) -> Option<usize> {
    VarintReader::new(body, start).varint().and_then(|length| usize::try_from(length).ok())
}

/// Parses the record at `start`. Also returns its end.
fn read_record(header: &BatchHeader, body: &Bytes, start: usize) -> Result<(Record, usize), &'static str> {
    let mut headers = Vec::new();
    let fields = read_fields(header, body, start, |key, value| {
        headers.push(RecordHeader { key: body.slice(key), value: value.map(|value| body.slice(value)) });
    })?;
    let RecordOutline { offset, timestamp, .. } = fields.outline;
    let key = fields.key.map(|key| body.slice(key));
    let value = fields.value.map(|value| body.slice(value));
    Ok((Record { offset, timestamp, key, value, headers }, fields.end))
}

fn read_fields(
    header: &BatchHeader,
    body: &[u8],
    start: usize,
    on_header: impl FnMut(Range<usize>, Option<Range<usize>>),
) -> Result<RecordFields, &'static str> {
    let mut reader = VarintReader::new(body, start);
    let length = reader.varint().and_then(|l| usize::try_from(l).ok()).ok_or("bad length")?;
    if length > reader.remaining() {
        return Err("length goes past the batch");
    }
    let end = reader.position() + length;
    let mut reader = VarintReader::new(&body[..end], reader.position());
    reader.byte().ok_or("no attributes")?;
    let timestamp_delta = reader.varlong().ok_or("bad timestamp delta")?;
    let offset_delta = reader.varint().ok_or("bad offset delta")?;
    if offset_delta < 0 || offset_delta > header.last_offset_delta {
        return Err("offset delta outside the batch");
    }
    let key = read_range(&mut reader).ok_or("bad key")?;
    let value = read_range(&mut reader).ok_or("bad value")?;
    let headers_at = reader.position();
    read_headers(&mut reader, on_header)?;
    if reader.position() != end {
        return Err("length does not fit the fields");
    }
    let timestamp = match header.is_log_append_time() {
        true => header.max_timestamp,
        false => header.base_timestamp.saturating_add(timestamp_delta),
    };
    let offset = header.base_offset.saturating_add(i64::from(offset_delta));
    let outline = RecordOutline { offset, timestamp, has_key: key.is_some() };
    Ok(RecordFields { outline, key, value, headers_at, end })
}

fn read_headers(
    reader: &mut VarintReader<'_>,
    mut on_header: impl FnMut(Range<usize>, Option<Range<usize>>),
) -> Result<(), &'static str> {
    let count = reader.varint().and_then(|c| usize::try_from(c).ok()).ok_or("bad header count")?;
    // Each header takes at least two bytes, so a higher count is invalid. Checking it first avoids
    // a long loop.
    if count > reader.remaining() / 2 {
        return Err("more headers than bytes");
    }
    for _ in 0..count {
        let key = read_range(reader).flatten().ok_or("bad header key")?;
        let value = read_range(reader).ok_or("bad header value")?;
        on_header(key, value);
    }
    Ok(())
}

/// Parses a length (-1 is null) and returns the range of that many bytes. The outer `None` means
/// malformed input.
#[inline(always)]
fn read_range(reader: &mut VarintReader<'_>) -> Option<Option<Range<usize>>> {
    let length = reader.varint()?;
    if length < 0 {
        return Some(None);
    }
    let length = length as usize;
    let start = reader.skip(length)?;
    Some(Some(start..start + length))
}
