//! Detects a copy of the cluster that uses the same object storage.
//!
//! Before its first upload, each broker stores an empty *marker* under `<cluster id>/writers/`, and it replaces the
//! marker when its metadata changes. The key encodes the broker's registration and its position in the metadata log.
//! The metadata history of a copy diverges from the original's, so each cluster finds markers that do not match its own
//! history.

use std::sync::Arc;

use raftsman_metadata::{Activation, Ancestry, BrokerRegistration, MetadataImage, MetadataPosition};
use raftsman_types::{BrokerEpoch, BrokerId, DirectoryId, IncarnationId, WallTime};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WriterMarker {
    /// A random value that is different in each marker.
    pub id: u64,
    pub broker: BrokerId,
    pub broker_epoch: BrokerEpoch,
    pub incarnation: IncarnationId,
    /// One of the broker's log directories. A copy of the directory has the same ID.
    pub directory: DirectoryId,
    pub position: MetadataPosition,
    /// A checksum of the broker's advertised listeners.
    pub address: u32,
    /// A checksum of the path and inode of the broker's first log directory.
    pub storage: u32,
    /// Whether the writer has found a foreign marker. This flag tells a copy that its original is still running, even
    /// if the original's metadata has not changed since the copy was taken.
    pub is_contested: bool,
}

/// The writer of a marker, as classified by a broker's metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriterOrigin {
    /// A currently registered broker process.
    Registered,
    /// An earlier process of this cluster.
    Earlier,
    /// A broker whose directories are unknown to this cluster, because its disks were replaced or the cluster was
    /// created again with the same ID.
    Unrelated,
    /// A broker with newer metadata. It is foreign unless this broker's metadata catches up.
    Ahead,
    /// A broker with the same directories but a different metadata history.
    Foreign,
}

impl WriterMarker {
    pub fn prefix(cluster_id: &str) -> String {
        format!("{cluster_id}/writers")
    }

    pub fn key(&self, cluster_id: &str) -> String {
        let WriterMarker { id, broker, broker_epoch, incarnation, directory, position, address, storage, .. } = self;
        let Activation { controller, epoch, time } = position.activation;
        let time = time.map_or_else(|| "none".to_owned(), |time| time.0.to_string());
        let writer = format!("{broker}.{broker_epoch}.{}.{}.{address}.{storage}", incarnation.0, directory.0);
        let suffix = if self.is_contested { "contested" } else { "writer" };
        let (prefix, version) = (WriterMarker::prefix(cluster_id), position.version);
        format!("{prefix}/{writer}.{version}.{controller}.{epoch}.{time}.{id}.{suffix}")
    }

    /// `None` if `key` is not the key of a marker.
    pub fn parse(key: &str) -> Option<WriterMarker> {
        let parts: Vec<&str> = key.rsplit('/').next()?.split('.').collect();
        let ([broker, broker_epoch, incarnation, directory, address, storage], rest) = parts.split_first_chunk()?;
        let [version, controller, epoch, time, id, suffix] = *rest else { return None };
        let (controller, time) = (BrokerId(controller.parse().ok()?), time.parse().ok().map(WallTime));
        let activation = Activation { controller, epoch: epoch.parse().ok()?, time };
        Some(WriterMarker {
            id: id.parse().ok()?,
            broker: BrokerId(broker.parse().ok()?),
            broker_epoch: BrokerEpoch(broker_epoch.parse().ok()?),
            incarnation: IncarnationId(incarnation.parse().ok()?),
            directory: DirectoryId(directory.parse().ok()?),
            position: MetadataPosition { version: version.parse().ok()?, activation },
            address: address.parse().ok()?,
            storage: storage.parse().ok()?,
            is_contested: suffix == "contested",
        })
    }

    /// Whether this marker's broker runs on a copy of the files of the `earlier` marker's broker, at another address
    /// and under another controller activation. This detects a copy even while its original is stopped.
    pub fn is_copy_of(&self, earlier: &WriterMarker) -> bool {
        self.directory == earlier.directory
            && self.address != earlier.address
            && self.storage != earlier.storage
            && self.position.activation != earlier.position.activation
    }

    /// Whether `other` shows that another broker has checked its own previous marker under this marker's activation,
    /// and has detected no copy. In that case the cluster has stayed in place, and only this broker has moved. In a
    /// copy, the markers under the new activation are contested, and the original's markers are older.
    pub fn is_vouched_for_by(&self, other: &WriterMarker, image: &MetadataImage) -> bool {
        other.broker != self.broker
            && !other.is_contested
            && other.position.activation == self.position.activation
            && other.origin(image) == WriterOrigin::Registered
    }

