//! Partitions move to other brokers while a node dies.

use std::collections::BTreeSet;
use std::thread::sleep;

use raftsman_types::TopicPartition;
use rand::RngExt;
use rand::seq::IndexedRandom;
use rustix::process::Signal;

use raftsman_testkit::try_wait_until;

use super::{Nemesis, WAIT_TIMEOUT};
use crate::chaos::workload::TOPIC;

type Moves = Vec<(TopicPartition, Option<Vec<i32>>)>;

impl Nemesis<'_> {
    /// Moves each partition from one of its brokers to the one that does not have it. Meanwhile a
    /// node is killed. Some moves are cancelled.
    ///
    /// # Errors
    /// A move neither ends nor can be cancelled.
    pub fn move_partitions(&mut self) -> Result<String, String> {
        let moves = self.other_places()?;
        self.ask_for(&moves)?;
        let (before, dead) = (self.duration(0..600), self.duration(0..2_500));
        sleep(before);
        let ids: Vec<i32> = self.cluster.nodes.iter().map(|node| node.id).collect();
        let victim = *ids.choose(self.random).ok_or("there are no nodes")?;
        self.signal(&[victim], Signal::KILL);
        self.cluster.node(victim).kill();
        sleep(dead);
        self.cluster.node(victim).start();
        let is_cancelled = self.random.random_range(0..2) == 0;
        if is_cancelled {
            let cancelled: Moves = moves.iter().map(|(at, _)| (at.clone(), None)).collect();
            self.ask_for(&cancelled)?;
        }
        try_wait_until("every move to end", WAIT_TIMEOUT, || {
            self.runtime.block_on(self.client.list_reassignments()).is_ok_and(|moving| moving.is_empty())
        })?;
        let end = if is_cancelled { ", then cancelled" } else { "" };
        Ok(format!("moved {moves:?}{end}; killed {victim} after {before:?} for {dead:?}"))
    }

    fn other_places(&mut self) -> Result<Moves, String> {
        let described = self.runtime.block_on(self.client.describe_topics(Some(&[TOPIC])));
        let metadata = described.map_err(|error| error.to_string())?;
        let all: BTreeSet<i32> = self.cluster.nodes.iter().map(|node| node.id).collect();
        let topic = metadata.topics.get(TOPIC).ok_or("the topic is gone")?;
        let mut moves = Moves::new();
        for partition in &topic.partitions {
            let mut replicas = partition.replicas.clone();
            let free: Vec<i32> = all.iter().copied().filter(|id| !replicas.contains(id)).collect();
            if let Some(new) = free.choose(self.random) {
                let replaced = self.random.random_range(0..replicas.len());
                replicas[replaced] = *new;
            }
            moves.push((TopicPartition { topic: TOPIC.into(), partition: partition.index }, Some(replicas)));
        }
        Ok(moves)
    }

    /// Repeats the request until the cluster responds. That a move is over already is no error.
    fn ask_for(&self, moves: &Moves) -> Result<(), String> {
        try_wait_until("the moves to be accepted", WAIT_TIMEOUT, || {
            self.runtime.block_on(self.client.alter_reassignments(moves)).is_ok_and(|results| {
                results.values().all(|result| {
                    result
                        .as_ref()
                        .err()
                        .is_none_or(|error| error.code() == Some(raftsman_types::ErrorCode::NoReassignmentInProgress))
                })
            })
        })
    }
}
