//! Foresees the usage of the coordinators' budgets after a broker has stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftsman_metadata::{BudgetForecast, CoordinatorMemory, MetadataImage, ShardBytes};
use raftsman_types::{BrokerId, TopicIdPartition};

use super::Standing;

/// The last report of each broker.
#[derive(Debug, Clone, Default)]
pub struct MemoryReports(pub BTreeMap<BrokerId, Arc<CoordinatorMemory>>);

impl MemoryReports {
    /// The budgets of `broker` that would grow if the brokers in `all_stopped` stopped. A forecast names the first.
    pub fn after_stop(
        &self,
        image: &MetadataImage,
        all_stopped: &BTreeSet<BrokerId>,
        broker: BrokerId,
    ) -> Vec<BudgetForecast> {
        let (Some(&stopped), Some(own)) = (all_stopped.first(), self.0.get(&broker)) else { return Vec::new() };
        let mut added = ShardBytes::default();
        for (id, lost) in all_stopped.iter().filter_map(|id| Some((*id, self.0.get(id)?))) {
            for (at, bytes) in &lost.shards {
                if successor(image, *at, id, all_stopped) == Some(broker) {
                    added.iter_mut().zip(bytes).for_each(|(sum, bytes)| *sum = sum.saturating_add(*bytes));
                }
            }
        }
        let total = added.into_iter().fold(0, u64::saturating_add);
        let forecast = |budget: usize| {
            let usage = own.budgets[budget];
            let limit = usage.limit.saturating_sub(total - added[budget]).max(usage.guaranteed);
            BudgetForecast { budget, stopped, used: usage.used.saturating_add(added[budget]), limit }
        };
        (0..added.len()).filter(|budget| added[*budget] > 0).map(forecast).collect()
    }

    /// For each budget of `broker`, the failure of another broker that would fill it most.
    pub fn worst_cases(&self, image: &MetadataImage, broker: BrokerId) -> Vec<BudgetForecast> {
        let share = |forecast: &BudgetForecast| forecast.used as f64 / forecast.limit.max(1) as f64;
        let mut worst = BTreeMap::new();
        for forecast in self.0.keys().flat_map(|stopped| self.after_stop(image, &[*stopped].into(), broker)) {
            let known = worst.entry(forecast.budget).or_insert(forecast);
            if share(&forecast) > share(known) {
                *known = forecast;
            }
        }
        worst.into_values().collect()
    }
}

/// The replica that an election would choose, unless a full disk or a broken link speaks against it.
fn successor(
    image: &MetadataImage,
    at: TopicIdPartition,
    leader: BrokerId,
    stopped: &BTreeSet<BrokerId>,
) -> Option<BrokerId> {
    // The report may precede a leader change.
    let partition = image.partition(at).filter(|partition| partition.leader == Some(leader))?;
    let preferred = image.preferred_racks(&image.topic(at.topic_id)?.name);
    let others = partition.replicas.iter().copied().filter(|id| !stopped.contains(id));
    others
        .filter(|id| partition.isr.contains(id) && image.is_active(*id))
        .min_by_key(|id| (Standing::recorded(image, *id), image.rack_rank(&preferred, *id)))
}
