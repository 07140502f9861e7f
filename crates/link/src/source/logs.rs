//! Reads the offsets of the source's partitions, for a start position or a rewind.

use std::collections::BTreeMap;

use raftsman_client::OffsetAt;
use raftsman_protocol::messages::alter_link::{SourceLog, SourceTopic};
use raftsman_types::{Offset, TopicPartition};

use super::Source;
use crate::error::SourceError;

impl Source {
    /// Fills in the `logs` of each topic. `first_wanted` returns the position of the first record that is needed.
    pub async fn add_logs(
        &self,
        topics: &mut [&mut SourceTopic],
        first_wanted: &(dyn Fn(&SourceTopic) -> OffsetAt + Sync),
    ) -> Result<(), SourceError> {
        let (mut all, mut by_time) = (Vec::new(), BTreeMap::<i64, Vec<_>>::new());
        for topic in topics.iter() {
            all.extend(partitions(topic));
            by_time.entry(first_wanted(topic).timestamp()).or_default().extend(partitions(topic));
        }
        // The end offsets are read before the timestamp lookups. If a lookup finds no record, the end offset is used
        // instead, and must not skip records that arrived after the lookup.
        let starts = self.offsets(all.clone(), OffsetAt::Earliest).await?;
        let (ends, mut firsts) = (self.offsets(all, OffsetAt::Latest).await?, BTreeMap::new());
        for (timestamp, partitions) in by_time {
            firsts.append(&mut self.offsets(partitions, OffsetAt::from_timestamp(timestamp)).await?);
        }
        for topic in topics {
            for at in partitions(topic) {
                let (Some(&start), Some(&end)) = (starts.get(&at), ends.get(&at)) else {
                    return Err(SourceError::MissingOffsets(at));
                };
                topic.logs.push(SourceLog { start, first_wanted: firsts.get(&at).copied().unwrap_or(end), end });
            }
        }
        Ok(())
    }

    /// Lists the partitions' offsets. Partitions without a matching record are omitted.
    pub(super) async fn offsets(
        &self,
        partitions: Vec<TopicPartition>,
        wanted: OffsetAt,
    ) -> Result<BTreeMap<TopicPartition, Offset>, SourceError> {
        let mut offsets = BTreeMap::new();
        for (at, listed) in self.client.list_offsets(partitions, wanted).await {
            offsets.extend(listed?.map(|listed| (at, listed.offset)));
        }
        Ok(offsets)
    }
}

fn partitions(topic: &SourceTopic) -> Vec<TopicPartition> {
    (0..topic.partitions).map(|partition| TopicPartition { topic: (&*topic.name).into(), partition }).collect()
}
