//! Counts and logs the records that share groups give up without a dead letter.

use std::collections::{BTreeMap, HashMap, HashSet};

use raftsman_coordinator::share_partition::Abandoned;
use raftsman_env::sync::Mutex;
use raftsman_metadata::MetadataImage;
use raftsman_protocol::Str;
use raftsman_types::TopicIdPartition;

use super::{GroupPartition, ShareService};

/// After this broker stops measuring a share partition's backlog, it keeps the partition's counter for this many
/// periodic checks, so that the last value can still be scraped.
const MAX_QUIET_CHECKS: u32 = 60;

#[derive(Default)]
pub(super) struct AbandonedRecords(Mutex<HashMap<GroupPartition, Tally>>);

#[derive(Default)]
struct Tally {
    total: u64,
    /// Whether a warning was logged since the last periodic check. Further records then go to `unlogged`.
    has_warned: bool,
    unlogged: Option<Abandoned>,
    quiet_checks: u32,
}

impl AbandonedRecords {
    pub fn add(&self, image: &MetadataImage, key: GroupPartition, abandoned: Abandoned) {
        let mut tallies = self.0.lock();
        let tally = tallies.entry(key.clone()).or_default();
        tally.total += abandoned.records;
        tally.quiet_checks = 0;
        if std::mem::replace(&mut tally.has_warned, true) {
            abandoned.add_to(&mut tally.unlogged);
        } else {
            warn(image, &key, abandoned);
        }
    }

    /// Logs the records that are not logged yet, and drops obsolete counters.
    pub fn flush(&self, image: &MetadataImage, measured: &HashSet<GroupPartition>) {
        self.0.lock().retain(|key, tally| {
            tally.has_warned = tally.unlogged.is_some();
            if let Some(abandoned) = tally.unlogged.take() {
                warn(image, key, abandoned);
            }
            tally.quiet_checks = if measured.contains(key) { 0 } else { tally.quiet_checks + 1 };
            tally.quiet_checks < MAX_QUIET_CHECKS
        });
    }
}

fn warn(image: &MetadataImage, (group, at): &GroupPartition, Abandoned { records, first, last }: Abandoned) {
    let topic = image.topic(at.topic_id).map_or("(deleted)", |topic| &*topic.name);
    tracing::warn!(%group, topic, partition = at.partition, records, first, last, "a share group abandoned records that were rejected or ran out of attempts; to keep such records, set its errors.deadletterqueue.topic.name to a usable topic");
}

impl ShareService {
    /// The number of abandoned records by group and partition. It includes zeros, so that an alert sees the first increase.
    pub fn abandoned_records(&self) -> BTreeMap<(Str, TopicIdPartition), u64> {
        let mut counts = BTreeMap::new();
        counts.extend(self.0.backlogs.lock().keys().map(|key| (key.clone(), 0)));
        counts.extend(self.0.shared.abandoned.0.lock().iter().map(|(key, tally)| (key.clone(), tally.total)));
        counts
    }
}
