//! The names of the groups that record which dead letters of a queue were redriven.

/// Ends the name of the share group that has the record, and the transactional ID of a redrive.
pub const RECORD_SUFFIX: &str = ".redrive";
/// Ends the name of the consumer group to which a redrive commits each batch, because a transaction cannot include the
/// offsets of a share group.
pub const JOURNAL_SUFFIX: &str = ".redrive.journal";
