//! The committed offsets of a consumer group, which commits the log ends after each write.

use std::collections::BTreeMap;

use raftsman_client::Offsets;
use raftsman_types::TopicPartition;

use super::requests::Requests;

const GROUP: &str = "readers";

#[derive(Debug, Clone, Copy)]
enum Expected {
    Exactly(i64),
    /// An earlier offset, or none.
    AtMost(i64),
}

/// A partition without an entry must have no committed offset.
#[derive(Debug, Default)]
pub struct CommittedOffsets(BTreeMap<TopicPartition, Expected>);

impl CommittedOffsets {
    pub fn commit(&mut self, requests: &Requests, offsets: Offsets) {
        requests.retry("an offset commit", async |client| Ok(client.alter_offsets(GROUP, &offsets).await?));
        self.0.extend(offsets.into_iter().map(|(at, offset)| (at, Expected::Exactly(offset))));
    }

    /// Returns the offsets of a topic that is being deleted. A new topic of its name starts at 0.
    pub fn delete(&mut self, topic: &str) -> CommittedOffsets {
        let deleted = BTreeMap::from_iter(self.0.extract_if(.., |at, _| *at.topic == *topic));
        self.0.extend(deleted.keys().map(|at| (at.clone(), Expected::AtMost(0))));
        CommittedOffsets(deleted)
    }

    pub fn undelete(&mut self, deleted: CommittedOffsets) {
        self.0.extend(deleted.0);
    }

    /// Allows a topic's offsets to be older or missing, as after a restore.
    pub fn allow_older(&mut self, topic: &str) {
        for (_, expected) in self.0.iter_mut().filter(|(at, _)| *at.topic == *topic) {
            let (Expected::Exactly(offset) | Expected::AtMost(offset)) = *expected;
            *expected = Expected::AtMost(offset);
        }
    }

    pub fn check(&self, requests: &Requests) {
        let found = requests.retry("the committed offsets", async |client| Ok(client.committed_offsets(GROUP).await?));
        for at in found.keys().chain(self.0.keys()) {
            let (found, expected) = (found.get(at).map(|committed| committed.offset), self.0.get(at));
            let is_right = match expected {
                Some(Expected::Exactly(offset)) => found == Some(*offset),
                Some(Expected::AtMost(offset)) => found <= Some(*offset),
                None => false,
            };
            assert!(is_right, "the committed offset of {at} is {found:?}, but should be {expected:?}");
        }
    }
}
