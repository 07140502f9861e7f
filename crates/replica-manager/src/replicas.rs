//! The state behind a `ReplicaManager`, which its background work shares.

use std::sync::Arc;

use raftsman_env::sync::Mutex;
use raftsman_types::{BrokerEpoch, BrokerId, MonotonicTime, TopicIdPartition};

use crate::CleanerConfig;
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
use crate::bookkeeping::publishing::PublishState;
use crate::conditions::events::Event;
use crate::disk::log_memory::LogMemory;
use crate::integrity::io::RepairIo;
use crate::moves::Moves;
use crate::moves::directory_move::DirectoryMove;
use crate::partition::Partition;
use crate::partition::core::{Core, Directory, FetchStream};
use crate::partition::serving::Certainty;
use crate::subscriptions::spread::{stream_count, stream_of};

/// The parts of the replica manager. A function that needs only a few parts takes those as parameters, instead of the
/// whole struct.
pub(crate) struct Replicas {
    pub core: Arc<Core>,
    pub directories: LogDirectories,
    pub partitions: Partitions,
    pub corrupt: CorruptReplicas,
    pub absent: AbsentReplicas,
    /// Replicas that move between the log directories.
    pub moves: Arc<Moves>,
    pub pending: PendingReplicas,
    pub streams: LeaderStreams,
    pub memory: LogMemory,
    pub lag_scans: LagScans,
    pub lag_channels: LeaderChannels,
    /// Locked while the set of replicas or their roles change. Such a change spans several parts, so the lock is
    /// outside them. `Publisher` holds it while metadata is applied.
    pub publishing: Mutex<PublishState>,
    pub awaited: AwaitedReplicas,
    pub leaderless: LeaderlessLogs,
    pub clean_shutdown_epoch: BrokerEpoch,
    /// When the broker lost what it knew of its replicas' traffic. `None` if it started without replicas.
    pub restarted_at: Option<MonotonicTime>,
    pub drivers: Box<dyn Drivers>,
}

/// Runs the background work on threads and tasks. The default methods do nothing, which suits a test
/// that runs each step itself.
pub(crate) trait Drivers: Send + Sync {
    /// Starts the threads, and the tasks for ISR changes and for object storage.
    fn start(&self, _: &Arc<Replicas>) -> std::io::Result<()> {
        Ok(())
    }

    /// Starts the threads of one log directory.
    fn start_directory(&self, _: &Arc<Replicas>, _: &Arc<Directory>) -> std::io::Result<()> {
        Ok(())
    }

    fn repair_io(&self) -> Arc<dyn RepairIo>;

    /// Whether work may run on several threads at the same time.
    fn has_threads(&self) -> bool {
        false
    }

    /// Applies new log cleaner settings, and starts or stops cleaner threads as needed.
    fn reconfigure_cleaner(&self, _: &Arc<Replicas>, _: CleanerConfig) -> std::io::Result<()> {
        Ok(())
    }

    /// Starts the threads that move replicas between log directories, unless they are running.
    fn start_movers(&self, _: &Replicas) -> std::io::Result<()> {
        Ok(())
    }

    /// Starts the task that keeps a stream to a leader open.
    fn start_fetch_stream(&self, _: &Arc<Core>, _: &Arc<FetchStream>) {}

    /// Stops the cleaner and the tasks. The other threads end when their queues are stopped.
    fn stop(&self) {}

    /// Waits until the threads have ended. They must have been stopped before.
    fn join(&self) {}
}

impl Replicas {
    /// Returns the replication stream to a partition's leader. Creates the stream if it does not exist yet.
    pub fn stream(&self, leader: BrokerId, at: TopicIdPartition) -> Arc<FetchStream> {
        let index = stream_of(at, stream_count(&self.core.image(), &self.core.config));
        self.streams
            .get_or_open(&self.core, leader, index, |stream| self.drivers.start_fetch_stream(&self.core, stream))
    }

    /// See [`LeaderStreams::update`].
    pub fn update_streams(&self) {
        self.streams.update(&self.core, |stream| self.drivers.start_fetch_stream(&self.core, stream));
    }

    /// Returns all replicas, including the future replicas of moves between log directories.
    pub fn replicas_and_copies(&self) -> Vec<Arc<Partition>> {
        let mut all = self.partitions.sorted();
        all.extend(self.moves.copies());
        all
    }

    /// Invalidates the metadata image that was applied under this broker's previous registration, and makes all
    /// replicas stop leading and following.
    pub fn end_registration(&self) {
        if self.core.invalidate_image() {
            self.partitions.sorted().iter().for_each(|replica| replica.resign());
        }
    }

    pub fn begin_move(&self, replica: Arc<Partition>, copy: Arc<Partition>, to: usize) {
        self.core.events.clear(Event::MoveFailed, replica.at);
        self.moves.begin(DirectoryMove::new(replica, copy, to), self.core.now());
        if let Err(error) = self.drivers.start_movers(self) {
            tracing::error!("a replica does not move to another log directory yet: cannot start a thread: {error}");
        }
    }

    /// Handles a follower's response to a leadership check (a probe). After a process pause, requests wait for these
    /// responses (see `ReplicaManager::is_recovering_from_pause`). That wait ends once the followers have confirmed that this
    /// broker still leads all its partitions.
    pub fn on_probe_response(&self) {
        let core = &self.core;
        if core.contact.is_recovering_from_pause(core.now())
            && self.partitions.sorted().iter().all(|partition| partition.leader_certainty() != Some(Certainty::Lost))
        {
            core.contact.end_pause_recovery();
        }
        core.contact.on_probe_response();
    }

    /// Ends the tasks and threads and drops the work that is queued for them.
    pub fn stop_working(&self) {
        self.moves.stop();
        self.streams.stop_all();
        self.drivers.stop();
        self.core.isr_queue.clear();
        self.core.housekeeping.stop();
        self.core.scrubber.stop();
        self.directories.iter().for_each(|directory| directory.stop_threads());
    }
}

impl Drop for Replicas {
    fn drop(&mut self) {
        // If the manager is dropped without a shutdown, still stop all background work, so that the log directories are
        // unlocked. No clean shutdown marker is written.
        self.stop_working();
    }
}
