use bytes::Bytes;
use raftsman_types::Uuid;

use crate::{EncodeError, Frame, FramePart, Records, Str};

/// Shorter bytes are copied into the buffer. Longer ones become a chunk of their own, which is
/// cheaper in a vectored write.
const BY_REFERENCE_BYTES: usize = 1024;
const PREFIX_BYTES: usize = 4;

/// Collects an encoded message: small fields in one buffer, large `bytes` and records by reference.
#[derive(Debug)]
pub struct Writer {
    /// Begins with space for the length prefix.
    buffer: Vec<u8>,
    /// Chunks that belong between `buffer[..at]` and `buffer[at..]`, in order.
    inserts: Vec<(usize, FramePart)>,
    inserted: usize,
}

impl Default for Writer {
    fn default() -> Writer {
        Writer::new()
    }
}

impl Writer {
    pub fn new() -> Writer {
        Writer::with_capacity(124)
    }

    /// An empty writer with a buffer of `capacity` bytes for small fields.
    pub fn with_capacity(capacity: usize) -> Writer {
        let mut buffer = Vec::with_capacity(PREFIX_BYTES + capacity);
        buffer.extend_from_slice(&[0; PREFIX_BYTES]);
        Writer { buffer, inserts: Vec::new(), inserted: 0 }
    }

