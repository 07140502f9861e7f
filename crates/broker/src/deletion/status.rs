use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::random::random;
use raftsman_env::sync::{Mutex, RwLock};
use raftsman_env::time::{BootInstant, Instant, system_time};
use raftsman_log::fs::FileSystem;
use raftsman_metadata::{Ancestry, MAX_CLOCK_SKEW_MS, MetadataImage, MetadataPosition, SuspensionCause, Suspensions};
use raftsman_replica_manager::DeletionGuard;
use raftsman_rpc::controller::{CheckDeletionReply, ClockSkew, StoredPosition};
use raftsman_rpc::{suspensions_from_pb, suspensions_to_pb};
use raftsman_types::{BrokerId, WallTime};
use tokio::sync::{Notify, watch};

use super::stored;

/// Why deletion is suspended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    Clock,
    ClockLeap,
    NewerLogs,
    SecondWriter,
}

impl Cause {
    pub const ALL: [Cause; 4] = [Cause::Clock, Cause::ClockLeap, Cause::NewerLogs, Cause::SecondWriter];

    /// The name of the cause in metrics and responses.
    pub fn name(self) -> &'static str {
        match self {
            Cause::Clock => "clock",
            Cause::ClockLeap => "clock_leap",
            Cause::NewerLogs => "newer_logs",
            Cause::SecondWriter => "second_writer",
        }
    }

    pub fn needs_confirmation(self) -> bool {
        self != Cause::Clock
    }
}

/// One reason why deletion is suspended somewhere in the cluster, as shown to operators. The message says what was
/// observed and how to fix it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    pub cause: Cause,
    pub message: String,
}

/// Tracks whether this broker may delete data. Nothing is deleted until the broker has compared its logs with the
/// metadata, and its clock with the clocks of the other nodes.
#[derive(Debug, Default)]
pub struct DeletionStatus {
    node_id: BrokerId,
    state: RwLock<State>,
    /// The content last written to the log directories, used to skip writes that change nothing. The lock also
    /// serializes the writes.
    stored: Mutex<StoredPosition>,
    changed: Notify,
    raised: Notify,
    /// The IDs of the new suspensions that this broker has not yet tried to store. They are in effect, but are not
    /// reported, because a restart would still forget them.
    unstored: watch::Sender<BTreeSet<u64>>,
}

#[derive(Debug, Default)]
struct State {
    /// The metadata positions stored in the log directories, as read at startup. [`DeletionStatus::observe`] compares
    /// them with the first metadata image.
    found: Vec<Result<StoredPosition, String>>,
    /// The cluster ID and metadata position of the newest metadata image that this broker has seen.
    applied: Option<(String, MetadataPosition)>,
    suspensions: Suspensions,
    majority: Option<MajorityTime>,
    /// Whether the controller's last clock comparison found no majority of nodes whose clocks agree.
    is_split: bool,
    /// Whether the cluster has no other node. `majority` is then only an older reading of the own clock.
    is_alone: bool,
    skews: Vec<ClockSkew>,
    /// The earliest time at which objects may be deleted from object storage. `None` until the storage has been checked
    /// for a second writer, such as a copy of this cluster.
    deletes_objects_from: Option<Instant>,
}

impl State {
    fn majority_time(&self) -> Option<WallTime> {
        self.majority.map(|majority| majority.after(majority.received.elapsed()))
    }
}

/// The latest wall-clock time that a majority of nodes agreed on.
#[derive(Debug, Clone, Copy)]
pub(super) struct MajorityTime {
    time: WallTime,
    received: Instant,
    received_on_boot_clock: BootInstant,
}

impl MajorityTime {
    fn new(ms: i64) -> MajorityTime {
        MajorityTime { time: WallTime(ms), received: Instant::now(), received_on_boot_clock: BootInstant::now() }
    }

    /// The majority's present time, unless its clocks have leaped. A sleep of this machine is no leap.
    pub(super) fn expected(self) -> WallTime {
        self.after(self.received_on_boot_clock.elapsed())
    }

    fn after(self, elapsed: Duration) -> WallTime {
        WallTime(self.time.0.saturating_add(i64::try_from(elapsed.as_millis()).unwrap_or(i64::MAX)))
    }
}

