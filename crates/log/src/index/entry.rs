use std::fmt;

/// A fixed-size entry of an index file. Keys increase from entry to entry.
pub(crate) trait IndexEntry: Copy + fmt::Debug + PartialEq {
    const BYTES: usize;
    /// The file name's extension.
    const SUFFIX: &'static str;
    fn key(&self) -> i64;
    fn encode(&self, out: &mut Vec<u8>);
    /// Decodes an entry from exactly `BYTES` bytes.
    fn decode(bytes: &[u8]) -> Self;
}

/// An offset index entry, which maps a batch's last offset to the batch's byte position in the segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OffsetEntry {
    /// The batch's last offset, relative to the segment's base offset.
    pub(crate) relative_offset: u32,
    pub(crate) position: u32,
}

impl IndexEntry for OffsetEntry {
    const BYTES: usize = 8;
    const SUFFIX: &'static str = "index";

    fn key(&self) -> i64 {
        i64::from(self.relative_offset)
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.relative_offset.to_be_bytes());
        out.extend_from_slice(&self.position.to_be_bytes());
    }

    fn decode(bytes: &[u8]) -> OffsetEntry {
        OffsetEntry { relative_offset: u32_at(bytes, 0), position: u32_at(bytes, 4) }
    }
}

/// A time index entry: the largest timestamp in the segment so far, and the last offset of the batch that contains it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TimeEntry {
    pub(crate) timestamp: i64,
    /// The batch's last offset, relative to the segment's base offset.
    pub(crate) relative_offset: u32,
}

impl IndexEntry for TimeEntry {
    const BYTES: usize = 12;
    const SUFFIX: &'static str = "timeindex";

    fn key(&self) -> i64 {
        self.timestamp
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.timestamp.to_be_bytes());
        out.extend_from_slice(&self.relative_offset.to_be_bytes());
    }

    fn decode(bytes: &[u8]) -> TimeEntry {
        let high = i64::from(u32_at(bytes, 0));
        TimeEntry { timestamp: (high << 32) | i64::from(u32_at(bytes, 4)), relative_offset: u32_at(bytes, 8) }
    }
}

fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_be_bytes(std::array::from_fn(|i| bytes[at + i]))
}
