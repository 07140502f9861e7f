//! The budgets for the state that clients make a broker keep: their limits, and who fills them.
//!
//! The rules are in [`ProducerBudget`] and [`Budgets`]. The controller enforces the limit on partitions. [`pool`] divides
//! the broker's memory between them.

mod pool;
mod top_clients;

use std::sync::Arc;
use std::time::Duration;

use raftsman_coordinator::runtime::{Budget, Budgets, Demand, Priority};
use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_log::{PRODUCER_BYTES, ProducerBudget};
use raftsman_metadata::{BudgetForecast, MetadataImage};
use raftsman_settings::{Setting, node};
use raftsman_types::{Caller, ErrorCode, Principal};

use crate::coordinator::RequestContext;
use pool::PoolState;
pub use pool::StateKind;
pub(crate) use pool::follow_usage;
pub use top_clients::ClientName;
use top_clients::TopClients;

/// How long a budget counts as exceeded after a rejection, and the least time between two log lines about it.
const RECENT: Duration = Duration::from_secs(60);
/// The client that is reported for the partition budget is chosen from about this many of the most recently created
/// partitions.
const PARTITION_WINDOW: usize = 20_000;

/// A broker's budgets. They are unlimited until they are configured.
#[derive(Debug, Default)]
pub struct ClientBudgets {
    pub producers: Arc<ProducerBudget>,
    pub(crate) coordinators: Arc<Budgets>,
    producer_activity: Mutex<Activity>,
    coordinator_activity: [Mutex<Activity>; Budget::ALL.len()],
    partition_activity: Mutex<Activity>,
    pool: Mutex<PoolState>,
    pub(crate) forecasts: Mutex<Vec<BudgetForecast>>,
}

#[derive(Debug, Default)]
struct Activity {
    clients: TopClients,
    rejections: u64,
    rejected_at: Option<Instant>,
    logged_at: Option<Instant>,
}

fn is_recent(event: Option<Instant>) -> bool {
    event.is_some_and(|at| at.elapsed() < RECENT)
}

impl Activity {
    fn note_rejection(&mut self) {
        self.rejections += 1;
        self.rejected_at = Some(Instant::now());
    }

    fn may_log(&mut self) -> bool {
        let is_due = self.logged_at.is_none_or(|at| at.elapsed() >= RECENT);
        if is_due {
            self.logged_at = Some(Instant::now());
        }
        is_due
    }
}

/// The state of one memory budget.
#[derive(Debug)]
pub struct BudgetStatus {
    /// The `budget` label of the metrics.
    pub name: &'static str,
    pub setting: &'static str,
    pub used: usize,
    pub limit: usize,
    pub rejections: u64,
    /// Whether a request was rejected recently, or an evicted producer could still retry.
    pub is_exceeded: bool,
    /// The client that has recently added the most, if that is a significant part of the usage.
    pub client: Option<ClientName>,
    /// Another kind of state that takes more of the same memory.
    pub filled_by: Option<StateKind>,
    /// The worst effect that the failure of one other broker would have, if any.
    pub forecast: Option<BudgetForecast>,
}

impl ClientBudgets {
    /// Decides whether a request to a coordinator may add state.
    pub(crate) fn admit(&self, demand: &Demand, sender: &RequestContext) -> Result<(), ErrorCode> {
        let is_admitted = self.coordinators.admits(demand);
        // What a transaction adds is released when it ends, so a busy producer is not responsible for a full budget.
        if is_admitted && demand.priority == Priority::Transaction {
            return Ok(());
        }
        let limit = self.coordinators.limit(demand.budget);
        let client = ClientName::new(&sender.principal, sender.client_host.trim_start_matches('/'), &sender.client_id);
        let mut activity = self.coordinator_activity[demand.budget as usize].lock();
        if !is_admitted {
            activity.note_rejection();
            if activity.may_log() {
                let (_, setting) = name_and_setting(demand.budget);
                tracing::warn!(
                    principal = ?client.principal.to_string(),
                    client_id = ?client.client_id,
                    address = client.address,
                    rejections = activity.rejections,
                    filled_by = self.filled_by(demand.budget).map(|kind| kind.name),
                    "rejected a request that does not fit {setting}={limit}: `raftsman health` shows who fills it"
                );
            }
        }
        if is_admitted && client.principal != Principal::Node {
            activity.clients.add(client, demand.bytes, limit);
        }
        if is_admitted { Ok(()) } else { Err(demand.error) }
    }

