//! Applies each action to the cluster and to the model.

use std::collections::BTreeMap;
use std::path::PathBuf;

use raftsman_client::{ConfigChange, ConfigResource, NewTopic, OffsetAt, ResourceKind};
use raftsman_log::sim::Feature;
use raftsman_types::TopicId;

use super::coverage::Coverage;
use super::machines::{Machines, log_directory};
use super::model::{Cleanup, Model, Outcome, Policy};
use super::offsets::CommittedOffsets;
use super::plan::{TOPICS, assignments};
use super::requests::{Requests, all, describe, partitions};
use super::steps::{Action, Shape, Topic};
use super::writing::{DAY_MS, OpenTransaction, SEGMENT_BYTES, Write};

pub struct Operator {
    pub requests: Requests,
    /// The second cluster, if links are among the operations.
    pub standby: Option<Requests>,
    /// The directory of the [`Machines`].
    pub directory: PathBuf,
    /// The model of each partition.
    pub topics: BTreeMap<Topic, Vec<Model>>,
    pub offsets: CommittedOffsets,
    /// In the order of their deletion.
    deleted: Vec<(TopicId, Vec<Model>, CommittedOffsets)>,
    /// By producer.
    pub transactions: BTreeMap<usize, OpenTransaction>,
    /// The log ends of the topic that was last restored as a copy.
    pub backed_up: Option<(Topic, Vec<i64>)>,
    pub coverage: Coverage,
    last_id: u64,
}

impl Operator {
    pub fn new(machines: &Machines) -> Operator {
        Operator {
            requests: Requests::new(machines.cluster.access()),
            standby: machines.standby.as_ref().map(|cluster| Requests::new(cluster.access())),
            directory: machines.directory.path().to_owned(),
            topics: BTreeMap::new(),
            offsets: CommittedOffsets::default(),
            deleted: Vec::new(),
            transactions: BTreeMap::new(),
            backed_up: None,
            coverage: Coverage::default(),
            last_id: 0,
        }
    }

    pub fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    pub fn act(&mut self, action: &Action) {
        let what = &format!("{action:?}");
        match *action {
            Action::Create { topic, ref replicas } => self.create(topic, replicas),
            Action::Write { topic, first_key, shape, age_days, producer } => {
                self.write(topic, first_key, shape, age_days, producer);
            }
            Action::Roll(topic) => self.roll(topic),
            Action::Age { topic, producer, is_replica_away } => self.age(topic, producer, is_replica_away),
            Action::ElectPreferred(topic) => {
                self.settle();
                partitions(topic, &self.topics[topic]).for_each(|(at, _)| self.requests.elect_preferred(&at));
            }
            Action::EndTransaction { producer, outcome } => self.end_transaction(producer, outcome),
            Action::Configure(topic, policy) => {
                self.alter(ResourceKind::Topic, topic.into(), settings(policy));
                self.models(topic).iter_mut().for_each(|model| model.configure(policy));
            }
            Action::ConfigureBroker { node, key, value } => self.configure_broker(node, key, value),
            Action::GrowMetadataLog => self.grow_metadata_log(),
            Action::KeepTombstones(keeps) => TOPICS.into_iter().for_each(|topic| self.keep_tombstones(topic, keeps)),
            // The policy does not allow the request.
            Action::DeleteRecords { topic, .. } if self.topics[topic][0].policy.cleanup == Cleanup::Compact => {}
            Action::DeleteRecords { topic, percent } => self.delete_records(topic, percent),
            Action::Delete(topic) => {
                let id = self.requests.retry(what, async |client| describe(client, topic).await).id;
                self.requests.tools.delete_topic(topic);
                let offsets = self.offsets.delete(topic);
                self.deleted.extend(self.topics.remove(topic).map(|models| (id, models, offsets)));
                self.coverage.end_topic(topic);
            }
            Action::Undelete { topic, later_deletions } => {
                let (id, models, offsets) = self.deleted.remove(self.deleted.len() - 1 - later_deletions);
                self.requests.retry(what, async |client| {
                    if describe(client, topic).await.is_err() {
                        self.requests.tools.run("topics", &["undelete", topic, "--topic-id", &id.to_string()])?;
                    }
                    Ok(())
                });
                self.topics.insert(topic, models);
                self.offsets.undelete(offsets);
            }
            Action::Reassign { topic, ref replicas } => self.reassign(topic, replicas),
            Action::MoveDisk { topic, disk } => self.requests.retry(what, async |client| {
                client.topic(topic).await?;
                for (at, state) in partitions(topic, describe(client, topic).await?.partitions) {
                    for node in state.replicas {
                        let path = log_directory(&self.directory, node, disk).display().to_string();
                        all(client.alter_replica_log_dirs(node, &[(at.clone(), path)]).await?)?;
                    }
                }
                Ok(())
            }),
            Action::RestoreCopy(topic) => self.restore_copy(topic),
            Action::LinkAway(topic) => self.link_away(topic),
            Action::AwaitCopy(topic) => self.await_copy(topic),
            Action::SwitchAway { topic, is_failover } => self.switch_away(topic, is_failover),
            Action::LinkBack { topic, recopies } => self.link_back(topic, recopies),
            Action::SwitchBack { topic, is_failover } => self.switch_back(topic, is_failover),
        }
    }

    pub fn models(&mut self, topic: Topic) -> &mut [Model] {
        self.topics.get_mut(topic).expect("a plan uses only topics that exist")
    }

