use raftsman_types::Offset;

/// When a record counts as stored on a replica.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Durability {
    /// The record has been written to the operating system's page cache, which is all that Kafka requires.
    Written,
    /// The record has been flushed to disk.
    #[default]
    Flushed,
}

impl Durability {
    /// The offset up to which a replica's records count as stored.
    pub(crate) fn stored_offset(self, written: Offset, flushed: Offset, flush_target: Offset) -> Offset {
        if self == Durability::Written && flushed >= flush_target { written } else { flushed }
    }
}

/// The offsets of a replica's log: `start ≤ flushed ≤ end`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogPosition {
    pub start: Offset,
    pub end: Offset,
    /// All records below this offset are on the disk.
    pub flushed: Offset,
    /// Records below this offset count as stored only once they are flushed, whatever the durability. At most `end`.
    pub flush_target: Offset,
}

impl LogPosition {
    /// The offset up to which records count as stored.
    pub fn stored_offset(&self, durability: Durability) -> Offset {
        durability.stored_offset(self.end, self.flushed, self.flush_target)
    }
}
