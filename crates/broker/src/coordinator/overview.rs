use std::collections::BTreeMap;

use raftsman_coordinator::CoordinatorMetrics;
use raftsman_coordinator::groups::{Reply, Request};
use raftsman_protocol::Str;
use raftsman_types::{Offset, TopicId};

use super::{CoordinatorService, RequestContext};

/// An offset that a group has committed.
#[derive(Debug, Clone)]
pub struct CommittedOffset {
    pub group: Str,
    pub topic: Str,
    /// The topic's ID, or zero if the offset was committed without one.
    pub topic_id: TopicId,
    pub partition: i32,
    pub offset: Offset,
}

impl CoordinatorService {
    pub fn metrics(&self) -> &CoordinatorMetrics {
        &self.runtime.metrics
    }

    /// Returns the committed offsets of all groups that this broker coordinates. Does not wait: groups in
    /// `__consumer_offsets` partitions that are still loading are left out.
    pub fn committed_offsets(&self) -> Vec<CommittedOffset> {
        let mut committed = Vec::new();
        for driver in self.runtime.drivers() {
            driver.inspect(|_, state| {
                for (group, stored) in state.into_iter().flat_map(|state| state.groups()) {
                    committed.extend(stored.offsets().map(|(topic, partition, value)| CommittedOffset {
                        group: group.clone(),
                        topic: topic.clone(),
                        topic_id: TopicId(value.topic_id),
                        partition,
                        offset: value.offset,
                    }));
                }
            });
        }
        committed
    }

    /// Returns the number of groups that this broker coordinates, by type and state. Waits until pending group changes
    /// are committed.
    pub async fn count_groups(&self) -> BTreeMap<(Str, Str), usize> {
        let request_context = RequestContext::this_broker();
        // Send the request to all shards before waiting for any response.
        let asked: Vec<_> = self
            .runtime
            .drivers()
            .into_iter()
            .map(|driver| driver.ask(&request_context, &Request::ListGroups))
            .collect();
        let mut counts = BTreeMap::new();
        for response in asked {
            let response = match response {
                Ok(response) => response,
                Err(receiver) => self.runtime.await_response(self.timeout(&Request::ListGroups), receiver).await,
            };
            // Skip a `__consumer_offsets` partition that is loading or changing its leader. Its groups are counted by a
            // later call, or by the new leader.
            let Ok(Reply::ListGroups(Ok(groups))) = response else { continue };
            for group in groups {
                *counts.entry((group.group_type, group.group_state)).or_default() += 1;
            }
        }
        counts
    }
}
