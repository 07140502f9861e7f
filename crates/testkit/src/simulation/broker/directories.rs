//! A broker with two log directories: replicas move between them while faults happen.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use raftsman_log::dir::{DirectoryError, LogDirectory, MetaProperties};
use raftsman_log::fs::FileSystem;
use raftsman_log::sim::MemoryFs;
use raftsman_replica::DirectoryDescription;
use raftsman_types::{BrokerId, DirectoryId, TopicPartition, Uuid};

use super::{BrokerProcess, BrokerSetup};
use crate::simulation::environment::Environment;
use crate::simulation::environment::event::NodeTimer;

const PATHS: [&str; 2] = ["/logs", "/more-logs"];

/// Opens the log directories on a disk, and formats those that are empty.
pub(super) fn open(setup: &BrokerSetup, disk: &MemoryFs) -> Result<Vec<(DirectoryId, LogDirectory)>, DirectoryError> {
    let count = if setup.moves_until.is_some() { 2 } else { 1 };
    let directory = |(index, path): (usize, &&str)| -> Result<(DirectoryId, LogDirectory), DirectoryError> {
        let fs: Arc<dyn FileSystem> = Arc::new(disk.clone());
        let files = LogDirectory::open(fs, PathBuf::from(path))?;
        let fresh = DirectoryId(Uuid(setup.fresh_directory.0.0.map(|byte| byte ^ index as u8)));
        let id = match files.read_meta_properties()? {
            Some(properties) => properties.directory_id.unwrap_or(fresh),
            None => {
                let node_id = BrokerId(setup.node);
                let directory_id = Some(fresh);
                files.write_meta_properties(&MetaProperties {
                    cluster_id: None,
                    node_id,
                    directory_id,
                    has_joined: false,
                    handover: None,
                })?;
                fresh
            }
        };
        Ok((id, files))
    };
    PATHS.iter().take(count).enumerate().map(directory).collect()
}

impl BrokerProcess {
    pub fn directories(&self) -> &[DirectoryId] {
        &self.directories
    }

    /// Whether a replica is being moved to another log directory.
    pub fn moves_replicas(&self) -> bool {
        let described = self.replicas.manager().describe_directories();
        described.iter().flat_map(|directory| &directory.replicas).any(|replica| replica.is_future)
    }

    /// Starts, advances or ends the move of a replica.
    pub(super) fn move_replicas(&mut self, env: &mut Environment) {
        let Some(until) = self.setup.moves_until else { return };
        let mut moved = false;
        // A stalled disk also stalls the move.
        if !self.stalled {
            if env.now() < until && env.one_in(40) {
                self.ask_for_move(env);
            }
            moved = self.replicas.step_move();
        }
        let wait = if moved { Duration::from_micros(env.between(50, 5000)) } else { env.millis(5, 60) };
        self.set_timer(env, wait, NodeTimer::MoveReplicas);
    }

    fn ask_for_move(&self, env: &mut Environment) {
        let described = self.replicas.manager().describe_directories();
        let named = |directory: &DirectoryDescription| {
            let name = |r: &raftsman_replica::ReplicaDescription| TopicPartition {
                topic: r.topic.clone(),
                partition: r.partition,
            };
            directory.replicas.iter().map(name).collect::<Vec<_>>()
        };
        let all: Vec<TopicPartition> = described.iter().flat_map(named).collect();
        let (Some(replica), Some(to)) = (env.choose(&all), env.choose(&PATHS)) else { return };
        let outcome = self.replicas.manager().move_replica(replica, to);
        env.trace.say(env.now(), || format!("broker {} moves {replica} to {to}: {outcome:?}", self.setup.node));
    }
}
