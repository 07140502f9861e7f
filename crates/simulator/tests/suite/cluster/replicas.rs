//! The files and the leadership of single replicas.

use std::path::{Path, PathBuf};

use raftsman_client::ElectionType;
use raftsman_env::time::sleep;
use raftsman_log::fs::FileSystem;
use raftsman_log::sim::MemoryFs;
use raftsman_sim_env::{millis, uptime};
use raftsman_types::TopicPartition;

use crate::cluster::{Cluster, LOG_DIRECTORY, NodeId, RECOVERY_LIMIT};

/// The files of a replica that are named after a segment, with its base offset, in ascending order.
pub fn segment_files(files: &MemoryFs, at: &TopicPartition) -> Vec<(i64, PathBuf)> {
    let directory = Path::new(LOG_DIRECTORY).join(format!("{}-{}", at.topic, at.partition));
    let entries = files.list(&directory).unwrap_or_default().into_iter();
    let mut found = Vec::from_iter(
        entries.filter_map(|file| Some((file.name.split_once('.')?.0.parse().ok()?, directory.join(&file.name)))),
    );
    found.sort();
    found
}

/// The base offsets of a replica's segments, in ascending order.
pub fn segments(files: &MemoryFs, at: &TopicPartition) -> Vec<i64> {
    let is_log = |path: &Path| path.extension().is_some_and(|it| it == "log");
    segment_files(files, at).into_iter().filter(|(_, path)| is_log(path)).map(|(base, _)| base).collect()
}

impl Cluster {
    /// Makes a broker the leader of partitions that have a replica on each broker.
    pub async fn move_leaders(&self, partitions: &[TopicPartition], to: NodeId) {
        tracing::info!("moving leaders to node {to}");
        let (admin, mut replicas) = (self.admin().preferring(to), self.brokers());
        // The client prefers a broker only once it knows the brokers.
        admin.describe_topics(None).await.unwrap();
        replicas.sort_by_key(|id| *id != to);
        let wanted = Vec::from_iter(partitions.iter().map(|at| (at.clone(), Some(replicas.clone()))));
        admin.alter_reassignments(&wanted).await.unwrap().into_values().for_each(Result::unwrap);
        let started = uptime();
        loop {
            let elected = admin.elect_leaders(ElectionType::Preferred, Some(partitions)).await;
            let metadata = admin.describe_topics(None).await.unwrap();
            if partitions.iter().all(|at| metadata.leader(&at.topic, at.partition) == Some(to)) {
                return;
            }
            assert!(uptime() - started < RECOVERY_LIMIT, "node {to} does not become the leader: {elected:?}");
            sleep(millis(100..200)).await;
        }
    }
}