fn is_near(one: WallTime, other: WallTime) -> bool {
    one.0.abs_diff(other.0) <= MAX_CLOCK_SKEW_MS
}

impl DeletionStatus {
    pub(super) fn load(node_id: BrokerId, log_dirs: &[PathBuf]) -> DeletionStatus {
        let found = log_dirs.iter().filter_map(|directory| stored::read(directory).transpose()).collect();
        DeletionStatus { node_id, state: RwLock::new(State { found, ..State::default() }), ..DeletionStatus::default() }
    }

    /// Records the metadata position of `image`. Call this before publishing the image to the replicas. The first call
    /// also suspends deletion if this broker's logs are newer than the metadata, which means that metadata was lost.
    /// The evidence is the position that the previous run stored, or the result of `find_newer_log`.
    pub(crate) fn observe(&self, image: &MetadataImage, find_newer_log: impl FnOnce() -> Option<String>) {
        let (Some(cluster_id), Some(position)) = (image.cluster_id.as_deref(), image.position()) else { return };
        let is_first = self.state.read().applied.is_none();
        let mut evidence = if is_first { find_newer_log() } else { None };
        let mut state = self.state.write();
        for found in std::mem::take(&mut state.found) {
            match found {
                Ok(stored) if stored.cluster_id == cluster_id => {
                    state.suspensions.merge(suspensions_from_pb(&stored.suspensions));
                    if let Some(seen) = stored.position
                        && let Some(lost) = lost_version(image, self.node_id, seen.into())
                    {
                        evidence = Some(lost);
                    }
                }
                Ok(_) => {}
                Err(error) => {
                    evidence = evidence.or(Some(format!("it cannot tell which metadata it last had: {error}")))
                }
            }
        }
        if let Some(evidence) = evidence {
            let message = format!("the logs of broker {} are newer than the metadata: {evidence}", self.node_id);
            self.change_suspensions(&mut state, |it| it.raise(random(), SuspensionCause::NewerLogs, &message));
        }
        let mut nodes = image.brokers.keys().chain(image.controllers.keys()).chain([&position.activation.controller]);
        state.is_alone = nodes.all(|id| *id == self.node_id);
        state.applied = Some((cluster_id.to_owned(), position));
        self.changed.notify_one();
    }

    pub(super) fn suspensions(&self) -> Suspensions {
        self.state.read().suspensions.clone()
    }

    /// Returns both together, because the time after a leap must not be passed on without the leap's suspension.
    pub(super) fn suspensions_and_time(&self) -> (Suspensions, Option<MajorityTime>) {
        let state = self.state.read();
        (state.suspensions.clone(), state.majority)
    }

    /// Applies the active controller's response.
    pub(super) fn take_reply(&self, reply: CheckDeletionReply) {
        let mut state = self.state.write();
        self.change_suspensions(&mut state, |suspensions| suspensions.merge(suspensions_from_pb(&reply.suspensions)));
        // Until other nodes have sent it their clock readings, a newly elected controller reports neither a majority
        // time nor any clock skews. Keep the previous controller's result until then.
        if reply.majority_time_ms.is_some() || !reply.skews.is_empty() {
            state.majority = reply.majority_time_ms.map(MajorityTime::new).or(state.majority);
            state.is_split = reply.majority_time_ms.is_none();
            state.skews = reply.skews;
        }
    }

    pub(super) fn knows_time(&self) -> bool {
        self.state.read().majority.is_some()
    }

    /// Suspends deletion because another cluster with the same ID also writes to the object storage (a second writer).
    /// Does nothing if deletion is already suspended for that cause.
    pub(super) fn suspend_for_second_writer(&self, id: u64, message: &str) {
        self.change_suspensions(&mut self.state.write(), |suspensions| {
            if !suspensions.has(SuspensionCause::SecondWriter) {
                suspensions.raise(id, SuspensionCause::SecondWriter, message);
            }
        });
    }

    /// Allows deletions in object storage once the delay `after` has passed. Only the first call has an effect.
    pub(super) fn allow_deleting_objects(&self, after: Duration) {
        self.state.write().deletes_objects_from.get_or_insert(Instant::now() + after);
    }

    pub(super) fn confirm_all(&self, marker_ids: Vec<u64>) {
        self.change_suspensions(&mut self.state.write(), |suspensions| suspensions.confirm_all(marker_ids));
    }

