//! The budgets for the state that clients make a broker keep: their limits, and who fills them.
//!
//! The rules are in [`ProducerBudget`] and [`Budgets`]. The controller enforces the limit on partitions.

mod top_clients;

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use raftsman_coordinator::runtime::{Budget, Budgets, Demand, Priority};
use raftsman_log::{PRODUCER_BYTES, ProducerBudget};
use raftsman_metadata::MetadataImage;
use raftsman_settings::{Setting, node};
use raftsman_types::{Caller, ErrorCode, Principal, StateBudget};

use crate::BrokerConfig;
use crate::coordinator::RequestContext;
pub use top_clients::ClientName;
use top_clients::TopClients;

/// How long a budget counts as exceeded after a rejection, and the least time between two log lines about it.
const RECENT: Duration = Duration::from_secs(60);
/// About this many of the latest new partitions decide which client is reported for them.
const PARTITION_WINDOW: usize = 20_000;

/// A broker's budgets. They are unlimited until they are configured.
#[derive(Debug, Default)]
pub struct ClientBudgets {
    pub producers: Arc<ProducerBudget>,
    pub(crate) coordinators: Arc<Budgets>,
    producer_activity: Mutex<Activity>,
    coordinator_activity: [Mutex<Activity>; Budget::ALL.len()],
    partition_creators: Mutex<TopClients>,
}

#[derive(Debug, Default)]
struct Activity {
    clients: TopClients,
    rejections: u64,
    rejected_at: Option<Instant>,
    logged_at: Option<Instant>,
}

impl Activity {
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
    /// Whether a request was rejected recently.
    pub is_exceeded: bool,
    /// The client that has recently asked for the most memory.
    pub client: Option<ClientName>,
}

impl ClientBudgets {
    /// Sets the limits from the dynamic settings, else from `server.properties`, else from the memory limit.
    pub(crate) fn configure(&self, config: &BrokerConfig, image: &MetadataImage) {
        let limit = |setting: Setting<i64>| {
            let given = image.broker_setting(config.node_id, setting).or_else(|| setting.value_in(&config.raw));
            let given = given.and_then(|bytes| usize::try_from(bytes).ok()).filter(|bytes| *bytes > 0);
            given.unwrap_or_else(|| config.memory.client_state())
        };
        self.producers.memory.set_limit(limit(node::PRODUCER_IDS_MAX_BYTES));
        for budget in Budget::ALL {
            self.coordinators.set_limit(budget, limit(name_and_setting(budget).1));
        }
    }

    /// Decides whether a request to a coordinator may add state.
    pub(crate) fn admit(&self, demand: &Demand, sender: &RequestContext) -> Result<(), ErrorCode> {
        let is_admitted = self.coordinators.admits(demand);
        // What a transaction adds is released when it ends, so a busy producer is not responsible for a full budget.
        let is_lasting = demand.priority != Priority::Routine || demand.budget == Budget::Groups;
        if is_admitted && !is_lasting {
            return Ok(());
        }
        let limit = self.coordinators.memory(demand.budget).limit();
        let client = ClientName::new(&sender.principal, sender.client_host.trim_start_matches('/'), &sender.client_id);
        let mut activity = self.coordinator_activity[demand.budget as usize].lock();
        if !is_admitted {
            activity.rejections += 1;
            activity.rejected_at = Some(Instant::now());
            if activity.may_log() {
                let (_, setting) = name_and_setting(demand.budget);
                tracing::warn!(
                    principal = ?client.principal.to_string(),
                    client_id = ?client.client_id,
                    address = client.address,
                    rejections = activity.rejections,
                    "rejected a request that does not fit {setting}={limit}: `raftsman health` shows who fills it"
                );
            }
        }
        if client.principal != Principal::Node {
            // The victims of a flood are rejected too, and their retries must not outweigh the flood.
            activity.clients.add(client, if is_admitted { demand.bytes } else { 1 }, limit);
        }
        if is_admitted { Ok(()) } else { Err(demand.error) }
    }

    /// Notes that a producer has written its first batch to `partitions` partitions.
    pub fn note_new_producer(&self, caller: &Caller, partitions: usize) {
        let limit = self.producers.memory.limit();
        let mut activity = self.producer_activity.lock();
        activity.clients.add(name_of(caller), partitions * PRODUCER_BYTES, limit);
        if self.producers.is_nearly_full() && activity.may_log() {
            let setting = node::PRODUCER_IDS_MAX_BYTES;
            tracing::warn!(
                "evicting producer IDs to stay within {setting}={limit}: `raftsman health` shows who fills it"
            );
        }
    }

    /// Notes that a client has created partitions through this broker.
    pub(crate) fn note_new_partitions(&self, caller: &Caller, partitions: usize) {
        if partitions > 0 && caller.principal != Principal::Node {
            self.partition_creators.lock().add(name_of(caller), partitions, PARTITION_WINDOW);
        }
    }

    pub(crate) fn top_partition_creator(&self) -> Option<ClientName> {
        self.partition_creators.lock().top().cloned()
    }

    pub fn status(&self) -> Vec<BudgetStatus> {
        let status =
            |(name, setting): (&'static str, Setting<i64>), memory: &StateBudget, activity: &Mutex<Activity>| {
                let activity = activity.lock();
                BudgetStatus {
                    name,
                    setting: setting.name(),
                    used: memory.used(),
                    limit: memory.limit(),
                    rejections: activity.rejections,
                    is_exceeded: activity.rejected_at.is_some_and(|at| at.elapsed() < RECENT),
                    client: activity.clients.top().cloned(),
                }
            };
        let producers = ("producer_ids", node::PRODUCER_IDS_MAX_BYTES);
        let mut all = vec![status(producers, &self.producers.memory, &self.producer_activity)];
        for (budget, activity) in Budget::ALL.into_iter().zip(&self.coordinator_activity) {
            all.push(status(name_and_setting(budget), self.coordinators.memory(budget), activity));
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
