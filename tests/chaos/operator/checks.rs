//! Compares the cluster with the model.

use std::collections::BTreeSet;

use raftsman_client::OffsetAt;
use raftsman_log::sim::Feature;
use raftsman_testkit::{RunningCommand, WAIT_TIMEOUT};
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
            if model.policy.is_tiered() {
                self.coverage.note(&at, requests.has_tiered_records(&at).then_some(Feature::Tiering));
                continue;
            }
            let start = requests.offset(&at, OffsetAt::Earliest);
            let described = requests.retry("the replicas", async |client| describe(client, &at.topic).await);
            let replicas = Vec::from_iter(described.partitions[at.partition as usize].replicas.iter().map(|node| {
                let read = |isolation, end| requests.read_replica(&at, *node, isolation, start..end);
                check_reads(&format!("{at} on broker {node}"), model, end, read)
            }));
            model.observe_replicas(&replicas);
            for (read, first) in replicas.iter().filter_map(|read| Some((read, *read.keys().next()?))) {
                self.coverage.note(&at, model.lacks_any(read, first).then_some(Feature::Compaction));
                self.coverage.note(&at, model.lacks_last_tombstone(read, first).then_some(Feature::ExpiredTombstones));
            }
        }
        self.offsets.check(requests);
    }

    /// Runs `raftsman verify`. The replicas of a partition may differ only if a longer retention came too late for some.
    pub fn verify(&self) {
        let arguments = ["verify", "--bootstrap-server", &self.requests.access.servers];
        let mut verify = RunningCommand::start(&arguments, |_| ());
        if verify.wait(2 * WAIT_TIMEOUT).success() {
            return;
        }
        let output = verify.output();
        println!("{output}");
        let mut allowed = ["Progress", "Repaired", "Rebuilt", "Checked", "Remedy", "NOT OK"].map(String::from).to_vec();
        for (at, model) in self.topics.iter().flat_map(|(topic, models)| partitions(topic, models)) {
            if model.has_reprieved(self.requests.replica_starts(&at)) {
                allowed.extend(["the log start", "other live keys"].map(|what| format!("Different: {at} has {what}")));
            }
        }
        let is_allowed = |line: &str| allowed.iter().any(|prefix| line.starts_with(prefix));
        assert!(output.contains("Different") && output.lines().all(is_allowed), "raftsman verify fails: {output}");
    }
}

/// Checks what consumers of both isolation levels read from a log with the high watermark `end`.
pub fn check_leader(requests: &Requests, at: &TopicPartition, model: &Model, end: i64) {
    assert!(end >= model.end(), "{at} ends at offset {end}, but offset {} was acknowledged", model.end() - 1);
    check_reads(&at.to_string(), model, end, |isolation, end| requests.read(at, isolation, end));
}

/// Checks the records and the live keys at both isolation levels. Returns the `read_uncommitted` records.
fn check_reads(what: &str, model: &Model, end: i64, read: impl Fn(Isolation, i64) -> Records) -> Records {
    let check = |isolation, end| {
        let records = read(isolation, end);
        // A read that takes longer than `delete.retention.ms` may see a value and miss its tombstone.
        let read_again = |_| model.check_live_keys(&read(isolation, end), end);
        let checked = model.check(&records, isolation);
        let checked = checked.and_then(|()| model.check_live_keys(&records, end).or_else(read_again));
        checked.unwrap_or_else(|why| panic!("{what}, {isolation:?}: {why}"));
        records
    };
    let records = check(Isolation::Uncommitted, end);
    check(Isolation::Committed, model.stable_end());
    records
}
