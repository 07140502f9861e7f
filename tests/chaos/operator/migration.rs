//! An operator who changes their mind during a migration. Each episode disturbs a link, and ends in a promotion.
//!
//! The rule: if `raftsman link promote` exits 0, the destination has every record, group offset, finished job and
//! schema in scope. After the remedy that the manual gives, the command has to exit 0.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_testkit::{WAIT_TIMEOUT, wait_until};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};

use super::linked_queue::{JOBS, LinkedQueue};
use crate::cluster::registry::rig::RegistryCluster;
use crate::links::rig::{End, LINK, SETTINGS, Side};
use crate::queues::rig::create_queue;

/// Transactions write to this topic.
const ORDERS: &str = "orders";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Episode {
    /// An open transaction delays a promotion, which is then cancelled.
    Cancel,
    /// A trial ends with a failover and the deletion of the link and its topics.
    Trial,
    /// A failover, after which both clusters take writes.
    Drill,
    /// One topic is promoted first, and its source grows afterwards.
    GrowAfterPromotion,
    /// One topic is promoted first, and then deleted in the destination, and perhaps created again.
    DeletePromoted,
    /// A topic is deleted in both clusters without a promotion, and then a trial consumer overtakes the source.
    DeleteFailedOver,
    DeleteInSource,
    RecreateInSource,
    /// The destination creates a topic before the source does.
    TakeName,
    /// The clusters change roles.
    Failback,
}

pub const EPISODES: [Episode; 10] = [
    Episode::Cancel,
    Episode::Trial,
    Episode::Drill,
    Episode::GrowAfterPromotion,
    Episode::DeletePromoted,
    Episode::DeleteFailedOver,
    Episode::DeleteInSource,
    Episode::RecreateInSource,
    Episode::TakeName,
    Episode::Failback,
];

struct Cluster {
    registry: RegistryCluster,
    side: Side,
}

/// What the source's clients have written to a topic in scope.
#[derive(Default)]
struct Topic {
    values: Vec<String>,
    committed: Option<i64>,
}

struct Migration {
    random: StdRng,
    source: Cluster,
    destination: Cluster,
    topics: BTreeMap<String, Topic>,
    /// The name of the record type that each schema ID stands for.
    schemas: BTreeMap<i32, String>,
    /// The topics whose applications have moved, so that the source's clients leave them alone.
    moved: BTreeSet<String>,
    /// Whether the link has promoted a single topic, after which groups may move.
    is_migrating: bool,
    queue: LinkedQueue,
    names: u32,
}

/// Runs each episode once, in a random order.
pub fn run(seed: u64, episodes: &[Episode]) {
    let [source, destination] = [(); 2].map(|()| {
        let settings = [&SETTINGS[..], &[("share.coordinator.state.topic.num.partitions", "1")]].concat();
        let registry = RegistryCluster::start(1, &settings);
        Cluster { side: Side(registry.cluster.access()), registry }
    });
    let (random, topics, schemas, moved) = (StdRng::seed_from_u64(seed), [].into(), [].into(), [].into());
    create_queue(&source.side);
    let queue = LinkedQueue::default();
    let mut migration =
        Migration { random, source, destination, topics, schemas, moved, is_migrating: false, queue, names: 0 };
    let mut episodes = episodes.to_vec();
    episodes.shuffle(&mut migration.random);
    migration.topics.extend([ORDERS, "quiet"].map(|name| (name.to_owned(), Topic::default())));
    migration.use_source();
    migration.destination.side.follow(&migration.source.side, "");
    for (index, episode) in episodes.iter().enumerate() {
        println!("episode {index}: {episode:?}");
        if index > 0 {
            migration.link("rewind --force");
        }
        migration.play(*episode);
        migration.use_source();
        migration.finish();
    }
}

