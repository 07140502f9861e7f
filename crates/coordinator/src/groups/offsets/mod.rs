//! Committed offsets. These functions read the state and return the records to write; they never modify the state.

mod commit;
mod delete;
mod expire;
mod fetch;
mod topics;

pub(crate) use commit::{Keep, decide_commit, rejected_commit};
pub(crate) use delete::{decide_delete_group, decide_delete_offsets, decide_delete_topics, rejected_delete};
pub(crate) use expire::{Retention, decide_expiry};
pub(crate) use fetch::{fetch, fetch_stable, rejected_fetch};
pub(crate) use topics::{ChangedTopics, KnownTopic, began_empty, decide_topic_changes};

use raftsman_protocol::Str;
use raftsman_protocol::messages::offset_commit_record::OffsetCommitValue;

use crate::groups::{Record, Stored, Subject};

/// Records to write, and the response to send once they are committed.
#[derive(Debug)]
pub(crate) struct Outcome<R> {
    pub records: Vec<Record>,
    pub reply: R,
}

/// Group, topic, partition and value of an offset.
type PendingOffset<'a> = (&'a Str, &'a Str, i32, &'a OffsetCommitValue);

/// The uncommitted offsets of open transactions. A partition may occur more than once.
pub(crate) fn pending_offsets(stored: &Stored) -> impl Iterator<Item = PendingOffset<'_>> {
    stored.pending().filter_map(as_offset)
}

/// Like [`pending_offsets`], for one group.
pub(crate) fn pending_offsets_of<'a>(
    stored: &'a Stored,
    group: &Str,
) -> impl Iterator<Item = PendingOffset<'a>> + use<'a> {
    stored.pending_about(&Subject::Offsets(group.clone())).into_iter().filter_map(as_offset)
}

pub(crate) fn as_offset(record: &Record) -> Option<PendingOffset<'_>> {
    match record {
        Record::Offset { group, topic, partition, value: Some(value) } => Some((group, topic, *partition, value)),
        _ => None,
    }
}
