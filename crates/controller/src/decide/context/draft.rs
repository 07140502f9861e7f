use std::cell::OnceCell;
use std::collections::BTreeMap;

use raftsman_metadata::{MetadataImage, MetadataRecord};
use raftsman_types::{BrokerId, TopicIdPartition};

/// The result of handling a request: the records to write, grouped into log entries, and the response.
#[derive(Debug)]
pub(in crate::decide) struct Decision<R> {
    pub entries: Vec<Vec<MetadataRecord>>,
    pub response: R,
}

impl<R> Decision<R> {
    pub fn unchanged(response: R) -> Decision<R> {
        Decision { entries: Vec::new(), response }
    }

    pub fn map<T>(self, convert: impl FnOnce(R) -> T) -> Decision<T> {
        Decision { entries: self.entries, response: convert(self.response) }
    }
}

/// The size at which a draft starts a new log entry. A log entry should stay within 256 KiB, and may also hold the
/// records of earlier requests, so this limit is lower.
const DRAFT_BYTES: usize = 160 * 1024;

/// The maximum size of a log entry written by [`Draft::as_one_entry`], which keeps the changes to one topic atomic. The
/// value is below the 8 MiB limit of a message between controllers.
const TOPIC_BYTES: usize = 6 * 1024 * 1024;

/// Collects the metadata records for one request and groups them into log entries. Each record is also applied to a
/// private copy of the image, so that later steps of the request see the earlier changes.
#[derive(Debug)]
pub(in crate::decide) struct Draft {
    image: MetadataImage,
    entries: Vec<Vec<MetadataRecord>>,
    open: Vec<MetadataRecord>,
    open_bytes: usize,
    split_bytes: usize,
    /// The number of partitions that each broker leads. Counted when first needed.
    leaderships: OnceCell<BTreeMap<BrokerId, usize>>,
}

impl Draft {
    pub fn new(image: &MetadataImage) -> Draft {
        Draft {
            image: image.clone(),
            entries: Vec::new(),
            open: Vec::new(),
            open_bytes: 0,
            split_bytes: DRAFT_BYTES,
            leaderships: OnceCell::new(),
        }
    }

    /// Returns the metadata image with all of the draft's records applied.
    pub fn image(&self) -> &MetadataImage {
        &self.image
    }

    /// Returns the version that the image will have once the entry containing the next record is applied.
    pub fn next_version(&self) -> u64 {
        self.image.version + 1
    }

    pub fn leaderships(&self, broker: BrokerId) -> usize {
        let count = || {
            let mut led = BTreeMap::new();
            let partitions = self.image.topics.values().flat_map(|topic| topic.partitions.values());
            partitions.filter_map(|partition| partition.leader).for_each(|leader| *led.entry(leader).or_default() += 1);
            led
        };
        self.leaderships.get_or_init(count).get(&broker).copied().unwrap_or_default()
    }

    /// Updates the cached `leaderships` counts if `record` changes a partition's leader.
    fn count_leadership(&mut self, record: &MetadataRecord) {
        let Some(led) = self.leaderships.get_mut() else { return };
        let MetadataRecord::ChangePartition(change) = record else { return };
        let Some(after) = change.leader else { return };
        let at = TopicIdPartition { topic_id: change.topic_id, partition: change.partition };
        if let Some(before) = self.image.partition(at).and_then(|partition| partition.leader) {
            led.entry(before).and_modify(|count| *count = count.saturating_sub(1));
        }
        if let Some(after) = after {
            *led.entry(after).or_default() += 1;
        }
    }

    pub fn push(&mut self, record: MetadataRecord) {
        self.count_leadership(&record);
        // Ignore a replay error here. The invalid record is kept, so that `Outcome::check` rejects the whole outcome.
        let _ = self.image.try_replay_record(&record);
        self.open_bytes += record.size_bound();
        self.open.push(record);
    }

    /// Starts a new log entry if the current entry is full. Call this only where the metadata is consistent, because
    /// the records before the split may be committed without those after it.
    pub fn may_split(&mut self) {
        if self.open_bytes >= self.split_bytes {
            self.image.close_entry();
            self.entries.push(std::mem::take(&mut self.open));
            self.open_bytes = 0;
        }
    }

    /// Like [`Draft::may_split`], but only splits at the larger `TOPIC_BYTES` limit. Call this between changes that
    /// should stay in one entry if possible.
    pub fn split_if_oversized(&mut self) {
        if self.open_bytes >= TOPIC_BYTES {
            self.may_split();
        }
    }

    /// Runs `change` and puts all its records into one log entry, so that a client's change of one topic is atomic,
    /// even across a controller failover. The records are split only if they exceed `TOPIC_BYTES`, which happens only
    /// when more than 10,000 existing partitions change.
    pub fn as_one_entry<T>(&mut self, change: impl FnOnce(&mut Draft) -> T) -> T {
        self.split_bytes = TOPIC_BYTES;
        let result = change(self);
        self.split_bytes = DRAFT_BYTES;
        self.may_split();
        result
    }

    pub fn finish<R>(self, response: R) -> Decision<R> {
        self.with_response(response, false)
    }

    /// Finishes the draft and returns a decision with this response. If `validate_only` is set, the records are
    /// dropped.
    pub fn with_response<R>(self, response: R, validate_only: bool) -> Decision<R> {
        let entries = if validate_only { Vec::new() } else { self.into_entries() };
        Decision { entries, response }
    }

    fn into_entries(mut self) -> Vec<Vec<MetadataRecord>> {
        if !self.open.is_empty() {
            self.entries.push(self.open);
        }
        self.entries
    }
}
