//! The budgets for the state that clients make a broker keep: their limits, and who fills them.
//!
//! The rules are in [`ProducerBudget`] and [`Budgets`]. The controller enforces the limit on partitions.

mod pool;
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
use pool::{PRODUCERS, Pool, with_headroom};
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
    partition_activity: Mutex<Activity>,
    pool: Mutex<Option<Pool>>,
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
    /// Whether a request was rejected, or an established producer evicted, recently.
    pub is_exceeded: bool,
    /// The client that has recently added the most, if that is a significant part of the usage.
    pub client: Option<ClientName>,
}

impl ClientBudgets {
    /// Sets the limits from the dynamic settings, else from `server.properties`, else from the memory limit.
    pub(crate) fn configure(&self, config: &BrokerConfig, image: &MetadataImage) {
        let limit = |setting: Setting<i64>| {
            let given = image.broker_setting(config.node_id, setting).or_else(|| setting.value_in(&config.raw));
            given.and_then(|bytes| usize::try_from(bytes).ok())
        };
        let [transactions, groups, offsets] = Budget::ALL.map(|budget| limit(name_and_setting(budget).1));
        let given = [transactions, groups, offsets, limit(node::PRODUCER_IDS_MAX_BYTES)];
        let mut pool = self.pool.lock();
        if pool.as_ref().is_none_or(|pool| pool.given != given) {
            let limits = pool.insert(Pool::new(given, config.memory.client_state())).limits;
            self.producers.memory.set_limit(limits[PRODUCERS]);
            Budget::ALL.into_iter().for_each(|budget| self.coordinators.set_limit(budget, limits[budget as usize]));
        }
    }

    /// Borrows memory for `budget` if `bytes` more would leave it little headroom. The producers' limit stays in force
    /// even if they lend, because a flood of groups must not evict producers.
    fn borrow_for(&self, budget: Budget, bytes: usize) {
        let memory = |budget| self.coordinators.memory(budget);
        // State that was loaded after a restart or a failover has not borrowed its memory yet.
        let is_over_limit = |budget: &Budget| memory(*budget).used() > memory(*budget).limit();
        if (with_headroom(memory(budget).used() + bytes) > memory(budget).limit()
            || Budget::ALL.iter().any(is_over_limit))
            && let Some(pool) = self.pool.lock().as_mut()
        {
            let [transactions, groups, offsets] = Budget::ALL.map(|budget| memory(budget).used());
            let mut used = [transactions, groups, offsets, self.producers.memory.used()];
            Budget::ALL.into_iter().filter(is_over_limit).for_each(|loaded| pool.lend_to(loaded as usize, used));
            used[budget as usize] += bytes;
            pool.lend_to(budget as usize, used);
            Budget::ALL.into_iter().for_each(|budget| memory(budget).set_limit(pool.limits[budget as usize]));
        }
    }

    /// Decides whether a request to a coordinator may add state.
    pub(crate) fn admit(&self, demand: &Demand, sender: &RequestContext) -> Result<(), ErrorCode> {
        self.borrow_for(demand.budget, demand.bytes);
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
            activity.note_rejection();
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
        if is_admitted && client.principal != Principal::Node {
            activity.clients.add(client, demand.bytes, limit);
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
        let total = image.partition_counts.live + image.partition_counts.deleted;
        self.partition_activity.lock().clients.top(total.min(PARTITION_WINDOW)).cloned()
    }

    pub fn status(&self) -> Vec<BudgetStatus> {
        // Loading a shard adds state without a request.
        Budget::ALL.into_iter().for_each(|budget| self.borrow_for(budget, 0));
        let status =
            |(name, setting): (&'static str, Setting<i64>), memory: &StateBudget, activity: &Mutex<Activity>| {
                let activity = activity.lock();
                BudgetStatus {
                    name,
                    setting: setting.name(),
                    used: memory.used(),
                    limit: memory.limit(),
                    rejections: activity.rejections,
                    is_exceeded: is_recent(activity.rejected_at),
                    client: activity.clients.top(memory.used().min(memory.limit())).cloned(),
                }
            };
        let producers = ("producer_ids", node::PRODUCER_IDS_MAX_BYTES);
        let producers = status(producers, &self.producers.memory, &self.producer_activity);
        let mut all =
            vec![BudgetStatus { is_exceeded: is_recent(self.producers.established_evicted_at()), ..producers }];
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
