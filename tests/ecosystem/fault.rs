use std::time::Instant;

use raftsman_testkit::{ProcessCluster, ProcessNode};

use super::job::Job;
use super::judge::Judge;

/// With one partition, its leader coordinates all transactions.
const TRANSACTIONS: &str = "__transaction_state";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Kill {
    /// The leader of a partition that the job writes or reads.
    Leader,
    Coordinator,
    All,
    Job,
}

impl Kill {
    pub const ALL: &[Kill] = &[Kill::Leader, Kill::Coordinator, Kill::All, Kill::Job];
    pub const QUICK: &[Kill] = &[Kill::Coordinator];

    pub fn name(self) -> &'static str {
        match self {
            Kill::Leader => "a killed leader",
            Kill::Coordinator => "a killed coordinator of transactions",
            Kill::All => "all nodes killed and started again",
            Kill::Job => "the job killed and started again",
        }
    }

    /// Kills the target, waits until the job makes progress again, and restarts the killed nodes.
    /// `topic` is one that the job uses. Returns the seconds until the job made progress.
    pub fn strike(
        self,
        topic: &str,
        cluster: &mut ProcessCluster,
        job: &mut Job,
        judge: &mut Judge,
    ) -> Result<f64, String> {
        let victim = match self {
            Kill::Leader => Some(cluster.tools().leader(topic, 0)),
            Kill::Coordinator => Some(cluster.tools().leader(TRANSACTIONS, 0)),
            Kill::All | Kill::Job => None,
        };
        let began = Instant::now();
        match (self, victim) {
            (Kill::Job, _) => job.kill_and_restart()?,
            (_, Some(node)) => cluster.node(node).kill(),
            (_, None) => {
                cluster.kill_all_at_once();
                cluster.nodes.iter_mut().for_each(ProcessNode::start);
            }
        }
        judge.wait_for_output(job)?;
        let seconds = began.elapsed().as_secs_f64();
        if let Some(node) = victim {
            cluster.node(node).start();
        }
        cluster.tools().wait_until_in_sync(topic, 3);
        cluster.tools().wait_until_in_sync(TRANSACTIONS, 3);
        Ok(seconds)
    }
}
