use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use raftsman_env::sync::Mutex;
use raftsman_metadata::MetadataImage;
use raftsman_types::{BrokerEpoch, BrokerId, DirectoryId, IncarnationId};
use tokio::sync::watch;

/// This broker's identity and status in the cluster. The controller `Session` updates the status, and the rest of the
/// broker reads it.
pub struct BrokerStatus {
    pub node_id: BrokerId,
    /// Identifies this start of the process.
    pub incarnation: IncarnationId,
    cluster_id: OnceLock<Arc<str>>,
    status: watch::Sender<StatusSnapshot>,
    offline_directories: watch::Sender<BTreeSet<DirectoryId>>,
    /// The directories that have resumed since the last registration.
    pub(super) resumed_directories: Mutex<BTreeSet<DirectoryId>>,
}

/// The part of [`BrokerStatus`] that changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StatusSnapshot {
    /// The epoch of the broker's registration, or `BrokerEpoch::NONE` until the broker has registered.
    pub epoch: BrokerEpoch,
    /// Whether the broker may lead and follow partitions.
    pub unfenced: bool,
    /// Whether the broker has been unfenced since startup. Until then, it has no metadata to serve clients from.
    pub admitted: bool,
    pub stopping: bool,
    /// Whether the controller has moved all leaderships away, so that the broker may stop.
    pub may_shut_down: bool,
    /// The fatal error that keeps the broker out of the cluster.
    pub failure: Option<String>,
}

impl BrokerStatus {
    /// Creates the status of a broker that has not registered yet. `cluster_id` is the id in `meta.properties`, if any.
    pub fn new(node_id: BrokerId, incarnation: IncarnationId, cluster_id: Option<Arc<str>>) -> BrokerStatus {
        let status = StatusSnapshot {
            epoch: BrokerEpoch::NONE,
            unfenced: false,
            admitted: false,
            stopping: false,
            may_shut_down: false,
            failure: None,
        };
        BrokerStatus {
            node_id,
            incarnation,
            cluster_id: cluster_id.map(OnceLock::from).unwrap_or_default(),
            status: watch::Sender::new(status),
            offline_directories: watch::Sender::default(),
            resumed_directories: Mutex::default(),
        }
    }

    /// The cluster's id, once known.
    pub fn cluster_id(&self) -> Option<Arc<str>> {
        self.cluster_id.get().cloned()
    }

    /// Returns the epoch of the current registration, or `BrokerEpoch::NONE` until the broker has registered.
    pub fn epoch(&self) -> BrokerEpoch {
        self.status.borrow().epoch
    }

    /// Whether the broker has been unfenced since its start.
    pub fn is_admitted(&self) -> bool {
        self.status.borrow().admitted
    }

    /// Whether the image has a registration of this process.
    pub fn is_registered_in(&self, image: &MetadataImage) -> bool {
        image.broker(self.node_id).is_some_and(|broker| broker.incarnation == self.incarnation)
    }

    pub fn snapshot(&self) -> StatusSnapshot {
        self.status.borrow().clone()
    }

    /// Subscribes to status changes. A slow receiver sees only the latest status.
    pub fn status_changes(&self) -> watch::Receiver<StatusSnapshot> {
        self.status.subscribe()
    }

    /// Records a successful registration. The cluster id is set once and never changes.
    pub(crate) fn on_registered(&self, cluster_id: &str, epoch: BrokerEpoch) {
        self.cluster_id.get_or_init(|| cluster_id.into());
        self.change(|status| status.epoch = epoch);
    }

    /// Records whether the controller has unfenced this broker.
    pub(crate) fn set_unfenced(&self, unfenced: bool) {
        self.change(|status| {
            status.unfenced = unfenced;
            status.admitted |= unfenced;
        });
    }

    pub(crate) fn set_may_shut_down(&self) {
        self.change(|status| status.may_shut_down = true);
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.status.borrow().stopping
    }

    pub(crate) fn set_stopping(&self) {
        self.change(|status| status.stopping = true);
    }

    /// Records why this broker can never be part of the cluster.
    pub(crate) fn fail(&self, why: String) {
        self.change(|status| status.failure = Some(why));
    }

    /// Changes the status, and wakes watchers only if it differs.
    fn change(&self, change: impl FnOnce(&mut StatusSnapshot)) {
        self.status.send_if_modified(|status| {
            let before = status.clone();
            change(status);
            *status != before
        });
    }

    /// The log directories that have failed since the start.
    pub fn offline_directories(&self) -> BTreeSet<DirectoryId> {
        self.offline_directories.borrow().clone()
    }

    /// Notes that a log directory failed; the controller is told immediately.
    pub fn directory_offline(&self, directory: DirectoryId) {
        self.offline_directories.send_if_modified(|offline| offline.insert(directory));
    }

    pub(crate) fn directory_resumed(&self, directory: DirectoryId) {
        self.resumed_directories.lock().insert(directory);
        self.offline_directories.send_if_modified(|offline| offline.remove(&directory));
    }

    pub(crate) fn offline_directory_changes(&self) -> watch::Receiver<BTreeSet<DirectoryId>> {
        self.offline_directories.subscribe()
    }
}