    /// Notes that a producer has written its first batch to `partitions` partitions.
    pub fn note_new_producer(&self, caller: &Caller, partitions: usize) {
        let limit = self.producers.capacity_bytes();
        let mut activity = self.producer_activity.lock();
        activity.clients.add(name_of(caller), partitions * PRODUCER_BYTES, limit);
        if self.producers.may_miss_retries() && activity.may_log() {
            let setting = node::PRODUCER_IDS_MAX_BYTES;
            tracing::warn!(
                limit,
                "evicted producers that could still retry: `raftsman health` shows who fills {setting}"
            );
        }
    }

    /// Notes that a client has created partitions through this broker.
    pub(crate) fn note_new_partitions(&self, caller: &Caller, partitions: usize) {
        if partitions > 0 && caller.principal != Principal::Node {
            self.partition_activity.lock().clients.add(name_of(caller), partitions, PARTITION_WINDOW);
        }
    }

    /// Notes that the controller has rejected a request from this broker, because of any node's partition budget.
    pub(crate) fn note_rejected_partitions(&self) {
        self.partition_activity.lock().note_rejection();
    }

    pub fn partition_rejections(&self) -> u64 {
        self.partition_activity.lock().rejections
    }

    pub(crate) fn were_partitions_rejected(&self) -> bool {
        is_recent(self.partition_activity.lock().rejected_at)
    }

    pub(crate) fn top_partition_creator(&self, image: &MetadataImage) -> Option<ClientName> {
        self.partition_activity.lock().clients.top(image.partition_counts.live.min(PARTITION_WINDOW)).cloned()
    }

    pub fn status(&self) -> Vec<BudgetStatus> {
        let status = |(name, setting): (&'static str, Setting<i64>), used: usize, limit, activity: &Mutex<Activity>| {
            let activity = activity.lock();
            BudgetStatus {
                name,
                setting: setting.name(),
                used,
                limit,
                rejections: activity.rejections,
                is_exceeded: is_recent(activity.rejected_at),
                client: activity.clients.top(used.min(limit)).cloned(),
                filled_by: None,
                forecast: None,
            }
        };
        let names = ("producer_ids", node::PRODUCER_IDS_MAX_BYTES);
        // The reported limit includes the free memory that producers may borrow, because `producer.ids.max.bytes` adds
        // capacity only if it is raised above that total.
        let (used, limit) = (self.producers.memory.used(), self.producers.capacity_bytes());
        let producers = status(names, used, limit, &self.producer_activity);
        let mut all = vec![BudgetStatus { is_exceeded: self.producers.may_miss_retries(), ..producers }];
        for (budget, activity) in Budget::ALL.into_iter().zip(&self.coordinator_activity) {
            let (used, limit) = (self.coordinators.used(budget), self.coordinators.limit(budget));
            let forecast = self.forecasts.lock().iter().find(|it| it.budget == budget as usize).copied();
            let filled_by = self.filled_by(budget);
            all.push(BudgetStatus { filled_by, forecast, ..status(name_and_setting(budget), used, limit, activity) });
        }
        all
    }
}

fn name_and_setting(budget: Budget) -> (&'static str, Setting<i64>) {
    match budget {
        Budget::TransactionalIds => ("transactional_ids", node::TRANSACTIONAL_IDS_MAX_BYTES),
        Budget::Groups => ("groups", node::GROUPS_MAX_BYTES),
        Budget::Offsets => ("offsets", node::OFFSETS_MAX_BYTES),
    }
}

fn name_of(caller: &Caller) -> ClientName {
    ClientName::new(&caller.principal, &caller.host(), caller.client_id.as_deref().unwrap_or_default())
}
