//! Startup and shutdown of the `ReplicaManager` and all its replicas.

mod absent;
mod duplicates;
mod leftover_copies;
pub(crate) mod opening;
pub(crate) mod parallel_map;
pub(crate) mod progress;
pub(crate) mod replicas;
mod resuming;

use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use raftsman_log::dir::LogDirectory;
use raftsman_metadata::MetadataImage;
use tokio::sync::watch;

use crate::background::drivers::Threads;
use crate::bookkeeping::absent::AbsentReplicas;
use crate::bookkeeping::awaited::AwaitedReplicas;
use crate::bookkeeping::lag_scans::LagScans;
use crate::disk::log_memory::LogMemory;
use crate::manager::{Drivers, Replicas};
use crate::partition::core::{Core, Directories};
use crate::{Clock, ControllerLink, OpenError, ReplicaConfig, ReplicaManager, SystemClock};

impl ReplicaManager {
    /// Opens the replicas in these directories and recovers from an unclean shutdown. Blocks until that is
    /// done. The replicas neither lead nor follow before [`publish`](ReplicaManager::publish) and
    /// [`on_registered`](ReplicaManager::on_registered) are called. Tasks run on `runtime`.
    ///
    /// A directory that is not formatted, or whose files cannot be read, stays offline.
    ///
    /// # Errors
    /// If no directory can be used. A corrupt replica is not an error: see [`corrupt`](ReplicaManager::corrupt).
    pub fn open(
        config: ReplicaConfig,
        directories: Vec<LogDirectory>,
        link: Arc<dyn ControllerLink>,
        runtime: tokio::runtime::Handle,
    ) -> Result<ReplicaManager, OpenError> {
        let manager = Self::open_in(
            Threads::on(runtime, config.cleaner),
            config,
            directories,
            link,
            Arc::new(SystemClock::start()),
        )?;
        for threads in manager.inner.directories.iter().filter_map(|directory| directory.io_threads()) {
            threads.enable();
        }
        manager.inner.drivers.start(&manager.inner)?;
        Ok(manager)
    }

    /// Opens the replicas without starting background work.
    pub(crate) fn open_in(
        drivers: impl Drivers + 'static,
        config: ReplicaConfig,
        directories: Vec<LogDirectory>,
        link: Arc<dyn ControllerLink>,
        clock: Arc<dyn Clock>,
    ) -> Result<ReplicaManager, OpenError> {
        let memory = LogMemory::new(&config);
        let core = Arc::new(Core::new(config, link, clock));
        let opened = replicas::open(&core, directories, &memory, drivers.has_threads())?;
        let manager = ReplicaManager {
            inner: Arc::new(Replicas {
                core,
                directories: Directories::new(opened.directories),
                reopened: Mutex::default(),
                moves: Arc::default(),
                unusable: opened.unusable,
                absent: AbsentReplicas {
                    gone: Mutex::new(opened.gone),
                    incomplete: Mutex::new(opened.incomplete),
                    flushed_elsewhere: opened.flushed_elsewhere,
                    ..AbsentReplicas::default()
                },
                partitions: RwLock::new(opened.partitions),
                corrupt: Mutex::new(opened.corrupt),
                pending_replicas: Mutex::default(),
                streams: Mutex::default(),
                memory,
                lag_scans: LagScans::default(),
                lag_channels: Default::default(),
                peers: Mutex::default(),
                publishing: Mutex::default(),
                checkpointing: Mutex::default(),
                awaited: AwaitedReplicas::default(),
                leaderless: Mutex::default(),
                stuck_writes: watch::Sender::new(false),
                has_retained: false.into(),
                clean_shutdown_epoch: opened.clean_shutdown_epoch,
                drivers: Box::new(drivers),
            }),
        };
        manager.take_copies(opened.copies);
        manager.apply_cordons(&MetadataImage::default());
        Ok(manager)
    }

    /// Fails all waiting requests, flushes and closes all logs, and marks the directories as cleanly closed.
    /// Blocks; call it after the last request. Returns whether the shutdown was clean.
    pub fn shutdown(&self) -> bool {
        {
            let mut publishing = self.inner.publishing.lock();
            if std::mem::replace(&mut publishing.stopped, true) {
                return false;
            }
        }
        self.inner.stop_working();
        self.inner.drivers.join();
        self.inner.directories.iter().for_each(|directory| directory.writers.join());
        self.inner.moves.finish(&self.inner.core, &self.inner.directories);
        let clean = replicas::close(&self.inner);
        self.inner.partitions.write().clear();
        self.inner.reopened.lock().clear();
        self.inner.core.incidents.log_all(self.inner.core.now());
        clean
    }
}
