//! Which share groups have a position in which topics, according to a broker's replicas of `__share_group_state`.

use std::collections::BTreeSet;

use bytes::Bytes;
use raftsman_protocol::messages::share_state_records::ShareSnapshotKey;
use raftsman_protocol::{Message, Reader};
use raftsman_records::split_batches;
use raftsman_types::TopicId;

use crate::kraft::SegmentEnd;

/// The record type of a snapshot. Every state begins with one, and ends with its tombstone.
const SNAPSHOT: i16 = 0;

/// A share group that has a position in a topic.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SharePosition {
    pub group: String,
    pub topic_id: TopicId,
}

/// Replays the segments of one replica, oldest first.
#[derive(Debug, Default)]
pub struct ShareStateReader(BTreeSet<(SharePosition, i32)>);

impl ShareStateReader {
    /// # Errors
    /// The segment is corrupt.
    pub fn read_segment(&mut self, segment: Bytes, end: SegmentEnd) -> Result<(), Box<dyn std::error::Error>> {
        for batch in split_batches(segment, false) {
            let batch = match batch.and_then(|batch| batch.check_crc().map(|()| batch)) {
                Err(_) if end == SegmentEnd::MayBeTorn => break,
                batch => batch?,
            };
            for record in batch.records() {
                let record = record?;
                let mut key = Reader::new(record.key.unwrap_or_default());
                if key.i16()? != SNAPSHOT {
                    continue;
                }
                let ShareSnapshotKey { group_id, topic_id, partition } = ShareSnapshotKey::decode(&mut key, SNAPSHOT)?;
                let state = (SharePosition { group: group_id.to_string(), topic_id: TopicId(topic_id) }, partition);
                match record.value {
                    Some(_) => self.0.insert(state),
                    None => self.0.remove(&state),
                };
            }
        }
        Ok(())
    }

    pub fn finish(self) -> impl Iterator<Item = SharePosition> {
        self.0.into_iter().map(|(position, _)| position)
    }
}
