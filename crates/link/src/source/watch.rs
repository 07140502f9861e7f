//! Reads the data that the link's account needs about topics that the link does not copy.

use std::time::Duration;

use raftsman_client::OffsetAt;
use raftsman_env::time::timeout;
use raftsman_protocol::messages::alter_link::SourceTopic;
use raftsman_protocol::messages::describe_links::DescribedLink;
use raftsman_types::{ErrorCode, TopicPartition};

use super::Source;
use crate::error::SourceError;
use crate::rules::account::SourceEnds;

/// Limits how long a partition without a leader can delay the rest of a round.
const LIST_OFFSETS_TIMEOUT: Duration = Duration::from_secs(10);

impl Source {
    /// The high watermarks of the topics' partitions. The result is empty if the leaders do not respond in time.
    pub async fn high_watermarks(&self, topics: Vec<&SourceTopic>) -> SourceEnds {
        let mut partitions = Vec::new();
        for topic in topics {
            let name = std::sync::Arc::<str>::from(&*topic.name);
            partitions.extend((0..topic.partitions).map(|partition| TopicPartition { topic: name.clone(), partition }));
        }
        let listed = timeout(LIST_OFFSETS_TIMEOUT, self.client.list_offsets(partitions, OffsetAt::Latest));
        let mut ends = SourceEnds::new();
        for (at, listed) in listed.await.unwrap_or_default() {
            let end = listed.map_err(SourceError::Request).and_then(|it| it.ok_or(SourceError::MissingEndOffset));
            match (ends.entry(at.topic.to_string().into()).or_insert(Ok(Vec::new())), end) {
                (Ok(known), Ok(end)) => known.push(end.offset),
                (topic, Err(error)) => *topic = Err(error),
                (Err(_), Ok(_)) => {}
            }
        }
        ends
    }

    /// The source's own links. The list is empty if the source is not Raftsman, or if the link's user may not describe
    /// them.
    pub async fn links(&self) -> Result<Vec<DescribedLink>, SourceError> {
        self.client.describe_links(None).await.or_else(|error| match error.code() {
            Some(ErrorCode::UnsupportedVersion | ErrorCode::ClusterAuthorizationFailed) => Ok(Vec::new()),
            _ => Err(error.into()),
        })
    }
}