    pub fn origin(&self, image: &MetadataImage) -> WriterOrigin {
        let registered = image.broker(self.broker);
        let has_directory = |broker: &Arc<BrokerRegistration>| {
            broker.directories.iter().chain(&broker.offline_directories).any(|id| *id == self.directory)
        };
        // In one history, a broker's registration is the one with the highest epoch.
        let is_superseded = registered.is_some_and(|broker| broker.broker_epoch > self.broker_epoch);
        match image.ancestry_of(self.position) {
            _ if registered.is_some_and(|broker| broker.incarnation == self.incarnation) => WriterOrigin::Registered,
            Ancestry::Ahead if self.is_contested && !is_superseded => WriterOrigin::Ahead,
            _ if self.is_contested => WriterOrigin::Foreign,
            _ if !registered.is_some_and(has_directory) => WriterOrigin::Unrelated,
            Ancestry::Contained if is_superseded => WriterOrigin::Earlier,
            Ancestry::Ahead if !is_superseded => WriterOrigin::Ahead,
            _ => WriterOrigin::Foreign,
        }
    }
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::{BrokerState, Durability};
    use raftsman_types::Uuid;

    use super::WriterOrigin::{Ahead, Earlier, Foreign, Registered, Unrelated};
    use super::*;

    #[test]
    fn markers_are_judged_by_registration_and_history() {
        let (broker, incarnation) = (BrokerId(1), IncarnationId(Uuid([1; 16])));
        let directory = DirectoryId(Uuid([2; 16]));
        let registration = BrokerRegistration {
            id: broker,
            broker_epoch: BrokerEpoch(20),
            incarnation,
            listeners: Vec::new(),
            inter_broker_listener: "IN".into(),
            rack: None,
            directories: vec![directory],
            offline_directories: Vec::new(),
            state: BrokerState::Unfenced,
            features: Vec::new(),
            boot_id: "".into(),
            log_durability: Durability::Flushed,
            is_cordoned: false,
        };
        let mut image = MetadataImage { version: 30, controller: Some((broker, 10)), ..MetadataImage::default() };
        image.brokers.insert(broker, Arc::new(registration));
        let other = |broker_epoch, version, controller_epoch| WriterMarker {
            id: 7,
            broker,
            broker_epoch: BrokerEpoch(broker_epoch),
            incarnation: IncarnationId(Uuid([3; 16])),
            directory,
            position: MetadataPosition {
                version,
                activation: Activation { controller: broker, epoch: controller_epoch, time: None },
            },
            address: 1,
            storage: 1,
            is_contested: false,
        };
        for (marker, origin) in [
            (WriterMarker { incarnation, ..other(20, 99, 10) }, Registered),
            (other(5, 9, 1), Earlier),
            (other(12, 19, 10), Earlier),
            (other(5, 15, 1), Foreign),
            (other(12, 40, 10), Foreign),
            (other(20, 25, 10), Foreign),
            (other(35, 40, 10), Ahead),
            (WriterMarker { is_contested: true, ..other(5, 9, 1) }, Foreign),
            (WriterMarker { directory: DirectoryId::LOST, ..other(35, 40, 1) }, Unrelated),
        ] {
            assert_eq!(WriterMarker::parse(&marker.key("cluster")), Some(marker));
            assert_eq!(marker.origin(&image), origin, "{marker:?}");
        }
        // A copy, a restore in place, a new address, and a broker that has moved within a running cluster.
        for (address, storage, epoch, is_copy) in
            [(2, 2, 10, true), (1, 2, 10, false), (2, 1, 10, false), (2, 2, 1, false)]
        {
            assert_eq!(WriterMarker { address, storage, ..other(20, 25, epoch) }.is_copy_of(&other(5, 9, 1)), is_copy);
        }
        let (moved, peer) = (
            WriterMarker { broker: BrokerId(2), ..other(25, 30, 10) },
            WriterMarker { incarnation, ..other(20, 25, 10) },
        );
        assert!(moved.is_vouched_for_by(&peer, &image) && !peer.is_vouched_for_by(&peer, &image));
        // A peer in a copy, and the original's markers before and after that peer has registered.
        let of_original = WriterMarker { incarnation, ..other(20, 9, 1) };
        for peer in [WriterMarker { is_contested: true, ..peer }, of_original, other(12, 19, 10)] {
            assert!(!moved.is_vouched_for_by(&peer, &image), "{peer:?}");
        }
    }
}