impl Migration {
    fn play(&mut self, episode: Episode) {
        match episode {
            Episode::Cancel => self.cancel(),
            Episode::Trial => self.trial(),
            Episode::Drill => {
                self.fail_over();
                LinkedQueue::drill_unstarted_group(&self.source.side, &self.destination.side);
                self.use_source();
                self.attempt();
                self.link("rewind");
            }
            Episode::GrowAfterPromotion => {
                let topic = self.promote_one();
                self.write(&topic);
                self.attempt();
                self.remedy(&topic, |migration| migration.link(&format!("rewind --topic {topic}")));
                self.moved.remove(&topic);
            }
            Episode::DeletePromoted => self.delete_promoted(),
            Episode::DeleteFailedOver => self.delete_failed_over(),
            Episode::DeleteInSource => drop(self.delete_in_source()),
            Episode::RecreateInSource => {
                let topic = self.add_topic();
                self.source.registry.cluster.tools().delete_topic(&topic);
                self.topics.insert(topic.clone(), Topic::default());
                self.write(&topic);
                self.attempt();
                self.link(&format!("recopy --topic {topic}"));
            }
            Episode::TakeName => {
                let topic = self.name();
                self.destination.side.create_topic(&topic, 1, &[]);
                self.topics.insert(topic.clone(), Topic::default());
                self.write(&topic);
                self.attempt();
                self.remedy(&topic, |migration| migration.destination.registry.cluster.tools().delete_topic(&topic));
            }
            Episode::Failback => self.fail_back(),
        }
    }

    fn cancel(&mut self) {
        self.source.side.transact(1, "aborted", End::LeaveOpen).expect("the source is up");
        let waited = self.destination.side.try_run(&format!("link promote {LINK} --timeout-ms 4000"));
        waited.expect_err("the open transaction delays the promotion");
        let scope = *["", "--topic orders"].choose(&mut self.random).expect("there are choices");
        self.link(&format!("resume {scope}"));
        self.source.side.transact(1, "aborted", End::Abort).expect("the source is up");
    }

    fn trial(&mut self) {
        self.fail_over();
        self.link("delete");
        self.is_migrating = false;
        for topic in self.destination.side.run("kafka-topics --list").lines().filter(|name| !name.starts_with('_')) {
            self.destination.registry.cluster.tools().delete_topic(topic);
        }
        self.use_source();
        self.destination.side.follow(&self.source.side, "");
        self.attempt();
        self.link("rewind --topic _schemas");
    }

    /// The destination's clients write records and a schema that the source never gets.
    fn fail_over(&mut self) {
        self.destination.side.wait_for_row("_schemas 0 following");
        self.link("failover");
        LinkedQueue::drill(&self.destination.side);
        self.destination.side.write(ORDERS, "local");
        let name = self.name();
        register(&self.destination, &name);
    }

    fn delete_in_source(&mut self) -> String {
        let topic = self.add_topic();
        self.source.registry.cluster.tools().delete_topic(&topic);
        self.topics.remove(&topic);
        self.attempt();
        self.link(&format!("failover --topic {topic}"));
        topic
    }

    fn delete_failed_over(&mut self) {
        let topic = self.delete_in_source();
        self.destination.registry.cluster.tools().delete_topic(&topic);
        if self.is_migrating {
            return;
        }
        self.write(ORDERS);
        let side = &self.destination.side;
        let committed = self.topics[ORDERS].committed.expect("the source's group has committed");
        wait_until("a healthy link", WAIT_TIMEOUT, || side.try_run(&format!("link promote {LINK} --dry-run")).is_ok());
        side.commit(ORDERS, committed + 1);
        self.attempt();
        side.commit(ORDERS, committed);
    }

    fn delete_promoted(&mut self) {
        let topic = self.promote_one();
        self.destination.registry.cluster.tools().delete_topic(&topic);
        let is_recreated = self.random.random();
        if is_recreated {
            self.destination.side.write(&topic, "local");
        }
        self.topics.remove(&topic);
        self.destination.side.wait_for_output("link describe", &format!("{topic}: The topic was deleted here"));
        assert_eq!(self.destination.side.run("kafka-topics --list").lines().any(|name| name == topic), is_recreated);
        self.source.registry.cluster.tools().delete_topic(&topic);
    }

    fn fail_back(&mut self) {
        self.finish();
        self.link("delete");
        self.is_migrating = false;
        // Topics that are out of scope may have different records in the two clusters.
        for cluster in [&self.source, &self.destination] {
            let listed = cluster.side.run("kafka-topics --list");
            let is_in_scope = |name: &str| name.starts_with('_') || name == JOBS || self.topics.contains_key(name);
            for topic in listed.lines().filter(|name| !is_in_scope(name)) {
                cluster.registry.cluster.tools().delete_topic(topic);
            }
        }
        std::mem::swap(&mut self.source, &mut self.destination);
        self.use_source();
        if self.random.random() {
            self.destination.side.write(ORDERS, "straggler");
        }
        self.destination.side.follow(&self.source.side, "");
        self.link("rewind");
    }

