//! Detects slow and stalled disks for heartbeats, and takes a log directory offline if its disk hangs.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use raftsman_log::fs::FileSystem;
use raftsman_metadata::StaticSettings;
use raftsman_settings::node::BROKER_DEMOTION_THRESHOLD_MS;
use raftsman_types::MonotonicTime;
use tokio::sync::watch;

use crate::ReplicaManager;
use crate::partition::core::{Core, Directory};

impl ReplicaManager {
    /// Returns the file system and path of each online log directory. Access the directories through these file
    /// systems, because their calls fail instead of blocking forever on a hung disk.
    pub fn online_file_systems(&self) -> Vec<(Arc<dyn FileSystem>, PathBuf)> {
        let online = self.inner.directories.iter().filter(|directory| !directory.is_offline());
        online.map(|directory| (Arc::clone(directory.files.file_system()), directory.path.clone())).collect()
    }

    /// Returns the duration of the longest flush since the last call, among the flushes that could delay acks.
    /// Omits flushes that catching up may have lengthened, unless this broker is already demoted as slow: such a
    /// broker may never stop catching up.
    pub fn take_longest_flush(&self) -> Option<Duration> {
        let online = self.inner.directories.iter().filter(|directory| !directory.is_offline());
        let longest = online.filter_map(|directory| directory.disk.take_longest_flush()).max()?;
        let core = self.core();
        let image = core.image();
        let default_ms = || BROKER_DEMOTION_THRESHOLD_MS.value_in(&StaticSettings::new());
        let threshold_ms = image.cluster_setting(BROKER_DEMOTION_THRESHOLD_MS).or_else(default_ms);
        let is_slow = threshold_ms.is_some_and(|ms| longest.as_millis() >= u128::from(ms.unsigned_abs()));
        (self.is_demoted_as_slow() || core.catch_up.on_flush(core.now(), is_slow)).then_some(longest)
    }

    pub(super) fn is_demoted_as_slow(&self) -> bool {
        self.core().image().demotions.get(&self.core().me()).is_some_and(|it| it.cause.slowness().is_some())
    }

    /// Whether the disk of an online log directory has stopped responding. This broker's replicas then delay every
    /// acknowledgement that depends on them, so other replicas should take over.
    pub fn has_stalled_disk(&self) -> bool {
        let now = self.inner.core.now();
        let directories = self.inner.directories.iter().filter(|directory| !directory.is_offline());
        // Use `count` instead of `any`, because `is_stalled` has to run for every disk to log state changes.
        let stalled = directories.filter(|directory| directory.disk.is_stalled(now, &directory.path));
        let stalled = stalled.count() > 0;
        self.fail_waiters_of_stuck_writes();
        self.pause_hung_directories(now);
        stalled
    }

    /// Checks all disks, and takes the log directories with hung disks offline.
    pub fn check_disks(&self) {
        self.has_stalled_disk();
    }

    /// Returns a watch channel that becomes true when a write has blocked for so long that the disk counts as stalled,
    /// and false when the write returns. While the value is true, the writing thread and every task on that thread are
    /// blocked.
    pub fn stuck_writes(&self) -> watch::Receiver<bool> {
        self.inner.stuck_writes.subscribe()
    }

    /// If a write to a log directory is stuck, fails the requests that are waiting for any replica in that directory.
    /// Runs at every disk check.
    fn fail_waiters_of_stuck_writes(&self) {
        let any = self.inner.directories.iter().any(|directory| directory.is_write_stuck());
        if any {
            for partition in self.inner.replicas().iter().filter(|partition| partition.directory().is_write_stuck()) {
                partition.fail_waiters();
            }
        }
        self.inner.stuck_writes.send_if_modified(|stuck| std::mem::replace(stuck, any) != any);
    }

    /// Takes a directory offline if its disk hangs while another directory's disk works. If all disks hang, the cause
    /// is probably the host, so no directory is taken offline.
    fn pause_hung_directories(&self, now: MonotonicTime) {
        let online = || self.inner.directories.iter().filter(|directory| !directory.is_offline());
        for hung in online().filter(|directory| directory.is_hung(now)) {
            let Some(other) = online().find(|it| !it.disk.is_unresponsive() && !it.is_hung(now)) else { return };
            if hung.is_compared.swap(true, Ordering::AcqRel) {
                continue;
            }
            let core = Arc::clone(&self.inner.core);
            let directories = [hung, other].map(Arc::clone);
            let thread = std::thread::Builder::new().name("disk-probe".to_owned());
            if let Err(error) = thread.spawn(move || pause_if_other_works(&core, &directories)) {
                tracing::warn!(directory = %hung.path.display(), "cannot check the other disks while this one hangs: {error}");
                hung.is_compared.store(false, Ordering::Release);
            }
        }
    }
}

/// Takes the `hung` directory offline if a synced test write to the `other` directory completes in time. The write
/// proves that `other` works: while idle, it would look healthy even if it were on the same hung disk.
fn pause_if_other_works(core: &Core, [hung, other]: &[Arc<Directory>; 2]) {
    let began = core.now();
    let generation = other.generation.stored();
    other.advance_generation(core);
    let works = other.generation.stored() > generation && core.now().since(began) < core.config.disk_stall_timeout;
    if works && hung.is_hung(core.now()) {
        hung.pause(core, &format!("its disk hangs, while the disk of {} responds", other.path.display()));
    }
    hung.is_compared.store(false, Ordering::Release);
}
