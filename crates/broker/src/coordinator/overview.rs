use std::collections::BTreeMap;

use raftsman_coordinator::CoordinatorMetrics;
use raftsman_coordinator::groups::{Reply, Request, StoredGroup};
use raftsman_metadata::ShardBytes;
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_group_history::DescribeGroupHistoryResponse;
use raftsman_types::TopicIdPartition;

use super::{CoordinatorService, RequestContext, ShareStateService, TransactionService};

/// The memory of all shards of a broker that have any state.
pub(crate) fn shard_bytes(
    groups: &CoordinatorService,
    transactions: &TransactionService,
    share_states: &ShareStateService,
) -> Vec<(TopicIdPartition, ShardBytes)> {
    [groups.runtime.shard_bytes(), transactions.runtime.shard_bytes(), share_states.runtime.shard_bytes()].concat()
}

impl CoordinatorService {
    pub fn metrics(&self) -> &CoordinatorMetrics {
        &self.runtime.metrics
    }

    /// Visits the groups that this broker coordinates, except those that are still loading.
    pub(crate) fn visit_groups(&self, mut visit: impl FnMut(&Str, &StoredGroup)) {
        for driver in self.runtime.drivers() {
            driver.inspect(|state| {
                state.into_iter().flat_map(|state| state.groups()).for_each(|(name, group)| visit(name, group))
            });
        }
    }

    /// Returns `None` unless this broker coordinates the group and has loaded it.
    pub(crate) fn inspect_group<T>(&self, name: &str, look: impl FnOnce(&StoredGroup) -> T) -> Option<T> {
        self.runtime.driver_of(name).ok()?.inspect(|state| state?.group(name).map(look))
    }

    /// Adds a group's events to the response. Returns false unless this broker coordinates the group.
    pub(crate) fn add_history(&self, group: &str, response: &mut DescribeGroupHistoryResponse) -> bool {
        response.now_ms = self.runtime.now().wall.0;
        let driver = self.runtime.driver_of(group);
        driver.is_ok_and(|driver| self.runtime.histories.lock().describe(driver.at.partition, group, response))
    }

    /// How often members have timed out, for the groups in which that has happened.
    pub fn member_timeouts(&self) -> Vec<(Str, u64)> {
        self.runtime.histories.lock().timeouts().map(|(group, count)| (group.clone(), count)).collect()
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
            let response = self.runtime.await_response(self.timeout(&Request::ListGroups), response).await;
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