    /// Either fixes the problem of a topic, or takes the topic out of scope.
    fn remedy(&mut self, topic: &str, fix: impl FnOnce(&Migration)) {
        if self.random.random() {
            fix(self);
        } else {
            self.link(&format!("exclude --topic {topic}"));
            self.topics.remove(topic);
        }
    }

    fn promote_one(&mut self) -> String {
        let topic = self.add_topic();
        self.destination.side.promote(&format!("--topic {topic}"));
        self.check(|name| name == topic);
        self.is_migrating = true;
        self.moved.insert(topic.clone());
        topic
    }

    /// Tries a promotion that may have to fail, and cancels it if it does.
    fn attempt(&self) {
        let side = &self.destination.side;
        match side.try_run(&format!("link promote {LINK} --timeout-ms {}", WAIT_TIMEOUT.as_millis())) {
            Ok(_) => self.check(|_| true),
            Err(_) if side.run("link list").contains("promoting") => self.link("resume"),
            Err(_) => {}
        }
    }

    /// Promotes the link, and perhaps does that again after a crash.
    fn finish(&mut self) {
        let printed = self.destination.side.promote("");
        self.check(|_| true);
        LinkedQueue::check_unstarted_group(&self.destination.side, &printed);
        if self.random.random() {
            self.destination.registry.cluster.kill_all_at_once();
            self.destination.registry.cluster.start_nodes();
            self.destination.side.promote("");
            self.check(|_| true);
        }
        self.moved.clear();
    }

    fn check(&self, is_promoted: impl Fn(&str) -> bool) {
        let side = &self.destination.side;
        for (name, topic) in self.topics.iter().filter(|(name, _)| is_promoted(name)) {
            let read = side.read(name);
            let values: Vec<_> = read.split(' ').filter_map(|word| Some(word.split_once(':')?.1)).collect();
            assert_eq!(values, topic.values, "promote exited 0, but the records of {name} differ");
            assert_eq!(read, self.source.side.read(name), "promote exited 0, but the offsets of {name} differ");
            assert_eq!(
                side.committed(name),
                topic.committed,
                "promote exited 0, but the group's offset in {name} differs"
            );
        }
        if is_promoted(JOBS) {
            self.queue.check(side);
        }
        for (id, name) in &self.schemas {
            let mut schema = (503, serde_json::Value::Null);
            wait_until("the registry to load", WAIT_TIMEOUT, || {
                schema = self.destination.registry.ask(1, "GET", &format!("/schemas/ids/{id}"), "");
                schema.0 < 500
            });
            assert!(
                schema.1.to_string().contains(name),
                "promote exited 0, but schema {id} is {}, not {name}",
                schema.1
            );
        }
    }

    fn link(&self, command: &str) {
        let (verb, flags) = command.split_once(' ').unwrap_or((command, ""));
        self.destination.side.run(&format!("link {verb} {LINK} {flags}"));
    }

    fn name(&mut self) -> String {
        self.names += 1;
        format!("name{:04}", self.names)
    }

    /// Returns when the new topic is copied.
    fn add_topic(&mut self) -> String {
        let topic = self.name();
        self.write(&topic);
        self.destination.side.wait_for_row(&format!("{topic} 0 following 1"));
        topic
    }

    fn write(&mut self, topic: &str) {
        let value = self.name();
        self.source.side.write(topic, &value);
        self.topics.entry(topic.to_owned()).or_default().values.push(value);
    }

    /// The source's clients write and commit in every topic that has not moved, run jobs, and register a schema.
    fn use_source(&mut self) {
        self.queue.work(&self.source.side, &mut self.random);
        let names: Vec<_> = self.topics.keys().filter(|name| !self.moved.contains(*name)).cloned().collect();
        for name in names {
            self.write(&name);
            let topic = self.topics.get_mut(&name).expect("the topic is in scope");
            let offset = *topic.committed.insert(topic.values.len() as i64);
            self.source.side.commit(&name, offset);
        }
        let name = self.name();
        self.schemas.insert(register(&self.source, &name), name);
    }
}

fn register(cluster: &Cluster, name: &str) -> i32 {
    let schema = serde_json::json!({ "type": "record", "name": name, "fields": [] });
    cluster.registry.register(name, "AVRO", &schema.to_string())
}
