//! Compares the cluster with the model.

use std::collections::BTreeSet;

use raftsman_client::OffsetAt;
use raftsman_types::TopicPartition;

use super::actions::Operator;
use super::model::{Isolation, Model, Records};
use super::plan::NODES;
use super::requests::{Requests, describe, partitions};

/// A broker that shows a new value of this setting has applied all earlier metadata.
const BARRIER_SETTING: &str = "log.cleaner.io.buffer.size";

impl Operator {
    /// Waits until every broker and voter has the current metadata, and all replicas are in sync.
    pub fn settle(&mut self) {
        let value = (500_000 + self.next_id()).to_string();
        self.configure_broker(None, BARRIER_SETTING, &value);
        self.requests.retry("the cluster to settle", async |client| {
            for node in NODES {
                if client.broker_config(node, BARRIER_SETTING).await?.as_ref() != Some(&value) {
                    return Err(format!("broker {node} has old metadata").into());
                }
            }
            let quorum = client.describe_quorum().await?;
            let in_sync = quorum.voters.iter().filter(|voter| voter.log_end_offset >= quorum.high_watermark);
            if quorum.voters.len() != NODES.len() || BTreeSet::from_iter(in_sync.map(|it| it.node_id)) != NODES.into() {
                return Err(format!("not every node is a voter and in sync: {quorum:?}").into());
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

    /// Reads every partition and the committed offsets. The cluster must have [settled](Operator::settle).
    pub fn check(&mut self) {
        let requests = &self.requests;
        for (at, model) in self.topics.iter_mut().flat_map(|(topic, models)| partitions(topic, models)) {
            model.apply_policies();
            let end = requests.offset(&at, OffsetAt::Latest);
            check_leader(requests, &at, model, end);
            model.observe_stable();
            // Only leaders read from the bucket.
            if !model.policy.is_tiered() {
                let start = requests.offset(&at, OffsetAt::Earliest);
                let described = requests.retry("the replicas", async |client| describe(client, &at.topic).await);
                let replicas =
                    Vec::from_iter(described.partitions[at.partition as usize].replicas.iter().map(|node| {
                        let read = || requests.read_replica(&at, *node, start, end);
                        check_uncommitted(&format!("{at} on broker {node}"), model, read)
                    }));
                model.observe_replicas(&replicas);
            }
        }
        self.offsets.check(requests);
    }
}

/// Checks what consumers of both isolation levels read from a log with the high watermark `end`.
pub fn check_leader(requests: &Requests, at: &TopicPartition, model: &Model, end: i64) {
    assert!(end >= model.end(), "{at} ends at offset {end}, but offset {} was acknowledged", model.end() - 1);
    check_uncommitted(&at.to_string(), model, || requests.read(at, Isolation::Uncommitted, end));
    let committed = requests.read(at, Isolation::Committed, model.stable_end());
    model.check(&committed, Isolation::Committed).unwrap_or_else(|why| panic!("{at}, read_committed: {why}"));
}

fn check_uncommitted(what: &str, model: &Model, read: impl Fn() -> Records) -> Records {
    let records = read();
    // A read that takes longer than `delete.retention.ms` may see a value and miss its tombstone.
    let check_tombstones = |()| model.check_tombstones(&records).or_else(|_| model.check_tombstones(&read()));
    let checked = model.check(&records, Isolation::Uncommitted).and_then(check_tombstones);
    checked.unwrap_or_else(|why| panic!("{what}: {why}"));
    records
}
