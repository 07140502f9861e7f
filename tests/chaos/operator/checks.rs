//! Compares the cluster with the model.

use raftsman_client::OffsetAt;

use super::actions::Operator;
use super::model::{Isolation, Model, Records};
use super::plan::NODES;
use super::requests::{Requests, describe};

/// A broker that shows a new value of this setting has applied all earlier metadata.
const BARRIER_SETTING: &str = "log.cleaner.io.buffer.size";

impl Operator {
    /// Waits until every broker has the current metadata, and all replicas are in sync.
    pub fn settle(&mut self) {
        let value = (500_000 + self.next_id()).to_string();
        self.configure_broker(None, BARRIER_SETTING, &value);
        self.requests.retry("the cluster to settle", async |client| {
            for node in NODES {
                if client.broker_config(node, BARRIER_SETTING).await?.as_ref() != Some(&value) {
                    return Err(format!("broker {node} has old metadata").into());
                }
            }
            for (name, topic) in client.describe_topics(None).await?.topics {
                if let Some(state) =
                    topic.partitions.iter().find(|p| p.leader.is_none() || p.isr.len() < p.replicas.len())
                {
                    return Err(format!("topic {name} is not in sync: {state:?}").into());
                }
            }
            match client.list_reassignments().await?.first() {
                Some(reassignment) => Err(format!("{reassignment:?} is still running").into()),
                None => Ok(()),
            }
        });
    }

    /// Reads every topic. The cluster must have [settled](Operator::settle).
    pub fn check(&mut self) {
        let requests = &self.requests;
        for (topic, model) in &mut self.topics {
            model.apply_policies();
            let end = requests.offset(topic, OffsetAt::Latest);
            check_leader(requests, topic, model, end);
            model.observe_stable();
            // Only leaders read from the bucket.
            if !model.policy.is_tiered() {
                let start = requests.offset(topic, OffsetAt::Earliest);
                let described = requests.retry("the replicas", async |client| describe(client, topic).await);
                let replicas = Vec::from_iter(described.partitions[0].replicas.iter().map(|node| {
                    let read = || requests.read_replica(topic, *node, start, end);
                    check_uncommitted(&format!("topic {topic} on broker {node}"), model, read)
                }));
                model.observe_replicas(&replicas);
            }
        }
    }
}

/// Checks what consumers of both isolation levels read from a log with the high watermark `end`.
pub fn check_leader(requests: &Requests, topic: &str, model: &Model, end: i64) {
    assert!(end >= model.end(), "topic {topic} ends at offset {end}, but offset {} was acknowledged", model.end() - 1);
    check_uncommitted(&format!("topic {topic}"), model, || requests.read(topic, Isolation::Uncommitted, end));
    let committed = requests.read(topic, Isolation::Committed, model.stable_end());
    model.check(&committed, Isolation::Committed).unwrap_or_else(|why| panic!("topic {topic}, read_committed: {why}"));
}

fn check_uncommitted(what: &str, model: &Model, read: impl Fn() -> Records) -> Records {
    let records = read();
    // A read that takes longer than `delete.retention.ms` may see a value and miss its tombstone.
    let check_tombstones = |()| model.check_tombstones(&records).or_else(|_| model.check_tombstones(&read()));
    let checked = model.check(&records, Isolation::Uncommitted).and_then(check_tombstones);
    checked.unwrap_or_else(|why| panic!("{what}: {why}"));
    records
}
