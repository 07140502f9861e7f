//! Compares object storage, the metadata and the disks of a tiered topic while a scenario runs.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::task::spawn_local;
use raftsman_env::time::sleep;
use raftsman_log::sim::MemoryFs;
use raftsman_metadata::{MetadataImage, RemoteLog, RemoteLogUse};
use raftsman_sim_env::{one_in, uptime};
use raftsman_tiering::{Bucket, ObjectPrefix, StoredLog};
use raftsman_types::{LeaderEpoch, TopicIdPartition, TopicPartition};

use super::stored_log::MAX_CLOCK_SKEW;
use crate::cluster::object_store::{ObjectChange, ObjectStore, immediately};
use crate::cluster::replicas::segments;
use crate::cluster::{Cluster, RECOVERY_LIMIT};

pub struct RemoteLogs(Rc<RefCell<Observer>>);

struct Observer {
    delete_delay: Duration,
    disks: Vec<MemoryFs>,
    partitions: Vec<Observed>,
}

struct Observed {
    name: TopicPartition,
    at: TopicIdPartition,
    prefix: ObjectPrefix,
    leader_epoch: LeaderEpoch,
    log: Option<Arc<RemoteLog>>,
    /// The highest version of the remote log, which outlasts its removal.
    version: u64,
    uploaded_manifests: u64,
    /// The objects that the committed manifest needs.
    needed: BTreeSet<String>,
    /// The objects that were needed, and until when.
    retired: BTreeMap<String, Duration>,
    /// The objects that may have arrived after the leader's search for orphans. Only the next leader finds them.
    late: BTreeSet<String>,
}

impl RemoteLogs {
    /// `delete_delay` is the nodes' `remote.delete.delay.ms`.
    pub fn observe(cluster: &Cluster, partitions: &[TopicPartition], delete_delay: Duration) -> RemoteLogs {
        let caches = Vec::from_iter(cluster.nodes.values().map(|node| node.metadata.clone()));
        let newest = move || {
            let images = caches.iter().filter_map(|cache| Some(cache.borrow().as_ref()?.borrow().clone()));
            images.max_by_key(|image| image.version).unwrap()
        };
        let observer = Rc::new(RefCell::new(Observer {
            delete_delay,
            disks: cluster.nodes.values().map(|node| node.disk.files.clone()).collect(),
            partitions: partitions.iter().map(|name| Observed::new(name, &newest())).collect(),
        }));
        let logs = RemoteLogs(observer.clone());
        spawn_local(async move {
            let mut version = 0;
            loop {
                let image = newest();
                observer.borrow_mut().check(Some(&*image).filter(|image| image.version > version));
                version = version.max(image.version);
                sleep(Duration::from_millis(50)).await;
            }
        });
        logs
    }

    pub fn log(&self, at: &TopicPartition) -> Option<Arc<RemoteLog>> {
        self.0.borrow().partitions[at.partition as usize].log.clone()
    }

    /// A number that rises with each commit that has no manifest of its own. It is lower during an upload.
    pub fn commits_without_manifest(&self) -> i64 {
        self.0.borrow().partitions.iter().map(|it| it.version as i64 - it.uploaded_manifests as i64).sum()
    }

    /// Waits until each partition has uploaded more records.
    pub async fn expect_uploads(&self) {
        let end = |partition: &Observed| partition.log.as_ref().map_or(0, |log| log.end);
        let before = BTreeMap::from_iter(self.0.borrow().partitions.iter().map(|it| (it.at, end(it))));
        self.expect(|it| (end(it) <= before[&it.at]).then(|| "nothing is uploaded".to_owned())).await;
    }

    /// Waits until object storage has only the objects that are needed. A restarted broker deletes none for 21 s.
    pub async fn expect_no_orphans(&self) {
        self.expect(|it| {
            let orphan = it.stored().into_iter().find(|key| !it.needed.contains(key) && !it.late.contains(key));
            orphan.map(|key| format!("{key} is not deleted"))
        })
        .await;
    }

    /// Waits until the metadata has no remote logs.
    pub async fn expect_removal(&self) {
        self.expect(|it| it.log.as_ref().map(|log| format!("{log:?} is not removed"))).await;
    }

    async fn expect(&self, problem: impl Fn(&Observed) -> Option<String>) {
        let started = uptime();
        let first = || self.0.borrow().partitions.iter().find_map(|it| Some(format!("{}: {}", it.name, problem(it)?)));
        while let Some(problem) = first() {
            assert!(uptime() - started < RECOVERY_LIMIT, "{problem}");
            sleep(Duration::from_millis(200)).await;
        }
    }
}