    fn change_suspensions(&self, state: &mut State, change: impl FnOnce(&mut Suspensions)) {
        let before = state.suspensions.clone();
        change(&mut state.suspensions);
        if state.suspensions != before {
            self.changed.notify_one();
        }
        for (id, _) in state.suspensions.0.iter().filter(|(id, it)| it.is_some() && !before.0.contains_key(id)) {
            self.unstored.send_modify(|unstored| _ = unstored.insert(*id));
            self.raised.notify_one();
        }
    }

    /// Waits until the metadata position or the suspensions may have changed and need to be stored.
    pub(super) async fn changed(&self) {
        self.changed.notified().await;
    }

    /// Waits until there is a new suspension to store.
    pub(super) async fn raised(&self) {
        self.raised.notified().await;
    }

    /// Waits until [`findings`](Self::findings) includes all suspensions.
    pub(super) async fn await_stored(&self) {
        // This fails only if the sender is dropped, which `self` prevents.
        let _ = self.unstored.subscribe().wait_for(BTreeSet::is_empty).await;
    }

    /// Writes the metadata position and the suspensions to each log directory. Both go into the same file, so that a
    /// crash cannot keep the new position but lose a suspension. New suspensions are reported afterwards even if the
    /// write has failed, because a full disk must not hide why retention has stopped.
    pub(super) fn store(&self, directories: &[(Arc<dyn FileSystem>, PathBuf)]) -> Result<(), String> {
        let included = self.unstored.borrow().clone();
        let outcome = self.write(directories);
        self.unstored.send_modify(|unstored| unstored.retain(|id| !included.contains(id)));
        outcome
    }

    fn write(&self, directories: &[(Arc<dyn FileSystem>, PathBuf)]) -> Result<(), String> {
        let mut stored = self.stored.lock();
        let state = self.state.read();
        let Some((cluster_id, position)) = state.applied.clone() else { return Ok(()) };
        let suspensions = suspensions_to_pb(&state.suspensions);
        drop(state);
        let content = StoredPosition { cluster_id, position: Some(position.into()), suspensions };
        if content != *stored {
            let outcomes: Vec<_> =
                directories.iter().map(|(fs, directory)| stored::write(&**fs, directory, &content)).collect();
            outcomes.into_iter().collect::<Result<(), _>>()?;
            *stored = content;
        }
        Ok(())
    }

    /// Returns why deletion is suspended on any node, as of the last response from the active controller.
    pub fn findings(&self) -> Vec<Finding> {
        let state = self.state.read();
        let clocks = state.skews.iter().map(|ClockSkew { node_id, ahead_ms }| {
            let seconds = ahead_ms.unsigned_abs() / 1000;
            let side = if *ahead_ms > 0 { "ahead of" } else { "behind" };
            let effect = match state.is_split {
                false => "the majority's, so this node deletes nothing. Correct its clock",
                true => "the active controller's, and no majority agrees, so no node deletes. Correct the clocks",
            };
            Finding {
                cause: Cause::Clock,
                message: format!("the clock of node {node_id} is {seconds} s {side} {effect}"),
            }
        });
        let unstored = self.unstored.borrow();
        let stored = state.suspensions.0.iter().filter(|(id, _)| !unstored.contains(id));
        let others = stored.filter_map(|(_, suspension)| suspension.as_ref()).map(|suspension| {
            let (cause, remedy) = match suspension.cause {
                SuspensionCause::NewerLogs => (Cause::NewerLogs, REMEDY_OF_NEWER_LOGS),
                SuspensionCause::SecondWriter => (Cause::SecondWriter, REMEDY_OF_SECOND_WRITER),
                SuspensionCause::ClockLeap(_) => (Cause::ClockLeap, REMEDY_OF_CLOCK_LEAP),
            };
            Finding { cause, message: format!("{}. {remedy}", suspension.message) }
        });
        clocks.chain(others).collect()
    }
}

const REMEDY_OF_CLOCK_LEAP: &str =
    "Correct the clocks, which resumes deletion. Otherwise make sure that the new time is right";
const REMEDY_OF_NEWER_LOGS: &str =
    "Repeat the undeletes and the changes of retention, compaction and replica assignments that the metadata has lost";
