//! The changelog topic and its clients.

use std::sync::Arc;

use raftsman_log::sim::Feature;
use raftsman_replica::Acks;

use super::World;
use crate::simulation::client::{
    Client, CommittedConsumer, Deleter, Keys, Producer, ProducerSetup, Transactional, TransactionalSetup,
};
use crate::simulation::scenario::topics::{CHANGELOG_TOPIC, Cleanup, TopicPlan};

impl World {
    /// Empty if the scenario has no changelog.
    pub(super) fn changelog_topic(&mut self) -> Vec<TopicPlan> {
        if self.scenario.changelog.is_empty() {
            return Vec::new();
        }
        let cleanup = if self.scenario.has(Feature::Compaction) { Cleanup::Keys } else { Cleanup::All };
        let mut plan = TopicPlan::new(CHANGELOG_TOPIC, 1, 2).living(cleanup, &mut self.env);
        if cleanup == Cleanup::Keys && self.scenario.has(Feature::DeleteRecords) {
            plan.set("cleanup.policy", "compact,delete");
        }
        vec![if self.scenario.has(Feature::Tiering) { self.perhaps_tiered(plan) } else { plan }]
    }

    /// Returns the last client's id.
    pub(super) fn add_changelog_clients(&mut self, mut next: i32, topics: &[TopicPlan]) -> i32 {
        let Some(plan) = topics.iter().find(|plan| *plan.name == *CHANGELOG_TOPIC) else { return next };
        let (brokers, plans) = (self.scenario.brokers, std::slice::from_ref(plan));
        let keys = Keys::Changing { has_tombstones: self.scenario.has(Feature::Tombstones) };
        next += 1;
        let random = self.producer_setup(next, plans);
        let max_pause_ms = self.env.between(60, 250);
        let setup = ProducerSetup {
            partition: 0,
            acks: Acks::All,
            idempotent: true,
            backs_off: true,
            keys,
            max_pause_ms,
            ..random
        };
        self.history.producer(next, setup.idempotent);
        self.clients.insert(next, Client::Producer(Producer::new(setup)));
        if self.scenario.has(Feature::Transactions) {
            self.history.transactions.topic(Arc::clone(&plan.name));
            for n in 0..2 {
                next += 1;
                let setup = TransactionalSetup {
                    id: next,
                    brokers,
                    transactional_id: format!("changelog-{n}").into(),
                    topic: Arc::clone(&plan.name),
                    keys,
                    bumps_epoch: self.env.one_in(2),
                    // An open transaction holds up compaction.
                    transaction_timeout: self.env.millis(500, 2000),
                    max_pause_ms: self.env.between(100, 400),
                    source: None,
                };
                self.clients.insert(next, Client::Transactional(Box::new(Transactional::new(setup))));
            }
        }
        if self.scenario.has(Feature::DeleteRecords) {
            next += 1;
            self.clients.insert(next, Client::Deleter(Deleter::new(next, brokers, plans)));
        }
        next += 1;
        let consumer = CommittedConsumer::new(next, brokers, Arc::clone(&plan.name)).rewinding();
        self.clients.insert(next, Client::CommittedConsumer(consumer));
        next
    }
}
