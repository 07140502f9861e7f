//! The topics and clients of a run with share groups.

use std::sync::Arc;
use std::time::Duration;

use raftsman_coordinator::share_partition::Limits;
use raftsman_protocol::Str;

use super::World;
use crate::simulation::client::{Client, ShareMember, ShareMemberSetup};
use crate::simulation::history::shares::MAX_DELIVERIES;
use crate::simulation::invariants::SHARE_STATE_TOPIC;
use crate::simulation::scenario::topics::{Cleanup, TopicPlan};

/// Members of one group.
const MAX_MEMBERS: u64 = 3;

impl World {
    /// One topic for each share group, and the share coordinator's. Empty without share groups.
    pub(super) fn topics_of_share_groups(&mut self) -> Vec<TopicPlan> {
        let groups = self.scenario.share_groups;
        if groups == 0 {
            return Vec::new();
        }
        let own = (0..groups).map(|n| TopicPlan::new(format!("q{n}"), self.env.between(1, 3) as i32, 2));
        let mut topics: Vec<TopicPlan> = own.collect();
        topics = topics.into_iter().map(|plan| self.perhaps_tiered(plan)).collect();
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
            let limits = Limits {
                lock: self.env.millis(200, 1500),
                deliveries: MAX_DELIVERIES,
                records: self.env.between(10, 100) as i64,
                keeps_dead_letters: false,
            };
            for _ in 0..self.env.between(1, MAX_MEMBERS + 1) {
                next += 1;
                let lock_ms = Duration::as_millis(&limits.lock) as u64;
                let setup = ShareMemberSetup {
                    id: next,
                    brokers: self.scenario.brokers,
                    group: group.clone(),
                    topic: Arc::clone(&topic[0].name),
                    limits,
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
