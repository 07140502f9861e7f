//! Reports hung disks, and the state of the metadata disk.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftsman_broker::{BrokerHandle, MIN_HUNG_TIME};
use raftsman_conditions::table::{
    DISK_HUNG, METADATA_DELETED, METADATA_DISK_FULL, METADATA_UNWRITTEN, SNAPSHOTS_FAILING,
};
use raftsman_conditions::{Condition, NodeConditions};
use raftsman_config::ServerConfig;
use raftsman_controller::{ControllerHandle, ControllerMetrics, Restoration};
use raftsman_env::sync::Mutex;
use raftsman_env::time::{Instant, sleep};
use raftsman_log::fs::RealFs;
use raftsman_types::{size, span};

const TICK: Duration = Duration::from_secs(2);
/// A longer gap between two ticks means that the process was paused.
const MAX_TICK_GAP: Duration = Duration::from_secs(6);
/// The metadata disk is nearly full below this much free space, or below a twentieth of a small volume.
const MIN_METADATA_FREE_BYTES: u64 = 128 << 20;
/// How long a deletion of the metadata is reported, so that an hourly check sees it.
const DELETION_SHOWN: Duration = Duration::from_hours(1);

/// Measures how long this process has run without a pause. After a pause, any operation looks as if it had hung.
#[derive(Debug, Clone, Copy)]
struct Awake {
    since: Instant,
    last_tick: Instant,
}

impl Awake {
    fn duration(self, now: Instant) -> Duration {
        if now - self.last_tick > MAX_TICK_GAP { Duration::ZERO } else { now - self.since }
    }

    fn tick(&mut self, now: Instant) {
        *self = Awake { since: now - self.duration(now), last_tick: now };
    }
}

fn awake_for(awake: &Mutex<Awake>) -> Duration {
    awake.lock().duration(Instant::now())
}

/// Reports the disks' conditions until the future is dropped. Never returns.
pub(crate) async fn watch(
    conditions: &NodeConditions,
    config: &ServerConfig,
    broker: Option<&BrokerHandle>,
    controller: Option<&ControllerHandle>,
) -> String {
    let now = Instant::now();
    let awake = Arc::new(Mutex::new(Awake { since: now, last_tick: now }));
    if let Some(broker) = broker {
        let awake = awake.clone();
        conditions.watch(broker.state(), move |state| state.hung_disks(awake_for(&awake)));
    }
    if let Some(controller) = controller {
        let path = std::path::absolute(&config.metadata_log_dir).unwrap_or_else(|_| config.metadata_log_dir.clone());
        let disk = Arc::new(MetadataDisk { node: config.node_id, path, controller: controller.metrics().clone() });
        let for_space = disk.clone();
        conditions.watch(&awake, move |awake| disk.check_store(awake_for(awake)));
        conditions.watch_blocking("its metadata disk", &awake, move |_| Vec::from_iter(for_space.check_space()));
    }
    loop {
        sleep(TICK).await;
        awake.lock().tick(Instant::now());
        conditions.log_ended_failures();
    }
}

struct MetadataDisk {
    node: i32,
    path: PathBuf,
    controller: ControllerMetrics,
}

impl MetadataDisk {
    fn check_store(&self, awake_for: Duration) -> Vec<Condition> {
        let name = disk_name(&self.path, self.node);
        let waited = self.controller.flush_duration().min(awake_for);
        let hung = (waited >= MIN_HUNG_TIME).then(|| {
            let waited = span(i64::try_from(waited.as_millis()).unwrap_or(i64::MAX));
            Condition::new(&DISK_HUNG, format!("{name} has not responded for {waited}"))
        });
        let failure = self.controller.snapshot_failure();
        let failing = failure.map(|why| Condition::new(&SNAPSHOTS_FAILING, format!("{name} takes no snapshot: {why}")));
        hung.into_iter().chain(failing).chain(self.check_deletion()).collect()
    }

    fn check_deletion(&self) -> Option<Condition> {
        let deleted = format!("the metadata in {} of node {} was deleted", self.path.display(), self.node);
        match self.controller.last_restoration()? {
            Restoration::Failing(why) => {
                Some(Condition::new(&METADATA_UNWRITTEN, format!("{deleted}, and cannot be written again: {why}")))
            }
            Restoration::Done(at) => (at.elapsed() < DELETION_SHOWN)
                .then(|| Condition::new(&METADATA_DELETED, format!("{deleted}, and has been written again"))),
        }
    }

    fn check_space(&self) -> Option<Condition> {
        let name = disk_name(&self.path, self.node);
        match RealFs::new().unless_simulated().space(&self.path) {
            Ok(space) if space.lacks_inodes => {
                Some(Condition::new(&METADATA_DISK_FULL, format!("{name} has almost no free inodes")))
            }
            Ok(space) => is_nearly_full(space.total, space.free).then(|| {
                let message = format!("{name} has only {} left, and the node stops when it is full", size(space.free));
                Condition::new(&METADATA_DISK_FULL, message)
            }),
            Err(error) => {
                let condition = Condition::new(&METADATA_DISK_FULL, format!("{name} cannot be measured: {error}"));
                Some(condition.with_remedy("Check that the directory exists, and that its disk is still mounted"))
            }
        }
    }
}

fn disk_name(path: &Path, node: i32) -> String {
    format!("the metadata disk with {} of node {node}", path.display())
}

fn is_nearly_full(total_bytes: u64, free_bytes: u64) -> bool {
    free_bytes < MIN_METADATA_FREE_BYTES.min(total_bytes / 20)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_before_a_pause_does_not_count() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut awake = Awake { since: start, last_tick: start };
        (1..=10).for_each(|tick| awake.tick(at(2 * tick)));
        assert_eq!([21, 900].map(|now| awake.duration(at(now)).as_secs()), [21, 0]);
        awake.tick(at(900));
        assert_eq!(awake.duration(at(903)).as_secs(), 3);
    }

    #[test]
    fn a_mostly_used_metadata_disk_is_not_nearly_full() {
        assert!(!is_nearly_full(100 << 30, 1 << 30) && !is_nearly_full(100 << 20, 10 << 20));
        assert!(is_nearly_full(100 << 30, 100 << 20) && is_nearly_full(100 << 20, 4 << 20));
    }
}
