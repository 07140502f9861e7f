use std::cell::OnceCell;
use std::collections::BTreeMap;

use raftsman_metadata::{BrokenInvariant, MetadataImage, MetadataRecord};
use raftsman_types::{BrokerId, ErrorCode, TopicIdPartition};

use super::{BrokerReference, LEADERS_MOVED_AT_ONCE, Reply, Request, RequestError};

/// A decision: records, split into entries after each of which the image is valid, and the reply
/// that is sent once they are committed.
#[derive(Debug, Clone, PartialEq)]
pub struct Outcome {
    /// The records of each entry, in order. Empty if nothing changes. The first entry may be merged
    /// with records that were decided on the same version.
    pub entries: Vec<Vec<MetadataRecord>>,
    /// The reply. It may be sent once these and all earlier records are committed.
    pub reply: Reply,
}

impl Outcome {
    pub(super) fn unchanged(reply: Reply) -> Outcome {
        Outcome { entries: Vec::new(), reply }
    }

    /// Replays the records on a copy of the image that they were decided on.
    ///
    /// # Errors
    /// One of them is invalid. The outcome must not be written, because no node could replay it.
    pub fn check(&self, image: &MetadataImage) -> Result<(), BrokenInvariant> {
        let mut image = image.clone();
        self.records().try_for_each(|record| image.try_replay_record(record))
    }

    /// Whether it moves a part of many leaderships, so that the request has to be made again.
    pub fn is_step_of(&self, request: &Request) -> bool {
        match request {
            Request::RebalanceLeaders => self.records().count() >= LEADERS_MOVED_AT_ONCE,
            Request::ControlledShutdown(_) => matches!(self.records().last(), Some(MetadataRecord::ChangePartition(_))),
            _ => false,
        }
    }

    /// The records of all entries.
    pub fn records(&self) -> impl Iterator<Item = &MetadataRecord> {
        self.entries.iter().flatten()
    }
}

/// The decision on a Kafka request: the records of each entry, as in [`Outcome`], and the response.
#[derive(Debug)]
pub(super) struct Decision<R> {
    pub(super) entries: Vec<Vec<MetadataRecord>>,
    pub(super) response: R,
}

impl<R> Decision<R> {
    pub(super) fn unchanged(response: R) -> Decision<R> {
        Decision { entries: Vec::new(), response }
    }

    pub(super) fn map<T>(self, convert: impl FnOnce(R) -> T) -> Decision<T> {
        Decision { entries: self.entries, response: convert(self.response) }
    }
}

/// The size of records at which an outcome starts another entry. With records that may already be
/// in it, an entry stays within 256 KiB.
const DRAFT_BYTES: usize = 160 * 1024;

/// The same within the changes of one topic, which belong together. A message between controllers
/// has at most 8 MiB.
const TOPIC_BYTES: usize = 6 * 1024 * 1024;

/// Records that are being decided, and the image that includes them.
#[derive(Debug)]
pub(super) struct Draft {
    image: MetadataImage,
    entries: Vec<Vec<MetadataRecord>>,
    open: Vec<MetadataRecord>,
    open_bytes: usize,
    split_bytes: usize,
    /// The number of partitions that each broker leads. Counted when first needed.
    leaderships: OnceCell<BTreeMap<BrokerId, usize>>,
}

impl Draft {
    pub(super) fn new(image: &MetadataImage) -> Draft {
        Draft {
            image: image.clone(),
            entries: Vec::new(),
            open: Vec::new(),
            open_bytes: 0,
            split_bytes: DRAFT_BYTES,
            leaderships: OnceCell::new(),
        }
    }

    /// The image including all records so far.
    pub(super) fn image(&self) -> &MetadataImage {
        &self.image
    }

    /// The image version after the entry of the next record.
    pub(super) fn next_version(&self) -> u64 {
        self.image.version + 1
    }

    pub(super) fn leaderships(&self, broker: BrokerId) -> usize {
        let count = || {
            let mut led = BTreeMap::new();
            let partitions = self.image.topics.values().flat_map(|topic| topic.partitions.values());
            partitions.filter_map(|partition| partition.leader).for_each(|leader| *led.entry(leader).or_default() += 1);
            led
        };
        self.leaderships.get_or_init(count).get(&broker).copied().unwrap_or_default()
    }

    /// Keeps the numbers of leaderships up to date.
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

    pub(super) fn push(&mut self, record: MetadataRecord) {
        self.count_leadership(&record);
        // An invalid record stays in the outcome, so that `Outcome::check` refuses all of it.
        let _ = self.image.try_replay_record(&record);
        self.open_bytes += record.size_bound();
        self.open.push(record);
    }

    /// Call this where the image is valid. If the entry is full, later records go into another one.
    pub(super) fn may_split(&mut self) {
        if self.open_bytes >= self.split_bytes {
            self.image.close_entry();
            self.entries.push(std::mem::take(&mut self.open));
            self.open_bytes = 0;
        }
    }

    /// Makes the changes that a client asked for in one topic. They go into one entry, so that no
    /// broker sees a part of them and a controller that fails leaves all or none. Only changes of
    /// over 10,000 existing partitions can exceed an entry and be split.
    pub(super) fn as_one_entry<T>(&mut self, change: impl FnOnce(&mut Draft) -> T) -> T {
        self.split_bytes = TOPIC_BYTES;
        let result = change(self);
        self.split_bytes = DRAFT_BYTES;
        self.may_split();
        result
    }

    pub(super) fn with_reply(self, reply: Reply) -> Outcome {
        Outcome { entries: self.into_entries(), reply }
    }

    /// The decision with this response. With `validate_only` the records are dropped.
    pub(super) fn with_response<R>(self, response: R, validate_only: bool) -> Decision<R> {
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

/// Checks that a message comes from the broker's current registration.
pub(super) fn check_sender(image: &MetadataImage, sender: BrokerReference) -> Result<(), RequestError> {
    let BrokerReference { broker, broker_epoch } = sender;
    match image.broker_epoch(broker) {
        None => {
            let message = format!("broker {broker} is not registered: it has to register first");
            Err(RequestError { code: ErrorCode::BrokerIdNotRegistered, message })
        }
        Some(epoch) if epoch != broker_epoch => {
            let message =
                format!("broker {broker} is registered under epoch {epoch}, not {broker_epoch}: register again");
            Err(RequestError { code: ErrorCode::StaleBrokerEpoch, message })
        }
        Some(_) => Ok(()),
    }
}