    fn create(&mut self, topic: Topic, replicas: &[i32]) {
        let (assignments, configs) = (assignments(topic, replicas), settings(Policy::KEEP));
        self.topics.insert(topic, vec![Model::new(Policy::KEEP); assignments.len()]);
        self.requests.tools.create(&NewTopic { name: topic.into(), assignments, configs, ..Default::default() });
    }

    fn delete_records(&mut self, topic: Topic, percent: i64) {
        let start = |model: &Model| model.end() * percent / 100;
        let offsets = BTreeMap::from_iter(partitions(topic, self.topics[topic].iter().map(start)));
        for (at, offset) in &offsets {
            let deletes = self.requests.offset(at, OffsetAt::Earliest) < *offset;
            self.coverage.note(at, deletes.then_some(Feature::DeleteRecords));
        }
        self.requests.retry("DeleteRecords", async |client| all(client.delete_records(&offsets).await));
        self.models(topic).iter_mut().for_each(|model| model.delete_before(start(model)));
    }

    fn reassign(&mut self, topic: Topic, replicas: &[i32]) {
        let targets = Vec::from_iter(partitions(topic, assignments(topic, replicas).into_iter().map(Some)));
        let before = self.requests.retry("the replicas", async |client| describe(client, topic).await);
        for ((at, target), state) in targets.iter().zip(before.partitions) {
            let adds_replica = target.iter().flatten().any(|node| !state.replicas.contains(node));
            self.coverage.note(at, adds_replica.then_some(Feature::Reassignment));
        }
        self.requests.retry("a reassignment", async |client| all(client.alter_reassignments(&targets).await?));
    }

    pub fn write(&mut self, topic: Topic, first_key: u64, shape: Shape, age_days: i64, producer: Option<usize>) {
        for (at, index) in partitions(topic, 0..self.topics[topic].len()) {
            let id = self.next_id();
            self.coverage.note(&at, producer.map(|_| Feature::Transactions));
            self.coverage.note(&at, (shape != Shape::Values).then_some(Feature::Tombstones));
            let write = Write::new(id, at, first_key, age_days, shape);
            let (records, transaction) = match producer {
                None => (write.send(&self.requests), None),
                Some(producer) => {
                    let begin = || OpenTransaction::begin(&self.requests, producer, id);
                    let transaction = self.transactions.entry(producer).or_insert_with(begin);
                    (transaction.send(write), Some(transaction.id))
                }
            };
            self.models(topic)[index].append(records, age_days, transaction);
        }
        if producer.is_none() {
            self.offsets.commit(&self.requests, partitions(topic, self.topics[topic].iter().map(Model::end)).collect());
        }
    }

    pub fn keep_tombstones(&self, topic: Topic, keeps: bool) {
        let ms = if keeps { 2 * DAY_MS } else { 1000 };
        self.alter(ResourceKind::Topic, topic.into(), [("delete.retention.ms".into(), ms.to_string())].into());
    }

    pub fn end_transaction(&mut self, producer: usize, outcome: Outcome) {
        let Some(transaction) = self.transactions.remove(&producer) else { return };
        for model in self.topics.values_mut().chain(self.deleted.iter_mut().map(|(_, models, _)| models)).flatten() {
            model.end_transaction(transaction.id, outcome);
        }
        transaction.end(outcome);
    }

    pub fn configure_broker(&self, node: Option<i32>, key: &str, value: &str) {
        let name = node.map(|node| node.to_string()).unwrap_or_default();
        self.alter(ResourceKind::Broker, name, [(key.into(), value.into())].into());
    }

    fn grow_metadata_log(&self) {
        let all_brokers = ConfigResource { kind: ResourceKind::Broker, name: String::new() };
        self.requests.retry("many config changes", async |client| {
            for backoff_ms in (100..300).rev() {
                let change = ConfigChange::Set("log.cleaner.backoff.ms".into(), backoff_ms.to_string());
                client.alter_configs(&all_brokers, &[change]).await?;
            }
            Ok(())
        });
    }

    fn alter(&self, kind: ResourceKind, name: String, settings: BTreeMap<String, String>) {
        let resource = ConfigResource { kind, name };
        let changes = Vec::from_iter(settings.into_iter().map(|(key, value)| ConfigChange::Set(key, value)));
        self.requests.retry("a config change", async |client| Ok(client.alter_configs(&resource, &changes).await?));
    }
}

fn settings(policy: Policy) -> BTreeMap<String, String> {
    let cleanup = match policy.cleanup {
        Cleanup::Compact => "compact",
        Cleanup::CompactAndDelete => "compact,delete",
        Cleanup::Delete | Cleanup::Tiered | Cleanup::Offloaded => "delete",
    };
    let settings = [
        ("cleanup.policy", cleanup),
        ("retention.ms", &policy.retention_days.map_or(-1, |days| days * DAY_MS).to_string()),
        ("retention.bytes", "-1"),
        ("remote.storage.enable", &policy.is_tiered().to_string()),
        ("remote.log.delete.on.disable", "true"),
        ("local.retention.ms", if policy.cleanup == Cleanup::Offloaded { "1" } else { "-2" }),
        ("internal.segment.bytes", &SEGMENT_BYTES.to_string()),
    ];
    settings.map(|(key, value)| (key.to_owned(), value.to_owned())).into()
}