impl Observer {
    fn check(&mut self, new_image: Option<&MetadataImage>) {
        let changes = ObjectStore::shared().take_changes();
        for partition in &mut self.partitions {
            new_image.into_iter().for_each(|image| partition.check_metadata(image));
            changes.iter().for_each(|change| partition.check_change(change, self.delete_delay));
            // Listing the disks is slow.
            if let Some(log) = partition.log.as_ref().filter(|log| log.usage == RemoteLogUse::Tiered && one_in(8)) {
                let start = self.disks.iter().filter_map(|disk| segments(disk, &partition.name).first().copied()).max();
                assert!(start <= Some(log.next_offset()), "a replica starts at {start:?}, after the end of {log:?}");
            }
        }
    }
}

impl Observed {
    fn new(name: &TopicPartition, image: &MetadataImage) -> Observed {
        let at = TopicIdPartition { topic_id: image.topic_ids[&name.topic], partition: name.partition };
        Observed {
            name: name.clone(),
            at,
            prefix: ObjectPrefix::new(image.cluster_id.as_ref().unwrap(), at),
            leader_epoch: LeaderEpoch::NONE,
            log: None,
            version: 0,
            uploaded_manifests: 0,
            needed: BTreeSet::new(),
            retired: BTreeMap::new(),
            late: BTreeSet::new(),
        }
    }

    fn stored(&self) -> BTreeSet<String> {
        immediately(ObjectStore::shared().objects.list(self.prefix.path())).into_iter().collect()
    }

    /// Images may be skipped, so each rule holds between any two of them.
    fn check_metadata(&mut self, image: &MetadataImage) {
        let log = image.remote_logs.get(&self.at).cloned();
        if log != self.log {
            log.iter().for_each(|log| self.check_successor(log));
            let needed = log.as_ref().map(|log| self.objects_of(log)).unwrap_or_default();
            assert_eq!(needed.difference(&self.stored()).next(), None, "{log:?} needs a missing object");
            // The last manifest of a remote log lists nothing, and is deleted without a delay.
            if !needed.is_empty() || self.needed.len() > 1 {
                self.retired.extend(self.needed.difference(&needed).map(|key| (key.clone(), uptime())));
            }
            self.version = log.as_ref().map_or(self.version, |log| log.version);
            self.needed = needed;
            self.log = log;
        }
        self.leader_epoch = image.partition(self.at).unwrap().leader_epoch;
    }

    fn check_successor(&self, log: &RemoteLog) {
        assert!(log.version >= self.version, "{log:?} follows version {}", self.version);
        let Some(old) = &self.log else { return };
        if old.usage == RemoteLogUse::Tiered && log.usage == RemoteLogUse::Tiered {
            assert!(log.start >= old.start && log.end >= old.end, "{log:?} follows {old:?}");
        }
        if let Some(manifest) = log.manifest.as_deref().filter(|_| log.manifest != old.manifest) {
            assert!(writer_epoch(manifest) >= self.leader_epoch, "a deposed leader has committed {log:?}");
        }
    }

    fn objects_of(&self, log: &RemoteLog) -> BTreeSet<String> {
        let store = ObjectStore::shared();
        let objects = immediately(StoredLog::open(&store.objects, self.prefix.clone(), log)).objects();
        objects.iter().map(|(name, _)| self.prefix.key(name)).collect()
    }

    fn check_change(&mut self, change: &ObjectChange, delete_delay: Duration) {
        match change {
            ObjectChange::Put { key, is_late } => {
                let name = key.strip_prefix(&self.prefix.key(""));
                self.uploaded_manifests += u64::from(name.is_some_and(|name| name.ends_with(".manifest")));
                if name.is_some_and(|name| *is_late || writer_epoch(name) < self.leader_epoch) {
                    self.late.insert(key.clone());
                }
            }
            ObjectChange::Deleted(key) => {
                assert!(!self.needed.contains(key), "{key} is deleted, but {:?} needs it", self.log);
                if let Some(age) = self.retired.get(key).map(|since| uptime() - *since) {
                    assert!(age + MAX_CLOCK_SKEW >= delete_delay, "{key} is deleted {age:?} after it was needed");
                }
            }
        }
    }
}

/// The epoch of the leader that has written an object.
fn writer_epoch(name: &str) -> LeaderEpoch {
    LeaderEpoch(name.split('-').nth(1).unwrap().parse().unwrap())
}
