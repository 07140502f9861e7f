//! The topics and clients of a run with transactions.

use std::sync::Arc;
use std::time::Duration;

use raftsman_log::sim::Feature;
use raftsman_protocol::Str;
use raftsman_replica::Isolation;
use raftsman_types::{Offset, TopicIdPartition};

use super::World;
use crate::simulation::client::{Client, CommittedConsumer, Keys, Transactional, TransactionalSetup};
use crate::simulation::invariants::TRANSACTIONS_TOPIC;
use crate::simulation::scenario::topics::{Cleanup, TopicPlan};

/// The topic that clients with transactional ids write to.
const TOPIC: &str = "transactions";
/// The topic of the copies, and the group that stores the read offsets.
const COPIES: &str = "copies";
const GROUP: &str = "copiers";
/// The timestamp that asks ListOffsets for the log end.
const LATEST: i64 = -1;

impl World {
    /// Empty if the scenario has no transactions.
    pub(super) fn topics_of_transactions(&mut self) -> Vec<TopicPlan> {
        if self.scenario.transactional == 0 && !self.scenario.has(Feature::Transactions) {
            return Vec::new();
        }
        let mut states = TopicPlan::new(TRANSACTIONS_TOPIC, self.env.between(1, 4) as i32, 2);
        if self.scenario.living {
            states = states.living(Cleanup::Keys, &mut self.env);
        }
        if self.scenario.transactional == 0 {
            return vec![states];
        }
        let written = TopicPlan::new(TOPIC, self.env.between(1, 5) as i32, 2);
        let mut topics = vec![self.perhaps_tiered(written), states];
        if self.scenario.copiers > 0 {
            topics.push(TopicPlan::new(COPIES, self.env.between(1, 4) as i32, 2));
        }
        topics
    }

    /// Adds the transactional clients, and a consumer of what they commit. Returns the last
    /// client's id.
    pub(super) fn add_transactional(&mut self, mut next: i32) -> i32 {
        if self.scenario.transactional == 0 {
            return next;
        }
        let topic: Arc<str> = TOPIC.into();
        self.history.transactions.topic(Arc::clone(&topic));
        for n in 0..self.scenario.transactional {
            next += 1;
            let env = &mut self.env;
            // Two clients with one transactional id fence each other.
            let id = if n > 0 && env.one_in(5) { n - 1 } else { n };
            let setup = TransactionalSetup {
                id: next,
                brokers: self.scenario.brokers,
                transactional_id: Str::from(format!("transactional-{id}")),
                topic: Arc::clone(&topic),
                bumps_epoch: !env.one_in(3),
                transaction_timeout: if env.one_in(3) { env.millis(300, 1500) } else { Duration::from_secs(6) },
                max_pause_ms: env.between(8, 120),
                source: None,
                keys: Keys::None,
            };
            self.clients.insert(next, Client::Transactional(Box::new(Transactional::new(setup))));
        }
        let mut written = vec![Arc::clone(&topic)];
        if self.scenario.copiers > 0 {
            next = self.add_copiers(next, &topic);
            written.push(COPIES.into());
        }
        for topic in written {
            next += 1;
            let consumer = CommittedConsumer::new(next, self.scenario.brokers, topic);
            self.clients.insert(next, Client::CommittedConsumer(consumer));
        }
        if self.scenario.tiered {
            next += 1;
            let consumer = CommittedConsumer::new(next, self.scenario.brokers, topic).rewinding();
            self.clients.insert(next, Client::CommittedConsumer(consumer));
        }
        next
    }

    /// Adds clients that share one transactional id and one group. One of them copies, and the
    /// others take over.
    fn add_copiers(&mut self, mut next: i32, source: &Arc<str>) -> i32 {
        self.history.transactions.copies(Arc::clone(source), COPIES.into(), GROUP.into());
        let bumps_epoch = !self.env.one_in(3);
        for _ in 0..self.scenario.copiers {
            next += 1;
            let setup = TransactionalSetup {
                id: next,
                brokers: self.scenario.brokers,
                transactional_id: GROUP.into(),
                topic: COPIES.into(),
                keys: Keys::None,
                bumps_epoch,
                transaction_timeout: self.env.millis(1000, 6000),
                max_pause_ms: self.env.between(8, 60),
                source: Some((Arc::clone(source), GROUP.into())),
            };
            self.clients.insert(next, Client::Transactional(Box::new(Transactional::new(setup))));
        }
        next
    }

    pub(super) fn last_stable_offset(&self, at: TopicIdPartition) -> Option<Offset> {
        let leader = self.observer.newest_image()?.partition(at)?.leader?;
        let replicas = self.nodes.get(&leader.0)?.process.as_ref()?.broker.replicas();
        Some(replicas.manager().list_offset(at, LATEST, Isolation::ReadCommitted, None).ok()?.offset)
    }

    /// Describes a transaction that has not ended everywhere, if there is one.
    pub(super) fn open_transaction(&self) -> Option<String> {
        let open = self.observer.coordinators.unsettled().or_else(|| self.observer.transactions.unsettled());
        open.or_else(|| {
            self.history.transactions.partitions(&self.observer).into_iter().find_map(|at| {
                let stable = self.last_stable_offset(at)?;
                let end = self.observer.committed_end(at);
                (stable < end).then(|| format!("{at}: the last stable offset is {stable} of {end}"))
            })
        })
    }
}
