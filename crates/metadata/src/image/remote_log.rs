use std::sync::Arc;

use raftsman_types::{LeaderEpoch, Offset, TopicIdPartition};

/// The purpose of a partition's records in object storage.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum RemoteLogUse {
    /// The remote records are read only to restore the topic. The replicas have the whole log.
    #[default]
    Backup,
    /// The remote records are the older part of the log. Replicas may delete their local records below `end`.
    Tiered,
    /// The leader has to download the remote records before it serves the partition. The usage then becomes `Backup`.
    Restoring,
}

/// The part of a partition's log that is in object storage: a summary, and the name of the manifest
/// that lists its objects.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RemoteLog {
    /// The version of this summary. It increases with each [`RemoteLogChange::Replace`], also from a removed remote log
    /// to the partition's next one, so that a delayed request never matches a later version.
    pub version: u64,
    pub usage: RemoteLogUse,
    /// Records below this offset are deleted. `start` is above `end` if records were deleted before their upload.
    pub start: Offset,
    /// The offset after the last uploaded record.
    pub end: Offset,
    /// The leader epoch of the last uploaded record.
    pub last_epoch: LeaderEpoch,
    /// The total size of the uploaded batches.
    pub bytes: u64,
    /// An upper bound of the uploaded records' timestamps, or -1 if nothing is uploaded. For an object whose records
    /// have no timestamps, the time of its upload is used. [`i64::MAX`] marks a backup that is not complete.
    pub max_timestamp: i64,
    /// The name of the manifest that lists the log's objects, or `None` if nothing has been uploaded.
    pub manifest: Option<Arc<str>>,
}

impl RemoteLog {
    /// Whether the offsets are not negative and the manifest's name has a sensible length. The controller only stores
    /// remote logs that pass this check.
    pub fn is_valid(&self) -> bool {
        self.start >= 0 && self.end >= 0 && self.manifest.as_ref().is_none_or(|name| (1..=255).contains(&name.len()))
    }

    /// Returns the next offset to upload: the first offset that is neither uploaded nor deleted.
    pub fn next_offset(&self) -> Offset {
        self.end.max(self.start)
    }
}

/// A partition leader's request to the controller to change the remote log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteLogRequest {
    pub at: TopicIdPartition,
    pub leader_epoch: LeaderEpoch,
    pub change: RemoteLogChange,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RemoteLogChange {
    /// Sets or removes the remote log, if its version is still `based_on`. A missing remote log has version 0.
    /// A new remote log gets a version above the metadata version.
    Replace { based_on: u64, log: Option<RemoteLog> },
    /// Advances the start offset of a tiered log. The remote log's version does not change, so an in-flight `Replace`
    /// still applies.
    AdvanceStart(Offset),
}

impl RemoteLogChange {
    /// Applies this change to `current`. Returns `None` if the change does not apply, and `Some(None)` if the partition
    /// has no remote log afterwards. The start offset never decreases while a log stays tiered.
    pub fn applied_to(&self, current: Option<&RemoteLog>, metadata_version: u64) -> Option<Option<RemoteLog>> {
        let tiered = current.filter(|current| current.usage == RemoteLogUse::Tiered);
        match self {
            RemoteLogChange::AdvanceStart(start) => {
                tiered.map(|log| Some(RemoteLog { start: log.start.max(*start), ..log.clone() }))
            }
            RemoteLogChange::Replace { based_on, .. } if *based_on != current.map_or(0, |log| log.version) => None,
            RemoteLogChange::Replace { based_on, log } => {
                let Some(mut log) = log.clone() else { return Some(None) };
                // Each change takes a metadata entry, so no earlier version exceeds the metadata version.
                let previous = if current.is_some() { *based_on } else { metadata_version };
                log.version = previous.saturating_add(1);
                if let Some(tiered) = tiered
                    && log.usage == RemoteLogUse::Tiered
                {
                    log.start = log.start.max(tiered.start);
                }
                Some(Some(log))
            }
        }
    }
}
