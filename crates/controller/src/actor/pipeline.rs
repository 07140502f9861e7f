use std::collections::VecDeque;

use raftsman_metadata::{MetadataEntry, MetadataImage, MetadataRecord};

use super::{Audit, Incident, RequestId};
use crate::decide::{BrokerReference, Outcome, ProposedMove, Reply, Request};
use crate::heartbeat::Expiry;

/// Decisions are batched into one metadata log entry until the entry reaches this size. The last decision added may
/// exceed the limit. The entry still stays within 256 KiB, unless that decision is a large change to a single topic.
const JOIN_BYTES: usize = 64 * 1024;

/// The maximum number of entries that wait to be proposed. Further requests stay queued without being decided.
const MAX_WAITING_ENTRIES: usize = 4;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Origin {
    External(RequestId),
    Internal(Internal),
}

/// A request that originates in the controller itself. Duplicate requests are not queued.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Internal {
    Fence(BrokerReference, Expiry),
    FenceStalled(BrokerReference),
    Unfence(BrokerReference),
    Shutdown(BrokerReference),
    Demote(BrokerReference, raftsman_metadata::Demotion),
    Restore(raftsman_types::BrokerId),
    EnforceDemotions,
    DirectoriesOffline(BrokerReference, Vec<raftsman_types::DirectoryId>),
    ElectLeaderless(Vec<raftsman_types::TopicIdPartition>),
    RecordGenerations,
    RecordLimits,
    Rebalance,
    Balance(Vec<ProposedMove>),
    RegisterControllers,
    RemoveExpiredTokens,
    ExpireDeletedTopics,
    FormCluster,
}

impl Internal {
    /// Converts this to a request for `decide`. Returns `None` for cluster formation, which is handled separately.
    pub(super) fn request(&self) -> Option<Request> {
        Some(match self {
            Internal::Fence(broker, _) => Request::FenceBroker(*broker),
            Internal::FenceStalled(broker) => Request::FenceStalled(*broker),
            Internal::Unfence(broker) => Request::UnfenceBroker(*broker),
            Internal::Shutdown(broker) => Request::ControlledShutdown(*broker),
            Internal::Demote(broker, demotion) => Request::DemoteBroker(*broker, *demotion),
            Internal::Restore(broker) => Request::RestoreBroker(*broker),
            Internal::EnforceDemotions => Request::EnforceDemotions,
            Internal::DirectoriesOffline(broker, directories) => {
                Request::DirectoriesOffline { broker: *broker, directories: directories.clone() }
            }
            Internal::ElectLeaderless(partitions) => Request::ElectLeaderless(partitions.clone()),
            Internal::RecordGenerations => Request::RecordGenerations,
            Internal::RecordLimits => Request::RecordLimits,
            Internal::Rebalance => Request::RebalanceLeaders,
            Internal::Balance(proposed) => Request::Balance(proposed.clone()),
            Internal::RegisterControllers => Request::RegisterControllers,
            Internal::RemoveExpiredTokens => Request::RemoveExpiredTokens,
            Internal::ExpireDeletedTopics => Request::ExpireDeletedTopics,
            Internal::FormCluster => return None,
        })
    }
}

/// A reply that is held back until the records that it depends on are committed.
#[derive(Debug)]
pub(super) struct Parked {
    pub(super) origin: Origin,
    pub(super) reply: Reply,
    /// The line to log once the records are committed.
    pub(super) incident: Option<Incident>,
    pub(super) audit: Option<Audit>,
    /// Whether the records span several entries, so that a failure may leave only the first entries committed.
    pub(super) is_split: bool,
}

#[derive(Debug)]
pub(super) struct Decided {
    pub(super) entry: MetadataEntry,
    pub(super) parked: Vec<Parked>,
    bytes: usize,
}

/// The entries that are decided but not yet proposed, and the metadata image that results from all decisions so far.
#[derive(Debug, Default)]
pub(super) struct Pipeline {
    /// The image with all decided records applied. Its version does not count the last waiting entry yet, because more
    /// records may be added to that entry.
    image: MetadataImage,
    waiting: VecDeque<Decided>,
}

impl Pipeline {
    /// Creates an empty pipeline on top of a committed image.
    pub(super) fn new(image: &MetadataImage) -> Pipeline {
        Pipeline { image: image.clone(), waiting: VecDeque::new() }
    }

    /// Returns the image that the next decision reads, which includes all uncommitted decisions.
    pub(super) fn image(&self) -> &MetadataImage {
        &self.image
    }

    /// Returns the version that the image will have once all decisions so far are committed.
    pub(super) fn last_version(&self) -> u64 {
        self.image.version + u64::from(!self.waiting.is_empty())
    }

    /// Whether so many entries wait to be proposed that no further request should be decided.
    pub(super) fn is_full(&self) -> bool {
        self.waiting.len() >= MAX_WAITING_ENTRIES
    }

    /// Starts a new log entry if the last waiting entry is full. Call this before each decision, not after it: a new
    /// entry advances the image's version, and the decision must see the `base_version` of the entry that will hold its
    /// records.
    pub(super) fn prepare(&mut self) {
        if self.waiting.back().is_some_and(|open| open.bytes >= JOIN_BYTES) {
            self.open_entry();
        }
    }

    /// Queues the records of a validated decision. `image` is the image with those records applied. The decision's
    /// reply must wait until the last queued log entry is committed, so it is attached to that entry. If no entry is
    /// queued, the reply is returned instead.
    pub(super) fn accept(
        &mut self,
        origin: Origin,
        outcome: Outcome,
        image: MetadataImage,
        incident: Option<Incident>,
        audit: Option<Audit>,
    ) -> Option<Parked> {
        let base_version = self.image.version;
        let parked = Parked { origin, reply: outcome.reply, incident, audit, is_split: outcome.entries.len() > 1 };
        // Keep the old version number. The version counts log entries, not decisions, and `open_entry` below advances
        // it for each new entry.
        self.image = image;
        self.image.version = base_version;
        for (at, records) in outcome.entries.into_iter().enumerate() {
            if at > 0 || self.waiting.is_empty() {
                self.open_entry();
            }
            self.add(records);
        }
        match self.waiting.back_mut() {
            Some(open) => {
                open.parked.push(parked);
                None
            }
            None => Some(parked),
        }
    }

    /// Takes the next entry to propose. The last entry is held back while a decision runs, because that decision's
    /// records will be added to this entry.
    pub(super) fn next(&mut self, is_deciding: bool) -> Option<Decided> {
        if self.waiting.len() == 1 {
            if is_deciding {
                return None;
            }
            self.image.close_entry();
        }
        self.waiting.pop_front()
    }

    /// Discards the waiting entries, and returns the replies that were held back for them.
    pub(super) fn into_parked(self) -> impl Iterator<Item = Parked> {
        self.waiting.into_iter().flat_map(|decided| decided.parked)
    }

    fn open_entry(&mut self) {
        if !self.waiting.is_empty() {
            self.image.close_entry();
        }
        let entry = MetadataEntry { base_version: self.image.version, records: Vec::new() };
        self.waiting.push_back(Decided { entry, parked: Vec::new(), bytes: 0 });
    }

    fn add(&mut self, records: Vec<MetadataRecord>) {
        let Some(open) = self.waiting.back_mut() else { return };
        for record in records {
            open.bytes += record.size_bound();
            open.entry.records.push(record);
        }
    }
}
