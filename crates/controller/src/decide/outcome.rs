use raftsman_metadata::{BrokenInvariant, MetadataImage, MetadataRecord};

use super::context::{Decision, RequestError};
use super::partitions::rebalance::MAX_LEADER_MOVES_PER_STEP;
use super::reply::Reply;
use super::request::Request;

/// The result of deciding a request: the metadata records to write, and the reply to send once they are committed. The
/// records are grouped into log entries, each of which leaves the metadata consistent.
#[derive(Debug, Clone, PartialEq)]
pub struct Outcome {
    /// The metadata records, grouped into log entries, in order. Empty if nothing changes. The first group may share
    /// its log entry with the records of other decisions that were made on the same metadata version.
    pub entries: Vec<Vec<MetadataRecord>>,
    /// The reply, which may be sent once `entries` and the records of all earlier decisions are committed.
    pub reply: Reply,
}

impl Outcome {
    /// Builds the outcome of a decision, or of a rejection, which has no records. `reply` is the `Reply` variant for
    /// the request's type.
    pub(super) fn of<T>(
        decided: Result<Decision<T>, RequestError>,
        reply: fn(Result<T, RequestError>) -> Reply,
    ) -> Outcome {
        match decided {
            Ok(Decision { entries, response }) => Outcome { entries, reply: reply(Ok(response)) },
            Err(error) => Outcome { entries: Vec::new(), reply: reply(Err(error)) },
        }
    }

    /// Replays the records on a copy of the image that they were decided on, and returns that copy. The copy's version
    /// does not count the last entry yet, because more records may be added to that entry.
    ///
    /// # Errors
    /// A record is invalid, or needs a feature level that is not finalized. The outcome must not be written, because
    /// some node could not replay it.
    pub fn check(&self, image: &MetadataImage) -> Result<MetadataImage, BrokenInvariant> {
        let mut image = image.clone();
        for (index, records) in self.entries.iter().enumerate() {
            if index > 0 {
                image.close_entry();
            }
            for record in records {
                image.check_writable(record)?;
                image.try_replay_record(record)?;
            }
        }
        Ok(image)
    }

    /// Whether `request` has to be decided again to finish its work. Requests that move many partition leaderships do
    /// so in steps of limited size, and each outcome covers only one step.
    pub fn is_step_of(&self, request: &Request) -> bool {
        match request {
            Request::RebalanceLeaders | Request::DemoteBroker(..) | Request::EnforceDemotions => {
                self.records().count() >= MAX_LEADER_MOVES_PER_STEP
            }
            Request::ControlledShutdown(_) => matches!(self.records().last(), Some(MetadataRecord::ChangePartition(_))),
            _ => false,
        }
    }

    /// The number of partitions that this outcome creates or deletes. `image` is the image that it was decided on.
    pub fn mutations(&self, image: &MetadataImage) -> usize {
        let each = self.records().map(|record| match record {
            MetadataRecord::CreatePartition { .. } => 1,
            MetadataRecord::DeleteTopic { topic_id } => {
                image.topic(*topic_id).map_or(0, |topic| topic.partitions.len())
            }
            _ => 0,
        });
        each.sum()
    }

    /// The records of all entries.
    pub fn records(&self) -> impl Iterator<Item = &MetadataRecord> {
        self.entries.iter().flatten()
    }
}
