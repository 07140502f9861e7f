use std::collections::BTreeMap;

use raftsman_types::TopicIdPartition;

/// The acknowledgement type for an offset without a record.
const GAP: i8 = 0;

/// How a member has handled a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acknowledgement {
    /// The record was processed.
    Accept,
    /// The record should be delivered again.
    Release,
    /// The record cannot be processed.
    Reject,
}

impl Acknowledgement {
    fn number(self) -> i8 {
        match self {
            Acknowledgement::Accept => 1,
            Acknowledgement::Release => 2,
            Acknowledgement::Reject => 3,
        }
    }
}

/// Acknowledgements by partition and offset. `None` says that there is no record at the offset.
#[derive(Debug, Default)]
pub(super) struct Acknowledgements(BTreeMap<TopicIdPartition, BTreeMap<i64, Option<Acknowledgement>>>);

/// A range of consecutive offsets with the same acknowledgement.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Run {
    pub first: i64,
    pub last: i64,
    /// Kafka's numeric acknowledgement type.
    pub kind: i8,
}

impl Acknowledgements {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn add(&mut self, at: TopicIdPartition, offset: i64, acknowledgement: Option<Acknowledgement>) {
        self.0.entry(at).or_default().insert(offset, acknowledgement);
    }

    pub fn partitions(&self) -> impl Iterator<Item = &TopicIdPartition> {
        self.0.keys()
    }

    /// A partition's acknowledgements as ranges, the form that requests have.
    pub fn runs(&self, at: &TopicIdPartition) -> Vec<Run> {
        let mut runs: Vec<Run> = Vec::new();
        for (offset, acknowledgement) in self.0.get(at).into_iter().flatten() {
            let kind = acknowledgement.map_or(GAP, Acknowledgement::number);
            match runs.last_mut() {
                Some(run) if run.last + 1 == *offset && run.kind == kind => run.last = *offset,
                _ => runs.push(Run { first: *offset, last: *offset, kind }),
            }
        }
        runs
    }

    /// The acknowledgements of records in order, without the gaps.
    pub fn into_records(self) -> impl Iterator<Item = (TopicIdPartition, i64, Acknowledgement)> {
        self.0.into_iter().flat_map(|(at, offsets)| {
            offsets.into_iter().filter_map(move |(offset, ack)| ack.map(|ack| (at, offset, ack)))
        })
    }
}

#[cfg(test)]
mod tests {
    use raftsman_types::{TopicId, Uuid};

    use super::*;

    #[test]
    fn neighbours_are_sent_together() {
        let at = TopicIdPartition { topic_id: TopicId(Uuid([1; 16])), partition: 0 };
        let mut all = Acknowledgements::default();
        for offset in [3, 1, 2, 7] {
            all.add(at, offset, Some(Acknowledgement::Accept));
        }
        all.add(at, 4, Some(Acknowledgement::Reject));
        all.add(at, 5, None);
        let runs: Vec<_> = all.runs(&at).into_iter().map(|run| (run.first, run.last, run.kind)).collect();
        assert_eq!(runs, [(1, 3, 1), (4, 4, 3), (5, 5, 0), (7, 7, 1)]);
        assert_eq!(all.into_records().count(), 5);
    }
}