const REMEDY_OF_SECOND_WRITER: &str =
    "Make sure that only this cluster uses this remote.storage.url, and check its retention settings";

/// Checks that `seen`, the metadata position from the broker's previous run, is in the image's history. If it is not,
/// returns a message that describes the lost metadata.
fn lost_version(image: &MetadataImage, broker: BrokerId, seen: MetadataPosition) -> Option<String> {
    // Below feature level 4, the image does not record controller activations, so `ancestry_of` can miss lost metadata.
    // As a second check, use the broker's new epoch, which is the metadata version of its registration after this
    // restart. Unless metadata was lost, that epoch is higher than any version seen before the restart.
    let begins_later = image.broker_epoch(broker).is_none_or(|epoch| epoch.0.unsigned_abs() > seen.version);
    if image.ancestry_of(seen) == Ancestry::Contained && begins_later {
        return None;
    }
    Some(format!("it had applied metadata version {}, which is not in the controllers' history", seen.version))
}

impl DeletionGuard for DeletionStatus {
    fn may_delete(&self) -> bool {
        let state = self.state.read();
        state.applied.is_some()
            && state.suspensions.unconfirmed().next().is_none()
            && !state.is_split
            && state.majority_time().is_some_and(|majority| is_near(majority, system_time().into()))
    }

    fn may_delete_objects(&self) -> bool {
        self.may_delete() && self.state.read().deletes_objects_from.is_some_and(|from| from <= Instant::now())
    }

    fn is_metadata_outdated(&self) -> bool {
        self.state.read().suspensions.has(SuspensionCause::NewerLogs)
    }

    fn trusted_time(&self, own: WallTime) -> WallTime {
        let state = self.state.read();
        state.majority_time().filter(|majority| !state.is_alone && !is_near(*majority, own)).unwrap_or(own)
    }
}

#[cfg(test)]
mod tests {
    use raftsman_log::StateFile;
    use raftsman_metadata::ClockLeap;

    use super::*;

    fn store(status: &DeletionStatus, directories: &[PathBuf]) {
        let fs: Arc<dyn FileSystem> = Arc::new(raftsman_log::fs::RealFs::new());
        status.store(&Vec::from_iter(directories.iter().map(|path| (fs.clone(), path.clone())))).unwrap();
    }

    const DAY_MS: i64 = 86_400_000;

    /// Simulates a broker start whose first metadata image has this `version` and controller `epoch`.
    fn start(directories: &[PathBuf], version: u64, epoch: u64) -> DeletionStatus {
        let (cluster_id, controller) = (Some("cluster".into()), Some((BrokerId(2), epoch)));
        let status = DeletionStatus::load(BrokerId(1), directories);
        status.take_reply(CheckDeletionReply {
            majority_time_ms: Some(WallTime::from(system_time()).0),
            ..Default::default()
        });
        assert!(!status.may_delete(), "before the first image");
        status.observe(&MetadataImage { version, cluster_id, controller, ..MetadataImage::default() }, || None);
        store(&status, directories);
        status
    }

    #[test]
    fn another_history_suspends_deletion_across_restarts_until_it_is_confirmed() {
        for (version, epoch) in [(15, 1), (99, 12)] {
            let directory = tempfile::tempdir().unwrap();
            let directories = [directory.path().to_owned()];
            assert!(start(&directories, 10, 1).may_delete() && start(&directories, 20, 1).may_delete());
            assert!(!start(&directories, version, epoch).may_delete());
            let status = start(&directories, 100, epoch);
            assert!(status.is_metadata_outdated() && !status.may_delete());
            status.confirm_all(Vec::new());
            store(&status, &directories);
            assert!(start(&directories, 101, epoch).may_delete());
        }
    }

