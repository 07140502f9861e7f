//! The topics and clients of a run with share groups.

use std::sync::Arc;
use std::time::Duration;

use raftsman_coordinator::share_partition::{DeliveryRules, Limits};
use raftsman_protocol::Str;

use super::World;
use crate::simulation::Fault;
use crate::simulation::client::{Client, ShareMember, ShareMemberSetup};
use crate::simulation::history::shares::MAX_DELIVERIES;
use crate::simulation::invariants::SHARE_STATE_TOPIC;
use crate::simulation::scenario::topics::{Cleanup, TopicPlan};

/// Members of one group.
const MAX_MEMBERS: u64 = 3;
/// Longer than the nodes' clocks usually differ from the clients'.
const DELAY_MS: i64 = 2500;

impl World {
    /// The two lowest bits of the seed select order by key and a delay.
    pub(super) fn delivery_rules(&self) -> DeliveryRules {
        let seed = self.scenario.seed;
        DeliveryRules { is_ordered: seed & 1 != 0, delay_ms: (seed & 2 != 0).then_some(DELAY_MS), ..Default::default() }
    }

    /// One topic for each share group, and the share coordinator's. Empty without share groups.
    pub(super) fn topics_of_share_groups(&mut self) -> Vec<TopicPlan> {
        let groups = self.scenario.share_groups;
        if groups == 0 {
            return Vec::new();
        }
        let own = (0..groups).map(|n| TopicPlan::new(format!("q{n}"), self.env.between(1, 3) as i32, 2));
        let mut topics: Vec<TopicPlan> = own.collect();
        let has_keys = self.delivery_rules().is_ordered;
        topics = topics.into_iter().map(|plan| self.perhaps_tiered(TopicPlan { has_keys, ..plan })).collect();
        let mut states = TopicPlan::new(SHARE_STATE_TOPIC, self.env.between(1, 4) as i32, 2);
        if self.scenario.living {
            states = states.living(Cleanup::Keys, &mut self.env);
        }
        topics.push(states);
        topics
    }

    /// Adds the members of the share groups, and a producer for each group's topic. Returns the
    /// last client's id.
    pub(super) fn add_share_groups(&mut self, mut next: i32, topics: &[TopicPlan]) -> i32 {
        for n in 0..self.scenario.share_groups {
            let topic = &topics[n..=n];
            let group = Str::from(format!("share-group-{n}"));
            self.history.shares.group(group.clone(), Arc::clone(&topic[0].name));
            next += 1;
            self.add_producer_of(next, topic);
            let mut limits = Limits {
                lock: self.env.millis(200, 1500),
                deliveries: MAX_DELIVERIES,
                records: self.env.between(10, 100) as i64,
                ..Limits::DEFAULT
            };
            let rules = self.delivery_rules();
            if rules.needs_inspection() {
                limits.backoff = self.env.millis(0, 200);
                limits.waiting = self.env.between(10, 200) as i64;
            }
            // A leader's clock can stay an hour behind, so the delay is removed in the end.
            let has_wrong_clocks = self.scenario.faults.contains(&Fault::ClockJump);
            let final_rules = DeliveryRules { delay_ms: rules.delay_ms.filter(|_| !has_wrong_clocks), ..rules };
            for _ in 0..self.env.between(1, MAX_MEMBERS + 1) {
                next += 1;
                let lock_ms = Duration::as_millis(&limits.lock) as u64;
                let setup = ShareMemberSetup {
                    id: next,
                    brokers: self.scenario.brokers,
                    group: group.clone(),
                    topic: Arc::clone(&topic[0].name),
                    limits,
                    rules,
                    final_rules,
                    // Some records take longer than their lock lasts.
                    max_works_ms: self.env.between(5, lock_ms * 5 / 4),
                    stays: self.env.between(30, 400) as u32,
                };
                self.clients.insert(next, Client::ShareMember(Box::new(ShareMember::new(setup))));
            }
        }
        next
    }
}
