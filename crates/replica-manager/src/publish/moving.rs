//! Starts and cancels moves of replicas between log directories.

use std::path::Path;
use std::sync::Arc;

use raftsman_log::Log;
use raftsman_types::{ErrorCode, TopicIdPartition, TopicPartition};

use crate::bookkeeping::directories::{LogDirectories, absolute};
use crate::disk::log_memory::LogMemory;
use crate::partition::Partition;
use crate::partition::core::{Core, Directory};
use crate::publish::Publisher;
use crate::replicas::Replicas;

/// Why a replica does not move to another log directory.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MoveReplicaError {
    #[error("this broker has no log directory {0}")]
    UnknownDirectory(String),
    #[error("the log directory {0} has failed")]
    Offline(String),
    #[error("the disk of {0} does not have enough space for the replica")]
    Full(String),
    #[error("the log directory {0} is cordoned")]
    Cordoned(String),
    #[error("too many files are open")]
    TooManyOpenFiles,
    #[error("the topic's name is too long for the name of a copy")]
    NameTooLong,
    /// This broker has no such replica. If the replica is assigned to this broker later, it is created in the requested
    /// directory.
    #[error("this broker does not have the replica")]
    NotHere,
    #[error("there is no such partition")]
    UnknownPartition,
    #[error("the replica is in a log directory that has failed")]
    ReplicaOffline,
}

impl MoveReplicaError {
    pub fn error_code(&self) -> ErrorCode {
        match self {
            MoveReplicaError::UnknownDirectory(_) => ErrorCode::LogDirNotFound,
            MoveReplicaError::Cordoned(_) => ErrorCode::InvalidReplicaAssignment,
            MoveReplicaError::NameTooLong => ErrorCode::InvalidTopicException,
            MoveReplicaError::NotHere => ErrorCode::ReplicaNotAvailable,
            MoveReplicaError::UnknownPartition => ErrorCode::UnknownTopicOrPartition,
            MoveReplicaError::Offline(_)
            | MoveReplicaError::Full(_)
            | MoveReplicaError::TooManyOpenFiles
            | MoveReplicaError::ReplicaOffline => ErrorCode::KafkaStorageError,
        }
    }
}

impl Publisher<'_> {
    /// See [`ReplicaManager::move_replica`](crate::ReplicaManager::move_replica).
    pub fn move_replica(&self, replica: &TopicPartition, directory: &str) -> Result<(), MoveReplicaError> {
        if self.is_stopped() {
            return Err(MoveReplicaError::ReplicaOffline);
        }
        let name = || directory.to_owned();
        let target = directory_at(&self.replicas.directories, directory)?;
        let to = &self.replicas.directories[target];
        let image = self.replicas.core.image();
        let at = image.topic_by_name(&replica.topic).and_then(|topic| {
            let at = TopicIdPartition { topic_id: topic.id, partition: replica.partition };
            topic.partition(replica.partition).map(|_| at)
        });
        let present = at.and_then(|at| self.replicas.partitions.get(at));
        if let Some(present) = &present
            && Arc::ptr_eq(present.directory(), to)
        {
            end_move(self.replicas, present.at);
            return Ok(());
        }
        if to.is_cordoned() {
            return Err(MoveReplicaError::Cordoned(name()));
        }
        let Some(present) = present else {
            if !self.replicas.moves.choose(replica.clone(), to.id) {
                tracing::warn!(partition = %replica, "too many replicas have a directory chosen for them before they are made");
            }
            return Err(if at.is_some() { MoveReplicaError::NotHere } else { MoveReplicaError::UnknownPartition });
        };
        if present.directory().is_offline() {
            return Err(MoveReplicaError::ReplicaOffline);
        }
        match self.replicas.moves.copy_of(present.at) {
            Some(copy) if Arc::ptr_eq(copy.directory(), to) => return Ok(()),
            Some(_) => end_move(self.replicas, present.at),
            None => {}
        }
        let copy = create_copy(&self.replicas.core, &self.replicas.memory, &present, to)?;
        tracing::info!(
            partition = %present.name(),
            from = %present.directory().path.display(),
            to = %to.path.display(),
            "moving the replica to another log directory"
        );
        self.replicas.begin_move(present, copy, target);
        Ok(())
    }
}

/// The index of the online log directory with this path.
fn directory_at(directories: &LogDirectories, path: &str) -> Result<usize, MoveReplicaError> {
    let wanted = absolute(Path::new(path.trim()));
    let found = directories.iter().position(|directory| absolute(&directory.path) == wanted);
    match found {
        Some(index) if !directories[index].is_offline() => Ok(index),
        None if !directories.unusable().iter().any(|unusable| absolute(unusable) == wanted) => {
            Err(MoveReplicaError::UnknownDirectory(path.to_owned()))
        }
        _ => Err(MoveReplicaError::Offline(path.to_owned())),
    }
}

/// Creates an empty future replica of `replica` in the log directory `to`.
fn create_copy(
    core: &Arc<Core>,
    memory: &LogMemory,
    replica: &Arc<Partition>,
    to: &Arc<Directory>,
) -> Result<Arc<Partition>, MoveReplicaError> {
    let name = || to.path.display().to_string();
    let failed = |error: &dyn std::fmt::Display| {
        to.fail(core, error);
        MoveReplicaError::Offline(name())
    };
    let size = replica.describe().map_or(0, |replica| replica.size_bytes);
    if to.is_full() || to.free_bytes().is_some_and(|free| free < size) {
        return Err(MoveReplicaError::Full(name()));
    }
    let path = to.files.future_path(&replica.topic, replica.at.partition, replica.at.topic_id);
    let path = path.map_err(|error| failed(&error))?.ok_or(MoveReplicaError::NameTooLong)?;
    let settings = replica.as_move_source().settings_for_copy();
    let fs = Arc::clone(to.files.file_system());
    let opened = Log::open(fs, path, replica.at.topic_id, settings.log.clone(), false, 0, core.wall_time());
    match opened {
        Ok((mut log, _)) => {
            memory.grant(&mut log);
            let topic = Arc::clone(&replica.topic);
            Ok(Partition::new(Arc::clone(core), replica.at, topic, Arc::clone(to), log, 0, Arc::new(settings)))
        }
        Err(error) if error.is_out_of_space() => Err(MoveReplicaError::Full(name())),
        Err(error) if error.is_out_of_files() => Err(MoveReplicaError::TooManyOpenFiles),
        Err(error) => Err(failed(&error)),
    }
}

/// Cancels a replica's move between log directories, if there is one, and removes the future replica.
pub(super) fn end_move(replicas: &Replicas, at: TopicIdPartition) {
    while let Some(copy) = replicas.moves.copy_of(at) {
        let replica = replicas.partitions.get(at);
        if replicas.moves.remove_copy(&replicas.core, replica.as_ref(), &copy) {
            tracing::info!(
                partition = %copy.name(),
                to = %copy.directory().path.display(),
                "cancelled the replica's move to another log directory"
            );
        }
    }
}