    /// The number of bytes written so far, without the length prefix.
    pub fn len(&self) -> usize {
        self.buffer.len() - PREFIX_BYTES + self.inserted
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The frame with its length prefix.
    ///
    /// # Panics
    /// If 2 GiB or more were written, which the prefix cannot express. `encode_request` and
    /// `encode_response` reject such messages before.
    pub fn finish(mut self) -> Frame {
        let length = i32::try_from(self.len()).expect("a frame is shorter than 2 GiB");
        self.buffer[..PREFIX_BYTES].copy_from_slice(&length.to_be_bytes());
        Frame::new(self.into_parts(0))
    }

    /// Everything written as one chunk without a length prefix, for data inside other messages.
    pub fn into_bytes(self) -> Bytes {
        Frame::new(self.into_parts(PREFIX_BYTES)).into_contiguous()
    }

    fn into_parts(self, start: usize) -> Vec<FramePart> {
        let small = Bytes::from(self.buffer);
        let mut parts = Vec::with_capacity(2 * self.inserts.len() + 1);
        let mut from = start;
        for (at, part) in self.inserts {
            if at > from {
                parts.push(FramePart::Memory(small.slice(from..at)));
            }
            parts.push(part);
            from = at;
        }
        if from < small.len() {
            parts.push(FramePart::Memory(small.slice(from..)));
        }
        parts
    }

    /// Writes a `bool` as one byte.
    pub fn bool(&mut self, value: bool) {
        self.buffer.push(u8::from(value));
    }

    pub fn i8(&mut self, value: i8) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    pub fn i16(&mut self, value: i16) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    pub fn u16(&mut self, value: u16) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    pub fn i32(&mut self, value: i32) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    pub fn u32(&mut self, value: u32) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    pub fn i64(&mut self, value: i64) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    pub fn f64(&mut self, value: f64) {
        self.buffer.extend_from_slice(&value.to_be_bytes());
    }

    pub fn uuid(&mut self, value: Uuid) {
        self.buffer.extend_from_slice(&value.0);
    }

    /// Writes an unsigned variable-length integer.
    pub fn uvarint(&mut self, mut value: u32) {
        while value >= 0x80 {
            self.buffer.push((value & 0x7f) as u8 | 0x80);
            value >>= 7;
        }
        self.buffer.push(value as u8);
    }

    fn length(&mut self, what: &'static str, length: usize, flexible: bool) -> Result<(), EncodeError> {
        // One less than `i32::MAX`, because the compact form adds one and Java reads the result as
        // a signed number.
        let narrow = i32::try_from(length).ok().filter(|length| *length < i32::MAX);
        let length = narrow.ok_or(EncodeError::TooLong { what, length })?;
        if flexible {
            self.uvarint(length.cast_unsigned() + 1)
        } else {
            self.i32(length)
        }
        Ok(())
    }

    pub fn string(&mut self, value: &Str, flexible: bool) -> Result<(), EncodeError> {
        let bytes = value.as_bytes();
        let Ok(length) = i16::try_from(bytes.len()) else {
            return Err(EncodeError::TooLong { what: "string", length: bytes.len() });
        };
        if flexible {
            self.uvarint(u32::from(length.cast_unsigned()) + 1)
        } else {
            self.i16(length)
        }
        self.buffer.extend_from_slice(bytes);
        Ok(())
    }

    pub fn nullable_string(&mut self, value: Option<&Str>, flexible: bool) -> Result<(), EncodeError> {
        match value {
            Some(value) => self.string(value, flexible)?,
            None if flexible => self.uvarint(0),
            None => self.i16(-1),
        }
        Ok(())
    }

    fn null_length(&mut self, flexible: bool) {
        if flexible { self.uvarint(0) } else { self.i32(-1) }
    }

    fn append(&mut self, bytes: &Bytes) {
        if bytes.len() < BY_REFERENCE_BYTES {
            self.buffer.extend_from_slice(bytes);
        } else {
            self.insert(FramePart::Memory(bytes.clone()));
        }
    }

    fn insert(&mut self, part: FramePart) {
        self.inserted += part.length();
        self.inserts.push((self.buffer.len(), part));
    }

    pub fn bytes(&mut self, value: &Bytes, flexible: bool) -> Result<(), EncodeError> {
        self.length("bytes field", value.len(), flexible)?;
        self.append(value);
        Ok(())
    }

    pub fn nullable_bytes(&mut self, value: Option<&Bytes>, flexible: bool) -> Result<(), EncodeError> {
        match value {
            Some(value) => self.bytes(value, flexible)?,
            None => self.null_length(flexible),
        }
        Ok(())
    }

    pub fn nullable_records(&mut self, value: Option<&Records>, flexible: bool) -> Result<(), EncodeError> {
        match value {
            Some(records) => {
                self.length("records field", records.len(), flexible)?;
                records.pinned.iter().for_each(|pinned| self.insert(FramePart::Pinned(pinned.clone())));
                records.chunks().iter().for_each(|chunk| self.append(chunk));
            }
            None => self.null_length(flexible),
        }
        Ok(())
    }

    pub fn nullable_struct<T>(
        &mut self,
        value: Option<&T>,
        write: impl FnOnce(&mut Writer, &T) -> Result<(), EncodeError>,
    ) -> Result<(), EncodeError> {
        self.i8(if value.is_some() { 1 } else { -1 });
        value.map_or(Ok(()), |value| write(self, value))
    }

    /// Writes a struct or null in a tagged field.
    pub fn nullable_tagged_struct<T>(
        &mut self,
        value: Option<&T>,
        write: impl FnOnce(&mut Writer, &T) -> Result<(), EncodeError>,
    ) -> Result<(), EncodeError> {
        self.uvarint(u32::from(value.is_some()));
        value.map_or(Ok(()), |value| write(self, value))
    }

    pub fn array<T>(
        &mut self,
        elements: &[T],
        flexible: bool,
        mut write: impl FnMut(&mut Writer, &T) -> Result<(), EncodeError>,
    ) -> Result<(), EncodeError> {
        self.length("array", elements.len(), flexible)?;
        elements.iter().try_for_each(|element| write(self, element))
    }

    pub fn nullable_array<T>(
        &mut self,
        elements: Option<&[T]>,
        flexible: bool,
        write: impl FnMut(&mut Writer, &T) -> Result<(), EncodeError>,
    ) -> Result<(), EncodeError> {
        match elements {
            Some(elements) => self.array(elements, flexible, write)?,
            None => self.null_length(flexible),
        }
        Ok(())
    }

    /// Writes a tagged field: tag, size, content. The tags of a struct come in ascending order
    /// after their count.
    pub fn tagged_field(
        &mut self,
        tag: u32,
        write: impl FnOnce(&mut Writer) -> Result<(), EncodeError>,
    ) -> Result<(), EncodeError> {
        self.uvarint(tag);
        let (start, before, first_insert) = (self.buffer.len(), self.len(), self.inserts.len());
        write(self)?;
        let size = self.len() - before;
        let end = self.buffer.len();
        // The size precedes the content but is only known now. So it is appended and then rotated
        // into place.
        self.uvarint(u32::try_from(size).map_err(|_| EncodeError::TooLong { what: "tagged field", length: size })?);
        let shift = self.buffer.len() - end;
        self.buffer[start..].rotate_right(shift);
        self.inserts[first_insert..].iter_mut().for_each(|(at, _)| *at += shift);
        Ok(())
    }
}
