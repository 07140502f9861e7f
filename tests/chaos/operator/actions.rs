//! Applies each action to the cluster and to the model.

use std::collections::BTreeMap;
use std::path::PathBuf;

use raftsman_client::{ConfigChange, ConfigResource, NewTopic, ResourceKind};
use raftsman_types::TopicId;

use super::machines::{Machines, log_directory};
use super::model::{Cleanup, Model, Outcome, Policy};
use super::plan::{Action, Topic};
use super::requests::{Requests, describe, only, partition_of};
use super::writing::{DAY_MS, OpenTransaction, SEGMENT_BYTES, Write};

pub struct Operator {
    pub requests: Requests,
    /// The second cluster, if links are among the operations.
    pub standby: Option<Requests>,
    /// The folder of the [`Machines`].
    pub folder: PathBuf,
    pub topics: BTreeMap<Topic, Model>,
    /// In the order of their deletion.
    deleted: Vec<(TopicId, Model)>,
    /// By producer.
    pub transactions: BTreeMap<usize, OpenTransaction>,
    /// The log end of the topic that was last restored as a copy.
    pub backed_up: Option<(Topic, i64)>,
    last_id: u64,
}

impl Operator {
    pub fn new(machines: &Machines) -> Operator {
        Operator {
            requests: Requests::new(machines.cluster.access()),
            standby: machines.standby.as_ref().map(|cluster| Requests::new(cluster.access())),
            folder: machines.folder.path().to_owned(),
            topics: BTreeMap::new(),
            deleted: Vec::new(),
            transactions: BTreeMap::new(),
            backed_up: None,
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
            Action::Create { topic, ref replicas } => {
                let (assignments, configs) = (vec![replicas.clone()], settings(Policy::KEEP));
                self.requests.tools.create(&NewTopic {
                    name: topic.into(),
                    assignments,
                    configs,
                    ..Default::default()
                });
                self.topics.insert(topic, Model::new(Policy::KEEP));
            }
            Action::Write { topic, first_key, age_days, producer } => self.write(topic, first_key, age_days, producer),
            Action::EndTransaction { producer, outcome } => self.end_transaction(producer, outcome),
            Action::Configure(topic, policy) => {
                self.alter(ResourceKind::Topic, topic.into(), settings(policy));
                self.model(topic).configure(policy);
            }
            Action::ConfigureBroker { node, key, value } => self.configure_broker(node, key, value),
            Action::GrowMetadataLog => self.grow_metadata_log(),
            // The policy does not allow the request.
            Action::DeleteRecords { topic, .. } if self.topics[topic].policy.cleanup == Cleanup::Compact => {}
            Action::DeleteRecords { topic, percent } => {
                let offset = self.topics[topic].end() * percent / 100;
                let offsets = BTreeMap::from([(partition_of(topic), offset)]);
                self.requests.retry(what, async |client| only(client.delete_records(&offsets).await));
                self.model(topic).delete_before(offset);
            }
            Action::Delete(topic) => {
                let id = self.requests.retry(what, async |client| describe(client, topic).await).id;
                self.requests.tools.delete_topic(topic);
                self.deleted.extend(self.topics.remove(topic).map(|model| (id, model)));
            }
            Action::Undelete { topic, later_deletions } => {
                let (id, model) = self.deleted.remove(self.deleted.len() - 1 - later_deletions);
                self.requests.retry(what, async |client| {
                    if describe(client, topic).await.is_err() {
                        self.requests.tools.run("topics", &["undelete", topic, "--topic-id", &id.to_string()])?;
                    }
                    Ok(())
                });
                self.topics.insert(topic, model);
            }
            Action::Reassign { topic, ref replicas } => self.requests.retry(what, async |client| {
                only(client.alter_reassignments(&[(partition_of(topic), Some(replicas.clone()))]).await?)
            }),
            Action::MoveDisk { topic, disk } => self.requests.retry(what, async |client| {
                client.topic(topic).await?;
                for node in &describe(client, topic).await?.partitions[0].replicas {
                    let path = log_directory(&self.folder, *node, disk).display().to_string();
                    only(client.alter_replica_log_dirs(*node, &[(partition_of(topic), path)]).await?)?;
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

    pub fn model(&mut self, topic: Topic) -> &mut Model {
        self.topics.get_mut(topic).expect("a plan uses only topics that exist")
    }

    fn write(&mut self, topic: Topic, first_key: u64, age_days: i64, producer: Option<usize>) {
        let id = self.next_id();
        let write = Write::new(id, topic, first_key, age_days, producer.is_none());
        let (records, transaction) = match producer {
            None => (write.send(&self.requests), None),
            Some(producer) => {
                let begin = || OpenTransaction::begin(&self.requests, producer, id);
                let transaction = self.transactions.entry(producer).or_insert_with(begin);
                (transaction.send(write), Some(transaction.id))
            }
        };
        self.model(topic).append(records, age_days, transaction);
    }

    fn end_transaction(&mut self, producer: usize, outcome: Outcome) {
        let Some(transaction) = self.transactions.remove(&producer) else { return };
        for model in self.topics.values_mut().chain(self.deleted.iter_mut().map(|(_, model)| model)) {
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

    pub fn alter(&self, kind: ResourceKind, name: String, settings: BTreeMap<String, String>) {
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
