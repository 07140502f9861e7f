//! Startup and shutdown of the replicas.

pub(crate) mod absent;
mod duplicates;
pub(crate) mod leftover_copies;
pub(crate) mod opening;
pub(crate) mod parallel_map;
pub(crate) mod progress;
pub(crate) mod replicas;
pub(crate) mod resuming;

use std::sync::Arc;

use raftsman_env::sync::Mutex;
use raftsman_log::dir::LogDirectory;
use raftsman_metadata::MetadataImage;

use crate::bookkeeping::absent::AbsentReplicas;
use crate::bookkeeping::awaited::AwaitedReplicas;
use crate::bookkeeping::corrupt::CorruptReplicas;
use crate::bookkeeping::directories::LogDirectories;
use crate::bookkeeping::lag_scans::LagScans;
use crate::bookkeeping::leader_channels::LeaderChannels;
use crate::bookkeeping::leader_streams::LeaderStreams;
use crate::bookkeeping::leaderless::LeaderlessLogs;
use crate::bookkeeping::partitions::Partitions;
use crate::bookkeeping::pending::PendingReplicas;
use crate::disk::log_memory::LogMemory;
use crate::partition::core::Core;
use crate::replicas::{Drivers, Replicas};
use crate::startup::leftover_copies::take_copies;
use crate::{Clock, ControllerLink, OpenError, ReplicaConfig};

/// Opens the replicas without starting background work.
pub(crate) fn open(
    drivers: impl Drivers + 'static,
    config: ReplicaConfig,
    directories: Vec<LogDirectory>,
    link: Arc<dyn ControllerLink>,
    clock: Arc<dyn Clock>,
) -> Result<Arc<Replicas>, OpenError> {
    let memory = LogMemory::new(&config);
    let core = Arc::new(Core::new(config, link, clock));
    let opened = replicas::open(&core, directories, &memory, drivers.has_threads())?;
    let inner = Arc::new(Replicas {
        restarted_at: (!opened.partitions.is_empty()).then(|| core.now()),
        core,
        directories: LogDirectories::new(opened.directories, opened.unusable),
        partitions: Partitions::new(opened.partitions),
        corrupt: CorruptReplicas::new(opened.corrupt),
        absent: AbsentReplicas::new(opened.gone, opened.incomplete, opened.flushed_elsewhere),
        moves: Arc::default(),
        pending: PendingReplicas::default(),
        streams: LeaderStreams::default(),
        memory,
        lag_scans: LagScans::default(),
        lag_channels: LeaderChannels::default(),
        publishing: Mutex::default(),
        awaited: AwaitedReplicas::default(),
        leaderless: LeaderlessLogs::default(),
        clean_shutdown_epoch: opened.clean_shutdown_epoch,
        drivers: Box::new(drivers),
    });
    take_copies(&inner.partitions, &inner.moves, opened.copies);
    inner.directories.apply_cordons(&inner.core, &MetadataImage::default());
    Ok(inner)
}

/// See [`ReplicaManager::shutdown`](crate::ReplicaManager::shutdown).
pub(crate) fn shutdown(replicas: &Replicas) -> bool {
    if !replicas.publishing.lock().stop() {
        return false;
    }
    replicas.stop_working();
    replicas.drivers.join();
    replicas.directories.iter().for_each(|directory| directory.writers.join());
    replicas.moves.finish(&replicas.core, replicas.directories.opened());
    let clean = replicas::close(replicas);
    replicas.partitions.clear();
    replicas.directories.close_reopened();
    replicas.core.incidents.log_all(replicas.core.now());
    clean
}
