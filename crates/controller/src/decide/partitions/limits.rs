//! Enforces the topic limits and each node's partition budget (`partitions.max.bytes`).
//!
//! Only additions are checked, so a cluster that exceeds a limit keeps running. A check visits the nodes and the new
//! replicas, but no existing partition.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_metadata::{
    COORDINATOR_BUDGETS, Footprint, MetadataImage, MetadataRecord, NodeLimits, PartitionImage, TopicImage, features,
};
use raftsman_settings::node::{
    DELETED_TOPIC_RETENTION_MS, PARTITIONS_MAX_BYTES, TOPIC_MAX_PARTITIONS, TOPIC_MIN_REPLICATION_FACTOR,
};
use raftsman_types::{BrokerId, ErrorCode, is_internal_topic};

use super::min_isr::push_clearing_elr;
use super::reassignment::target_replicas;
use crate::decide::context::{Decision, DecisionContext, Draft, MemoryReports, RequestError, rejection};

/// Internal topics are exempt from the budget up to this size. A client can create them too, with any size.
const MAX_EXEMPT_PARTITIONS: usize = 500;

/// The limits of all nodes, applied to one state of the metadata.
pub(in crate::decide) struct Limits<'a> {
    image: &'a MetadataImage,
    nodes: BTreeMap<BrokerId, NodeLimits>,
    memory: &'a MemoryReports,
}

impl<'a> Limits<'a> {
    pub fn new(context: &DecisionContext<'a>, image: &'a MetadataImage) -> Limits<'a> {
        let active = image.controller.map(|(id, _)| id);
        // A controller can stay registered after it has left the quorum, so registrations count only until the first poll.
        let members = &context.controllers.0;
        let controllers = members.keys().chain(image.controllers.keys().filter(|_| members.is_empty()));
        let ids: BTreeSet<BrokerId> = image.brokers.keys().chain(controllers).copied().chain(active).collect();
        let own = context.settings.limits;
        let limits_of = |id: BrokerId| match (Some(id) == active, context.reports.limits(id)) {
            // A broker's partition budget changes with its other state.
            (true, reported) => NodeLimits {
                partition_bytes: reported.and_then(|it| it.partition_bytes).or(own.partition_bytes),
                ..own
            },
            (false, reported) => reported.or(image.node_limits.get(&id).copied()).unwrap_or_default(),
        };
        Limits {
            image,
            memory: context.reports.memory(),
            nodes: ids.into_iter().map(|id| (id, limits_of(id))).collect(),
        }
    }

    /// Checks new partitions, given by their replicas, for a topic that has `present` partitions.
    pub fn check_partitions(&self, topic: &str, present: usize, added: &[Vec<BrokerId>]) -> Result<(), RequestError> {
        let total = present + added.len();
        self.check_partition_count(topic, total)?;
        self.check_replication_factor(topic, added.iter().map(Vec::len))?;
        if is_exempt(topic) && total <= MAX_EXEMPT_PARTITIONS {
            return Ok(());
        }
        let metadata = Footprint { topics: usize::from(present == 0), partitions: added.len(), replicas: 0 };
        self.check_budgets(metadata, added.iter().flatten())
    }

    /// Checks an undelete. Topic policies do not apply to existing data, and the metadata of a deleted topic already
    /// counts against the budgets.
    pub fn check_undelete(&self, name: &str, topic: &TopicImage) -> Result<(), RequestError> {
        if is_exempt(name) && topic.partitions.len() <= MAX_EXEMPT_PARTITIONS {
            return Ok(());
        }
        self.check_budgets(Footprint::default(), topic.partitions.values().flat_map(|state| &state.replicas))
    }

    /// Checks a reassignment. A partition may keep a replication factor that is too low. Replacing the replicas of
    /// brokers that are down, cordoned or in maintenance may exceed a budget, because it preserves redundancy.
    pub fn check_move(&self, topic: &str, before: &PartitionImage, target: &[BrokerId]) -> Result<(), RequestError> {
        if target.len() < target_replicas(before).len() {
            self.check_replication_factor(topic, [target.len()].into_iter())?;
        }
        let image = self.image;
        let is_leaving = |id: BrokerId| {
            let is_cordoned = image.broker(id).is_some_and(|broker| image.is_cordoned(broker));
            is_cordoned || !image.is_active(id) || image.is_in_maintenance(id)
        };
        let evacuated = before.replicas.iter().filter(|id| !target.contains(id) && is_leaving(**id));
        let added = target.iter().filter(|id| !before.has_replica(**id));
        if added.clone().count() <= evacuated.count() { Ok(()) } else { self.check_new_replicas(topic, added) }
    }

    /// Checks the budgets of the brokers that get a replica of an existing partition.
    pub fn check_new_replicas<'r>(
        &self,
        topic: &str,
        added: impl Iterator<Item = &'r BrokerId>,
    ) -> Result<(), RequestError> {
        if is_exempt(topic) { Ok(()) } else { self.check_budgets(Footprint::default(), added) }
    }

    /// The number of new replicas after which placement prefers other brokers. A quarter of the budget is left over,
    /// because the broker also needs memory for the metadata of the partitions that go elsewhere.
    pub fn spare_replicas(&self, id: BrokerId) -> u64 {
        let budget = self.nodes.get(&id).and_then(|limits| self.image.partition_budget(id, *limits));
        (budget.unwrap_or(u64::MAX) / 4 * 3).saturating_sub(self.image.partition_bytes(id)) / Footprint::REPLICA_BYTES
    }

    fn check_partition_count(&self, topic: &str, count: usize) -> Result<(), RequestError> {
        let strictest = self.nodes.values().filter_map(|limits| limits.max_partitions).min();
        match self.image.cluster_setting(TOPIC_MAX_PARTITIONS).or(strictest) {
            Some(most) if count > most as usize && !is_exempt(topic) => violation(format!(
                "Topic '{topic}' would have {count} partitions, but {TOPIC_MAX_PARTITIONS} is {most}."
            )),
            _ => Ok(()),
        }
    }

    fn check_replication_factor(&self, topic: &str, factors: impl Iterator<Item = usize>) -> Result<(), RequestError> {
        let strictest = self.nodes.values().filter_map(|limits| limits.min_replication_factor).max();
        match self.image.cluster_setting(TOPIC_MIN_REPLICATION_FACTOR).or(strictest).zip(factors.min()) {
            Some((least, factor)) if factor < least as usize && !is_exempt(topic) => violation(format!(
                "Topic '{topic}' would have a replication factor of {factor}, but {TOPIC_MIN_REPLICATION_FACTOR} is \
                 {least}."
            )),
            _ => Ok(()),
        }
    }

    /// Names the client state that reduces a node's partition budget by more than the partitions need.
    fn larger_state(&self, node: BrokerId, needed: u64) -> Option<String> {
        let memory = self.memory.0.get(&node).filter(|memory| memory.limits_partitions)?;
        let (used, what) =
            memory.budgets.iter().zip(COORDINATOR_BUDGETS).map(|(it, (what, _))| (it.used, what)).max()?;
        (used > needed)
            .then(|| format!("The {what} take {used} bytes of the same memory. Free them as `raftsman health` advises"))
    }

    /// Checks that every node has memory for `metadata` and for its part of the new `replicas`.
    fn check_budgets<'r>(
        &self,
        metadata: Footprint,
        replicas: impl Iterator<Item = &'r BrokerId>,
    ) -> Result<(), RequestError> {
        let mut counts: BTreeMap<BrokerId, usize> = BTreeMap::new();
        replicas.for_each(|id| *counts.entry(*id).or_default() += 1);
        for (id, limits) in &self.nodes {
            let added = Footprint { replicas: counts.get(id).copied().unwrap_or(0), ..metadata }.bytes();
            let needed = self.image.partition_bytes(*id) + added;
            if added > 0
                && let Some(budget) = self.image.partition_budget(*id, *limits).filter(|budget| needed > *budget)
            {
                let retained = self.image.deleted_partition_bytes();
                let remedy = match needed - retained <= budget {
                    true => format!(
                        "Deleted topics take {retained} bytes until {DELETED_TOPIC_RETENTION_MS} ends. Wait for that"
                    ),
                    false => self.larger_state(*id, needed).unwrap_or_else(|| "Delete topics".to_owned()),
                };
                return violation(format!(
                    "Node {id} would need {needed} bytes for partitions, but its {PARTITIONS_MAX_BYTES} is {budget}. \
                     {remedy}, give the node more memory, or raise the setting."
                ));
            }
        }
        Ok(())
    }
}

