use crate::MetadataRecord;

/// An entry of the metadata log: records that take effect together.
#[derive(Debug, Clone, PartialEq)]
pub struct MetadataEntry {
    /// The image version from which the controller computed the records. On any other version the
    /// entry is stale and changes nothing. The exception is an entry with a single `Activate`
    /// record, which applies to every version.
    pub base_version: u64,
    pub records: Vec<MetadataRecord>,
}

/// The result of replaying an entry. It is the same on every node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EntryOutcome {
    /// The records took effect, and the image's version rose by one.
    Applied,
    /// The entry's `base_version` did not match the image, so the entry changed nothing.
    Stale,
}
