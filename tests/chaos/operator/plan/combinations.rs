//! Operations that combine transactions, tombstones and compaction with the loss or the copying of a replica.

use rand::RngExt;
use rand::seq::SliceRandom;

use super::super::model::{Cleanup, Outcome, Policy};
use super::super::steps::{Action, Directories, Fault, Shape, Step, Topic};
use super::{DISKS, NODES, Planner, TOPICS};

/// The keys of a changelog. Other writes do not overwrite them, so a value that returns stays visible.
const CHANGELOG_KEYS: std::ops::Range<u64> = 100..1000;

impl Planner<'_> {
    /// Draws each feature independently, once while the topic is compacted and once while it is tiered.
    pub(super) fn mix(&mut self, topic: Topic) {
        let mut cleanups = [Cleanup::CompactAndDelete, self.one_of(&[Cleanup::Tiered, Cleanup::Offloaded])];
        cleanups.shuffle(&mut self.random);
        for cleanup in cleanups {
            self.begin_policy(topic, cleanup);
            let mut features: [fn(&mut Self, Topic); 6] = [
                Self::delete_keys,
                Self::delete_some_records,
                Self::move_replica,
                Self::replace_disk,
                Self::maintain,
                Self::lose_head,
            ];
            features.shuffle(&mut self.random);
            for feature in features {
                if self.random.random_ratio(3, 5) {
                    feature(self, topic);
                }
            }
            self.step([Action::Age { topic, producer: Some(0), is_replica_away: false }]);
        }
    }

    /// Also ends the open transactions, which would hold back compaction and uploads.
    pub(super) fn begin_policy(&mut self, topic: Topic, cleanup: Cleanup) {
        let mut actions = Vec::from(self.end_transactions());
        actions.extend([Action::Configure(topic, Policy { cleanup, retention_days: None }), self.write(topic, None)]);
        self.step(actions);
    }

    /// A producer writes and deletes keys in committed and aborted transactions, with compactions in between.
    pub(super) fn delete_keys(&mut self, topic: Topic) {
        for producer in [Some(0), self.one_of(&[Some(0), Some(1), None])] {
            let key = self.random.random_range(CHANGELOG_KEYS);
            let mut actions = update(topic, key, Shape::Values, producer, Outcome::Committed);
            let aborted = self.one_of(&[Shape::Values, Shape::Tombstones]);
            actions.extend(update(topic, key + 1, aborted, producer, Outcome::Aborted));
            actions.push(Action::Roll(topic));
            actions.extend(update(topic, key, Shape::Tombstones, producer, Outcome::Committed));
            actions.push(Action::Roll(topic));
            self.step(actions);
        }
        let producer = self.one_of(&[Some(0), None]);
        self.step([Action::Age { topic, producer, is_replica_away: false }]);
    }

    fn delete_some_records(&mut self, topic: Topic) {
        let percent = self.random.random_range(50..100);
        let write = self.write(topic, None);
        self.step([write, Action::DeleteRecords { topic, percent }]);
    }

    /// A node gives up its replica, copies it again, and leads.
    fn move_replica(&mut self, topic: Topic) {
        let replicas = self.nodes(NODES.len());
        let write = self.write(topic, None);
        self.step([Action::Reassign { topic, replicas: replicas[1..].to_vec() }, write]);
        self.step([Action::Reassign { topic, replicas }, Action::ElectPreferred(topic)]);
    }

    pub(super) fn replace_disk(&mut self, topic: Topic) {
        let node = self.replicate_everywhere()[0];
        let disk = Directories::Disk(self.one_of(&DISKS));
        let directories = self.one_of(&[Directories::All, Directories::Disks, disk]);
        let stop = self.stop();
        self.write_during(&[topic], Some(Fault::ReplaceDisk { node, directories, stop }));
        self.lead_and_write(topic);
    }

    pub(super) fn lose_head(&mut self, topic: Topic) {
        let node = self.replicate_everywhere()[0];
        let fault = Fault::LostHead { node, topic, percent: self.one_of(&[1, 50, 100]), stop: self.stop() };
        self.write_during(&[topic], Some(fault));
        self.lead_and_write(topic);
    }

    /// A follower is away while its last tombstones expire on the other replicas, and while the leader restarts or gets
    /// new disks. The follower leads after its return.
    pub(super) fn maintain(&mut self, topic: Topic) {
        let mut replicas = self.replicate_everywhere();
        let key = self.random.random_range(CHANGELOG_KEYS);
        let producer = self.one_of(&[Some(0), Some(0), Some(0), None]);
        let mut actions = vec![Action::ElectPreferred(topic), Action::Roll(topic)];
        for shape in [Shape::Values, Shape::Tombstones] {
            actions.extend(update(topic, key, shape, producer, Outcome::Committed));
        }
        // The tombstones are the last records of their leader epoch.
        replicas.swap(0, 1);
        actions.extend([Action::Reassign { topic, replicas: replicas.clone() }, Action::ElectPreferred(topic)]);
        self.step(actions);
        let replaces_disks = self.random.random_ratio(2, 3);
        let fault = Fault::Away { node: replicas[2], leader: replicas[0], topic, replaces_disks, stop: self.stop() };
        let actions = vec![Action::Age { topic, producer, is_replica_away: true }];
        self.steps.push(Step { actions, fault: Some(fault) });
        replicas.reverse();
        self.step([Action::Reassign { topic, replicas }, Action::ElectPreferred(topic)]);
    }

    /// Gives every partition three replicas, so that one node may lose data. Returns those of the first partitions.
    fn replicate_everywhere(&mut self) -> Vec<i32> {
        let replicas = self.nodes(NODES.len());
        self.step(TOPICS.map(|topic| Action::Reassign { topic, replicas: replicas.clone() }));
        replicas
    }

    fn lead_and_write(&mut self, topic: Topic) {
        let write = self.write(topic, None);
        self.step([Action::ElectPreferred(topic), write]);
    }
}

/// A write that is a whole transaction if it has a `producer`.
fn update(topic: Topic, first_key: u64, shape: Shape, producer: Option<usize>, outcome: Outcome) -> Vec<Action> {
    let write = Action::Write { topic, first_key, shape, age_days: 1, producer };
    [write].into_iter().chain(producer.map(|producer| Action::EndTransaction { producer, outcome })).collect()
}
