//! The bucket of a run: its topics, its faults, and when it has settled.

use std::time::Duration;

use raftsman_metadata::{MetadataImage, RemoteLogUse, TopicImage};
use raftsman_types::TopicIdPartition;

use super::World;
use crate::simulation::broker::BucketSettings;
use crate::simulation::environment::bucket::BucketHealth;
use crate::simulation::environment::bucket_event::{BucketEvent, BucketOperation};
use crate::simulation::environment::event::{Event, NodeTimer};
use crate::simulation::invariants::Checked;
use crate::simulation::scenario::Fault;
use crate::simulation::scenario::topics::{Tiering, TopicPlan};

impl World {
    /// Gives the brokers a bucket, if the scenario has one.
    pub(super) fn add_bucket(&mut self) {
        if !self.scenario.tiered && !self.scenario.backups {
            return;
        }
        let settings = BucketSettings::random(self.scenario.backups, &mut self.env);
        (self.bucket_settings, self.observer.remote_logs.delete_delay) = (Some(settings), settings.delete_delay);
        if self.scenario.bucket_fails {
            self.env.after(Duration::from_millis(1500), Event::Bucket(BucketEvent::Changes));
        }
    }

    /// Tiers a topic that keeps all its records, if the scenario has tiered topics.
    pub(super) fn perhaps_tiered(&mut self, plan: TopicPlan) -> TopicPlan {
        if self.scenario.tiered { plan.tiered(Tiering::Always, &mut self.env) } else { plan }
    }

    pub(super) fn bucket_event(&mut self, event: BucketEvent) -> Checked {
        let now = self.env.now();
        match event {
            BucketEvent::TakesEffect(request) => {
                self.env.trace.note(now, "bucket", &[request.sent.0]);
                self.env.trace.say(now, || match &request.operation {
                    BucketOperation::Put(key, _) => format!("bucket: Put({key:?})"),
                    other => format!("bucket: {other:?}"),
                });
                let checked = self.observer.bucket_asked(&request);
                let response = self.env.bucket.apply(request.operation);
                if let Some(caller) = request.caller {
                    let wait = self.env.bucket_latency();
                    self.env.after(wait, Event::Bucket(BucketEvent::Reply(caller, response)));
                }
                checked
            }
            BucketEvent::Reply(caller, response) => {
                let listed = response.as_ref().map(|response| response.keys.clone()).unwrap_or_default();
                // Nothing receives the response if the process has ended.
                if caller.reply.send(response).is_ok() && !listed.is_empty() {
                    self.observer.bucket_listed(caller.node, &listed);
                }
                self.timer(caller.node, caller.life, NodeTimer::BucketResponded)
            }
            BucketEvent::Changes => {
                if !self.faults_over {
                    self.change_bucket();
                }
                Ok(())
            }
        }
    }

    fn change_bucket(&mut self) {
        let faults = [BucketHealth::Slow, BucketHealth::Failing, BucketHealth::Failing, BucketHealth::Down];
        let fault = self.env.choose(&faults).copied().filter(|_| self.env.bucket.health == BucketHealth::Well);
        self.env.bucket.health = fault.unwrap_or_default();
        self.env.trace.say(self.env.now(), || format!("the bucket is {:?}", self.env.bucket.health));
        let lasts = if self.env.one_in(5) { self.env.millis(2000, 5000) } else { self.env.millis(200, 1500) };
        self.env.after(lasts, Event::Bucket(BucketEvent::Changes));
    }

    /// Repairs the bucket, and sets all wall clocks to the latest time that any may have shown.
    /// Otherwise objects could have an hour to wait for their deletion.
    pub(super) fn mend_bucket(&mut self) {
        self.env.bucket.health = BucketHealth::Well;
        if self.bucket_settings.is_some() {
            let ahead_ms = if self.scenario.faults.contains(&Fault::ClockJump) { 3_500_000 } else { 2000 };
            self.nodes.values().for_each(|node| node.clock.set_wall(ahead_ms));
        }
    }

    /// Describes records that are not copied yet or objects that are not deleted yet, if there are any.
    pub(super) fn unsettled_bucket(&self, image: &MetadataImage) -> Option<String> {
        self.bucket_settings?;
        image.topics.values().find_map(|topic| {
            let usage = self.usage_of(image, topic);
            topic.partitions.iter().filter(|(_, state)| state.leader.is_some()).find_map(|(partition, state)| {
                let at = TopicIdPartition { topic_id: topic.id, partition: *partition };
                let (log, end) = (image.remote_logs.get(&at).map(|log| &**log), self.log_end(state.leader, at));
                // An unclean election can lose a marker or a coordinator's state. Uploads end at the hanging transaction.
                if self.scenario.unclean && self.last_stable_offset(at).is_some_and(|stable| stable < end) {
                    return None;
                }
                if log.map(|log| (log.usage, log.next_offset())) != usage.map(|usage| (usage, end)) {
                    return Some(format!("{at} ends at {end}, and the bucket has {log:?} for {usage:?}"));
                }
                let leftover = self.observer.remote_logs.leftover(at, log, end, &self.env.bucket.objects)?;
                Some(format!("{at}: the bucket still has {leftover}"))
            })
        })
    }

    fn usage_of(&self, image: &MetadataImage, topic: &TopicImage) -> Option<RemoteLogUse> {
        match image.config(&raftsman_metadata::ConfigResource::topic(topic.name.clone()), "remote.storage.enable") {
            Some(enabled) if &**enabled == "true" => Some(RemoteLogUse::Tiered),
            _ => self.scenario.backups.then_some(RemoteLogUse::Backup),
        }
    }
}