/// Whether the cluster needs the topic for itself. Such a topic has its own settings for partitions and replicas.
fn is_exempt(topic: &str) -> bool {
    is_internal_topic(topic) || topic == "_schemas"
}

fn violation(message: String) -> Result<(), RequestError> {
    Err(rejection(ErrorCode::PolicyViolation, message))
}

/// Returns the record that stores a node's limits, unless the metadata already has them or cannot hold them.
pub fn limits_record(image: &MetadataImage, node: BrokerId, limits: NodeLimits) -> Option<MetadataRecord> {
    let min_insync_replicas = limits.min_insync_replicas.filter(|_| features::has_static_min_isr(image));
    let limits = NodeLimits { min_insync_replicas, ..limits };
    let record = MetadataRecord::SetNodeLimits { node, limits };
    let is_new = image.has_node(node) && image.node_limits.get(&node).copied().unwrap_or_default() != limits;
    (is_new && image.check_writable(&record).is_ok()).then_some(record)
}

pub(in crate::decide) fn record_all(context: &DecisionContext<'_>) -> Decision<()> {
    let mut draft = Draft::new(context.image);
    record(context, &mut draft);
    draft.finish(())
}

/// Stores the limits that the nodes have reported, and those of this controller.
pub(in crate::decide) fn record(context: &DecisionContext<'_>, draft: &mut Draft) {
    let active = context.image.controller.map(|(id, _)| id);
    for node in context.image.brokers.keys().chain(context.image.controllers.keys()) {
        let limits = context.reports.limits(*node).or((Some(*node) == active).then_some(context.settings.limits));
        if let Some(record) = limits.and_then(|limits| limits_record(draft.image(), *node, limits)) {
            push_clearing_elr(draft, record);
        }
    }
}