    #[test]
    fn a_new_suspension_applies_immediately_and_is_reported_after_the_attempt_to_store_it() {
        let directory = tempfile::tempdir().unwrap();
        let mut suspensions = Suspensions::default();
        suspensions.raise(1, SuspensionCause::ClockLeap(ClockLeap { from: WallTime(0), to: WallTime(DAY_MS) }), "leap");
        let reply = CheckDeletionReply { suspensions: suspensions_to_pb(&suspensions), ..Default::default() };
        for (path, is_writable) in [(directory.path().to_owned(), true), (directory.path().join("missing"), false)] {
            let status = start(&[], 10, 1);
            status.take_reply(reply.clone());
            assert!(!status.may_delete() && status.findings().is_empty());
            let outcome = status.store(&[(Arc::new(raftsman_log::fs::RealFs::new()), path.clone())]);
            assert_eq!((outcome.is_ok(), status.findings().len()), (is_writable, 1));
            assert_eq!(stored::stored_suspension(&[path], "cluster").is_some(), is_writable);
        }
    }

    #[test]
    fn the_copy_replaces_a_corrupt_file() {
        for (version, is_outdated) in [(20, false), (15, true)] {
            let directory = tempfile::tempdir().unwrap();
            let directories = [directory.path().to_owned()];
            start(&directories, 20, 1);
            std::fs::write(StateFile::METADATA_POSITION.path(&directories[0]), "corrupt").unwrap();
            assert_eq!(start(&directories, version, 1).is_metadata_outdated(), is_outdated);
        }
    }

    #[test]
    fn a_corrupt_file_and_an_offline_command_suspend_deletion() {
        let causes: [fn(&[PathBuf]); 2] = [
            |directories| std::fs::write(StateFile::METADATA_POSITION.path(&directories[0]), "corrupt").unwrap(),
            |directories| stored::suspend_deletion(directories, "cluster", "why").unwrap(),
        ];
        for cause in causes {
            let directory = tempfile::tempdir().unwrap();
            let directories = [directory.path().to_owned()];
            cause(&directories);
            assert!(start(&directories, 10, 1).is_metadata_outdated());
        }
    }

    #[test]
    fn a_clock_has_to_be_near_the_last_known_majority() {
        let (status, now) = (start(&[], 10, 1), WallTime::from(system_time()));
        let skews = vec![ClockSkew { node_id: 2, ahead_ms: DAY_MS }];
        for (majority_time_ms, skews, may_delete) in [
            (None, Vec::new(), true),
            (Some(now.0 - DAY_MS), Vec::new(), false),
            (None, Vec::new(), false),
            (Some(now.0), skews.clone(), true),
            (None, skews, false),
        ] {
            status.take_reply(CheckDeletionReply { majority_time_ms, skews, ..Default::default() });
            assert_eq!(status.may_delete(), may_delete, "{majority_time_ms:?}");
            assert!(majority_time_ms.is_none_or(|ms| is_near(WallTime(ms), status.trusted_time(now))));
        }
    }

    #[test]
    fn a_single_node_follows_its_clock_immediately_after_a_sleep() {
        let (status, later) = (start(&[], 10, 1), WallTime(WallTime::from(system_time()).0 + DAY_MS));
        assert_ne!(status.trusted_time(later), later);
        let (cluster_id, controller) = (Some("cluster".into()), Some((BrokerId(1), 11)));
        status.observe(&MetadataImage { version: 11, cluster_id, controller, ..MetadataImage::default() }, || None);
        assert_eq!(status.trusted_time(later), later);
    }

    #[test]
    fn the_copy_replaces_an_unreadable_file() {
        let directory = tempfile::tempdir().unwrap();
        let (directories, file) = ([directory.path().to_owned()], StateFile::METADATA_POSITION.path(directory.path()));
        start(&directories, 20, 1);
        std::fs::remove_file(&file).unwrap();
        std::fs::create_dir(&file).unwrap();
        assert_eq!(stored::read(directory.path()).unwrap().unwrap().position.unwrap().version, 20);
    }

    #[test]
    fn the_time_of_the_last_majority_is_used_while_no_majority_agrees() {
        let (status, own) = (start(&[], 10, 1), WallTime::from(system_time()));
        let (majority, skews) = (WallTime(own.0 + DAY_MS), vec![ClockSkew { node_id: 1, ahead_ms: -DAY_MS }]);
        for majority_time_ms in [Some(majority.0), None] {
            status.take_reply(CheckDeletionReply { majority_time_ms, skews: skews.clone(), ..Default::default() });
            assert!(is_near(status.trusted_time(own), majority) && !status.may_delete());
        }
        assert!(status.findings()[0].message.contains("no majority agrees"));
    }
}
