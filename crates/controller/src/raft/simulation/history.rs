//! The workload, and the safety properties that it checks.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftsman_env::random::random;
use raftsman_env::sync::Mutex;
use raftsman_env::time::{Instant, sleep};
use raftsman_metadata::{ConfigResource, EntryOutcome, MetadataEntry, MetadataImage, MetadataRecord};
use raftsman_sim_env::millis;

use crate::raft::node::{Proposal, RaftNode};

#[derive(Default)]
pub(super) struct History {
    /// Each write sets a key of its own.
    writes: Vec<(Arc<str>, Proposal)>,
    /// The first image that any node has had at each version.
    images: BTreeMap<u64, MetadataImage>,
    pub acknowledged_version: u64,
    /// When the latest acknowledged write was proposed.
    pub last_success: Option<Instant>,
}

impl History {
    /// Checks an image against the reported outcome of each write.
    pub fn check_writes(&self, image: &MetadataImage) {
        for (key, proposal) in &self.writes {
            let is_present = image.config(&ConfigResource::cluster(), key).is_some();
            match proposal {
                Proposal::Applied { outcome: EntryOutcome::Applied, version } => {
                    assert!(is_present || *version > image.version, "acknowledged version {version} is lost");
                }
                Proposal::Applied { .. } | Proposal::Rejected => assert!(!is_present, "a failed write took effect"),
                Proposal::Unknown => {}
            }
        }
    }
}

/// Writes while the node considers itself the leader.
pub(super) async fn write(node: Arc<RaftNode>, history: Arc<Mutex<History>>) {
    let mut states = node.watch_state();
    while states.wait_for(|state| state.leads_in_term.is_some()).await.is_ok() {
        let key: Arc<str> = random::<u64>().to_string().into();
        let record =
            MetadataRecord::SetConfig { resource: ConfigResource::cluster(), key: key.clone(), value: Some("".into()) };
        let proposed_at = Instant::now();
        let proposal =
            node.propose(&MetadataEntry { base_version: node.feed.image().version, records: vec![record] }).await;
        history.lock().writes.push((key, proposal));
        if let Proposal::Applied { outcome: EntryOutcome::Applied, version } = proposal {
            let mut history = history.lock();
            history.acknowledged_version = history.acknowledged_version.max(version);
            history.last_success = history.last_success.max(Some(proposed_at));
        }
        sleep(millis(0..200)).await;
    }
}

/// Checks that a confirmed leader has every write that was acknowledged before.
pub(super) async fn read(node: Arc<RaftNode>, history: Arc<Mutex<History>>) {
    loop {
        sleep(millis(0..1500)).await;
        let acknowledged = history.lock().acknowledged_version;
        if node.confirm_leadership().await {
            assert!(
                node.feed.image().version >= acknowledged,
                "the confirmed leader {} lacks a committed write",
                node.node_id()
            );
        }
    }
}

/// Checks that all nodes have the same metadata at the same version.
pub(super) async fn compare_images(node: Arc<RaftNode>, history: Arc<Mutex<History>>) {
    let mut versions = node.feed.watch_version();
    versions.mark_changed();
    while versions.changed().await.is_ok() {
        let image = node.feed.image();
        let is_same = *history.lock().images.entry(image.version).or_insert_with(|| image.clone()) == image;
        assert!(is_same, "node {} lacks a committed write at version {}", node.node_id(), image.version);
    }
}
